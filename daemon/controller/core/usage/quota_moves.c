#include "core/usage/quota_moves.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "core/attempt/storing.h"
#include "core/governance/violations.h"
#include "core/placement/claims.h"
#include "core/state/state.h"
#include "core/usage/job_class.h"

/* Whether no job of that size could ever start under the limit. */
static bool limits_size(const struct limit *limit)
{
    return (limit->measure == MEASURE_HELD || limit->measure == MEASURE_HELD_HOURS) &&
           !limit_is(limit, MEASURE_HELD, RESOURCE_JOBS);
}

static bool prevents_move(const struct violation *violation)
{
    /* Active jobs keep their priority when a queue's rule without `only` changes. */
    bool keeps_priority =
        violation->limit->resource == RESOURCE_PRIORITY && !violation->scope.rule->only.text;

    return limits_size(violation->limit) || (violation->is_entered && !keeps_priority);
}

bool quotas_accept_as(const struct core *core, const struct job *job, const struct pool *pool,
                      struct job_class class, uint32_t systems)
{
    struct proposal moved = proposal_of_job(core, job, 0);

    moved.pools[POOL_OWN] = (struct pool_demand){ .pool = pool,
                                                  .class = class,
                                                  .spec = job_sized_for(job, pool->name)->message,
                                                  .systems = systems };
    owned(violations_done) struct violations found = violations_find(core, &moved, RULES_OF_QUOTAS);
    for (size_t i = 0; i < found.count; i++)
        if (prevents_move(&found.items[i]))
            return false;
    return true;
}

static bool has_room(const struct core *core, const struct quota_scope *scope,
                     const struct limit *limit, const struct demand *demand, int64_t limit_us)
{
    if (limit->measure == MEASURE_USED)
        return !meter_is_spent(core, scope, limit);
    if (limit->measure == MEASURE_STORED || limit_is_on_one_job(limit) ||
        (limit->measure == MEASURE_WAITING && !scope->rule->only.text))
        return true;
    const struct quota *quota = quota_find(core, scope, limit);
    return demand_amount(demand, limit, limit_us) <= limit->most - (quota ? quota->used : 0);
}

bool quotas_accept_now_as(const struct core *core, const struct job *job, const struct pool *pool,
                          struct job_class class, uint32_t systems)
{
    const struct quota_party before = job_party(core, job);
    const struct quota_party after = { before.uid, before.project, pool, class };

    party_foreach_scope (core, &after, each) {
        if (scope_selects(&each.scope, &before))
            continue;
        const struct demand demand = demand_of_class(job, pool, class, systems);
        scope_foreach_limit (&each.scope, pool, limit)
            if (!has_room(core, &each.scope, limit, &demand, job_quota_limit_us(job)))
                return false;
    }
    return quotas_accept_as(core, job, pool, class, systems);
}

bool quotas_accept(const struct core *core, const struct job *job, const struct pool *pool,
                   uint32_t systems)
{
    return !quotas_exist(core) ||
           quotas_accept_as(core, job, pool, job_class_in(core, job, pool), systems);
}

bool quotas_accept_now(const struct core *core, const struct job *job, const struct pool *pool,
                       uint32_t systems)
{
    return !quotas_exist(core) ||
           quotas_accept_now_as(core, job, pool, job_class_in(core, job, pool), systems);
}

uint32_t quotas_most_systems(const struct job *job, const struct pool *pool, uint32_t systems)
{
    const struct core *core = pool->core;
    struct quota_party party = job_party(core, job);

    party.class = job_class_in(core, job, pool);
    party.pool = pool;
    party_foreach_scope (core, &party, each)
        scope_foreach_limit (&each.scope, pool, limit) {
            if (limit->resource >= RESOURCES || !(limits_size(limit) || limit_is_on_one_job(limit)))
                continue;
            for (; systems; systems--) {
                const struct demand demand = demand_of_class(job, pool, party.class, systems);
                if (demand_amount(&demand, limit, job_quota_limit_us(job)) <= limit->most)
                    break;
            }
        }
    return systems;
}

/* ---- new terms for running jobs ---- */

/* A job that is stopping for a move still counts in the pool of its systems. */
static struct quota_party counted_party(const struct core *core, const struct job *job)
{
    struct quota_party party = job_party(core, job);

    party.pool = job_quotas(job)->pool;
    return party;
}

/* What the running jobs and claims would use of the limit after the change. */
static int64_t use_after(const struct core *core, const struct quota_scope *scope,
                         const struct limit *limit, const struct running_change *change)
{
    struct map devices = MAP_EMPTY; /* the first system of each job that is counted */
    __int128 use = 0;
    size_t count;
    owned(free) struct job **jobs = claims_and_holders(core, &count);

    for (size_t i = 0; i < count; i++) {
        struct job *job = jobs[i];
        bool changes =
            job == change->job || (change->whole_array && job->array == change->job->array);
        struct quota_party party = counted_party(core, job);
        if (changes)
            party.class = change->class;
        /* An update ends a claim, and the job of a claim is among the pending ones. */
        if (!scope_selects(scope, &party) || !scope_counts_pool(scope, limit, party.pool) ||
            (job->has_claim && (changes || limit->measure == MEASURE_ACTIVE)))
            continue;
        if (limit_counts_devices(limit) && !job->has_claim) { /* a shared GPU counts once */
            if (map_get(&devices, job->state.systems[0]))
                continue;
            map_put(&devices, job->state.systems[0], job);
        }
        const struct demand demand = demand_of_job(job, job->entry.systems);
        use += demand_amount(&demand, limit, changes ? change->limit_us : job_quota_limit_us(job));
    }
    map_done(&devices);
    const struct quota *quota = quota_find(core, scope, limit);
    if (quota && limit->measure == MEASURE_ACTIVE)
        use += quota->used - quota->used_by_running;
    return use < NO_LIMIT ? (int64_t)use : NO_LIMIT;
}

static char *lack_of_room(const struct core *core, const struct quota_scope *scope,
                          const struct limit *limit, const struct running_change *change)
{
    const char *currency = core->pools[0].currency;

    if (limit->measure == MEASURE_USED && meter_is_spent(core, scope, limit))
        return text_format("has no %s left", limit->resource <= RESOURCE_SYSTEMS
                                                 ? "system-hours or budget"
                                                 : limit_unit_text(limit, currency).text);
    if (limit_is_metered(limit) || limit_is_on_one_job(limit) || limit->measure == MEASURE_WAITING)
        return NULL;
    int64_t use = use_after(core, scope, limit, change);
    bool counts_jobs = limit->resource == RESOURCE_JOBS && limit->measure != MEASURE_HELD_HOURS;
    if (use <= limit->most)
        return NULL;
    return text_format("would %s %s %s%s, but the maximum is %s", counts_jobs ? "have" : "use",
                       limit_amount_text(limit, use).text,
                       !counts_jobs                     ? ""
                       : limit->measure == MEASURE_HELD ? "running "
                                                        : "pending and running ",
                       limit_unit_text(limit, currency).text,
                       limit_amount_text(limit, limit->most).text);
}

char *quotas_change_refusal(const struct core *core, const struct running_change *change)
{
    const struct quota_party before = counted_party(core, change->job);
    const struct quota_party after = { before.uid, before.project, before.pool, change->class };
    bool is_longer = change->limit_us > job_quota_limit_us(change->job);

    party_foreach_scope (core, &after, each) {
        bool is_entered = !scope_selects(&each.scope, &before);
        scope_foreach_limit (&each.scope, after.pool, limit) {
            if (!is_entered && !(is_longer && limit->measure == MEASURE_HELD_HOURS))
                continue;
            owned(free) char *why = lack_of_room(core, &each.scope, limit, change);
            if (!why)
                continue;
            owned(free) char *whose = quota_subject(&each.scope),
                             *source = quota_source(&each.scope);
            return text_format("%s %s%s", whose, why, source);
        }
    }
    return NULL;
}
