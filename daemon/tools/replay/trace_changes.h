/* trace_changes — the rows that the reader has merged or shortened, for the heading of a result. */
#ifndef WAFERD_REPLAY_TRACE_CHANGES_H
#define WAFERD_REPLAY_TRACE_CHANGES_H

#include "replay/trace.h"
#include "simulation.pb-c.h"

/* Count the rows that changed in this way, or return NULL if there is none. Only rows from the
 * first to the last job's submission count, so the caller may have dropped earlier and later jobs.
 * The caller frees the result. */
Wafer__TraceChange *trace_changes_count(const struct trace *trace, enum trace_change_kind kind);

#endif
