/* restarts — what a restart of a program would do, and whether it has continued from its save.
 *
 * A script that cannot resume overwrites its best model with an early one. The checkpoint from
 * which such an attempt started is therefore a *kept start*, which stays until the job succeeds. */
#ifndef WAFERD_CORE_ATTEMPT_RESTARTS_H
#define WAFERD_CORE_ATTEMPT_RESTARTS_H

#include "core/state/state.h"
#include "model/trainer/restart_rule.h"

enum { KEPT_STARTS_MAX = 8 }; /* a job that is preempted every hour must not fill its quota */

/* The warning that the report calls for, or NULL. The caller frees it. With a warning, `used` may
 * have changed, and borrows `room`. */
char *restart_review(const struct core *core, const struct job *job, const Wafer__Progress *report,
                     Wafer__UsedState *used, uint64_t room[static KEPT_STARTS_MAX]);
/* Whether the checkpoint with this number is a kept start, or was one until the job succeeded. */
bool restart_is_kept_start(const Wafer__JobState *job, uint64_t number);
/* A warning that names the kept starts before a job's newest checkpoint, or NULL if it has none or
 * has succeeded. `states` are its checkpoints, the oldest first. The caller frees it. */
char *restart_kept_warning(const Wafer__JobState *job, Wafer__CheckpointState *const *states,
                           size_t count);

/* What the job's detail adds to explain the decision, or NULL. The caller frees it. */
char *restart_describe(const struct job *job, const struct attempt_facts *facts,
                       struct restart_decision decision);

/* Keep the forecast of the job's latest report, which may be NULL. */
void restart_note_forecast(struct job *job, const Wafer__RestartForecast *forecast);
/* That forecast with its text, or NULL. `directory` is the output directory, or NULL. */
Wafer__RestartForecast *restart_view_forecast(const struct job *job, const char *directory);

#endif
