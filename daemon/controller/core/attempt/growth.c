/* growth — a job that restarted on fewer systems gets its full size back.
 *
 * The core decides after each verified save, because a restart then loses almost no steps. It
 * restarts a modelled job if that shortens the run. It never restarts a program, because it cannot
 * know how the program scales; the owner gets a warning instead. */
#include <math.h>

#include "base/memory.h"
#include "core/attempt/attempts.h"
#include "core/attempt/program_reports.h"
#include "core/fallback/projection.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"
#include "plan/figure.h"

static void warn_owner(struct core *core, struct job *job, uint32_t full)
{
    if (job_progress(job)->growth_warned_epoch == job->state.epoch)
        return;
    owned(free) char *text =
        text_format("the job runs on %zu of %u systems, and the others are free now; "
                    "'wafer requeue %llu' restarts it on all %u",
                    job->state.n_systems, full, (unsigned long long)job->state.id, full);
    job_progress_change(job)->growth_warned_epoch = job->state.epoch;
    program_warn(core, job, text);
}

static void restart_if_faster(struct core *core, struct job *job, uint32_t full)
{
    const struct pool *pool = job_pool(core, job);

    if (!pool->figures || !job->spec->message->workload)
        return;
    const struct total_time now = projection_rest(core, job, pool, (uint32_t)job->state.n_systems);
    const struct total_time grown = projection_rest(core, job, pool, full);
    double gain_s = now.total_s - grown.total_s;
    double cost_s = grown.startup_s + (double)job_progress(job)->cadence.lag_us / 1e6;

    /* The next failure restarts the job anyway, so only the gain until then counts. */
    if (!(gain_s / fmax(now.failures, 1) > cost_s))
        return;
    owned(free) char *text = text_format(
        "the job grows from %zu to %u systems: a restart costs up to %s and saves %s",
        job->state.n_systems, full, figure_seconds(cost_s).text, figure_seconds(gain_s).text);
    attempt_stop(core, job, WAFER__CAUSE__REQUEUED, true, 0, text, NULL);
}

void growth_after_save(struct core *core, struct job *job)
{
    uint32_t held = (uint32_t)job->state.n_systems;

    if (job->state.state != WAFER__JOB__STATE__RUNNING || held >= job_systems_wanted(job) ||
        !job_pool(core, job))
        return;
    const struct supply supply = schedule_supply(core, job);
    uint32_t full = schedule_full_size(core, job, &supply);
    if (full <= held || !job_may_start_again(core, job, full - held) ||
        !schedule_can_grow(core, job, full))
        return;
    if (job->spec->message->program)
        warn_owner(core, job, full);
    else
        restart_if_faster(core, job, full);
}
