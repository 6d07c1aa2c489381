/* phases — how long each phase of one attempt takes beside its steps. A first compilation, loading
 * and saving follow from the model's size. The others are drawn from the ranges of the platform
 * file, and the same seed, job and epoch give the same times.
 *
 * A recorded job comes from a trace, and its steps fill its recorded run time. That time includes
 * its first start, its periodic saves and its end, so these phases take no time. Only a restart and
 * the save at a stop add to it. */
#ifndef WAFERD_ENGINE_PHASES_H
#define WAFERD_ENGINE_PHASES_H

#include <stdbool.h>
#include <stdint.h>

#include "plan/setup.h"

#define RECORDED_STEP_US 10000

struct phases {
    int64_t compile_us;        /* nothing cached */
    int64_t compile_cached_us; /* also until a compile error shows */
    int64_t start_us;          /* processes up */
    int64_t program_us;        /* the systems programmed */
    int64_t weights_us;        /* weights in */
    int64_t stall_us;          /* steps stand still for a checkpoint ... */
    int64_t save_us;           /* ... which is safe after so long */
    int64_t cleanup_us;
};

void phases_init(struct phases *phases, const struct setup *setup, uint64_t seed, uint64_t job,
                 uint64_t epoch);
void phases_init_recorded(struct phases *phases, const Wafer__Platform *platform, bool is_restart);
/* A recorded job has been told to stop, so its next save takes the platform's time. */
void phases_stop_recorded(struct phases *phases, const Wafer__Platform *platform);

#endif
