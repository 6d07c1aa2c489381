/* gpu_order — keeps each GPU on the same system when the agent restarts.
 *
 * The controller knows a system, with its drain and its job, by name, but nvidia-smi renumbers the
 * GPUs when one is lost. Line N of the spool's file `gpus` therefore has the UUID of system N. */
#ifndef WAFERD_HOST_GPU_ORDER_H
#define WAFERD_HOST_GPU_ORDER_H

#include "base/diag.h"
#include "run.pb-c.h"

/* Put facts->gpus in the order of the systems, and store that order. A new GPU replaces the first
 * absent one, or else comes last. Any other absent GPU keeps its place, and is marked `missing`.
 * Returns 0 or a negative errno. */
int gpu_order_apply(const char *spool, Wafer__HostFacts *facts, struct diag *diag);
/* Choose the GPUs to offer, from facts->gpus in that order. `list` is that of --gpus, or NULL for
 * all; its index N means system N+1. If it leaves none, a missing GPU without a UUID is added, so
 * that a drained system can show why. Returns their count; the caller frees both arrays. */
unsigned gpu_order_choose(Wafer__HostFacts *facts, const char *list, Wafer__Gpu ***ret_gpus,
                          unsigned **ret_numbers);

#endif
