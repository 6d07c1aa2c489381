/* total — the expected time of a whole run, with start-up, checkpoints and failures. */
#ifndef WAFERD_PLAN_TOTAL_H
#define WAFERD_PLAN_TOTAL_H

#include "plan/setup.h"

struct total_time {
    double startup_s, steps_s, evaluation_s, checkpoints_s, failures_s;
    double total_s;  /* their sum */
    double failures; /* the expected number */
};

/* A first compilation, in a plan and in a simulation. It rises log-linearly over the platform's
 * range, from its minimum for 100M parameters to its maximum for 8B. */
double total_compile_s(const Wafer__Platform *platform, double parameters);

struct total_time total_time(const struct setup *setup, double step_s);

/* With the best split; INFINITY if the job cannot run. */
double total_best_s(const struct setup *setup);

#endif
