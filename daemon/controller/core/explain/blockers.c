#include "core/explain/blockers.h"

#include <stdlib.h>

#include "base/memory.h"
#include "base/sort.h"
#include "core/cluster/health.h"
#include "core/placement/named.h"
#include "core/placement/places.h"
#include "core/placement/schedule.h"

bool blockers_avoided(const struct core *core, const struct job *job, uint32_t wanted)
{
    const struct pool *pool = job_pool(core, job);

    for (size_t i = 0; i < core->host_count; i++) {
        const struct host *host = core->hosts[i];
        uint32_t idle = schedule_supply_on(core, job, host).free, avoided = 0;
        for (size_t n = 0; n < job_avoids(job)->n_systems; n++) {
            const struct system *system = core_system(core, job_avoids(job)->systems[n]->system);
            if (system->host != host || system->pool != pool || system->job || system->claim ||
                !named_allows(core, job, system) || !health_avoids(core, job, system))
                continue;
            avoided++;
            idle += !system_is_healthy(system); /* else it is counted */
        }
        if (avoided && idle >= wanted)
            return true;
    }
    return false;
}

static int by_end(const void *a, const void *b)
{
    const struct job *one = *(struct job *const *)a, *other = *(struct job *const *)b;

    if (one->entry.end_us != other->entry.end_us)
        return one->entry.end_us < other->entry.end_us ? -1 : 1;
    return (one->state.id > other->state.id) - (one->state.id < other->state.id);
}

/* The last that must end there until enough systems are free. NULL: there are not so many, or they
 * are free. */
static const struct job *running_on(const struct core *core, const struct job *job,
                                    const struct host *host, uint32_t wanted, bool others_work)
{
    const struct pool *pool = job_pool(core, job);
    uint32_t known = host->supply[pool - core->pools].known, free = 0, count = 0;
    owned(free) struct job **busy = memory_new((known + 1) * sizeof(*busy));

    list_foreach (&host->systems, link) {
        const struct system *system = CONTAINER_OF(link, struct system, host_link);
        if (system->pool != pool || !system_is_healthy(system) ||
            !named_allows(core, job, system) || (others_work && health_avoids(core, job, system)))
            continue;
        if (system->job)
            busy[count++] = system->job;
        else
            free += !system->claim && !system->is_spare;
    }
    if (free >= wanted || free + count < wanted)
        return NULL;
    sort_stable(busy, count, sizeof(*busy), by_end);
    return busy[wanted - free - 1];
}

const struct job *blocker_running(const struct core *core, const struct job *job, uint32_t wanted)
{
    bool others_work = schedule_widest_of_others(core, job).healthy >= wanted;
    const struct job *first = NULL;

    for (size_t i = 0; i < core->host_count; i++) {
        const struct job *here = running_on(core, job, core->hosts[i], wanted, others_work);
        if (here && (!first || by_end(&here, &first) < 0))
            first = here;
    }
    return first;
}

const struct job *blocker_sharing(const struct core *core, const struct job *job, uint32_t wanted)
{
    struct lane_demand demand = entry_demand(&job->entry);
    struct pool *pool = job_pool(core, job);
    const struct job *last = NULL;
    struct lane_place place;

    demand.systems = wanted;
    if (!lanes_find(places_now(core, pool), &demand, core->now_us, INT64_MAX, &place))
        return NULL;
    list_foreach (&core->hosts[place.domain]->systems, link) {
        const struct system *system = CONTAINER_OF(link, struct system, host_link);
        system_foreach_job (system, other)
            if ((system->pool == pool || system->group->cpus) &&
                other->entry.end_us <= place.start_us && (!last || by_end(&other, &last) > 0))
                last = other;
    }
    return last;
}
