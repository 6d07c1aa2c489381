/* latest — the latest value of each metric that a program has reported. */
#ifndef WAFERD_EXEC_OUTPUT_LATEST_H
#define WAFERD_EXEC_OUTPUT_LATEST_H

#include "model/limits.h"
#include "value.pb-c.h"

/* Starts zeroed. It points into itself, so it must not be copied. */
struct latest {
    Wafer__Metrics message;
    Wafer__KeyValue *pointers[LIMIT_METRICS];
    struct latest_metric {
        Wafer__KeyValue pair;
        char name[LIMIT_METRIC_BYTES + 1], value[LIMIT_METRIC_BYTES + 1];
    } items[LIMIT_METRICS];
};

/* A new name beyond LIMIT_METRICS is ignored. The last two places are kept for the losses. */
void latest_set(struct latest *latest, const char *name, double value);
/* Read the NAME=NUMBER words of a status line, except step, total and the losses. */
void latest_read(struct latest *latest, const char *words);
/* NULL if there is no metric. The result is borrowed. */
Wafer__Metrics *latest_message(const struct latest *latest);

#endif
