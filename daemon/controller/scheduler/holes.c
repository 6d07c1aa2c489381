#include "scheduler/holes.h"

static bool holes_hold(const struct holes *holes, struct hole hole)
{
    for (size_t i = 0; i < holes->count; i++)
        if (holes->items[i].cpus >= hole.cpus && holes->items[i].memory_mib >= hole.memory_mib)
            return true;
    return false;
}

void holes_find(const struct lanes *lanes, struct holes *ret)
{
    ret->count = 0;
    for (size_t i = 0; i < lanes->idle_count; i++) {
        const int64_t *idle = lanes->groups[lanes->idle[i]].idle;
        struct hole hole = { idle[LANE_CPUS] > 0 ? idle[LANE_CPUS] : 0,
                             idle[LANE_HOST_MEMORY] > 0 ? idle[LANE_HOST_MEMORY] : 0 };
        size_t kept = 0;
        if (holes_hold(ret, hole))
            continue;
        for (size_t at = 0; at < ret->count; at++)
            if (ret->items[at].cpus > hole.cpus || ret->items[at].memory_mib > hole.memory_mib)
                ret->items[kept++] = ret->items[at];
        if (kept == HOLES) { /* too many to list: let every job be tried */
            hole = (struct hole){ INT64_MAX, INT64_MAX };
            kept = 0;
        }
        ret->items[kept] = hole;
        ret->count = kept + 1;
    }
}

bool holes_may_fit(const struct holes *holes, const struct schedule_entry *entry)
{
    return holes_hold(holes, (struct hole){ entry_cpus(entry) / entry->systems,
                                            entry_host_memory_mib(entry) / entry->systems });
}
