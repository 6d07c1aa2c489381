/* second_place — a job's entry in the queue of its other pool.
 *
 * A second place is a pending copy of the job, with the size, account and quotas that the job would
 * have in that pool. The scheduler ranks it like the job. At its turn it gets a claim instead of a
 * grant, and waiters.c then moves the job. It never preempts, shares a GPU or takes a spare.
 *
 * Invariants
 *   - it is not in core->jobs, in a wait list or in the journal, and no quota admits it
 *   - it is freed before its job or the quota rules change */
#ifndef WAFERD_CORE_FALLBACK_SECOND_PLACE_H
#define WAFERD_CORE_FALLBACK_SECOND_PLACE_H

#include "core/state/state.h"

struct second_place {
    struct job copy;
    struct job *job;
};

/* The job of a second place's copy. Any other job is its own original. */
static inline const struct job *job_original(const struct job *job)
{
    return job->is_second_place ? CONTAINER_OF(job, const struct second_place, copy)->job : job;
}

/* The result is not in the queue yet, so it can also answer questions about the job in `pool`. */
struct second_place *second_place_new(struct core *core, struct job *job, const struct pool *pool);
struct second_place *second_place_free(struct core *core, struct second_place *place);

/* Update the entry of a place without a claim. An outdated entry leaves the queue. */
void second_place_refresh(struct core *core, struct second_place *place);
void second_place_set_queued(struct core *core, struct job *copy, bool is_queued);
/* The scheduler has chosen this copy to start on `host`. */
void second_place_on_turn(struct core *core, struct job *copy, const struct host *host);

#endif
