/* view — jobs and systems as clients see them. The caller owns each result. */
#ifndef WAFERD_CORE_EXPLAIN_VIEW_H
#define WAFERD_CORE_EXPLAIN_VIEW_H

#include "core/state/state.h"

uint64_t job_step(const struct job *job); /* how far it has come, as far as is known */
Wafer__Job *view_job(const struct core *core, const struct job *job);
uint64_t view_awaited_fetch(const Wafer__JobState *state);      /* Job.awaits_fetch_of, or 0 */
void view_add_command(const struct job *job, Wafer__Job *view); /* view_job() does this itself */
void view_add_metrics(const struct job *job, Wafer__Job *view);
/* Only what a table of jobs shows, without the command: a fifth of it. */
Wafer__Job *view_row(const struct core *core, const struct job *job);
/* Add a pending job's expected start. Each record invalidates that plan, so call this only on
 * request. */
void view_add_start(const struct core *core, const struct job *job, Wafer__Job *view);
Wafer__System *view_system(const struct core *core, const struct system *system);

#endif
