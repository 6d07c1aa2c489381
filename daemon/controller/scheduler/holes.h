/* holes — the idle CPUs and memory of the hosts, except of those that another exceeds in both.
 *
 * Most jobs of a long queue fit none of these few, and so need no search of all hosts. */
#ifndef WAFERD_SCHEDULER_HOLES_H
#define WAFERD_SCHEDULER_HOLES_H

#include "scheduler/lanes.h"
#include "scheduler/scheduler.h"

enum { HOLES = 32 };

struct holes {
    struct hole {
        int64_t cpus, memory_mib;
    } items[HOLES];
    size_t count;
};

/* Of the hosts that had idle systems at lanes_begin(). */
void holes_find(const struct lanes *lanes, struct holes *ret);
/* Whether some host has the idle CPUs and memory for at least one of the job's systems. */
bool holes_may_fit(const struct holes *holes, const struct schedule_entry *entry);

#endif
