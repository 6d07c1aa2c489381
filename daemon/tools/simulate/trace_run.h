/* trace_run — the recorded jobs in one trial. It submits each at its time and as its user, and
 * takes all figures from the core's records.
 *
 * A job that became eligible later gets that time as its `begin`. It then keeps its place in the
 * queue, as a job with a dependency does. Its wait counts from that time.
 *
 * A job that has no recorded limit is submitted without one, so that the policy's default applies.
 * If there is no default, its run time becomes its limit, which the scheduler needs as an estimate.
 * That limit is raised whenever it is about to expire, as after a crash. */
#ifndef WAFERD_SIMULATE_TRACE_RUN_H
#define WAFERD_SIMULATE_TRACE_RUN_H

#include "simulate/study.h"
#include "virtual/site.h"

enum trace_loss { LOSS_REFUSED, LOSS_TIMED_OUT, LOSS_UNFINISHED, LOSS_KINDS };

/* Of some of the jobs. The waits are those of the jobs that started. */
struct trace_figures {
    double jobs, started, restarts;
    double mean_wait_s, wait_95_s, mean_requeued_s;
    double recorded_hours, held_hours, cost;
    struct {
        double jobs, recorded_hours;
    } losses[LOSS_KINDS];
    uint64_t ranked; /* the waits that have been counted */
};

struct trace_result {
    struct trace_figures all, priorities[PRIORITY_LEVELS];
    struct trace_figures *queues, *projects; /* as in the trace_input */
    double end_s;                            /* of the last attempt */
    double busy_hours[OPTIONS_POOLS_MAX];
    char *examples[LOSS_KINDS]; /* the first such job and its reason, or NULL */
    bool may_preempt; /* the policy lets the priority of one job preempt that of another */
};

struct trace_run;

/* The site must have accepted the job files. All arguments are borrowed. */
struct trace_run *trace_run_new(const struct study *study, const struct alternative *alternative,
                                struct core *core, struct virtual_site *site);
struct trace_run *trace_run_free(struct trace_run *run); /* always NULL */

/* When trace_run_on_time() has a request for the site, or INT64_MAX. A record can change that. */
int64_t trace_run_next_us(const struct trace_run *run);
void trace_run_on_time(struct trace_run *run);
/* A record of a job that is not from a job file. */
void trace_run_on_record(struct trace_run *run, const Wafer__Record *record);
/* Whether each job has been refused, has ended or is held. */
bool trace_run_is_done(const struct trace_run *run);

/* Count the remaining jobs as unfinished. The caller frees the result. */
struct trace_result *trace_run_finish(struct trace_run *run);
struct trace_result *trace_result_free(struct trace_result *result); /* always NULL */

#endif
