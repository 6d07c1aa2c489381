/* The traffic of a service, and what users see of it. */
#include <inttypes.h>
#include <string.h>

#include "base/memory.h"
#include "core/explain/view.h"
#include "core/governance/lost_access.h"
#include "core/serving/service.h"
#include "model/percentiles.h"

void core_count_request(struct core *core, const char *name, enum request_result result,
                        int64_t queue_us, int64_t total_us, int64_t mono_us)
{
    struct service *service = service_named(core, name);
    int64_t second = mono_us / SECOND_US;

    if (!service)
        return;
    struct traffic_second *slot = &service->seconds[second % TRAFFIC_SECONDS];
    if (slot->second != second)
        *slot = (struct traffic_second){ .second = second };
    slot->requests[result]++;
    slot->queued += queue_us / 1000 >= QUEUED_MS;
    uint64_t count = service->counters.requests[result]++;
    if (result != RESULT_OK)
        return;
    service->samples[count % TRAFFIC_SAMPLES] =
        (struct traffic_sample){ mono_us, { (float)queue_us / 1000, (float)total_us / 1000 } };
    histogram_add(&service->counters.queue, HISTOGRAM_SHORT, queue_us);
    histogram_add(&service->counters.latency, HISTOGRAM_SHORT, total_us);
}

bool core_service_counters(const struct core *core, size_t n, struct service_counters *ret)
{
    if (n >= core->services.count)
        return false;
    const Wafer__ServiceState *state = core->services.items[n]->state;
    *ret = core->services.items[n]->counters;
    ret->name = state->name;
    ret->wanted = state->current->replicas + state->current->standby;
    ret->ready = service_ready_count(core, core->services.items[n]);
    return true;
}

static Wafer__Percentiles *recent(const struct service *service, int64_t mono_us, size_t which)
{
    double values[TRAFFIC_SAMPLES];
    size_t count = 0;

    for (size_t i = 0; i < TRAFFIC_SAMPLES && service->samples[i].mono_us; i++)
        if (mono_us - service->samples[i].mono_us < TRAFFIC_SECONDS * SECOND_US)
            values[count++] = (double)service->samples[i].ms[which];
    return percentiles_new(values, count);
}

static Wafer__Service__Traffic *traffic_view(const struct service *service, int64_t mono_us)
{
    Wafer__Service__Traffic *view = message_create(&wafer__service__traffic__descriptor);

    for (size_t i = 0; i < TRAFFIC_SECONDS; i++) {
        const struct traffic_second *slot = &service->seconds[i];
        if (mono_us / SECOND_US - slot->second >= TRAFFIC_SECONDS)
            continue;
        for (size_t j = 0; j < RESULTS; j++)
            view->requests += slot->requests[j];
        view->errors += slot->requests[RESULT_ERROR];
        view->overloaded += slot->requests[RESULT_OVERLOADED];
        view->queued += slot->queued;
    }
    view->has_queued = true;
    view->requests_per_s = (double)view->requests / TRAFFIC_SECONDS;
    view->queue_ms = recent(service, mono_us, 0);
    view->latency_ms = recent(service, mono_us, 1);
    return view;
}

static const char *replica_state(const struct core *core, const struct job *job)
{
    const struct endpoint *endpoint = replica_endpoint(core, job);

    if (job->state.state == WAFER__JOB__STATE__STOPPING)
        return "DRAINING";
    if (job->state.state != WAFER__JOB__STATE__RUNNING)
        return job_state_name(job->state.state);
    switch (endpoint ? endpoint->health : REPLICA_HEALTH(LOADING)) {
    case REPLICA_HEALTH(TESTING): return "TESTING";
    case REPLICA_HEALTH(FAILING):
    case REPLICA_HEALTH(BROKEN): return "FAILING";
    default: return replica_is_ready(core, job) ? "READY" : "LOADING";
    }
}

static Wafer__Service__Replica *replica_view(const struct core *core, const struct job *job,
                                             const Wafer__ServiceState__Replica *replica)
{
    Wafer__Service__Replica *view = message_create(&wafer__service__replica__descriptor);
    Wafer__Job *whole = view_job(core, job);
    const struct endpoint *endpoint = map_get(&core->services.endpoints, replica->job);

    view->job = replica->job;
    view->revision = replica->revision;
    view->standby = replica->standby;
    view->pool = text_copy(job_queue(job));
    view->state = text_copy(replica_state(core, job));
    SET(view, errors, endpoint ? endpoint->errors : 0);
    SET(view, restarts, endpoint ? endpoint->restarts : 0);
    view->last_error = endpoint ? text_copy(endpoint->last_error) : NULL;
    if (endpoint && endpoint->is_beyond_loopback)
        view->warning = text_copy("the server listens beyond loopback, where only its key "
                                  "protects it; make it listen on 127.0.0.1");
    if (strcmp(view->state, "FAILING") == 0 && endpoint &&
        endpoint->health == REPLICA_HEALTH(BROKEN))
        view->detail = text_copy("its restart waits for that of another replica");
    if (whole->reason && !job_has_systems(job))
        view->detail = text_copy(whole->reason->detail);
    wafer__job__free_unpacked(whole, NULL);
    return view;
}

static void add_origin(const struct core *core, const Wafer__CheckpointState *origin,
                       Wafer__Service *view)
{
    view->checkpoint = view_checkpoint_id(origin);
    if (origin->has_metric_micro) {
        view->eval_loss = message_create(&wafer__decimal__descriptor);
        view->eval_loss->micro = origin->metric_micro;
    }
    for (size_t i = 0; i < core->services.model_count && !view->mlflow_run; i++)
        if (strcmp(core->services.models[i]->checkpoint, view->checkpoint) == 0)
            view->mlflow_run = text_copy(core->services.models[i]->run);
}

static Wafer__Duration *duration_new(int64_t us)
{
    Wafer__Duration *duration = message_create(&wafer__duration__descriptor);

    duration->us = us;
    return duration;
}

Wafer__Service__Definition *service_definition(const struct service *service)
{
    const Wafer__ServiceRevision *revision = service->state->current;
    Wafer__Service__Definition *view = message_create(&wafer__service__definition__descriptor);

    view->spec = MESSAGE_COPY(revision->spec);
    view->replicas = revision->replicas;
    view->standby = revision->standby;
    view->ready_timeout = duration_new(revision->ready_timeout_us);
    view->stall_timeout = duration_new(revision->stall_timeout_us);
    view->max_body = message_create(&wafer__size__descriptor);
    view->max_body->bytes = revision->max_body_bytes;
    view->simulated = revision->simulated ? MESSAGE_COPY(revision->simulated) : NULL;
    return view;
}

Wafer__Service *service_view(const struct core *core, const struct service *service)
{
    const Wafer__ServiceState *state = service->state;
    const Wafer__ServiceRevision *revision = state->current;
    Wafer__Service *view = message_create(&wafer__service__descriptor);
    bool is_updating = false;

    view->name = text_copy(state->name);
    view->uid = state->uid;
    view->detail = text_copy(state->failure);
    if (state->failure && state->has_failed_job)
        SET(view, failed_job, state->failed_job);
    if (core->services.url)
        view->url = text_format("%s/%s/v1", core->services.url, state->name);
    view->revision = revision->number;
    view->model = text_copy(revision->model);
    view->simulated = revision->simulated != NULL;
    view->label = data_label_text(service_label(core, service));
    view->wanted = revision->replicas + revision->standby;
    view->slots = revision->slots;
    if (revision->per_user)
        SET(view, per_user, revision->per_user);
    view->traffic = traffic_view(service, core->mono_us);
    view->gateway_error = text_copy(core->services.gateway_error);
    view->gateway_event = core->services.routed_sequence;
    if (revision->job->origin)
        add_origin(core, revision->job->origin, view);
    for (size_t i = 0; i < state->n_replicas; i++) {
        const struct job *job = core_job(core, state->replicas[i]->job);
        if (!job || job_state_is_terminal(job->state.state))
            continue;
        MESSAGE_APPEND(view, replicas, replica_view(core, job, state->replicas[i]));
        view->lost_access = view->lost_access ?: lost_access_text(core, job);
        view->ready += replica_is_ready(core, job);
        is_updating |= state->replicas[i]->revision != revision->number;
    }
    view->state = state->failure && !revision->proven ? WAFER__SERVICE__STATE__FAILED
                  : is_updating                       ? WAFER__SERVICE__STATE__UPDATING
                  : !revision->proven                 ? WAFER__SERVICE__STATE__STARTING
                  : view->ready < view->wanted        ? WAFER__SERVICE__STATE__DEGRADED
                                                      : WAFER__SERVICE__STATE__READY;
    const struct replica_end *end = &service->last_end;
    if (end->why && end->revision == revision->number && revision->proven &&
        view->ready < view->wanted)
        view->replica_failure =
            text_format("job %" PRIu64 " ended: %s; see 'wafer logs %" PRIu64 "'", end->job,
                        end->why, end->job);
    return view;
}
