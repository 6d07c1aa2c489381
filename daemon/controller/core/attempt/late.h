/* late — reports about a lost attempt from a host that has returned.
 *
 * An attempt is lost when the lease of its host expires. The host may still have its checkpoints,
 * and even its result. They are accepted until the job is granted systems again. While the hosts
 * are storing the attempt's files, the job is not placed. */
#ifndef WAFERD_CORE_ATTEMPT_LATE_H
#define WAFERD_CORE_ATTEMPT_LATE_H

#include "core/state/state.h"

/* Whether the job accepts late reports at all. */
bool late_is_open(const struct job *job);
/* The position of `host` among the hosts of the lost attempt, 0 for its leader. -1: its reports are
 * not accepted. `job` and `host` may be NULL, and a NULL `fence` is not compared. */
int late_member(const struct core *core, const struct job *job, const struct host *host,
                const Wafer__Fence *fence);

/* The host still has the attempt. Returns false if it has no right to. */
bool late_running(struct core *core, struct host *host, const Wafer__RunningJob *running);
/* Returns false if the host must repeat the end, because other hosts have yet to report theirs. */
bool late_ended(struct core *core, const struct host *host, const Wafer__AttemptEnd *end);
/* Pass a note between the supervisors of a lost attempt, as gang_relay() does. */
void late_relay(struct core *core, const struct host *from, Wafer__GangNote *note);

bool late_is_storing(const struct core *core, const struct job *job);

#endif
