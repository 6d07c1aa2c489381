/* sharing — jobs that request a fraction of a GPU.
 *
 * Such a job is a "sharer". The scheduler plans it as if it needed one whole system. Sharers of one
 * user may hold the same system while their fractions sum to at most 1. `system->job` is then the
 * one that is expected to end last, so code that asks whether or until when a system is busy needs
 * no other. Code that acts on every job of a system uses system_foreach_job().
 *
 * A sharer joins a used GPU when it is first in its queue, or when the scheduler would give it a
 * free GPU of the same host. One that waits for a quota joins when no earlier job waits in its
 * queue or for that quota. So a sharer never delays a job that is ahead of it.
 *
 * Fractions say nothing certain about memory, so two more rules close a used GPU:
 *   - The agent refuses a sharer if its fraction of the memory is not free. The GPU then admits
 * only what the agent's samples leave room for, until a sharer leaves.
 *   - If a sharer runs out of memory, the GPU admits none until another leaves. The tasks of its
 *     array then only replace each other there. The failed job is requeued once, to run alone. */
#ifndef WAFERD_CORE_SHARING_H
#define WAFERD_CORE_SHARING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "model/limits.h"
#include "record.pb-c.h"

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
/* Whether the job has a fraction, but gets a GPU to itself because it has run out of memory. */
bool sharing_runs_alone(const struct job *job);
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

/* Copy the other jobs on the job's GPU that count against `quota` to `ret`. Returns their number,
 * which is 0 unless the quota counts systems or GPUs in use. */
size_t sharing_quota_mates(const struct core *core, const struct job *job,
                           const struct quota *quota, struct job *ret[static LIMIT_SHARERS]);

/* The fullest used GPU of the host that has room for the pending job, or NULL. */
struct system *sharing_find(const struct core *core, const struct job *job,
                            const struct host *host);
/* The same on any host that also has the CPUs and memory, if no job waits ahead of this one. */
struct system *sharing_find_for_first(struct pool *pool, const struct job *job);
/* Whether no job can join those on the GPU until one of them ends. */
bool sharing_is_closed(const struct system *system);
/* A used GPU that the pending job's fraction fits on, but that is closed to it; or NULL. */
const struct system *sharing_find_without_memory(const struct core *core, const struct job *job);
/* Call before the end of an attempt is recorded. `was_refused` means that the agent found no room.
 * Returns true if the job ran out of memory on a GPU that it has shared. */
bool sharing_on_end(struct core *core, const struct job *job, bool was_refused,
                    const Wafer__ProgramExit *exit);

/* Begin a walk over the queue with the next function. */
void sharing_reset_claims(const struct core *core);
/* Whether the job can join the GPU that an urgent sharer has claimed, and so needs no victim. Call
 * it once for each job, in queue order: it deducts the job's fraction from that claim. */
bool sharing_awaits_claim(const struct core *core, const struct job *job);

/* Start the first jobs of the queue and of each quota while they fit on used GPUs. */
void sharing_start(struct core *core, struct pool *pool);

#endif
