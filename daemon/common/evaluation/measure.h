/* measure — the result of one run, from its job or from an imported row.
 *
 * Run time is the sum of a job's attempts. It includes compiling, loading, saving and repeated
 * steps, and excludes waiting in a queue. The caller frees the results. */
#ifndef WAFERD_EVALUATION_MEASURE_H
#define WAFERD_EVALUATION_MEASURE_H

#include "evaluation/values.h"
#include "series.pb-c.h"

Wafer__RunResult *measure_job(const Wafer__Pilot *pilot, const Wafer__PilotRun *run,
                              const Wafer__JobReport *report, const Wafer__Series *series);

/* The share of its time, or else of its steps, that a run needed to reach the target; or NAN. */
double measure_share_to_target(const Wafer__BaselineRun *row);

/* If the row has no time to target, that is estimated from its own steps to target, or else as
 * `share` of its duration. If it has no duration either, it is assumed to have run for `steps`.
 * `share` and `steps` come from the other arm. */
Wafer__RunResult *measure_imported(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm,
                                   const Wafer__BaselineRun *row, double share, double steps);

#endif
