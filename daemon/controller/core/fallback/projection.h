/* projection — the fallback triggers DEADLINE and BUDGET.
 *
 * A running job is projected from the remaining time that its agent reports. It moves when the
 * projection has missed its deadline or budget for `fallback.after`. A pending job gets a second
 * place (fallback/waiters.h) shortly before its latest possible start, or when its queue's budget
 * is spent.
 *
 * The fallback pool must have free systems, and the move must help: by the performance model for a
 * workload, and for a program by the price. These triggers fire once in a job's life. */
#ifndef WAFERD_CORE_FALLBACK_PROJECTION_H
#define WAFERD_CORE_FALLBACK_PROJECTION_H

#include "core/state/state.h"
#include "plan/total.h"

/* When to call projection_due(); INT64_MAX: never. */
int64_t projection_next_us(const struct core *core, const struct job *job);

/* Returns whether the job was moved, held, or told to stop for the move. */
bool projection_due(struct core *core, struct job *job);
/* Move a pending job, or hold one with `ask`. Returns false if no trigger applies. */
bool projection_move(struct core *core, struct job *job);

/* The pool that the current attempt was stopped for, or NULL. */
const struct pool *projection_destination(const struct core *core, const struct job *job);

/* The modelled time of the job's remaining steps on so many systems, with start-up. The job must
 * have a workload, and the pool a platform file. */
struct total_time projection_rest(const struct core *core, const struct job *job,
                                  const struct pool *pool, uint32_t systems);

#endif
