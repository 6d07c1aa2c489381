#include "core/placement/fabric.h"

#include "base/random.h"
#include "core/cluster/health.h"
#include "core/placement/named.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule_inside.h"
#include "core/state/state.h"
#include "core/usage/quota_moves.h"
#include "model/program_resources.h"

bool fabric_is_serving(const struct system *system)
{
    const struct core *core = system->pool->core;

    if (!core->services.count)
        return false;
    if (system->claim)
        return job_is_replica(core, system->claim->job);
    system_foreach_job (system, job)
        if (job_is_replica(core, job))
            return true;
    return false;
}

static bool is_lasting(const struct system *system)
{
    return system_is_healthy(system) && !system->is_spare && !fabric_is_serving(system);
}

static void count_lasting(const struct system *system, size_t pool, int change)
{
    system->pool->widest_us = INT64_MIN; /* a spare changes without a record */
    if (!is_lasting(system))
        return;
    system->group->supply[pool].lasting += (uint32_t)change;
    system->host->supply[pool].lasting_hash ^=
        random_mix((uint64_t)system->agent->index << 32 | system->state.number);
}

void fabric_count(const struct core *core, const struct system *system, int change)
{
    size_t pool = (size_t)(system->pool - core->pools);

    if (system->group->agent && system->group->supply[pool].known == (change > 0 ? 1 : 0))
        system->host->supply[pool].members += (uint32_t)change;
    count_lasting(system, pool, change);
}

void fabric_count_all(const struct core *core, int change)
{
    for (size_t i = 0; i < core->host_count; i++)
        list_foreach (&core->hosts[i]->systems, link) {
            const struct system *system = CONTAINER_OF(link, struct system, host_link);
            if (!system->pool || !(system->job || system->claim))
                continue;
            system->group->version++;
            count_lasting(system, (size_t)(system->pool - core->pools), change);
        }
}

void fabric_review(struct pool *pool)
{
    if ((!fabric_matters(pool) && !pool->core->exclusive_jobs) ||
        pool->reviewed.lasting_hash == pool->widest.lasting_hash)
        return;
    pool->review_wanted = true;
    scheduler_refill(pool->scheduler);
}

bool fabric_matters(const struct pool *pool)
{
    struct core *core = pool->core;

    schedule_look_widest(core, &core->pools[pool - core->pools]);
    return pool->widest.members && pool->widest.members < pool->systems;
}

uint32_t fabric_most_on_one_host(const struct pool *pool)
{
    const struct core *core = pool->core;
    uint32_t most = 0;

    if (pool->is_slurm)
        return 1;
    for (size_t i = 0; i < core->host_count; i++) {
        uint32_t count = 0;
        list_foreach (&core->hosts[i]->hosted, link)
            count += CONTAINER_OF(link, struct system, agent_link)->pool == pool;
        most = count > most ? count : most;
    }
    return most;
}

uint32_t fabric_node_systems(const Wafer__JobSpec *spec, uint32_t systems)
{
    const Wafer__Program *program = spec->program;
    uint32_t nodes = program_whole_nodes(spec);

    if (!program || !program->batch)
        return 0;
    uint32_t size = nodes ? systems / nodes : program_systems_per_node(program);
    return size && size <= LIMIT_SYSTEMS ? size : 1;
}

static bool may_keep_whole(const struct pool *pool, const struct job *job)
{
    return fabric_matters(pool) && !job->entry.node_systems && job_systems_wanted(job) > 1;
}

bool fabric_follows_windows(const struct pool *pool, const struct job *job)
{
    return may_keep_whole(pool, job) || program_whole_nodes(job_sized(job)->message);
}

/* The group's lasting systems that the job may use, of those in `choice`. Names and reservations
 * apply only in the job's own pool. */
static uint32_t allowed_in(const struct group *group, const struct pool *pool,
                           const struct job *job, const struct lane_choice *choice)
{
    const struct core *core = pool->core;
    uint32_t count = 0;

    if (pool != job_pool(core, job) || (!choice && !pool->is_reserved && !named_any(core, job)))
        return group->supply[pool - core->pools].lasting;
    list_foreach (&group->systems, link) {
        const struct system *system = CONTAINER_OF(link, struct system, group_link);
        count += system->pool == pool && is_lasting(system) && named_allows(core, job, system) &&
                 lane_choice_has(choice, system->state.number) && reserved_is_open(system, job);
    }
    return count;
}

static bool has_nodes(const struct pool *pool, const struct job *job, uint32_t nodes, uint32_t size)
{
    for (size_t i = 0; i < pool->core->host_count; i++) {
        const struct host *host = pool->core->hosts[i];
        uint32_t room = 0;
        for (size_t at = 0; at < host->groups->count && room < nodes; at++)
            room += allowed_in(&host->groups[at], pool, job, NULL) / size;
        if (room >= nodes)
            return true;
    }
    return false;
}

uint32_t fabric_whole_systems(const struct pool *pool, const struct job *job)
{
    uint32_t nodes = program_whole_nodes(job_sized(job)->message);

    if (pool->is_cpu) /* its fallback, where a node is one system */
        return nodes;
    uint32_t most = quotas_most_systems(job, pool, job_systems_wanted(job));
    uint32_t least = (job_sized(job)->terms.systems_min + nodes - 1) / nodes, size = most / nodes;
    while (size > least && !has_nodes(pool, job, nodes, size))
        size--;
    return nodes * (size > least ? size : least);
}

bool fabric_fits_one_host(const struct pool *pool, const struct job *job, uint32_t systems)
{
    const struct core *core = pool->core;
    const int64_t unused[LANE_SHARED] = { 0 };
    size_t index = (size_t)(pool - core->pools);

    if (systems < 2 || !may_keep_whole(pool, job))
        return false;
    struct lane_demand demand = entry_demand(&job->entry);
    demand.systems = systems;
    demand.one_host = true;
    for (size_t i = 0; i < core->host_count; i++) {
        const struct host *host = core->hosts[i];
        uint32_t room = 0;
        for (size_t at = 0; host->supply[index].healthy >= systems && at < host->groups->count;
             at++) {
            const struct group *group = &host->groups[at];
            bool may_span = groups_may_span(host, &demand);
            if (!may_span && group->supply[index].lasting < systems)
                continue;
            room = (may_span ? room : 0) +
                   group_limit(group, &demand, unused,
                               allowed_in(group, pool, job, job->entry.choice));
            if (room >= systems)
                return true;
        }
    }
    return false;
}
