/* preemption — an urgent job that does not fit takes the systems of jobs that are less so.
 *
 * When a pass leaves the first job of a queue waiting, and the rules let its priority preempt, it
 * lays a claim (claims.h) to systems of one host: idle ones, those of jobs that are being stopped
 * anyway, and those of victims, which are told to save a checkpoint and wait again (PREEMPTED, no
 * failure of theirs). Of all choices that greedy search finds it takes the one that loses least
 * work, which is counted as the time since the newest checkpoint of a victim times its systems.
 *
 * Invariants
 *   - a victim is never of the same or a more urgent priority, and never stopped for the same job
 *     twice in a row
 *
 * Priorities are as in job_terms: 0 to 399, the lower the more urgent. */
#ifndef WAFERD_CORE_PREEMPTION_H
#define WAFERD_CORE_PREEMPTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct core;
struct job;
struct pool;
struct system;

/* Jobs with a priority up to `by` may stop those from `of` on; by < of. 0, 0: nobody is stopped. */
struct preempt_rules {
    uint32_t by, of;
};

/* Lay claims for those that are first in the queue. Before the scheduler's pass only until one
 * comes that it may start: what is free beside them would go to others, which would be stopped at
 * once. */
void preemption_claim(struct core *core, struct pool *pool, bool has_passed);

/* Whom a claim of this job, which waits, would stop: the caller's, or NULL. */
uint64_t *preemption_preview(const struct core *core, struct pool *pool, struct job *job,
                             size_t *ret_count);

#endif
