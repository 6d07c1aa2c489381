#include "core/fallback/pace.h"

#include <math.h>

#include "base/minmax.h"
#include "core/attempt/attempts.h"
#include "core/attempt/gang.h"
#include "core/fallback/fallback.h"
#include "core/fallback/stop_loss.h"
#include "core/fallback/two_pools.h"
#include "model/message.h"
#include "plan/total.h"

#define MARGIN_SHARE 0.25

static double seconds(int64_t us)
{
    return (double)us / 1e6;
}

/* ---- the pace in one pool ---- */

static bool reports_pace(const struct job *job)
{
    const struct progress *progress = job_progress(job);

    return job->state.has_started_us && progress->has_eta && !progress->guesses_steps;
}

/* A pace holds only for the size with which it was measured. */
static void set_size(const struct job *job, const char *queue, Wafer__PaceState *pace)
{
    pace->systems = job_systems_in(job, queue);
    pace->ranks_per_system = job->spec->message->program->ranks_per_system;
}

Wafer__PaceState *pace_of_attempt(const struct core *core, const struct job *job,
                                  Wafer__PaceState *storage)
{
    const struct progress *progress = job_progress(job);
    const Wafer__ProgressState *recorded = job_used(&job->state)->progress;

    if (!job->spec->message->program || !job->spec->message->fallback)
        return NULL;
    if (!reports_pace(job) || progress->total_steps <= progress->step)
        return recorded ? recorded->pace : NULL;
    uint64_t first = progress->has_start_step ? progress->start_step : job->state.resume_step;
    uint64_t done = progress->step - min_u64(progress->step, first);
    double ran_s = seconds(progress->eta_since_us - job->state.started_us);

    wafer__pace_state__init(storage);
    storage->step_s = seconds(progress->eta_us) / (double)(progress->total_steps - progress->step);
    storage->startup_s = fmax(ran_s - storage->step_s * (double)done, 0);
    storage->total_steps = progress->total_steps;
    set_size(job, job_queue(job), storage);
    return storage;
}

void pace_close_attempt(const struct core *core, const struct job *job, Wafer__PaceState *storage,
                        Wafer__UsedState *used)
{
    Wafer__PaceState *pace = pace_of_attempt(core, job, storage);

    if (pace && !job_is_moved(job))
        used->home_pace = pace;
    else if (pace && job_is_in_fallback(job))
        used->away_pace = pace;
}

/* Choosing a layout is slow, so the job file keeps the result. It leaves out failures. */
static struct pace modelled_pace(const struct core *core, const struct job *job,
                                 const struct pool *pool)
{
    bool is_home = pool == core_pool(core, job->spec->terms.queue);
    struct pace *pace = &job->spec->paces[is_home];
    uint32_t systems = job_systems_in(job, pool->name);
    struct setup setup;

    if (pace->systems == systems)
        return *pace;
    setup_read(job->spec->message, pool->figures, systems, &setup);
    setup.save_rule = core->recovery.save;
    struct total_time all = total_best(&setup);
    double work_s = all.total_s - all.failures_s - all.startup_s;
    *pace = (struct pace){ .systems = systems,
                           .total_steps = setup.steps,
                           .step_s = work_s / (double)max_u64(setup.steps, 1),
                           .startup_s = all.startup_s };
    return *pace;
}

/* `systems` is 0 if the pace is unknown. A running attempt has the newest total. */
static struct pace pace_in(const struct core *core, const struct job *job, const struct pool *pool)
{
    const Wafer__JobSpec *spec = job->spec->message;
    const Wafer__UsedState *used = job_used(&job->state);
    bool is_home = pool == core_pool(core, job->spec->terms.queue);
    const Wafer__PaceState *measured = is_home ? used->home_pace : used->away_pace;
    const struct pace unknown = { .systems = 0 };
    Wafer__PaceState now;

    if (!spec->program)
        return spec->workload && pool->figures ? modelled_pace(core, job, pool) : unknown;
    set_size(job, pool->name, &now);
    if (!measured || now.systems != measured->systems ||
        now.ranks_per_system != measured->ranks_per_system)
        return unknown;
    return (struct pace){ .systems = measured->systems,
                          .total_steps = reports_pace(job) ? job_progress(job)->total_steps
                                                           : measured->total_steps,
                          .step_s = measured->step_s,
                          .startup_s = measured->startup_s };
}

/* The job's time after a new start in one pool. A start with a cached compilation is much shorter
 * than a first one, so only `steps_s` decides whether the job fits. NAN: it is unknown. */
struct rest {
    double steps_s, startup_s;
};

static struct rest rest_in(const struct core *core, const struct job *job, const struct pool *pool)
{
    struct pace pace = pace_in(core, job, pool);
    uint64_t steps = pace.total_steps - min_u64(pace.total_steps, stop_loss_kept_step(job));

    return (struct rest){ .steps_s = pace.systems ? pace.step_s * (double)steps : NAN,
                          .startup_s = pace.startup_s };
}

/* ---- the limit ---- */

static struct fit compare(const struct job *job, double left_s, struct rest home, double away_s)
{
    struct fit fit = { .left_s = left_s,
                       .home_s = home.steps_s + home.startup_s,
                       .away_s = away_s };

    fit.spare_s = left_s - fit.home_s;
    fit.margin_s = seconds(job_grace_us(job)) + fit.home_s * MARGIN_SHARE;
    if (isnan(away_s))
        fit.where = FITS_UNMEASURED;
    else if (away_s <= left_s)
        fit.where = fit.spare_s < 0 ? FITS_ONLY_AWAY : FITS_AWAY;
    else if (isnan(home.steps_s))
        fit.where = FITS_NOT_AWAY;
    else
        fit.where = home.steps_s <= left_s ? FITS_ONLY_HOME : FITS_NEITHER;
    return fit;
}

/* Slurm enforces the --time of a native script, and each new Slurm job gets all of that time. */
bool pace_is_watched(const struct core *core, const struct job *job)
{
    return job->spec->terms.limit_us && job->state.state == WAFER__JOB__STATE__RUNNING &&
           !job_script_time_us(core, job);
}

/* A program's first steps say little about its pace. */
static double attempt_rest_s(const struct core *core, const struct job *job)
{
    const struct progress *progress = job_progress(job);
    int64_t warm_up_us = job->spec->message->program ? fallback_after_us(core, job) : 0;

    if (!reports_pace(job) || core->now_us - job->state.started_us < warm_up_us)
        return NAN;
    return fmax(seconds(progress->eta_us) - seconds(core->now_us - progress->eta_since_us), 0);
}

struct fit pace_fit(const struct core *core, const struct job *job)
{
    if (!pace_is_watched(core, job))
        return (struct fit){ .where = FITS_UNWATCHED };
    double left_s = seconds(job_limit_left_us(job)) - seconds(core->now_us - job->state.started_us);

    struct fit fit = compare(job, left_s, rest_in(core, job, two_pools_other(core, job)),
                             attempt_rest_s(core, job));
    if (fit.where == FITS_UNMEASURED && (reports_pace(job) || !job->spec->message->program))
        fit.where = FITS_TOO_EARLY;
    return fit;
}

/* A job also succeeds when it reaches its cost limit. */
bool pace_has_known_end(const struct job *job)
{
    const Wafer__JobSpec *spec = job->spec->message;
    bool may_stop_early = (spec->stop && spec->stop->n_when) || job->spec->terms.max_cost_micro;

    return !spec->program && !may_stop_early;
}

static bool was_returned_by_command(const struct job *job)
{
    const Wafer__UsedState *used = job_used(&job->state);

    return used->has_home_epoch && used->home_epoch == job->state.epoch && !used->awaits_both;
}

/* A visit takes at least a start and a stop. A job with `ask` leaves the decision to a person. */
bool pace_keeps_home(const struct core *core, const struct job *job)
{
    bool may_wait = pace_has_known_end(job) || was_returned_by_command(job);

    if (!job->spec->terms.limit_us || !may_wait || job_is_moved(job) ||
        job->spec->message->fallback->ask)
        return false;
    const struct pool *home = job_pool(core, job), *other = two_pools_other(core, job);
    if (!home || !other)
        return false;
    struct rest away = rest_in(core, job, other);
    struct fit fit =
        compare(job, seconds(job_limit_left_us(job)), rest_in(core, job, home), away.steps_s);
    if (was_returned_by_command(job))
        return fit.away_s > fit.left_s;
    bool has_time_for_visit =
        fit.spare_s > fit.margin_s + away.startup_s + seconds(job_grace_us(job));
    return fit.where == FITS_ONLY_HOME &&
           !(has_time_for_visit && two_pools_could_come_back(core, job));
}
