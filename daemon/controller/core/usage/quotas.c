#include "core/usage/quotas.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "core/explain/forecast.h"
#include "core/attempt/attempts.h"
#include "core/attempt/storing.h"
#include "core/placement/claims.h"
#include "core/placement/schedule.h"
#include "core/placement/sharing.h"
#include "core/fallback/waiters.h"
#include "core/state/state.h"
#include "core/usage/accounts.h"
#include "core/usage/meters.h"

static const struct quota_limits unlimited = QUOTA_LIMITS_NONE;

/* ---- rules ---- */

/* The limits as they apply to the jobs of one pool. */
static struct quota_limits limits_in_pool(struct quota_limits limits, const char *pool)
{
    if (!quota_counts_pool(&limits, pool)) {
        limits.systems = QUOTA_UNLIMITED;
        limits.system_us = INT64_MAX;
    }
    return limits;
}

struct quota_walk quota_selective_rules(const struct core *core, enum quota_kind kind, uid_t uid,
                                        const char *name)
{
    bool needs_uid = kind == QUOTA_USER && core->quota_policy.count;

    return quota_policy_walk(&core->quota_policy, kind, needs_uid ? core_user_uid(core, uid) : 0, name);
}

/* The limits of a user, project or queue: those of `rule`, with an operator's override applied.
 * `rule` is the rule without `only`, and may be NULL. */
static struct quota_limits plain_limits(const struct core *core, const struct quota_rule *rule,
                                        enum quota_kind kind, uid_t uid, const char *name)
{
    struct quota_limits limits = rule ? rule->limits : unlimited;
    const Wafer__QuotaRule *set = quota_set_by_hand(core, kind, uid, name);

    if (kind == QUOTA_QUEUE) { /* all of its jobs are in one pool */
        limits = limits_in_pool(limits, name);
        limits.pool_count = 0;
    }
    if (set)
        quota_limits_take(&limits, set);
    return limits;
}

static struct quota_limits find_limits(const struct core *core, enum quota_kind kind, uid_t uid,
                                       const char *name)
{
    return plain_limits(core, quota_selective_rules(core, kind, uid, name).plain, kind, uid, name);
}

bool quota_has_rule(const struct core *core, enum quota_kind kind, uid_t uid, const char *name)
{
    return quota_selective_rules(core, kind, uid, name).is_named;
}

void quotas_limits(const struct core *core, const struct quota_party *party,
                   struct quota_limits ret[static QUOTA_KINDS])
{
    ret[QUOTA_USER] = find_limits(core, QUOTA_USER, party->uid, NULL);
    ret[QUOTA_PROJECT] =
        party->project ? find_limits(core, QUOTA_PROJECT, 0, party->project) : unlimited;
    ret[QUOTA_QUEUE] = party->pool ? party->pool->quota.limits : unlimited;
    for (int i = 0; party->pool && i < QUOTA_KINDS; i++)
        ret[i] = limits_in_pool(ret[i], party->pool->name);
}

size_t quotas_select(const struct core *core, const struct quota_party *party,
                     struct quota_terms ret[static JOB_RULES_MAX])
{
    const char *pool = party->pool ? party->pool->name : NULL;
    const char *names[] = { [QUOTA_PROJECT] = party->project, [QUOTA_QUEUE] = pool };
    size_t count = 0;

    if (!core->quota_policy.count && !core->level_count)
        return 0;
    for (enum quota_kind kind = 0; kind < QUOTA_KINDS; kind++) {
        const char *name = names[kind];
        uid_t uid = kind == QUOTA_USER ? party->uid : 0;
        if (kind != QUOTA_USER && !name)
            continue;
        struct quota_walk walk = quota_selective_rules(core, kind, uid, name);
        ret[count++] = (struct quota_terms){ kind, uid, name, plain_limits(core, walk.plain, kind, uid, name) };
        for (const struct quota_rule *rule; (rule = quota_walk_select(&walk, pool ?: "", party->priority));)
            ret[count++] = (struct quota_terms){ kind, uid, name, rule->limits };
    }
    for (size_t i = 0; pool && i < count; i++)
        if (ret[i].limits.pool_count)
            ret[i].limits = limits_in_pool(ret[i].limits, pool);
    return count;
}

struct quota_party job_party(const struct core *core, const struct job *job)
{
    return (struct quota_party){ .uid = job->state.uid,
                                 .project = job->spec->message->project,
                                 .pool = job_pool(core, job),
                                 .priority = job->spec->terms.priority };
}

/* ---- whose they are ---- */

void quota_init(struct quota *quota, enum quota_kind kind, const char *name)
{
    *quota = (struct quota){ .kind = kind, .name = (char *)name, .limits = unlimited };
    list_init(&quota->waiting);
    list_init(&quota->parked);
    quota->seated = &quota->waiting;
    quota->shelved = &quota->parked;
    list_init(&quota->open_link);
    list_init(&quota->meter_link);
}

static uint64_t project_key(const char *name)
{
    return hash64(name, strlen(name)) & UINT64_MAX >> 1;
}

const struct quota *quota_of_user(const struct core *core, uid_t uid)
{
    return map_get(&core->user_quotas, uid);
}

static struct quota *project_quota(const struct core *core, const char *name)
{
    struct quota *quota = map_get(&core->project_quotas, project_key(name));

    while (quota && strcmp(quota->name, name) != 0)
        quota = quota->next;
    return quota;
}

const struct quota *quota_of_project(const struct core *core, const char *project)
{
    return project_quota(core, project);
}

/* Search the list plain->further for the quota of the rule with these limits. NULL if no job has
 * had that quota. */
static struct quota *find_further(const struct quota *plain, const struct quota_limits *limits,
                                  bool counts_jobs)
{
    struct quota *quota = plain->further;

    while (quota && (quota->limits.only.text != limits->only.text || quota->counts_jobs != counts_jobs))
        quota = quota->further;
    return quota;
}

const struct quota *quota_find(const struct core *core, const struct quota_terms *terms,
                               struct quota *empty)
{
    const struct quota *quota = terms->kind == QUOTA_USER      ? quota_of_user(core, terms->uid)
                                : terms->kind == QUOTA_PROJECT ? project_quota(core, terms->name)
                                                               : &core_pool(core, terms->name)->quota;

    if (quota && terms->limits.only.text)
        quota = find_further(quota, &terms->limits, false);
    if (quota)
        return quota;
    quota_init(empty, terms->kind, terms->name);
    empty->uid = terms->uid;
    empty->limits = terms->limits;
    return empty;
}

static struct quota *get_further(struct core *core, struct quota *plain,
                                 const struct quota_limits *limits, bool counts_jobs)
{
    struct quota *quota = find_further(plain, limits, counts_jobs);

    if (quota)
        return quota;
    quota = NEW(struct quota);
    quota_init(quota, plain->kind, plain->name);
    quota->uid = plain->uid;
    quota->counts_jobs = counts_jobs;
    if (counts_jobs) {
        quota->limits.only = limits->only;
        quota->limits.rule = limits->rule;
        quota->limits.running = limits->running;
    } else {
        quota->limits = *limits;
    }
    quota->further = plain->further;
    plain->further = quota;
    meter_begin(core, quota);
    return quota;
}

static void quota_free(struct core *core, struct quota *quota)
{
    if (quota->rations[false] || quota->rations[true])
        forecast_forget(core->forecast); /* it points to this quota */
    list_remove(&quota->open_link);
    meter_end(quota);
    free(quota);
}

static struct job *parked_job(struct list *link)
{
    return CONTAINER_OF(link, struct job, parked_link);
}

/* Free the list plain->further. Its parked jobs move to `plain`, which places them again when it is
 * next filled. */
static void free_further(struct core *core, struct quota *plain)
{
    for (struct quota *quota; (quota = plain->further);) {
        list_foreach_safe (&quota->parked, link) {
            list_remove(link);
            quota_park(plain, parked_job(link));
        }
        plain->further = quota->further;
        quota_free(core, quota);
    }
}

void quotas_done(struct core *core)
{
    for (size_t i = 0; i < core->pool_count; i++)
        free_further(core, &core->pools[i].quota);
    quota_policy_done(&core->quota_policy);
}

static struct quota *join_user(struct core *core, uid_t uid)
{
    struct quota *quota = map_get(&core->user_quotas, uid);

    if (!quota) {
        quota = NEW(struct quota);
        quota_init(quota, QUOTA_USER, NULL);
        quota->uid = uid;
        quota->limits = find_limits(core, QUOTA_USER, uid, NULL);
        map_put(&core->user_quotas, uid, quota);
        meter_begin(core, quota);
    }
    quota->accounts++;
    return quota;
}

static struct quota *join_project(struct core *core, const char *name)
{
    struct quota *quota = project_quota(core, name);

    if (!quota) {
        uint64_t key = project_key(name);
        quota = NEW(struct quota);
        quota_init(quota, QUOTA_PROJECT, text_copy(name));
        quota->limits = find_limits(core, QUOTA_PROJECT, 0, name);
        quota->next = map_get(&core->project_quotas, key);
        map_put(&core->project_quotas, key, quota);
        meter_begin(core, quota);
    }
    quota->accounts++;
    return quota;
}

static void forget_project(struct core *core, struct quota *quota)
{
    uint64_t key = project_key(quota->name);
    struct quota *first = map_get(&core->project_quotas, key), **place = &first;

    while (*place != quota)
        place = &(*place)->next;
    *place = quota->next;
    if (first)
        map_put(&core->project_quotas, key, first);
    else
        map_remove(&core->project_quotas, key);
    free(quota->name);
}

static void leave(struct core *core, struct quota *quota)
{
    if (!quota || --quota->accounts)
        return;
    free_further(core, quota);
    if (quota->kind == QUOTA_USER)
        map_remove(&core->user_quotas, quota->uid);
    else
        forget_project(core, quota);
    quota_free(core, quota);
}

void quotas_join(struct core *core, struct account *account)
{
    struct pool *pool = core_pool(core, account->pool);

    account->quotas[QUOTA_USER] = join_user(core, account->uid);
    account->quotas[QUOTA_PROJECT] =
        *account->project ? join_project(core, account->project) : NULL;
    account->quotas[QUOTA_QUEUE] = pool ? &pool->quota : NULL;
}

/* Append the quotas of one user, project or queue that select the job. Returns the new count. */
static size_t add_quotas(struct core *core, struct quota *plain, const struct job *job,
                         struct quota **quotas, size_t count)
{
    struct quota_walk walk = quota_selective_rules(core, plain->kind, plain->uid, plain->name);

    quotas[count++] = plain;
    if (plain->limits.running != QUOTA_UNLIMITED)
        quotas[count++] = get_further(core, plain, &plain->limits, true);
    for (const struct quota_rule *rule;
         (rule = quota_walk_select(&walk, job->account->pool, job->spec->terms.priority));) {
        quotas[count++] = get_further(core, plain, &rule->limits, false);
        if (rule->limits.running != QUOTA_UNLIMITED)
            quotas[count++] = get_further(core, plain, &rule->limits, true);
    }
    return count;
}

void quotas_assign(struct core *core, struct job *job)
{
    struct account *account = job->account;
    struct quota *quotas[JOB_QUOTAS_MAX];
    size_t count = 0, limiting = 0;

    job->level = priority_level(job->spec->terms.priority) & (PRIORITY_LEVELS - 1);
    struct quota_lists *lists = &account->lists[job->level];
    if (lists->all)
        return;
    for (int i = 0; i < QUOTA_KINDS; i++)
        if (account->quotas[i])
            count = add_quotas(core, account->quotas[i], job, quotas, count);
    lists->all = memory_new(2 * (count + 1) * sizeof(struct quota *));
    lists->limiting = lists->all + count + 1;
    for (size_t i = 0; i < count; i++) {
        lists->all[i] = quotas[i];
        if (quota_is_limited(quotas[i]) && quota_counts_pool(&quotas[i]->limits, account->pool))
            lists->limiting[limiting++] = quotas[i];
    }
    lists->limiting_count = limiting;
}

static void forget_lists(struct account *account)
{
    for (size_t i = 0; i < PRIORITY_LEVELS; i++)
        free(TAKE(account->lists[i].all));
}

void quotas_leave(struct core *core, struct account *account)
{
    forget_lists(account);
    leave(core, account->quotas[QUOTA_USER]);
    leave(core, account->quotas[QUOTA_PROJECT]);
    for (int i = 0; i < QUOTA_KINDS; i++)
        account->quotas[i] = NULL;
}

struct quota *job_party_quota(const struct job *job, enum quota_kind kind)
{
    return job->account->quotas[kind];
}

bool quota_selects(const struct quota *quota, const struct job *job)
{
    job_foreach_quota (job, own)
        if (own == quota)
            return true;
    return false;
}

/* Whether the quota counts the job's pool. `quota` must be one of the job's quotas. */
static bool is_inside(const struct quota *quota, const struct job *job)
{
    return !quota->limits.pool_count || quota_counts_pool(&quota->limits, job->account->pool);
}

bool quota_counts(const struct quota *quota, const struct job *job)
{
    return quota_selects(quota, job) && is_inside(quota, job);
}

uint32_t quota_need(const struct quota *quota, const struct job *job)
{
    return quota->counts_jobs ? 1 : job->entry.systems;
}

/* Budgets and storage count in every pool. */
static bool is_spent_everywhere(const struct quota *quota)
{
    return quota->meter.spent && quota->meter.spent != METER_HOURS;
}

bool quota_is_spent_for(const struct quota *quota, const struct job *job)
{
    return quota->meter.spent && (is_spent_everywhere(quota) || is_inside(quota, job));
}

static bool has_spent_quota(const struct job *job)
{
    job_foreach_quota (job, quota)
        if (quota_is_spent_for(quota, job))
            return true;
    return false;
}

/* ---- what they use ---- */

static bool is_pending(const struct job *job)
{
    return job->state.state == WAFER__JOB__STATE__PENDING ||
           job->state.state == WAFER__JOB__STATE__HELD;
}

bool quota_is_limited(const struct quota *quota)
{
    return quota_capacity(quota) != QUOTA_UNLIMITED || !list_is_empty(&quota->meter_link);
}

bool quota_keeps(const struct quota *quota, uint32_t systems)
{
    return (uint64_t)quota->used + systems > quota_capacity(quota);
}

/* It may have too little room for all that wait with the scheduler. */
static bool may_be_exceeded(const struct quota *quota)
{
    uint32_t systems = quota->admitted + quota->barred;

    return systems && (quota->meter.spent || quota_keeps(quota, systems));
}

static bool stops_outside_jobs(const struct quota *quota)
{
    return quota->limits.pool_count && is_spent_everywhere(quota);
}

/* There may be room for those that are parked, or too little for those that are not. */
void quota_reopen(struct core *core, struct quota *quota)
{
    if ((may_be_exceeded(quota) || stops_outside_jobs(quota) || !list_is_empty(&quota->parked)) &&
        list_is_empty(&quota->open_link))
        list_push_tail(&core->open_quotas, &quota->open_link);
}

bool quotas_limit(const struct job *job)
{
    return job_quotas(job)->limiting_count > 0;
}

bool quotas_let_back(const struct job *job, uint32_t more)
{
    job_foreach_limiting_quota (job, quota) {
        bool is_awaited =
            !list_is_empty(&quota->parked) && job_comes_before(parked_job(quota->parked.next), job);
        if (quota_keeps(quota, quota->counts_jobs ? 0 : more) || is_awaited)
            return false;
    }
    return !has_spent_quota(job);
}

/* Count a running job's systems in (1) or out (-1). A shared GPU is used while any of the quota's jobs
 * holds it, and it is stopping while all of them are. The other jobs with an id below
 * `counted_below` are already counted. */
static void count_systems(const struct core *core, struct quota *quota, const struct job *job,
                          int change, uint64_t counted_below)
{
    struct job *mates[LIMIT_SHARERS + 1];
    int systems = quota->counts_jobs ? 1 : (int)job_held_count(job), used = systems;
    int stopping = job->state.state == WAFER__JOB__STATE__STOPPING ? systems : 0;
    size_t count = sharing_quota_mates(core, job, quota, mates), stopping_mates = 0;

    while (count && mates[count - 1]->state.id >= counted_below)
        count--;
    for (size_t i = 0; i < count; i++)
        stopping_mates += mates[i]->state.state == WAFER__JOB__STATE__STOPPING;
    if (count) {
        used = 0;
        stopping = stopping_mates == count ? stopping - 1 : 0;
    }
    quota->used += (uint32_t)(change * used);
    quota->stopping += (uint32_t)(change * stopping);
    quota->weight_micro += change * job_weight_micro(job);
}

static void count_job(struct core *core, struct job *job, int change, uint64_t counted_below)
{
    bool holds = job_holds_systems(job);
    int64_t cost_micro = holds ? attempt_price(core, job) * (int64_t)job->state.n_systems : 0;

    job_foreach_quota (job, quota) {
        quota->pending += (uint64_t)(change * is_pending(job));
        quota->running += (uint64_t)(change * holds);
        if (holds && is_inside(quota, job))
            count_systems(core, quota, job, change, counted_below);
        quota->cost_micro += change * cost_micro;
        if (change > 0 && holds) {
            quota_reopen(core, quota); /* in a replay it need not have been admitted */
            meter_follow(core, quota);
        }
    }
}

void quotas_count(struct core *core, struct job *job, int change)
{
    count_job(core, job, change, UINT64_MAX);
}

void quotas_opened(struct core *core, const struct job *job)
{
    job_foreach_limiting_quota (job, quota)
        quota_reopen(core, quota);
}

/* ---- who waits with the scheduler ---- */

static struct job *waiting_job(struct list *link)
{
    return CONTAINER_OF(link, struct quota_seat, link)->job;
}

bool quota_is_full(const struct quota *quota, const struct job *job)
{
    bool displaces = !list_is_empty(&quota->waiting) &&
                     job_comes_before(job, waiting_job(quota->waiting.previous));

    if (!quota->narrowest) /* an outside job may be parked behind this one */
        return is_spent_everywhere(quota);
    return quota->meter.spent || quota_keeps(quota, quota->narrowest) ||
           (!displaces && quota_keeps(quota, quota->admitted + 1));
}

static uint32_t claimed_by_others(const struct core *core, const struct quota *quota,
                                  const struct job *job)
{
    uint32_t systems = quota->moving;

    list_foreach (&core->claims, link) {
        const struct claim *claim = CONTAINER_OF(link, struct claim, link);
        if (claim->job != job && !claim->job->is_second_place && quota_counts(quota, claim->job))
            systems += quota->counts_jobs ? 1 : claim->count;
    }
    return systems;
}

bool quotas_have_room(const struct core *core, const struct job *job)
{
    job_foreach_limiting_quota (job, quota) {
        uint32_t claimed = job->has_claim ? 0 : claimed_by_others(core, quota, job);
        if (quota_keeps(quota, claimed + quota_need(quota, job)))
            return false;
    }
    return !has_spent_quota(job);
}

bool quotas_allow_sharing(const struct job *job, const struct system *system)
{
    job_foreach_limiting_quota (job, quota) {
        bool is_held = false;
        for (size_t at = 0; at < system->sharer_count; at++)
            is_held |= !quota->counts_jobs && quota_counts(quota, system->sharers[at]);
        if (quota_keeps(quota, quota->admitted + !is_held))
            return false;
    }
    return quotas_let_back(job, 0);
}

int64_t quota_shortfall(const struct core *core, const struct quota *quota, const struct job *job)
{
    if (quota->meter.spent)
        return QUOTA_UNLIMITED; /* no eviction helps */
    return (int64_t)quota->used - quota->stopping + claimed_by_others(core, quota, job) +
           quota_need(quota, job) - quota_capacity(quota);
}

void quotas_borrow(const struct job *job)
{
    if (job->admitted)
        return;
    job_foreach_limiting_quota (job, quota) {
        if (!quota_keeps(quota, quota->admitted + quota_need(quota, job)))
            continue;
        list_foreach (&quota->waiting, link)
            waiting_job(link)->lends |= job_comes_before(waiting_job(link), job);
    }
}

const struct job *quota_parked_lender(const struct quota *quota, const struct job *job)
{
    const struct job *first = list_is_empty(&quota->parked) ? NULL : parked_job(quota->parked.next);

    return first && first->lends && job_comes_before(first, job) ? first : NULL;
}

static uint32_t owed_before(const struct quota *quota, const struct job *job)
{
    const struct job *lender = quota_parked_lender(quota, job);

    return lender ? quota_need(quota, lender) : 0;
}

/* Behind whom the job is to be: nearly always behind all, or beside the one that came last, `near`:
 * the elements of an array follow each other, and there may be many behind them. */
static struct list *place_for(struct list *list, struct list *near, const struct job *job,
                              struct job *(*job_of)(struct list *link))
{
    struct list *place = list->previous;

    if (place == list || job_comes_before(job_of(place), job))
        return place;
    for (place = near; place != list && job_comes_before(job, job_of(place));)
        place = place->previous;
    while (job_comes_before(job_of(place->next), job)) /* the last does not */
        place = place->next;
    return place;
}

/* Who is barred takes nothing of those who may start, and only as much as may be used by all. */
static bool counts_for(const struct job *other, const struct job *job)
{
    return !other->is_barred || job->is_barred;
}

/* Of those that wait with the scheduler, what the ones want that go before the job; among them all
 * for whom systems are kept. */
static uint32_t admitted_before(const struct quota *quota, const struct job *job)
{
    uint32_t systems = quota->admitted + (job->is_barred ? quota->barred : 0);

    for (struct list *link = quota->waiting.previous; link != &quota->waiting;
         link = link->previous) {
        const struct job *other = waiting_job(link);
        if (job_comes_before(other, job))
            break; /* and so do all before it */
        if (!other->has_claim && counts_for(other, job))
            systems -= quota_need(quota, other);
    }
    return systems;
}

struct quota *quotas_obstacle(const struct job *job)
{
    job_foreach_quota (job, quota) {
        if (quota_is_spent_for(quota, job))
            return quota;
        if (quota_capacity(quota) == QUOTA_UNLIMITED || !is_inside(quota, job))
            continue;
        uint32_t systems = quota_need(quota, job) + owed_before(quota, job) + quota->moving;
        if (quota_keeps(quota, quota->admitted + quota->barred + systems) &&
            quota_keeps(quota, admitted_before(quota, job) + systems))
            return quota;
    }
    return NULL;
}

/* What the move of a second place's job adds to the quota. The job may use it already, in Slurm. */
static uint32_t added_by_move(const struct quota *quota, const struct job *copy)
{
    const struct job *job = job_original(copy);
    uint32_t need = quota_need(quota, copy);
    uint32_t held = job_holds_systems(job) && quota_counts(quota, job) ? quota_need(quota, job) : 0;

    return need > held ? need - held : 0;
}

bool quotas_allow_move(const struct job *copy)
{
    job_foreach_limiting_quota (copy, quota) {
        if (quota_capacity(quota) == QUOTA_UNLIMITED || !added_by_move(quota, copy))
            continue;
        uint32_t ahead = admitted_before(quota, copy) + owed_before(quota, copy) + quota->moving;
        if (quota_keeps(quota, ahead + added_by_move(quota, copy)))
            return false;
    }
    return !has_spent_quota(copy);
}

void quotas_count_move(struct core *core, const struct job *copy, int change)
{
    job_foreach_limiting_quota (copy, quota) {
        quota->moving += (uint32_t)change * added_by_move(quota, copy);
        quota_reopen(core, quota);
    }
}

static uint32_t *systems_of(struct quota *quota, bool is_barred)
{
    return is_barred ? &quota->barred : &quota->admitted;
}

void quotas_admit(struct job *job)
{
    assert(!job->admitted);
    job->admitted = true;
    if (!quotas_limit(job))
        return;
    struct quota_seat *seat = job->seats = memory_new(job_quotas(job)->limiting_count * sizeof(*seat));
    job_foreach_limiting_quota (job, quota) {
        seat->job = job;
        list_insert_after(place_for(&quota->waiting, quota->seated, job, waiting_job), &seat->link);
        quota->seated = &seat->link;
        seat++;
        *systems_of(quota, job->is_barred) += quota_need(quota, job);
    }
}

void quotas_withdraw(struct core *core, struct job *job)
{
    if (!job->admitted)
        return;
    job->admitted = false;
    struct quota_seat *seat = job->seats;
    job_foreach_limiting_quota (job, quota) {
        if (quota->seated == &seat->link)
            quota->seated = quota->seated->previous;
        list_remove(&seat->link);
        seat++;
        *systems_of(quota, job->is_barred) -= quota_need(quota, job);
        quota_reopen(core, quota);
    }
    free(TAKE(job->seats));
}

void quotas_bar(struct core *core, struct job *job, bool is_barred)
{
    if (!job->is_barred && !is_barred)
        return;
    job_foreach_limiting_quota (job, quota) {
        *systems_of(quota, job->is_barred) -= quota_need(quota, job);
        *systems_of(quota, is_barred) += quota_need(quota, job);
        quota_reopen(core, quota); /* who is parked for it may be barred no longer */
    }
    job->is_barred = is_barred;
}

struct job *quotas_excess(const struct job *job)
{
    job_foreach_limiting_quota (job, quota) {
        if (!quota_keeps(quota, quota->admitted))
            continue;
        for (struct list *link = quota->waiting.previous; link != &quota->waiting;
             link = link->previous)
            if (!waiting_job(link)->has_claim && !waiting_job(link)->is_barred &&
                waiting_job(link) != job)
                return waiting_job(link);
    }
    return NULL;
}

void quota_park(struct quota *quota, struct job *job)
{
    uint32_t systems = is_inside(quota, job) ? quota_need(quota, job) : 0;

    if (list_is_empty(&quota->parked) || systems < quota->narrowest)
        quota->narrowest = systems;
    list_insert_after(place_for(&quota->parked, quota->shelved, job, parked_job),
                      &job->parked_link);
    quota->shelved = &job->parked_link;
}

void quotas_unpark(struct job *job)
{
    job_foreach_quota (job, quota)
        if (quota->shelved == &job->parked_link)
            quota->shelved = quota->shelved->previous;
    list_remove(&job->parked_link);
}

/* ---- telling ---- */

char *quota_subject(enum quota_kind kind, const char *name, const struct quota_limits *limits)
{
    const char *only = quota_only_text(&limits->only);

    switch (kind) { /* no default: adding a kind makes the compiler point here */
    case QUOTA_USER: return text_format("its user%s", only);
    case QUOTA_PROJECT: return text_format("project %s%s", name, only);
    case QUOTA_QUEUE: return text_format("queue %s%s", name, only);
    case QUOTA_KINDS: break;
    }
    abort();
}

static uint64_t first_holder(const struct core *core, const struct quota *quota)
{
    uint64_t first = 0;
    size_t cursor = 0;

    for (struct system *system; (system = map_next(&core->systems, &cursor));)
        if (system->job && quota_counts(quota, system->job) &&
            (!first || system->job->state.id < first))
            first = system->job->state.id;
    return first;
}

static char *use_text(const struct core *core, const struct quota *quota, const struct job *job,
                      uint64_t *ret_blocker)
{
    owned(free) char *whose = quota_subject(quota->kind, quota->name, &quota->limits);
    uint32_t before = quota_keeps(quota, quota_need(quota, job))
                          ? 0
                          : admitted_before(quota, job) + owed_before(quota, job);

    if (quota->meter.spent) {
        owned(free) char *used = meter_text(core, quota);
        return text_format("%s: %s", whose, used);
    }
    if (ret_blocker)
        *ret_blocker = first_holder(core, quota);
    if (quota->counts_jobs)
        return text_format("%u of %u jobs allowed for %s are running%s", quota->used,
                           quota_capacity(quota), whose, before ? ", and earlier jobs start first" : "");
    if (before)
        return text_format("%u of %u systems allowed for %s are in use, and %u go%s to earlier "
                           "jobs; the job needs %u",
                           quota->used, quota_capacity(quota), whose, before,
                           before == 1 ? "es" : "", quota_need(quota, job));
    return text_format("%u of %u systems allowed for %s are in use; the job needs %u", quota->used,
                       quota_capacity(quota), whose, quota_need(quota, job));
}

char *quota_text(const struct core *core, const struct quota *quota, const struct job *job,
                 uint64_t *ret_blocker)
{
    owned(free) char *text = use_text(core, quota, job, ret_blocker);

    return quota->limits.only.text
               ? text_format("%s (quotas[%u] of scheduling.yaml)", text, quota->limits.rule)
               : TAKE(text);
}

/* ---- other rules ---- */

/* Visit all quotas of one user, project or queue. The visit of the first may free the others. */
static void visit_party(struct quota *plain, quota_fn visit, void *userdata)
{
    for (struct quota *quota = plain; quota; quota = quota->further)
        visit(userdata, quota);
}

void quotas_each(struct core *core, quota_fn visit, void *userdata)
{
    size_t cursor = 0;

    for (struct quota *quota; (quota = map_next(&core->user_quotas, &cursor));)
        visit_party(quota, visit, userdata);
    cursor = 0;
    for (struct quota *quota; (quota = map_next(&core->project_quotas, &cursor));)
        for (; quota; quota = quota->next)
            visit_party(quota, visit, userdata);
    for (size_t i = 0; i < core->pool_count; i++)
        visit_party(&core->pools[i].quota, visit, userdata);
}

static void reopen(void *core, struct quota *quota)
{
    quota_reopen(core, quota);
}

/* Reset a quota without `only`, and free its `further` list. The caller counts the jobs again. */
static void set_limits(void *core, struct quota *quota)
{
    quota->limits = find_limits(core, quota->kind, quota->uid, quota->name);
    free_further(core, quota);
    quota->pending = quota->running = quota->used = quota->stopping = 0;
    quota->weight_micro = quota->cost_micro = 0;
    if (quota->limits.pool_count)
        quota->narrowest = 0; /* a parked job may be outside it now */
    meter_end(quota);
    meter_begin(core, quota);
}

/* All jobs get their quotas first, because a job on a shared GPU looks at those of the others. */
static void recount(struct core *core)
{
    size_t cursor = 0;

    for (struct job *job; (job = ids_next(&core->jobs, &cursor));)
        quotas_assign(core, job);
    cursor = 0;
    for (struct job *job; (job = ids_next(&core->jobs, &cursor));)
        count_job(core, job, 1, job->state.id);
}

static void place_again(struct core *core, struct job *job)
{
    claim_release(core, job);
    schedule_remove(core, job);
    schedule_add(core, job);
}

/* They are not in the quota's waiting list, so this looks at all jobs. */
static void park_outside_jobs(struct core *core, const struct quota *quota)
{
    size_t cursor = 0;

    for (struct job *job; (job = ids_next(&core->jobs, &cursor));)
        if (job->admitted && quota_selects(quota, job) && !is_inside(quota, job))
            place_again(core, job);
}

void quota_settle(struct core *core, struct quota *quota)
{
    /* Of the one that is looked at, of all before it, and of those for whom systems are kept. */
    uint32_t admitted = quota->admitted, barred = quota->barred;
    owned(free) struct job **excess = NULL;
    size_t count = 0, capacity = 0;

    if (stops_outside_jobs(quota))
        park_outside_jobs(core, quota);
    if (!may_be_exceeded(quota))
        return;
    for (struct list *link = quota->waiting.previous; link != &quota->waiting;
         link = link->previous) {
        struct job *job = waiting_job(link);
        bool stays =
            !quota->meter.spent && !quota_keeps(quota, admitted + (job->is_barred ? barred : 0));
        if (!stays && job->has_claim)
            stays = quota_shortfall(core, quota, job) <= 0;
        else if (!stays && job->lends)
            stays = !quota->meter.spent;
        if (!stays) {
            ARRAY_RESERVE(excess, count, capacity);
            excess[count++] = job;
        }
        if (!stays || !job->has_claim)
            *(job->is_barred ? &barred : &admitted) -= quota_need(quota, job);
    }
    /* From the last on: each is the last that waits, or nearly so, and soon has its new place. */
    for (size_t i = 0; i < count; i++)
        place_again(core, excess[i]);
}

static int as_considered(const void *a, const void *b)
{
    const struct job *one = *(struct job *const *)a, *other = *(struct job *const *)b;

    return job_comes_before(one, other) ? -1 : 1;
}

void quotas_renew(struct core *core)
{
    owned(free) struct job **admitted =
        memory_new((ids_count(&core->jobs) + 1) * sizeof(struct job *));
    size_t count = 0, cursor = 0;

    waiters_reset(core);
    for (struct job *job; (job = ids_next(&core->jobs, &cursor));) {
        job->lends = false;
        if (job->admitted)
            admitted[count++] = job;
    }
    for (size_t i = 0; i < count; i++)
        quotas_withdraw(core, admitted[i]);
    cursor = 0;
    for (struct job *job; (job = ids_next(&core->jobs, &cursor));)
        forget_lists(job->account);
    quotas_each(core, set_limits, core);
    recount(core);
    core->meters_due_us = INT64_MIN;
    qsort(admitted, count, sizeof(struct job *), as_considered);
    for (size_t i = 0; i < count; i++)
        quotas_admit(admitted[i]); /* each goes to the end */
    quotas_each(core, reopen, core);
    for (size_t i = 0; i < core->pool_count; i++)
        core->pools[i].review_wanted = true; /* which jobs are barred or stranded */
    core->pass_wanted = true;
}

void quotas_reopen(struct core *core)
{
    quotas_each(core, reopen, core);
}

void core_set_quotas(struct core *core, const struct quota_rules *rules)
{
    struct quota_policy policy;

    quota_policy_init(&policy, rules);
    /* What was set by hand goes by the serial. */
    bool is_new = !quota_policy_is_equal(&core->quota_policy, &policy) ||
                  (core->quota_serial != rules->serial && quotas_set_by_hand(core));

    core->quota_serial = rules->serial;
    if (is_new) { /* unchanged rules keep the current plan */
        const struct quota_policy former = core->quota_policy;
        core->quota_policy = policy;
        policy = former;
        quotas_renew(core);
    }
    quota_policy_done(&policy);
}
