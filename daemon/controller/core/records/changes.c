#include "core/records/changes.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "core/checkpoint/verifications.h"
#include "core/cluster/capacity.h"
#include "core/cluster/health.h"
#include "core/explain/forecast.h"
#include "core/explain/replies.h"
#include "core/governance/compliance.h"
#include "core/governance/lost_access.h"
#include "core/job/array_limit.h"
#include "core/attempt/attempts.h"
#include "core/job/deliveries.h"
#include "core/job/dependencies.h"
#include "core/checkpoint/origins.h"
#include "core/attempt/storing.h"
#include "core/job/job_names.h"
#include "core/slurm/advance.h"
#include "core/placement/claims.h"
#include "core/placement/schedule.h"
#include "core/placement/spares.h"
#include "core/fallback/waiters.h"
#include "core/state/state.h"
#include "core/usage/accounts.h"
#include "model/view.h"

/* ---- jobs ---- */

static void systems_follow(struct core *core, struct job *job, bool holds)
{
    if (job_is_storing(job))
        storing_follow(core, job, holds);
    for (size_t i = 0; i < job_held_count(job); i++) {
        struct system *system = core_system(core, job->state.systems[i]);
        schedule_count(core, system, -1);
        sharing_follow(system, job, holds);
        schedule_count(core, system, 1);
    }
}

static void array_count(struct core *core, struct job *job, bool running)
{
    if (!job->array)
        return;
    if (running) {
        job->array->running++;
    } else {
        job->array->running--;
        schedule_array_opened(core, job->array);
    }
}

static void job_detach(struct core *core, struct job *job)
{
    waiters_detach(core, job);
    if (job->progress)
        list_remove(&job->progress->interrupted_link);
    if (job->state.state == WAFER__JOB__STATE__PENDING)
        schedule_remove(core, job);
    statistics_count_job(core, job, -1);
    capacity_count_job(core, job, -1);
    quotas_count(core, job, -1);
    array_limit_count(core, job, -1);
    account_leave(core, job);
    systems_follow(core, job, false);
    if (job_holds_systems(job)) {
        schedule_done(core, job);
        array_count(core, job, false);
    }
}

static void job_attach(struct core *core, struct job *job)
{
    advance_follow(core, job);
    if (job_holds_systems(job)) {
        schedule_run(core, job);
        array_count(core, job, true);
    }
    systems_follow(core, job, true);
    account_join(core, job);
    statistics_count_job(core, job, 1);
    capacity_count_job(core, job, 1);
    quotas_count(core, job, 1);
    array_limit_count(core, job, 1);
    lost_access_attach(core, job);
    if (job->state.state == WAFER__JOB__STATE__PENDING)
        schedule_add(core, job);
    if (spares_are_for(job))
        spares_await(core, job);
    waiters_attach(core, job);
    job_timer_set(core, job);
    compliance_note_job(core, job);
    core->pass_wanted = true;
}

static void array_join(struct core *core, struct job *job)
{
    if (!job->state.has_array_id)
        return;
    struct array *array = map_get(&core->arrays, job->state.array_id);
    if (!array) {
        array = NEW(struct array);
        array->id = job->state.array_id;
        list_init(&array->elements);
        list_init(&array->parked);
        list_init(&array->open_link);
        map_put(&core->arrays, array->id, array);
    }
    list_push_tail(&array->elements, &job->array_link);
    job->array = array;
}

static void array_leave(struct core *core, struct job *job)
{
    if (!job->array)
        return;
    list_remove(&job->array_link);
    if (list_is_empty(&job->array->elements)) {
        array_set_failures(core, job->array, &(Wafer__ArrayFailures){ .count = 0 });
        map_remove(&core->arrays, job->array->id);
        wafer__inputs__free_unpacked(job->array->inputs, NULL);
        list_remove(&job->array->open_link);
        free(job->array);
    }
}

struct job *job_add(struct core *core, const Wafer__JobState *state, struct spec *spec)
{
    struct job *job = NEW(struct job);

    job_state_copy(&job->state, state);
    job->spec = spec;
    spec_own(core, spec, state->uid);
    job->state.spec_digest = (ProtobufCBinaryData){ DIGEST_BYTES, spec->digest.bytes };
    list_init(&job->checkpoints);
    list_init(&job->array_link);
    list_init(&job->parked_link);
    ids_put(&core->jobs, state->id, job);
    array_join(core, job);
    job_names_add(core, job);
    origins_count(core, &job->state, 1);
    if (core->next_job <= state->id)
        core->next_job = state->id + 1;
    hash_follow(core, &job->hash, &job->state.base);
    dependencies_attach(core, job);
    job_attach(core, job);
    return job;
}

void checkpoint_remove(struct core *core, struct checkpoint *checkpoint)
{
    if (checkpoint->job && !checkpoint_is_settled(&checkpoint->state))
        job_progress_change(checkpoint->job)->unsettled--;
    map_remove(&core->checkpoints, checkpoint->state.number);
    timer_clear(&core->timers, &checkpoint->timer);
    list_remove(&checkpoint->link);
    hash_replace(core, &checkpoint->hash, NULL);
    checkpoint_state_done(&checkpoint->state);
    free(checkpoint);
}

void job_free(struct core *core, struct job *job)
{
    forecast_forget(core->forecast); /* it may point to this job and its array */
    list_foreach_safe (&job->checkpoints, link)
        checkpoint_remove(core, CONTAINER_OF(link, struct checkpoint, link));
    claim_release(core, job);
    job_detach(core, job);
    dependencies_detach(core, job);
    timer_clear(&core->timers, &job->timer);
    advance_forget(core, job);
    waiters_forget(core, job);
    array_leave(core, job);
    job_names_remove(core, job);
    ids_remove(&core->jobs, job->state.id);
    job_lost_forget(core, job->state.id);
    hash_replace(core, &job->hash, NULL);
    origins_count(core, &job->state, -1);
    job_state_done(&job->state);
    spec_release(core, job->spec);
    wafer__metrics__free_unpacked(job_progress(job)->metrics, NULL);
    free(job->progress);
    free(job);
}

/* A final job leaves memory once nothing of it is open; history has it since its end. */
void job_retire(struct core *core, struct job *job)
{
    if (!job_state_is_terminal(job->state.state) || job_progress(job)->unsettled)
        return;
    struct key *key = job->state.has_key_hash ? core_key(core, job->state.key_hash) : NULL;
    /* The key of an array is that of all its elements: it ends with the last. */
    bool is_last = !job->array || (job->array->elements.next == &job->array_link &&
                                   job->array->elements.previous == &job->array_link);
    if (key && is_last) {
        const Wafer__KeyState was = key_state(key);
        /* Of an array another may have ended later, and left before this one. */
        key->expires_us = key_expires_us(core->now_us);
        const Wafer__KeyState now = key_state(key);
        hash_exchange(core, &was.base, &now.base);
        timer_set(&core->timers, &key->timer, key->expires_us);
    }
    effect_answer_job(core, job);
    job_free(core, job);
}

int job_check(const struct core *core, const struct job *job, const Wafer__JobState *next,
              struct diag *diag)
{
    if (!job)
        return diag_fail(diag, -EINVAL, "job %llu does not exist", (unsigned long long)next->id);
    if (!job->unsure && !job_may_become(job->state.state, next->state))
        return diag_fail(diag, -EINVAL, "job %llu cannot change from %s to %s",
                         (unsigned long long)next->id, job_state_name(job->state.state),
                         job_state_name(next->state));
    if (next->epoch < job->state.epoch || next->attempt < job->state.attempt)
        return diag_fail(diag, -EINVAL, "job %llu: epoch or attempt would decrease",
                         (unsigned long long)next->id);
    if (job_state_has_systems(next->state) != (next->n_systems > 0))
        return diag_fail(diag, -EINVAL, "job %llu: %s with %zu systems",
                         (unsigned long long)next->id, job_state_name(next->state),
                         next->n_systems);
    for (size_t i = 0; i < next->n_systems; i++) {
        const struct system *system = core_system(core, next->systems[i]);
        if (!system || (job_used(next)->has_held_us ? system->storing && system->storing != job
                                                    : !sharing_admits(system, job)))
            return diag_fail(diag, -EINVAL, "job %llu: system %u is not free",
                             (unsigned long long)next->id, next->systems[i]);
    }
    return 0;
}

/* `spec`: a new one, whose reference the job takes; NULL: it keeps the one that it has. */
void job_change(struct core *core, struct job *job, const Wafer__JobState *next, struct spec *spec)
{
    Wafer__JobState before = job->state;
    Wafer__Job__State before_state = before.state;
    bool had = job_holds_systems(job), before_started = before.has_first_started_us;
    int64_t end_us = job->entry.is_running ? job->entry.end_us : INT64_MIN;

    claim_release(core, job);
    bool will_hold = next->n_systems && !job_used(next)->has_held_us;
    if (had && (spec || !will_hold)) /* another priority or pool may have other quotas */
        quotas_opened(core, job);
    job_detach(core, job); /* from the queue where the old terms put it */
    dependencies_detach(core, job);
    job_state_copy(&job->state, next); /* next may borrow from before */
    origins_count(core, &job->state, 1);
    origins_count(core, &before, -1);
    job_state_done(&before);
    if (spec) {
        job_names_change(core, job, spec);
        spec_release(core, job->spec);
        job->spec = spec;
        spec_own(core, spec, job->state.uid);
    }
    job->state.spec_digest = (ProtobufCBinaryData){ DIGEST_BYTES, job->spec->digest.bytes };
    hash_follow(core, &job->hash, &job->state.base);
    if (had && !job_holds_systems(job))
        schedule_ended(core);
    dependencies_attach(core, job);
    if (job_state_is_terminal(job->state.state) ||
        (job->state.has_first_started_us && !before_started))
        dependencies_tell(core, job);
    array_limit_note_change(core, job, before_state);
    job_attach(core, job);
    if (job->entry.is_running && job->entry.end_us < end_us)
        schedule_ended(core); /* what it has is free sooner than was known */
}

void job_change_progress(struct core *core, struct job *job, const Wafer__ProgressState *progress)
{
    if (!job || !job_has_systems(job))
        return; /* an earlier record of the job was unreadable */
    Wafer__UsedState *before = job->state.used, used = *job_used(&job->state);
    used.progress = (Wafer__ProgressState *)progress;
    job->state.used = MESSAGE_COPY(&used);
    wafer__used_state__free_unpacked(before, NULL);
    hash_follow(core, &job->hash, &job->state.base);
}

int job_submit(struct core *core, const Wafer__Record *record, struct diag *diag)
{
    uint32_t count = record->has_array_count ? record->array_count : 1;
    Wafer__JobState state = *record->job_state;
    bool begins_lineage = state.lineage == state.id; /* then each element begins its own */
    owned(free) uint32_t *indices = NULL;

    if (!record->has_spec)
        return diag_fail(diag, -EINVAL, "job %llu has no spec", (unsigned long long)state.id);
    if (count < 1 || count > LIMIT_ARRAY_ELEMENTS)
        return diag_fail(diag, -EINVAL, "invalid array size %u", count);
    for (uint32_t i = 0; i < count; i++)
        if (core_job(core, state.id + i))
            return diag_fail(diag, -EINVAL, "job %llu already exists",
                             (unsigned long long)(state.id + i));

    for (uint32_t i = 0; i < count; i++) {
        struct spec *spec = spec_intern(core, record->spec.data, record->spec.len);
        if (!spec->message) {
            spec_release(core, spec);
            return diag_fail(diag, -EINVAL, "the spec of job %llu cannot be read",
                             (unsigned long long)state.id);
        }
        if (i == 1 && spec->terms.array_size == count) {
            indices = memory_new(count * sizeof(*indices));
            job_array_indices(spec->message->array, indices);
        }
        if (indices)
            state.array_index = indices[i];
        job_add(core, &state, spec);
        state.id++;
        state.array_index++;
        if (begins_lineage)
            state.lineage = state.id;
        if (!state.has_array_id)
            break;
    }
    return 0;
}

/* ---- checkpoints ---- */

static bool is_before(const struct checkpoint *a, const struct checkpoint *b)
{
    if (a->state.step != b->state.step)
        return a->state.step < b->state.step;
    return a->state.fence->epoch < b->state.fence->epoch;
}

void checkpoint_add(struct core *core, struct job *job, const Wafer__CheckpointState *state)
{
    struct checkpoint *checkpoint = NEW(struct checkpoint);

    checkpoint_state_copy(&checkpoint->state, state);
    checkpoint->job = job;
    checkpoint->timer.order = TIMER_CHECKPOINT;
    map_put(&core->checkpoints, state->number, checkpoint);
    if (core->next_checkpoint <= state->number)
        core->next_checkpoint = state->number + 1;

    hash_follow(core, &checkpoint->hash, &checkpoint->state.base);
    list_init(&checkpoint->link);
    if (!job)
        return;
    struct list *place = job->checkpoints.previous; /* nearly always the newest */
    while (place != &job->checkpoints &&
           is_before(checkpoint, CONTAINER_OF(place, struct checkpoint, link)))
        place = place->previous;
    list_insert_after(place, &checkpoint->link);
    job_progress_change(job)->unsettled += !checkpoint_is_settled(state);
}

/* What the next ones of its pool will take, for those who plan. */
static void take_size(const struct core *core, const struct job *job,
                      const Wafer__CheckpointState *state)
{
    struct pool *pool = job_pool(core, job);

    if (pool && state->n_shards)
        pool->checkpoint_bytes = view_checkpoint_bytes(state);
}

int checkpoint_check(const struct core *core, const Wafer__CheckpointState *next, struct diag *diag)
{
    const struct job *job = core_job(core, next->job);
    const struct checkpoint *checkpoint = core_checkpoint(core, next->number);

    if (checkpoint && checkpoint->job != job)
        return diag_fail(diag, -EINVAL, "checkpoint %llu belongs to another job",
                         (unsigned long long)next->number);
    /* Of an unsure job it may be the beginning that was lost. */
    if (job && !checkpoint && next->number < core->next_checkpoint && !job->unsure)
        return diag_fail(diag, -EINVAL, "checkpoint %llu no longer exists",
                         (unsigned long long)next->number);
    return 0;
}

void checkpoint_change(struct core *core, const Wafer__CheckpointState *next)
{
    struct job *job = core_job(core, next->job);
    struct checkpoint *checkpoint = core_checkpoint(core, next->number);
    /* Of a job that is history, memory has only those to which something is still to be done. */
    bool is_held = job ? next->state != WAFER__CHECKPOINT__STATE__DELETED || next->in_place
                       : checkpoint_stays(next);

    origins_follow(core, next);
    verifications_follow(core, next);
    if (!checkpoint && !is_held)
        return;
    if (!checkpoint) {
        checkpoint_add(core, job, next);
    } else if (!is_held) {
        checkpoint_remove(core, checkpoint);
    } else {
        Wafer__CheckpointState before = checkpoint->state;
        if (job)
            job_progress_change(job)->unsettled -= !checkpoint_is_settled(&before);
        checkpoint_state_copy(&checkpoint->state, next);
        checkpoint_state_done(&before);
        if (job)
            job_progress_change(job)->unsettled += !checkpoint_is_settled(&checkpoint->state);
        hash_follow(core, &checkpoint->hash, &checkpoint->state.base);
        if (next->state != before.state) /* what was to be tried again is not, any more */
            timer_clear(&core->timers, &checkpoint->timer);
    }
    if (!job)
        return;
    if (next->state == WAFER__CHECKPOINT__STATE__WRITTEN)
        take_size(core, job, next);
    schedule_review(core, job); /* it may have to wait for a verdict, or no longer */
    core->pass_wanted = true;
}

/* ---- the rest ---- */

static struct host *domain_of(const struct core *core, const Wafer__SystemState *state)
{
    struct host *fabric = state->fabric ? core_host(core, state->fabric) : NULL;

    return fabric ? fabric : core_host(core, state->host);
}

/* Add it to its host and its domain by number, as grants take them; a snapshot has no order. */
static void host_add(const struct core *core, struct system *system, const Wafer__SystemState *next)
{
    struct host *host = system->host = domain_of(core, next);
    struct host *agent = system->agent = core_host(core, next->host);

    assert(agent);
    struct list *place = host->systems.previous;
    while (place != &host->systems &&
           CONTAINER_OF(place, struct system, host_link)->state.number > next->number)
        place = place->previous;
    list_insert_after(place, &system->host_link);
    place = agent->hosted.previous;
    while (place != &agent->hosted &&
           CONTAINER_OF(place, struct system, agent_link)->state.number > next->number)
        place = place->previous;
    list_insert_after(place, &system->agent_link);
}

/* Move it, and its pending health check, if its host or its fabric has changed. */
static void host_hand_over(const struct core *core, struct system *system,
                           const Wafer__SystemState *next)
{
    if (system->agent == core_host(core, next->host) && system->host == domain_of(core, next))
        return;
    system->agent->unchecked -= system->state.has_unchecked_us;
    list_remove(&system->host_link);
    list_remove(&system->agent_link);
    host_add(core, system, next);
    system->agent->unchecked += system->state.has_unchecked_us;
    if (system->pool)
        system->pool->review_wanted = true;
}

static void system_join(struct system *system, struct pool *pool)
{
    if (system->pool == pool)
        return;
    if (system->pool) {
        system->pool->systems--;
        schedule_refill(system);
    }
    system->pool = pool;
    if (pool)
        pool->systems++;
}

void system_change(struct core *core, const Wafer__SystemState *next)
{
    struct system *system = core_system(core, next->number);
    Wafer__SystemState before = WAFER__SYSTEM_STATE__INIT;

    if (!system) {
        system = NEW(struct system);
        system->timer.order = TIMER_SYSTEM;
        host_add(core, system, next);
        map_put(&core->systems, next->number, system);
        if (core->next_system <= next->number)
            core->next_system = next->number + 1;
    } else {
        schedule_count(core, system, -1);
        host_hand_over(core, system, next);
        before = system->state;
    }
    system_join(system, core_pool(core, next->pool));
    system_state_copy(&system->state, next); /* next may borrow from before */
    /* A system keeps its name, and whoever describes an attempt has borrowed it. */
    if (before.name && strcmp(before.name, system->state.name) == 0) {
        char *copy = system->state.name;
        system->state.name = before.name;
        before.name = copy;
    }
    system->agent->unchecked += next->has_unchecked_us;
    system->agent->unchecked -= before.has_unchecked_us;
    system_state_done(&before);
    core_name_system(core, system);
    group_follow(core, system);
    schedule_count(core, system, 1);
    schedule_refill(system);
    if (!system_is_healthy(system)) {
        claim_lose(core, system);
        spares_lose(core, system);
    }
    health_timer_set(core, system);
    hash_follow(core, &system->hash, &system->state.base);
    core->pass_wanted = true;
}

void host_change(struct core *core, const Wafer__HostState *next)
{
    struct host *host = core_host(core, next->name);

    if (!host) {
        host = NEW(struct host);
        wafer__host_state__init(&host->state);
        host->state.name = text_copy(next->name);
        list_init(&host->systems);
        list_init(&host->hosted);
        host->supply = memory_new(core->pool_count * sizeof(*host->supply));
        ARRAY_RESERVE(core->hosts, core->host_count, core->host_capacity);
        host->index = core->host_count;
        core->hosts[core->host_count++] = host;
        for (size_t i = 0; i < core->pool_count; i++)
            scheduler_add_domain(core->pools[i].scheduler);
    }
    char *before = host->state.boot_id;
    host->state.boot_id = text_copy(next->boot_id);
    free(before);
    SET(&host->state, lease_us, next->lease_us);
    host->state.has_programs = host->state.programs = next->programs;
    host->state.has_is_fabric = host->state.is_fabric = next->is_fabric;
    char *address = host->state.address, *fabric = host->state.fabric;
    host->state.address = text_copy(next->address);
    host->state.fabric = text_copy(next->fabric);
    free(address);
    free(fabric);
    Wafer__HostIdentity *identity = host->state.identity;
    host->state.identity = next->identity ? MESSAGE_COPY(next->identity) : NULL;
    wafer__host_identity__free_unpacked(identity, NULL);
    Wafer__HostCapacity *capacity = host->state.capacity;
    host->state.capacity = next->capacity ? MESSAGE_COPY(next->capacity) : NULL;
    wafer__host_capacity__free_unpacked(capacity, NULL);
    groups_change(core, host, next);
    hash_replace(core, &host->hash, &host->state.base);
}

void queue_change(struct core *core, const Wafer__QueueState *next)
{
    struct queue_state *queue = core_queue(core, next->name);

    if (!queue) {
        ARRAY_RESERVE(core->queues, core->queue_count, core->queue_capacity);
        queue = &core->queues[core->queue_count++];
        memset(queue, 0, sizeof(*queue));
        wafer__queue_state__init(&queue->state);
        queue->state.name = text_copy(next->name);
    }
    char *name = queue->state.name, *reason = queue->state.reason;
    queue->state = *next; /* which may borrow from it */
    queue->state.name = name;
    queue->state.reason = text_copy(next->reason);
    free(reason);
    hash_replace(core, &queue->hash, &queue->state.base);

    struct pool *pool = core_pool(core, next->name);
    if (pool)
        pool->stopped = next->stopped;
    core->pass_wanted = true;
}

void clock_change(struct core *core, const Wafer__ClockState *next)
{
    Wafer__ClockState *before = core->clock;

    core->clock = MESSAGE_COPY(next);
    hash_replace(core, &core->clock_hash, &core->clock->base);
    wafer__clock_state__free_unpacked(before, NULL);
}

void settings_change(struct core *core, const Wafer__SettingsState *next)
{
    Wafer__SettingsState *before = core->settings;

    core->settings = MESSAGE_COPY(next);
    hash_replace(core, &core->settings_hash, &core->settings->base);
    wafer__settings_state__free_unpacked(before, NULL);
}

void key_add(struct core *core, const Wafer__KeyState *state)
{
    struct key *key = core_key(core, state->hash);

    const Wafer__KeyState was = key ? key_state(key) : *state;
    hash_exchange(core, key ? &was.base : NULL, &state->base);
    if (!key) {
        key = NEW(struct key);
        key->timer.order = TIMER_KEY;
        map_put(&core->keys, state->hash, key);
    }
    key->hash = state->hash;
    key->job = state->job;
    key->body_hash = state->body_hash;
    key->expires_us = state->has_expires_us ? state->expires_us : 0;
    if (key->expires_us)
        timer_set(&core->timers, &key->timer, state->expires_us);
}

void key_forget(struct core *core, uint64_t hash)
{
    struct key *key = map_remove(&core->keys, hash);

    if (!key)
        return;
    const Wafer__KeyState was = key_state(key);
    hash_exchange(core, &was.base, NULL);
    timer_clear(&core->timers, &key->timer);
    free(key);
}

/* ---- deliveries ---- */

void delivery_add(struct core *core, const Wafer__DeliveryState *state)
{
    struct delivery *delivery = NEW(struct delivery);

    delivery->state = *state;
    delivery->state.webhook = text_copy(state->webhook);
    delivery->state.url = text_copy(state->url);
    delivery->state.system = text_copy(state->system);
    delivery->state.reason = text_copy(state->reason);
    list_init(&delivery->owed_link);
    map_put(&core->deliveries, state->number, delivery);
    delivery_count(core, state, true);
    hash_replace(core, &delivery->hash, &delivery->state.base);
}

void delivery_free(struct core *core, struct delivery *delivery)
{
    map_remove(&core->deliveries, delivery->state.number);
    delivery_count(core, &delivery->state, false);
    hash_replace(core, &delivery->hash, NULL);
    list_remove(&delivery->owed_link);
    timer_clear(&core->retries, &delivery->timer);
    free(delivery->state.webhook);
    free(delivery->state.url);
    free(delivery->state.system);
    free(delivery->state.reason);
    free(delivery);
}

int delivery_check(const Wafer__Record *record, struct diag *diag)
{
    if (record->kind == WAFER__RECORD_KIND__NOTIFY_QUEUED &&
        record->delivery->number != record->sequence)
        return diag_fail(diag, -EINVAL, "notification %llu is queued by record %llu",
                         (unsigned long long)record->delivery->number,
                         (unsigned long long)record->sequence);
    return 0;
}

void delivery_change(struct core *core, const Wafer__Record *record)
{
    const Wafer__DeliveryState *next = record->delivery;
    struct delivery *delivery = map_get(&core->deliveries, next->number);

    if (record->kind == WAFER__RECORD_KIND__NOTIFY_QUEUED) {
        delivery_add(core, next);
    } else if (!delivery) {
        return; /* the record that queued it could not be read: nobody waits for it */
    } else if (record->kind == WAFER__RECORD_KIND__NOTIFY_FAILED) {
        SET(&delivery->state, failures, next->failures);
        hash_replace(core, &delivery->hash, &delivery->state.base);
    } else {
        delivery_free(core, delivery);
    }
}
