/* slurm_requeue — the next attempt of a job that Slurm has requeued.
 *
 * The same Slurm job runs that attempt, and may have done so long before the controller hears of
 * it. So the job does not pass through the scheduler: it keeps its slots, and gets the next epoch.
 */
#ifndef WAFERD_CORE_SLURM_REQUEUE_H
#define WAFERD_CORE_SLURM_REQUEUE_H

#include "core/state/state.h"

/* Record the end of `attempt`, after which the job's state is `next`, and grant the next one at
 * that time. A stop that has begun applies to the next attempt too. */
void slurm_requeue_continue(struct core *core, struct job *job, Wafer__JobState *next,
                            const char *text, Wafer__AttemptState *attempt);

#endif
