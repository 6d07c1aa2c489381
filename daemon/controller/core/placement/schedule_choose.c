/* Which systems a job gets: those that schedule.h finds for it. */
#include <assert.h>
#include <stdlib.h>

#include "base/memory.h"
#include "core/cluster/health.h"
#include "core/cluster/hosts.h"
#include "core/placement/named.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule_inside.h"
#include "scheduler/node_offers.h"

/* Why a job would rather have another one. */
enum reluctance { FINE, SLOW, SUSPECT, FAILED, RELUCTANCES };

static enum reluctance reluctance(const struct core *core, const struct job *job,
                                  const struct system *system)
{
    return health_avoids(core, job, system)     ? FAILED
           : health_suspects(core, job, system) ? SUSPECT
           : system->state.slow_permille        ? SLOW
                                                : FINE;
}

/* Hosts are chosen by their room alone: it may get one that has enough, but not enough good ones.
 */
static bool may_get_slow_elsewhere(const struct core *core, const struct job *job)
{
    for (size_t i = 0; i < core->host_count; i++) {
        size_t free = 0, slow = 0;
        list_foreach (&core->hosts[i]->systems, link) {
            const struct system *system = CONTAINER_OF(link, struct system, host_link);
            bool is_free = schedule_is_free(system, job_pool(core, job));
            free += is_free;
            slow += is_free && system->state.slow_permille;
        }
        if (core->hosts[i] != job_host(core, job) && free >= job->state.n_systems &&
            free - slow < job->state.n_systems)
            return true;
    }
    return false;
}

uint32_t schedule_better(const struct core *core, const struct job *job)
{
    const struct pool *pool = job_pool(core, job);
    uint32_t count = 0;

    if (!pool)
        return 0; /* the site no longer has it: nobody starts there again */
    /* Who waits would take them, and where systems are not alike it may wait itself. */
    if (pool->stopped || pool->is_laned || scheduler_count(pool->scheduler) ||
        may_get_slow_elsewhere(core, job))
        return 0;
    list_foreach (&job_host(core, job)->systems, link) {
        const struct system *system = CONTAINER_OF(link, struct system, host_link);
        count += schedule_is_free(system, pool) && named_allows(core, job, system) &&
                 reluctance(core, job, system) == FINE;
    }
    return count;
}

/* A program's files are still on the hosts of its last attempt. */
static bool has_run_on(const struct job *job, const struct system *system)
{
    const Wafer__OutcomeState *last = job->spec->message->program ? job->state.outcome : NULL;

    for (size_t i = 0; last && i < last->n_systems; i++)
        if (last->systems[i] == system->state.number)
            return true;
    return false;
}

/* The worst of the systems that it would get counts first, and then where its last attempt ran. */
unsigned schedule_host_cost(const struct core *core, const struct job *job, const struct host *agent,
                            uint32_t systems)
{
    const struct pool *pool = job_pool(core, job);
    uint32_t free[RELUCTANCES] = { 0 }, count = 0;
    bool has_run = false;
    unsigned worst = FINE;

    list_foreach (&agent->hosted, link) {
        const struct system *system = CONTAINER_OF(link, struct system, agent_link);
        has_run |= has_run_on(job, system);
        if (schedule_is_free(system, pool))
            free[reluctance(core, job, system)]++;
    }
    for (unsigned next = FINE; next < RELUCTANCES && count < systems; count += free[next++])
        worst = free[next] ? next : worst;
    return 2 * worst + !has_run;
}

/* Write at most `most` systems of the group that the job may have to `ret`. Returns how many. */
static uint32_t choose_of_group(const struct pool *pool, const struct job *job,
                                const struct group *group, unsigned from, uint32_t most,
                                struct system **ret)
{
    const struct lane_demand demand = entry_demand(&job->entry);
    int64_t used[LANE_SHARED];
    uint32_t count = 0;

    group_used(group, used);
    most = group_limit(group, &demand, used, most);
    list_foreach (&group->systems, link) {
        struct system *system = CONTAINER_OF(link, struct system, group_link);
        bool is_such = (from & CHOOSE_FREE && schedule_is_free(system, pool)) ||
                       (from & CHOOSE_SPARES && system->is_spare);
        if (count < most && is_such && system->pool == pool &&
            lane_choice_has(job->entry.choice, system->state.number) &&
            named_allows(pool->core, job, system) && reserved_is_open(system, job))
            ret[count++] = system;
    }
    return count;
}

static bool choose_of_groups(const struct pool *pool, const struct job *job, const struct host *host,
                             unsigned from, struct system **ret)
{
    uint32_t count = 0;

    for (size_t at = 0; at < host->groups->count && count < job->entry.systems; at++) {
        if (job->entry.one_group)
            count = 0;
        count += choose_of_group(pool, job, &host->groups[at], from, job->entry.systems - count,
                                 ret + count);
    }
    return count == job->entry.systems;
}

static bool choose_of_fabric(const struct pool *pool, const struct job *job,
                             const struct host *fabric, unsigned from, struct system **ret)
{
    const struct lane_demand demand = entry_demand(&job->entry);
    owned(free) struct node_offer *offers = memory_new(fabric->groups->count * sizeof(*offers));
    size_t count = 0;

    for (size_t at = 0; at < fabric->groups->count; at++) {
        const struct group *group = &fabric->groups[at];
        uint32_t free = group->supply[pool - pool->core->pools].free;
        uint32_t room = group->agent && (free || from & CHOOSE_SPARES)
                            ? choose_of_group(pool, job, group, from, demand.systems, ret)
                            : 0;
        if (room)
            offers[count++] = (struct node_offer){
                at, room, free,
                schedule_host_cost(pool->core, job, group->agent, lane_demand_unit(&demand)), 0
            };
    }
    if (!node_offers_accept(offers, count, &demand))
        return false;
    for (size_t i = 0; i < count; i++)
        ret += choose_of_group(pool, job, &fabric->groups[offers[i].group], from, offers[i].taken,
                               ret);
    return true;
}

bool schedule_choose(const struct core *core, const struct job *job, unsigned from,
                     struct system **ret)
{
    const struct pool *pool = job_pool(core, job);

    for (size_t i = 0; i < core->host_count; i++) {
        const struct host *host = core->hosts[i];
        if (host_answers(host) && host->supply[pool - core->pools].known &&
            (host->state.is_fabric && !pool->is_slurm ? choose_of_fabric(pool, job, host, from, ret)
                                                      : choose_of_groups(pool, job, host, from, ret)))
            return true;
    }
    return false;
}

/* The job gets the best systems of `host`, which may be a fabric. Among equals, those of its last
 * attempt come first, and then the lowest numbers. It gets one that failed under it only if the
 * scheduler was not told to avoid that. */
void schedule_pick(const struct core *core, const struct job *job, const struct host *host,
                   struct system **ret)
{
    const struct pool *pool = job_pool(core, job);
    uint32_t *shares = scheduler_shares(pool->scheduler), count = 0;

    assert(job->entry.systems <= LIMIT_SYSTEMS);
    for (unsigned next = job->state.outcome ? 0 : 1; next < 2 * RELUCTANCES; next++)
        list_foreach (&host->systems, link) {
            struct system *system = CONTAINER_OF(link, struct system, host_link);
            if (count == job->entry.systems)
                return;
            if (!schedule_is_free(system, pool) || !named_allows(core, job, system) ||
                2 * reluctance(core, job, system) + !has_run_on(job, system) != next ||
                (shares ? !shares[system->lane] : !reserved_is_open(system, job)))
                continue;
            ret[count++] = system;
            if (shares)
                shares[system->lane]--;
        }
    assert(count == job->entry.systems);
}
