#include "core/cluster/capacity.h"

#include "base/buffer.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/size.h"
#include "core/attempt/storing.h"
#include "core/placement/schedule.h"
#include "core/placement/sharing.h"
#include "core/state/state.h"
#include "model/program_resources.h"

enum { MIB_BITS = 20 };

struct amounts {
    int64_t cpus, memory_mib;
};

static bool is_exclusive(const Wafer__JobSpec *spec)
{
    return spec->program && spec->program->batch && spec->program->batch->exclusive;
}

static struct amounts requested(const struct pool *pool, const Wafer__JobSpec *spec,
                                uint32_t systems)
{
    if (!spec->program)
        return (struct amounts){ 0, 0 };
    uint64_t bytes = program_memory_bytes(spec->program, systems);
    return (struct amounts){
        .cpus = program_scheduled_cpus(spec->program, systems, pool && pool->is_cpu),
        .memory_mib = (int64_t)(bytes >> MIB_BITS) + (bytes % (1 << MIB_BITS) != 0),
    };
}

static struct amounts limited(struct amounts request, const struct host *host)
{
    const struct group *group = &host->groups[0];

    if (!group->cpus)
        return request;
    return (struct amounts){ min_i64(request.cpus, group->cpus),
                             min_i64(request.memory_mib, group->host_memory_mib) };
}

/* Orders the results of limited() for one request. */
static __int128 size_of(struct amounts amounts)
{
    return (__int128)(amounts.cpus + 1) * (amounts.memory_mib + 1);
}

/* The request, limited by the host that satisfies most of it. Only hosts with enough systems are
 * considered, if there are any. */
static struct amounts fitted(const struct pool *pool, struct amounts request, uint32_t systems)
{
    const struct core *core = pool->core;
    size_t index = (size_t)(pool - core->pools);
    struct amounts best = request;
    uint32_t best_systems = 0;

    for (size_t i = 0; i < core->host_count; i++) {
        const struct host *host = core->hosts[i];
        uint32_t here = (uint32_t)min_i64(host->supply[index].known, systems);
        struct amounts part =
            host->groups[0].supply[index].known ? limited(request, host) : request;
        if (here > best_systems || (here == best_systems && size_of(part) > size_of(best))) {
            best = part;
            best_systems = here;
        }
        if (best_systems == systems && size_of(best) == size_of(request))
            break;
    }
    return best;
}

static struct amounts demand_of(const struct core *core, const struct job *job)
{
    const struct system *first =
        job->state.n_systems ? core_system(core, job->state.systems[0]) : NULL;
    const struct pool *pool = first ? first->pool : job_pool(core, job);

    if (!pool || !pool->counted || pool->grouped || !job->spec->message->program)
        return (struct amounts){ 0, 0 };
    uint32_t systems = job_systems_wanted(job);
    struct amounts demand = requested(pool, job_sized(job)->message, systems);
    if (!demand.memory_mib && program_requests_all_memory(job->spec->message->program))
        demand.memory_mib = UINT32_MAX;
    demand = fitted(pool, demand, systems);
    if (first)
        demand = limited(demand, first->host);
    return (struct amounts){ min_i64(demand.cpus, UINT16_MAX),
                             min_i64(demand.memory_mib, UINT32_MAX) };
}

bool capacity_fits_host(const struct core *core, const struct job *job, const struct host *host)
{
    const struct amounts demand = demand_of(core, job);

    return size_of(limited(demand, host)) == size_of(demand);
}

void capacity_set_demand(const struct core *core, struct job *job)
{
    const struct amounts demand = demand_of(core, job);
    const struct job_terms *terms = &job->spec->terms;
    bool of_host = demand.cpus || demand.memory_mib;

    job->entry.of_host = of_host;
    job->entry.workers = (uint16_t)(of_host ? demand.cpus : terms->workers);
    job->entry.memory_mib =
        (uint32_t)(of_host ? demand.memory_mib : terms->memory_bytes >> MIB_BITS);
    job->entry.is_exclusive = is_exclusive(job->spec->message);
}

bool capacity_demand_is_current(const struct core *core, const struct job *job)
{
    const struct amounts demand = demand_of(core, job);

    return demand.cpus == entry_cpus(&job->entry) &&
           demand.memory_mib == entry_host_memory_mib(&job->entry);
}

/* In a fabric, a job's systems may be on several hosts, so the request for one node is compared
 * with each of them. */
static struct amounts fitted_in_fabric(const struct pool *pool, struct amounts request)
{
    const struct core *core = pool->core;
    struct amounts best = request;
    bool found = false;

    for (size_t i = 0; i < core->host_count; i++) {
        const struct amounts part = limited(request, core->hosts[i]);
        if (found && size_of(part) <= size_of(best))
            continue;
        list_foreach (&core->hosts[i]->hosted, link)
            if (CONTAINER_OF(link, struct system, agent_link)->pool == pool) {
                best = part;
                found = true;
                break;
            }
        if (found && size_of(best) == size_of(request))
            break;
    }
    return best;
}

static void append_amounts(struct buffer *text, struct amounts amounts, bool has_cpus,
                           bool has_memory)
{
    char size[SIZE_TEXT_SIZE];

    if (has_cpus)
        buffer_format(text, "%lld CPU%s%s", (long long)amounts.cpus, amounts.cpus == 1 ? "" : "s",
                      has_memory ? " and " : "");
    size_format(amounts.memory_mib << MIB_BITS, size);
    if (has_memory)
        buffer_format(text, "%s of memory", size);
}

char *capacity_warning(const struct pool *pool, const Wafer__JobSpec *spec, uint32_t systems)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    if (!spec->program || pool->is_slurm || pool->grouped)
        return NULL;
    const struct amounts request =
        requested(pool, spec, pool->counted ? systems : program_systems_per_node(spec->program));
    if (!request.cpus && !request.memory_mib)
        return NULL;
    const struct amounts most =
        pool->counted ? fitted(pool, request, systems) : fitted_in_fabric(pool, request);
    bool lacks_cpus = most.cpus < request.cpus, lacks_memory = most.memory_mib < request.memory_mib;
    if (!lacks_cpus && !lacks_memory)
        return NULL;
    buffer_append_text(&text, "the job requests ");
    append_amounts(&text, request, lacks_cpus, lacks_memory);
    buffer_format(&text, ", but the largest host of pool %s has ", pool->name);
    append_amounts(&text, most, lacks_cpus, lacks_memory);
    if (pool->counted)
        buffer_append_text(&text, "; it will get that much");
    return buffer_text(&text);
}

void capacity_recount(const struct core *core, const struct host *host)
{
    list_foreach (&host->systems, link)
        system_foreach_job (CONTAINER_OF(link, struct system, host_link), job)
            capacity_set_demand(core, job);
}

void capacity_count_job(struct core *core, const struct job *job, int change)
{
    if (is_exclusive(job->spec->message) &&
        (job->state.state == WAFER__JOB__STATE__PENDING || job_holds_systems(job)))
        core->exclusive_jobs += (size_t)change;
}

void capacity_note_change(struct core *core, const struct system *system)
{
    bool matters = core->exclusive_jobs || system->claim || system->sharer_count ||
                   (system->job && entry_needs_host(&system->job->entry));

    for (size_t i = 0; matters && system->group->cpus && i < core->pool_count; i++)
        if (&core->pools[i] != system->pool && system->group->supply[i].known)
            scheduler_refill(core->pools[i].scheduler);
}

static int64_t allocated_cpus(const struct job *job, const struct host *host)
{
    return job->entry.is_exclusive && host ? host->groups[0].cpus : entry_cpus(&job->entry);
}

int64_t capacity_weight_micro(const struct core *core, const struct job *job,
                              const struct host *host)
{
    const struct pool *pool = job_pool(core, job);
    int64_t fraction_micro = sharing_fraction_micro(pool, job);

    if (fraction_micro)
        return fraction_micro;
    if (!pool->is_cpu || !allocated_cpus(job, host))
        return WEIGHT_ONE;
    return allocated_cpus(job, host) * WEIGHT_ONE / job->entry.systems;
}

void capacity_describe_start(const struct core *core, const struct job *job, Wafer__StartJob *start)
{
    const struct system *first = core_system(core, job->state.systems[0]);

    if (!first->group->cpus)
        return;
    if (allocated_cpus(job, first->host))
        SET(start, cpus, (uint32_t)allocated_cpus(job, first->host));
    if (entry_host_memory_mib(&job->entry))
        SET(start, memory_bytes, (uint64_t)entry_host_memory_mib(&job->entry) << MIB_BITS);
}

void capacity_view_job(const struct core *core, const struct job *job, Wafer__Job *view)
{
    const struct pool *pool = job_pool(core, job);
    const Wafer__Program *program = job->spec->message->program;
    struct amounts amounts =
        pool && pool->counted ? demand_of(core, job)
                              : requested(pool, job_sized(job)->message, job_systems_wanted(job));

    if (amounts.cpus)
        SET(view, cpus, (uint32_t)amounts.cpus);
    if (amounts.memory_mib)
        SET(view, memory_bytes, min_i64(amounts.memory_mib, UINT32_MAX) << MIB_BITS);
    if (program && program->gpu_fraction)
        view->gpu_fraction = view_decimal(program->gpu_fraction->micro);
}

static void add_running(void *userdata, const struct job *job, uint32_t systems, int64_t until_us)
{
    if (job_has_systems(job))
        group_add_use(userdata, job, systems);
}

/* It is at most the capacity, although jobs that started before it was known may exceed it. */
static struct amounts allocated(const struct host *host)
{
    int64_t used[LANE_SHARED] = { 0 };

    group_each(&host->groups[0], add_running, used);
    return limited(
        (struct amounts){ used[LANE_HOST] >= LANE_HOST_PLACES ? INT64_MAX : used[LANE_CPUS],
                          used[LANE_HOST_MEMORY] },
        host);
}

Wafer__HostResources *capacity_view_host(const struct host *host)
{
    if (!host->groups[0].cpus)
        return NULL;
    Wafer__HostResources *view = message_create(&wafer__host_resources__descriptor);
    const struct amounts used = allocated(host);

    view->name = text_copy(host->state.name);
    SET(view, cpus, host->groups[0].cpus);
    SET(view, cpus_allocated, (uint32_t)used.cpus);
    SET(view, memory_bytes, (int64_t)host->groups[0].host_memory_mib << MIB_BITS);
    SET(view, memory_allocated_bytes, used.memory_mib << MIB_BITS);
    return view;
}

bool pool_is_simulated(const struct pool *pool)
{
    return !pool->is_cpu && !pool_gpus(pool) && !pool->is_hardware;
}

void capacity_view_queue(const struct pool *pool, Wafer__Queue *view)
{
    const struct core *core = pool->core;

    if (pool_is_simulated(pool))
        SET(view, simulated, true);
    if (!pool->is_cpu)
        return;
    SET(view, is_cpu, true);
    if (pool->on_request)
        SET(view, on_request, true);
    for (size_t i = 0; i < core->host_count; i++) {
        const struct group *group = &core->hosts[i]->groups[0];
        int64_t idle = group->supply[pool - core->pools].free;
        int64_t taken =
            idle && group->cpus ? idle - (group->cpus - allocated(group->host).cpus) : 0;
        if (taken <= 0)
            continue;
        view->free -= (uint32_t)taken;
        view->busy += (uint32_t)taken;
    }
}
