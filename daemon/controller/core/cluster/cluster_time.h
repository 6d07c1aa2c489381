/* cluster_time — records each anchor of the cluster clock, and adapts the state to a step. */
#ifndef WAFERD_CORE_CLUSTER_TIME_H
#define WAFERD_CORE_CLUSTER_TIME_H

#include "core/state/state.h"

void cluster_time_set(struct core *core, const Wafer__ClockState *clock);
/* When a date that was set at `set_us` may cause something that cannot be undone: later by the
 * untrusted jumps of the clock since then. */
int64_t cluster_time_due_us(const struct core *core, int64_t set_us, int64_t date_us);
/* Whether the system clock is behind cluster time, so that no date may delete anything. */
bool cluster_time_is_doubted(const struct core *core);

#endif
