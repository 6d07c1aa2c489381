/* waiters — the jobs that wait for two pools, and their part in a scheduling pass.
 *
 * fallback/two_pools.h has the rules. Nothing here is durable. Each *waiter* is in one collection:
 *
 *   fresh     Pending in its fallback pool. It is judged after that pool's next pass.
 *   away      It could not return then. It is judged again after a change of a system or a pool.
 *   delayed   It has a second place at home, which each pass reviews.
 *   alarms    At home, and not yet due for a second place.
 *   line      At home and due, in queue order. Each fallback pool has a line.
 *   watched   From the front of that line. It has a second place, which each pass reviews.
 *
 * The cost of a pass therefore does not grow with the number of pending jobs. */
#ifndef WAFERD_CORE_FALLBACK_WAITERS_H
#define WAFERD_CORE_FALLBACK_WAITERS_H

#include "core/fallback/second_place.h"

struct waiters *waiters_new(size_t pool_count);
struct waiters *waiters_free(struct waiters *waiters); /* after all jobs; always NULL */

/* The job has entered or left its queue. */
void waiters_note(struct core *core, struct job *job);
/* The job has been recalled, or is no longer. */
void waiters_change_role(struct core *core, struct job *job);
/* Whether the pending job is due to move for DEADLINE or BUDGET. */
void waiters_set_projected(struct core *core, struct job *job, bool is_projected);
/* The job is about to change; it has changed; it is about to leave memory. The first two carry the
 * claim of a job that stops for its return, and give it to the job when its attempt has ended. */
void waiters_detach(struct core *core, const struct job *job);
void waiters_attach(struct core *core, struct job *job);
void waiters_forget(struct core *core, const struct job *job);
/* A system or a pool has changed. */
void waiters_wake(struct core *core);
/* Free all second places, and judge all waiters again in the next pass. */
void waiters_reset(struct core *core);

/* The parts of schedule_pass(), in order. The third and the fourth run for each pool. */
void waiters_return_woken(struct core *core);
void waiters_review(struct core *core);
void waiters_start(struct core *core);
void waiters_withdraw_first(struct core *core, struct pool *pool);
void waiters_return_fresh(struct core *core);
/* When a pass is due although nothing happens, or INT64_MAX. */
int64_t waiters_next_us(const struct core *core);

/* Each record of a job frees its second place. These two carry the claim across a withdrawal. */
struct claimed {
    uint32_t count; /* 0: there was no claim */
    struct system *systems[LIMIT_SYSTEMS];
};
void waiters_take_claim(struct core *core, const struct job *job, struct claimed *ret);
void waiters_return(struct core *core, uint64_t id, const struct claimed *claimed);

/* The other pool that the job waits for, or NULL. */
const struct pool *waiters_second_pool(const struct core *core, const struct job *job);
/* The job's second place, or NULL. It need not be in the queue. */
struct second_place *waiters_place_of(const struct core *core, uint64_t id);

#endif
