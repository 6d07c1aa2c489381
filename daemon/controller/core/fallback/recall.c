#include "core/fallback/recall.h"

#include "base/later.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "core/attempt/attempts.h"
#include "core/attempt/program_reports.h"
#include "core/attempt/retries.h"
#include "core/attempt/storing.h"
#include "core/fallback/fallback.h"
#include "core/fallback/fallback_policy.h"
#include "core/fallback/moves.h"
#include "core/fallback/stop_loss.h"
#include "core/fallback/waiters.h"
#include "plan/figure.h"

#define SAVE_WAIT_US (4 * HOUR_US)

/* ---- the rules ---- */

/* NULL: the key is not set, or the job did not leave for an outage. */
static const Wafer__Duration *return_after(const struct core *core, const struct job *job)
{
    return job_used(&job->state)->may_return ? fallback_settings(core, job).return_after : NULL;
}

/* A free slot of a Slurm pool is not a start, and a program never waits for its limit's sake. */
static enum obstacle obstacle_to_stop(const struct core *core, const struct job *job,
                                      bool has_return_after)
{
    enum obstacle obstacle = two_pools_obstacle_to_recall(core, job);

    if (obstacle)
        return obstacle;
    if (!has_return_after && two_pools_other(core, job)->has_own_queue && !pace_has_known_end(job))
        return OBSTACLE_SLURM_AT_HOME;
    return replica_has_returning_peer(core, job) ? OBSTACLE_OTHER_REPLICA : OBSTACLE_NONE;
}

static bool has_spare_margins(const struct fit *fit, double count)
{
    return fit->where != FITS_ONLY_HOME || fit->spare_s > count * fit->margin_s;
}

static bool should_await_save(const struct core *core, const struct job *job, const struct fit *fit)
{
    const struct recall *recall = &job_progress(job)->recall;
    bool has_waited_enough = recall->due_us && core->now_us - recall->due_us >= SAVE_WAIT_US;

    return stop_loss_needs_save(job) && !recall->has_new_save && !has_waited_enough &&
           has_spare_margins(fit, 0.5);
}

struct recall_verdict recall_judge(const struct core *core, const struct job *job)
{
    const Wafer__Duration *wait = return_after(core, job);
    int64_t healthy_us = job_used(&job->state)->home_healthy_us;
    struct recall_verdict verdict = { .when = RECALL_FORBIDDEN, .obstacle = OBSTACLE_NO_POOL };

    if (!two_pools_other(core, job))
        return verdict;
    verdict.fit = pace_fit(core, job);
    verdict.recovers_us = wait && healthy_us ? later_us(healthy_us, wait->us) : INT64_MAX;
    bool has_recovered = verdict.recovers_us <= core->now_us;
    bool needs_home = verdict.fit.where == FITS_ONLY_HOME;
    verdict.obstacle = obstacle_to_stop(core, job, wait && (has_recovered || !needs_home));

    if (verdict.obstacle)
        verdict.when = RECALL_FORBIDDEN;
    else if (!needs_home && (!wait || verdict.fit.where == FITS_ONLY_AWAY))
        verdict.when = RECALL_NO_REASON;
    else if (!needs_home && !has_recovered)
        verdict.when = RECALL_AFTER_RECOVERY;
    else if (!retries_may_interrupt(core, job))
        verdict.when = RECALL_ONCE_RESUMABLE;
    else if (should_await_save(core, job, &verdict.fit))
        verdict.when = RECALL_AT_SAVE;
    else if (has_spare_margins(&verdict.fit, 1) || !pace_has_known_end(job))
        verdict.when = RECALL_AT_TURN;
    else
        verdict.when = RECALL_NOW;
    return verdict;
}

/* ---- the stop ---- */

bool job_stops_to_return(const struct job *job)
{
    return job->state.next_queue && job_used(&job->state)->came_back && job_is_in_fallback(job) &&
           job->state.cause == WAFER__CAUSE__REQUEUED && !job_stop(job)->held;
}

/* A job that loses the systems of its turn waits for both pools, as a pending job does. */
static void stop(struct core *core, struct job *job, const struct recall_verdict *verdict)
{
    const struct pool *home = two_pools_other(core, job);
    owned(free) char *text = text_format("to pool %s: %s", home->name,
                                         verdict->fit.where == FITS_ONLY_HOME
                                             ? "the job can finish within its time limit only there"
                                             : "it has room for the job again");

    attempt_stop(core, job, WAFER__CAUSE__REQUEUED, false, job_grace_us(job), text, NULL);
    Wafer__JobState next = job->state;
    Wafer__UsedState used = *job_used(&next);
    if (verdict->when == RECALL_NOW)
        two_pools_end(&used);
    else
        SET(&used, awaits_both, true);
    SET(&used, came_back, true);
    SET(&used, return_epoch, next.epoch);
    SET(&used, moves, used.moves + 1);
    move_begin(job, true, &used);
    next.used = &used;
    next.next_queue = home->name;
    fallback_record(core, WAFER__RECORD_KIND__JOB_MOVED, &next, text);
    effect_changed(core, job);
}

/* The facts may have changed since the last review. For example, another replica may have left. */
bool recall_at_turn(struct core *core, struct job *job)
{
    if (job_stops_to_return(job))
        return true;
    struct recall_verdict verdict = recall_judge(core, job);
    bool is_due = verdict.when >= RECALL_AT_TURN;

    job_progress_change(job)->recall.has_place = is_due;
    if (is_due)
        stop(core, job, &verdict);
    return is_due;
}

/* ---- the review ---- */

/* A program that has finished only stores its files. */
static bool is_watched(const struct core *core, const struct job *job)
{
    if (!job_is_in_fallback(job) || !move_may_return(job, job_used(&job->state)) ||
        !two_pools_could_come_back(core, job))
        return false;
    bool runs = job_holds_systems(job) && job->state.state != WAFER__JOB__STATE__STOPPING &&
                !job_last_backup(core, job);
    return (runs || job->state.state == WAFER__JOB__STATE__PENDING) &&
           (return_after(core, job) || pace_is_watched(core, job));
}

bool job_is_recalled(const struct core *core, const struct job *job)
{
    return job_stops_to_return(job) ||
           (job_progress(job)->recall.has_place && is_watched(core, job));
}

int64_t recall_next_us(const struct core *core, const struct job *job)
{
    if (!is_watched(core, job))
        return INT64_MAX;
    /* After a restart, no later job may take the turn before the job has its place again. */
    if (job_used(&job->state)->has_home_healthy_us && !job_progress(job)->recall.is_reviewed)
        return core->now_us;
    const Wafer__Duration *wait = return_after(core, job);
    int64_t period_us = pace_is_watched(core, job) ? fallback_after_us(core, job) : INT64_MAX;
    bool watches_saves = job_progress(job)->recall.due_us && !stop_loss_can_save(job);

    return fallback_next_check_us(
        core, watches_saves ? 0 : min_i64(period_us, wait ? wait->us : INT64_MAX));
}

/* Record when the job's own pool became healthy, so that a controller restart keeps that time. */
static void follow_health(struct core *core, struct job *job)
{
    const struct pool *home = two_pools_other(core, job);
    bool is_healthy = home && return_after(core, job) && fallback_is_healthy(core, home, job);
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__JobState next = job->state;
    Wafer__UsedState used = *job_used(&next);

    if (is_healthy == used.has_home_healthy_us)
        return;
    used.has_home_healthy_us = is_healthy;
    used.home_healthy_us = is_healthy ? core->now_us : 0;
    next.used = &used;
    record.kind = WAFER__RECORD_KIND__JOB_PROGRESS;
    SET(&record, job, next.id);
    record.job_state = &next;
    core_record(core, &record);
    effect_changed(core, job);
}

static void warn_of_limit(struct core *core, struct job *job, const struct recall_verdict *verdict)
{
    const struct fit *fit = &verdict->fit;
    const char *home = job->spec->terms.queue;
    owned(free) char *obstacle =
        verdict->when == RECALL_ONCE_RESUMABLE
            ? text_copy("its program cannot resume; to start it again there")
            : text_format("pool %s cannot start it yet; to stop the job and wait there", home);
    owned(free) char *text = text_format(
        "the job needs about %s in pool %s or %s in pool %s, and has %s of its time limit left; "
        "%s, run 'wafer return %s'",
        figure_seconds(fit->away_s).text, job_queue(job), figure_seconds(fit->home_s).text, home,
        figure_seconds(fit->left_s).text, obstacle, job_label(&job->state).text);

    job_progress_change(job)->recall.has_warned = true;
    program_warn(core, job, text);
}

void recall_review(struct core *core, struct job *job)
{
    if (!is_watched(core, job))
        return;
    struct recall *recall = &job_progress_change(job)->recall;
    bool had_place = recall->has_place;

    recall->is_reviewed = true;
    follow_health(core, job);
    recall->has_new_save = recall->due_us && stop_loss_saved_step(job) > recall->saved_step;
    recall->saved_step = stop_loss_saved_step(job);
    struct recall_verdict verdict = recall_judge(core, job);
    recall->due_us = verdict.when < RECALL_ONCE_RESUMABLE ? 0 : recall->due_us ?: core->now_us;
    recall->has_place = verdict.when >= RECALL_AT_TURN;

    if (verdict.when == RECALL_NOW)
        stop(core, job, &verdict);
    else if (recall->has_place != had_place)
        waiters_change_role(core, job);
    else if ((had_place || verdict.when == RECALL_ONCE_RESUMABLE) &&
             !has_spare_margins(&verdict.fit, 1) && !recall->has_warned)
        warn_of_limit(core, job, &verdict);
}
