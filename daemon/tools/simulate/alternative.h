/* alternative — one site and its jobs, which every seed runs. It is one row of the result. */
#ifndef WAFERD_SIMULATE_ALTERNATIVE_H
#define WAFERD_SIMULATE_ALTERNATIVE_H

#include "config/settings.h"
#include "engine/agent.h"
#include "simulate/flags.h"
#include "simulate/trace_input.h"
#include "simulation.pb-c.h"

struct alternative {
    char *label;
    const char *policies, *fallback; /* its items of those flags, or NULL */
    const struct trace_input *trace; /* the study's, or NULL */
    struct strings sets;             /* its KEY=VALUE of each --vary */
    struct strings platform_sets;    /* KEY=VALUE for the platforms of the jobs' own pools */
    struct strings warnings;
    struct settings *settings;
    /* The pools that a job names, as its queue or its fallback. The others have no systems. */
    size_t pool_count;
    struct agent_pool pools[OPTIONS_POOLS_MAX];
    struct {
        struct core_pool *terms; /* in `settings` */
        struct chance chance;
        char prefix[LIMIT_NAME_BYTES + 2];
        char spelling[LIMIT_NAME_BYTES + 1]; /* of its platform in --pool, such as h100 */
        bool is_home;                        /* a job is submitted to it */
        bool is_recorded;                    /* a job of the trace is */
        uint32_t node_gpus;                  /* of a node that was divided for the trace, or 0 */
    } details[OPTIONS_POOLS_MAX];
    Wafer__JobSpec **specs; /* of each job file */
    size_t spec_count;
    Wafer__JobSpec *recorded; /* what the jobs of the trace have in common, or NULL */
};

/* Complete an alternative that has its policies, fallback, trace and sets. `sizes` are the pools of
 * the command line. Returns 0, or an exit code with lines in `errors`. */
int alternative_read(struct alternative *alternative, const Wafer__SimulationRequest *request,
                     const struct options_pool *sizes, size_t size_count, struct buffer *errors);
void alternative_done(struct alternative *alternative);

/* The pool that the job is submitted to. */
const char *alternative_queue(const struct alternative *alternative, const Wafer__JobSpec *spec);
/* Whether `name`, as in --price, is the name or the platform of pool `i`. */
bool alternative_pool_is(const struct alternative *alternative, size_t i, const char *name);
/* The index in `pools`, or `pool_count`. */
size_t alternative_find_pool(const struct alternative *alternative, const char *name);

/* Append a line to `errors`, and return `exit`. */
int simulate_fail(struct buffer *errors, int exit, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
