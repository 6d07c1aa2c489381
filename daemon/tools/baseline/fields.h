/* fields — the values of an imported run, and the columns, metrics or parameters that hold them. */
#ifndef WAFERD_BASELINE_FIELDS_H
#define WAFERD_BASELINE_FIELDS_H

#include <stdbool.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "pilot.pb-c.h"

enum baseline_field {
    FIELD_RUN,
    FIELD_STATUS,
    FIELD_STEP, /* this and the next three are only read from CSV files, by sheet.c */
    FIELD_START,
    FIELD_END,
    FIELD_CLOCK,
    FIELD_DATASET,
    FIELD_DRILL,
    FIELD_CURRENCY,
    FIELD_QUALITY, /* this and the following are numbers */
    FIELD_DURATION,
    FIELD_TIME_TO_TARGET,
    FIELD_THROUGHPUT,
    FIELD_LATENCY,
    FIELD_MEMORY,
    FIELD_ERROR_RATE,
    FIELD_COST,
    FIELD_SYSTEMS,
    FIELD_STEPS,
    FIELD_BATCH,
    FIELD_STEPS_TO_TARGET,
    FIELD_RESTARTS,
    FIELD_RECOVERY,
    FIELDS,
};

enum { UNIX_TIME_MIN_S = 1000000000 }; /* in 2001; as a duration, it would be 31 years */

struct import {
    const char *currency, *metric; /* of the pilot */
    double target;
    int sign;                   /* as pilot_quality_sign() */
    const char *mapped[FIELDS]; /* from --map, or NULL */
};

/* Apply one FIELD=NAME, which must outlive `import`. -EINVAL */
int fields_map(struct import *import, const char *assignment, struct diag *diag);
/* How well `name` fits the field, ignoring case and punctuation. Higher is better; 0: not at all.
 */
unsigned fields_rank(const struct import *import, enum baseline_field field, const char *name);
/* Set a field from trimmed text with the decimal mark `mark`. "" and "n/a" leave it unset. -EINVAL
 */
int fields_set(const struct import *import, enum baseline_field field, const char *text, char mark,
               Wafer__BaselineRun *run, struct diag *diag);
/* Whether a run with this status has not ended, and must be left out. */
bool fields_is_unfinished(const char *status);
bool fields_meets_target(const struct import *import, double quality);

Wafer__Baseline *baseline_new(const char *source);
void baseline_free(Wafer__Baseline *baseline);
OWNED_DEFINE(baseline_free, Wafer__Baseline *);
/* Append an empty run. NULL: there are too many. */
Wafer__BaselineRun *baseline_add_run(Wafer__Baseline *baseline, struct diag *diag);
void baseline_add_ignored(Wafer__Baseline *baseline, const char *what, const char *name);

#endif
