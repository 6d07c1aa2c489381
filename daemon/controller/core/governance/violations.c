#include "core/governance/violations.h"

#include <string.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "core/attempt/storing.h"
#include "core/governance/clearance.h"
#include "core/governance/parents.h"
#include "core/governance/suspensions.h"
#include "core/governance/users.h"
#include "core/usage/job_class.h"

static void add(struct violations *list, const struct violation *violation)
{
    ARRAY_RESERVE(list->items, list->count, list->capacity);
    list->items[list->count++] = *violation;
}

static void add_if(struct violations *list, enum rule rule, bool is_broken)
{
    if (is_broken)
        add(list, &(struct violation){ .rule = rule });
}

/* ---- access ---- */

static void find_in_parent(const struct core *core, const struct proposal *proposal,
                           struct violations *list)
{
    const struct job *job = proposal->job;
    struct parent parent;

    if (job && !proposal->enters_project && parent_was_used(job))
        return;
    if (!parent_find(core, job, proposal->lineage, &parent))
        return;
    /* While the job waits for its parent, that job may still move, and a right may return. */
    bool has_checkpoint = !job || job->state.origin;
    add_if(list, RULE_PARENT_BORDER,
           (has_checkpoint || proposal->enters_project) &&
               !border_admits(parent.border, proposal->project));
    if (!job)
        add_if(list, RULE_PARENT_READ,
               proposal->rights && !parent_is_readable(&parent, proposal->rights));
    else if (proposal->asks_of_rights)
        add_if(list, RULE_PARENT_READ,
               has_checkpoint && !parent.is_assumed &&
                   !parent_is_readable(&parent, proposal->rights));
    else if (!proposal->enters_project && !parent.is_assumed)
        add_if(list, RULE_PARENT_READ,
               reading_is_lost(core, job, &parent, &list->is_reader) && has_checkpoint);
}

/* `rights` are the owner's, or NULL if they are unknown. Returns the job as those see it. */
static struct object find_in_datasets(const struct core *core, const struct proposal *proposal,
                                      const struct rights *rights, struct violations *list)
{
    struct object object = { proposal->uid, proposal->project, proposal->label.level, PROJECT_ANY };

    if (proposal->label.limits_projects)
        object.limit = lineage_project_limit(core, proposal->lineage, proposal->project);
    add_if(list, RULE_DATASET_PROJECT, object.limit == PROJECT_UNLISTED);
    add_if(list, RULE_DATASET_MEMBER,
           object.limit && rights && !rights_include_member(rights, proposal->project));
    return object;
}

/* A job on classified or registered data needs rights that follow from the user database. A session
 * keeps the groups of its login, also after the user has left them. */
static bool needs_login_groups(const struct core *core, const struct proposal *proposal,
                               const struct object *object)
{
    bool is_protected = object->level >= WAFER__LABEL__LEVEL__confidential ||
                        (proposal->lineage.data && lineage_is_registered(core, proposal->lineage));
    struct rights listed;
    struct parent parent;

    if (!is_protected || !owner_entry_rights(core, proposal->uid, &listed))
        return false;
    bool reads_parent = !proposal->job && parent_find(core, NULL, proposal->lineage, &parent);
    return !rights_permit(&listed, WAFER__ROLE__ACTION__submit, object) ||
           (reads_parent && !parent_is_readable(&parent, &listed));
}

static void find_on_entry(const struct core *core, const struct proposal *proposal,
                          struct violations *list)
{
    const struct job *job = proposal->job;
    int clearance = rights_submit_level(proposal->rights, proposal->project);

    add_if(list, RULE_MEMBERSHIP, clearance < 0);
    find_in_parent(core, proposal, list);
    const struct object object = find_in_datasets(core, proposal, proposal->rights, list);
    add_if(list, RULE_CLEARANCE, (int)proposal->label.level > clearance);
    add_if(list, RULE_OWN_BORDER,
           job && !border_admits(job_own_border(core, job), proposal->project));
    add_if(list, RULE_LOGIN_GROUPS, !list->count && needs_login_groups(core, proposal, &object));
}

static bool stays_cleared(const struct core *core, const struct proposal *proposal,
                          const struct rights *rights, struct object object)
{
    const Wafer__JobData *data = proposal->lineage.data;

    /* Data that was raised above the clearance at submission has its own pending reason. */
    if (data && data->clearance < object.level)
        object.level = data->clearance;
    return !owner_is_deleted(core, proposal->uid) &&
           (rights_permit(rights, WAFER__ROLE__ACTION__submit, &object) ||
            rights_permit(rights, WAFER__ROLE__ACTION__resume, &object));
}

/* A job that was admitted to its project breaks a rule only if a right is known to have ended. */
static void find_lost_access(const struct core *core, const struct proposal *proposal,
                             struct violations *list)
{
    const struct job *job = proposal->job;

    add_if(list, RULE_ACCOUNT, user_is_replaced(core, proposal->uid));
    if (!job || clearance_applies(core, job)) {
        struct rights known;
        const struct rights *rights = proposal->rights;
        if (!rights && job && owner_rights(core, proposal->uid, &known))
            rights = &known;
        const struct object object = find_in_datasets(core, proposal, rights, list);
        add_if(list, RULE_CLEARANCE, rights && !stays_cleared(core, proposal, rights, object));
    }
    bool has_left = job && !proposal->asks_of_rights &&
                    membership_is_lost(core, job, core->now_us, &list->is_member);
    bool is_denied = proposal->rights && !rights_keep_project(proposal->rights, proposal->project);
    add_if(list, RULE_MEMBERSHIP, has_left || is_denied);
    find_in_parent(core, proposal, list);
}

/* ---- quotas ---- */

/* One scope of a proposal. */
struct trial {
    const struct core *core;
    const struct proposal *proposal;
    enum pool_use use;
    const struct quota_scope *scope;
    const struct demand *demand;
    bool is_entered;
    struct violations *list;
};

static struct quota_party party_in(const struct proposal *proposal, enum pool_use use)
{
    return (struct quota_party){ proposal->uid, proposal->project, proposal->pools[use].pool,
                                 proposal->pools[use].class };
}

static struct violation *add_limit(const struct trial *trial, const struct limit *limit,
                                   int64_t value)
{
    add(trial->list,
        &(struct violation){ .rule = RULE_QUOTA,
                             .use = trial->use,
                             .scope = *trial->scope,
                             .limit = limit,
                             .is_entered = trial->is_entered,
                             .value = value,
                             .bound = value < limit->least ? limit->least : limit->most });
    return &trial->list->items[trial->list->count - 1];
}

static struct demand demand_for(const struct core *core, const struct pool_demand *there)
{
    return demand_of_spec(there->pool, there->spec, there->systems,
                          qos_factor_micro(&core->qos, there->class.qos));
}

/* What the active job counts as in the quota, if it has the size that it asks for. */
static int64_t present_amount(const struct quota *quota, const struct job *job)
{
    return quota && job && quota_counts(quota, job)
               ? quota_need_with(quota, job, demand_systems_in(job, job_queue(job)))
               : 0;
}

/* What the wanted replicas and standbys need of the limit, beyond those that the service has. */
static __int128 added_by_replicas(const struct trial *trial, const struct limit *limit,
                                  const struct quota *quota, int64_t each)
{
    const struct proposal *proposal = trial->proposal;
    __int128 added = 0;

    for (enum pool_use use = 0; use < POOL_USES; use++) {
        const struct pool_demand *there = &proposal->pools[use];
        const struct quota_party party = party_in(proposal, use);
        if (!there->jobs || !scope_selects(trial->scope, &party))
            continue;
        added += (__int128)there->jobs * (limit->resource == RESOURCE_JOBS
                                              ? 1
                                              : demand_for(trial->core, there).of[limit->resource]);
    }
    for (size_t i = 0; proposal->service && i < proposal->service->n_replicas; i++) {
        const struct job *job = core_job(trial->core, proposal->service->replicas[i]->job);
        if (job && !job_state_is_terminal(job->state.state) && !replica_is_leaving(job) &&
            !job_is_storing(job))
            added -= present_amount(quota, job);
    }
    /* A new revision starts its first replica beside the old ones. */
    return added < each && proposal->enters_project && trial->use == POOL_OWN ? each : added;
}

struct addition {
    const struct limit *limit;
    uint64_t party; /* the hash of the project's or queue's name */
    __int128 amount;
};

static __int128 additions_add(struct additions *additions, const struct quota_scope *scope,
                              const struct limit *limit, int64_t amount)
{
    uint64_t party = scope->name ? hash64(scope->name, strlen(scope->name)) : 0;

    for (size_t i = 0; i < additions->count; i++)
        if (additions->items[i].limit == limit && additions->items[i].party == party)
            return additions->items[i].amount += amount;
    ARRAY_RESERVE(additions->items, additions->count, additions->capacity);
    additions->items[additions->count++] = (struct addition){ limit, party, amount };
    return amount;
}

/* A running job that an update brings into the scope keeps its demand. quota_moves.h checks that
 * job alone, so it counts here only together with other tasks of its array. */
static __int128 added_by_running(const struct trial *trial, const struct limit *limit)
{
    const struct proposal *proposal = trial->proposal;
    const struct job *job = proposal->job;

    if (!proposal->additions || !job || !job_holds_systems(job) || !trial->is_entered ||
        trial->use != POOL_OWN || limit->measure != MEASURE_ACTIVE)
        return 0;
    int64_t own = demand_of_job(job, job_held_count(job)).of[limit->resource];
    __int128 sum = additions_add(proposal->additions, trial->scope, limit, own);
    return sum > own ? sum : 0;
}

/* What the request adds to a limit on waiting or active jobs. A job that stays in the scope adds
 * its growth, such as more systems or a higher price. */
static __int128 added_by_request(const struct trial *trial, const struct limit *limit,
                                 const struct quota *quota, int64_t each)
{
    const struct proposal *proposal = trial->proposal;
    uint64_t jobs = proposal->pools[trial->use].jobs;
    int64_t growth = each - present_amount(quota, proposal->job);

    if (proposal->counts_replicas)
        return added_by_replicas(trial, limit, quota, each);
    if (!jobs)
        return added_by_running(trial, limit);
    if (growth <= 0)
        return 0;
    if (!proposal->additions)
        return (__int128)jobs * growth;
    /* The tasks of an active array may differ in size, but each is one job. */
    __int128 sum = additions_add(proposal->additions, trial->scope, limit, growth);
    return limit->resource == RESOURCE_JOBS && sum < jobs ? jobs : sum;
}

/* What one job counts as in the limit. Negative: it is not checked. */
static int64_t amount_of(const struct trial *trial, const struct limit *limit)
{
    const struct proposal *proposal = trial->proposal;
    const struct pool_demand *there = &proposal->pools[trial->use];
    bool has_tasks = trial->is_entered && !proposal->counts_replicas && there->jobs;

    switch (limit->resource) {
    case RESOURCE_TIME: return proposal->limit_us ?: -1;
    case RESOURCE_GRACE: return proposal->grace_us ?: -1;
    case RESOURCE_PRIORITY: return there->class.priority;
    case RESOURCE_TASKS:
        return has_tasks && (there->jobs > 1 || limit->least) ? (int64_t)there->jobs : -1;
    case RESOURCE_STORAGE: return -1;
    default: break;
    }
    if (limit->resource == RESOURCE_JOBS && limit->measure >= MEASURE_ACTIVE)
        return 1;
    return there->systems ? demand_amount(trial->demand, limit, proposal->limit_us) : -1;
}

/* A request that is too large for an empty quota is rejected for good. A single job is not, so that
 * `pending: 0` closes a queue for a while. */
static void find_in_count(const struct trial *trial, const struct limit *limit, int64_t each)
{
    const struct proposal *proposal = trial->proposal;
    const struct quota *quota = quota_find(trial->core, trial->scope, limit);
    __int128 sum = each ? added_by_request(trial, limit, quota, each) : 0;
    int64_t present = quota ? quota->used : 0, added = sum < NO_LIMIT ? (int64_t)sum : NO_LIMIT;
    int64_t alone = max_i64(added, each);

    if (sum <= 0)
        return;
    if (alone > limit->most && alone > 1 && !proposal->counts_replicas) {
        add_limit(trial, limit, alone);
    } else if (added > limit->most - present) {
        struct violation *violation =
            add_limit(trial, limit, min_i64(added, NO_LIMIT - present) + present);
        violation->is_temporary = true;
        violation->present = present;
    }
}

static void find_in_limit(const struct trial *trial, const struct limit *limit)
{
    int64_t amount = amount_of(trial, limit);

    if (amount < 0)
        return;
    if (limit->measure >= MEASURE_ACTIVE)
        find_in_count(trial, limit, amount);
    else if (amount < limit->least || amount > limit->most)
        add_limit(trial, limit, amount);
}

static void find_in_pool(const struct core *core, const struct proposal *proposal,
                         enum pool_use use, struct violations *list)
{
    const struct quota_party party = party_in(proposal, use);
    const struct quota_party before = proposal->job ? job_party(core, proposal->job) : party;
    const struct demand demand = demand_for(core, &proposal->pools[use]);

    party_foreach_scope (core, &party, each) {
        bool is_entered = !proposal->job || !scope_selects(&each.scope, &before);
        const struct trial trial = { core, proposal, use, &each.scope, &demand, is_entered, list };
        scope_foreach_limit (&each.scope, party.pool, limit)
            find_in_limit(&trial, limit);
    }
}

/* ---- proposals ---- */

struct violations violations_find(const struct core *core, const struct proposal *proposal,
                                  unsigned rules)
{
    struct violations list = { .items = NULL };

    if (rules & RULES_OF_ACCESS && suspension_of_user(core, proposal->uid))
        add_if(&list, RULE_OWNER_SUSPENDED, true);
    else if (rules & RULES_OF_ACCESS && lineage_suspended(core, proposal->lineage))
        add_if(&list, RULE_DATASET_SUSPENDED, true);
    else if (rules & RULES_OF_ACCESS)
        (proposal->enters_project ? find_on_entry : find_lost_access)(core, proposal, &list);
    for (enum pool_use use = 0; rules & RULES_OF_QUOTAS && quotas_exist(core) && use < POOL_USES;
         use++)
        if (use == POOL_OWN || proposal->pools[use].pool)
            find_in_pool(core, proposal, use, &list);
    return list;
}

int64_t quota_limit_us(const struct job_terms *terms)
{
    return terms->limit_us ? terms->limit_us : INT64_MAX;
}

static struct pool_demand demand_in(const struct core *core, const struct job *job,
                                    const char *name)
{
    const struct pool *pool = core_pool(core, name);

    return (struct pool_demand){ .pool = pool,
                                 .class = job_class_in(core, job, pool),
                                 .spec = job_sized_for(job, name)->message,
                                 .systems = demand_systems_in(job, name) };
}

struct proposal proposal_of_job(const struct core *core, const struct job *job, unsigned rules)
{
    const Wafer__JobSpec *spec = job->spec->message;
    struct proposal proposal = { .job = job,
                                 .uid = job->state.uid,
                                 .project = spec->project,
                                 .lineage = job_lineage(job),
                                 .limit_us = job_quota_limit_us(job),
                                 .grace_us = job->spec->terms.grace_us };

    if (rules & RULES_OF_ACCESS)
        proposal.label = job_data_label(core, job);
    if (!(rules & RULES_OF_QUOTAS))
        return proposal;
    proposal.pools[POOL_OWN] = demand_in(core, job, job_queue(job));
    if (spec->fallback)
        proposal.pools[POOL_FALLBACK] = demand_in(core, job, spec->fallback->pool);
    if (job->state.next_queue)
        proposal.pools[POOL_NEXT] = demand_in(core, job, job->state.next_queue);
    return proposal;
}

static bool is_same_limit(const struct violation *a, const struct violation *b)
{
    return a->rule == b->rule && a->use == b->use && a->limit == b->limit && a->bound == b->bound &&
           a->is_temporary == b->is_temporary &&
           strcmp(a->scope.name ?: "", b->scope.name ?: "") == 0;
}

bool violations_cover(const struct violations *before, const struct violation *violation)
{
    for (size_t i = 0; i < before->count; i++) {
        const struct violation *had = &before->items[i];
        if (is_same_limit(had, violation))
            return llabs(violation->value - violation->bound) <= llabs(had->value - had->bound);
    }
    return false;
}
