/* gpu_tool — runs the vendor's tool to list, sample and check the GPUs. See gpu/vendor.h. */
#ifndef WAFERD_EXEC_ISOLATION_GPU_TOOL_H
#define WAFERD_EXEC_ISOLATION_GPU_TOOL_H

#include "spool/attempt.h"

/* Put the host's GPUs in `facts`, and load the module that CUDA needs. */
void gpu_tool_list(const struct host_settings *settings, Wafer__HostFacts *facts);
/* Update their use and health, and list them again if there is a new one. */
void gpu_tool_sample(const struct host_settings *settings, Wafer__HostFacts *facts);
/* Why system `index` of `launch` cannot run jobs, or NULL. The caller frees it. */
char *gpu_tool_fault(const Wafer__RunLaunch *launch, size_t index, const Wafer__HostFacts *facts);

/* Before an attempt: set its CUDA_VISIBLE_DEVICES. Returns the name of a system whose GPU has
 * failed since the monitor's latest sample, with the reason in `diag`, or NULL. */
const char *gpu_tool_prepare(const struct attempt *attempt, struct diag *diag);
/* Before an attempt: the index of a system whose GPU another process fills, or -1. It waits for an
 * earlier job's memory to be freed. Without an answer from the tool, the GPUs count as free. */
int gpu_tool_find_foreign(const struct attempt *attempt);

#endif
