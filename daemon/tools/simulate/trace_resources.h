/* trace_resources — checks that a trace has the resources that an alternative limits or prices. */
#ifndef WAFERD_SIMULATE_TRACE_RESOURCES_H
#define WAFERD_SIMULATE_TRACE_RESOURCES_H

#include "simulate/study.h"

/* Returns 0, or an exit code with a line in `errors` if the trace cannot give such a resource. */
int trace_resources_check(const struct alternative *alternative, struct buffer *errors);

/* Warn if only some jobs lack one. */
void trace_resources_warn(struct study *study, const struct alternative *alternative);

#endif
