#include "core/cluster/groups.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/number.h"
#include "base/size.h"
#include "core/cluster/capacity.h"
#include "core/cluster/health.h"
#include "core/cluster/hosts.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"
#include "model/message.h"

#define MIB_BITS 20

static void release_states(Wafer__GroupState **states, size_t count)
{
    for (size_t i = 0; i < count; i++)
        wafer__group_state__free_unpacked(states[i], NULL);
    free(states);
}

static void group_init(const struct core *core, struct host *host, struct group *group)
{
    *group = (struct group){ .host = host, .pool_count = core->pool_count, .version = 1 };
    list_init(&group->systems);
    group->supply = memory_new(core->pool_count * sizeof(struct supply));
    group->lanes = memory_new(core->pool_count * sizeof(struct group_lanes));
}

static struct group *groups_new(const struct core *core, struct host *host)
{
    struct group *groups = memory_new((host->state.n_groups + 1) * sizeof(*groups));

    for (size_t i = 0; i <= host->state.n_groups; i++) {
        group_init(core, host, &groups[i]);
        groups[i].number = (uint32_t)i;
    }
    groups->count = host->state.n_groups + 1;
    const Wafer__HostCapacity *capacity = host->state.capacity;
    uint64_t memory_mib = capacity ? capacity->memory_bytes >> MIB_BITS : 0;
    if (memory_mib && capacity->cpus) {
        groups[0].cpus = capacity->cpus < UINT16_MAX ? capacity->cpus : UINT16_MAX;
        groups[0].host_memory_mib = memory_mib < UINT32_MAX ? (uint32_t)memory_mib : UINT32_MAX;
    }
    return groups;
}

static void release(struct group *groups)
{
    for (size_t i = 0; groups && i < groups->count; i++) {
        for (size_t pool = 0; pool < groups[i].pool_count; pool++)
            lanes_done(&groups[i].lanes[pool].lanes);
        free(groups[i].lanes);
        free(groups[i].supply);
    }
    free(groups);
}

void groups_change(struct core *core, struct host *host, const Wafer__HostState *next)
{
    Wafer__GroupState **states = memory_new((next->n_groups + 1) * sizeof(*states));
    struct group *before = host->groups;

    for (size_t i = 0; i < next->n_groups; i++) /* they may be the host's own */
        states[i] = MESSAGE_COPY(next->groups[i]);
    release_states(host->state.groups, host->state.n_groups);
    host->state.groups = states;
    host->state.n_groups = next->n_groups;
    host->groups = groups_new(core, host);
    list_foreach (&host->systems, link) {
        struct system *system = CONTAINER_OF(link, struct system, host_link);
        schedule_count(core, system, -1);
        group_follow(core, system);
        schedule_count(core, system, 1);
        schedule_refill(system);
    }
    if (!before || before->cpus != host->groups->cpus ||
        before->host_memory_mib != host->groups->host_memory_mib)
        capacity_recount(core, host);
    release(before);
    for (size_t i = 0; i < core->pool_count; i++)
        core->pools[i].review_wanted = true; /* what never fitted may fit */
}

void groups_free(struct host *host)
{
    release(host->groups);
    release_states(host->state.groups, host->state.n_groups);
    wafer__host_capacity__free_unpacked(host->state.capacity, NULL);
}

static void group_move(struct group *to, struct group *from)
{
    *to = *from;
    list_init(&to->systems);
    list_foreach_safe (&from->systems, link) {
        list_remove(link);
        list_push_tail(&to->systems, link);
        CONTAINER_OF(link, struct system, group_link)->group = to;
    }
}

/* The group of a fabric's host, which is added if it is new. These groups follow the order of the
 * hosts, so that a snapshot gives the same placements. */
static struct group *group_of_agent(const struct core *core, struct host *fabric, struct host *agent)
{
    size_t at = fabric->state.n_groups + 1;

    while (at < fabric->groups->count && fabric->groups[at].agent->index < agent->index)
        at++;
    if (at < fabric->groups->count && fabric->groups[at].agent == agent)
        return &fabric->groups[at];
    struct group *groups = memory_new((fabric->groups->count + 1) * sizeof(*groups));
    for (size_t i = 0; i < fabric->groups->count; i++)
        group_move(&groups[i < at ? i : i + 1], &fabric->groups[i]);
    free(fabric->groups);
    fabric->groups = groups;
    fabric->groups->count++;
    group_init(core, fabric, &groups[at]);
    groups[at].agent = agent;
    return &groups[at];
}

void group_follow(const struct core *core, struct system *system)
{
    struct host *host = system->host;
    uint32_t number = system->state.group <= host->state.n_groups ? system->state.group : 0;
    struct group *group = system->agent == host || (system->pool && system->pool->is_slurm)
                              ? &host->groups[number]
                              : group_of_agent(core, host, system->agent);

    if (system->group == group)
        return;
    if (system->group)
        list_remove(&system->group_link);
    system->group = group;
    struct list *place = group->systems.previous; /* by number; nearly always the last */
    while (place != &group->systems &&
           CONTAINER_OF(place, struct system, group_link)->state.number > system->state.number)
        place = place->previous;
    list_insert_after(place, &system->group_link);
}

/* ---- what they share ---- */

void group_shared(const struct group *group, int64_t ret[static LANE_SHARED])
{
    const Wafer__GroupState *state =
        group->number ? group->host->state.groups[group->number - 1] : NULL;

    ret[LANE_MEMORY] =
        state && state->has_memory_bytes ? state->memory_bytes >> MIB_BITS : LANE_UNCOUNTED;
    ret[LANE_WORKERS] = state && state->has_workers ? state->workers : LANE_UNCOUNTED;
    ret[LANE_CPUS] = group->cpus ? group->cpus : LANE_UNCOUNTED;
    ret[LANE_HOST_MEMORY] = group->cpus ? group->host_memory_mib : LANE_UNCOUNTED;
    ret[LANE_HOST] = group->cpus ? LANE_HOST_PLACES : LANE_UNCOUNTED;
}

static int64_t held_until_us(const struct job *job)
{
    return job->entry.is_running ? job->entry.end_us : INT64_MAX;
}

void group_each(const struct group *group, group_fn holds, void *userdata)
{
    for (int round = 0; round < 2; round++) /* counted, then told once for each job */
        list_foreach (&group->systems, link) {
            const struct system *system = CONTAINER_OF(link, struct system, group_link);
            struct job *job = system->job;
            struct claim *claim = system->claim;
            if (round == 0) {
                if (job)
                    job_progress_change(job)->in_group++;
                if (claim)
                    claim->in_group++;
                continue;
            }
            if (job && job_progress(job)->in_group)
                holds(userdata, job, job_progress(job)->in_group, held_until_us(job));
            for (size_t i = 0; job && i < system->sharer_count; i++)
                if (system->sharers[i] != job)
                    holds(userdata, system->sharers[i], 1, held_until_us(system->sharers[i]));
            if (claim && claim->in_group)
                holds(userdata, claim->job, claim->in_group, claim->job->entry.end_us);
            if (job)
                job_progress_change(job)->in_group = 0;
            if (claim)
                claim->in_group = 0;
        }
}

void group_add_use(int64_t used[static LANE_SHARED], const struct job *job, uint32_t systems)
{
    const struct lane_demand demand = entry_demand(&job->entry);

    for (int what = 0; what < LANE_SHARED; what++)
        used[what] += lane_part(demand.shared[what], systems, demand.systems);
}

static void add_used(void *userdata, const struct job *job, uint32_t systems, int64_t until_us)
{
    group_add_use(userdata, job, systems);
}

void group_used(const struct group *group, int64_t ret[static LANE_SHARED])
{
    for (int what = 0; what < LANE_SHARED; what++)
        ret[what] = 0;
    group_each(group, add_used, ret);
}

/* ---- is there a place? ---- */

uint32_t supply_when(const struct supply *supply, enum groups_when when)
{
    return when == GROUPS_ALL       ? supply->known
           : when == GROUPS_HEALTHY ? supply->healthy
                                    : supply->free;
}

uint32_t group_limit(const struct group *group, const struct lane_demand *demand,
                     const int64_t used[static LANE_SHARED], uint32_t systems)
{
    int64_t room = systems, shared[LANE_SHARED];

    group_shared(group, shared);
    for (int what = 0; what < LANE_SHARED; what++) {
        int64_t left = shared[what] - used[what];
        if (shared[what] == LANE_UNCOUNTED || !demand->shared[what] || left >= demand->shared[what])
            continue;
        int64_t most = left > 0 ? left * demand->systems / demand->shared[what] : 0;
        room = most < room ? most : room;
    }
    return (uint32_t)(room && group->agent ? room - room % lane_demand_unit(demand) : room);
}

bool groups_may_span(const struct host *host, const struct lane_demand *demand)
{
    return host->state.is_fabric ? lane_demand_unit(demand) < demand->systems : !demand->one_group;
}

/* Of those that the job may have. */
static uint32_t systems_of(const struct group *group, size_t pool, const struct lane_demand *demand,
                           enum groups_when when)
{
    uint32_t count = 0;

    if (!demand->choice)
        return supply_when(&group->supply[pool], when);
    list_foreach (&group->systems, link) {
        const struct system *system = CONTAINER_OF(link, struct system, group_link);
        count += system->pool && system->pool == &system->pool->core->pools[pool] &&
                 lane_choice_has(demand->choice, system->state.number) &&
                 (when == GROUPS_ALL ||
                  (when == GROUPS_HEALTHY ? system_is_healthy(system)
                                          : schedule_is_free(system, system->pool)));
    }
    return count;
}

/* How many systems of the job the group has room for. */
static uint32_t room_of(const struct group *group, size_t pool, const struct lane_demand *demand,
                        enum groups_when when)
{
    uint32_t systems = systems_of(group, pool, demand, when);
    int64_t used[LANE_SHARED] = { 0 };
    const struct group_lanes *copy = &group->lanes[pool];

    if (group->agent) /* which shares nothing */
        return group_limit(group, demand, used, systems);
    if (systems && when == GROUPS_FREE && copy->version == group->version) {
        const struct lane_group *known = copy->lanes.groups; /* quicker than to add it up */
        for (int what = 0; what < LANE_SHARED; what++)
            used[what] = known->all[what] - known->idle[what];
    } else if (systems && when == GROUPS_FREE) {
        group_used(group, used);
    }
    return group_limit(group, demand, used, systems);
}

static bool host_holds(const struct host *host, size_t pool, const struct lane_demand *demand,
                       enum groups_when when)
{
    uint32_t room = 0;

    if (supply_when(&host->supply[pool], when) < demand->systems)
        return false;
    for (size_t i = 0; i < host->groups->count; i++) {
        uint32_t here = room_of(&host->groups[i], pool, demand, when);
        room = groups_may_span(host, demand) ? room + here : here;
        if (room >= demand->systems)
            return true;
    }
    return false;
}

bool groups_hold(const struct core *core, const struct pool *pool, const struct lane_demand *demand,
                 enum groups_when when)
{
    struct lane_demand binding = *demand;

    binding.one_host &= when == GROUPS_FREE;
    for (size_t i = 0; i < core->host_count; i++)
        if ((when != GROUPS_FREE || host_answers(core->hosts[i])) &&
            host_holds(core->hosts[i], (size_t)(pool - core->pools), &binding, when))
            return true;
    return false;
}

/* ---- what is short ---- */

/* The most of it that such a job could ask for; for as much as it does there is no place. */
static int64_t most_of(const struct core *core, const struct pool *pool,
                       const struct lane_demand *demand, enum groups_when when, int what)
{
    struct lane_demand less = *demand;
    int64_t good = 0, bad = demand->shared[what];

    while (bad - good > 1) {
        less.shared[what] = good + (bad - good) / 2;
        if (groups_hold(core, pool, &less, when))
            good = less.shared[what];
        else
            bad = less.shared[what];
    }
    return good;
}

static uint32_t widest_group(const struct core *core, const struct pool *pool,
                             const struct lane_demand *demand, enum groups_when when)
{
    size_t place = (size_t)(pool - core->pools);
    uint32_t widest = 0;

    for (size_t i = 0; i < core->host_count; i++)
        for (size_t at = 0; at < core->hosts[i]->groups->count; at++) {
            uint32_t systems = systems_of(&core->hosts[i]->groups[at], place, demand, when);
            widest = systems > widest ? systems : widest;
        }
    return widest;
}

/* Would there be a place if the job did without that? */
static bool is_short(const struct core *core, const struct pool *pool,
                     const struct lane_demand *demand, enum groups_when when, int what)
{
    struct lane_demand without = *demand;

    without.shared[what] = 0;
    return groups_hold(core, pool, &without, when);
}

void groups_short(const struct core *core, const struct pool *pool,
                  const struct lane_demand *demand, enum groups_when when,
                  struct group_shortage *ret)
{
    struct lane_demand anywhere = *demand, no_host = *demand, split = *demand;

    anywhere.one_group = split.one_host = false;
    split.node_systems = 0;
    no_host.shared[LANE_CPUS] = no_host.shared[LANE_HOST_MEMORY] = 0;
    *ret = (struct group_shortage){ .of = SHORT_TOGETHER };
    if (groups_hold(core, pool, &split, when)) {
        ret->of = SHORT_OF_NODES;
        ret->most = widest_group(core, pool, demand, when);
    } else if (is_short(core, pool, demand, when, LANE_MEMORY)) {
        ret->of = SHORT_OF_MEMORY;
        ret->most = most_of(core, pool, demand, when, LANE_MEMORY);
    } else if (is_short(core, pool, demand, when, LANE_WORKERS)) {
        ret->of = SHORT_OF_WORKERS;
        ret->most = most_of(core, pool, demand, when, LANE_WORKERS);
    } else if (groups_hold(core, pool, &anywhere, when)) {
        ret->of = SHORT_OF_GROUP;
        ret->most = widest_group(core, pool, demand, when);
    } else if (is_short(core, pool, demand, when, LANE_HOST_MEMORY)) {
        ret->of = SHORT_OF_HOST_MEMORY;
        ret->most = most_of(core, pool, demand, when, LANE_HOST_MEMORY);
    } else if (is_short(core, pool, demand, when, LANE_CPUS)) {
        ret->of = SHORT_OF_CPUS;
        ret->most = most_of(core, pool, demand, when, LANE_CPUS);
    } else if (groups_hold(core, pool, &no_host, when)) {
        ret->of = SHORT_OF_CPUS_AND_MEMORY;
    } else if (is_short(core, pool, &no_host, when, LANE_HOST)) {
        ret->of = SHORT_OF_HOST;
    }
}

char *group_shortage_text(const struct lane_demand *demand, enum groups_when when,
                          const struct group_shortage *shortage)
{
    static const char *const there[] = { [GROUPS_ALL] = "the maximum is",
                                         [GROUPS_HEALTHY] = "healthy systems provide at most",
                                         [GROUPS_FREE] = "currently available:" };
    const char *where = demand->one_group ? " in one group" : "";
    char needed[SIZE_TEXT_SIZE], most[SIZE_TEXT_SIZE] = "0";
    long long cpus = demand->shared[LANE_CPUS];

    size_format(demand->shared[shortage->of == SHORT_OF_MEMORY ? LANE_MEMORY : LANE_HOST_MEMORY]
                    << MIB_BITS,
                needed);
    if (shortage->most > 0)
        size_format(shortage->most << MIB_BITS, most);
    switch (shortage->of) {
    case SHORT_OF_MEMORY:
        return text_format("needs %s of MemoryX%s; %s %s", needed, where, there[when], most);
    case SHORT_OF_WORKERS:
        return text_format("needs %lld input workers%s; %s %lld",
                           (long long)demand->shared[LANE_WORKERS], where, there[when],
                           (long long)shortage->most);
    case SHORT_OF_GROUP:
        return text_format("needs %u systems in one group; %s %lld", demand->systems, there[when],
                           (long long)shortage->most);
    case SHORT_OF_CPUS:
        return text_format("needs %lld CPU%s; %s %lld", cpus, cpus == 1 ? "" : "s", there[when],
                           (long long)shortage->most);
    case SHORT_OF_HOST_MEMORY:
        return text_format("needs %s of memory; %s %s", needed, there[when], most);
    case SHORT_OF_CPUS_AND_MEMORY:
        return text_format("needs %lld CPU%s and %s of memory on one host", cpus,
                           cpus == 1 ? "" : "s", needed);
    case SHORT_OF_HOST:
        return text_copy(demand->shared[LANE_HOST] == LANE_HOST_PLACES
                             ? "needs a host without other jobs, because it is exclusive"
                             : "an exclusive job has the host");
    case SHORT_OF_NODES:
        if (lane_demand_unit(demand) < demand->systems)
            return text_format("needs %u nodes, each with %u systems on one host",
                               demand->systems / demand->node_systems, demand->node_systems);
        return text_format("needs %u systems on one host; %s %lld", demand->systems, there[when],
                           (long long)shortage->most);
    case SHORT_TOGETHER: break;
    }
    return text_format("needs %u systems, MemoryX and input workers together, which no %s has",
                       demand->systems, demand->one_group ? "group" : "host");
}

/* ---- what people see ---- */

char *group_name(const struct group *group)
{
    return text_format("%s.%u", group->host->state.name, group->number);
}

/* The numbers of the groups of a host begin behind its name. */
bool group_is_named(const struct group *group, const char *name)
{
    const char *host = group->host->state.name;
    size_t length = strlen(host);
    uint64_t number;

    return strncmp(name, host, length) == 0 && name[length] == '.' &&
           number_parse_whole(name + length + 1, UINT32_MAX, &number) == 0 && number &&
           number == group->number;
}

const struct group *group_named(const struct core *core, const char *name)
{
    for (size_t i = 0; i < core->host_count; i++)
        for (size_t at = 1; at <= core->hosts[i]->state.n_groups; at++)
            if (group_is_named(&core->hosts[i]->groups[at], name))
                return &core->hosts[i]->groups[at];
    return NULL;
}

const struct pool *group_pool(const struct core *core, const struct group *group)
{
    for (size_t i = 0; i < core->pool_count; i++)
        if (group->supply[i].known)
            return &core->pools[i];
    return NULL;
}

Wafer__Group *view_group(const struct group *group)
{
    if (!group->number)
        return NULL;
    const Wafer__GroupState *state = group->host->state.groups[group->number - 1];
    Wafer__Group *view = NEW(Wafer__Group);

    wafer__group__init(view);
    view->name = group_name(group);
    SET(view, systems, 0);
    SET(view, free, 0);
    list_foreach (&group->systems, link) {
        const struct system *system = CONTAINER_OF(link, struct system, group_link);
        view->systems++;
        view->free += host_answers(group->host) && system_is_healthy(system) && !system->job &&
                      !system->claim && !system->is_spare;
    }
    int64_t used[LANE_SHARED];
    group_used(group, used);
    if (state->has_memory_bytes) {
        SET(view, memory_bytes, state->memory_bytes);
        SET(view, memory_used_bytes, used[LANE_MEMORY] << MIB_BITS);
    }
    if (state->has_workers) {
        SET(view, workers, state->workers);
        SET(view, workers_used, (uint32_t)used[LANE_WORKERS]);
    }
    return view;
}
