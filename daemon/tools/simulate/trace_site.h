/* trace_site — checks that the flags and each alternative suit a trace. The functions that can fail
 * return 0, or an exit code with lines in `errors`. */
#ifndef WAFERD_SIMULATE_TRACE_SITE_H
#define WAFERD_SIMULATE_TRACE_SITE_H

#include "simulate/study.h"

/* Refuse the flags that cannot apply to recorded jobs. */
int trace_site_check_flags(const Wafer__SimulationRequest *request, struct buffer *errors);

/* Set `recorded` of an alternative that has been read. */
int trace_site_complete(const struct study *study, struct alternative *alternative,
                        struct buffer *errors);

/* Warn of the rules for which the trace lacks the facts. */
void trace_site_warn(struct study *study, const struct alternative *alternative,
                     bool has_user_quotas);

#endif
