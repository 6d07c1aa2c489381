/* slurm_requeue — the next attempt of a job that Slurm has requeued.
 *
 * The same Slurm job runs that attempt, and may have done so long before the controller hears of
 * it. So the job does not pass through the scheduler: it keeps its slots, and gets the next epoch.
 */
#ifndef WAFERD_CORE_SLURM_REQUEUE_H
#define WAFERD_CORE_SLURM_REQUEUE_H

#include "core/state/state.h"

/* Record the end of `attempt`, after which the job's state is `next`, and grant the next one at
 * that time. A stop that has begun applies to the next attempt too. After a failure of the
 * program, this counts a retry, and stops the next attempt if the job may no longer have one. */
void slurm_requeue_continue(struct core *core, struct job *job, Wafer__JobState *next,
                            const char *text, Wafer__AttemptState *attempt);
/* Whether the current attempt is being stopped because Slurm requeued a job that may not be
 * retried. Its end counts as a failure of the program, even if it has not started. */
bool slurm_requeue_is_refused(const struct job *job);
/* Set terms->prompt_max, if the job or the site asks for a longer back-off than Slurm's. */
void slurm_requeue_limit_retries(const struct recovery_rule *rule, const struct job *job,
                                 Wafer__RetryTerms *terms);

#endif
