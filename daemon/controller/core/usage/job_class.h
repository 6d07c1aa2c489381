/* job_class — the priority and the QOS of a job, and the other defaults that quotas give it.
 *
 * A job that names a priority or a QOS keeps it. Any other job gets the defaults of the pool that
 * it is in. A record stores the result, so that a later policy does not change an active job. */
#ifndef WAFERD_CORE_JOB_CLASS_H
#define WAFERD_CORE_JOB_CLASS_H

#include "core/usage/quota_scopes.h"
#include "record.pb-c.h"

struct spec;

/* A job as a request would make it. */
struct class_request {
    const struct job *previous; /* the active job that changes or moves, or NULL */
    uid_t uid;
    const Wafer__JobSpec *spec;
    const struct pool *pool;     /* may be NULL */
    const Wafer__JobSpec *sized; /* `spec` with its size in that pool */
    uint32_t systems;
    int64_t limit_us; /* as quota_limit_us(); 0: not known yet, or a replica */
};

/* The QOS is borrowed from the core or from `previous`. */
struct job_class class_choose(const struct core *core, const struct class_request *request);
/* The class of an active job, and that which it would have in `pool`. */
struct job_class job_class(const struct core *core, const struct job *job);
struct job_class job_class_in(const struct core *core, const struct job *job,
                              const struct pool *pool);
bool job_class_is_equal(struct job_class a, struct job_class b);
/* JobState.job_class for a job with this next state and spec. It may be NULL. The caller frees. */
Wafer__JobClass *job_class_state(const struct core *core, const Wafer__JobState *next,
                                 struct spec *spec);

/* The site's QOS that the spec names, whether or not it exists; or NULL. The --qos of a script for
 * a Slurm pool is Slurm's. */
const char *spec_qos(const struct core *core, const Wafer__JobSpec *spec);

/* The defaults for a job of this class. */
struct quota_defaults quotas_defaults(const struct core *core, const struct quota_party *party);
/* The time limit of a job that names none, at most what its fallback pool allows; 0: none. */
int64_t quotas_default_limit_us(const struct core *core, const struct class_request *request);

#endif
