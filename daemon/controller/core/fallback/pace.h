/* pace — whether the rest of a job fits its time limit in each of its two pools.
 *
 * The performance model gives the pace of a workload. A program has a pace only in a pool where it
 * has run, and only if it reports a total and steps that are not guessed.
 *
 * *Spare time* is the rest of the limit, less the time to finish at home. The *margin* is the grace
 * period plus a quarter of that time to finish. It covers the stop, errors and failures. */
#ifndef WAFERD_CORE_FALLBACK_PACE_H
#define WAFERD_CORE_FALLBACK_PACE_H

#include "core/state/state.h"

struct fit {
    enum {
        FITS_UNWATCHED,  /* the job has no limit that Waferd enforces, or its attempt has not begun
                          */
        FITS_TOO_EARLY,  /* its pace in the fallback pool is not known yet */
        FITS_UNMEASURED, /* it reports no such pace */
        FITS_AWAY,       /* there, and as far as is known also at home */
        FITS_ONLY_AWAY,
        FITS_ONLY_HOME,
        FITS_NOT_AWAY, /* its pace at home is unknown */
        FITS_NEITHER,
    } where;
    double left_s;         /* of the limit */
    double home_s, away_s; /* to finish in each pool, or NAN */
    double spare_s, margin_s;
};

/* Whether pace_fit() can have another answer than FITS_UNWATCHED. */
bool pace_is_watched(const struct core *core, const struct job *job);
/* For a job in its fallback pool. */
struct fit pace_fit(const struct core *core, const struct job *job);
/* Whether a job at home must not leave, because it could then no longer finish within its limit. */
bool pace_keeps_home(const struct core *core, const struct job *job);
/* Whether the job is sure to need all of its steps. A program may stop before its total. */
bool pace_has_known_end(const struct job *job);

/* The pace of a program's current attempt, or NULL. The result is `storage`, or belongs to
 * the job. */
Wafer__PaceState *pace_of_attempt(const struct core *core, const struct job *job,
                                  Wafer__PaceState *storage);
/* Keep that pace in `used`, which may then borrow `storage`. */
void pace_close_attempt(const struct core *core, const struct job *job, Wafer__PaceState *storage,
                        Wafer__UsedState *used);

#endif
