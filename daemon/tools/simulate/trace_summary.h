/* trace_summary — the parts of a Simulation that describe a trace and its jobs. */
#ifndef WAFERD_SIMULATE_TRACE_SUMMARY_H
#define WAFERD_SIMULATE_TRACE_SUMMARY_H

#include "simulate/trial.h"

/* The means of the `trials` of one alternative. */
Wafer__Simulation__Recorded *trace_summary_new(const struct study *study,
                                               const struct alternative *alternative,
                                               const struct trial *trials);

/* What a restart and a save take in pool `i`, for people. The caller frees. */
char *trace_summary_describe_pool(const struct alternative *alternative, size_t i);

/* Add the trace, and the warnings that follow from the `trials` of all alternatives. */
void trace_summary_complete(const struct study *study, const struct trial *trials,
                            Wafer__Simulation *summary);

#endif
