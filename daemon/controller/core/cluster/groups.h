/* groups — systems of a host that are behind one switch, and what they share: MemoryX, and workers
 * that feed input.
 *
 * A host names its groups when it registers; they are numbered from 1, and called HOST.NUMBER. The
 * systems that are in none are group 0 here, which shares the host's CPUs and memory if the host
 * counts them (capacity.h). A job takes of each group in proportion to the systems that it has
 * there: lane_part().
 *
 * A fabric has no named groups. Each of its hosts is a group that shares nothing, and that users
 * do not see as one. The slots of a Slurm pool stay in group 0, because Slurm places them. */
#ifndef WAFERD_CORE_GROUPS_H
#define WAFERD_CORE_GROUPS_H

#include "base/list.h"
#include "record.pb-c.h"
#include "scheduler/lanes.h"
#include "view.pb-c.h"

struct core;
struct host;
struct job;
struct pool;
struct system;

/* Systems of one pool, in one host or group. */
struct supply {
    uint32_t known;    /* whatever their state */
    uint32_t healthy;  /* up and not drained */
    uint32_t free;     /* healthy, of no job, and kept for none */
    uint32_t expected; /* of a host: healthy, or just failed and perhaps back in a moment */
    /* For fabric.h. In the widest supply of a pool, the last two are sums over its hosts. */
    uint32_t lasting;      /* of a group: healthy, no spare, and not held by a service */
    uint32_t members;      /* of a fabric: its hosts that have systems of the pool */
    uint64_t lasting_hash; /* of a host: changes with the set of its lasting systems */
};

/* A group as places.c last described it for one pool. To walk all systems in each pass would take
 * too long where each CPU is one. */
struct group_lanes {
    struct lanes lanes;
    uint64_t version; /* of the group; 0: these lanes are not valid */
    bool answers;     /* its host did */
    size_t lane;      /* system->lane of the pool's systems */
};

struct group {
    struct host *host;
    struct host *agent; /* the host of a fabric that this group stands for, or NULL */
    uint32_t number;    /* 0: it has no name */
    size_t count;       /* in group 0: all groups of the host, with those that have an agent */
    uint32_t cpus, host_memory_mib; /* both 0 if they are not counted */
    struct list systems;   /* system->group_link, by number */
    struct supply *supply; /* of each pool; follows the systems */
    uint64_t version;      /* from 1; rises whenever one of its systems or their jobs changes */
    struct group_lanes *lanes; /* of each pool */
    size_t pool_count;
};

/* For changes.c: the host has the groups of `next` from now on, and its systems are in those. */
void groups_change(struct core *core, struct host *host, const Wafer__HostState *next);
void groups_free(struct host *host);
/* Move the system to the group that its state says. In a fabric, this may move all groups. */
void group_follow(const struct core *core, struct system *system);
/* Whether the job may take systems of several groups of the host. */
bool groups_may_span(const struct host *host, const struct lane_demand *demand);

/* Each job that has systems of the group, or for which some are kept, how many, and until when. */
typedef void (*group_fn)(void *userdata, const struct job *job, uint32_t systems, int64_t until_us);
void group_each(const struct group *group, group_fn holds, void *userdata);

/* What the group has to share, and what these jobs take of it. */
void group_shared(const struct group *group, int64_t ret[static LANE_SHARED]);
void group_used(const struct group *group, int64_t ret[static LANE_SHARED]);
void group_add_use(int64_t used[static LANE_SHARED], const struct job *job, uint32_t systems);
char *group_name(const struct group *group); /* the caller's */
bool group_is_named(const struct group *group, const char *name);
const struct group *group_named(const struct core *core, const char *name);        /* or NULL */
const struct pool *group_pool(const struct core *core, const struct group *group); /* likewise */
Wafer__Group *view_group(const struct group *group); /* NULL: of those that are in none */

/* Of so many systems of the group, how many the job could have with what is not used. On a host of
 * a fabric, these are whole nodes. */
uint32_t group_limit(const struct group *group, const struct lane_demand *demand,
                     const int64_t used[static LANE_SHARED], uint32_t systems);

/* Is there a place for such a job in the pool: if all worked and were free, if those that work
 * were, or as it is now? Windows are not looked at. `one_host` counts only for the last question,
 * because such a job is split if no host can hold it. */
enum groups_when { GROUPS_ALL, GROUPS_HEALTHY, GROUPS_FREE };
uint32_t supply_when(const struct supply *supply, enum groups_when when);
bool groups_hold(const struct core *core, const struct pool *pool, const struct lane_demand *demand,
                 enum groups_when when);

/* If there is none although one host has enough systems: what else is short there. */
struct group_shortage {
    enum {
        SHORT_OF_MEMORY,
        SHORT_OF_WORKERS,
        SHORT_OF_GROUP,
        SHORT_TOGETHER,
        SHORT_OF_CPUS,
        SHORT_OF_HOST_MEMORY,
        SHORT_OF_CPUS_AND_MEMORY,
        SHORT_OF_HOST, /* the job is exclusive, or one that runs there is */
        SHORT_OF_NODES, /* the systems are on too many hosts of a fabric */
    } of;
    int64_t most; /* in the best place: MiB, workers, CPUs, or systems of one group or host */
};
void groups_short(const struct core *core, const struct pool *pool,
                  const struct lane_demand *demand, enum groups_when when,
                  struct group_shortage *ret);
char *group_shortage_text(const struct lane_demand *demand, enum groups_when when,
                          const struct group_shortage *shortage); /* the caller's */

#endif
