/* start_failures — attempts in which no process of a job could start. They use no retry.
 *
 * A job that cannot start on a host, for example because its interpreter is missing there, tries
 * each other connected host once. The other tasks of its array avoid the host. If no host works,
 * its failures no longer count against any host. They are kept in memory only, so after a restart a
 * host may be tried again.
 *
 * The job then fails, unless the fault may pass; see setbacks.h. */
#ifndef WAFERD_JOB_START_FAILURES_H
#define WAFERD_JOB_START_FAILURES_H

#include "core/state/state.h"

/* The job is about to fail, and still holds its systems. `next` is its state after the attempt.
 * True: `next` now waits for another host. */
bool start_failures_retry(struct core *core, const struct job *job, Wafer__Cause cause,
                          Wafer__JobState *next);
/* Whether the job is of a kind that starts again after such an attempt. */
bool start_failures_may_retry(const struct core *core, const struct job *job);
/* The missing path or the changed image file for which a job now waits or is held, or NULL. */
const char *start_failure_path(const struct job *job);
/* Whether the job or its array has such a failure. */
bool start_failures_restrict(const struct core *core, const struct job *job);
/* Whether the job must not be placed on the host. Its last possible host is never excluded. */
bool start_failures_exclude(const struct core *core, const struct job *job,
                            const struct host *host);

/* The job's hosts were not at fault, so the job and its array may use them again. */
void start_failures_forgive(struct core *core, const struct job *job);

#endif
