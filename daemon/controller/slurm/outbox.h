/* outbox — where the agents of a Slurm job leave the log and the end of an attempt that ended
 * without the controller. agent/host/programs/slurm.c writes it.
 *
 * A *courier* is an agent on the login node that reports one node's part of it, and runs no
 * program. It also backs up the files in the job's run directory, unless a later run of a
 * requeued job needs that directory.
 * Only a pool whose agent is copied has outboxes, because its `agent_dir` is known to be shared. */
#ifndef WAFERD_SLURM_OUTBOX_H
#define WAFERD_SLURM_OUTBOX_H

#include "record.pb-c.h"
#include "slurm/batch.h"

enum { OUTBOX_IS_EMPTY = 66 }; /* an exit status */

/* NULL if the job has none, or the agent has not been copied yet. The caller frees it. */
char *outbox_path(const struct slurm_transport *transport, const struct slurm_agents *agents);
/* The file that an agent creates when it frees its node because the program could not start without
 * the controller. A job without an outbox has this path too. NULL unless the agent has been copied.
 * The caller frees it. */
char *outbox_give_up_path(const struct slurm_transport *transport,
                          const struct slurm_agents *agents);
/* The outcome file; see batch/job_outcome.h. It outlasts the outbox. NULL unless the job is native
 * and has an inbox. The caller frees it. */
char *outbox_outcome_path(const struct slurm_transport *transport,
                          const struct slurm_agents *agents);
/* `done` gets 0 if the courier has been started, OUTBOX_IS_EMPTY, or another status after an error.
 * The transport must be healthy. */
void outbox_start_courier(const struct slurm_batch *batch, const char *host,
                          const Wafer__Fence *fence, shell_done_fn *done, void *userdata);
void outbox_remove(const struct slurm_batch *batch);
/* Remove the outcomes of this controller's jobs, except those in `names`; see
 * inbox_remove_others().
 */
void outbox_remove_outcomes(struct slurm_transport *transport, const char *controller_key,
                            const char *names);

#endif
