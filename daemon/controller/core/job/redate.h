/* redate — keeps limits and cost in elapsed time when cluster time is stepped.
 *
 * A step may be time that passed while no controller ran, or the correction of a wrong clock. The
 * core cannot tell, so it first moves the dates of every running attempt along with the step. The
 * attempt's host then says how long the attempt has really run, and its dates follow from that.
 *
 * In UsedState, `stepped_us` is how far the dates were moved without such a report, and
 * `awaits_elapsed` is set until one arrives. */
#ifndef WAFERD_CORE_JOB_REDATE_H
#define WAFERD_CORE_JOB_REDATE_H

#include "core/attempt/attempts.h"

/* Cluster time has just moved by `step_us`. With 0, it may have missed some elapsed time. */
void redate_jobs(struct core *core, int64_t step_us);
/* Call it for each report of the attempt's first host. */
void redate_by_report(struct core *core, struct job *job, const Wafer__Report *report,
                      const Wafer__RunningJob *running);
/* Call it before an attempt ends. Returns `ending->ended_us` in the attempt's dates. */
int64_t redate_for_end(struct core *core, struct job *job, const struct ending *ending);

#endif
