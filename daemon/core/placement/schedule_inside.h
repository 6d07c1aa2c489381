/* schedule_inside — what the parts of schedule.h share. Private to these files. */
#ifndef WAFERD_CORE_SCHEDULE_INSIDE_H
#define WAFERD_CORE_SCHEDULE_INSIDE_H

#include "core/placement/schedule.h"
#include "core/state/state.h"

bool schedule_obstacle_holds(const struct core *core, const struct job *job,
                             const struct pool *pool, const struct supply *supply,
                             Wafer__Job__Reason reason);
/* The most systems of one host that the job could ever have. */
uint32_t schedule_most(const struct core *core, const struct job *job, const struct pool *pool,
                       const struct supply *supply);
/* -1: nothing. A job that has one lets those behind it pass. */
int schedule_obstacle(const struct core *core, const struct job *job, const struct pool *pool);
/* The same, but one that is over soon after an interruption does not count: such a job keeps its
 * place, and schedule_is_put_off(). */
int schedule_bar(const struct core *core, const struct job *job, const struct pool *pool);
/* How many systems the job gets: what it asks for; a restart may do with fewer when its pool has
 * had no more that work for a while, and who was moved to another pool when that has no more. */
uint32_t schedule_wants(const struct core *core, const struct job *job,
                        const struct supply *supply);
/* Systems of the host for a job that the pass starts there. */
void schedule_pick(const struct core *core, const struct job *job, const struct host *host,
                   struct system **ret);
/* `widest` as it is now; lists ask for it for each of their jobs. */
void schedule_look_widest(const struct core *core, struct pool *pool);

#endif
