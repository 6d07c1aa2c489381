#include "core/fallback/fallback.h"

#include "base/memory.h"
#include "core/fallback/chain.h"
#include "core/fallback/pace.h"
#include "core/governance/compliance.h"
#include "core/fallback/fallback_policy.h"
#include "core/fallback/moves.h"
#include "core/fallback/two_pools.h"
#include "core/placement/named.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule.h"
#include "core/fallback/waiters.h"
#include "core/state/state.h"
#include "core/usage/quota_moves.h"
#include "model/program_resources.h"
#include "model/trainer/fallback_size.h"

#define AFTER_US (10 * MINUTE_US) /* fallback.after, where the job does not say */

bool fallback_names_cause(const struct core *core, const struct job *job, Wafer__Cause cause)
{
    const Wafer__FallbackSpec settings = fallback_settings(core, job);

    return fallback_has_condition(&settings, cause);
}

const struct pool *fallback_open(const struct core *core, const struct job *job)
{
    const Wafer__FallbackSpec *spec = job->spec->message->fallback;
    const struct pool *pool = spec ? core_pool(core, spec->pool) : NULL;

    if (!pool || pool == job_pool(core, job) || !pool_accepts_job(pool, job))
        return NULL;
    return quotas_accept(core, job, pool, demand_systems_in(job, pool->name)) ? pool : NULL;
}

static const struct pool *pool_for_cause(const struct core *core, const struct job *job,
                                         Wafer__Cause cause)
{
    if (!job->spec->message->fallback || job_used(&job->state)->stays)
        return NULL;
    return fallback_names_cause(core, job, cause) ? fallback_open(core, job) : NULL;
}

const struct pool *fallback_pool(const struct core *core, const struct job *job, Wafer__Cause cause)
{
    return chain_keeps(job) ? NULL : pool_for_cause(core, job, cause);
}

char *fallback_take(const struct job *job, const struct pool *pool, enum leaving why,
                    Wafer__JobState *next, Wafer__UsedState *used)
{
    const Wafer__FallbackSpec *spec = job->spec->message->fallback;

    UNSET(next, failures);
    UNSET(next, launch_refusals);
    UNSET(next, not_before_us);
    next->shortage = NULL;
    if (spec->has_ask && spec->ask) {
        next->state = WAFER__JOB__STATE__HELD;
        SET(next, hold,
            why == LEAVES_FOR_FAILURE ? WAFER__HOLD__FOR_DECISION_AFTER_FAILURE : WAFER__HOLD__FOR_DECISION);
        SET(next, held_by_admin, true);
        SET(next, cause, WAFER__CAUSE__RETRY_LIMIT); /* its owner may let it go */
        return text_format("confirm the move to fallback pool %s%s%s", pool->name,
                           spec->document ? ": " : "", spec->document ? spec->document : "");
    }
    bool is_outage = why == LEAVES_FOR_OUTAGE || why == LEAVES_FOR_REPORTED_OUTAGE;
    if (why == LEAVES_FOR_OUTAGE) {
        two_pools_count_move(pool->core, job, used);
    } else {
        two_pools_end(used);
        move_begin(job, is_outage, used);
    }
    if (why == LEAVES_FOR_REPORTED_OUTAGE)
        SET(used, moves, used->moves + 1);
    if (is_outage)
        SET(used, may_return, true);
    next->used = used;
    next->queue = pool->name;
    return text_format("the job resumes in pool %s", pool->name);
}

/* ---- no healthy system ---- */

/* A job that its chain keeps is watched too, because its last save may still be verified. */
static bool is_watched(const struct core *core, const struct job *job)
{
    return job->state.state == WAFER__JOB__STATE__PENDING && job_pool(core, job) &&
           pool_for_cause(core, job, WAFER__CAUSE__NO_HEALTHY_SYSTEM);
}

int64_t fallback_after_us(const struct core *core, const struct job *job)
{
    const Wafer__Duration *after = fallback_settings(core, job).after;

    return after ? after->us : AFTER_US;
}

int64_t fallback_next_us(const struct core *core, const struct job *job)
{
    return is_watched(core, job) ? core->now_us + fallback_interval_us(fallback_after_us(core, job))
                                 : INT64_MAX;
}

int64_t fallback_rest_us(struct core *core, const struct job *job)
{
    if (job->state.shortage || !is_watched(core, job))
        return fallback_next_us(core, job);
    struct pool *pool = job_pool(core, job);
    if (!schedule_needs_only_count(pool, job))
        core->has_resting_fallbacks = true;
    else if (job_systems_wanted(job) > pool->resting_systems)
        pool->resting_systems = job_systems_wanted(job);
    return core->now_us + HOUR_US;
}

void fallback_wake(struct core *core, struct pool *short_pool)
{
    size_t cursor = 0;

    waiters_wake(core);
    if (short_pool)
        short_pool->resting_systems = 0;
    else if (!core->has_resting_fallbacks)
        return;
    core->has_resting_fallbacks = false;
    for (struct job *job; (job = ids_next(&core->jobs, &cursor));) {
        int64_t due_us = fallback_next_us(core, job);
        if (due_us >= job->timer.due_us)
            continue;
        /* Go back by whole intervals, to when the job would have looked without the rest. */
        int64_t ahead_us = (job->timer.due_us - due_us - 1) % (due_us - core->now_us) + 1;
        timer_set(&core->timers, &job->timer, core->now_us + ahead_us);
    }
}

/* On record, or each restart of the controller would begin the time anew. */
static void record_shortage(struct core *core, struct job *job, bool is_short)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__JobState next = job->state;
    Wafer__ShortageState shortage = WAFER__SHORTAGE_STATE__INIT;

    shortage.since_us = core->now_us;
    next.shortage = is_short ? &shortage : NULL;
    record.kind = WAFER__RECORD_KIND__JOB_SHORT;
    SET(&record, job, next.id);
    record.job_state = &next;
    record.text = (char *)(is_short ? "its pool has too few healthy systems"
                                    : "its pool has enough healthy systems again");
    core_record(core, &record);
    effect_changed(core, job);
}

bool fallback_has_place(const struct core *core, const struct pool *pool, const struct job *job)
{
    struct lane_demand demand = fallback_demand(job, pool);

    demand.systems = job_sized_for(job, pool->name)->terms.systems_min;
    return !pool->stopped && groups_hold(core, pool, &demand, GROUPS_HEALTHY) &&
           named_allow_fallback(core, job, pool);
}

bool fallback_is_early(const struct core *core, const struct job *job)
{
    return schedule_is_kept_by(core, job, WAFER__JOB__REASON__BeginTime) ||
           schedule_is_kept_by(core, job, WAFER__JOB__REASON__Dependency) ||
           schedule_is_kept_by(core, job, WAFER__JOB__REASON__DependencyNeverSatisfied);
}

bool fallback_is_short(const struct core *core, const struct job *job)
{
    owned(free) char *in_reservation =
        job->spec->terms.reservation ? reserved_broken_text(core, job, schedule_systems_for(core, job))
                                     : NULL;

    return in_reservation || schedule_is_kept_by(core, job, WAFER__JOB__REASON__SystemUnavailable);
}

bool fallback_due(struct core *core, struct job *job)
{
    const struct pool *other = fallback_pool(core, job, WAFER__CAUSE__NO_HEALTHY_SYSTEM);

    if (!is_watched(core, job))
        return false;
    bool is_short = fallback_is_short(core, job);
    if (is_short != (job->state.shortage != NULL))
        record_shortage(core, job, is_short);
    if (!is_short || core->now_us - job->state.shortage->since_us < fallback_after_us(core, job) ||
        !other || fallback_is_early(core, job) || !fallback_has_place(core, other, job) ||
        pace_keeps_home(core, job))
        return false;

    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__JobState next = job->state;
    Wafer__UsedState used = *job_used(&next);
    owned(free) char *text = fallback_take(job, other, LEAVES_FOR_OUTAGE, &next, &used);
    if (next.state == WAFER__JOB__STATE__HELD)
        next.detail = text;
    SET(&next, version, next.version + 1);
    record.kind = next.state == WAFER__JOB__STATE__HELD ? WAFER__RECORD_KIND__JOB_HELD
                                                        : WAFER__RECORD_KIND__JOB_MOVED;
    SET(&record, cause, WAFER__CAUSE__NO_HEALTHY_SYSTEM);
    SET(&record, job, next.id);
    record.job_state = &next;
    record.text = text;
    core_record(core, &record);
    effect_changed(core, job);
    return true;
}

bool fallback_is_asked(const struct core *core, const struct job *job)
{
    const Wafer__FallbackSpec *spec = job->spec->message->fallback;

    return job->state.state == WAFER__JOB__STATE__HELD && spec && spec->has_ask && spec->ask &&
           job->state.has_cause && job->state.cause == WAFER__CAUSE__RETRY_LIMIT &&
           !job->state.has_failures && !job->state.has_launch_refusals && fallback_open(core, job);
}
