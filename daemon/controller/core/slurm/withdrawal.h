/* withdrawal — takes a job out of Slurm's queue, because its own pool can start it first.
 *
 * Such a job is STARTING, and Slurm may start it at any moment, even without the controller.
 *
 * 1. The core records the withdrawal. From then on, also after a restart, each StartJob asks the
 *    job's slot to withdraw it. slurm/slot.h decides the race with a start.
 * 2. If the slot reports that the job has left the queue, the job runs in Slurm as if nothing had
 *    happened. A stop would have interrupted it.
 * 3. If the slot reports the withdrawal, the attempt ends and uses no retry. The slot calls scancel
 *    once that record is durable. */
#ifndef WAFERD_CORE_JOB_WITHDRAWAL_H
#define WAFERD_CORE_JOB_WITHDRAWAL_H

#include "core/state/state.h"

/* Whether the job has its slots, and Slurm is not known to have started it. */
bool job_waits_in_slurm(const struct core *core, const struct job *job);
/* Whether such a job may give up its Slurm job in order to start in its own pool. */
bool withdrawal_is_allowed(const struct core *core, const struct job *job);

void withdrawal_begin(struct core *core, struct job *job);
/* Whether the job's withdrawal has begun, and its attempt has neither started nor ended. */
bool withdrawal_is_open(const struct job *job);
/* Whether the latest attempt of a pending job ended during its withdrawal. */
bool withdrawal_was_last(const struct job *job);
void withdrawal_on_report(struct core *core, struct host *slot, const Wafer__SlotQueue *queue);

#endif
