/* A job's cost, and the timer for its time limit, cost limit and grace period. */
#include <stdlib.h>

#include "base/later.h"
#include "base/memory.h"
#include "batch/batch_script.h"
#include "core/fallback/recall.h"
#include "core/job/dependencies.h"
#include "core/cluster/cluster_time.h"
#include "core/cluster/health.h"
#include "core/governance/compliance.h"
#include "core/attempt/attempts_inside.h"
#include "core/fallback/fallback.h"
#include "core/fallback/fallback_policy.h"
#include "core/attempt/gang.h"
#include "core/attempt/late.h"
#include "core/fallback/projection.h"
#include "core/attempt/storing.h"
#include "core/attempt/suspects.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"

#define KILL_US MINUTE_US /* a job that is killed ends within */

int64_t attempt_price(const struct core *core, const struct job *job)
{
    if (job_used(&job->state)->has_price_micro)
        return job->state.used->price_micro;
    /* State schema 3 has no recorded price. */
    const struct pool *pool = job_pool(core, job);
    return pool ? pool->price_micro : 0;
}

/* The wait in Slurm's queue is free. INT64_MAX: the attempt is not being charged. */
static int64_t charged_from_us(const struct core *core, const struct job *job)
{
    if (!job->state.has_granted_us)
        return INT64_MAX;
    const struct pool *pool = job_pool(core, job);
    if (!pool || !pool->is_slurm)
        return job->state.granted_us;
    return job->state.has_started_us ? job->state.started_us : INT64_MAX;
}

int64_t attempt_cost(const struct core *core, const struct job *job, int64_t until_us)
{
    int64_t from_us = charged_from_us(core, job);

    if (from_us == INT64_MAX)
        return 0;
    int64_t held_us = job_held_until_us(job, until_us) - from_us;
    return (int64_t)((__int128)attempt_price(core, job) * held_us * (int64_t)job->state.n_systems /
                     HOUR_US);
}

static int64_t limit_due_us(const struct job *job)
{
    if (!job->state.has_started_us)
        return INT64_MAX;
    return later_us(job->state.started_us, job_limit_left_us(job));
}

/* Neither a quota nor a reservation can allow for an extension in Slurm. */
int64_t job_script_time_us(const struct core *core, const struct job *job)
{
    const Wafer__JobSpec *spec = job->spec->message;
    const struct pool *pool = batch_has_script_time(spec) ? job_pool(core, job) : NULL;

    if (!pool || !pool->is_native || job_confinement(core, job) || spec->reservation)
        return 0;
    if (job->account && job_quotas(job)->limits_time)
        return 0;
    return job->spec->terms.limit_us;
}

int64_t attempt_limit_left_us(const struct core *core, const struct job *job)
{
    int64_t whole_us = job_used(&job->state)->had_script_time ? 0 : job_script_time_us(core, job);

    return whole_us ?: job_limit_left_us(job);
}

/* Only the slot knows the limit of the Slurm job; see batch/time_limit.h. */
static int64_t enforced_limit_us(const struct core *core, const struct job *job)
{
    bool is_left_to_slurm = job_script_time_us(core, job) && !gang_leader(core, job)->leaves_limit;

    return is_left_to_slurm ? INT64_MAX : limit_due_us(job);
}

static int64_t cost_due_us(const struct core *core, const struct job *job)
{
    const struct job_terms *terms = &job->spec->terms;
    int64_t price_micro = attempt_price(core, job);

    if (!terms->max_cost_micro || !price_micro || !job->state.n_systems)
        return INT64_MAX;
    int64_t left_micro = terms->max_cost_micro - job_used(&job->state)->cost_micro;
    if (left_micro < 0)
        left_micro = 0;
    __int128 due_us = charged_from_us(core, job) +
                      (__int128)left_micro * HOUR_US / price_micro / (int64_t)job->state.n_systems;
    return due_us < INT64_MAX ? (int64_t)due_us : INT64_MAX;
}

bool attempt_was_over(const struct core *core, const struct job *job, int64_t ended_us)
{
    switch (job->state.cause) {
    case WAFER__CAUSE__TIME_LIMIT: return ended_us < limit_due_us(job);
    case WAFER__CAUSE__DEADLINE: return ended_us < job->spec->terms.deadline_us;
    case WAFER__CAUSE__STOP_COST: return ended_us < cost_due_us(core, job);
    default: return false;
    }
}

static int64_t earlier(int64_t a_us, int64_t b_us)
{
    return a_us < b_us ? a_us : b_us;
}

int64_t job_too_late_us(const struct job *job)
{
    int64_t left_us = job_limit_left_us(job), deadline_us = job->spec->terms.deadline_us;

    if (deadline_us == INT64_MAX || left_us == INT64_MAX)
        return deadline_us;
    return left_us > 0 ? deadline_us - left_us + 1 : deadline_us;
}

/* A wrong clock must not end a job. */
static int64_t deadline_due_us(const struct core *core, const struct job *job, int64_t date_us)
{
    return cluster_time_due_us(core, job->state.submitted_us, date_us);
}

/* `fallback_us` is when a pending job looks at the health of its pool. */
static void set_timer(struct core *core, struct job *job, int64_t fallback_us)
{
    int64_t due_us = INT64_MAX;

    switch (job->state.state) {
    case WAFER__JOB__STATE__PENDING:
        due_us = deadline_due_us(core, job, job_too_late_us(job));
        due_us = earlier(due_us, fallback_us);
        due_us = earlier(due_us, recall_next_us(core, job));
        due_us = earlier(due_us, projection_next_us(core, job));
        due_us = earlier(due_us, health_avoids_until_us(core, job));
        due_us = earlier(due_us, suspects_next_us(core, job));
        due_us = earlier(due_us, schedule_shrink_review_us(core, job));
        if (job_not_before_us(core, job) > core->now_us)
            due_us = earlier(due_us, job_not_before_us(core, job));
        if (late_is_storing(core, job))
            due_us = earlier(due_us, job_progress(job)->storing_until_us);
        if (job_begin_us(job) > core->now_us)
            due_us = earlier(due_us, job_begin_us(job));
        if (schedule_keeps_place_us(job) > core->now_us)
            due_us = earlier(due_us, schedule_keeps_place_us(job));
        break;
    case WAFER__JOB__STATE__STARTING:
    case WAFER__JOB__STATE__RUNNING:
    case WAFER__JOB__STATE__SUSPENDED:
        if (job_is_storing(job))
            break;
        due_us = earlier(enforced_limit_us(core, job), cost_due_us(core, job));
        due_us = earlier(due_us, deadline_due_us(core, job, job->spec->terms.deadline_us));
        due_us = earlier(due_us, fallback_drill_due_us(core, job));
        due_us = earlier(due_us, recall_next_us(core, job));
        due_us = earlier(due_us, projection_next_us(core, job));
        break;
    case WAFER__JOB__STATE__STOPPING:
        if (job->state.stop && !job->state.stop->power_off)
            due_us = later_us(job->state.stop->deadline_us, job->state.stop->now ? KILL_US : 0);
        break;
    default: break;
    }
    timer_set(&core->timers, &job->timer, due_us);
}

void job_timer_set(struct core *core, struct job *job)
{
    set_timer(core, job, fallback_next_us(core, job));
}

void job_timer_on_report(struct core *core, struct host *slot, const Wafer__SlotQueue *queue)
{
    if (slot->leaves_limit == queue->leaves_limit)
        return;
    slot->leaves_limit = queue->leaves_limit;
    list_foreach (&slot->hosted, link)
        if (CONTAINER_OF(link, struct system, agent_link)->job)
            job_timer_set(core, CONTAINER_OF(link, struct system, agent_link)->job);
}

static void stop_for_cost(struct core *core, struct job *job)
{
    owned(free) char *text = text_format("%s reached", job_cost_key(job->spec->message));

    attempt_stop(core, job, WAFER__CAUSE__STOP_COST, false, job_grace_us(job), text, NULL);
}

static void review_pool(struct core *core, struct job *job)
{
    if (!projection_due(core, job))
        recall_review(core, job);
    job_timer_set(core, job);
}

void job_timer_due(struct core *core, struct job *job)
{
    const struct job_terms *terms = &job->spec->terms;

    switch (job->state.state) {
    case WAFER__JOB__STATE__PENDING:
        if (deadline_due_us(core, job, job_too_late_us(job)) <= core->now_us) {
            job_end(core, job, WAFER__JOB__STATE__TIMEOUT, WAFER__CAUSE__DEADLINE,
                    "the job can no longer finish by its deadline", NULL);
            break;
        }
        if (suspects_due(core, job) || fallback_due(core, job) || projection_due(core, job))
            break;
        recall_review(core, job);
        schedule_review(core, job);
        set_timer(core, job, fallback_rest_us(core, job));
        core->pass_wanted = true;
        break;
    case WAFER__JOB__STATE__STARTING:
    case WAFER__JOB__STATE__RUNNING:
    case WAFER__JOB__STATE__SUSPENDED:
        if (enforced_limit_us(core, job) <= core->now_us)
            attempt_stop(core, job, WAFER__CAUSE__TIME_LIMIT, false, job_grace_us(job),
                         "time limit reached", NULL);
        else if (deadline_due_us(core, job, terms->deadline_us) <= core->now_us)
            attempt_stop(core, job, WAFER__CAUSE__DEADLINE, false, job_grace_us(job),
                         "deadline reached", NULL);
        else if (fallback_drill_due_us(core, job) <= core->now_us)
            fallback_hold_for_drill(core, job);
        else if (cost_due_us(core, job) <= core->now_us)
            stop_for_cost(core, job);
        else
            review_pool(core, job);
        break;
    case WAFER__JOB__STATE__STOPPING:
        if (job_stop(job)->now)
            attempt_power_off(core, job);
        else
            attempt_stop(core, job, job->state.cause, true, 0, "the grace period expired", NULL);
        break;
    default: break;
    }
}
