#include "core/core.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/utf8.h"
#include "core/attempt/retries.h"
#include "core/attempt/inputs.h"
#include "core/attempt/submitted.h"
#include "core/cluster/cluster_time.h"
#include "core/cluster/fencing.h"
#include "core/cluster/health.h"
#include "core/cluster/hosts.h"
#include "core/dispatch.h"
#include "core/explain/forecast.h"
#include "core/explain/replies.h"
#include "core/governance/compliance.h"
#include "core/governance/disposal.h"
#include "core/governance/owner_groups.h"
#include "core/governance/reinstatement.h"
#include "core/governance/stored_policy.h"
#include "core/governance/tokens.h"
#include "core/governance/tracking.h"
#include "core/governance/users.h"
#include "core/job/array_limit.h"
#include "core/attempt/attempts.h"
#include "core/checkpoint/checkpoints.h"
#include "core/job/deliveries.h"
#include "core/job/dependencies.h"
#include "core/checkpoint/origins.h"
#include "core/job/job_names.h"
#include "core/slurm/advance.h"
#include "core/placement/places.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule.h"
#include "core/fallback/chain.h"
#include "core/fallback/waiters.h"
#include "core/request/batch.h"
#include "core/records/changes.h"
#include "core/state/state.h"
#include "core/trace.h"
#include "core/usage/accounts.h"
#include "core/usage/storage.h"

#define RELOAD_TEXT_BYTES 256 /* of what changed, in its record; the log has all of it */

struct core *core_new(const struct core_config *config)
{
    struct core *core = NEW(struct core);

    assert(config->pool_count >= 1);
    core->config = *config;
    core->config.pools = NULL;
    core->hashes = NEW(struct hashes);
    core->next_job = core->next_checkpoint = 1;
    core->next_system = 1;
    list_init(&core->open_arrays);
    list_init(&core->claims);
    list_init(&core->interrupted);
    list_init(&core->storing);
    list_init(&core->open_quotas);
    list_init(&core->meters);
    core->meters_due_us = INT64_MAX;
    core->governance.expiry_us = INT64_MAX;
    core->governance.bindings = (struct access_period){ INT64_MIN, INT64_MAX };
    core->pilots.due_us = core->services.due_us = INT64_MAX;
    core->preempt = config->preempt;
    core->recovery = recovery_rules_default();
    core->score = score_rules_default();
    core->scored_us = INT64_MIN;
    list_init(&core->batches);
    list_init(&core->verifications);
    core->forecast = forecast_new();
    core->waiters = waiters_new(config->pool_count);
    core->access = access_built_in(config->operator_uid);
    list_init(&core->owed);
    core->pool_count = config->pool_count;
    core->pools = memory_resize(NULL, core->pool_count, sizeof(*core->pools));
    memset(core->pools, 0, core->pool_count * sizeof(*core->pools));
    for (size_t i = 0; i < core->pool_count; i++) {
        struct pool *pool = &core->pools[i];
        pool->core = core;
        pool->name = text_copy(config->pools[i].name);
        pool->platform = text_copy(config->pools[i].platform);
        pool->currency = text_copy(config->pools[i].currency);
        pool->price_micro = config->pools[i].price_micro;
        if (config->pools[i].has_prices)
            memcpy(pool->prices, config->pools[i].prices, sizeof(pool->prices));
        else
            pool->prices[RESOURCE_SYSTEMS] = pool->price_micro;
        pool->is_slurm = pool->has_own_queue = config->pools[i].is_slurm;
        pool->is_native = config->pools[i].is_native;
        pool->sets_lost_contact = config->pools[i].sets_lost_contact;
        pool->programs_continue = config->pools[i].programs_continue;
        pool->account = text_copy(config->pools[i].account);
        pool->qos = text_copy(config->pools[i].qos);
        pool->is_cpu = config->pools[i].figures &&
                       config->pools[i].figures->target == WAFER__PLATFORM__TARGET__cpu;
        pool->gpus = config->pools[i].gpus;
        pool->user_count = config->pools[i].user_count;
        if (pool->user_count)
            pool->users = memory_copy(config->pools[i].users, pool->user_count * sizeof(uint32_t));
        pool->is_hardware = config->pools[i].is_hardware;
        pool->on_request = config->pools[i].on_request;
        pool->classes = config->pools[i].classes;
        pool->mtbf_us = config->pools[i].mtbf_us;
        pool->figures = config->pools[i].figures ? MESSAGE_COPY(config->pools[i].figures) : NULL;
        pool->widest_us = pool->lanes_us = INT64_MIN; /* no step has this time */
        pool->turn_us = INT64_MAX;
        pool->scheduler = scheduler_new(&config->schedule);
        places_change(pool);
        list_init(&pool->parked);
        pool->shelved = &pool->parked;
        list_init(&pool->dormant);
        list_init(&pool->stranded);
        quota_owner_init(&pool->owner, QUOTA_QUEUE, pool->name);
    }
    return core;
}

static void free_shares(struct core *core)
{
    for (size_t i = 0; i < core->share_count; i++)
        free((char *)core->shares[i].project);
    free(core->shares);
}

struct core *core_free(struct core *core)
{
    size_t cursor = 0;

    if (!core)
        return NULL;
    for (struct job *job; (job = ids_next(&core->jobs, &cursor));)
        job_free(core, job);
    waiters_free(core->waiters);
    cursor = 0;
    for (struct checkpoint *checkpoint; (checkpoint = map_next(&core->checkpoints, &cursor));)
        checkpoint_remove(core, checkpoint);
    cursor = 0;
    for (struct spec *spec; (spec = map_next(&core->specs, &cursor)); cursor = 0)
        spec_release(core, spec); /* of a copy that was refused half way */
    cursor = 0;
    for (struct key *key; (key = map_next(&core->keys, &cursor));)
        free(key);
    cursor = 0;
    for (struct delivery *delivery; (delivery = map_next(&core->deliveries, &cursor));)
        delivery_free(core, delivery);
    cursor = 0;
    for (struct system *system; (system = map_next(&core->systems, &cursor));) {
        system_state_done(&system->state);
        wafer__attempt_end__free_unpacked(system->member_end, NULL);
        free(system);
    }
    list_foreach_safe (&core->verifications, link) {
        struct verification *verification = CONTAINER_OF(link, struct verification, link);
        checkpoint_state_done(verification->state);
        free(verification->state);
        free(verification);
    }
    for (size_t i = 0; i < core->host_count; i++) {
        free(core->hosts[i]->state.name);
        free(core->hosts[i]->state.boot_id);
        free(core->hosts[i]->state.address);
        free(core->hosts[i]->state.fabric);
        wafer__host_identity__free_unpacked(core->hosts[i]->state.identity, NULL);
        groups_free(core->hosts[i]);
        free(core->hosts[i]->supply);
        free(core->hosts[i]->refusal);
        free(core->hosts[i]->backend_status);
        free(core->hosts[i]->backend_error);
        free(core->hosts[i]->needs_controller);
        free(core->hosts[i]->keeps_nodes);
        wafer__host_health__free_unpacked(core->hosts[i]->health, NULL);
        free(core->hosts[i]);
    }
    for (size_t i = 0; i < core->queue_count; i++) {
        free(core->queues[i].state.name);
        free(core->queues[i].state.reason);
    }
    reserved_free(core);
    for (size_t i = 0; i < core->pool_count; i++) {
        free(core->pools[i].name);
        free(core->pools[i].platform);
        free(core->pools[i].currency);
        free(core->pools[i].account);
        free(core->pools[i].qos);
        free(core->pools[i].users);
        wafer__platform__free_unpacked(core->pools[i].figures, NULL);
        scheduler_free(core->pools[i].scheduler);
    }
    batches_free(core);
    governance_free(core);
    tokens_free(core);
    services_free(core);
    statistics_free(core);
    pilots_done(&core->pilots);
    forecast_free(core->forecast);
    quotas_done(core);
    for (size_t i = 0; i < core->level_count; i++)
        quota_level_done(&core->levels[i]);
    free(core->levels);
    wafer__clock_state__free_unpacked(core->clock, NULL);
    wafer__settings_state__free_unpacked(core->settings, NULL);
    free(core->hosts);
    free(core->queues);
    free(core->pools);
    access_free(core->access);
    job_names_free(core);
    ids_done(&core->jobs);
    map_done(&core->checkpoints);
    map_done(&core->systems);
    map_done(&core->system_names);
    map_done(&core->keys);
    map_done(&core->specs);
    map_done(&core->spec_bytes);
    map_done(&core->deliveries);
    map_done(&core->delivery_counts);
    mail_windows_free(core);
    storage_free(core);
    accounts_free(core);
    free_shares(core);
    map_done(&core->arrays);
    map_done(&core->owners[QUOTA_USER]);
    map_done(&core->owners[QUOTA_PROJECT]);
    map_done(&core->lost);
    map_done(&core->advances);
    map_done(&core->dependents);
    map_done(&core->dependencies);
    free(core->changed);
    free(core->news);
    free(core->followers);
    trace_free(core);
    map_done(&core->origins);
    map_done(&core->links);
    timers_done(&core->timers);
    timers_done(&core->retries);
    hashes_free(core->hashes);
    wafer__fallback__free_unpacked(core->fallback, NULL);
    free(core->start_failures);
    free(core);
    return NULL;
}

/* ---- a step ---- */

static void step_begin(struct core *core, int64_t time_us, int64_t mono_us, struct records *records,
                       struct effects *effects)
{
    core->now_us = time_us;
    core->mono_us = mono_us;
    core->records = records;
    core->effects = effects;
    core->effect_n = 0;
}

/* Before the pass, so that an agent gets the new speed before it is told to start a program. */
static void adjust_speed(struct core *core)
{
    uint32_t speed = core->counters.programs ? 1 : core->config.speed;

    if (!core->config.slows_for_programs || !core->clock || !core->clock->speed ||
        core->clock->speed == speed)
        return;
    owned(free) char *boot_id = text_copy(core->clock->boot_id); /* the record frees the old one */
    Wafer__ClockState next = *core->clock;
    next.boot_id = boot_id;
    next.boottime_us += (core->now_us - next.cluster_us) / next.speed;
    next.cluster_us = core->now_us;
    next.speed = speed;
    cluster_time_set(core, &next);
}

static void step_end(struct core *core)
{
    fencing_settle(core);
    pilots_settle(core);
    services_settle(core);
    array_limit_settle(core);
    dependencies_settle(core);
    chains_settle(core);
    compliance_settle(core);
    adjust_speed(core);
    /* A full journal takes no grants: what a start would cost cannot be paid for. */
    if (core->pass_wanted && !core->journal_full) {
        advances_settle(core);
        core->pass_wanted = false;
        core->counters.passes++;
        if (core->replays)
            trace_pass(core, &core->pools[0]);
        else
            schedule_pass(core);
        advances_choose(core);
    }
    compliance_settle(core); /* the pass may have ended jobs */
    effect_answer_job(core, NULL);
    core->asking = NULL;
    core->asking_role = NULL;
    deliveries_send(core);
    effects_changed(core);
    forecast_forget(core->forecast);
    core->records = NULL;
    core->effects = NULL;
}

/* In cluster time: when every lease of before the restart has ended. */
static int64_t proof_us(const struct core *core)
{
    return core_lease_us(core) * core_speed(core);
}

static void on_unreadable(struct core *core, uint64_t id, uint64_t sequence)
{
    struct job *job = core_job(core, id);
    owned(free) char *text =
        text_format("journal record %llu of this job cannot be read", (unsigned long long)sequence);
    Wafer__Record record = WAFER__RECORD__INIT;

    /* A start finds the same record unreadable as the one before: what it cost was paid then. */
    if (job && !job_state_is_terminal(job->state.state) && !job->unsure)
        return;
    record.kind = WAFER__RECORD_KIND__JOB_ISOLATED;
    SET(&record, job, id);
    SET(&record, cause, WAFER__CAUSE__JOURNAL_UNREADABLE);
    record.text = text;

    Wafer__JobState next;
    Wafer__UsedState used;
    if (job && !job_state_is_terminal(job->state.state)) {
        /* What it held is not known for sure. A higher epoch makes whatever still runs an orphan,
         * which its agent is told to kill; and an agent refuses systems that are not free. Whoever
         * lets the job go, it starts when a host that did not register has ended its lease. */
        struct lost *lost = job_lost(core, id);
        record.n_lost = lost->count;
        record.lost = lost->sequences;
        checkpoint_begun_lost(core, job);
        next = job->state;
        next.state = WAFER__JOB__STATE__HELD;
        SET(&next, hold, WAFER__HOLD__FOR_REPAIR);
        SET(&next, held_by_admin, true);
        SET(&next, cause, WAFER__CAUSE__JOURNAL_UNREADABLE);
        next.detail = text;
        next.n_systems = 0;
        used = attempt_estimate_used(core, job);
        next.used = &used;
        next.epoch++;
        SET(&next, version, next.version + 1);
        SET(&next, committed_step, checkpoint_committed_without(job, NULL));
        /* Its attempt is over: the next one must not inherit when it began, or an order to stop. */
        UNSET(&next, started_us);
        UNSET(&next, granted_us);
        next.stop = NULL;
        UNSET(&next, failures);
        UNSET(&next, launch_refusals);
        SET(&next, not_before_us, core->now_us + proof_us(core));
        record.job_state = &next;
    }
    core_record(core, &record);
}

static void on_reloaded(struct core *core, const struct input *input)
{
    owned(free) char *text =
        text_format("%s%.*s", input->reloaded.refused ? "reload: " : "",
                    (int)utf8_cut(input->reloaded.text, RELOAD_TEXT_BYTES), input->reloaded.text);
    Wafer__Record record = WAFER__RECORD__INIT;

    record.kind = input->reloaded.refused ? WAFER__RECORD_KIND__REFUSED
                                          : WAFER__RECORD_KIND__SETTINGS_CHANGED;
    record.text = text;
    SET(&record, uid, input->reloaded.uid);
    if (core->journal_full)
        return;
    if (input->reloaded.settings)
        stored_policy_record(core, &record, input->reloaded.settings);
    else
        core_record(core, &record);
}

static void on_ids_taken(struct core *core, const char *pool, uint64_t next_job)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    owned(free) char *text = text_format(
        "job IDs continue from %llu, because another controller uses the cluster account of pool %s",
        (unsigned long long)next_job, pool);

    record.kind = WAFER__RECORD_KIND__QUEUE_CHANGED;
    record.text = text;
    SET(&record, next_job, next_job);
    core_record(core, &record);
}

/* Files may have changed while nobody was there to be asked who did it: that they have is told. */
static void on_settings(struct core *core, const char *text)
{
    Wafer__Record record = WAFER__RECORD__INIT;

    if (core->settings && core->settings->policies && strcmp(core->settings->text, text) == 0)
        return;
    owned(free) char *told = text_format("started with %s", text);
    record.kind = WAFER__RECORD_KIND__SETTINGS_CHANGED;
    record.text = told;
    stored_policy_record(core, &record, text);
}

#define KEYS_AT_ONCE 4096 /* in one record */

/* A key's timer is set only when it is to be forgotten. `key` is, and all that are due with it. */
static void keys_due(struct core *core, struct key *key)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    uint64_t hashes[KEYS_AT_ONCE] = { key->hash };

    record.kind = WAFER__RECORD_KIND__KEYS_FORGOTTEN;
    record.forgotten = hashes;
    record.n_forgotten = 1;
    for (struct timer *timer; record.n_forgotten < KEYS_AT_ONCE &&
                              (timer = timers_first(&core->timers)) &&
                              timer->due_us <= core->now_us && timer->order == TIMER_KEY;) {
        timer_clear(&core->timers, timer);
        hashes[record.n_forgotten++] = CONTAINER_OF(timer, struct key, timer)->hash;
    }
    core_record(core, &record);
}

static void on_timer(struct core *core)
{
    for (struct timer *timer;
         (timer = timers_first(&core->timers)) && timer->due_us <= core->now_us;) {
        timer_clear(&core->timers, timer);
        switch ((enum timer_owner)timer->order) {
        case TIMER_JOB: job_timer_due(core, CONTAINER_OF(timer, struct job, timer)); break;
        case TIMER_RESERVED: reserved_due(core, CONTAINER_OF(timer, struct reserved, timer)); break;
        case TIMER_SYSTEM: health_due(core, CONTAINER_OF(timer, struct system, timer)); break;
        case TIMER_KEY: keys_due(core, CONTAINER_OF(timer, struct key, timer)); break;
        case TIMER_CHECKPOINT:
            checkpoint_try_again(core, CONTAINER_OF(timer, struct checkpoint, timer));
            break;
        }
    }
    core->pass_wanted |= schedule_next(core) <= core->now_us;
    deliveries_due(core);
    host_check_leases(core);
}

void core_step(struct core *core, const struct input *input, struct records *records,
               struct effects *effects)
{
    step_begin(core, input->time_us, input->mono_us, records, effects);
    if (input->type != INPUT_CLOCK) /* the jobs are not redated yet */
        compliance_settle(core);    /* an approval or binding may have ended since the last step */
    core->credential = input->credential;
    switch (input->type) {   /* no default: adding an input makes the compiler point here */
    case INPUT_REQUEST: request_handle(core, input); break;
    case INPUT_BATCH: batches_continue(core); break;
    case INPUT_AGENT: host_message(core, input->agent.link, input->agent.message); break;
    case INPUT_HOST_REJECTED: host_rejected(core, input->rejection); break;
    case INPUT_HOST_FENCED:
        host_fenced(core, core_host(core, input->fenced), "fence_command stopped the host");
        break;
    case INPUT_LINK_CLOSED: host_link_closed(core, input->link); break;
    case INPUT_TIMER: on_timer(core); break;
    case INPUT_MANIFEST:
    case INPUT_VERIFIED:
    case INPUT_DELETED: checkpoint_verdict(core, input); break;
    case INPUT_NOTIFIED: delivery_verdict(core, input); break;
    case INPUT_JOURNAL_FULL: core->journal_full = true; break;
    case INPUT_JOURNAL_ROOM:
        core->journal_full = false;
        core->pass_wanted = true;
        break;
    case INPUT_CLOCK: cluster_time_set(core, input->clock); break;
    case INPUT_DISPOSAL: disposal_input(core, input); break;
    case INPUT_TRACKING: tracking_input(core, input->tracking); break;
    case INPUT_TOKEN_USED: token_record_use(core, input->token_use.token, input->token_use.real_us); break;
    case INPUT_CALENDAR: reserved_renewed(core, input); break;
    case INPUT_TRACE: trace_event(core, input); break;
    case INPUT_RELOADED: on_reloaded(core, input); break;
    case INPUT_LOGIN: users_on_login(core, input->login); break;
    case INPUT_POLICY_NAME: users_on_policy_name(core, input->policy_name); break;
    case INPUT_IDS_TAKEN: on_ids_taken(core, input->taken.pool, input->taken.next_job); break;
    case INPUT_ADVANCE: advance_on_report(core, input->advance); break;
    case INPUT_SUBMITTED: submitted_on_review(core, input->submitted); break;
    case INPUT_SETTINGS: on_settings(core, input->settings); break;
    case INPUT_UNREADABLE:
        on_unreadable(core, input->unreadable.job, input->unreadable.sequence);
        break;
    }
    core->credential = (struct credential){}; /* what follows is the controller's own decision */
    step_end(core);
}

/* Why a restored job must wait for a person, or NULL. */
static const char *reason_to_hold(bool may_still_run, bool has_lost_saves, bool would_repeat)
{
    if (may_still_run)
        return "the state was restored, and the program may still run without a lease; "
               "release the job once every host has reconnected or is off";
    if (has_lost_saves)
        return "the vault has no checkpoint of this job; if released, it may restart from step 0";
    return would_repeat ? "the state was restored, and the program may have finished since the "
                          "backup; it cannot resume, so read its log, and then cancel or release it"
                        : NULL;
}

/* Its attempt is not the one that it was: perhaps it ended, perhaps others followed. */
static void restore_job(struct core *core, uint64_t id, const struct core_restoration *restoration)
{
    struct job *job = core_job(core, id);
    uint64_t epoch = 0;
    size_t count;
    Wafer__CheckpointState **found = restoration->checkpoints(restoration->userdata, id, &count);
    bool may_go_on = checkpoints_restore(core, job, found, count);
    bool may_still_run = job_used(&job->state)->continues || fencing_is_needed(core, job, NULL);
    uint32_t last = restoration->last_attempt(restoration->userdata, id);
    bool has_run_since = job_has_systems(job) || last > job->state.attempt;
    const char *reason = reason_to_hold(may_still_run, !may_go_on,
                                        has_run_since && !retries_may_repeat(core, job));

    for (size_t i = 0; i < count; i++) {
        if (epoch < found[i]->fence->epoch)
            epoch = found[i]->fence->epoch;
        wafer__checkpoint_state__free_unpacked(found[i], NULL);
    }
    free(found);
    if (job_has_systems(job)) {
        struct ending ending = { .cause = WAFER__CAUSE__REQUEUED,
                                 .step = job->state.committed_step,
                                 .detail = "the state was restored from a backup",
                                 .unseen = true };
        attempt_ended(core, job, &ending);
        job = core_job(core, id);
    }
    if (!job || job_state_is_terminal(job->state.state))
        return;
    /* What the next attempt writes must not meet what another of its number left behind. */
    if (epoch < last)
        epoch = last; /* an attempt has a grant of its own */
    bool is_held = reason && job->state.state == WAFER__JOB__STATE__PENDING;
    if (last <= job->state.attempt && epoch <= job->state.epoch && !is_held)
        return;
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__JobState next = job->state;
    Wafer__UsedState used = attempt_estimate_used(core, job);
    if (next.attempt < last) {
        next.attempt = last;
        next.used = &used; /* the backup does not have the cost of the later attempts */
    }
    if (next.epoch < epoch)
        next.epoch = epoch;
    SET(&next, version, next.version + 1);
    record.kind = WAFER__RECORD_KIND__STATE_RESTORED;
    if (is_held) { /* to lose all that it did is not for us to choose */
        record.kind = WAFER__RECORD_KIND__JOB_HELD;
        next.state = WAFER__JOB__STATE__HELD;
        SET(&next, hold, WAFER__HOLD__FOR_REPAIR);
        UNSET(&next, cause);
        next.detail = record.text = (char *)reason;
    }
    record.job_state = &next;
    SET(&record, job, id);
    core_record(core, &record);
}

static int by_id(const void *a, const void *b)
{
    uint64_t one = *(const uint64_t *)a, other = *(const uint64_t *)b;

    return (one > other) - (one < other);
}

void core_restore(struct core *core, int64_t time_us, int64_t mono_us,
                  const struct core_restoration *restoration, struct records *records,
                  struct effects *effects)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    size_t count = 0, cursor = 0;

    step_begin(core, time_us, mono_us, records, effects);
    owned(free) char *text =
        text_format("the state was restored from a backup; job IDs continue from %llu%s%s",
                    (unsigned long long)restoration->next_job, restoration->loss ? "; " : "",
                    restoration->loss ? restoration->loss : "");
    record.kind = WAFER__RECORD_KIND__STATE_RESTORED;
    record.text = text;
    SET(&record, term, restoration->term);
    SET(&record, next_job, restoration->next_job);
    core_record(core, &record);
    tokens_revoke_all(core);
    if (restoration->later)
        reinstate_holds(core, restoration->later);

    owned(free) uint64_t *ids = memory_new(ids_count(&core->jobs) * sizeof(*ids) + 1);
    for (struct job *job; (job = ids_next(&core->jobs, &cursor));)
        if (!job_state_is_terminal(job->state.state))
            ids[count++] = job->state.id;
    qsort(ids, count, sizeof(*ids), by_id);
    for (size_t i = 0; i < count; i++)
        restore_job(core, ids[i], restoration);
    core->pass_wanted = false; /* core_recover() comes next */
    step_end(core);
}

void core_recover(struct core *core, int64_t time_us, int64_t mono_us, struct records *records,
                  struct effects *effects)
{
    step_begin(core, time_us, mono_us, records, effects);
    if (!core->term) {
        Wafer__Record record = WAFER__RECORD__INIT;
        record.kind = WAFER__RECORD_KIND__TERM_OPENED;
        SET(&record, term, 1);
        core_record(core, &record);
    }
    /* Every lease counts as just renewed: the restart was ours. */
    for (size_t i = 0; i < core->host_count; i++) {
        core->hosts[i]->contact_mono_us = mono_us;
        core->hosts[i]->unheard = true;
    }
    core->leases_end_us = mono_us + core_lease_us(core);

    size_t cursor = 0;
    for (struct checkpoint *checkpoint; (checkpoint = map_next(&core->checkpoints, &cursor));) {
        switch (checkpoint->state.state) {
        case WAFER__CHECKPOINT__STATE__WRITTEN:
            effect_checkpoint(core, EFFECT_COMMIT_MANIFEST, checkpoint);
            break;
        case WAFER__CHECKPOINT__STATE__COMMITTED:
            effect_checkpoint(core, EFFECT_VERIFY, checkpoint);
            break;
        case WAFER__CHECKPOINT__STATE__DELETING:
            effect_checkpoint(core, EFFECT_DELETE, checkpoint);
            break;
        default:
            if (checkpoint->state.doubted)
                effect_checkpoint(core, EFFECT_VERIFY, checkpoint);
        }
    }
    deliveries_recover(core);
    dependencies_recover(core);
    if (quotas_set_by_hand(core))
        quotas_renew(core); /* the limits were worked out before these were read */
    /* What agents must be told follows from what they report when they come back. */
    core->pass_wanted = true;
    step_end(core);
}

void core_next(const struct core *core, int64_t *ret_time_us, int64_t *ret_mono_us)
{
    const struct timer *timer = timers_first(&core->timers);
    const struct timer *retry = timers_first(&core->retries);
    int64_t lease_us = host_next_lease(core);

    *ret_time_us = timer ? timer->due_us : INT64_MAX;
    int64_t pass_us = schedule_next(core);
    if (pass_us < *ret_time_us)
        *ret_time_us = pass_us;
    if (core->governance.expiry_us < *ret_time_us)
        *ret_time_us = core->governance.expiry_us;
    if (core->governance.bindings.until_us < *ret_time_us)
        *ret_time_us = core->governance.bindings.until_us;
    if (core->pilots.due_us < *ret_time_us)
        *ret_time_us = core->pilots.due_us;
    if (core->services.due_us < *ret_time_us)
        *ret_time_us = core->services.due_us;
    if (core->pass_wanted && !core->journal_full)
        *ret_time_us = INT64_MIN; /* the last pass changed what it stood on */
    *ret_mono_us = retry && retry->due_us < lease_us ? retry->due_us : lease_us;
}

uint64_t core_term(const struct core *core)
{
    return core->term;
}

uint64_t core_next_job(const struct core *core)
{
    return core->next_job;
}

uint64_t core_sequence(const struct core *core)
{
    return core->sequence;
}

void core_set_access(struct core *core, struct access *access)
{
    access_free(core->access);
    core->access = access;
    core->governance.has_roles = true;
    owner_groups_note_roles(core);
    core->governance.review_owners = core->governance.review_members = true;
}

const struct access *core_access(const struct core *core)
{
    return core->access;
}

void core_set_webhooks(struct core *core, const struct core_webhook *webhooks, size_t count,
                       const struct url *notify_allow, size_t notify_allow_count)
{
    core->config.webhooks = webhooks;
    core->config.webhook_count = count;
    core->config.notify_allow = notify_allow;
    core->config.notify_allow_count = notify_allow_count;
}

void core_set_mail(struct core *core, const struct core_mail *mail)
{
    core->config.mail = mail;
}

void core_set_classes(struct core *core, size_t pool, unsigned classes)
{
    core->pools[pool].classes = classes;
    core->pools[pool].review_wanted = true;
    core->pass_wanted = true;
}

void core_set_schedule(struct core *core, const struct schedule_rules *rules)
{
    for (size_t i = 0; i < core->pool_count; i++)
        scheduler_set_rules(core->pools[i].scheduler, rules);
    core->pass_wanted = true;
}

void core_set_preempt(struct core *core, const struct preempt_rules *rules)
{
    core->preempt = *rules;
    core->pass_wanted = true;
}

void core_set_spares(struct core *core, size_t pool, uint32_t systems)
{
    core->pools[pool].spares_wanted = systems;
    core->pools[pool].review_wanted = true;
    core->pass_wanted = true;
}

void core_set_recovery(struct core *core, const struct recovery_rules *rules)
{
    size_t cursor = 0;

    core->recovery = *rules;
    /* What is due by these rules is so at another time: all that they may concern look at once when
     * that is. Who never had systems has none to avoid, and does not do with fewer. */
    for (struct system *system; (system = map_next(&core->systems, &cursor));)
        timer_set(&core->timers, &system->timer, core->now_us);
    cursor = 0;
    for (struct job *job; (job = ids_next(&core->jobs, &cursor));)
        if (job->state.state == WAFER__JOB__STATE__PENDING && job->state.epoch)
            timer_set(&core->timers, &job->timer, core->now_us);
    for (size_t i = 0; i < core->pool_count; i++)
        core->pools[i].review_wanted = true; /* which systems jobs avoid, and how many they need */
    core->pass_wanted = true;
}

void core_set_scores(struct core *core, const struct score_rules *rules,
                     const struct score_share *shares, size_t share_count)
{
    free_shares(core);
    core->score = *rules;
    core->shares = memory_new((share_count + 1) * sizeof(*core->shares));
    core->share_count = share_count;
    for (size_t i = 0; i < share_count; i++) {
        core->shares[i] = shares[i];
        core->shares[i].project = text_copy(shares[i].project);
    }
    core->scored_us = INT64_MIN; /* in the next pass */
    core->pass_wanted = true;
}

const Wafer__ClockState *core_clock(const struct core *core)
{
    return core->clock;
}

bool core_has_batches(const struct core *core)
{
    return !list_is_empty(&core->batches);
}

size_t core_live_jobs(const struct core *core)
{
    return ids_count(&core->jobs);
}

void core_set_watched(struct core *core, bool watched)
{
    core->watched = watched;
}

bool core_job_is_held_for_code(const struct core *core, uint64_t id)
{
    const struct job *job = core_job(core, id);

    return job && job_is_held_for_code(job);
}
