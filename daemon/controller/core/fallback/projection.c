#include "core/fallback/projection.h"

#include <math.h>

#include "core/attempt/attempts.h"
#include "core/attempt/retries.h"
#include "core/explain/view.h"
#include "core/fallback/fallback.h"
#include "core/fallback/fallback_policy.h"
#include "core/fallback/waiters.h"
#include "core/placement/schedule.h"
#include "core/usage/job_class.h"
#include "plan/figure.h"
#include "plan/total.h"

static double seconds(int64_t us)
{
    return (double)us / 1e6;
}

static bool watches_deadline(const struct core *core, const struct job *job)
{
    return job->spec->terms.deadline_us != INT64_MAX &&
           fallback_pool(core, job, WAFER__CAUSE__DEADLINE);
}

static bool watches_budget(const struct core *core, const struct job *job)
{
    return fallback_pool(core, job, WAFER__CAUSE__BUDGET) != NULL;
}

int64_t projection_next_us(const struct core *core, const struct job *job)
{
    if (!job->spec->message->fallback || job_used(&job->state)->has_projected_epoch ||
        !job_pool(core, job) || !(watches_deadline(core, job) || watches_budget(core, job)))
        return INT64_MAX;
    return fallback_next_check_us(core, fallback_after_us(core, job));
}

struct total_time projection_rest(const struct core *core, const struct job *job,
                                  const struct pool *pool, uint32_t systems)
{
    struct setup setup;

    setup_read(job->spec->message, pool->figures, systems, &setup);
    setup.save_rule = core->recovery.save;
    setup.steps -= job_step(job) < setup.steps ? job_step(job) : setup.steps;
    return total_best(&setup);
}

/* The remaining steps in `pool`, with start-up. INFINITY: it cannot run there. */
static double modelled_s(const struct core *core, const struct job *job, const struct pool *pool,
                         double unknown_s)
{
    if (!job->spec->message->workload || !pool->figures)
        return unknown_s;
    return projection_rest(core, job, pool, job_systems_in(job, pool->name)).total_s;
}

/* The least that the job's own cap and its hard budgets leave. */
static double money_left(const struct core *core, const struct job *job)
{
    int64_t cap_micro = job->spec->terms.max_cost_micro;
    int64_t spent_micro = job_used(&job->state)->cost_micro + attempt_cost(core, job, core->now_us);
    double left = cap_micro ? (double)(cap_micro - spent_micro) : INFINITY;

    job_foreach_quota (job, quota) {
        const struct limit *limit = quota->limit;
        if (limit_is(limit, MEASURE_USED, RESOURCE_COST) && limit->most != NO_LIMIT)
            left = fmin(left, (double)(limit->most - meter_reading(core, &quota->scope, limit)));
    }
    return fmax(left / 1e6, 0);
}

static double cost_of(struct demand demand, double time_s)
{
    return (double)demand.of[RESOURCE_COST] / 1e6 * time_s / 3600;
}

static struct demand demand_in(const struct job *job, const struct pool *pool)
{
    return demand_of_class(job, pool, job_class_in(pool->core, job, pool),
                           job_systems_in(job, pool->name));
}

/* These two return why the job should move, or NULL. */
static char *judge_running(const struct core *core, const struct job *job, const struct pool *other,
                           Wafer__Cause *ret_cause)
{
    double here_s = seconds(job_progress(job)->eta_us);
    double late_s = seconds(core->now_us) + here_s - seconds(job->spec->terms.deadline_us);
    double cost = cost_of(demand_of_job(job, (uint32_t)job->state.n_systems), here_s);

    if (job->state.state != WAFER__JOB__STATE__RUNNING || !job_progress(job)->has_eta ||
        !retries_may_interrupt(core, job))
        return NULL;
    *ret_cause = WAFER__CAUSE__DEADLINE;
    if (watches_deadline(core, job) && late_s > 0 && modelled_s(core, job, other, 0) < here_s)
        return text_format("DEADLINE: the job would finish %s late", figure_seconds(late_s).text);
    *ret_cause = WAFER__CAUSE__BUDGET;
    if (watches_budget(core, job) && cost > money_left(core, job) &&
        cost_of(demand_in(job, other), modelled_s(core, job, other, here_s)) < cost)
        return text_format("BUDGET: the remaining steps would cost %s %s, and %s is left",
                           figure_number(cost).text, other->currency,
                           figure_number(money_left(core, job)).text);
    return NULL;
}

/* A quota of the job whose budget is spent, and which does not apply in `other`; or NULL. */
static const struct quota *spent_only_here(const struct job *job, const struct pool *other)
{
    job_foreach_quota (job, quota)
        if (quota_lacks_budget(quota) &&
            (quota->scope.kind == QUOTA_QUEUE ||
             !names_allow(&quota->scope.rule->only.pools, other->name)))
            return quota;
    return NULL;
}

static char *judge_pending(const struct core *core, const struct job *job, const struct pool *other,
                           Wafer__Cause *ret_cause)
{
    const struct pool *pool = job_pool(core, job);

    if (fallback_is_early(core, job))
        return NULL;
    *ret_cause = WAFER__CAUSE__BUDGET;
    const struct quota *spent = spent_only_here(job, other);
    if (watches_budget(core, job) && spent && isfinite(modelled_s(core, job, other, 0))) {
        owned(free) char *whose = quota_subject(&spent->scope);
        return text_format("BUDGET: the budget of %s is spent", whose);
    }
    if (!watches_deadline(core, job))
        return NULL;
    *ret_cause = WAFER__CAUSE__DEADLINE;
    double left_s = seconds(job->spec->terms.deadline_us) - seconds(core->now_us);
    double here_s = modelled_s(core, job, pool, 0), there_s = modelled_s(core, job, other, 0);
    double after_s = seconds(fallback_after_us(core, job));
    /* A slower fallback pool has the earlier last chance. */
    double slack_s =
        fmin(left_s - fmax(here_s, there_s), seconds(job_too_late_us(job)) - seconds(core->now_us));
    if (slack_s <= after_s && (there_s <= left_s || there_s < here_s))
        return text_copy("DEADLINE: the job cannot wait any longer");
    return NULL;
}

/* Running jobs move one at a time, or all would leave for the same free systems. */
static bool has_room(const struct core *core, const struct job *job, const struct pool *other)
{
    const struct job *last = other->returning ? core_job(core, other->returning) : NULL;

    if (last && (projection_destination(core, last) ||
                 (job_pool(core, last) == other && last->entry.chunk)))
        return false;
    return fallback_could_start_in(core, other, job);
}

static bool has_lasted(const struct core *core, struct job *job, bool misses)
{
    struct progress *progress = job_progress_change(job);

    if (!misses)
        progress->missing_us = 0;
    else if (!progress->missing_us || progress->missing_us < job->state.started_us)
        progress->missing_us = core->now_us;
    return misses && core->now_us - progress->missing_us >= fallback_after_us(core, job);
}

static void fire(struct core *core, struct job *job, const struct pool *other, Wafer__Cause cause,
                 const char *why)
{
    bool is_pending = job->state.state == WAFER__JOB__STATE__PENDING;
    Wafer__Record record = WAFER__RECORD__INIT;

    if (!is_pending)
        attempt_stop(core, job, WAFER__CAUSE__REQUEUED, false, job_grace_us(job), why, NULL);
    Wafer__JobState next = job->state;
    Wafer__UsedState used = *job_used(&next);
    owned(free) char *moved =
        is_pending ? fallback_take(job, other, LEAVES_FOR_PROJECTION, &next, &used) : NULL;
    owned(free) char *text = moved ? text_format("%s; %s", why, moved)
                                   : text_format("for the move to pool %s", other->name);

    SET(&used, projected_epoch, next.epoch);
    next.used = &used;
    SET(&next, version, next.version + 1);
    record.kind = is_pending ? WAFER__RECORD_KIND__JOB_MOVED : WAFER__RECORD_KIND__JOB_STOPPING;
    if (next.state == WAFER__JOB__STATE__HELD) {
        record.kind = WAFER__RECORD_KIND__JOB_HELD;
        next.detail = text;
    }
    SET(&record, cause, cause);
    SET(&record, job, next.id);
    record.job_state = &next;
    record.text = text;
    core_record(core, &record);
    effect_changed(core, job);
}

/* The pool that these triggers could move the job to, or NULL. */
static struct pool *watched_pool(const struct core *core, const struct job *job)
{
    return projection_next_us(core, job) == INT64_MAX
               ? NULL
               : core_pool(core, job->spec->message->fallback->pool);
}

bool projection_move(struct core *core, struct job *job)
{
    const struct pool *other = watched_pool(core, job);
    Wafer__Cause cause = WAFER__CAUSE__NO_CAUSE;
    owned(free) char *why = other ? judge_pending(core, job, other, &cause) : NULL;

    if (why)
        fire(core, job, other, cause, why);
    return why != NULL;
}

/* A job with `ask` would only be held at its turn, so it takes no place from other jobs. */
static bool pending_due(struct core *core, struct job *job, const struct pool *other)
{
    Wafer__Cause cause;

    if (job->spec->message->fallback->ask)
        return fallback_could_start_in(core, other, job) && projection_move(core, job);
    owned(free) char *why = judge_pending(core, job, other, &cause);
    waiters_set_projected(core, job, why != NULL);
    return false;
}

bool projection_due(struct core *core, struct job *job)
{
    struct pool *other = watched_pool(core, job);
    Wafer__Cause cause = WAFER__CAUSE__NO_CAUSE;

    if (!other)
        return false;
    if (job->state.state == WAFER__JOB__STATE__PENDING)
        return pending_due(core, job, other);
    owned(free) char *why = judge_running(core, job, other, &cause);
    if (!has_lasted(core, job, why != NULL) || !has_room(core, job, other))
        return false;
    other->returning = job->state.id;
    fire(core, job, other, cause, why);
    return true;
}

const struct pool *projection_destination(const struct core *core, const struct job *job)
{
    const Wafer__UsedState *used = job_used(&job->state);

    /* A hold or a move that someone asked for in the meantime takes precedence. */
    if (job->state.state != WAFER__JOB__STATE__STOPPING || !used->has_projected_epoch ||
        used->projected_epoch != job->state.epoch || job_stop(job)->held || job->state.next_queue)
        return NULL;
    return fallback_open(core, job);
}
