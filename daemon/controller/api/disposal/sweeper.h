/* sweeper — deletes the checkpoints and logs of ended jobs.
 *
 * The core cannot read history, so the sweeper shows it ended jobs, a few per turn. The core
 * records DATA_DELETING for what is due. Once that is durable a worker removes the files, and the
 * core records DATA_DELETED. A pass over history at start-up resumes unfinished deletions. */
#ifndef WAFERD_API_DISPOSAL_SWEEPER_H
#define WAFERD_API_DISPOSAL_SWEEPER_H

#include "runtime/daemon.h"

int sweeper_new(struct daemon *daemon, struct sweeper **ret, struct diag *diag);
struct sweeper *sweeper_free(struct sweeper *sweeper); /* always NULL */

void sweeper_on_record(struct sweeper *sweeper, const Wafer__Record *record); /* durable */
void sweeper_add(struct sweeper *sweeper, uint64_t job); /* examine it in the next turn */
void sweeper_answer(struct sweeper *sweeper, const struct effect *effect); /* an EraseRequest */

#endif
