/* trial — one seed of one alternative. All figures come from the core's records. Several trials of
 * a study may run at the same time. */
#ifndef WAFERD_SIMULATE_TRIAL_H
#define WAFERD_SIMULATE_TRIAL_H

#include "simulate/study.h"
#include "simulate/timeline.h"
#include "simulate/trace_run.h"

/* The sum over some jobs. A job that did not succeed counts until it ended or was held, or else
 * until the simulation stopped. */
struct job_sums {
    double end_s, cost;
    double useful_s, allocated_s; /* as in `wafer report` */
    double wait_s;                /* for the first start */
    uint32_t jobs, restarts, moves, unfinished;
};

struct trial {
    struct job_sums all;           /* of the job files; only `end_s` and `cost` include a trace */
    struct trace_result *recorded; /* NULL without a trace */
    struct job_sums *files;
    double *busy_hours;                     /* system-hours, of each pool of the alternative */
    Wafer__Simulation__Unfinished *problem; /* NULL: all jobs finished */
    size_t injected;                        /* the scripted faults that came before its end */
};

/* Submit the jobs and the scripted faults without running them, and add the core's warnings to the
 * study. Returns 0, or an exit code with the core's refusal in `errors`. */
int trial_check(struct study *study, const struct alternative *alternative, struct buffer *errors);

/* `timeline` may be NULL. Call trial_done() also after an error. */
int trial_run(const struct study *study, const struct alternative *alternative, uint64_t seed,
              struct trial *trial, struct timeline *timeline, struct diag *diag);
void trial_done(struct trial *trial);

#endif
