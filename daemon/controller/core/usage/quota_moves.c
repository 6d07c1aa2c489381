#include "core/usage/quota_moves.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "core/attempt/storing.h"
#include "core/governance/violations.h"
#include "core/placement/claims.h"
#include "core/state/state.h"

bool quota_terms_select(const struct quota_terms *terms, const struct quota_party *party)
{
    const char *pool = party->pool ? party->pool->name : "";
    const char *name = terms->kind == QUOTA_QUEUE ? pool : party->project;
    bool is_member = terms->kind == QUOTA_USER ? terms->uid == party->uid
                                               : name && strcmp(name, terms->name) == 0;

    return is_member && quota_only_selects(&terms->limits.only, pool, party->priority);
}

/* quotas_select() has already removed the limit on hours if the rule does not count the pool. */
static bool is_spent(const struct core *core, const struct quota_terms *terms)
{
    const struct quota quota = {
        .kind = terms->kind, .uid = terms->uid, .name = (char *)terms->name, .limits = terms->limits
    };

    return meter_is_spent(core, &quota);
}

static bool has_room(const struct core *core, const struct quota_terms *terms, uint32_t systems)
{
    const struct quota_limits *limits = &terms->limits;
    struct quota empty;
    const struct quota *quota = quota_find(core, terms, &empty);
    bool may_submit = quota->pending + quota->running < limits->submitted;
    bool may_wait = may_submit && (!limits->only.text || quota->pending < limits->pending);
    bool may_run =
        (uint64_t)quota->used + systems <= limits->systems && quota->running < limits->running;

    return may_wait && may_run && !is_spent(core, terms);
}

static bool prevents_move(const struct violation *violation)
{
    /* Active jobs keep their priority when a queue's rule without `only` changes. */
    bool keeps_priority =
        violation->rule == RULE_MAX_PRIORITY && !violation->quota.limits.only.text;

    return violation->rule == RULE_SYSTEMS || (violation->is_entered && !keeps_priority);
}

bool quotas_accept(const struct core *core, const struct job *job, const struct pool *pool,
                   uint32_t priority, uint32_t systems)
{
    struct proposal moved = proposal_of_job(core, job, RULES_OF_QUOTAS);

    moved.pools[POOL_FALLBACK].pool = moved.pools[POOL_NEXT].pool = NULL;
    moved.pools[POOL_OWN] = (struct pool_demand){ .pool = pool, .systems = systems };
    moved.priority = priority;
    owned(violations_done) struct violations found = violations_find(core, &moved, RULES_OF_QUOTAS);
    for (size_t i = 0; i < found.count; i++)
        if (prevents_move(&found.items[i]))
            return false;
    return true;
}

bool quotas_accept_now(const struct core *core, const struct job *job, const struct pool *pool,
                       uint32_t priority, uint32_t systems)
{
    const struct quota_party before = job_party(core, job);
    const struct quota_party after = { before.uid, before.project, pool, priority };
    struct quota_terms terms[JOB_RULES_MAX];

    for (size_t i = 0, count = quotas_select(core, &after, terms); i < count; i++)
        if (!quota_terms_select(&terms[i], &before) && !has_room(core, &terms[i], systems))
            return false;
    return quotas_accept(core, job, pool, priority, systems);
}

/* ---- a new priority for running jobs ---- */

/* A job that is stopping for a move still counts in the pool of its systems. */
static struct quota_party counted_party(const struct core *core, const struct job *job)
{
    struct quota_party party = job_party(core, job);

    party.pool = core_pool(core, job->account->pool);
    return party;
}

struct use {
    size_t jobs, systems;
};

/* What the running jobs and claims would use of the quota after the change. */
static struct use use_after(const struct core *core, const struct quota_terms *terms,
                            const struct job *job, bool whole_array, uint32_t priority)
{
    struct map systems = MAP_EMPTY; /* a shared GPU counts once */
    struct use use = { 0, 0 };
    size_t count;
    owned(free) struct job **jobs = claims_and_holders(core, &count);

    for (size_t i = 0; i < count; i++) {
        struct job *other = jobs[i];
        bool changes = other == job || (whole_array && other->array == job->array);
        struct quota_party party = counted_party(core, other);
        if (changes)
            party.priority = priority;
        if (!quota_terms_select(terms, &party) ||
            (changes && other->has_claim)) /* an update ends a claim */
            continue;
        use.jobs++;
        if (!quota_counts_pool(&terms->limits, other->account->pool))
            continue;
        use.systems += other->has_claim ? other->entry.systems : 0;
        for (size_t n = 0; n < job_held_count(other); n++)
            map_put(&systems, other->state.systems[n], other);
    }
    use.systems += map_count(&systems);
    map_done(&systems);
    return use;
}

char *quotas_priority_refusal(const struct core *core, const struct job *job, bool whole_array,
                              uint32_t priority)
{
    const struct quota_party before = counted_party(core, job);
    const struct quota_party after = { before.uid, before.project, before.pool, priority };
    struct quota_terms terms[JOB_RULES_MAX];

    for (size_t i = 0, count = quotas_select(core, &after, terms); i < count; i++) {
        const struct quota_limits *limits = &terms[i].limits;
        if (quota_terms_select(&terms[i], &before))
            continue;
        const struct use use = use_after(core, &terms[i], job, whole_array, priority);
        owned(free) char *whose = quota_subject(terms[i].kind, terms[i].name, limits);
        owned(free) char *why = NULL;
        struct quota empty;
        size_t submitted = use.jobs + quota_find(core, &terms[i], &empty)->pending;
        if (use.systems > limits->systems)
            why = text_format("would use %zu systems, but the maximum is %u", use.systems,
                              limits->systems);
        else if (use.jobs > limits->running)
            why = text_format("would have %zu running jobs, but the maximum is %u", use.jobs,
                              limits->running);
        else if (submitted > limits->submitted)
            why = text_format("would have %zu pending and running jobs, but the maximum is %u",
                              submitted, limits->submitted);
        else if (is_spent(core, &terms[i]))
            why = text_copy("has no system-hours or budget left");
        if (why)
            return text_format("%s %s (quotas[%u] of scheduling.yaml)", whose, why, limits->rule);
    }
    return NULL;
}
