/* start_failures — hosts on which no process of a job could start, for example because the
 * interpreter or the working directory is missing there.
 *
 * Such a job tries each other connected host once, which uses no retry. The other tasks of its
 * array avoid the host. If no host works, the job fails, and its failures no longer count against
 * any host. They are kept in memory only, so after a restart a host may be tried again. */
#ifndef WAFERD_JOB_START_FAILURES_H
#define WAFERD_JOB_START_FAILURES_H

#include "core/state/state.h"

/* The job is about to fail, and still holds its systems. True: it waits for another host. */
bool start_failures_retry(struct core *core, const struct job *job, Wafer__Cause cause,
                          const Wafer__ProgramExit *exit);
/* How many of the job's attempts failed in this way. */
uint32_t start_failures_count(const struct core *core, const struct job *job);
/* Whether the job or its array has such a failure. */
bool start_failures_restrict(const struct core *core, const struct job *job);
/* Whether the job must not be placed on the host. Its last possible host is never excluded. */
bool start_failures_exclude(const struct core *core, const struct job *job,
                            const struct host *host);

#endif
