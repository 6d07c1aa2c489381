/* trace_input — the recorded jobs of `wafer simulate --trace`, which all alternatives share. */
#ifndef WAFERD_SIMULATE_TRACE_INPUT_H
#define WAFERD_SIMULATE_TRACE_INPUT_H

#include "base/strings.h"
#include "config/findings.h"
#include "replay/classes.h"
#include "replay/trace.h"
#include "simulation.pb-c.h"

enum {
    TRACE_JOBS_MAX = 500000,
    TRACE_YEARS_MAX = 20,    /* from the first arrival to the last */
    TRACE_GROUPS_MAX = 1000, /* later queues or projects share one group */
};

/* The queues or the projects of the jobs, in the order of their first jobs. */
struct trace_groups {
    struct strings names; /* "" for the jobs that have none */
    uint16_t *of_job;     /* an index in `names` */
};

struct trace_input {
    const Wafer__SimulationRequest__Trace *request;
    struct trace trace; /* only the selected jobs, of which there is at least one */
    struct class_names priorities;
    struct trace_groups queues, projects;
    struct strings pools; /* the pool of each of `queues` */
    uid_t *uids;          /* of each of trace.users */
};

/* The result borrows the request. Returns 0, or an exit code with the reason in `diag`. */
int trace_input_read(const Wafer__SimulationRequest__Trace *request, struct trace_input **ret,
                     struct diag *diag);
struct trace_input *trace_input_free(struct trace_input *input); /* always NULL */

/* Set `pools`. --queue applies to all jobs. Without it, a job runs in the pool of `named` that has
 * the name of its queue, or else in the pool `otherwise`. */
void trace_input_choose_pools(struct trace_input *input, const struct strings *named,
                              const char *otherwise);

/* The date of the first arrival, or 0 if the trace has no dates. */
int64_t trace_input_start_us(const struct trace_input *input);
/* The time from the first arrival to that of job `i`, and to the last. */
int64_t trace_input_arrival_s(const struct trace_input *input, size_t i);
int64_t trace_input_span_s(const struct trace_input *input);

/* The owner of job `i`. The jobs for which the trace names no user have one owner. */
uid_t trace_input_uid(const struct trace_input *input, size_t i);
struct recorded_users trace_input_users(const struct trace_input *input);

/* The policy's entry for the QOS of job `i`, or NULL. `policy` may be NULL. */
const Wafer__Qos *trace_input_qos(const struct trace_input *input, const Wafer__Scheduling *policy,
                                  size_t i);
/* The priority that job `i` sets for itself, by --priorities or a QOS such as p1; or 0. */
uint32_t trace_input_priority(const struct trace_input *input, const Wafer__Scheduling *policy,
                              size_t i);

#endif
