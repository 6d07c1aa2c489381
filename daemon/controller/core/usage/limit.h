/* limit — a bound on one resource, by one measure.
 *
 * A limit applies to a scope, which quota_rules.h selects.
 *
 * Units  An amount is a count, MiB of memory, or millionths of the currency for an hour. Time and
 *        grace are microseconds, and storage is bytes.
 *        MEASURE_USED has amounts times microseconds, with memory in GiB. The two measures of hours
 *        have millionths of such an hour. Cost is millionths of the currency in all three. */
#ifndef WAFERD_CORE_LIMIT_H
#define WAFERD_CORE_LIMIT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/diag.h"

/* Both orders are those in which a job's obstacles are reported. */
enum measure {
    MEASURE_STORED,     /* checkpoints, logs and snapshots */
    MEASURE_USED,       /* past resource-hours */
    MEASURE_HELD,       /* running jobs */
    MEASURE_HELD_HOURS, /* their demand times their whole time limit */
    MEASURE_EACH,       /* one job */
    MEASURE_EACH_HOURS, /* its demand times its time limit */
    MEASURE_ACTIVE,     /* pending, held and running jobs */
    MEASURE_WAITING,    /* pending and held jobs */
    MEASURES,
};

enum resource {
    RESOURCE_COST,
    RESOURCE_SYSTEMS,
    RESOURCE_NODES,
    RESOURCE_GPUS,
    RESOURCE_CPUS,
    RESOURCE_MEMORY,
    RESOURCE_JOBS,
    RESOURCES,                 /* of a demand */
    RESOURCE_TIME = RESOURCES, /* these four only with MEASURE_EACH */
    RESOURCE_GRACE,
    RESOURCE_PRIORITY,
    RESOURCE_TASKS,
    RESOURCE_STORAGE, /* only with MEASURE_STORED */
    RESOURCE_KINDS,
};

#define NO_LIMIT INT64_MAX

/* The UTC days that MEASURE_USED counts. */
struct period {
    uint32_t days;    /* the most, including today */
    uint32_t months;  /* between renewals; 0: there is at most one, at `since_us` */
    int64_t since_us; /* the start of a day on which usage returns to 0; 0: none */
};

struct limit {
    enum measure measure;
    enum resource resource;
    int64_t least, most; /* the highest priority is the least number */
    int64_t warn;        /* only with MEASURE_USED */
    struct period period;
};

/* The limit that allows anything. */
static inline struct limit limit_open(enum measure measure, enum resource resource)
{
    return (struct limit){
        .measure = measure, .resource = resource, .most = NO_LIMIT, .warn = NO_LIMIT
    };
}

/* Whether a job that exceeds the limit is pending. The other limits reject it. */
static inline bool limit_delays(const struct limit *limit)
{
    return limit->measure <= MEASURE_HELD_HOURS;
}

/* Whether the limit is on the past, so that meters.h reads it. */
static inline bool limit_is_metered(const struct limit *limit)
{
    return limit->measure <= MEASURE_USED;
}

static inline bool limit_is_on_one_job(const struct limit *limit)
{
    return limit->measure == MEASURE_EACH || limit->measure == MEASURE_EACH_HOURS;
}

static inline bool limit_is(const struct limit *limit, enum measure measure, enum resource resource)
{
    return limit->measure == measure && limit->resource == resource;
}

/* Whether a GPU that several jobs share counts once. */
static inline bool limit_counts_devices(const struct limit *limit)
{
    return limit_is(limit, MEASURE_HELD, RESOURCE_SYSTEMS) ||
           limit_is(limit, MEASURE_HELD, RESOURCE_GPUS);
}

/* The keys of scheduling.yaml. */
const char *measure_key(enum measure measure);
const char *resource_key(enum resource resource);

/* Read an amount as scheduling.yaml has it. Money must be in `currency`, unless that is NULL.
 * -EINVAL or -ERANGE */
int limit_parse(const struct limit *limit, const char *text, const char *currency, int64_t *ret,
                struct diag *diag);
/* The amount in millionths of a count, an hour, a GiB, a second or the currency. */
int64_t limit_micro(const struct limit *limit, int64_t amount);

struct limit_text {
    char text[48];
};
/* "3072", "16G", "7.90" or "2h" */
struct limit_text limit_amount_text(const struct limit *limit, int64_t amount);
/* What follows an amount: "CPUs", "of memory", "GPU-hours" or "EUR per hour". */
struct limit_text limit_unit_text(const struct limit *limit, const char *currency);
/* What follows "the maximum": "number of CPUs", "memory" or "time limit". */
struct limit_text limit_quantity_text(const struct limit *limit, const char *currency);

/* The start of the first day that counts at `us`. */
int64_t period_begin_us(const struct period *period, int64_t us);
/* When usage next returns to 0 after `us`; 0: never. */
int64_t period_renewal_us(const struct period *period, int64_t us);
/* Whether usage counts from a date at `us`, and not from the start of a sliding window. */
bool period_has_date(const struct period *period, int64_t us);
/* Whether no day leaves the period between renewals. */
bool period_is_allocation(const struct period *period);
/* "2026-10-01". The caller frees it. */
char *period_date_text(int64_t day_us);

#endif
