#include "engine/modelled/phases.h"

#include <math.h>

#include "base/random.h"
#include "plan/total.h"

static const double PHASE_MAX_US = 3.6e12; /* 1000 hours, whatever a file says */

static int64_t whole_us(double us)
{
    return us > 0 ? llround(fmin(us, PHASE_MAX_US)) : 0;
}

static int64_t uniform_us(const Wafer__PhaseRange *range, struct random *random)
{
    double min = (double)range->min->us, max = (double)range->max->us;

    return whole_us(min + (max - min) * random_unit(random));
}

void phases_init(struct phases *phases, const struct setup *setup, uint64_t seed, uint64_t job,
                 uint64_t epoch)
{
    const Wafer__PlatformPhases *file = setup->machine.platform->phases;
    const struct total_phases sized = total_phases(setup);
    struct random random;

    random_init(&random, random_mix(random_mix(seed) ^ job) ^ epoch);
    phases->compile_us = whole_us(1e6 * sized.compile_s);
    phases->compile_cached_us = uniform_us(file->compile_cached, &random);
    phases->start_us = uniform_us(file->start, &random);
    phases->program_us = uniform_us(file->program, &random);
    phases->weights_us = whole_us(1e6 * sized.weights_s);
    phases->save_us = whole_us(1e6 * sized.save_s);
    phases->stall_us = whole_us(1e6 * sized.stall_s);
    phases->cleanup_us = whole_us((double)file->cleanup->us);
}

void phases_init_recorded(struct phases *phases, const Wafer__Platform *platform, bool is_restart)
{
    *phases = (struct phases){
        .start_us = is_restart ? whole_us(1e6 * total_recorded_phases(platform).restart_s) : 0
    };
}

void phases_stop_recorded(struct phases *phases, const Wafer__Platform *platform)
{
    phases->save_us = phases->stall_us = whole_us(1e6 * total_recorded_phases(platform).save_s);
}
