/* overtaking — starts that the scheduler's pass cannot make.
 *
 * The pass gives free systems to the jobs that their quotas have admitted. Two kinds of pending job
 * get a further try, in priority order: those that may displace others (preemption.h), and those
 * parked with a quota that has room now (quotas.h). Neither may delay a job ahead (promises.h). */
#ifndef WAFERD_CORE_OVERTAKING_H
#define WAFERD_CORE_OVERTAKING_H

#include <stdbool.h>
#include <stdint.h>

struct core;
struct pool;

/* Start the first such job of the pool, or lay its claim. False if there is none.
 *
 * Call it before the scheduler's pass, so that free systems do not go to lower priorities first,
 * and again afterwards. Before the pass it skips queued jobs that fit on free systems. */
bool overtake_one(struct core *core, struct pool *pool, bool has_passed);
/* When the pool needs a pass because its last one came during a pause of borrowing, or INT64_MAX.
 */
int64_t overtaking_next_us(const struct pool *pool);

#endif
