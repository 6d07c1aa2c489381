/* demand — what a job takes of each resource, for quotas and prices.
 *
 * Only requests count. A task has at least one CPU. An exclusive script takes all CPUs of its
 * nodes, and --mem=0 takes all their memory. An attempt keeps the demand that it was granted. */
#ifndef WAFERD_CORE_DEMAND_H
#define WAFERD_CORE_DEMAND_H

#include "core/usage/quota_rules.h"
#include "record.pb-c.h"

struct core;

struct job;
struct pool;
struct system;

struct demand {
    int64_t of[RESOURCES];
    int64_t weight_micro; /* what each of its systems and GPUs counts as in hours */
};

/* What one host has for a pool. 0: not known. */
struct host_size {
    int64_t systems, cpus, memory_mib;
};

/* The last demand that was worked out for a spec. */
struct known_demand {
    const struct pool *pool;
    struct host_size host;
    int64_t factor_micro;
    struct demand demand;
};

/* The most of each that a host of the pool has now. */
struct host_size pool_largest_host(const struct pool *pool);

/* The demand on the pool's largest host. `pool` may be NULL, and `spec` has its size there. */
struct demand demand_of_spec(const struct pool *pool, const Wafer__JobSpec *spec, uint32_t systems,
                             int64_t factor_micro);
/* The demand of an active job with so many systems. */
struct demand demand_of_job(const struct job *job, uint32_t systems);
/* The same in another pool or class. */
struct demand demand_of_class(const struct job *job, const struct pool *pool,
                              struct job_class class, uint32_t systems);
/* The fewest systems that quotas must allow the job in the pool named `queue`. */
uint32_t demand_systems_in(const struct job *job, const char *queue);
/* Record the demand and price of an attempt that gets `count` systems. */
void demand_grant(const struct core *core, const struct job *job, const struct system *first,
                  uint32_t count, Wafer__UsedState *used);

/* What the demand adds to MEASURE_USED in `span_us`. Saturates. */
int64_t demand_use(const struct demand *demand, enum resource resource, int64_t span_us);
/* What a job with this demand and time limit counts as in `limit`. A time limit of 0 counts no
 * hours, and one of NO_LIMIT gives NO_LIMIT. */
int64_t demand_amount(const struct demand *demand, const struct limit *limit, int64_t limit_us);

#endif
