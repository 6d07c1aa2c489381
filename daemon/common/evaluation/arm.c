#include "evaluation/arm.h"

#include <stdlib.h>

#include "evaluation/statistics.h"
#include "evaluation/values.h"
#include "model/message.h"

static void effort_add(struct effort *sum, const struct effort *part, double weight)
{
    sum->time_s += part->time_s * weight;
    sum->system_hours += part->system_hours * weight;
    sum->runs += part->runs * weight;
    sum->billed += part->billed * weight;
}

static struct effort effort_of(const struct arm *arm, const Wafer__BaselineRun *run, double time_s)
{
    time_s = arm->is_untimed ? NAN : time_s;
    return (struct effort){
        .time_s = time_s,
        .system_hours = time_s / 3600 * known_or(VALUE(run, systems), arm->pool->systems),
        .runs = 1,
        .billed = VALUE(run, cost) * fmin(time_s / VALUE(run, duration_s), 1),
    };
}

static void add_run(struct arm *arm, const Wafer__RunResult *run, struct effort *wasted)
{
    arm->runs++;
    arm->outcomes[run->outcome]++;
    if (run_has_finished(run)) {
        moments_add(&arm->quality, VALUE(run->values, quality));
        moments_add(&arm->steps, VALUE(run->values, steps));
    }
    if (run->outcome == OUTCOME(REACHED)) {
        moments_add(&arm->steps_to_target, VALUE(run, steps_to_target));
        arm->efforts[arm->effort_count++] =
            effort_of(arm, run->values, VALUE(run->values, time_to_target_s));
    } else if (run->outcome != OUTCOME(ACTIVE)) {
        /* Only an imported failure can lack these. Leaving them out favours the baseline. */
        struct effort lost =
            effort_of(arm, run->values, known_or(VALUE(run->values, duration_s), 0));
        lost.billed = known_or(lost.billed, 0);
        effort_add(wasted, &lost, 1);
    }
}

static void add_known(struct moments *moments, double value)
{
    if (!isnan(value))
        moments_add(moments, value);
}

static Wafer__ArmResult *summarise(const struct arm *arm, const Wafer__PilotReport *report,
                                   Wafer__PilotRun__Kind kind)
{
    Wafer__ArmResult result = WAFER__ARM_RESULT__INIT;
    Wafer__BaselineRun mean = WAFER__BASELINE_RUN__INIT;
    struct moments tokens = { 0 }, latency = { 0 }, memory = { 0 }, errors = { 0 };
    struct moments cores = { 0 }, gpus = { 0 }, host_memory = { 0 };
    struct moments compile = { 0 }, load = { 0 }, checkpoint = { 0 };
    struct moments outside = { 0 }, duration = { 0 };

    for (size_t i = 0; i < report->n_runs; i++) {
        const Wafer__BaselineRun *run = report->runs[i]->values;
        if (report->runs[i]->kind != kind || !run_has_finished(report->runs[i]))
            continue;
        add_known(&tokens, VALUE(run, tokens_per_s));
        add_known(&latency, VALUE(run, step_latency_ms));
        add_known(&memory, VALUE(run, peak_memory_gb));
        add_known(&errors, VALUE(run, error_rate));
        add_known(&cores, VALUE(run, cpu_cores));
        add_known(&gpus, VALUE(run, gpu_utilisation));
        add_known(&host_memory, VALUE(run, peak_host_memory_gb));
        add_known(&compile, VALUE(run, compile_s));
        add_known(&load, VALUE(run, load_s));
        add_known(&checkpoint, VALUE(run, checkpoint_s));
        add_known(&outside, VALUE(run, outside_steps_s));
        add_known(&duration, run->has_outside_steps_s ? run->duration_s : NAN);
    }
    PUT(&mean, time_to_target_s, arm->mean.time_s);
    PUT(&mean, quality, moments_mean(&arm->quality));
    PUT(&mean, steps, moments_mean(&arm->steps));
    PUT(&mean, systems,
        known_or(arm->mean.system_hours * 3600 / arm->mean.time_s, arm->pool->systems));
    PUT(&mean, tokens_per_s, moments_mean(&tokens));
    PUT(&mean, step_latency_ms, moments_mean(&latency));
    PUT(&mean, peak_memory_gb, moments_mean(&memory));
    PUT(&mean, error_rate, moments_mean(&errors));
    PUT(&mean, cpu_cores, moments_mean(&cores));
    PUT(&mean, gpu_utilisation, moments_mean(&gpus));
    PUT(&mean, peak_host_memory_gb, moments_mean(&host_memory));
    PUT(&mean, compile_s, moments_mean(&compile));
    PUT(&mean, load_s, moments_mean(&load));
    PUT(&mean, checkpoint_s, moments_mean(&checkpoint));
    PUT(&mean, outside_steps_s, moments_mean(&outside));
    PUT(&result, outside_steps_share,
        arm->is_untimed ? NAN : moments_mean(&outside) / moments_mean(&duration));
    result.runs = arm->runs;
    result.reached = arm->outcomes[OUTCOME(REACHED)];
    result.mean = &mean;
    return MESSAGE_COPY(&result);
}

/* An older pilot has no `runs_program`. Only a job with a `workload` has a known batch size. */
bool pilot_runs_program(const Wafer__Pilot *pilot)
{
    return pilot->has_runs_program ? pilot->runs_program : !pilot->setting->has_batch;
}

Wafer__ArmResult *arm_init(struct arm *arm, const Wafer__PilotReport *report,
                           Wafer__PilotRun__Kind kind)
{
    const Wafer__Pilot *pilot = report->pilot;
    bool is_baseline = kind == RUN_KIND(baseline);
    struct effort wasted = { 0 };

    *arm = (struct arm){ .spec = is_baseline ? pilot->spec->baseline : pilot->spec->candidate,
                         .pool = is_baseline ? pilot->setting->baseline : pilot->setting->candidate,
                         .efforts = memory_new((report->n_runs + 1) * sizeof(struct effort)) };
    arm->name = pilot_kind_name(kind);
    arm->imported = pilot_imported(pilot, kind);
    arm->is_untimed = arm->pool->simulated && !arm->imported && pilot_runs_program(pilot);
    for (size_t i = 0; i < report->n_runs; i++)
        if (report->runs[i]->kind == kind)
            add_run(arm, report->runs[i], &wasted);
    for (size_t i = 0; i < arm->effort_count; i++) {
        effort_add(&arm->efforts[i], &wasted, 1 / (double)arm->effort_count);
        effort_add(&arm->mean, &arm->efforts[i], 1 / (double)arm->effort_count);
        moments_add(&arm->log_time, log(arm->efforts[i].time_s));
    }
    if (arm->effort_count == 0)
        arm->mean = (struct effort){ NAN, NAN, NAN, NAN };
    return summarise(arm, report, kind);
}

void arm_donep(struct arm *arm)
{
    free(arm->efforts);
}
