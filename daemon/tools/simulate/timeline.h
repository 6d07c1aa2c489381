/* timeline — the attempts and outages of one seed, from the core's records. Times are seconds since
 * the start. */
#ifndef WAFERD_SIMULATE_TIMELINE_H
#define WAFERD_SIMULATE_TIMELINE_H

#include "simulate/alternative.h"

struct timeline_system {
    char *name;
    size_t pool;
    unsigned row;         /* in its pool, from 0 */
    int64_t down_since_s; /* -1: it can run jobs */
};

struct timeline_attempt {
    Wafer__Simulation__Attempt *view;
    uint32_t *systems; /* view->system_count indices into `systems`, in ascending order */
    size_t previous;   /* the index of the job's previous attempt plus 1, or 0 */
    size_t file;
    bool is_home; /* it is in the pool that the job was submitted to */
};

struct timeline_outage {
    uint32_t system;
    int64_t start_s, end_s;
};

struct timeline_wait { /* at least one job waits for systems */
    int64_t start_s, end_s;
};

struct timeline {                    /* zeroed: empty */
    struct timeline_system *systems; /* by the core's number */
    size_t system_count, system_capacity;
    unsigned rows[OPTIONS_POOLS_MAX];
    struct timeline_attempt *attempts; /* by start */
    size_t attempt_count, attempt_capacity;
    struct timeline_outage *outages;
    size_t outage_count, outage_capacity;
    struct timeline_wait *waits; /* after timeline_close(), in order and without overlaps */
    size_t wait_count, wait_capacity;
    uint64_t seed;
    int64_t start_us; /* set it before the first record */
    int64_t end_s;
};

void timeline_on_system(struct timeline *timeline, const struct alternative *alternative,
                        const Wafer__Record *record);
/* `*latest` is the index of the job's latest attempt plus 1, and starts as 0. */
void timeline_on_job(struct timeline *timeline, const struct alternative *alternative, size_t file,
                     size_t *latest, const Wafer__Record *record);
/* Waits of less than a minute are ignored. */
void timeline_add_wait(struct timeline *timeline, int64_t since_us, int64_t until_us);
/* End the attempts and outages that are still open. */
void timeline_close(struct timeline *timeline, int64_t now_us);
void timeline_done(struct timeline *timeline);

#endif
