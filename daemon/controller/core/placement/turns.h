/* turns — keeps the pools of one host from starving each other of its CPUs and memory.
 *
 * Each pool plans on its own. Without turns, a stream of small CPU jobs would never leave enough
 * memory for a GPU job. So the first pending job of each pool has a turn: the earliest time and
 * host at which it fits, given the time limits of the running jobs and the turns before it. The
 * other pools plan around that. Turns are ordered by priority, and then by how long each job has
 * been first in its pool.
 *
 * Turns are not durable. */
#ifndef WAFERD_CORE_TURNS_H
#define WAFERD_CORE_TURNS_H

#include "scheduler/lanes.h"

struct core;
struct host;
struct pool;

struct turn {
    uint64_t job;     /* 0: the pool has no first job that needs a turn */
    int64_t since_us; /* when it became the first */
    uint16_t priority;
    bool has_limit;
    const struct host *host; /* NULL: the turn is not planned */
    int64_t from_us, until_us;
    int64_t shared[LANE_SHARED];
};

/* Plan all turns again. It runs before a pool's scheduling pass. */
void turns_plan(struct core *core);
/* Plan the turns for a job that is only imagined. Returns the previous ones for turns_restore(),
 * which frees them. */
struct turn *turns_imagine(struct core *core);
void turns_restore(struct core *core, struct turn *before);
/* Reserve the turns that the other pools have on `host` in the lanes of `pool`. */
void turns_reserve(const struct pool *pool, const struct host *host, struct lane_group *group);
/* The pool with the earliest turn that `pool` must respect on `host`, or on any host if that is
 * NULL. NULL if there is none. */
const struct pool *turns_rival(const struct pool *pool, const struct host *host);

#endif
