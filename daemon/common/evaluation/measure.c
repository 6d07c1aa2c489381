#include "evaluation/measure.h"

#include <string.h>

#include "evaluation/values.h"
#include "model/job/job.h"
#include "model/message.h"

enum { PLOT_POINTS = 40 };

/* Needs a measured duration. Steps that take longer than the whole run contradict it. */
static void add_outside_steps(Wafer__BaselineRun *run)
{
    double duration_s = VALUE(run, duration_s);
    double steps_s = VALUE(run, steps) * VALUE(run, step_latency_ms) / 1000;

    PUT(run, outside_steps_s, steps_s <= 1.05 * duration_s ? fmax(duration_s - steps_s, 0) : NAN);
}

static Wafer__RunResult *result_new(Wafer__PilotRun__Kind kind, const Wafer__BaselineRun *values)
{
    Wafer__RunResult *result = NEW(Wafer__RunResult);

    wafer__run_result__init(result);
    result->kind = kind;
    result->values = MESSAGE_COPY(values);
    return result;
}

/* ---- jobs ---- */

static double run_time_s(const Wafer__JobReport *report, int64_t until_us)
{
    double sum_us = 0;

    for (size_t i = 0; i < report->n_attempts; i++) {
        const Wafer__Attempt *attempt = report->attempts[i];
        bool ended = attempt->ended_at && attempt->ended_at->us < until_us;
        if (attempt->started_at)
            sum_us += fmax(
                0, (double)((ended ? attempt->ended_at->us : until_us) - attempt->started_at->us));
    }
    return sum_us / 1e6;
}

static double quality_at(const Wafer__PilotQuality *quality, const Wafer__Series__Point *point)
{
    return quality->metric == WAFER__PILOT_QUALITY__METRIC__loss ? UNITS(point->loss)
                                                                 : UNITS(point->eval_loss);
}

static void measure_quality(const Wafer__PilotQuality *quality, const Wafer__JobReport *report,
                            const Wafer__Series *series, Wafer__RunResult *result)
{
    size_t left = 0;

    for (size_t i = 0; i < series->n_points; i++)
        left += !isnan(quality_at(quality, series->points[i]));
    size_t stride = left / PLOT_POINTS + 1;
    result->curve_s = memory_new((PLOT_POINTS + 1) * sizeof(double));
    result->curve_quality = memory_new((PLOT_POINTS + 1) * sizeof(double));
    for (size_t i = 0; i < series->n_points; i++) {
        double value = quality_at(quality, series->points[i]);
        if (isnan(value))
            continue;
        double time_s = run_time_s(report, series->points[i]->time->us);
        PUT(result->values, quality, value);
        if (pilot_target_is_met(quality, value) && !result->has_steps_to_target) {
            PUT(result->values, time_to_target_s, time_s);
            PUT(result, steps_to_target, (double)series->points[i]->step);
        }
        if (--left % stride == 0 || result->n_curve_s == 0) {
            result->curve_s[result->n_curve_s++] = time_s;
            result->curve_quality[result->n_curve_quality++] = value;
        }
    }
}

/* The mean from the first to the last reported step of each attempt. */
static double step_time_s(const Wafer__Series *series)
{
    double sum_us = 0, steps = 0;

    for (size_t i = 1; i < series->n_points; i++) {
        const Wafer__Series__Point *from = series->points[i - 1], *to = series->points[i];
        if (from->attempt == to->attempt && to->step > from->step) {
            sum_us += (double)(to->time->us - from->time->us);
            steps += (double)(to->step - from->step);
        }
    }
    return sum_us > 0 ? sum_us / 1e6 / steps : NAN;
}

/* The step of an attempt's first loss, or NaN. */
static double first_loss_step(const Wafer__Series *series, uint32_t attempt)
{
    for (size_t i = 0; i < series->n_points; i++)
        if (series->points[i]->attempt == attempt &&
            (series->points[i]->loss || series->points[i]->eval_loss))
            return (double)series->points[i]->step;
    return NAN;
}

/* Recovery lasts from the kill until the job reports a step that it had not reached before. */
static void measure_recovery(const Wafer__PilotRun *run, const Wafer__JobReport *report,
                             const Wafer__Series *series, Wafer__RunResult *result)
{
    const Wafer__Attempt *killed = NULL, *next = NULL;

    for (size_t i = 0; i < report->n_attempts; i++)
        if (report->attempts[i]->attempt == run->killed_attempt)
            killed = report->attempts[i];
        else if (report->attempts[i]->attempt > run->killed_attempt)
            next = report->attempts[i];
    if (!killed || !killed->ended_at)
        return;
    result->has_killed = result->killed = killed->cause == WAFER__CAUSE__REQUEUED;
    if (!next)
        return;
    /* A program that reports only when it saves repeats the step of its first save. */
    bool has_restarted = run->ignored_checkpoint || first_loss_step(series, next->attempt) ==
                                                        first_loss_step(series, killed->attempt);
    PUT(result, resumed_step, has_restarted ? 0 : VALUE(next, first_step));
    PUT(result, steps_lost, has_restarted ? VALUE(killed, last_step) : VALUE(killed, steps_lost));
    for (size_t i = 0; i < series->n_points && !result->has_recovery_s; i++)
        if (series->points[i]->attempt > killed->attempt &&
            series->points[i]->step > killed->last_step)
            PUT(result, recovery_s,
                run_time_s(report, series->points[i]->time->us) -
                    run_time_s(report, killed->ended_at->us));
}

/* A user can move or resize any job, and that changes what is compared. */
static char *placement_deviation(const Wafer__Pilot *pilot, const Wafer__PilotRun *run,
                                 const Wafer__JobReport *report)
{
    for (size_t i = 0; i < report->n_attempts; i++) {
        const Wafer__Attempt *attempt = report->attempts[i];
        bool moves = run->kind == RUN_KIND(fallback_drill);
        bool has_moved = moves && run->has_killed_attempt && attempt->attempt > run->killed_attempt;
        bool is_baseline = run->kind == RUN_KIND(baseline) || has_moved;
        const char *pool = (is_baseline ? pilot->spec->baseline : pilot->spec->candidate)->pool;
        uint32_t systems =
            (is_baseline ? pilot->setting->baseline : pilot->setting->candidate)->systems;

        if (!attempt->started_at || (moves && !has_moved))
            continue;
        if (attempt->pool && strcmp(attempt->pool, pool) != 0)
            return text_format("ran in pool %s instead of %s", attempt->pool, pool);
        if (!moves && attempt->n_systems != systems)
            return text_format("ran on %zu systems instead of %u", attempt->n_systems, systems);
    }
    return NULL;
}

static bool was_interrupted(const Wafer__JobReport *report)
{
    for (size_t i = 0; i < report->n_attempts; i++)
        if (report->attempts[i]->cause == WAFER__CAUSE__REQUEUED)
            return true;
    return report->job->state == WAFER__JOB__STATE__TIMEOUT;
}

static Wafer__RunResult__Outcome job_outcome(const Wafer__Job *job, const Wafer__RunResult *result)
{
    if (!job_state_is_terminal(job->state))
        return OUTCOME(ACTIVE);
    if (job->state == WAFER__JOB__STATE__CANCELLED)
        return OUTCOME(CANCELLED);
    if (job->state != WAFER__JOB__STATE__SUCCEEDED)
        return OUTCOME(FAILED);
    if (!result->values->has_quality)
        return OUTCOME(UNMEASURED);
    return result->has_steps_to_target ? OUTCOME(REACHED) : OUTCOME(MISSED);
}

static void add_use(const Wafer__ResourceUse *use, Wafer__BaselineRun *values)
{
    if (use->run_ms)
        PUT(values, cpu_cores, (double)use->cpu_ms / (double)use->run_ms);
    PUT(values, peak_host_memory_gb, (double)use->peak_memory_bytes / 1e9);
    if (use->has_gpu_percent)
        PUT(values, gpu_utilisation, use->gpu_percent / 100.0);
    if (use->has_peak_gpu_memory_bytes)
        PUT(values, peak_memory_gb, (double)use->peak_gpu_memory_bytes / 1e9);
}

/* A program compiles and saves within its run time, and reports a compile time of 0. */
static void add_phases(const Wafer__TimeSplit *time, Wafer__BaselineRun *values)
{
    if (!time || !time->compile_s)
        return;
    PUT(values, compile_s, (double)time->compile_s);
    PUT(values, load_s, VALUE(time, load_s));
    PUT(values, checkpoint_s, VALUE(time, checkpoint_s));
}

Wafer__RunResult *measure_job(const Wafer__Pilot *pilot, const Wafer__PilotRun *run,
                              const Wafer__JobReport *report, const Wafer__Series *series)
{
    static const Wafer__BaselineRun unknown = WAFER__BASELINE_RUN__INIT;
    Wafer__RunResult *result = result_new(run->kind, &unknown);
    const Wafer__Job *job = report->job;
    double step_s = step_time_s(series);

    result->has_job = result->has_seed = result->has_restarts = result->has_interrupted = true;
    result->interrupted = was_interrupted(report);
    result->job = run->job;
    result->seed = run->seed;
    result->restarts = job->attempt > 1 ? job->attempt - 1 : 0;
    result->values->run = text_format("job %llu", (unsigned long long)run->job);
    if (job->use)
        add_use(job->use, result->values);
    add_phases(report->time, result->values);
    measure_quality(pilot->spec->quality, report, series, result);
    PUT(result->values, step_latency_ms, step_s * 1000);
    PUT(result->values, tokens_per_s, VALUE(pilot->setting, tokens_per_step) / step_s);
    if (job->ended_at)
        PUT(result->values, duration_s, run_time_s(report, job->ended_at->us));
    if (job->result && job->result->final_step)
        PUT(result->values, steps, (double)job->result->final_step);
    add_outside_steps(result->values);
    if (run->has_killed_attempt)
        measure_recovery(run, report, series, result);
    result->deviation = placement_deviation(pilot, run, report);
    result->outcome = job_outcome(job, result);
    if (job->state != WAFER__JOB__STATE__SUCCEEDED)
        result->detail = text_copy(job->detail ? job->detail : job_state_name(job->state));
    return result;
}

/* ---- imported rows ---- */

static char *row_deviation(const Wafer__PilotSetting *setting, const Wafer__BaselineRun *row)
{
    if (row->has_batch && setting->has_batch && row->batch != setting->batch)
        return text_format("has batch %g instead of %u", row->batch, setting->batch);
    if (!row->dataset || !setting->n_datasets)
        return NULL;
    for (size_t i = 0; i < setting->n_datasets; i++)
        if (strcmp(row->dataset, setting->datasets[i]) == 0)
            return NULL;
    return text_format("used dataset %s instead of %s", row->dataset, setting->datasets[0]);
}

double measure_share_to_target(const Wafer__BaselineRun *row)
{
    return known_or(VALUE(row, time_to_target_s) / VALUE(row, duration_s),
                    VALUE(row, steps_to_target) / VALUE(row, steps));
}

Wafer__RunResult *measure_imported(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm,
                                   const Wafer__BaselineRun *row, double share, double steps)
{
    Wafer__RunResult *result = result_new(row->has_drill ? row->drill : arm, row);

    if (row->has_restarts)
        SET(result, restarts, (uint32_t)fmin(row->restarts, UINT32_MAX));
    PUT(result, resumed_step, VALUE(row, resumed_step));
    PUT(result, recovery_s, VALUE(row, recovery_s));
    PUT(result, steps_to_target, VALUE(row, steps_to_target));
    add_outside_steps(result->values);
    result->deviation = row_deviation(pilot->setting, row);
    if (row->failed) {
        result->outcome = OUTCOME(FAILED);
        return result;
    }
    bool reached =
        row->has_time_to_target_s || pilot_target_is_met(pilot->spec->quality, row->quality);
    double step_s = known_or(VALUE(row, step_latency_ms) / 1000,
                             VALUE(pilot->setting, tokens_per_step) / VALUE(row, tokens_per_s));
    double duration_s =
        known_or(VALUE(row, duration_s), step_s * known_or(VALUE(row, steps), steps));

    result->outcome = reached ? OUTCOME(REACHED) : OUTCOME(MISSED);
    PUT(result->values, duration_s, duration_s);
    if (reached && !row->has_time_to_target_s) {
        PUT(result->values, time_to_target_s,
            duration_s * known_or(measure_share_to_target(row), share));
        result->has_time_estimated = result->time_estimated = result->values->has_time_to_target_s;
    }
    if (!row->has_tokens_per_s)
        PUT(result->values, tokens_per_s, VALUE(pilot->setting, tokens_per_step) / step_s);
    return result;
}
