/* places — the systems of a pool as lanes: by host, by group, by the windows of reservations, and
 * by who is named by jobs that wait. */
#ifndef WAFERD_CORE_PLACES_H
#define WAFERD_CORE_PLACES_H

#include "scheduler/lanes.h"

struct core;
struct host;
struct job;
struct pool;

/* Whether the pool is planned in lanes whatever its pending jobs request. */
bool places_need_lanes(const struct pool *pool);
/* It is new, or its groups or reservations have changed: from now on it is planned in lanes whoever
 * waits, or only for jobs that name systems. */
void places_change(struct pool *pool);

/* Assumed end times of the jobs that hold or claim systems. */
struct place_ends {
    int64_t (*of)(const void *userdata, const struct job *job);
    const void *userdata;
};
/* Add the pool's lanes to `lanes`. Without `ends`, jobs end as the scheduler expects. */
void places_fill(struct pool *pool, const struct place_ends *ends, struct lanes *lanes);

/* Whether the pending job can have the host's CPUs and memory from now on, without delaying the
 * turn of another pool. `ends` may be NULL. */
bool places_host_has_room(const struct pool *pool, const struct host *host, const struct job *job,
                          const struct place_ends *ends);

/* Whether the host is known to lack idle CPUs or memory for the pending job. This takes no walk of
 * its systems, so it is false if the host has changed since the pool's last places_fill(). */
bool places_host_is_full(const struct pool *pool, const struct host *host, const struct job *job);

/* As they are now; lists ask for each of their jobs. */
const struct lanes *places_now(const struct core *core, struct pool *pool);

#endif
