/* total — the expected time of a whole run, with start-up, checkpoints and failures. */
#ifndef WAFERD_PLAN_TOTAL_H
#define WAFERD_PLAN_TOTAL_H

#include "plan/setup.h"

struct total_time {
    double startup_s, steps_s, evaluation_s, checkpoints_s, failures_s;
    double total_s;    /* their sum */
    double failures;   /* the expected number */
    double interval_s; /* the mean training time between two checkpoints */
};

/* The times that follow from the model's size, in a plan and in a simulation. */
struct total_phases {
    /* A first compilation. It rises log-linearly over the platform's range, from its minimum for
     * 100M parameters to its maximum for 8B. */
    double compile_s;
    double weights_s;       /* to load them */
    double load_s;          /* the mean time from the end of a compilation to the first step */
    double restart_s;       /* the same, and a cached compilation */
    double save_s, stall_s; /* a checkpoint, and the part of it in which no step runs */
};
struct total_phases total_phases(const struct setup *setup);
/* A trace does not give the size of a job's state, so this assumes a billion parameters on each
 * system. */
struct total_phases total_recorded_phases(const Wafer__Platform *platform);

/* One evaluation, in a run of `steps` steps that has one after `every` steps. */
double total_evaluation_s(const Wafer__Platform *platform, uint64_t every, uint64_t steps,
                          double step_s);

struct total_time total_time(const struct setup *setup, double step_s);

/* With the best split; the total is INFINITY if the job cannot run. */
struct total_time total_best(const struct setup *setup);
double total_best_s(const struct setup *setup);

#endif
