/* Plan: what would become of a job that is not handed in. It is put into the queue for the time of
 * the question, and leaves no trace. */
#include <stdlib.h>

#include "base/decimal.h"
#include "base/hint.h"
#include "base/memory.h"
#include "core/cluster/capacity.h"
#include "core/explain/forecast.h"
#include "core/job/dependencies.h"
#include "core/fallback/fallback.h"
#include "core/placement/schedule.h"
#include "core/request/request.h"
#include "core/request/data/request_data.h"
#include "core/request/jobs/submission.h"
#include "core/explain/quota_view.h"
#include "core/usage/accounts.h"
#include "core/usage/job_class.h"
#include "plan/advice.h"
#include "plan/estimate.h"
#include "plan/figure.h"

/* A job as it would be; no object of the state. */
static struct job *imagine(struct core *core, ProtobufCBinaryData packed,
                           const Wafer__JobState *state)
{
    struct job *job = NEW(struct job);

    job->state = *state;
    job->spec = spec_intern(core, packed.data, packed.len);
    job->state.job_class = job_class_state(core, state, job->spec);
    list_init(&job->checkpoints);
    list_init(&job->array_link);
    list_init(&job->parked_link);
    account_join(core, job);
    return job;
}

/* Of that demand until the time limit; NULL: it has none. */
static Wafer__Job__Cost *cost_at_most(const struct job_terms *terms, struct demand demand,
                                      const struct pool *pool)
{
    Wafer__Job__Cost *cost = NEW(Wafer__Job__Cost);

    wafer__job__cost__init(cost);
    if (!terms->limit_us) {
        free(cost);
        return NULL;
    }
    int64_t held_us = demand_use(&demand, RESOURCE_SYSTEMS, terms->limit_us);
    int64_t micro = demand_use(&demand, RESOURCE_COST, terms->limit_us);
    if (terms->max_cost_micro && terms->max_cost_micro < micro)
        micro = terms->max_cost_micro;
    SET(cost, system_s, held_us / SECOND_US);
    cost->amount = hundredths_text(micro);
    cost->currency = text_copy(pool->currency);
    SET(cost, estimated, true);
    return cost;
}

/* The most that its rules keep at once, and one that is being written; NULL: they have no end.
 * Three may stay for a training that goes wrong, and more only of a job that saves often:
 * retention.c. */
static Wafer__Plan__Space *space_new(const struct job_terms *terms, const struct pool *pool)
{
    uint64_t checkpoints = (terms->keep_last > 3 ? terms->keep_last : 3) + terms->keep_best + 1;

    if (terms->keep_every_steps && !terms->max_steps)
        return NULL;
    if (terms->keep_every_steps)
        checkpoints += terms->max_steps / terms->keep_every_steps;
    Wafer__Plan__Space *space = NEW(Wafer__Plan__Space);
    wafer__plan__space__init(space);
    space->checkpoints = checkpoints;
    if (pool->checkpoint_bytes) {
        __int128 bytes = (__int128)checkpoints * pool->checkpoint_bytes;
        SET(space, each_bytes, pool->checkpoint_bytes);
        SET(space, bytes, bytes < INT64_MAX ? (int64_t)bytes : INT64_MAX);
    }
    return space;
}

/* What is used of what there is, of those that leave it at that. */
static void add_quotas(const struct core *core, const struct job *job, Wafer__Plan *plan)
{
    const struct quota *last = NULL;

    job_foreach_limiting_quota (job, quota) {
        if (!last || last->scope.rule != quota->scope.rule)
            MESSAGE_APPEND(plan, quotas, view_quota(core, &quota->scope));
        last = quota;
    }
}

/* Time in the queue is not counted. */
static void warn_of_deadline(const struct core *core, const struct job_terms *terms,
                             Wafer__Estimate *estimate)
{
    int64_t start_us = terms->begin_us > core->now_us ? terms->begin_us : core->now_us;

    if (estimate->fits && terms->deadline_us != INT64_MAX &&
        estimate->time_s > (terms->deadline_us - start_us) / 1000000)
        MESSAGE_APPEND(estimate, warnings,
                       text_format("the deadline is too early: the job needs about %s",
                                   figure_seconds((double)estimate->time_s).text));
}

/* A pool with fewer systems than the job requests gives it all that it has. */
static void add_pool_estimate(const struct core *core, const struct job *job, struct setup setup,
                              Wafer__Plan *plan)
{
    const struct supply supply = schedule_supply(core, job);
    uint32_t systems = schedule_full_size(core, job, &supply);

    if (systems >= setup.systems)
        return;
    setup.systems = systems;
    plan->pool_estimate = estimate_new(&setup, true);
    warn_of_deadline(core, &job->spec->terms, plan->pool_estimate);
}

/* On the job's own pool, unless an unsupported operator would send it to its fallback pool. */
static void add_estimate(const struct core *core, const struct job *job, Wafer__Plan *plan)
{
    const struct pool *other = fallback_pool(core, job, WAFER__CAUSE__UNSUPPORTED_OPERATOR);
    const Wafer__Platform *figures = job_pool(core, job)->figures;
    const Wafer__JobSpec *spec = job->spec->message;
    char *doubts[ADVICE_DOUBTS_MAX];
    struct setup setup;
    struct diag diag;

    if (!spec->workload || !figures)
        return;
    setup_read(spec, figures, job_systems_wanted(job), &setup);
    bool moves =
        other && other->figures && setup_check(&setup, &diag) == WAFER__CAUSE__UNSUPPORTED_OPERATOR;
    if (moves)
        setup_read(spec, other->figures, job_systems_in(job, other->name), &setup);
    setup.save_rule = core->recovery.save;
    plan->estimate = estimate_new(&setup, true);
    if (!moves)
        add_pool_estimate(core, job, setup, plan);
    plan->starts_now = plan->starts_now && plan->estimate->fits;
    if (moves)
        MESSAGE_APPEND(plan->estimate, warnings,
                       text_format("%s, so the job would move to pool %s", diag.text, other->name));
    warn_of_deadline(core, &job->spec->terms, plan->estimate);
    if (job->spec->terms.resume_from)
        MESSAGE_APPEND(plan->estimate, warnings,
                       text_copy("the estimate includes the steps before resume.from"));
    for (size_t i = 0, count = advice_doubts(&setup, doubts); i < count; i++)
        MESSAGE_APPEND(plan->estimate, warnings, doubts[i]);
}

static void add_start(struct core *core, struct pool *pool, struct job *job, Wafer__Plan *plan)
{
    plan->starts_now =
        !pool->stopped && !core->journal_full &&
        (sharing_find_for_first(pool, job) ||
         (job->entry.chunk && scheduler_would_start(pool->scheduler, &job->entry, core->now_us)));
    if (!plan->starts_now)
        plan->starts_now = preemption_would_start(core, pool, job);
    if (!plan->starts_now)
        plan->stops = preemption_preview(core, pool, job, &plan->n_stops);
}

static void forget_imagined(struct core *core, struct job *job)
{
    forecast_forget(core->forecast); /* it points to this job and its quotas */
    account_leave(core, job);
    spec_release(core, job->spec);
    wafer__job_class__free_unpacked(job->state.job_class, NULL);
    free(job);
}

bool plan_starts_at(struct core *core, const struct job *job, struct job_class class)
{
    Wafer__JobSpec spec = *job->spec->message;
    Wafer__Priority value = WAFER__PRIORITY__INIT;
    Wafer__Plan plan = WAFER__PLAN__INIT;
    owned(free) uint8_t *bytes = NULL;

    value.value = class.priority;
    spec.qos = (char *)class.qos;
    spec.priority = &value;
    forecast_forget(core->forecast);
    struct job *copy = imagine(core, submission_pack(&spec, &bytes), &job->state);
    schedule_imagine(core, copy);
    struct turn *turns = turns_imagine(core);
    add_start(core, job_pool(core, copy), copy, &plan);
    turns_restore(core, turns);
    schedule_remove(core, copy);
    forget_imagined(core, copy);
    free(plan.stops);
    return plan.starts_now || plan.n_stops;
}

static Wafer__Plan *plan_new(struct request *request, struct job *job)
{
    struct core *core = request->core;
    struct pool *pool = job_pool(core, job);
    Wafer__Plan *plan = NEW(Wafer__Plan);

    wafer__plan__init(plan);
    meters_read(core); /* those that came with this job */
    capacity_count_job(core, job, 1);
    schedule_imagine(core, job);
    struct turn *turns = turns_imagine(core);
    plan->explanation = explanation_new(request, job, NULL);
    add_start(core, pool, job, plan);
    turns_restore(core, turns);
    schedule_remove(core, job);
    capacity_count_job(core, job, -1);
    add_quotas(core, job, plan);
    plan->cost_at_most =
        cost_at_most(&job->spec->terms, demand_of_job(job, job_systems_wanted(job)), pool);
    plan->space = space_new(&job->spec->terms, pool);
    plan->data = data_plan_new(core, job, pool);
    plan->spec = MESSAGE_COPY(job->spec->message);
    return plan;
}

/* A substitute for a job file that the caller may not read, because clients require a spec in every
 * plan. It repeats only fields of `job`, which is part of the same response. */
static Wafer__JobSpec *spec_from_view(const Wafer__Job *job)
{
    Wafer__JobSpec spec = WAFER__JOB_SPEC__INIT;
    Wafer__Priority priority = WAFER__PRIORITY__INIT;
    Wafer__SystemsSpec systems = WAFER__SYSTEMS_SPEC__INIT;
    Wafer__DataSpec data = WAFER__DATA_SPEC__INIT;

    priority.value = job->priority;
    systems.count = job->systems->requested;
    SET(&systems, min, job->systems->min);
    SET(&data, class_, job->class_);
    spec.apiversion = (char *)"wafer/v1";
    spec.kind = (char *)"Job";
    spec.name = job->name;
    spec.priority = &priority;
    spec.systems = &systems;
    spec.data = &data;
    return MESSAGE_COPY(&spec);
}

static void answer(struct request *request, Wafer__Plan *plan, Wafer__Plan__Resumption *resumption)
{
    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_PLAN);
    const struct pool *pool = core_pool(request->core, plan->explanation->job->pool);

    if (!resumption || resumption->as_new_job) {
        plan->explanation->job->id = 0;
        /* What can be done is told; the commands would name a job that there is not. */
        for (size_t i = 0; i < plan->explanation->n_advice; i++)
            free(TAKE(plan->explanation->advice[i]->command));
    }
    const Wafer__Job *job = plan->explanation->job;
    const struct object object = { job->uid, job->project, job->class_,
                                   core_project_limit(request->core, job) };
    if (resumption && !rights_permit(request->rights, WAFER__ROLE__ACTION__read, &object)) {
        wafer__job_spec__free_unpacked(plan->spec, NULL);
        plan->spec = spec_from_view(job);
    }
    plan->resumption = resumption;
    if (resumption && pool) {
        resumption->pool_classes = memory_new(32 * sizeof(*resumption->pool_classes));
        for (int level = 0; level <= WAFER__LABEL__LEVEL__restricted; level++)
            if (pool_takes(pool, level))
                resumption->pool_classes[resumption->n_pool_classes++] = level;
    }
    response->plan = plan;
    effect_reply(request->core, request->input, response);
}

/* The site may have given up the pool of a job since that was handed in. Takes `resumption` if it
 * has. */
static bool has_pool(struct request *request, const Wafer__JobState *state, const struct pool *pool,
                     Wafer__Plan__Resumption *resumption)
{
    if (pool_is_here(request, state->id, pool))
        return true;
    if (resumption)
        protobuf_c_message_free_unpacked(&resumption->base, NULL);
    return false;
}

/* `job` is only imagined. */
static void answer_plan_of(struct request *request, struct job *job,
                           Wafer__Plan__Resumption *resumption)
{
    struct core *core = request->core;
    struct job *waiting = core_job(core, job->state.id);

    /* It would be there as it would be, and not as it is too. */
    if (waiting && waiting->state.state == WAFER__JOB__STATE__PENDING)
        schedule_remove(core, waiting);
    Wafer__Plan *plan = plan_new(request, job);
    if (!resumption)
        add_estimate(core, job, plan);
    if (waiting && waiting->state.state == WAFER__JOB__STATE__PENDING)
        schedule_add(core, waiting);
    answer(request, plan, resumption);
}

void answer_plan(struct request *request, ProtobufCBinaryData packed, const Wafer__JobState *state,
                 Wafer__Plan__Resumption *resumption)
{
    struct core *core = request->core;
    struct job *job = imagine(core, packed, state);

    if (has_pool(request, state, job_pool(core, job), resumption))
        answer_plan_of(request, job, resumption);
    forget_imagined(core, job);
}

void answer_plan_of_running(struct request *request, const struct job *job,
                            const Wafer__JobState *next, Wafer__Plan__Resumption *resumption)
{
    const struct job_terms *terms = &job->spec->terms;
    const struct pool *pool = next->next_queue ? core_pool(request->core, next->next_queue)
                                               : job_pool(request->core, job);

    if (!has_pool(request, next, pool, resumption))
        return;
    uint32_t systems = job_systems_in(&(struct job){ .state = *next, .spec = job->spec }, pool->name);
    Wafer__Plan *plan = NEW(Wafer__Plan);
    wafer__plan__init(plan);
    plan->explanation = explanation_new(request, job, NULL);
    plan->cost_at_most = cost_at_most(
        terms, demand_of_class(job, pool, job_class_in(request->core, job, pool), systems), pool);
    plan->space = space_new(terms, pool);
    plan->data = data_plan_new(request->core, job, pool);
    plan->spec = MESSAGE_COPY(job->spec->message);
    /* The job as it is, but where it would go on. */
    Wafer__Job *view = plan->explanation->job;
    free(view->queue);
    free(view->pool);
    free(view->platform);
    view->queue = text_copy(pool->name);
    view->pool = text_copy(pool->name);
    view->platform = text_copy(pool->platform);
    SET(view->systems, requested, systems);
    answer(request, plan, resumption);
}

void on_plan(struct request *request)
{
    const Wafer__JobSpec *spec = request->message->plan->spec;
    Wafer__JobState state = WAFER__JOB_STATE__INIT;
    struct planned planned;

    if (!plan_read(request, spec, &planned))
        return;
    state.id = state.lineage = request->core->next_job;
    state.uid = request->uid;
    state.state = WAFER__JOB__STATE__PENDING;
    state.submitted_us = request->core->now_us;
    state.after = planned.after;
    state.n_after = planned.after_count;
    state.data = planned.data;
    if (planned.resumed_from)
        SET(&state, resumed_from, planned.resumed_from);
    answer_plan(request, planned.packed, &state, NULL);
    free(planned.packed.data);
    wafer__job_data__free_unpacked(planned.data, NULL);
    dependencies_free(planned.after, planned.after_count);
}
