#include "exec/output/alerts.h"

#include <inttypes.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "model/trainer/restart_forecast.h"

#define HANG_LEAST_US (10 * MINUTE_US)
#define HANG_GAPS     10

/* Whether the alert is raised for the first time. */
static bool is_first(struct job_log *job_log, enum alert alert)
{
    bool was_raised = job_log->raised[alert];

    job_log->raised[alert] = true;
    return !was_raised;
}

/* ModelZoo's loop.num_steps, for example, counts from the step that it has loaded. */
char *alerts_find_replan(const struct progress *progress, struct job_log *job_log)
{
    bool plans_more = progress->first_step > progress->resume_step && progress->earlier_plan &&
                      progress->planned_steps == progress->earlier_plan + progress->resume_step;

    if (!plans_more || !progress->resume_step || !is_first(job_log, ALERT_OVERRUN))
        return NULL;
    return text_format("the program plans all its %" PRIu64
                       " steps again after resuming at step %" PRIu64
                       "; configure its last step instead of a number of steps, or accept the "
                       "longer training with 'wafer release'",
                       progress->earlier_plan, progress->resume_step);
}

void alerts_on_progress(const struct progress *progress, struct job_log *job_log)
{
    const Wafer__Count *steps = job_log->attempt->spec->program->steps;

    if (steps && progress->own_step > steps->value && is_first(job_log, ALERT_OVERRUN))
        job_log_warn(job_log, "the program has trained beyond step %" PRIu64 " (program.steps)",
                     steps->value);
    if (progress->guessed_nan && is_first(job_log, ALERT_NAN))
        job_log_warn(job_log,
                     "the output seems to show a loss that is not finite at step %" PRIu64
                     "; the job continues",
                     progress->step);
}

bool alerts_find_restart(const struct progress *progress, struct job_log *job_log)
{
    return progress_has_restarted(progress) && is_first(job_log, ALERT_RESTART);
}

void alerts_warn_of_restart(const struct progress *progress, const Wafer__RestartForecast *start,
                            struct job_log *job_log)
{
    const char *guess = progress_is_certain(progress) ? "" : GUESSED_STEPS;
    const char *advice = restart_forecast_advice(start);
    owned(free) char *reason = restart_forecast_reason(start, NULL);

    if (progress->resume_step) /* the controller raises this one from Progress.restarted_step */
        job_log_note(job_log,
                     "warning: the program counts from the beginning%s, as if it did not load "
                     "its checkpoint; %spass ${WAFER_RESUME_FROM} to it with --resume-args",
                     guess, resuming_framework_advice(job_log->attempt->spec->program));
    else
        job_log_warn(job_log,
                     "the program started again from the beginning after reaching step %" PRIu64
                     "%s%s%s%s",
                     progress->previous_step, guess, reason, advice ? "; " : "", advice ?: "");
}

/* The default is cautious, because an evaluation or the final save may take many steps' time: it
 * needs two certain steps, total silence and idle processors. */
int64_t alerts_check_hang(const struct progress *progress, struct job_log *job_log,
                          int64_t blocked_us, int64_t busy_us, int64_t now_us)
{
    const Wafer__Limit *timeout = job_log->attempt->spec->program->hang_timeout;
    int64_t idle_us = now_us - max_i64(progress->reported_us, blocked_us);
    int64_t silent_us = now_us - max_i64(max_i64(job_log->printed_us, busy_us), blocked_us);
    int64_t limit_us = max_i64(HANG_LEAST_US, HANG_GAPS * progress->longest_gap_us);

    if (job_log->attempt->first_rank > 0)
        return 0;
    if (timeout)
        return timeout->us && idle_us > timeout->us ? idle_us : 0;
    bool has_trained = progress->is_outside_training || progress->step == progress->total;
    if (!progress->longest_gap_us || has_trained || idle_us <= limit_us)
        return 0;
    if (silent_us > limit_us && progress_is_certain(progress))
        return idle_us;
    if (is_first(job_log, ALERT_STALL))
        job_log_warn(job_log,
                     "the program has reported no progress for %" PRId64
                     " minutes since step %" PRIu64
                     " and may be hung; set program.hang_timeout to restart such a job",
                     idle_us / MINUTE_US, progress->step);
    return 0;
}
