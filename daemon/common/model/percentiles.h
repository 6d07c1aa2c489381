/* percentiles — the median and the 99th percentile of latencies, by nearest rank. */
#ifndef WAFERD_MODEL_PERCENTILES_H
#define WAFERD_MODEL_PERCENTILES_H

#include <stdlib.h>

#include "model/message.h"
#include "service.pb-c.h"

static inline int percentiles_order(const void *a, const void *b)
{
    double left = *(const double *)a, right = *(const double *)b;

    return (left > right) - (left < right);
}

/* Sorts `values`. NULL if there are none. */
static inline Wafer__Percentiles *percentiles_new(double *values, size_t count)
{
    if (!count)
        return NULL;
    Wafer__Percentiles *result = message_create(&wafer__percentiles__descriptor);
    qsort(values, count, sizeof(*values), percentiles_order);
    result->p50 = values[(count - 1) / 2];
    result->p99 = values[(count * 99 - 1) / 100];
    return result;
}

/* A request that waited this long in the gateway found all slots busy. Less may be scheduling. */
enum { QUEUED_MS = 20 };

#endif
