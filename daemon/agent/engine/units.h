/* units — the simulated systems of one host. */
#ifndef WAFERD_ENGINE_UNITS_H
#define WAFERD_ENGINE_UNITS_H

#include <stdbool.h>

#include "base/map.h"
#include "base/random.h"
#include "base/timers.h"
#include "engine/agent.h"
#include "engine/chance.h"
#include "model/fault.h"

struct unit_fault {
    int64_t value_micro; /* 0: it has none of this kind */
    int64_t end_us;      /* INT64_MAX: when it is healed */
};

/* What its own part of each step takes a system, beside what it should: not of those that only wait
 * for a slow one. Steps are timed over windows, and the newest ones judged together, so that one
 * outlier is none. */
#define TIMING_WINDOWS 5

struct unit_timing {
    int64_t pace_micro; /* of the steps that are under way */
    int64_t sum_micro;  /* of those in the window */
    uint32_t permille[TIMING_WINDOWS];
};

struct unit {
    struct timer change; /* when a fault begins, ends or changes */
    const Wafer__Platform *platform;
    char *name, *pool;
    unsigned group; /* its number on the host; 0: none */
    unsigned pool_order, pool_index, pool_count;
    struct unit_fault faults[FAULT_KINDS];
    int64_t flap_us;             /* FLAP: when it is the other way again */
    bool flap_down;              /* and which way it is */
    bool off;                    /* switched off, for what would not stop */
    struct random random;        /* of its flapping */
    struct chance_stream coming; /* what comes by itself */
    struct unit_timing timing;
    uint32_t slow_permille; /* by its timing; 0: steps take it as long as they should */
    bool down, changed;     /* since the registration */
    int64_t since_us;       /* when it last did; 0: never */
    struct job *job;        /* whose run holds it, or NULL */
    unsigned sharer_count;  /* programs that have a fraction of it; `job` is NULL then */
};

struct units {
    struct unit *items;
    size_t count;
    struct agent_group *groups; /* of each number, from 1 */
    size_t group_count;
    struct map by_name;
    struct timers changes; /* when which one's faults change */
};

void units_init(struct units *units, const struct agent_pool *pools, size_t pool_count,
                uint64_t seed);
void units_done(struct units *units);
struct unit *units_find(const struct units *units, const char *name); /* or NULL */

/* The `offset`th after it in its pool, which is a ring. */
struct unit *unit_neighbour(struct unit *unit, unsigned offset);

/* What a health check finds; NULL: it is in order. */
const char *unit_wrong(const struct unit *unit);

/* Into a report. */
Wafer__HostedSystem *unit_hosted_system(const struct unit *unit);
void units_report_groups(const struct units *units, Wafer__Report *report);

#endif
