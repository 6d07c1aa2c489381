/* holds — why a job is held, and whether it needs a person.
 *
 * JobState.hold says why. Code that sets the state HELD need not set it: the default is FOR_REPAIR,
 * which means that something has failed. Set it for a person's hold, for a hold that only asks for
 * consent, and to replace the hold of a job that is already held. A hold of a stopping job goes
 * into StopState.hold instead.
 *
 * Only FOR_ACCESS ends without a release (governance/lost_access.h), so any other hold replaces it.
 */
#ifndef WAFERD_CORE_JOB_HOLDS_H
#define WAFERD_CORE_JOB_HOLDS_H

#include "core/state/state.h"

/* Give a new hold its default, and clear that of a job that is not held. A new hold also clears
 * UsedState.hold_has_ended. core_record() calls this for each new state. */
void hold_complete(const struct core *core, Wafer__JobState *next);

/* The kind of a new hold, also before hold_complete(). */
Wafer__Hold hold_of_draft(const Wafer__JobState *next);

/* Stop a running job within its grace period, and hold it afterwards. This is not a retry. */
void hold_running(struct core *core, struct job *job, Wafer__Hold kind, const char *text);

/* Whether the job has such a hold, or will have it once it has stopped. */
bool hold_is_for_access(const struct job *job);
/* End a hold without a release. The job keeps its count of failures, and its back-off. */
void hold_end(struct core *core, struct job *job, const char *text);

/* Set the reason, the detail and the need of a held job. The caller frees the detail. */
void hold_explain(const struct core *core, const struct job *job, struct wait *ret);

#endif
