/* promises — whether a decision made outside the scheduler's pass would delay a reserved start.
 *
 * A pending job has a reserved start if it is first in its queue or, under conservative backfill,
 * among the first `depth`. A job that a quota has admitted also reserves its share of that quota
 * from its planned start on; without a planned start it reserves nothing.
 *
 * These functions change no job. */
#ifndef WAFERD_CORE_PROMISES_H
#define WAFERD_CORE_PROMISES_H

#include <stdbool.h>
#include <stdint.h>

struct core;
struct job;
struct system;

/* Whether the pending job can run on `systems` from `start_us` to its time limit without delaying
 * a job ahead of it in its pool. Jobs marked `is_victim` count as gone. */
bool promises_allow_place(const struct core *core, const struct job *job,
                          struct system *const *systems, int64_t start_us);

/* The same for the jobs ahead of it in its quotas. Uses the step's forecast unless the job has a
 * claim, so the caller must forget that after each change. */
bool promises_allow_loan(const struct core *core, const struct job *job, int64_t start_us);

/* Whether a start of `job` must respect all that a start of `other` must, and takes at least as
 * much of each quota. Both are parked with a quota. */
bool promises_bind_at_least(const struct core *core, const struct job *job,
                            const struct job *other);

/* A new time limit and deadline for a running job. */
struct extension {
    const struct job *job;
    bool whole_array;    /* the other running tasks of its array get them too */
    int64_t limit_us;    /* 0: none */
    int64_t deadline_us; /* INT64_MAX: none */
};

/* What the extension would break, and the longest limit that fits, as a message that the caller
 * frees. NULL if it delays no reserved start and respects all reservation windows. */
char *promises_broken_by(const struct core *core, const struct extension *extension);

#endif
