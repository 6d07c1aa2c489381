/* Keeps the replicas of each service as its current revision asks. */
#include <inttypes.h>
#include <string.h>

#include "base/memory.h"
#include "core/attempt/attempts.h"
#include "core/fallback/fallback_policy.h"
#include "core/governance/compliance.h"
#include "core/placement/reserved.h"
#include "core/serving/service.h"
#include "core/usage/quotas.h"
#include "model/data/confinement.h"

#define RESERVED_TEXT "a reservation needs its systems"

enum { BACKOFF_DOUBLINGS = 8 };

static struct job *active_job(const struct core *core, uint64_t id)
{
    struct job *job = core_job(core, id);

    return job && !job_state_is_terminal(job->state.state) ? job : NULL;
}

bool replica_is_leaving(const struct job *job)
{
    return job->state.state == WAFER__JOB__STATE__STOPPING &&
           job->state.cause == WAFER__CAUSE__CANCELLED;
}

static void stop(struct core *core, struct job *job, const char *why)
{
    if (!job || replica_is_leaving(job))
        return;
    if (job_has_systems(job))
        attempt_stop(core, job, WAFER__CAUSE__CANCELLED, false, job_grace_us(job), why, NULL);
    else
        job_end(core, job, WAFER__JOB__STATE__CANCELLED, WAFER__CAUSE__CANCELLED, why, NULL);
}

void service_abandon_revision(struct core *core, const struct service *service)
{
    const Wafer__ServiceState *state = service->state;

    for (size_t i = 0; !state->current->proven && i < state->n_replicas; i++)
        if (state->replicas[i]->revision == state->current->number)
            stop(core, active_job(core, state->replicas[i]->job), "its revision was replaced");
}

void service_remove(struct core *core, struct service *service, uid_t uid, const char *why)
{
    Wafer__ServiceState next = *service->state;

    for (size_t i = 0; i < next.n_replicas; i++) {
        stop(core, active_job(core, next.replicas[i]->job), why);
        replica_forget(core, next.replicas[i]->job);
    }
    next.removed = true;
    service_record(core, &next, uid, text_copy(why));
}

static void record_caller(struct core *core, uint64_t id, uid_t uid)
{
    const struct job *job = core_job(core, id);
    Wafer__Record record = WAFER__RECORD__INIT;

    if (!job || !lineage_is_registered(core, job_lineage(job)))
        return;
    owned(free) char *text = text_format("service %s, callable", job->spec->message->name);
    record.kind = WAFER__RECORD_KIND__SERVICE_CALLER;
    SET(&record, job, id);
    SET(&record, uid, uid);
    record.text = text;
    core_record(core, &record);
}

/* The lowest uid from `least` on that has a token for the service, or -1. */
static int64_t next_caller(const struct core *core, const Wafer__ServiceState *state, int64_t least)
{
    int64_t next = -1;
    size_t cursor = 0;

    for (const Wafer__TokenState *each; (each = map_next(&core->tokens, &cursor));) {
        const Wafer__Token *token = each->token;
        if (token->service && strcmp(token->service, state->name) == 0 &&
            token->id > state->number && token->uid >= least && (next < 0 || token->uid < next))
            next = token->uid;
    }
    return next;
}

static void record_callers(struct core *core, const Wafer__ServiceState *state, uint64_t job)
{
    for (int64_t uid = -1; (uid = next_caller(core, state, uid + 1)) >= 0;)
        record_caller(core, job, (uid_t)uid);
}

void service_note_caller(struct core *core, const char *name, uid_t uid)
{
    const Wafer__ServiceState *state = service_named(core, name)->state;

    for (size_t i = 0; i < state->n_replicas && next_caller(core, state, uid) != uid; i++)
        record_caller(core, state->replicas[i]->job, uid);
}

void replica_mark(struct core *core, const struct job *job)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__JobState next = job->state;
    Wafer__UsedState used = *job_used(&next);

    SET(&used, is_replica, true);
    if (job_has_systems(job) && reserved_closes_us(core, job) != INT64_MAX)
        SET(&used, overrun_epoch, next.epoch);
    next.used = &used;
    record.kind = WAFER__RECORD_KIND__SERVICE_REPLICAS;
    SET(&record, job, next.id);
    record.job_state = &next;
    core_record(core, &record);
}

bool replica_may_overrun(const struct job *job)
{
    const Wafer__UsedState *used = job_used(&job->state);

    return used->has_overrun_epoch && used->overrun_epoch == job->state.epoch;
}

void service_adopt(struct core *core, Wafer__ServiceState next, uint64_t job, bool is_standby,
                   char *text)
{
    Wafer__ServiceState *copy = MESSAGE_COPY(&next);
    Wafer__ServiceState__Replica *replica =
        message_create(&wafer__service_state__replica__descriptor);

    replica->job = job;
    replica->revision = next.current->number;
    replica->standby = is_standby;
    MESSAGE_APPEND(copy, replicas, replica);
    service_record(core, copy, next.uid, text);
    record_callers(core, copy, job);
    wafer__service_state__free_unpacked(copy, NULL);
}

/* The request that set the number of replicas has passed admission, so a replacement is never
 * refused. Placement applies quotas and labels to each replica. */
static void submit(struct core *core, struct service *service, bool is_standby, bool is_replacement)
{
    const Wafer__ServiceRevision *revision = service->state->current;
    owned(buffer_done) struct buffer spec = BUFFER_EMPTY;
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__JobState job = *revision->job;
    Wafer__UsedState used = *job_used(&job);
    Wafer__CheckpointState origin;
    owned(job_data_free) Wafer__JobData *data = job.data ? MESSAGE_COPY(job.data) : NULL;

    if (data && data->parent && revision->proven)
        SET(data->parent, is_served, true);
    job.data = data;
    if (job.origin) { /* it may have been verified since; a restore checks its digests again */
        const struct checkpoint *held = core_checkpoint(core, job.origin->number);
        origin = held ? held->state : *job.origin;
        origin.state = held ? origin.state : WAFER__CHECKPOINT__STATE__VERIFIED;
        job.origin = &origin;
    }
    /* The first replica has stored the snapshot, and its approval covers this one. */
    UNSET(&used, snapshot_bytes);
    SET(&used, first_replica, job.id);
    SET(&used, is_replica, true);
    used.has_is_replacement = used.is_replacement = is_replacement;
    job.used = &used;
    job.state = WAFER__JOB__STATE__PENDING;
    job.detail = NULL;
    job.id = job.lineage = core->next_job;
    job.submitted_us = core->now_us;
    if (is_standby)
        job.queue = revision->spec->fallback->pool;
    message_pack(&revision->spec->base, &spec);
    record.kind = WAFER__RECORD_KIND__JOB_SUBMITTED;
    record.job_state = &job;
    SET(&record, job, job.id);
    SET(&record, uid, job.uid);
    SET(&record, spec, ((ProtobufCBinaryData){ spec.length, buffer_data(&spec) }));
    core_record(core, &record);
    effect_changed(core, core_job(core, job.id));
    service_adopt(core, *service->state, job.id, is_standby, NULL);
}

/* A revision that fails before it was ever ready gives way to the previous one. */
static void forget_replica(struct core *core, struct service *service, size_t at)
{
    Wafer__ServiceState next = *service->state;
    const Wafer__ServiceState__Replica *gone = next.replicas[at];
    owned(free) Wafer__ServiceState__Replica **rest = memory_new(next.n_replicas * sizeof(*rest));
    bool has_failed =
        gone->revision == next.current->number && !map_get(&core->services.endpoints, gone->job);
    char *text = NULL;

    next.n_replicas--;
    for (size_t i = 0; i < next.n_replicas; i++)
        rest[i] = next.replicas[i + (i >= at)];
    next.replicas = rest;
    replica_forget(core, gone->job);
    if (has_failed && next.current->proven) {
        service->retry_mono_us = core->mono_us + (SECOND_US << service->failures);
        service->failures += service->failures < BACKOFF_DOUBLINGS;
    } else if (has_failed && !next.failure) {
        next.failure = text = text_format(
            "revision %" PRIu32 " failed: %s; see 'wafer logs %" PRIu64 "'", gone->revision,
            service->last_end.why ? service->last_end.why : "its replica ended", gone->job);
        SET(&next, failed_job, gone->job);
        if (next.previous)
            next.current = next.previous;
        next.previous = TAKE(next.earlier);
    }
    service_record(core, &next, next.uid, text);
}

/* Why the job will never serve, or NULL. */
static const char *obstacle(const struct core *core, const struct job *job)
{
    const Wafer__Confinement *rule = job_confinement(core, job);
    const char *why =
        rule ? confinement_serving_refusal(rule, job_may_span_hosts(core, job)) : NULL;

    if (why)
        return why;
    if (job->state.state == WAFER__JOB__STATE__HELD &&
        job->state.cause == WAFER__CAUSE__RETRY_LIMIT)
        return "the replica reached its retry limit";
    return NULL;
}

static void review_replicas(struct core *core, struct service *service)
{
    for (size_t i = service->state->n_replicas; i-- > 0;) {
        Wafer__ServiceState next = *service->state;
        Wafer__ServiceRevision revision = *next.current;
        struct job *job = active_job(core, next.replicas[i]->job);
        /* An older record has neither `is_replica` nor the callers. */
        if (job && !job_used(&job->state)->is_replica) {
            replica_mark(core, job);
            record_callers(core, service->state, job->state.id);
        }
        if (job && obstacle(core, job))
            stop(core, job, obstacle(core, job));
        job = active_job(core, next.replicas[i]->job);
        if (!job) {
            forget_replica(core, service, i);
        } else if (!revision.proven && next.replicas[i]->revision == revision.number &&
                   replica_is_ready(core, job)) {
            revision.proven = true;
            next.current = &revision;
            next.earlier = NULL;
            service_record(core, &next, next.uid,
                           text_format("revision %" PRIu32 " is ready", revision.number));
        }
    }
}

/* The first replica is held until the client has stored its snapshot. */
static bool awaits_snapshot(const struct core *core, const Wafer__ServiceRevision *revision)
{
    const struct job *first = active_job(core, revision->job->id);

    return revision->spec->program->snapshot && !revision->proven && first &&
           first->state.state == WAFER__JOB__STATE__HELD;
}

/* Whether a reservation takes the job's systems within this time. Also sets the next timer. */
static bool must_leave_within(struct core *core, const struct job *job, int64_t us)
{
    int64_t closes_us = job_has_systems(job) ? reserved_closes_us(core, job) : INT64_MAX;

    if (closes_us == INT64_MAX)
        return false;
    if (closes_us - us > core->now_us && closes_us - us < core->services.due_us)
        core->services.due_us = closes_us - us;
    return closes_us - us <= core->now_us;
}

/* Stop the replicas whose systems are about to be reserved, even if no replacement is ready.
 * One that may overrun waits for its replacement; see adjust(). */
static void make_way(struct core *core, const struct service *service)
{
    for (size_t i = 0; i < service->state->n_replicas; i++) {
        struct job *job = active_job(core, service->state->replicas[i]->job);
        if (!job || replica_may_overrun(job) || !must_leave_within(core, job, WINDOW_DRAIN_US))
            continue;
        int64_t left_us = reserved_closes_us(core, job) - core->now_us;
        int64_t grace_us = left_us > 0 ? left_us : WINDOW_DRAIN_US; /* it began without notice */
        if (!job->state.stop || job->state.stop->deadline_us > core->now_us + grace_us)
            attempt_stop(core, job, WAFER__CAUSE__REQUEUED, false, grace_us, RESERVED_TEXT, NULL);
    }
}

/* Replicas that are not ready stop first, and then those whose systems are reserved soonest. */
static bool should_stop_first(const struct core *core, const struct job *job,
                              const struct job *earlier)
{
    return replica_is_ready(core, earlier) &&
           (!replica_is_ready(core, job) ||
            reserved_closes_us(core, job) <= reserved_closes_us(core, earlier));
}

/* Start or stop one replica of this kind. A replica is outdated if its revision is, or if its
 * systems will soon be reserved. Replacing it needs room for one more. False: no change. */
static bool adjust(struct core *core, struct service *service, bool is_standby)
{
    const Wafer__ServiceState *state = service->state;
    uint32_t wanted = is_standby ? state->current->standby : state->current->replicas;
    uint32_t current = 0, ready = 0, old = 0;
    uint32_t before = !state->previous ? 0
                      : is_standby     ? state->previous->standby
                                       : state->previous->replicas;
    struct job *spare = NULL, *outdated = NULL;
    bool makes_way = false, awaits_replacement = false;

    if (state->failure && !state->current->proven)
        wanted = 0;
    for (size_t i = 0; i < state->n_replicas; i++) {
        struct job *job = active_job(core, state->replicas[i]->job);
        if (!job || replica_is_leaving(job) || state->replicas[i]->standby != is_standby)
            continue;
        bool must_leave = must_leave_within(core, job, WINDOW_REPLACE_US);
        bool is_current = state->replicas[i]->revision == state->current->number && !must_leave;
        makes_way |= must_leave;
        awaits_replacement |= job_used(&job->state)->is_replacement && job->state.epoch <= 1 &&
                              !replica_is_ready(core, job);
        struct job **victim = is_current ? &spare : &outdated;
        if (!service_revision(service, state->replicas[i]->revision) && !job_has_systems(job)) {
            stop(core, job, "its revision was replaced");
            return true;
        }
        if (!*victim || should_stop_first(core, job, *victim))
            *victim = job;
        current += is_current;
        old += !is_current;
        ready += is_current && replica_is_ready(core, job);
    }
    bool is_replaced = state->current->proven && ready + old > wanted;
    /* An update that interrupts another finds the extra replica in use. */
    bool has_too_many = current + old > (wanted > before ? wanted : before) + 1;
    bool may_submit =
        core->mono_us >= service->retry_mono_us && !awaits_snapshot(core, state->current);
    /* A replica that make_way() has requeued is one too many while its replacement waits. */
    bool has_made_way = awaits_replacement && spare && spare->state.cause == WAFER__CAUSE__REQUEUED;
    if (current > wanted)
        stop(core, spare, has_made_way ? RESERVED_TEXT : SURPLUS_TEXT);
    else if (old && (is_replaced || has_too_many))
        stop(core, outdated,
             must_leave_within(core, outdated, WINDOW_REPLACE_US) ? RESERVED_TEXT
                                                                  : "its revision was replaced");
    else if (current < wanted && (current + old <= wanted || !current) && may_submit)
        submit(core, service, is_standby, makes_way && current + old >= wanted);
    else
        return false;
    return true;
}

static bool is_restarting(const struct core *core, const struct job *job)
{
    const struct endpoint *endpoint = map_get(&core->services.endpoints, job->state.id);

    if (!endpoint) /* the controller may have been restarted since it ordered the restart */
        return job_has_systems(job) && job->state.epoch > 1;
    return core->mono_us < endpoint->restarting_until_us ||
           (endpoint->epoch == job->state.epoch && endpoint->health == REPLICA_HEALTH(LOADING));
}

/* Restart a replica whose tests keep failing. A restart does not cure a cause that the replicas
 * share, and it delays their return. So no more restart at a time than are ready, or else one. */
static void restart_broken_replica(struct core *core, const struct service *service)
{
    size_t ready = 0, restarting = 0;
    struct job *broken = NULL;

    for (size_t i = 0; i < service->state->n_replicas; i++) {
        struct job *job = active_job(core, service->state->replicas[i]->job);
        if (!job || replica_is_leaving(job))
            continue;
        const struct endpoint *endpoint = replica_endpoint(core, job);
        ready += replica_is_ready(core, job);
        restarting += is_restarting(core, job);
        if (!broken && job->state.state == WAFER__JOB__STATE__RUNNING && endpoint &&
            endpoint->health == REPLICA_HEALTH(BROKEN))
            broken = job;
    }
    if (!broken || (restarting && restarting >= ready))
        return;
    struct endpoint *endpoint = replica_endpoint(core, broken);
    owned(free) char *why = text_format("the replica keeps failing its test: %s",
                                        endpoint->last_error ? endpoint->last_error : "no reason");
    endpoint->restarting_until_us = core->mono_us + service->state->current->ready_timeout_us;
    endpoint->earlier_restarts++;
    endpoint->restarts++;
    attempt_stop(core, broken, WAFER__CAUSE__REQUEUED, false, job_grace_us(broken), why, NULL);
}

static bool is_erased(const struct core *core, const Wafer__ServiceRevision *revision)
{
    return revision &&
           lineage_erased(core, (struct lineage){ revision->job->data, revision->spec });
}

static void forget_erased_revisions(struct core *core, struct service *service)
{
    Wafer__ServiceState next = *service->state;

    if (is_erased(core, next.earlier))
        next.earlier = NULL;
    if (is_erased(core, next.previous))
        next.previous = TAKE(next.earlier);
    if (next.previous != service->state->previous || next.earlier != service->state->earlier)
        service_record(core, &next, next.uid, NULL);
}

/* Once all replicas are ready, an earlier end explains no later shortage. */
static void forget_last_end(const struct core *core, struct service *service)
{
    const Wafer__ServiceRevision *revision = service->state->current;

    if (service->last_end.why &&
        service_ready_count(core, service) >= revision->replicas + revision->standby)
        free(TAKE(service->last_end.why));
}

void services_settle(struct core *core)
{
    core->services.due_us = INT64_MAX;
    for (size_t i = core->services.count; !core->journal_full && i-- > 0;) {
        struct service *service = core->services.items[i];
        Wafer__ServiceState next = *service->state;
        if (is_erased(core, next.current)) {
            service_remove(core, service, next.uid, "stopped, because its dataset was erased");
            continue;
        }
        forget_erased_revisions(core, service);
        if (core->mono_us >= service->retry_mono_us)
            service->retry_mono_us = 0;
        review_replicas(core, service);
        forget_last_end(core, service);
        while (adjust(core, service, false) || adjust(core, service, true))
            ;
        make_way(core, service);
        restart_broken_replica(core, service);
    }
}
