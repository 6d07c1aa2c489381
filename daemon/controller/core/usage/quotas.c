#include "core/usage/quotas.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/duration.h"
#include "base/memory.h"
#include "core/explain/forecast.h"
#include "core/job/attempts.h"
#include "core/job/storing.h"
#include "core/placement/claims.h"
#include "core/placement/schedule.h"
#include "core/placement/sharing.h"
#include "core/state/state.h"
#include "core/usage/accounts.h"
#include "core/usage/meters.h"

static const struct quota_limits unlimited = QUOTA_LIMITS_NONE;

/* ---- rules ---- */

static bool names(const struct quota_rule *rule, enum quota_kind kind, uid_t uid, const char *name)
{
    if (rule->kind != kind || rule->every)
        return false;
    return kind == QUOTA_USER ? rule->uid == uid : strcmp(rule->name, name) == 0;
}

bool quota_window_fits(const Wafer__Duration *window)
{
    return window->us % DAY_US == 0 && window->us <= (int64_t)ACCOUNT_DAYS * DAY_US;
}

bool quota_counts_pool(const struct quota_limits *limits, const char *pool)
{
    for (size_t i = 0; i < limits->pool_count; i++)
        if (strcmp(limits->pools[i], pool) == 0)
            return true;
    return !limits->pool_count;
}

/* The limits as they apply to the jobs of one pool. */
static struct quota_limits limits_in_pool(struct quota_limits limits, const char *pool)
{
    if (!quota_counts_pool(&limits, pool)) {
        limits.systems = QUOTA_UNLIMITED;
        limits.system_us = INT64_MAX;
    }
    return limits;
}

void quota_limits_take(struct quota_limits *limits, const Wafer__QuotaRule *rule)
{
    if (rule->has_systems)
        limits->systems = rule->systems;
    if (rule->has_pending)
        limits->pending = rule->pending;
    if (rule->has_array)
        limits->array = rule->array;
    if (rule->max_limit)
        limits->limit_max_us = rule->max_limit->us;
    if (rule->default_limit)
        limits->limit_default_us = rule->default_limit->us;
    if (rule->max_priority)
        limits->priority_max = rule->max_priority->value;
    if (rule->storage)
        limits->storage_bytes = rule->storage->bytes;
    if (rule->system_hours) {
        limits->system_us = (int64_t)rule->system_hours->max * HOUR_US;
        limits->system_days = (uint32_t)(rule->system_hours->window->us / DAY_US);
    }
}

static struct quota_limits limits_by_rules(const struct core *core, enum quota_kind kind, uid_t uid,
                                           const char *name)
{
    const struct quota_rule *found = NULL;

    for (size_t i = 0; i < core->quota_rule_count; i++) {
        const struct quota_rule *rule = &core->quota_rules[i];
        if (names(rule, kind, core_user_uid(core, uid), name))
            return rule->limits;
        if (rule->kind == kind && rule->every)
            found = rule;
    }
    return found ? found->limits : unlimited;
}

static struct quota_limits find_limits(const struct core *core, enum quota_kind kind, uid_t uid,
                                       const char *name)
{
    struct quota_limits limits = limits_by_rules(core, kind, uid, name);
    const Wafer__QuotaRule *set = quota_set_by_hand(core, kind, uid, name);

    if (kind == QUOTA_QUEUE) { /* all of its jobs are in one pool */
        limits = limits_in_pool(limits, name);
        limits.pool_count = 0;
    }
    if (set)
        quota_limits_take(&limits, set);
    return limits;
}

bool quota_has_rule(const struct core *core, enum quota_kind kind, uid_t uid, const char *name)
{
    for (size_t i = 0; i < core->quota_rule_count; i++)
        if (names(&core->quota_rules[i], kind, core_user_uid(core, uid), name))
            return true;
    return false;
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

void quota_rules_done(struct core *core)
{
    for (size_t i = 0; i < core->quota_rule_count; i++) {
        free((char *)core->quota_rules[i].name);
        free((char *)core->quota_rules[i].limits.currency);
        for (size_t n = 0; n < core->quota_rules[i].limits.pool_count; n++)
            free(core->quota_rules[i].limits.pools[n]);
        free(core->quota_rules[i].limits.pools);
    }
    free(core->quota_rules);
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
    if (quota->rations[false] || quota->rations[true])
        forecast_forget(core->forecast); /* it points to this quota */
    if (quota->kind == QUOTA_USER)
        map_remove(&core->user_quotas, quota->uid);
    else
        forget_project(core, quota);
    list_remove(&quota->open_link);
    meter_end(quota);
    free(quota);
}

void quotas_join(struct core *core, struct account *account)
{
    struct pool *pool = core_pool(core, account->pool);

    account->quotas[QUOTA_USER] = join_user(core, account->uid);
    account->quotas[QUOTA_PROJECT] =
        *account->project ? join_project(core, account->project) : NULL;
    account->quotas[QUOTA_QUEUE] = pool ? &pool->quota : NULL;
}

void quotas_leave(struct core *core, struct account *account)
{
    leave(core, account->quotas[QUOTA_USER]);
    leave(core, account->quotas[QUOTA_PROJECT]);
    for (int i = 0; i < QUOTA_KINDS; i++)
        account->quotas[i] = NULL;
}

struct quota *job_party_quota(const struct job *job, enum quota_kind kind)
{
    return job->account->quotas[kind];
}

struct quota *job_quota(const struct job *job, enum quota_kind kind)
{
    struct quota *quota = job_party_quota(job, kind);

    return quota && quota_counts_pool(&quota->limits, job->account->pool) ? quota : NULL;
}

/* Budgets and storage count in every pool. */
static bool is_spent_everywhere(const struct quota *quota)
{
    return quota->meter.spent && quota->meter.spent != METER_HOURS;
}

bool quota_is_spent_for(const struct quota *quota, const struct job *job)
{
    return quota && quota->meter.spent &&
           (is_spent_everywhere(quota) || job_quota(job, quota->kind) == quota);
}

static bool has_spent_quota(const struct job *job)
{
    for (int i = 0; i < QUOTA_KINDS; i++)
        if (quota_is_spent_for(job_party_quota(job, i), job))
            return true;
    return false;
}

uint32_t quotas_most_systems(const struct job *job, const struct pool *pool)
{
    uint32_t most = pool->quota.limits.systems;

    for (int i = 0; i < QUOTA_QUEUE; i++) {
        const struct quota *quota = job_party_quota(job, i);
        if (quota && quota->limits.systems < most && quota_counts_pool(&quota->limits, pool->name))
            most = quota->limits.systems;
    }
    return most;
}

/* ---- what they use ---- */

static bool is_pending(const struct job *job)
{
    return job->state.state == WAFER__JOB__STATE__PENDING ||
           job->state.state == WAFER__JOB__STATE__HELD;
}

bool quota_is_limited(const struct quota *quota)
{
    return quota->limits.systems != QUOTA_UNLIMITED || !list_is_empty(&quota->meter_link);
}

/* Who waits where there is no limit is counted nowhere: it may be everybody. */
static bool is_counted(const struct quota *quota)
{
    return quota && quota_is_limited(quota);
}

bool quota_keeps(const struct quota *quota, uint32_t systems)
{
    return (uint64_t)quota->used + systems > quota->limits.systems;
}

/* It may have too little room for all that wait with the scheduler. */
static bool may_be_exceeded(const struct quota *quota)
{
    uint32_t systems = quota->admitted + quota->barred;

    return is_counted(quota) && systems && (quota->meter.spent || quota_keeps(quota, systems));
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
    for (int i = 0; i < QUOTA_KINDS; i++)
        if (is_counted(job_quota(job, i)))
            return true;
    return false;
}

static struct job *parked_job(struct list *link)
{
    return CONTAINER_OF(link, struct job, parked_link);
}

bool quotas_let_back(const struct job *job)
{
    for (int i = 0; i < QUOTA_KINDS; i++) {
        const struct quota *quota = job_quota(job, i);
        if (!is_counted(quota))
            continue;
        bool is_awaited =
            !list_is_empty(&quota->parked) && job_comes_before(parked_job(quota->parked.next), job);
        if (quota_keeps(quota, 0) || is_awaited)
            return false;
    }
    return !has_spent_quota(job);
}

/* Count the job's systems in (1) or out (-1). A shared GPU is used while any of the quota's jobs
 * holds it, and it is stopping while all of them are. The other jobs with an id below
 * `counted_below` are already counted. */
static void count_systems(const struct core *core, struct quota *quota, const struct job *job,
                          int change, uint64_t counted_below)
{
    struct job *mates[LIMIT_SHARERS + 1];
    int systems = (int)job_held_count(job), used = systems;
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
    quota->weight_micro += systems ? change * job_weight_micro(job) : 0;
}

void quotas_count(struct core *core, struct job *job, int change)
{
    bool holds = job_holds_systems(job);
    int64_t cost_micro = holds ? attempt_price(core, job) * (int64_t)job->state.n_systems : 0;

    for (int i = 0; i < QUOTA_KINDS; i++) {
        struct quota *quota = job_party_quota(job, i);
        if (!quota)
            continue;
        quota->pending += (uint64_t)(change * is_pending(job));
        quota->running += (uint64_t)(change * holds);
        if (job_quota(job, i))
            count_systems(core, quota, job, change, UINT64_MAX);
        quota->cost_micro += change * cost_micro;
        if (change > 0 && holds) {
            quota_reopen(core, quota); /* in a replay it need not have been admitted */
            meter_follow(core, quota);
        }
    }
}

void quotas_pending(const struct core *core, const struct quota_party *party,
                    uint64_t ret[static QUOTA_KINDS])
{
    const struct quota *user = quota_of_user(core, party->uid);
    const struct quota *project = party->project ? quota_of_project(core, party->project) : NULL;

    ret[QUOTA_USER] = user ? user->pending : 0;
    ret[QUOTA_PROJECT] = project ? project->pending : 0;
    ret[QUOTA_QUEUE] = party->pool ? party->pool->quota.pending : 0;
}

void quotas_opened(struct core *core, const struct job *job)
{
    for (int i = 0; i < QUOTA_KINDS; i++)
        if (job_quota(job, i))
            quota_reopen(core, job_quota(job, i));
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
    uint32_t systems = 0;

    list_foreach (&core->claims, link) {
        const struct claim *claim = CONTAINER_OF(link, struct claim, link);
        if (claim->job != job && job_quota(claim->job, quota->kind) == quota)
            systems += claim->count;
    }
    return systems;
}

bool quotas_have_room(const struct core *core, const struct job *job)
{
    for (int i = 0; i < QUOTA_KINDS; i++) {
        const struct quota *quota = job_quota(job, i);
        if (!is_counted(quota))
            continue;
        uint32_t claimed = job->has_claim ? 0 : claimed_by_others(core, quota, job);
        if (quota_keeps(quota, claimed + job->entry.systems))
            return false;
    }
    return !has_spent_quota(job);
}

bool quotas_allow_sharing(const struct job *job, const struct system *system)
{
    for (int i = 0; i < QUOTA_KINDS; i++) {
        const struct quota *quota = job_quota(job, i);
        bool is_held = false;
        for (size_t at = 0; at < system->sharer_count; at++)
            is_held |= job_quota(system->sharers[at], i) == quota;
        if (is_counted(quota) && quota_keeps(quota, quota->admitted + !is_held))
            return false;
    }
    return quotas_let_back(job);
}

int64_t quota_shortfall(const struct core *core, const struct quota *quota, const struct job *job)
{
    if (!is_counted(quota))
        return 0;
    if (quota->meter.spent)
        return QUOTA_UNLIMITED; /* no eviction helps */
    return (int64_t)quota->used - quota->stopping + claimed_by_others(core, quota, job) +
           job->entry.systems - quota->limits.systems;
}

void quotas_borrow(const struct job *job)
{
    for (int i = 0; i < QUOTA_KINDS && !job->admitted; i++) {
        const struct quota *quota = job_quota(job, i);
        if (!is_counted(quota) || !quota_keeps(quota, quota->admitted + job->entry.systems))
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

    return lender ? lender->entry.systems : 0;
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
            systems -= other->entry.systems;
    }
    return systems;
}

struct quota *quotas_obstacle(const struct job *job)
{
    for (int i = 0; i < QUOTA_KINDS; i++) {
        struct quota *quota = job_quota(job, i);
        if (quota_is_spent_for(job_party_quota(job, i), job))
            return job_party_quota(job, i);
        if (!is_counted(quota))
            continue;
        uint32_t systems = job->entry.systems + owed_before(quota, job);
        if (quota_keeps(quota, quota->admitted + quota->barred + systems) &&
            quota_keeps(quota, admitted_before(quota, job) + systems))
            return quota;
    }
    return NULL;
}

static uint32_t *systems_of(struct quota *quota, bool is_barred)
{
    return is_barred ? &quota->barred : &quota->admitted;
}

void quotas_admit(struct job *job)
{
    assert(!job->admitted);
    job->admitted = true;
    for (int i = 0; i < QUOTA_KINDS; i++) {
        struct quota *quota = job_quota(job, i);
        if (!is_counted(quota))
            continue;
        if (!job->seats)
            job->seats = memory_new(QUOTA_KINDS * sizeof(*job->seats));
        job->seats[i].job = job;
        list_insert_after(place_for(&quota->waiting, quota->seated, job, waiting_job),
                          &job->seats[i].link);
        quota->seated = &job->seats[i].link;
        *systems_of(quota, job->is_barred) += job->entry.systems;
    }
}

void quotas_withdraw(struct core *core, struct job *job)
{
    if (!job->admitted)
        return;
    job->admitted = false;
    for (int i = 0; i < QUOTA_KINDS; i++) {
        struct quota *quota = job_quota(job, i);
        if (!is_counted(quota))
            continue;
        if (quota->seated == &job->seats[i].link)
            quota->seated = quota->seated->previous;
        list_remove(&job->seats[i].link);
        *systems_of(quota, job->is_barred) -= job->entry.systems;
        quota_reopen(core, quota);
    }
    free(TAKE(job->seats));
}

void quotas_bar(struct core *core, struct job *job, bool is_barred)
{
    for (int i = 0; i < QUOTA_KINDS && (job->is_barred || is_barred); i++) {
        struct quota *quota = job_quota(job, i);
        if (!is_counted(quota))
            continue;
        *systems_of(quota, job->is_barred) -= job->entry.systems;
        *systems_of(quota, is_barred) += job->entry.systems;
        quota_reopen(core, quota); /* who is parked for it may be barred no longer */
    }
    job->is_barred = is_barred;
}

struct job *quotas_excess(const struct job *job)
{
    for (int i = 0; i < QUOTA_KINDS; i++) {
        const struct quota *quota = job_quota(job, i);
        if (!is_counted(quota) || !quota_keeps(quota, quota->admitted))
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
    uint32_t systems = job_quota(job, quota->kind) ? job->entry.systems : 0;

    if (list_is_empty(&quota->parked) || systems < quota->narrowest)
        quota->narrowest = systems;
    list_insert_after(place_for(&quota->parked, quota->shelved, job, parked_job),
                      &job->parked_link);
    quota->shelved = &job->parked_link;
}

void quotas_unpark(struct job *job)
{
    for (int i = 0; i < QUOTA_KINDS; i++) {
        struct quota *quota = job_party_quota(job, i);
        if (quota && quota->shelved == &job->parked_link)
            quota->shelved = quota->shelved->previous;
    }
    list_remove(&job->parked_link);
}

/* ---- telling ---- */

static char *subject(enum quota_kind kind, const char *name)
{
    switch (kind) { /* no default: adding a kind makes the compiler point here */
    case QUOTA_USER: return text_copy("its user");
    case QUOTA_PROJECT: return text_format("project %s", name);
    case QUOTA_QUEUE: return text_format("queue %s", name);
    case QUOTA_KINDS: break;
    }
    abort();
}

char *quota_subject(enum quota_kind kind, const struct quota_party *party)
{
    return subject(kind, kind == QUOTA_PROJECT ? party->project
                         : kind == QUOTA_QUEUE ? party->pool->name
                                               : NULL);
}

static uint64_t first_holder(const struct core *core, const struct quota *quota)
{
    uint64_t first = 0;
    size_t cursor = 0;

    for (struct system *system; (system = map_next(&core->systems, &cursor));)
        if (system->job && job_quota(system->job, quota->kind) == quota &&
            (!first || system->job->state.id < first))
            first = system->job->state.id;
    return first;
}

char *quota_text(const struct core *core, const struct quota *quota, const struct job *job,
                 uint64_t *ret_blocker)
{
    owned(free) char *whose = subject(quota->kind, quota->name);
    uint32_t before = quota_keeps(quota, job->entry.systems)
                          ? 0
                          : admitted_before(quota, job) + owed_before(quota, job);

    if (quota->meter.spent) {
        owned(free) char *used = meter_text(core, quota);
        return text_format("%s: %s", whose, used);
    }
    if (ret_blocker)
        *ret_blocker = first_holder(core, quota);
    if (before)
        return text_format("%u of %u systems allowed for %s are in use, and %u go%s to earlier "
                           "jobs; the job needs %u",
                           quota->used, quota->limits.systems, whose, before,
                           before == 1 ? "es" : "", job->entry.systems);
    return text_format("%u of %u systems allowed for %s are in use; the job needs %u", quota->used,
                       quota->limits.systems, whose, job->entry.systems);
}

/* ---- other rules ---- */

static bool is_same_limits(const struct quota_limits *a, const struct quota_limits *b)
{
    if (a->pool_count != b->pool_count)
        return false;
    for (size_t i = 0; i < a->pool_count; i++)
        if (strcmp(a->pools[i], b->pools[i]) != 0)
            return false;
    return a->systems == b->systems && a->pending == b->pending && a->array == b->array &&
           a->limit_max_us == b->limit_max_us && a->limit_default_us == b->limit_default_us &&
           a->priority_max == b->priority_max &&
           a->system_us == b->system_us && a->system_days == b->system_days &&
           a->warn_micro == b->warn_micro && a->budget_micro == b->budget_micro &&
           a->storage_bytes == b->storage_bytes && a->budget_days == b->budget_days &&
           !a->currency == !b->currency && (!a->currency || strcmp(a->currency, b->currency) == 0);
}

static bool is_same_rule(const struct quota_rule *a, const struct quota_rule *b)
{
    return a->kind == b->kind && a->every == b->every && a->uid == b->uid && !a->name == !b->name &&
           (!a->name || strcmp(a->name, b->name) == 0) && is_same_limits(&a->limits, &b->limits);
}

static bool are_in_force(const struct core *core, const struct quota_rules *rules)
{
    if (rules->count != core->quota_rule_count)
        return false;
    for (size_t i = 0; i < rules->count; i++)
        if (!is_same_rule(&rules->items[i], &core->quota_rules[i]))
            return false;
    return true;
}

static void take_rules(struct core *core, const struct quota_rules *rules)
{
    quota_rules_done(core);
    core->quota_rules = memory_new(rules->count * sizeof(*core->quota_rules) + 1);
    core->quota_rule_count = rules->count;
    for (size_t i = 0; i < rules->count; i++) {
        core->quota_rules[i] = rules->items[i];
        core->quota_rules[i].name = text_copy(rules->items[i].name);
        core->quota_rules[i].limits.currency = text_copy(rules->items[i].limits.currency);
        struct quota_limits *limits = &core->quota_rules[i].limits;
        limits->pools = memory_new((limits->pool_count + 1) * sizeof(char *));
        for (size_t n = 0; n < limits->pool_count; n++)
            limits->pools[n] = text_copy(rules->items[i].limits.pools[n]);
    }
}

void quotas_each(struct core *core, quota_fn visit, void *userdata)
{
    size_t cursor = 0;

    for (struct quota *quota; (quota = map_next(&core->user_quotas, &cursor));)
        visit(userdata, quota);
    cursor = 0;
    for (struct quota *quota; (quota = map_next(&core->project_quotas, &cursor));)
        for (; quota; quota = quota->next)
            visit(userdata, quota);
    for (size_t i = 0; i < core->pool_count; i++)
        visit(userdata, &core->pools[i].quota);
}

static void reopen(void *core, struct quota *quota)
{
    quota_reopen(core, quota);
}

/* The limits may count other pools now, so the caller counts the running jobs again. */
static void set_limits(void *core, struct quota *quota)
{
    quota->limits = find_limits(core, quota->kind, quota->uid, quota->name);
    quota->used = quota->stopping = 0;
    quota->weight_micro = 0;
    if (quota->limits.pool_count)
        quota->narrowest = 0; /* a parked job may be outside it now */
    meter_end(quota);
    meter_begin(core, quota);
}

static void recount_systems(struct core *core)
{
    size_t cursor = 0;

    for (struct job *job; (job = ids_next(&core->jobs, &cursor));)
        for (int i = 0; job->state.n_systems && i < QUOTA_KINDS; i++)
            if (job_quota(job, i))
                count_systems(core, job_quota(job, i), job, 1, job->state.id);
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
        if (job->admitted && job_party_quota(job, quota->kind) == quota &&
            !job_quota(job, quota->kind))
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
            *(job->is_barred ? &barred : &admitted) -= job->entry.systems;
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

/* Of these rules, or of those that there are. */
static void renew(struct core *core, const struct quota_rules *rules)
{
    owned(free) struct job **admitted =
        memory_new((ids_count(&core->jobs) + 1) * sizeof(struct job *));
    size_t count = 0, cursor = 0;

    for (struct job *job; (job = ids_next(&core->jobs, &cursor));) {
        job->lends = false;
        if (job->admitted)
            admitted[count++] = job;
    }
    for (size_t i = 0; i < count; i++)
        quotas_withdraw(core, admitted[i]);
    if (rules)
        take_rules(core, rules);
    quotas_each(core, set_limits, core);
    recount_systems(core);
    core->meters_due_us = INT64_MIN;
    qsort(admitted, count, sizeof(struct job *), as_considered);
    for (size_t i = 0; i < count; i++)
        quotas_admit(admitted[i]); /* each goes to the end */
    quotas_each(core, reopen, core);
    for (size_t i = 0; i < core->pool_count; i++)
        core->pools[i].review_wanted = true; /* which jobs are barred or stranded */
    core->pass_wanted = true;
}

void quotas_renew(struct core *core)
{
    renew(core, NULL);
}

void quotas_reopen(struct core *core)
{
    quotas_each(core, reopen, core);
}

void core_set_quotas(struct core *core, const struct quota_rules *rules)
{
    /* What was set by hand goes by the serial. */
    bool is_new = !are_in_force(core, rules) ||
                  (core->quota_serial != rules->serial && quotas_set_by_hand(core));

    core->quota_serial = rules->serial;
    if (is_new)
        renew(core, rules); /* else what is planned stays as it is */
}
