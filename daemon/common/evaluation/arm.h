/* arm — the samples and means of the candidate or the baseline.
 *
 * A run that ends without reaching the target still counts. What it used is divided among the runs
 * that did reach the target, so each sample is the effort of one usable result. */
#ifndef WAFERD_EVALUATION_ARM_H
#define WAFERD_EVALUATION_ARM_H

#include "evaluation/statistics.h"
#include "evaluation/values.h"

struct effort {
    double time_s, system_hours, runs;
    double billed; /* the cost that an imported run states, or NAN */
};

struct arm {
    const Wafer__PilotArm *spec;
    const Wafer__PilotSetting__Pool *pool;
    const char *name;                /* "candidate" or "baseline" */
    const Wafer__Baseline *imported; /* or NULL */
    bool is_untimed; /* a program ran in a simulated pool, so the times are not the platform's */
    unsigned runs, outcomes[OUTCOME(ACTIVE) + 1];
    struct effort *efforts; /* one for each run that reached the target */
    size_t effort_count;
    struct effort mean;
    struct moments quality, steps, steps_to_target, log_time;
    double stepping_s; /* the part of mean.time_s that grows with the run; see run_length.h */
    /* Filled by costs_add(). */
    struct moments log_cost;
    double stepping_cost; /* the cost of stepping_s */
};

/* Whether the job is a real program and not a modelled workload. */
bool pilot_runs_program(const Wafer__Pilot *pilot);

/* Collect the report's runs of this kind. Returns their summary, which the caller frees. */
Wafer__ArmResult *arm_init(struct arm *arm, const Wafer__PilotReport *report,
                           Wafer__PilotRun__Kind kind);
void arm_donep(struct arm *arm);

static inline bool run_has_finished(const Wafer__RunResult *run)
{
    return run->outcome == OUTCOME(REACHED) || run->outcome == OUTCOME(MISSED);
}

#endif
