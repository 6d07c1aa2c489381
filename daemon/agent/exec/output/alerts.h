/* alerts — decides from a program's progress whether it hangs, and raises the related warnings.
 *
 * `blocked_us` is the last time at which the supervisor itself kept the program from running, and
 * `busy_us` the last at which the program computed. */
#ifndef WAFERD_EXEC_OUTPUT_ALERTS_H
#define WAFERD_EXEC_OUTPUT_ALERTS_H

#include "exec/output/job_log.h"
#include "exec/output/progress.h"

/* Call after each line that reported progress. Warns of too many steps and a guessed NaN. */
void alerts_on_progress(const struct progress *progress, struct job_log *job_log);
/* Returns true once, when the steps show a restart from zero. */
bool alerts_find_restart(const struct progress *progress, struct job_log *job_log);
/* `start` is the forecast for the resume point of this attempt. */
void alerts_warn_of_restart(const struct progress *progress, const Wafer__RestartForecast *start,
                            struct job_log *job_log);

/* For how long the program has hung, or 0. A stall that is not certain only raises a warning. */
int64_t alerts_check_hang(const struct progress *progress, struct job_log *job_log,
                          int64_t blocked_us, int64_t busy_us, int64_t now_us);
/* Says once that a resumed program will train for too long; otherwise NULL. The caller frees it. */
char *alerts_find_replan(const struct progress *progress, struct job_log *job_log);

#endif
