/* sbatch_native — the options that the real sbatch gets for a script in a native Slurm pool.
 *
 * They are the script's own, except those that Waferd carries out itself, such as --array. If the
 * job differs from its script in a resource, as after --mem or --fallback-gpus, the job's value
 * replaces the script's options for that resource. */
#ifndef WAFERD_IMPORT_SBATCH_NATIVE_H
#define WAFERD_IMPORT_SBATCH_NATIVE_H

#include "base/strings.h"
#include "job.pb-c.h"

/* Append the options to `ret`. Each is one word that starts with a dash. --partition is not among
 * them: its value, or NULL, is the result, which the caller frees. `spec` has its size in the pool,
 * whose nodes have `node_gpus` GPUs. */
char *sbatch_native_options(const Wafer__JobSpec *spec, uint32_t node_gpus, struct strings *ret);

#endif
