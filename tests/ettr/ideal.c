#include "ideal.h"

#include <math.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "engine/modelled/detector.h"

/* A spike begins so long before it shows. */
#define BEFORE_STEPS 100

struct run {
    const struct figures *figures;
    double every_us;
    double from_us;       /* steps go on from here */
    double safe_us;       /* in steps: what a failure leaves ... */
    double older_us;      /* ... and what there is from before that */
    double done_us;       /* in steps: where they are at `from_us` */
    double saving_us;     /* in steps: what a checkpoint that is not safe yet has ... */
    double saved_at_us;   /* ... and when it is; INFINITY: there is none */
    double since_save_us; /* of steps */
    double slow, slow_end_us;
    double waited_us;
    double granted_us;                 /* it has its systems */
    double back_us[IDEAL_SYSTEMS_MAX]; /* when each can be used again */
};

/* ---- systems ---- */

static int rising(const void *a, const void *b)
{
    double one = *(const double *)a, other = *(const double *)b;

    return one < other ? -1 : one > other;
}

/* So many work, from when on? */
static double work_us(const struct run *run, unsigned count, double at_us)
{
    double back_us[IDEAL_SYSTEMS_MAX];

    memcpy(back_us, run->back_us, sizeof(back_us));
    qsort(back_us, run->figures->systems, sizeof(*back_us), rising);
    return fmax(at_us, back_us[count - 1]);
}

/* One of those that work no longer does. */
static void lose(struct run *run, const struct strike *strike)
{
    double at_us = (double)strike->at_us;

    for (unsigned i = 0; i < run->figures->systems; i++)
        if (run->back_us[i] <= at_us) {
            run->back_us[i] = at_us + (double)strike->span_us;
            return;
        }
}

/* ---- steps ---- */

static void saved(struct run *run)
{
    run->older_us = run->safe_us;
    run->safe_us = run->saving_us;
    run->saved_at_us = INFINITY;
}

/* Steps and saves, until `until_us`. */
static void advance(struct run *run, double until_us)
{
    while (run->from_us < until_us) {
        double slow = run->from_us < run->slow_end_us ? run->slow : 1;
        double left_us = (run->every_us - run->since_save_us) * slow;
        double end_us = fmin(until_us, run->from_us + left_us);
        if (run->from_us < run->slow_end_us)
            end_us = fmin(end_us, run->slow_end_us);
        if (run->saved_at_us <= end_us)
            saved(run);
        double steps_us = (end_us - run->from_us) / slow;
        run->done_us += steps_us;
        run->since_save_us += steps_us;
        run->from_us = end_us;
        if (run->every_us - run->since_save_us > 1)
            continue;
        run->since_save_us = 0;
        run->saving_us = run->done_us;
        run->from_us += (double)run->figures->stall_us;
        run->saved_at_us = run->from_us + (double)run->figures->lag_us;
    }
}

static void restart(struct run *run, double at_us)
{
    run->done_us = run->safe_us;
    run->since_save_us = 0;
    run->saved_at_us = INFINITY;
    run->granted_us = work_us(run, run->figures->gang, at_us);
    run->waited_us += run->granted_us - at_us;
    if (work_us(run, run->figures->gang + 1, at_us) <= run->granted_us)
        run->slow_end_us = 0; /* there are others than the slow one */
    run->from_us = run->granted_us + (double)run->figures->restart_us;
}

static void failed(struct run *run, double at_us)
{
    if (run->saved_at_us <= at_us)
        saved(run);
    restart(run, at_us);
}

static void diverged(struct run *run, double at_us)
{
    if (run->saved_at_us <= at_us)
        saved(run);
    if (run->safe_us > run->done_us - BEFORE_STEPS * (double)run->figures->step_us)
        run->safe_us = run->older_us;
    restart(run, at_us);
}

/* Save, and go on elsewhere. */
static double move_us(const struct figures *figures)
{
    return (double)(figures->stall_us + figures->lag_us + figures->cleanup_us +
                    figures->restart_us);
}

static void planned(struct run *run, double at_us)
{
    double start_us = fmax(at_us, run->from_us); /* who starts or saves does so to the end */

    run->older_us = run->safe_us;
    run->safe_us = run->done_us;
    restart(run, start_us + move_us(run->figures) - (double)run->figures->restart_us);
}

static void slowed(struct run *run, const struct strike *strike)
{
    double factor = (double)strike->value_micro / 1e6, span_us = (double)strike->span_us;
    double at_us = (double)strike->at_us;

    if (span_us * (1 - 1 / factor) > move_us(run->figures) &&
        work_us(run, run->figures->gang + 1, at_us) <= at_us) {
        planned(run, at_us);
        return;
    }
    run->slow = factor;
    run->slow_end_us = at_us + span_us;
}

static void hit(struct run *run, const struct strike *strike)
{
    double at_us = (double)strike->at_us;
    bool trains = run->from_us <= at_us; /* else nothing is computed */

    switch (strike->kind) {
    case STRIKE_FAILURE:
    case STRIKE_HANG:
    case STRIKE_OUTLIER:
        lose(run, strike);
        failed(run, at_us);
        break;
    case STRIKE_NAN:
        if (trains)
            failed(run, at_us);
        break;
    case STRIKE_SPIKE:
        if (trains && strike->value_micro > DETECTOR_WAIT * INT64_C(1000000))
            diverged(run, at_us);
        break;
    case STRIKE_SLOW: slowed(run, strike); break;
    case STRIKE_PLANNED:
        lose(run, strike);
        planned(run, at_us);
        break;
    }
}

static double ettr_at(const struct figures *figures, const struct strikes *strikes,
                      int64_t total_us, double every_us, double *ret_waited_us)
{
    struct run run = { .figures = figures,
                       .every_us = every_us,
                       .from_us = (double)(figures->first_us + figures->restart_us),
                       .saved_at_us = INFINITY };

    for (size_t i = 0; i < strikes->count; i++) {
        if ((double)strikes->items[i].at_us < run.granted_us)
            continue; /* nobody is there to be hit */
        advance(&run, (double)strikes->items[i].at_us);
        hit(&run, &strikes->items[i]);
    }
    advance(&run, (double)total_us);
    *ret_waited_us = run.waited_us;
    return run.safe_us / (double)total_us;
}

double ideal_ettr(const struct figures *figures, const struct strikes *strikes, int64_t total_us,
                  int64_t *ret_waited_us)
{
    double best = 0;

    /* One checkpoint after the other. */
    for (double every_us = fmax((double)figures->lag_us, 1e6); every_us < 8 * 3600e6;
         every_us *= 1.05) {
        double waited_us, ettr = ettr_at(figures, strikes, total_us, every_us, &waited_us);
        if (ettr > best) {
            best = ettr;
            *ret_waited_us = (int64_t)waited_us;
        }
    }
    return best;
}

double ideal_ettr_fixed(const struct figures *figures, const struct strikes *strikes,
                        int64_t total_us, int64_t between_us)
{
    double every_us = sqrt(2 * (double)figures->stall_us * (double)between_us), waited_us;

    return ettr_at(figures, strikes, total_us, fmax(every_us, (double)figures->lag_us), &waited_us);
}
