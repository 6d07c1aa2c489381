/* program_reports — records what a supervisor reports about its program: warnings, the code that it
 * runs, and the step that it really continued from. Reports repeat; each fact is recorded once. */
#ifndef WAFERD_CORE_ATTEMPT_PROGRAM_REPORTS_H
#define WAFERD_CORE_ATTEMPT_PROGRAM_REPORTS_H

#include "core/state/state.h"

void program_reported(struct core *core, struct job *job, const Wafer__Progress *report);

/* Record a JOB_WARNING, and notify of it. */
void program_warn(struct core *core, struct job *job, const char *text);
/* As program_warn(), and the same record sets the job's `used`. */
void program_warn_with(struct core *core, struct job *job, Wafer__UsedState *used,
                       const char *text);

#endif
