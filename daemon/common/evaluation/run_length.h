/* run_length — what the time and cost checks would give for longer runs than those of the pilot.
 *
 * A run's time to target has two parts. Stepping is its steps, with the evaluations and saves
 * between them, and grows in proportion to the length of the run. Start-up is the rest, such as
 * compiling and loading, and is taken as constant. The results never change a verdict. */
#ifndef WAFERD_EVALUATION_RUN_LENGTH_H
#define WAFERD_EVALUATION_RUN_LENGTH_H

#include "evaluation/arm.h"

/* Fill stepping_s of both arms. It is NAN if a run that reached the target lacks its duration, its
 * steps or its step latency. */
void run_length_split(const Wafer__PilotReport *report, struct arm *candidate,
                      struct arm *baseline);

/* Add long_run_estimate and changes_at_steps. The report must have its costs and checks. */
void run_length_project(Wafer__PilotReport *report, const struct arm *candidate,
                        const struct arm *baseline);

#endif
