/* pilot — checks of a pilot's definition, and the jobs that follow from it.
 *
 * An arm is the set of runs in one pool: the candidate, or the baseline that it is compared with.
 * Its runs are either jobs or imported. An external arm has no pool, so its runs are imported.
 * The checks add their errors to `report`. */
#ifndef WAFERD_MODEL_PILOT_PILOT_H
#define WAFERD_MODEL_PILOT_PILOT_H

#include "base/duration.h"
#include "model/bind/bind.h"
#include "pilot.pb-c.h"

#define LIMIT_PILOT_BYTES    (256 << 10)
#define LIMIT_PILOT_RUNS     200 /* of one arm */
#define LIMIT_BASELINE_RUNS  2000
#define LIMIT_BASELINE_TEXT  128 /* bytes of a run's name or dataset */
#define LIMIT_PILOTS_PER_UID 200
#define LIMIT_BENCH_STATUSES 16 /* of the failures that a pilot stores */

/* A price below this share of a system's cost of ownership is probably that of one device. */
#define ONE_DEVICE_PRICE_SHARE 0.75

/* The duration of a benchmark that sets none. */
#define BENCH_DEFAULT_US (30 * SECOND_US)

/* Answers with less than this share of the requested tokens are not the requested work. */
#define FULL_ANSWER_SHARE 0.9

#define COST_CATEGORIES     (WAFER__COST_RATE__CATEGORY__supply_path + 1)
#define PILOT_SEED_VARIABLE "WAFER_SEED"
#define RUN_KIND(name)      WAFER__PILOT_RUN__KIND__##name

void pilot_spec_check(const struct bind_report *report, const Wafer__PilotSpec *spec);
void pilot_costs_check(const struct bind_report *report, const Wafer__Costs *costs);
void pilot_baseline_check(const struct bind_report *report, const Wafer__Baseline *baseline);

const char *pilot_kind_name(Wafer__PilotRun__Kind kind);
const char *pilot_state_name(Wafer__Pilot__State state);
const char *pilot_metric_name(const Wafer__PilotQuality *quality);
/* 1 if a lower value is better, and -1 if a higher one is. */
int pilot_quality_sign(const Wafer__PilotQuality *quality);
bool pilot_target_is_met(const Wafer__PilotQuality *quality, double value);

/* `arm` is candidate or baseline, here and below. */
const Wafer__PilotArm *pilot_arm(const Wafer__PilotSpec *spec, Wafer__PilotRun__Kind arm);
/* NULL: it has no imported runs. */
const Wafer__Baseline *pilot_imported(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm);
/* The mean number of tokens that arrived in an answer. */
static inline double bench_tokens_delivered(const Wafer__ServeBench__Round *round)
{
    return round->tokens_out - round->tokens_hidden;
}
/* The benchmark of an arm, or NULL. */
const Wafer__ServeBench__Round *pilot_benchmark(const Wafer__Pilot *pilot,
                                                Wafer__PilotRun__Kind arm);
/* Whether the arm has a benchmark whose answers were much shorter than requested. */
bool pilot_benchmark_is_short(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm);
/* Whether it has one that counts: of full answers, without an external rate limit, and not from a
 * real server in a simulated pool. Only a benchmark that does not count may be replaced. */
bool pilot_benchmark_counts(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm);

/* Whether the pilot compares training runs. Otherwise it compares only serving. */
bool pilot_trains(const Wafer__PilotSpec *spec);
/* Whether it trains in a pool of this site. Otherwise it needs no job and no budget. */
bool pilot_runs_jobs(const Wafer__PilotSpec *spec);
/* Whether the pilot submits jobs of this kind. Drills need a candidate that runs here. */
bool pilot_submits(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind kind);
/* The number of jobs, including the drills. */
uint32_t pilot_job_count(const Wafer__Pilot *pilot);
/* The kind and seed of the job at `index`. The arms alternate, and the drills come last. */
Wafer__PilotRun pilot_run_at(const Wafer__Pilot *pilot, uint32_t index);
uint32_t pilot_first_seed(const Wafer__PilotSpec *spec);
uint32_t pilot_arm_systems(const Wafer__PilotSpec *spec, const Wafer__PilotArm *arm);
/* The job file of one run. The caller frees it. */
Wafer__JobSpec *pilot_job_new(const Wafer__PilotSpec *spec, Wafer__PilotRun__Kind kind,
                              uint64_t seed);

#endif
