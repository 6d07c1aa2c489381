/* Copies of durable state, and finding objects. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "core/state/state.h"
#include "model/message.h"
#include "model/trainer/fallback_size.h"

static ProtobufCBinaryData bytes_copy(ProtobufCBinaryData from)
{
    return (ProtobufCBinaryData){ .len = from.len,
                                  .data = from.data ? memory_copy(from.data, from.len) : NULL };
}

static void *array_copy(const void *from, size_t count, size_t size)
{
    return count ? memory_copy(from, count * size) : NULL;
}

void checkpoint_state_copy(Wafer__CheckpointState *to, const Wafer__CheckpointState *from)
{
    *to = *from;
    to->fence = memory_copy(from->fence, sizeof(*from->fence));
    to->manifest_digest = bytes_copy(from->manifest_digest);
    to->resume = bytes_copy(from->resume);
    to->originals = from->originals ? MESSAGE_COPY(from->originals) : NULL;
    to->detail = text_copy(from->detail);
    to->shards = array_copy(from->shards, from->n_shards, sizeof(*from->shards));
    for (size_t i = 0; i < from->n_shards; i++) {
        to->shards[i] = memory_copy(from->shards[i], sizeof(*from->shards[i]));
        to->shards[i]->digest = bytes_copy(from->shards[i]->digest);
    }
}

Wafer__CheckpointState *checkpoint_state_new(const Wafer__CheckpointState *from)
{
    Wafer__CheckpointState *state = NEW(Wafer__CheckpointState);
    checkpoint_state_copy(state, from);
    return state;
}

void checkpoint_state_done(Wafer__CheckpointState *state)
{
    free(state->fence);
    free(state->manifest_digest.data);
    free(state->resume.data);
    wafer__originals__free_unpacked(state->originals, NULL);
    free(state->detail);
    for (size_t i = 0; i < state->n_shards; i++) {
        free(state->shards[i]->digest.data);
        free(state->shards[i]);
    }
    free(state->shards);
}

void dependencies_free(Wafer__DependencyState **states, size_t count)
{
    for (size_t i = 0; i < count; i++)
        free(states[i]);
    free(states);
}

void job_state_copy(Wafer__JobState *to, const Wafer__JobState *from)
{
    *to = *from;
    to->detail = text_copy(from->detail);
    to->queue = text_copy(from->queue);
    to->next_queue = text_copy(from->next_queue);
    to->systems = array_copy(from->systems, from->n_systems, sizeof(*from->systems));
    to->stop = from->stop ? MESSAGE_COPY(from->stop) : NULL;
    to->outcome = from->outcome ? MESSAGE_COPY(from->outcome) : NULL;
    to->resume_wish = from->resume_wish ? MESSAGE_COPY(from->resume_wish) : NULL;
    to->origin = from->origin ? checkpoint_state_new(from->origin) : NULL;
    to->older_origins =
        array_copy(from->older_origins, from->n_older_origins, sizeof(*from->older_origins));
    for (size_t i = 0; i < from->n_older_origins; i++)
        to->older_origins[i] = checkpoint_state_new(from->older_origins[i]);
    to->avoids = from->avoids ? MESSAGE_COPY(from->avoids) : NULL;
    to->after = array_copy(from->after, from->n_after, sizeof(*from->after));
    for (size_t i = 0; i < from->n_after; i++)
        to->after[i] = memory_copy(from->after[i], sizeof(*from->after[i]));
    to->divergence = from->divergence ? MESSAGE_COPY(from->divergence) : NULL;
    to->shortage = from->shortage ? MESSAGE_COPY(from->shortage) : NULL;
    to->last_save = from->last_save ? MESSAGE_COPY(from->last_save) : NULL;
    to->used = from->used ? MESSAGE_COPY(from->used) : NULL;
    to->data = from->data ? MESSAGE_COPY(from->data) : NULL;
    to->job_class = from->job_class ? MESSAGE_COPY(from->job_class) : NULL;
}

/* spec_digest belongs to the spec. */
void job_state_done(Wafer__JobState *state)
{
    free(state->detail);
    free(state->queue);
    free(state->next_queue);
    free(state->systems);
    wafer__stop_state__free_unpacked(state->stop, NULL);
    wafer__outcome_state__free_unpacked(state->outcome, NULL);
    wafer__resume_wish__free_unpacked(state->resume_wish, NULL);
    if (state->origin) {
        checkpoint_state_done(state->origin);
        free(state->origin);
    }
    for (size_t i = 0; i < state->n_older_origins; i++) {
        checkpoint_state_done(state->older_origins[i]);
        free(state->older_origins[i]);
    }
    free(state->older_origins);
    wafer__avoid_state__free_unpacked(state->avoids, NULL);
    dependencies_free(state->after, state->n_after);
    wafer__divergence_state__free_unpacked(state->divergence, NULL);
    wafer__shortage_state__free_unpacked(state->shortage, NULL);
    wafer__save_state__free_unpacked(state->last_save, NULL);
    wafer__used_state__free_unpacked(state->used, NULL);
    wafer__job_data__free_unpacked(state->data, NULL);
    wafer__job_class__free_unpacked(state->job_class, NULL);
}

const Wafer__UsedState *job_used(const Wafer__JobState *state)
{
    static const Wafer__UsedState none = WAFER__USED_STATE__INIT;

    return state->used ? state->used : &none;
}

const Wafer__AvoidState *job_avoids(const struct job *job)
{
    static const Wafer__AvoidState none = WAFER__AVOID_STATE__INIT;

    return job->state.avoids ? job->state.avoids : &none;
}

const Wafer__StopState *job_stop(const struct job *job)
{
    static const Wafer__StopState none = WAFER__STOP_STATE__INIT;

    return job->state.stop ? job->state.stop : &none;
}

void system_state_copy(Wafer__SystemState *to, const Wafer__SystemState *from)
{
    *to = *from;
    to->name = text_copy(from->name);
    to->pool = text_copy(from->pool);
    to->platform = text_copy(from->platform);
    to->host = text_copy(from->host);
    to->fabric = text_copy(from->fabric);
    to->reason = text_copy(from->reason);
    to->drain_reason = text_copy(from->drain_reason);
    to->quarantine_reason = text_copy(from->quarantine_reason);
    to->failed_us = array_copy(from->failed_us, from->n_failed_us, sizeof(*from->failed_us));
}

void system_state_done(Wafer__SystemState *state)
{
    free(state->name);
    free(state->pool);
    free(state->platform);
    free(state->host);
    free(state->fabric);
    free(state->reason);
    free(state->drain_reason);
    free(state->quarantine_reason);
    free(state->failed_us);
}

struct job *core_job(const struct core *core, uint64_t id)
{
    return ids_get(&core->jobs, id);
}

int64_t core_speed(const struct core *core)
{
    return core->clock && core->clock->speed ? core->clock->speed : 1;
}

struct checkpoint *core_checkpoint(const struct core *core, uint64_t number)
{
    return map_get(&core->checkpoints, number);
}

struct system *core_system(const struct core *core, uint32_t number)
{
    return map_get(&core->systems, number);
}

static uint64_t name_slot(const char *name)
{
    return hash64(name, strlen(name)) & UINT64_MAX >> 1; /* the map keeps its largest keys */
}

void core_name_system(struct core *core, struct system *system)
{
    uint64_t slot = name_slot(system->state.name);

    if (!map_get(&core->system_names, slot))
        map_put(&core->system_names, slot, system);
}

struct system *core_system_ever_named(const struct core *core, const char *name)
{
    struct system *system = map_get(&core->system_names, name_slot(name));
    size_t cursor = 0;

    if (!system || strcmp(system->state.name, name) == 0)
        return system;
    while ((system = map_next(&core->systems, &cursor)))
        if (strcmp(system->state.name, name) == 0)
            return system;
    return NULL;
}

struct system *core_system_named(const struct core *core, const char *name)
{
    struct system *system = core_system_ever_named(core, name);

    return system && !system->state.removed ? system : NULL;
}

struct host *core_host(const struct core *core, const char *name)
{
    for (size_t i = 0; i < core->host_count; i++)
        if (strcmp(core->hosts[i]->state.name, name) == 0)
            return core->hosts[i];
    return NULL;
}

struct pool *core_pool(const struct core *core, const char *name)
{
    for (size_t i = 0; i < core->pool_count; i++)
        if (strcmp(core->pools[i].name, name) == 0)
            return &core->pools[i];
    return NULL;
}

struct queue_state *core_queue(const struct core *core, const char *name)
{
    for (size_t i = 0; i < core->queue_count; i++)
        if (strcmp(core->queues[i].state.name, name) == 0)
            return &core->queues[i];
    return NULL;
}

Wafer__KeyState key_state(const struct key *key)
{
    Wafer__KeyState state = WAFER__KEY_STATE__INIT;

    state.hash = key->hash;
    state.job = key->job;
    state.body_hash = key->body_hash;
    if (key->expires_us)
        SET(&state, expires_us, key->expires_us);
    return state;
}

int64_t key_expires_us(int64_t since_us)
{
    return ((since_us + KEY_KEPT_US) / KEY_GRAIN_US + 1) * KEY_GRAIN_US;
}

struct key *core_key(const struct core *core, uint64_t hash)
{
    return map_get(&core->keys, hash);
}

struct job_label job_label(const Wafer__JobState *state)
{
    struct job_label label;

    if (state->has_array_id)
        snprintf(label.text, sizeof(label.text), "%llu_%u", (unsigned long long)state->array_id,
                 state->array_index);
    else
        snprintf(label.text, sizeof(label.text), "%llu", (unsigned long long)state->id);
    return label;
}

const char *job_queue(const struct job *job)
{
    return job->state.queue ? job->state.queue : job->spec->terms.queue;
}

struct pool *job_pool(const struct core *core, const struct job *job)
{
    return core_pool(core, job_queue(job));
}

bool job_is_moved(const struct job *job)
{
    return strcmp(job_queue(job), job->spec->terms.queue) != 0;
}

bool job_is_in_fallback(const struct job *job)
{
    const Wafer__FallbackSpec *fallback = job->spec->message->fallback;

    return fallback && strcmp(job_queue(job), fallback->pool) == 0;
}

const struct spec *job_sized_for(const struct job *job, const char *queue)
{
    const struct spec *moved = job->spec->moved;

    return moved && strcmp(queue, moved->message->fallback->pool) == 0 ? moved : job->spec;
}

/* A fallback that keeps the job's GPUs follows `wafer resume --systems`. */
uint32_t job_systems_in(const struct job *job, const char *queue)
{
    const struct spec *own = job->spec, *sized = job_sized_for(job, queue);
    uint32_t first = own->terms.systems_count;
    uint32_t count = job->state.has_systems_count ? job->state.systems_count : first;

    if (sized == own)
        return count;
    if (job_used(&job->state)->fallback_systems)
        return job_used(&job->state)->fallback_systems;
    if (fallback_has_own_size(own->message))
        return sized->terms.systems_count;
    return (count * sized->terms.systems_count + first - 1) / first;
}

const struct spec *job_sized(const struct job *job)
{
    return job_sized_for(job, job_queue(job));
}

uint32_t job_systems_wanted(const struct job *job)
{
    return job_systems_in(job, job_queue(job));
}

int64_t job_limit_used_us(const struct job *job)
{
    return job->state.run_us - job_used(&job->state)->renewed_run_us;
}

int64_t job_limit_left_us(const struct job *job)
{
    int64_t limit_us = job->spec->terms.limit_us;

    return limit_us ? limit_us - job_limit_used_us(job) : INT64_MAX;
}

int64_t job_quota_limit_us(const struct job *job)
{
    return job_used(&job->state)->is_replica ? 0 : job->spec->terms.limit_us ?: NO_LIMIT;
}

int64_t job_weight_micro(const struct job *job)
{
    const Wafer__UsedState *used = job_used(&job->state);

    return (used->has_weight_micro ? used->weight_micro : WEIGHT_ONE) *
           (int64_t)job->state.n_systems;
}

int64_t job_system_us(const struct job *job, int64_t span_us)
{
    return (int64_t)((__int128)span_us * job_weight_micro(job) / WEIGHT_ONE);
}

uint32_t pool_gpus(const struct pool *pool)
{
    if (pool->gpus || !pool->figures || pool->figures->target != WAFER__PLATFORM__TARGET__gpu)
        return pool->gpus;
    return pool->figures->hardware ? pool->figures->hardware->devices : 1;
}

bool job_has_systems(const struct job *job)
{
    return job_state_has_systems(job->state.state);
}

const struct progress *job_progress(const struct job *job)
{
    static const struct progress nothing;

    return job->progress ? job->progress : &nothing;
}

/* Most jobs of a long queue never had an attempt: they do without. */
struct progress *job_progress_change(struct job *job)
{
    if (!job->progress) {
        job->progress = NEW(struct progress);
        list_init(&job->progress->interrupted_link);
        job->progress->job = job;
    }
    return job->progress;
}

int64_t job_waiting_since_us(const struct job *job)
{
    const Wafer__OutcomeState *last = job->state.outcome;

    return last && last->has_ended_us ? last->ended_us : job->state.submitted_us;
}

struct lost *job_lost(const struct core *core, uint64_t id)
{
    return map_get(&core->lost, id);
}

void job_lost_forget(struct core *core, uint64_t id)
{
    struct lost *lost = map_remove(&core->lost, id);

    if (lost)
        free(lost->sequences);
    free(lost);
}

struct host *job_host(const struct core *core, const struct job *job)
{
    return job->state.n_systems ? core_system(core, job->state.systems[0])->host : NULL;
}

bool checkpoint_is_settled(const Wafer__CheckpointState *state)
{
    switch (state->state) {
    case WAFER__CHECKPOINT__STATE__WRITING:
    case WAFER__CHECKPOINT__STATE__WRITTEN:
    case WAFER__CHECKPOINT__STATE__COMMITTED:
    case WAFER__CHECKPOINT__STATE__DELETING: return false;
    default: return !state->doubted;
    }
}

bool checkpoint_stays(const Wafer__CheckpointState *state)
{
    return state->state == WAFER__CHECKPOINT__STATE__DELETING || state->doubted;
}

Wafer__CheckpointState **checkpoint_states(const struct job *job, size_t *ret_count)
{
    Wafer__CheckpointState **states = NULL;
    size_t count = 0, capacity = 0;

    list_foreach (&job->checkpoints, link) {
        ARRAY_RESERVE(states, count, capacity);
        states[count++] = &CONTAINER_OF(link, struct checkpoint, link)->state;
    }
    *ret_count = count;
    return states;
}

/* Two specs that have so many bytes of their digests in common are found in seconds, and a test has
 * such; many are not, so that no slot has many specs. */
#define SLOT_BYTES 6

static uint64_t spec_slot(const struct digest *digest)
{
    uint64_t slot = 0;

    memcpy(&slot, digest->bytes, SLOT_BYTES);
    return slot;
}

struct spec *spec_get(const struct core *core, const struct digest *digest)
{
    struct spec *spec = map_get(&core->specs, spec_slot(digest));

    while (spec && !digest_is_equal(&spec->digest, digest))
        spec = spec->next;
    return spec;
}

/* Many submissions in a row have one spec, and so have all elements of an array: to compare it is
 * cheaper than its digest. */
static struct spec *recent_spec(const struct core *core, const uint8_t *packed, size_t length)
{
    struct spec *spec = core->recent_spec;

    return spec && length && spec->length == length && memcmp(spec->packed, packed, length) == 0
               ? spec
               : NULL;
}

struct spec *spec_find(const struct core *core, const uint8_t *packed, size_t length)
{
    struct digest digest;
    struct spec *spec = recent_spec(core, packed, length);

    if (spec)
        return spec;
    digest_of(packed, length, &digest);
    return spec_get(core, &digest);
}

Wafer__JobSpec *spec_moved_new(const struct core *core, const Wafer__JobSpec *spec,
                               struct diag *diag)
{
    if (!fallback_has_size(spec))
        return NULL;
    const struct pool *own = core_pool(core, spec->queue);
    const struct pool *other = core_pool(core, spec->fallback->pool);
    Wafer__JobSpec *moved = MESSAGE_COPY(spec);

    fallback_size_apply(moved, own ? pool_gpus(own) : 0, other ? pool_gpus(other) : 0, diag);
    return moved;
}

/* Pools change only at a restart, so the size is worked out once. */
static void add_moved(const struct core *core, struct spec *spec)
{
    Wafer__JobSpec *message = spec_moved_new(core, spec->message, NULL);

    if (!message)
        return;
    struct spec *moved = spec->moved = NEW(struct spec);
    moved->message = message;
    moved->packed = memory_new(wafer__job_spec__get_packed_size(message));
    moved->length = wafer__job_spec__pack(message, moved->packed);
    job_terms(message, &moved->terms);
}

static void spec_destroy(struct spec *spec)
{
    if (spec->moved)
        spec_destroy(spec->moved);
    if (spec->message)
        wafer__job_spec__free_unpacked(spec->message, NULL);
    free(spec->named);
    free(spec->fit_warning);
    free(spec->packed);
    free(spec);
}

static struct spec *spec_new(struct core *core, const struct digest *digest, const uint8_t *packed,
                             size_t length)
{
    struct spec *spec = NEW(struct spec);
    uint64_t slot = spec_slot(digest);

    spec->digest = *digest;
    spec->packed = memory_copy(packed, length);
    spec->length = length;
    spec->message = wafer__job_spec__unpack(NULL, length, packed);
    if (spec->message && !spec->message->queue) { /* each job's has one: on_submit() adds it */
        wafer__job_spec__free_unpacked(spec->message, NULL);
        spec->message = NULL;
    }
    if (spec->message) {
        job_terms(spec->message, &spec->terms);
        add_moved(core, spec);
    }
    spec->next = map_get(&core->specs, slot);
    map_put(&core->specs, slot, spec);
    return spec;
}

struct spec *spec_intern(struct core *core, const uint8_t *packed, size_t length)
{
    struct digest digest;
    struct spec *spec = recent_spec(core, packed, length);

    if (!spec) {
        digest_of(packed, length, &digest);
        spec = spec_get(core, &digest);
        if (!spec)
            spec = spec_new(core, &digest, packed, length);
        core->recent_spec = spec;
    }
    spec->references++;
    return spec;
}

static void forget(struct core *core, const struct spec *spec)
{
    uint64_t slot = spec_slot(&spec->digest);
    struct spec *first = map_get(&core->specs, slot), **place = &first;

    while (*place != spec)
        place = &(*place)->next;
    *place = spec->next;
    if (first)
        map_put(&core->specs, slot, first);
    else
        map_remove(&core->specs, slot);
}

size_t spec_bytes_of(const struct core *core, uid_t uid)
{
    const size_t *bytes = map_get(&core->spec_bytes, uid);

    return bytes ? *bytes : 0;
}

static void count_bytes(struct core *core, uid_t uid, size_t bytes)
{
    size_t *counted = map_get(&core->spec_bytes, uid);

    if (!counted)
        map_put(&core->spec_bytes, uid, counted = NEW(size_t));
    *counted = bytes;
    if (bytes)
        return;
    map_remove(&core->spec_bytes, uid);
    free(counted);
}

void spec_own(struct core *core, struct spec *spec, uid_t uid)
{
    if (spec->is_owned)
        return;
    spec->is_owned = true;
    spec->owner = uid;
    count_bytes(core, uid, spec_bytes_of(core, uid) + spec->length);
}

void spec_release(struct core *core, struct spec *spec)
{
    if (--spec->references)
        return;
    if (spec->is_owned)
        count_bytes(core, spec->owner, spec_bytes_of(core, spec->owner) - spec->length);
    forget(core, spec);
    if (core->recent_spec == spec)
        core->recent_spec = NULL;
    spec_destroy(spec);
}
