/* sharing — jobs that request a fraction of a GPU.
 *
 * Such a job is a "sharer". The scheduler plans it as if it needed one whole system. Sharers of one
 * user may hold the same system while their fractions sum to at most 1. `system->job` is then the
 * one that is expected to end last, so code that asks whether or until when a system is busy needs
 * no other. Code that acts on every job of a system uses system_foreach_job().
 *
 * A sharer joins a used GPU when it is first in its queue, or when the scheduler would give it a
 * free GPU of the same host. One that waits for a quota joins when no earlier job waits in its
 * queue or for that quota. So a sharer never delays a job that is ahead of it. */
#ifndef WAFERD_CORE_SHARING_H
#define WAFERD_CORE_SHARING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "model/limits.h"

struct core;
struct host;
struct job;
struct pool;
struct quota;
struct system;

/* Whether each system of the pool is one GPU of an agent. */
bool sharing_is_possible(const struct pool *pool);
/* The job's fraction in that pool, in millionths. 0: it takes whole systems there. */
int64_t sharing_fraction_micro(const struct pool *pool, const struct job *job);
int64_t sharing_used_micro(const struct system *system);

/* For changes.c, as the next. Whether a record may give the system to the job. */
bool sharing_admits(const struct system *system, const struct job *job);
/* The job holds the system from now on, or no longer. */
void sharing_follow(struct system *system, struct job *job, bool holds);

/* Copy the system's jobs to `ret`, followed by NULL, and return `ret`. */
struct job **system_jobs(const struct system *system, struct job *ret[static LIMIT_SHARERS + 1]);
/* The body may end the job `each`. */
#define system_foreach_job(system, each)                                                           \
    for (struct job * each##_all[LIMIT_SHARERS + 1],                                               \
         **each##_next = system_jobs(system, each##_all), *(each);                                 \
         ((each) = *each##_next++);)

/* Copy the other jobs on the job's GPU that count against `quota` to `ret`. Returns their number.
 */
size_t sharing_quota_mates(const struct core *core, const struct job *job,
                           const struct quota *quota, struct job *ret[static LIMIT_SHARERS]);

/* The fullest used GPU of the host that has room for the pending job, or NULL. */
struct system *sharing_find(const struct core *core, const struct job *job,
                            const struct host *host);
/* The same on any host that also has the CPUs and memory, if no job waits ahead of this one. */
struct system *sharing_find_for_first(struct pool *pool, const struct job *job);
/* Start the first jobs of the queue and of each quota while they fit on used GPUs. */
void sharing_start(struct core *core, struct pool *pool);

#endif
