#include "core/fallback/two_pools.h"

#include "base/memory.h"
#include "core/attempt/attempts.h"
#include "core/attempt/gang.h"
#include "core/attempt/late.h"
#include "core/attempt/submitted.h"
#include "core/checkpoint/checkpoints.h"
#include "core/explain/reasons.h"
#include "core/fallback/chain.h"
#include "core/fallback/fallback.h"
#include "core/fallback/fallback_policy.h"
#include "core/fallback/moves.h"
#include "core/fallback/recall.h"
#include "core/governance/compliance.h"
#include "core/job/array_limit.h"
#include "core/job/dependencies.h"
#include "core/placement/schedule_inside.h"
#include "core/slurm/withdrawal.h"
#include "core/usage/quota_moves.h"
#include "model/trainer/framework.h"

/* The older record of a waiting replica lacks the flag. */
static bool awaits_both(const Wafer__UsedState *used)
{
    return used->awaits_both || (used->is_replica && used->may_return);
}

static bool awaits_relaunch(const struct core *core, const struct job *job)
{
    return job->state.launch_refusals && job_not_before_us(core, job) > core->now_us;
}

/* A wait without failures is for the lease of an earlier attempt, which no move ends. */
static bool backs_off(const struct core *core, const struct job *job)
{
    bool has_failed = job->state.failures || job->state.launch_refusals;

    return has_failed && job_not_before_us(core, job) > core->now_us;
}

static bool loses_state(const struct job *job)
{
    return job->spec->message->fallback->carries == WAFER__FALLBACK_SPEC__CARRIES__weights;
}

enum two_pools_role two_pools_role(const struct core *core, const struct job *job)
{
    if (!job->spec->message || !job->spec->message->fallback)
        return TWO_POOLS_NONE;
    const Wafer__UsedState *used = job_used(&job->state);
    bool is_pending = job->state.state == WAFER__JOB__STATE__PENDING;

    if (job_is_moved(job)) {
        bool returns_at_once = is_pending && awaits_both(used) && !backs_off(core, job);
        if (!returns_at_once && job_is_recalled(core, job))
            return TWO_POOLS_DELAYED;
        if (!awaits_both(used) || !job_is_in_fallback(job))
            return TWO_POOLS_NONE;
        if (is_pending)
            return awaits_relaunch(core, job) ? TWO_POOLS_DELAYED : TWO_POOLS_AWAY;
        return job_waits_in_slurm(core, job) ? TWO_POOLS_DELAYED : TWO_POOLS_NONE;
    }
    bool stays_at_home = used->has_home_epoch && used->home_epoch == job->state.epoch;
    if (!is_pending || stays_at_home || used->stays || loses_state(job))
        return TWO_POOLS_NONE;
    if (awaits_both(used))
        return TWO_POOLS_RETURNED;
    bool is_busy = job->entry.chunk && fallback_names_cause(core, job, WAFER__CAUSE__BUSY);
    return is_busy ? TWO_POOLS_BUSY : TWO_POOLS_NONE;
}

struct pool *two_pools_other(const struct core *core, const struct job *job)
{
    return core_pool(core, job_is_in_fallback(job) ? job->spec->terms.queue
                                                   : job->spec->message->fallback->pool);
}

/* ---- whether it may move ---- */

/* A limit that the job or the site has set counts every move, so that max_moves: 1 forbids a
 * return. */
static bool counts_every_move(const struct core *core, const struct job *job)
{
    return fallback_settings(core, job).has_max_moves;
}

static bool is_at_move_limit(const struct core *core, const struct job *job, uint32_t moves)
{
    const Wafer__UsedState *used = job_used(&job->state);
    bool would_count = used->ran_elsewhere || counts_every_move(core, job);

    return would_count && !used->is_replica && moves >= fallback_settings(core, job).max_moves;
}

bool two_pools_has_used_moves(const struct core *core, const struct job *job)
{
    return is_at_move_limit(core, job, job_used(&job->state)->moves);
}

/* A program may resume from files that Waferd does not know, and which only the pool of its last
 * run has. */
static bool may_leave_unknown_save(const struct job *job)
{
    const Wafer__Program *program = job->spec->message->program;
    const Wafer__UsedState *used = job_used(&job->state);
    bool has_run = job->state.attempt > used->failed_starts || job->state.resumed_from;

    if (!program || used->is_replica || !has_run || used->ran_elsewhere != job_is_moved(job))
        return false;
    return !checkpoint_has_progress(job) && !framework_of_trainer(program);
}

/* That guess yields to return_after, and does not keep a job in a pool that is down. */
static bool stays_with_unknown_save(const struct core *core, const struct job *job)
{
    if (!may_leave_unknown_save(job) || fallback_settings(core, job).return_after)
        return false;
    return job_has_systems(job) || (job_pool(core, job) && !fallback_is_short(core, job));
}

static bool accepts(const struct core *core, const struct job *job, const struct pool *home)
{
    const struct job_terms *terms = &job->spec->terms;

    return pool_accepts_job(home, job) && quotas_accept(core, job, home, terms->systems_min);
}

/* For a job that is pending, or in Slurm's queue. */
static enum obstacle obstacle_to_return(const struct core *core, const struct job *job,
                                        const struct pool *home)
{
    const Wafer__UsedState *used = job_used(&job->state);

    if (!awaits_both(used))
        return used->may_return ? OBSTACLE_REPORTED_OUTAGE : OBSTACLE_CHOSEN_POOL;
    if (chain_keeps(job))
        return OBSTACLE_PARENT;
    if (used->ran_elsewhere && loses_state(job))
        return OBSTACLE_LOSES_STATE;
    if (used->ran_elsewhere && fallback_would_leave_save(core, job, home))
        return OBSTACLE_LEAVES_SAVE;
    if (stays_with_unknown_save(core, job))
        return OBSTACLE_UNKNOWN_SAVE;
    if (submitted_has_successor(job))
        return OBSTACLE_SUCCESSOR;
    if (two_pools_has_used_moves(core, job))
        return OBSTACLE_USED_MOVES;
    /* A free slot of another Slurm pool does not mean that the job can start there. */
    if (job_has_systems(job) && home->has_own_queue)
        return OBSTACLE_SLURM_AT_HOME;
    if (job_has_systems(job) && !withdrawal_is_allowed(core, job))
        return OBSTACLE_KEPT_IN_SLURM;
    return accepts(core, job, home) ? OBSTACLE_NONE : OBSTACLE_REFUSED;
}

bool two_pools_could_come_back(const struct core *core, const struct job *job)
{
    uint32_t moves = job_used(&job->state)->moves + !job_is_moved(job);

    return moves < fallback_settings(core, job).max_moves && !loses_state(job);
}

enum obstacle two_pools_obstacle_to_recall(const struct core *core, const struct job *job)
{
    const struct pool *home = two_pools_other(core, job);

    if (!move_may_return(job, job_used(&job->state)))
        return OBSTACLE_CHOSEN_POOL;
    if (chain_keeps(job))
        return OBSTACLE_PARENT;
    if (!two_pools_could_come_back(core, job))
        return loses_state(job) ? OBSTACLE_LOSES_STATE : OBSTACLE_USED_MOVES;
    if (fallback_would_leave_save(core, job, home))
        return OBSTACLE_LEAVES_SAVE;
    if (submitted_has_successor(job))
        return OBSTACLE_SUCCESSOR;
    return accepts(core, job, home) ? OBSTACLE_NONE : OBSTACLE_REFUSED;
}

/* A free slot does not mean that Slurm starts the job, so the job must be able to come back. */
static bool could_be_stranded(const struct core *core, const struct job *job,
                              const struct pool *other)
{
    return other->has_own_queue && (job_pool(core, job)->has_own_queue ||
                                    is_at_move_limit(core, job, job_used(&job->state)->moves + 1));
}

bool two_pools_would_split_chain(const struct core *core, const struct job *job)
{
    return spec_has_two_directories(job->spec->message) && job_has_dependents(core, job);
}

/* For a pending job at home. One that has returned in an outage may leave again at once. */
static enum obstacle obstacle_to_leave(const struct core *core, const struct job *job,
                                       const struct pool *other)
{
    bool is_outage = job_used(&job->state)->may_return;
    Wafer__Cause condition = is_outage ? WAFER__CAUSE__NO_HEALTHY_SYSTEM : WAFER__CAUSE__BUSY;

    if (job->spec->message->fallback->ask && is_outage)
        return OBSTACLE_CHOSEN_POOL;
    if (job_pool(core, job) && could_be_stranded(core, job, other))
        return OBSTACLE_STRANDED;
    if (!is_outage && may_leave_unknown_save(job))
        return OBSTACLE_UNKNOWN_SAVE;
    if (!is_outage && two_pools_would_split_chain(core, job))
        return OBSTACLE_CHAIN;
    if (!fallback_pool(core, job, condition))
        return OBSTACLE_REFUSED;
    return pace_keeps_home(core, job) ? OBSTACLE_TIME_LIMIT : OBSTACLE_NONE;
}

enum obstacle two_pools_obstacle(const struct core *core, const struct job *job)
{
    const struct pool *other = two_pools_other(core, job);

    if (!other)
        return OBSTACLE_NO_POOL;
    return job_is_moved(job) ? obstacle_to_return(core, job, other)
                             : obstacle_to_leave(core, job, other);
}

bool two_pools_may_move(const struct core *core, const struct job *job)
{
    bool waits = !job_has_systems(job) || job_waits_in_slurm(core, job);

    return waits && two_pools_role(core, job) && !two_pools_obstacle(core, job);
}

bool two_pools_would_work(const struct core *core, const struct second_place *place)
{
    const struct pool *pool = job_pool(core, &place->copy);

    if (pool->stopped || fallback_is_short(core, &place->copy))
        return false;
    const struct reason *obstacle = schedule_bar(core, &place->copy, pool);
    return !obstacle || obstacle->needs != WAFER__JOB__NEED__REPAIR;
}

/* A running job does not stop in order to continue on fewer systems. */
static bool has_full_size(const struct core *core, const struct job *copy)
{
    const struct supply supply = schedule_supply_known(core, copy);

    return copy->entry.systems >= schedule_full_size(core, copy, &supply);
}

/* Whether the job could give up what it has in its current pool, and start at once. */
static bool is_free_to_start(const struct core *core, const struct second_place *place)
{
    const struct job *job = place->job;
    bool is_recalled = job_is_recalled(core, job);

    if (job_has_systems(job) && !job_waits_in_slurm(core, job))
        return is_recalled && has_full_size(core, &place->copy);
    if (job_has_systems(job))
        return is_recalled || withdrawal_is_open(job) ||
               !gang_leader(core, job)->withdrawal_awaits_contact;
    bool may_skip_wait = awaits_relaunch(core, job) || (is_recalled && backs_off(core, job));
    bool skips_wait = job_is_in_fallback(job) && may_skip_wait && !job_progress(job)->unsettled &&
                      !late_is_storing(core, job);
    bool waits_for_array = array_is_full(core, job) || array_limit_pauses(job);

    return !job->has_claim && !waits_for_array && (skips_wait || !schedule_is_put_off(core, job));
}

bool two_pools_is_ready(const struct core *core, const struct second_place *place)
{
    const struct job *job = place->job, *copy = &place->copy;
    const struct pool *pool = job_pool(core, copy);

    if (!is_free_to_start(core, place) || pool->is_unreachable)
        return false;
    if (!job_is_in_fallback(job) && fallback_would_leave_save(core, job, pool))
        return false;
    if (!two_pools_would_work(core, place) || schedule_bar(core, copy, pool))
        return false;
    return quotas_allow_move(copy) &&
           quotas_accept_now_as(core, job, pool, job_quotas(copy)->class, copy->entry.systems);
}

/* ---- the move ---- */

void two_pools_count_move(const struct core *core, const struct job *job, Wafer__UsedState *used)
{
    bool undoes_last = awaits_both(used) && job_is_moved(job) != used->ran_elsewhere;
    bool has_cost_stop =
        !job_is_moved(job) && used->has_return_epoch && used->return_epoch == job->state.epoch;
    bool is_refunded =
        undoes_last && used->moves && !has_cost_stop && !counts_every_move(core, job);

    if (undoes_last)
        move_forget(job->state.attempt, used);
    else
        move_begin(job, true, used);
    SET(used, moves, is_refunded ? used->moves - 1 : used->moves + 1);
    SET(used, awaits_both, true);
    used->has_came_back = used->came_back = job_is_moved(job);
}

void two_pools_end(Wafer__UsedState *used)
{
    UNSET(used, may_return);
    UNSET(used, awaits_both);
    UNSET(used, came_back);
}

void two_pools_move(struct core *core, struct job *job, const char *why)
{
    const struct pool *pool = two_pools_other(core, job);
    Wafer__JobState next = job->state;
    Wafer__UsedState used = *job_used(&next);
    owned(free) char *text = text_format("to pool %s: %s", pool->name, why);
    bool has_failed_there =
        move_is_on_trial(core, job, &used) && next.failures && next.cause == WAFER__CAUSE__PROGRAM;

    if (has_failed_there || next.launch_refusals ||
        (backs_off(core, job) && job_is_recalled(core, job)))
        job_end_back_off(&next);
    if (has_failed_there)
        SET(&used, stays, true);
    if (withdrawal_was_last(job))
        SET(&used, home_epoch, next.epoch);
    move_forget_acceptance(&used);
    two_pools_count_move(core, job, &used);
    next.used = &used;
    next.queue = pool->name;
    next.shortage = NULL;
    fallback_record(core, WAFER__RECORD_KIND__JOB_MOVED, &next, text);
    effect_changed(core, job);
}
