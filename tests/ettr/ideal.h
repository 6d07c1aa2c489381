/* ideal — the controller that nothing takes any time: it knows of each strike as it happens, orders
 * at once, and saves at the interval that turns out best for these very strikes. What the platform
 * needs for a restart or a checkpoint it needs here too; systems are as long in repair, so that it
 * waits for them when there are no others; and a spike that does not heal in time makes it go back
 * as far. */
#ifndef WAFERD_TESTS_ETTR_IDEAL_H
#define WAFERD_TESTS_ETTR_IDEAL_H

#include "strikes.h"

#define IDEAL_SYSTEMS_MAX 64

struct figures {        /* of a platform and a job */
    unsigned systems;   /* that there are, up to IDEAL_SYSTEMS_MAX ... */
    unsigned gang;      /* ... and that the job needs */
    int64_t step_us;    /* one step */
    int64_t first_us;   /* before the first step of all: the program is compiled */
    int64_t restart_us; /* R: from an order to the first step */
    int64_t stall_us;   /* C: steps stand still for a checkpoint ... */
    int64_t lag_us;     /* L: ... which is safe so long after */
    int64_t cleanup_us; /* of a run that is told to stop */
};

/* The part of `total_us` that went into steps that stayed; `ret_waited_us`: the time without
 * systems. */
double ideal_ettr(const struct figures *figures, const struct strikes *strikes, int64_t total_us,
                  int64_t *ret_waited_us);
/* The same without hindsight: at Young's interval for failures that are `between_us` apart. */
double ideal_ettr_fixed(const struct figures *figures, const struct strikes *strikes,
                        int64_t total_us, int64_t between_us);

#endif
