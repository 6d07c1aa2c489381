#include "plan/total.h"

#include <math.h>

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
double total_compile_s(const Wafer__Platform *platform, double parameters)
{
    static const double small = 1e8, large = 8e9;
    const Wafer__PhaseRange *range = platform->phases->compile;
    double min = fmax(seconds(range->min), 1e-6), max = fmax(seconds(range->max), min);
    double part = log(fmin(fmax(parameters, small), large) / small) / log(large / small);

    return min * pow(max / min, part);
}

/* `auto` is Young's interval. */
static double interval_s(const struct setup *setup, double step_s, double stall_s, double mtbf_s)
{
    const Wafer__CheckpointSpec *spec = setup->spec->checkpoint;
    const Wafer__Cadence *every = spec ? spec->every : NULL;
    double result = !every || every->auto_ ? sqrt(2 * stall_s * mtbf_s) : INFINITY;

    if (every && every->time)
        result = seconds(every->time);
    if (every && every->steps)
        result = fmin(result, (double)every->steps->value * step_s);
    if (spec && spec->keep && spec->keep->every_steps)
        result = fmin(result, (double)spec->keep->every_steps->value * step_s);
    return fmax(result, step_s);
}

struct total_time total_time(const struct setup *setup, double step_s)
{
    const Wafer__PlatformPhases *phases = setup->machine.platform->phases;
    const Wafer__QualitySpec *quality = setup->spec->quality;
    double billions = setup->model.parameters / 1e9, saved = setup->trainable / 1e9;
    double mtbf_s = seconds(setup->machine.platform->faults->mtbf) / setup->systems;
    double save_s = fmax(decimal_or(phases->save_s_per_1e9, 0) * saved, 0);
    double stall_s = fmin(decimal_or(phases->stall_s_per_1e9, INFINITY) * saved, save_s);
    double load_s =
        uniform_mean_s(phases->start) + uniform_mean_s(phases->program) +
        fmax(seconds(phases->weights_floor), decimal_or(phases->weights_s_per_1e9, 0) * billions);
    struct total_time t = { .steps_s = (double)setup->steps * step_s };

    t.startup_s = total_compile_s(setup->machine.platform, setup->model.parameters) + load_s +
                  seconds(phases->cleanup);
    if (quality && quality->every)
        t.evaluation_s = t.steps_s * decimal_or(phases->evaluate_fraction, 0);
    double work_s = t.steps_s + t.evaluation_s, lag_s = save_s - stall_s;
    double every_s = fmax(interval_s(setup, step_s, stall_s, mtbf_s), lag_s);
    double saves = fmax(ceil(work_s / every_s - 1e-9), 1);
    t.checkpoints_s = saves * stall_s + lag_s;

    /* Daly's expected time of a segment. The limits keep hopeless runs finite. */
    double segment_s = work_s / saves + stall_s;
    double restart_s = uniform_mean_s(phases->compile_cached) + load_s + lag_s;
    t.failures = saves * exp(fmin(restart_s / mtbf_s, 50)) * expm1(fmin(segment_s / mtbf_s, 50));
    t.failures_s = fmax(t.failures * mtbf_s - saves * segment_s, 0);
    t.total_s = t.startup_s + work_s + t.checkpoints_s + t.failures_s;
    return t;
}

double total_best_s(const struct setup *setup)
{
    struct layout layout;

    if (setup_check(setup, NULL) != WAFER__CAUSE__NO_CAUSE || !layout_choose(setup, &layout))
        return INFINITY;
    return total_time(setup, layout.time.total_s).total_s;
}
