/* quota_moves — whether a job's quotas allow it another pool, class or time limit.
 *
 * A job keeps its terms in the scopes that it already has. It must meet the limits of each scope
 * that it "enters", which is one that selects it only after the change. */
#ifndef WAFERD_CORE_QUOTA_MOVES_H
#define WAFERD_CORE_QUOTA_MOVES_H

#include "core/usage/quotas.h"

/* Whether the job could ever run in `pool`, in that class and with so many systems. */
bool quotas_accept_as(const struct core *core, const struct job *job, const struct pool *pool,
                      struct job_class class, uint32_t systems);
/* As quotas_accept_as(), and the scopes that the job would enter must have room for it now. */
bool quotas_accept_now_as(const struct core *core, const struct job *job, const struct pool *pool,
                          struct job_class class, uint32_t systems);
/* The same two in the class that the job would get there. */
bool quotas_accept(const struct core *core, const struct job *job, const struct pool *pool,
                   uint32_t systems);
bool quotas_accept_now(const struct core *core, const struct job *job, const struct pool *pool,
                       uint32_t systems);
/* The most systems, up to `systems`, that no limit on one job or on running jobs rejects. */
uint32_t quotas_most_systems(const struct job *job, const struct pool *pool, uint32_t systems);

/* New terms for a running job. */
struct running_change {
    const struct job *job;
    bool whole_array; /* all running tasks of its array change together */
    struct job_class class;
    int64_t limit_us; /* as job_quota_limit_us() */
};

/* Why the quotas have no room for the change now, or NULL. The caller frees. */
char *quotas_change_refusal(const struct core *core, const struct running_change *change);

#endif
