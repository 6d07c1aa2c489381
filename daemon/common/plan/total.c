#include "plan/total.h"

#include <math.h>

#include "base/minmax.h"
#include "plan/cadence.h"
#include "plan/layout.h"

static double seconds(const Wafer__Duration *duration)
{
    return (double)duration->us / 1e6;
}

static double uniform_mean_s(const Wafer__PhaseRange *range)
{
    return (seconds(range->min) + seconds(range->max)) / 2;
}

/* The sizes follow the sources of the CS-2 and CS-3 files: 57 minutes for 7B, less for less. */
static double compile_s(const Wafer__PhaseRange *range, double parameters)
{
    static const double small = 1e8, large = 8e9;
    double min = fmax(seconds(range->min), 1e-6), max = fmax(seconds(range->max), min);
    double part = log(fmin(fmax(parameters, small), large) / small) / log(large / small);

    return min * pow(max / min, part);
}

struct total_phases total_phases(const struct setup *setup)
{
    const Wafer__PlatformPhases *file = setup->machine.platform->phases;
    double sharing = fmax(fmin(setup->systems, file->io_systems), 1);
    double loaded = setup->model.parameters / 1e9 / sharing;
    double saved = setup->trainable / 1e9 / sharing;
    double save_s = fmax(decimal_or(file->save_s_per_1e9, 0) * saved, 0);
    double weights_s =
        fmax(seconds(file->weights_floor), decimal_or(file->weights_s_per_1e9, 0) * loaded);
    double load_s = uniform_mean_s(file->start) + uniform_mean_s(file->program) + weights_s;

    return (struct total_phases){
        .compile_s = compile_s(file->compile, setup->model.parameters),
        .weights_s = weights_s,
        .load_s = load_s,
        .restart_s = uniform_mean_s(file->compile_cached) + load_s,
        .save_s = save_s,
        .stall_s = fmax(fmin(decimal_or(file->stall_s_per_1e9, INFINITY) * saved, save_s), 0),
    };
}

struct total_phases total_recorded_phases(const Wafer__Platform *platform)
{
    return total_phases(&(struct setup){
        .machine.platform = platform, .systems = 1, .model.parameters = 1e9, .trainable = 1e9 });
}

double total_evaluation_s(const Wafer__Platform *platform, uint64_t every, uint64_t steps,
                          double step_s)
{
    return decimal_or(platform->phases->evaluate_fraction, 0) * (double)min_u64(every, steps) *
           step_s;
}

/* The last step is evaluated too. */
static double all_evaluations_s(const struct setup *setup, double step_s)
{
    const Wafer__QualitySpec *quality = setup->spec->quality;
    const Wafer__Count *every = quality && quality->every ? quality->every->steps : NULL;

    if (!every || !every->value)
        return 0;
    return ceil((double)setup->steps / (double)every->value) *
           total_evaluation_s(setup->machine.platform, every->value, setup->steps, step_s);
}

static int64_t whole_us(double time_s)
{
    return llround(fmin(time_s * 1e6, 1e17));
}

static double count_saves(const struct setup *setup, const struct total_phases *phases,
                          double work_s, double mtbf_s)
{
    const struct cadence_facts facts = { .stall_us = whole_us(phases->stall_s),
                                         .lag_us = whole_us(phases->save_s - phases->stall_s),
                                         .between_failures_us = whole_us(mtbf_s),
                                         .bounds = setup->save_rule };
    struct cadence cadence;

    if (!setup->steps)
        return 1;
    cadence_init(&cadence, setup->spec->checkpoint);
    cadence_follow(&cadence, &facts);
    return cadence_count(&cadence, &facts, setup->steps, 1e6 * work_s / (double)setup->steps);
}

struct total_time total_time(const struct setup *setup, double step_s)
{
    const Wafer__PlatformPhases *file = setup->machine.platform->phases;
    const struct total_phases phases = total_phases(setup);
    double mtbf_s = seconds(setup->machine.platform->faults->mtbf) / setup->systems;
    struct total_time t = { .startup_s = phases.compile_s + phases.load_s + seconds(file->cleanup),
                            .steps_s = (double)setup->steps * step_s,
                            .evaluation_s = all_evaluations_s(setup, step_s) };
    double work_s = t.steps_s + t.evaluation_s, lag_s = phases.save_s - phases.stall_s;
    double saves = count_saves(setup, &phases, work_s, mtbf_s);

    t.interval_s = work_s / saves;
    /* A save at a fixed step waits until the previous one is written. */
    double wait_s = fmax(lag_s - t.interval_s, 0);
    t.checkpoints_s = saves * phases.stall_s + (saves - 1) * wait_s + lag_s;

    /* Daly's expected time of a segment. The limits keep hopeless runs finite. */
    double segment_s = t.interval_s + phases.stall_s + wait_s * (saves - 1) / saves;
    double restart_s = phases.restart_s + lag_s;
    t.failures = saves * exp(fmin(restart_s / mtbf_s, 50)) * expm1(fmin(segment_s / mtbf_s, 50));
    t.failures_s = fmax(t.failures * mtbf_s - saves * segment_s, 0);
    t.total_s = t.startup_s + work_s + t.checkpoints_s + t.failures_s;
    return t;
}

struct total_time total_best(const struct setup *setup)
{
    struct layout layout;

    if (setup_check(setup, NULL) != WAFER__CAUSE__NO_CAUSE || !layout_choose(setup, &layout))
        return (struct total_time){ .total_s = INFINITY };
    return total_time(setup, layout.time.total_s);
}

double total_best_s(const struct setup *setup)
{
    return total_best(setup).total_s;
}
