/* nodes — choose which of a script's node options go to Slurm. No I/O.
 *
 * Slurm gets each of them together with the pool's own. If the two conflict, the job is refused.
 * The script may come from another cluster, so an unknown partition or excluded node is omitted. */
#ifndef WAFERD_SLURM_NODES_H
#define WAFERD_SLURM_NODES_H

#include "slurm/batch.h"

/* Set the partition, constraint, node lists and GPU type of the submission, or `refusal`. */
void slurm_choose_nodes(struct slurm_batch *batch);

#endif
