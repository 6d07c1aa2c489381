#include "core/usage/demand.h"

#include <string.h>

#include "base/minmax.h"
#include "core/attempt/attempts.h"
#include "core/cluster/capacity.h"
#include "core/state/state.h"
#include "model/program_resources.h"

enum { MIB_BITS = 20 };

static int64_t saturate(__int128 value)
{
    return value < NO_LIMIT ? (int64_t)value : NO_LIMIT;
}

struct host_size pool_largest_host(const struct pool *pool)
{
    struct host_size largest = {};

    for (size_t i = 0; i < pool->core->host_count; i++) {
        const struct host *host = pool->core->hosts[i];
        int64_t systems = 0;
        list_foreach (&host->hosted, link)
            systems += CONTAINER_OF(link, struct system, agent_link)->pool == pool;
        if (systems)
            largest =
                (struct host_size){ max_i64(largest.systems, systems),
                                    max_i64(largest.cpus, host->groups[0].cpus),
                                    max_i64(largest.memory_mib, host->groups[0].host_memory_mib) };
    }
    return largest;
}

/* ---- requests ---- */

/* A system is a node, unless it is one GPU or one CPU of a host. */
static int64_t nodes_of(const struct pool *pool, const Wafer__Program *program, int64_t systems)
{
    bool shares_hosts = pool && !pool->is_slurm && (pool->is_cpu || pool_gpus(pool) == 1);
    int64_t each = program->batch ? program_systems_per_node(program)
                   : shares_hosts ? pool->largest_host.systems ?: systems
                                  : 1;

    return (systems + each - 1) / each;
}

static void add_program(struct demand *demand, const struct pool *pool,
                        const Wafer__Program *program, struct host_size host)
{
    uint32_t systems = (uint32_t)demand->of[RESOURCE_SYSTEMS];
    int64_t nodes = demand->of[RESOURCE_NODES] = nodes_of(pool, program, systems);
    int64_t cpus = program_scheduled_cpus(program, systems, true);
    int64_t mib = (int64_t)(program_memory_bytes(program, systems) >> MIB_BITS);

    if (!program->batch) /* its request is that of one host */
        mib *= nodes;
    if (program->batch && program->batch->exclusive)
        cpus = max_i64(cpus, nodes * host.cpus);
    if (!mib && program_requests_all_memory(program))
        mib = nodes * host.memory_mib;
    demand->of[RESOURCE_CPUS] = cpus;
    demand->of[RESOURCE_MEMORY] = mib;
    if (pool && pool->is_slurm && program_node_request(program, systems).gpus)
        demand->of[RESOURCE_GPUS] = nodes * program_node_request(program, systems).gpus;
    if (pool && pool->is_cpu)
        demand->weight_micro = max_i64(cpus, systems) * WEIGHT_ONE / systems;
    if (program->gpu_fraction && sharing_is_possible(pool))
        demand->weight_micro = program->gpu_fraction->micro;
}

/* All but the cost. */
static struct demand requested(const struct pool *pool, const Wafer__JobSpec *spec,
                               uint32_t systems, struct host_size host)
{
    struct demand demand = { .weight_micro = WEIGHT_ONE };
    const Wafer__Workload *workload = spec->workload;

    if (!systems)
        return demand;
    demand.of[RESOURCE_JOBS] = 1;
    demand.of[RESOURCE_SYSTEMS] = demand.of[RESOURCE_NODES] = systems;
    demand.of[RESOURCE_GPUS] = pool ? (int64_t)pool_gpus(pool) * systems : 0;
    if (spec->program) {
        add_program(&demand, pool, spec->program, host);
    } else if (workload) {
        demand.of[RESOURCE_CPUS] = workload->cpus;
        demand.of[RESOURCE_MEMORY] =
            workload->host_memory ? workload->host_memory->bytes >> MIB_BITS : 0;
    }
    for (enum resource resource = 0; resource < RESOURCES; resource++)
        demand.of[resource] = min_i64(demand.of[resource], UINT32_MAX); /* as it is recorded */
    return demand;
}

/* The price of each of its systems: the largest product of an amount and its price. */
static int64_t price_of(const struct pool *pool, const struct demand *demand, int64_t factor_micro)
{
    __int128 most = 0;

    for (enum resource resource = 0; pool && demand->of[RESOURCE_JOBS] && resource < RESOURCES;
         resource++) {
        __int128 product = (__int128)pool->prices[resource] * demand_use(demand, resource, HOUR_US);
        most = product > most ? product : most;
    }
    int64_t price_micro = saturate(most / (int64_t)HOUR_US / (demand->of[RESOURCE_SYSTEMS] ?: 1));
    return saturate((__int128)price_micro * factor_micro / WEIGHT_ONE);
}

struct demand demand_of_spec(const struct pool *pool, const Wafer__JobSpec *spec, uint32_t systems,
                             int64_t factor_micro)
{
    struct demand demand =
        requested(pool, spec, systems, pool ? pool->largest_host : (struct host_size){});

    demand.of[RESOURCE_COST] = saturate((__int128)price_of(pool, &demand, factor_micro) * systems);
    return demand;
}

/* ---- jobs ---- */

/* Many jobs share a spec, and reading its requests takes a search of its variables. */
static struct demand of_pending(const struct job *job, uint32_t systems)
{
    const struct quota_class *class = job_quotas(job);
    struct spec *spec = (struct spec *)job_sized_for(job, job->account->pool);
    struct known_demand *known = &spec->demand;
    const struct host_size host = class->pool ? class->pool->largest_host : (struct host_size){};
    bool is_known = known->pool == class->pool && known->factor_micro == class->factor_micro &&
                    memcmp(&known->host, &host, sizeof(host)) == 0 &&
                    known->demand.of[RESOURCE_SYSTEMS] == systems;

    if (!is_known)
        *known = (struct known_demand){ class->pool, host, class->factor_micro,
                                        demand_of_spec(class->pool, spec->message, systems,
                                                       class->factor_micro) };
    return known->demand;
}

struct demand demand_of_job(const struct job *job, uint32_t systems)
{
    const Wafer__UsedState *used = job_used(&job->state);

    if (!job_has_systems(job) || systems != job->state.n_systems)
        return of_pending(job, systems);
    struct demand demand = used->has_nodes
                               ? (struct demand){ .of = { [RESOURCE_SYSTEMS] = systems,
                                                          [RESOURCE_NODES] = used->nodes,
                                                          [RESOURCE_GPUS] = used->gpus,
                                                          [RESOURCE_CPUS] = used->cpus,
                                                          [RESOURCE_MEMORY] = used->memory_mib,
                                                          [RESOURCE_JOBS] = 1 } }
                               : of_pending(job, systems);
    demand.weight_micro = job_weight_micro(job) / systems;
    if (used->has_price_micro)
        demand.of[RESOURCE_COST] = used->price_micro * systems;
    return demand;
}

struct demand demand_of_class(const struct job *job, const struct pool *pool,
                              struct job_class class, uint32_t systems)
{
    return demand_of_spec(pool, job_sized_for(job, pool->name)->message, systems,
                          qos_factor_micro(&pool->core->qos, class.qos));
}

/* An exclusive script takes only as many systems as its quotas allow. */
uint32_t demand_systems_in(const struct job *job, const char *queue)
{
    const struct spec *sized = job_sized_for(job, queue);
    uint32_t systems = job_systems_in(job, queue);

    return program_whole_nodes(sized->message) && sized->terms.systems_min < systems
               ? sized->terms.systems_min
               : systems;
}

void demand_grant(const struct core *core, const struct job *job, const struct system *first,
                  uint32_t count, Wafer__UsedState *used)
{
    const struct pool *pool = job_pool(core, job);
    const struct group *own = &first->agent->groups[0];
    struct demand demand =
        requested(pool, job_sized(job)->message, count,
                  (struct host_size){ .cpus = own->cpus, .memory_mib = own->host_memory_mib });

    demand.weight_micro = capacity_weight_micro(core, job, first->host);
    SET(used, price_micro, price_of(pool, &demand, job_quotas(job)->factor_micro));
    UNSET(used, weight_micro);
    if (demand.weight_micro != WEIGHT_ONE)
        SET(used, weight_micro, demand.weight_micro);
    SET(used, nodes, (uint32_t)demand.of[RESOURCE_NODES]);
    used->has_gpus = (used->gpus = (uint32_t)demand.of[RESOURCE_GPUS]) > 0;
    used->has_cpus = (used->cpus = (uint32_t)demand.of[RESOURCE_CPUS]) > 0;
    used->has_memory_mib = (used->memory_mib = (uint32_t)demand.of[RESOURCE_MEMORY]) > 0;
}

/* ---- amounts ---- */

int64_t demand_use(const struct demand *demand, enum resource resource, int64_t span_us)
{
    __int128 use = (__int128)demand->of[resource] * span_us;

    if (resource == RESOURCE_COST || resource == RESOURCE_MEMORY)
        return saturate(use / (resource == RESOURCE_COST ? HOUR_US : 1024));
    if (resource == RESOURCE_SYSTEMS || resource == RESOURCE_GPUS)
        return saturate((__int128)saturate(use) * demand->weight_micro / WEIGHT_ONE);
    return saturate(use);
}

int64_t demand_amount(const struct demand *demand, const struct limit *limit, int64_t limit_us)
{
    enum resource resource = limit->resource;

    if (limit_is_metered(limit))
        return 0;
    if (limit->measure != MEASURE_HELD_HOURS && limit->measure != MEASURE_EACH_HOURS)
        return demand->of[resource];
    if (limit_us == NO_LIMIT)
        return demand->of[resource] ? NO_LIMIT : 0;
    int64_t use = demand_use(demand, resource, limit_us);
    return resource == RESOURCE_COST ? use : use / (HOUR_US / SECOND_US);
}
