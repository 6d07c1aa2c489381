#include "core/placement/places.h"

#include "base/minmax.h"
#include "core/cluster/hosts.h"
#include "core/placement/fabric.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"

/* That with these windows, of the last group; or one of its own for a system that a job names or
 * avoids. */
static size_t lane_of(struct lanes *lanes, const struct reserved_windows *windows,
                      const struct system *system)
{
    const struct lane_group *group = &lanes->groups[lanes->group_count - 1];
    bool is_alone = system->named || system->avoided;

    for (size_t i = group->first; i < group->end && !is_alone; i++)
        if (lanes->items[i].windows == windows->items && !lanes->items[i].system)
            return i;
    lanes_add(lanes, windows->items, windows->count, is_alone ? system->state.number : 0);
    return lanes->count - 1;
}

struct holding {
    struct lane_group *group;
    const struct place_ends *ends;
};

static void hold(void *userdata, const struct job *job, uint32_t systems, int64_t until_us)
{
    const struct lane_demand demand = entry_demand(&job->entry);
    const struct holding *holding = userdata;

    if (holding->ends && job->entry.is_running)
        until_us = holding->ends->of(holding->ends->userdata, job);
    lane_group_hold(holding->group, demand.shared, systems, job->entry.systems, until_us);
}

static void fill_lanes(struct pool *pool, const struct group *group, bool avoided,
                       const struct place_ends *ends, struct lanes *lanes)
{
    const struct host *host = group->host;
    struct reserved_windows windows = { .items = NULL };

    list_foreach (&group->systems, link) {
        struct system *system = CONTAINER_OF(link, struct system, group_link);
        const struct job *job = system->claim ? system->claim->job : system->job;
        const struct schedule_entry *holder = system->away.is_running ? &system->away
                                              : job                   ? &job->entry
                                                                      : NULL;
        if (system->pool != pool || system->is_spare || !schedule_is_expected(system) ||
            (system->avoided > 0) != avoided)
            continue;
        if (pool->is_reserved)
            windows = reserved_windows_of(system);
        system->lane = lane_of(lanes, &windows, system);
        if (!holder) {
            lane_idle(&lanes->items[system->lane], host_answers(host));
            continue;
        }
        int64_t end_us =
            ends && job && holder == &job->entry ? ends->of(ends->userdata, job) : holder->end_us;
        /* A job that waited for a service to end would let other jobs fill the remaining hosts. */
        if (end_us < PROFILE_ENDLESS_US || !fabric_is_serving(system) || !fabric_matters(pool))
            lane_free_from(&lanes->items[system->lane], end_us, 1);
    }
}

/* Add the group with what it shares, less what jobs hold. */
static struct lane_group *add_group(const struct group *group, const struct place_ends *ends,
                                    struct lanes *lanes)
{
    int64_t shared[LANE_SHARED];

    group_shared(group, shared);
    struct holding holding = { lanes_add_group(lanes, group->host->index, shared), ends };
    if (group->agent)
        holding.group->host = group->agent->index + 1;
    else
        group_each(group, hold, &holding);
    return holding.group;
}

bool places_host_has_room(const struct pool *pool, const struct host *host, const struct job *job,
                          const struct place_ends *ends)
{
    struct lane_demand demand = entry_demand(&job->entry);
    struct lanes lanes;

    demand.at_once = !ends;
    lanes_init(&lanes, pool->core->now_us);
    struct lane_group *group = add_group(&host->groups[0], ends, &lanes);
    turns_reserve(pool, host, group);
    bool has_room = lane_group_has_room(group, &demand, pool->core->now_us);
    lanes_done(&lanes);
    return has_room;
}

/* What somebody who waits avoids comes first: of equals others are to take that. Lanes that nothing
 * keeps back are there although none of their systems may be granted now, so that what was planned
 * stays where it is. */
static void fill_group(struct pool *pool, const struct group *group, const struct place_ends *ends,
                       struct lanes *lanes)
{
    add_group(group, ends, lanes);
    fill_lanes(pool, group, true, ends, lanes);
    if (!pool->is_reserved)
        lanes_add(lanes, NULL, 0, 0);
    fill_lanes(pool, group, false, ends, lanes);
}

static bool is_current(const struct group_lanes *copy, const struct group *group)
{
    return copy->version && copy->version == group->version &&
           copy->answers == host_answers(group->host);
}

bool places_host_is_full(const struct pool *pool, const struct host *host, const struct job *job)
{
    const struct group *group = &host->groups[0];

    if (!group->cpus || !is_current(&group->lanes[pool - pool->core->pools], group))
        return false;
    const int64_t *idle = group->lanes[pool - pool->core->pools].lanes.groups[0].idle;
    return entry_cpus(&job->entry) > max_i64(0, idle[LANE_CPUS]) ||
           entry_host_memory_mib(&job->entry) > max_i64(0, idle[LANE_HOST_MEMORY]);
}

/* The same from a copy, which is renewed if the group has changed. All its systems are one lane. */
static void copy_group(struct pool *pool, const struct group *group, struct lanes *lanes)
{
    struct group_lanes *copy = &group->lanes[pool - pool->core->pools];

    if (!is_current(copy, group) || copy->lane != lanes->count) {
        lanes_done(&copy->lanes);
        lanes_init(&copy->lanes, lanes->now_us);
        fill_group(pool, group, NULL, &copy->lanes);
        copy->version = group->version;
        copy->answers = host_answers(group->host);
        copy->lane = lanes->count;
        list_foreach (&group->systems, link) {
            struct system *system = CONTAINER_OF(link, struct system, group_link);
            if (system->pool == pool)
                system->lane = copy->lane;
        }
    }
    lanes_copy_group(lanes, &copy->lanes);
}

static unsigned host_cost(const void *userdata, uint64_t id, size_t host, uint32_t systems)
{
    const struct core *core = userdata;
    const struct job *job = core_job(core, id);

    return job ? schedule_host_cost(core, job, core->hosts[host - 1], systems) : 0;
}

void places_fill(struct pool *pool, const struct place_ends *ends, struct lanes *lanes)
{
    size_t index = (size_t)(pool - pool->core->pools);
    bool is_plain = !ends && !pool->is_reserved && !pool->named;

    lanes->has_fabric = fabric_matters(pool);
    lanes->cost = host_cost;
    lanes->cost_userdata = pool->core;
    for (size_t i = 0; i < pool->core->host_count; i++)
        for (size_t at = 0; at < pool->core->hosts[i]->groups->count; at++) {
            const struct group *group = &pool->core->hosts[i]->groups[at];
            if (!group->supply[index].known)
                continue;
            if (is_plain && (group->cpus || (group->agent && lanes->has_fabric))) {
                copy_group(pool, group, lanes);
            } else {
                group->lanes[index].version = 0; /* this changes system->lane */
                fill_group(pool, group, ends, lanes);
            }
            if (group->cpus)
                turns_reserve(pool, group->host, &lanes->groups[lanes->group_count - 1]);
        }
}

static void fill(void *pool, struct lanes *lanes)
{
    places_fill(pool, NULL, lanes);
}

/* An exclusive job affects even the jobs that request nothing of its host. */
bool places_need_lanes(const struct pool *pool)
{
    return pool->is_reserved || pool->grouped || fabric_matters(pool) ||
           (pool->counted && pool->core->exclusive_jobs);
}

void places_change(struct pool *pool)
{
    pool->is_laned = places_need_lanes(pool);
    pool->lanes_us = INT64_MIN;
    scheduler_set_lanes(pool->scheduler, fill, pool, pool->is_laned);
}

const struct lanes *places_now(const struct core *core, struct pool *pool)
{
    if (pool->lanes_sequence != core->sequence || pool->lanes_us != core->now_us) {
        lanes_done(&pool->lanes);
        lanes_init(&pool->lanes, core->now_us);
        fill(pool, &pool->lanes);
        pool->lanes_sequence = core->sequence;
        pool->lanes_us = core->now_us;
    }
    return &pool->lanes;
}
