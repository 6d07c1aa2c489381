/* serving — compares the benchmarks of two inference servers, at the pilot's rate.
 *
 * Each arm has one benchmark, so these checks have no confidence bounds. A check is UNDECIDED while
 * a benchmark or a price is missing, and NOT_TESTED if the pilot sets no limit for it. */
#ifndef WAFERD_EVALUATION_SERVING_H
#define WAFERD_EVALUATION_SERVING_H

#include "evaluation/values.h"

/* Positions in ServingResult.checks. */
enum { SERVING_LIMITS, SERVING_LATENCY, SERVING_COST, SERVING_CHECKS };

/* Add report->serving and its warnings. The pilot must have a `serving` part. */
void serving_add(Wafer__PilotReport *report);
/* Add the reasons for which passed checks are not yet an approval. */
void serving_add_conditions(Wafer__PilotReport *report);
/* What would decide an UNDECIDED check. The caller frees it. */
char *serving_next_step(const Wafer__PilotReport *report);

bool serving_has_price(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm);
/* Whether both benchmarks count, and name different models. Vendors spell one model in several
 * ways, so this changes no verdict. */
bool serving_models_differ(const Wafer__Pilot *pilot);
/* Whether fewer than 99% of a benchmark's requests met the latency limits. */
bool serving_is_slow(const Wafer__ServeBench__Round *round);

#endif
