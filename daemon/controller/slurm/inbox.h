/* inbox — the controller's commands for the inboxes of Slurm jobs; see model/files/inbox.h.
 * services/pools/orders.h fills them. The agent must have been copied. */
#ifndef WAFERD_SLURM_INBOX_H
#define WAFERD_SLURM_INBOX_H

#include "base/buffer.h"
#include "slurm/batch.h"

enum { INBOX_IS_CLAIMED = 66 }; /* an exit status */

/* Absolute, or relative to the account's home. NULL if the job has none. The caller frees it. */
char *inbox_path(const struct slurm_transport *transport, const struct slurm_agents *agents);

/* Append " && COMMAND", which prints the job's claims and orders. Do so before and after squeue. */
void inbox_append_listing(const struct slurm_batch *batch, struct buffer *script);
/* Read those two listings. Returns false if they differ, because it is then unknown which run
 * squeue has described. */
bool inbox_read_listings(const struct slurm_batch *batch, const char *output,
                         struct slurm_runs *ret);

/* Keep the job from starting this epoch. `done` gets 0, INBOX_IS_CLAIMED if it has started, or
 * another status after an error. */
void inbox_withdraw(const struct slurm_batch *batch, uint64_t epoch, shell_done_fn *done,
                    void *userdata);
void inbox_remove(const struct slurm_batch *batch);
/* Cancel the Slurm jobs of this controller that have an inbox and are not in `names`, and remove
 * their inboxes and outboxes. `names` has a space before and after each name. */
void inbox_remove_others(struct slurm_transport *transport, const char *controller_key,
                         const char *names);

#endif
