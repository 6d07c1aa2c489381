/* machine — the real hosts behind a list of systems: their CPUs, memory and GPUs, as text. */
#ifndef WAFERD_CLI_MACHINE_H
#define WAFERD_CLI_MACHINE_H

#include "base/buffer.h"
#include "cli/text/table.h"
#include "view.pb-c.h"

/* Whether a system is a real CPU or has real GPUs. Systems of different pools then do not add up.
 */
bool machine_is_listed(const Wafer__SystemList *list);
/* Append "gpu 3/4 busy, 1 drained" for each pool, with `separator` between them. With `is_brief`,
 * an idle pool is left out, unless it is the first. */
void machine_append_pools(struct buffer *line, const Wafer__SystemList *list, const char *separator,
                          bool is_brief);

/* The CPUs and memory of the host of system `index`. NULL if an earlier system has the same host,
 * or if nothing is known. The caller frees it. */
char *machine_host_text(const Wafer__SystemList *list, size_t index);

const char *machine_gpu_model(const Wafer__GpuStatus *gpu); /* "RTX 4090"; NULL: not known */
/* "1.5/24.0 GiB". The caller frees it. NULL: not known. */
char *machine_gpu_memory(const Wafer__GpuStatus *gpu);
/* Add two cells: the mean load of the GPUs, and their memory. */
void machine_add_gpu_use(struct table *table, Wafer__GpuStatus *const *gpus, size_t count);

#endif
