#include <inttypes.h>
#include <string.h>

#include "base/memory.h"
#include "base/utf8.h"
#include "core/checkpoint/origins.h"
#include "core/governance/compliance.h"
#include "core/placement/fabric.h"
#include "core/serving/service.h"
#include "plan/serving.h"

enum { PEM_BYTES = 4096, ERROR_BYTES = 200 };

struct service *service_named(const struct core *core, const char *name)
{
    for (size_t i = 0; i < core->services.count; i++)
        if (strcmp(core->services.items[i]->state->name, name) == 0)
            return core->services.items[i];
    return NULL;
}

Wafer__ServiceState *service_state(const struct service *service)
{
    return service->state;
}

const Wafer__ServiceRevision *service_revision(const struct service *service, uint32_t number)
{
    const Wafer__ServiceState *state = service->state;

    if (state->current->number == number)
        return state->current;
    return state->previous && state->previous->number == number ? state->previous : NULL;
}

/* During an update, either model may answer a request. */
struct data_label service_label(const struct core *core, const struct service *service)
{
    const Wafer__ServiceState *state = service->state;
    struct data_label label =
        lineage_label(core, (struct lineage){ state->current->job->data, state->current->spec });

    for (size_t i = 0; i < state->n_replicas; i++) {
        const struct job *job = core_job(core, state->replicas[i]->job);
        if (job)
            label = data_label_join(label, job_data_label(core, job));
    }
    return label;
}

struct object service_object(const struct core *core, const struct service *service)
{
    const Wafer__ServiceState *state = service->state;
    const struct lineage current = { state->current->job->data, state->current->spec };
    struct object object = { .owner = state->uid,
                             .project = current.spec->project,
                             .level = service_label(core, service).level,
                             .limit = lineage_project_limit(core, current, current.spec->project) };

    for (size_t i = 0; i < state->n_replicas; i++) { /* some may be of an earlier revision */
        const struct job *job = core_job(core, state->replicas[i]->job);
        enum project_limit limit =
            job ? lineage_project_limit(core, job_lineage(job), object.project) : PROJECT_ANY;
        if (limit > object.limit)
            object.limit = limit;
    }
    return object;
}

/* ---- durable state ---- */

/* Retention keeps the checkpoints of all stored revisions, and their approvals stay open. */
static void hold_revisions(struct core *core, const Wafer__ServiceState *state, int change)
{
    if (!state)
        return;
    const Wafer__ServiceRevision *revisions[] = { state->current, state->previous, state->earlier };
    for (size_t i = 0; i < ELEMENTS(revisions); i++)
        if (revisions[i]) {
            origins_count(core, revisions[i]->job, change);
            compliance_note_subject(core, revisions[i]->job->id);
        }
}

static void service_free(struct service *service)
{
    wafer__service_state__free_unpacked(service->state, NULL);
    free(service->last_end.why);
    free(service);
}

static void service_change(struct core *core, const Wafer__ServiceState *state)
{
    struct services *all = &core->services;
    struct service *service = service_named(core, state->name);
    Wafer__ServiceState *next = state->removed ? NULL : MESSAGE_COPY(state);

    if (!service) {
        ARRAY_RESERVE(all->items, all->count, all->capacity);
        service = all->items[all->count++] = NEW(struct service);
    }
    hash_exchange(core, (ProtobufCMessage *)service->state, (ProtobufCMessage *)next);
    hold_revisions(core, next, 1);
    hold_revisions(core, service->state, -1);
    wafer__service_state__free_unpacked(service->state, NULL);
    service->state = next;
    if (next)
        return;
    size_t kept = 0;
    for (size_t i = 0; i < all->count; i++)
        if (all->items[i] != service)
            all->items[kept++] = all->items[i];
    all->count = kept;
    service_free(service);
}

void services_apply(struct core *core, const Wafer__ServiceState *state,
                    const Wafer__ModelVersion *model)
{
    struct services *all = &core->services;

    if (state) {
        fabric_count_all(core, -1);
        service_change(core, state);
        fabric_count_all(core, 1);
    }
    for (size_t i = 0; model && i < all->model_count; i++)
        if (message_is_equal(&all->models[i]->base, &model->base))
            return;
    if (!model)
        return;
    ARRAY_RESERVE(all->models, all->model_count, all->model_capacity);
    all->models[all->model_count++] = MESSAGE_COPY(model);
    hash_exchange(core, NULL, &model->base);
}

void service_record(struct core *core, const Wafer__ServiceState *next, uid_t uid, char *text)
{
    owned(free) char *event = text ? text_format("service %s: %s", next->name, text) : NULL;
    Wafer__ServiceState *copy = MESSAGE_COPY(next); /* `next` borrows from the old state */
    Wafer__Record record = WAFER__RECORD__INIT;

    record.kind = text ? WAFER__RECORD_KIND__SERVICE_CHANGED : WAFER__RECORD_KIND__SERVICE_REPLICAS;
    SET(&record, uid, uid);
    record.service = copy;
    record.text = event;
    core_record(core, &record);
    wafer__service_state__free_unpacked(copy, NULL);
    free(text);
}

static void endpoint_free(struct endpoint *endpoint)
{
    if (!endpoint)
        return;
    free(endpoint->pem);
    free(endpoint->last_error);
    free(endpoint);
}

void services_free(struct core *core)
{
    struct services *all = &core->services;
    size_t cursor = 0;

    for (size_t i = 0; i < all->count; i++)
        service_free(all->items[i]);
    for (size_t i = 0; i < all->model_count; i++)
        wafer__model_version__free_unpacked(all->models[i], NULL);
    for (struct endpoint *endpoint; (endpoint = map_next(&all->endpoints, &cursor));)
        endpoint_free(endpoint);
    map_done(&all->endpoints);
    free(all->items);
    free(all->models);
    free(all->gateway_error);
}

/* ---- replicas ---- */

static struct service *service_of(const struct core *core, uint64_t job, uint32_t *ret_revision)
{
    for (size_t i = 0; i < core->services.count; i++) {
        struct service *service = core->services.items[i];
        for (size_t j = 0; j < service->state->n_replicas; j++)
            if (service->state->replicas[j]->job == job) {
                *ret_revision = service->state->replicas[j]->revision;
                return service;
            }
    }
    return NULL;
}

bool job_is_replica(const struct core *core, const struct job *job)
{
    uint32_t revision;

    return service_of(core, job->state.id, &revision);
}

bool replica_has_returning_peer(const struct core *core, const struct job *job)
{
    uint32_t revision;
    const struct service *service = service_of(core, job->state.id, &revision);

    for (size_t i = 0; service && i < service->state->n_replicas; i++) {
        const struct job *peer = core_job(core, service->state->replicas[i]->job);
        if (!peer || peer == job || !job_used(&peer->state)->came_back)
            continue;
        bool is_loading =
            (job_has_systems(peer) || peer->has_claim) && !replica_was_ready(core, peer);
        if (peer->state.next_queue || is_loading)
            return true;
    }
    return false;
}

const char *service_of_first_replica(const struct core *core, uint64_t job)
{
    for (size_t i = 0; i < core->services.count; i++) {
        const Wafer__ServiceState *state = core->services.items[i]->state;
        const Wafer__ServiceRevision *revisions[] = { state->current, state->previous,
                                                      state->earlier };
        for (size_t j = 0; j < ELEMENTS(revisions); j++)
            if (revisions[j] && revisions[j]->job->id == job)
                return state->name;
    }
    return NULL;
}

uint64_t replica_after(const struct core *core, uint64_t first, uint64_t after)
{
    for (size_t i = 0; i < core->services.count; i++) {
        const Wafer__ServiceState *state = core->services.items[i]->state;
        for (size_t j = 0; j < state->n_replicas; j++) { /* they are in the order of their ids */
            const struct job *job = core_job(core, state->replicas[j]->job);
            if (job && job->state.id > after && job_used(&job->state)->first_replica == first)
                return job->state.id;
        }
    }
    return 0;
}

/* The figures of a simulated replica depend on the pool that it runs in now. */
static char *simulation_argument(const struct pool *pool, const Wafer__ModelSpec *model)
{
    struct serving_speed speed;

    if (!model)
        return text_copy("-");
    if (!pool || !pool->figures || serving_speed(pool->figures, model, 0, false, 0, &speed))
        return text_copy("unknown");
    return text_format("%g,%g,%g", speed.step_s, speed.compute_s, speed.context_s);
}

Wafer__ReplicaLaunch *replica_launch(const struct core *core, const struct job *job)
{
    uint32_t number;
    const struct service *service = service_of(core, job->state.id, &number);

    if (!service)
        return NULL;
    const Wafer__ServiceRevision *revision = service_revision(service, number);
    Wafer__ReplicaLaunch *launch = message_create(&wafer__replica_launch__descriptor);
    const char *address = core_system(core, job->state.systems[0])->agent->state.address;
    revision = revision ? revision : service->state->current;
    MESSAGE_APPEND(launch, arguments,
                   text_copy(!address               ? "127.0.0.1"
                             : strchr(address, ':') ? "::"
                                                    : "0.0.0.0"));
    MESSAGE_APPEND(launch, arguments, text_format("%" PRIu32, revision->slots));
    MESSAGE_APPEND(launch, arguments,
                   text_format("%" PRId64, revision->ready_timeout_us / SECOND_US));
    MESSAGE_APPEND(launch, arguments,
                   simulation_argument(job_pool(core, job), revision->simulated));
    SET(launch, stall_timeout_us, revision->stall_timeout_us);
    SET(launch, max_body_bytes, revision->max_body_bytes);
    return launch;
}

struct endpoint *replica_endpoint(const struct core *core, const struct job *job)
{
    struct endpoint *endpoint = map_get(&core->services.endpoints, job->state.id);

    return endpoint && endpoint->epoch == job->state.epoch ? endpoint : NULL;
}

void replica_forget(struct core *core, uint64_t job)
{
    endpoint_free(map_remove(&core->services.endpoints, job));
}

/* The text becomes the payload of an HAProxy command, which an empty line would end. */
static bool is_pem(const char *text)
{
    size_t length =
        strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=- \n");

    return text[0] == '-' && !text[length] && length < PEM_BYTES && text[length - 1] == '\n' &&
           !strstr(text, "\n\n");
}

/* The counts of errors and restarts continue through the job's attempts. */
static struct endpoint *add_endpoint(struct core *core, const struct job *job,
                                     const Wafer__ReplicaEndpoint *at)
{
    struct endpoint *earlier = map_get(&core->services.endpoints, job->state.id);
    struct endpoint *endpoint = NEW(struct endpoint);

    endpoint->epoch = job->state.epoch;
    endpoint->port = at->port;
    endpoint->pem = text_copy(at->pem);
    if (earlier) {
        endpoint->earlier_errors = earlier->errors;
        endpoint->earlier_restarts = earlier->restarts;
        endpoint->last_error = TAKE(earlier->last_error);
    }
    replica_forget(core, job->state.id);
    map_put(&core->services.endpoints, job->state.id, endpoint);
    return endpoint;
}

void replica_reported(struct core *core, const struct job *job, const Wafer__ReplicaEndpoint *at)
{
    if (!at || !job_is_replica(core, job) || !is_pem(at->pem) || !at->port || at->port > UINT16_MAX)
        return;
    struct endpoint *endpoint = replica_endpoint(core, job);
    if (!endpoint)
        endpoint = add_endpoint(core, job, at);
    endpoint->health = at->health;
    endpoint->is_beyond_loopback = at->beyond_loopback;
    endpoint->errors = endpoint->earlier_errors + at->errors;
    endpoint->restarts = endpoint->earlier_restarts + at->restarts;
    if (at->last_error) {
        free(endpoint->last_error);
        endpoint->last_error = utf8_escape(at->last_error, utf8_cut(at->last_error, ERROR_BYTES));
    }
}

bool replica_was_ready(const struct core *core, const struct job *job)
{
    const struct endpoint *endpoint = replica_endpoint(core, job);

    /* A replica that is loading for the first time reports only to give an error. */
    return endpoint && (endpoint->health != REPLICA_HEALTH(LOADING) ||
                        endpoint->restarts > endpoint->earlier_restarts);
}

bool replica_is_ready(const struct core *core, const struct job *job)
{
    const struct endpoint *endpoint = job ? replica_endpoint(core, job) : NULL;

    return endpoint && endpoint->is_up && endpoint->health == REPLICA_HEALTH(WORKING) &&
           job->state.state == WAFER__JOB__STATE__RUNNING;
}

uint32_t service_ready_count(const struct core *core, const struct service *service)
{
    uint32_t count = 0;

    for (size_t i = 0; i < service->state->n_replicas; i++)
        count += replica_is_ready(core, core_job(core, service->state->replicas[i]->job));
    return count;
}

void services_note_end(struct core *core, const Wafer__Record *record)
{
    uint32_t revision = 0;
    struct service *service = record->kind == WAFER__RECORD_KIND__JOB_ENDED
                                  ? service_of(core, record->job, &revision)
                                  : NULL;

    if (!service || revision != service->state->current->number ||
        (record->text && strcmp(record->text, SURPLUS_TEXT) == 0))
        return;
    free(service->last_end.why);
    service->last_end =
        (struct replica_end){ text_copy(record->text ? record->text : "its replica ended"),
                              record->job, revision };
}
