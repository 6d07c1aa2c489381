#include "core/usage/quota_owners.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "core/explain/forecast.h"
#include "core/fallback/waiters.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"
#include "core/usage/job_class.h"

/* ---- quotas ---- */

static struct quota *first_of_scope(const struct quota_owner *owner, const struct quota_rule *rule)
{
    struct quota *quota = owner ? owner->quotas : NULL;

    while (quota && quota->scope.rule != rule)
        quota = quota->next;
    return quota;
}

/* The quotas of one scope follow each other, in the order of its limits. */
static struct quota *add_scope(struct core *core, struct quota_owner *owner,
                               const struct quota_rule *rule)
{
    for (size_t i = rule->limit_count; i-- > 0;) {
        if (limit_is_on_one_job(&rule->limits[i]))
            continue;
        struct quota *quota = NEW(struct quota);
        quota->scope = (struct quota_scope){ owner->kind, owner->uid, owner->name, rule };
        quota->limit = &rule->limits[i];
        list_init(&quota->waiting);
        list_init(&quota->parked);
        quota->seated = &quota->waiting;
        quota->shelved = &quota->parked;
        list_init(&quota->open_link);
        list_init(&quota->meter_link);
        quota->next = owner->quotas;
        owner->quotas = quota;
        meter_begin(core, quota);
    }
    return first_of_scope(owner, rule);
}

static void free_quotas(struct core *core, struct quota_owner *owner)
{
    for (struct quota *quota; (quota = owner->quotas);) {
        if (quota->rations[false] || quota->rations[true])
            forecast_forget(core->forecast); /* it points to this quota */
        list_remove(&quota->open_link);
        list_remove(&quota->meter_link);
        owner->quotas = quota->next;
        free(quota);
    }
}

const struct quota *quota_find(const struct core *core, const struct quota_scope *scope,
                               const struct limit *limit)
{
    const struct quota_owner *owner = quota_owner_find(core, scope->kind, scope->uid, scope->name);
    const struct quota *quota = owner ? owner->quotas : NULL;

    while (quota && quota->limit != limit)
        quota = quota->next;
    return quota;
}

/* ---- owners ---- */

void quota_owner_init(struct quota_owner *owner, enum quota_kind kind, const char *name)
{
    *owner = (struct quota_owner){ .kind = kind, .name = (char *)name };
    list_init(&owner->accounts);
}

static uint64_t key_of(enum quota_kind kind, uid_t uid, const char *name)
{
    return kind == QUOTA_USER ? uid : hash64(name, strlen(name)) & UINT64_MAX >> 1;
}

const struct quota_owner *quota_owner_find(const struct core *core, enum quota_kind kind, uid_t uid,
                                           const char *name)
{
    if (kind == QUOTA_QUEUE)
        return &core_pool(core, name)->owner;
    const struct quota_owner *owner = map_get(&core->owners[kind], key_of(kind, uid, name));

    while (owner && kind == QUOTA_PROJECT && strcmp(owner->name, name) != 0)
        owner = owner->next;
    return owner;
}

static struct quota_owner *owner_get(struct core *core, enum quota_kind kind, uid_t uid,
                                     const char *name)
{
    struct quota_owner *owner = (struct quota_owner *)quota_owner_find(core, kind, uid, name);

    if (owner)
        return owner;
    owner = NEW(struct quota_owner);
    quota_owner_init(owner, kind, text_copy(name));
    owner->uid = uid;
    owner->next = map_get(&core->owners[kind], key_of(kind, uid, name));
    map_put(&core->owners[kind], key_of(kind, uid, name), owner);
    return owner;
}

static void owner_free(struct core *core, struct quota_owner *owner)
{
    struct map *owners = &core->owners[owner->kind];
    uint64_t key = key_of(owner->kind, owner->uid, owner->name);
    struct quota_owner *first = map_get(owners, key), **place = &first;

    while (*place != owner)
        place = &(*place)->next;
    *place = owner->next;
    if (first)
        map_put(owners, key, first);
    else
        map_remove(owners, key);
    free_quotas(core, owner);
    free(owner->name);
    free(owner);
}

/* For the loop below: `*cursor` and `*kind` begin at 0, and `owner` at NULL. */
static struct quota_owner *next_owner(struct core *core, struct quota_owner *owner,
                                      enum quota_kind *kind, size_t *cursor)
{
    if (owner && owner->next)
        return owner->next;
    for (; *kind < QUOTA_QUEUE; ++*kind, *cursor = 0)
        if ((owner = map_next(&core->owners[*kind], cursor)))
            return owner;
    return *cursor < core->pool_count ? &core->pools[(*cursor)++].owner : NULL;
}

void quotas_each(struct core *core, quota_fn visit, void *userdata)
{
    enum quota_kind kind = 0;
    size_t cursor = 0;

    if (!quotas_exist(core))
        return;
    for (struct quota_owner *owner = NULL; (owner = next_owner(core, owner, &kind, &cursor));)
        for (struct quota *quota = owner->quotas; quota; quota = quota->next)
            visit(userdata, quota);
}

void quotas_done(struct core *core)
{
    for (size_t i = 0; i < core->pool_count; i++)
        free_quotas(core, &core->pools[i].owner);
    quota_policy_done(&core->quota_policy);
    quota_policy_done(&core->overrides);
}

/* ---- accounts and their classes ---- */

void quotas_join(struct core *core, struct account *account)
{
    struct pool *pool = core_pool(core, account->pool);
    struct quota_owner *owners[] = {
        [QUOTA_USER] = owner_get(core, QUOTA_USER, account->uid, NULL),
        [QUOTA_PROJECT] =
            *account->project ? owner_get(core, QUOTA_PROJECT, 0, account->project) : NULL,
        [QUOTA_QUEUE] = pool ? &pool->owner : NULL,
    };

    for (enum quota_kind kind = 0; kind < QUOTA_KINDS; kind++) {
        struct owner_link *link = &account->owners[kind];
        *link = (struct owner_link){ .owner = owners[kind], .account = account };
        if (link->owner)
            list_push_tail(&link->owner->accounts, &link->link);
    }
}

static void free_classes(struct account *account)
{
    for (size_t i = 0; i < account->class_count; i++) {
        free((char *)account->classes[i].class.qos);
        free(account->classes[i].all);
        free(account->classes[i].limiting);
    }
    free(TAKE(account->classes));
    account->class_count = 0;
}

void quotas_leave(struct core *core, struct account *account)
{
    free_classes(account);
    for (enum quota_kind kind = 0; kind < QUOTA_KINDS; kind++) {
        struct quota_owner *owner = TAKE(account->owners[kind].owner);
        if (owner)
            list_remove(&account->owners[kind].link);
        if (owner && kind != QUOTA_QUEUE && list_is_empty(&owner->accounts))
            owner_free(core, owner);
    }
}

static void append(struct quota ***list, size_t *count, struct quota *quota)
{
    *list = memory_resize(*list, *count + 2, sizeof(struct quota *));
    (*list)[(*count)++] = quota;
    (*list)[*count] = NULL;
}

static void class_add_scope(struct core *core, struct quota_class *class, struct quota_owner *owner,
                            const struct quota_rule *rule)
{
    class->grace_max_us =
        min_i64(class->grace_max_us, rule_limit(rule, MEASURE_EACH, RESOURCE_GRACE).most);
    class->limits_time |= rule_limit(rule, MEASURE_EACH, RESOURCE_TIME).most != NO_LIMIT;
    rule_foreach_limit (rule, limit)
        class->limits_time |=
            limit->measure == MEASURE_EACH_HOURS || limit->measure == MEASURE_HELD_HOURS;
    for (struct quota *quota = first_of_scope(owner, rule) ?: add_scope(core, owner, rule);
         quota && quota->scope.rule == rule; quota = quota->next) {
        if (!scope_counts_pool(&quota->scope, quota->limit, class->pool))
            continue;
        append(&class->all, &class->count, quota);
        if (limit_delays(quota->limit))
            append(&class->limiting, &class->limiting_count, quota);
    }
}

static void class_add(struct core *core, struct account *account, struct job_class which)
{
    account->classes =
        memory_resize(account->classes, account->class_count + 1, sizeof(*account->classes));
    struct quota_class *class = &account->classes[account->class_count++];
    const struct quota_party party = { account->uid, *account->project ? account->project : NULL,
                                       core_pool(core, account->pool), which };

    *class = (struct quota_class){
        .class = { which.priority, text_copy(which.qos) },
        .pool = party.pool,
        .factor_micro = qos_factor_micro(&core->qos, which.qos),
        .grace_max_us = NO_LIMIT,
        .all = NEW(struct quota *),
        .limiting = NEW(struct quota *),
    };
    party_foreach_scope (core, &party, each)
        class_add_scope(core, class, account->owners[each.scope.kind].owner, each.scope.rule);
}

void quotas_assign(struct core *core, struct job *job)
{
    const struct job_class which = job_class(core, job);
    struct account *account = job->account;
    size_t at = 0;

    while (at < account->class_count && !job_class_is_equal(account->classes[at].class, which))
        at++;
    if (at == account->class_count)
        class_add(core, account, which);
    job->class_index = (uint16_t)at;
}

/* ---- other rules ---- */

/* The next pass places the parked jobs again, as it does stranded ones. */
static void strand_parked(void *core, struct quota *quota)
{
    list_foreach_safe (&quota->parked, link) {
        list_remove(link);
        list_push_tail(&job_pool(core, CONTAINER_OF(link, struct job, parked_link))->stranded,
                       link);
    }
}

static int as_considered(const void *a, const void *b)
{
    const struct job *one = *(struct job *const *)a, *other = *(struct job *const *)b;

    return job_comes_before(one, other) ? -1 : 1;
}

/* `policy`, unless NULL, is exchanged with that of the core. */
static void renew(struct core *core, struct quota_policy *policy)
{
    owned(free) struct job **admitted =
        memory_new((ids_count(&core->jobs) + 1) * sizeof(struct job *));
    enum quota_kind kind = 0;
    size_t count = 0, cursor = 0;

    waiters_reset(core);
    for (struct job *job; (job = ids_next(&core->jobs, &cursor));) {
        job->lends = false;
        if (job->admitted)
            admitted[count++] = job;
        quotas_withdraw(core, job);
    }
    quotas_each(core, strand_parked, core);
    cursor = 0;
    for (struct quota_owner *owner = NULL; (owner = next_owner(core, owner, &kind, &cursor));) {
        free_quotas(core, owner);
        list_foreach (&owner->accounts, link)
            free_classes(CONTAINER_OF(link, struct owner_link, link)->account);
    }
    if (policy) {
        const struct quota_policy former = core->quota_policy;
        core->quota_policy = *policy;
        *policy = former;
    }
    quota_overrides_renew(core);
    for (size_t i = 0; i < core->pool_count; i++) {
        core->pools[i].largest_host = pool_largest_host(&core->pools[i]);
        core->pools[i].review_wanted = true;
    }
    quotas_recount(core);
    core->meters_due_us = INT64_MIN;
    qsort(admitted, count, sizeof(struct job *), as_considered);
    for (size_t i = 0; i < count; i++)
        quotas_admit(admitted[i]); /* each goes to the end */
    quotas_reopen(core);
    core->pass_wanted = true;
}

void quotas_renew(struct core *core)
{
    renew(core, NULL);
}

static bool depends_on_hosts(const struct quota_policy *policy)
{
    for (size_t i = 0; i < policy->count; i++)
        rule_foreach_limit (&policy->rules[i], limit)
            if (limit->resource != RESOURCE_SYSTEMS && limit->resource < RESOURCE_JOBS &&
                !limit_is_metered(limit))
                return true;
    return false;
}

void quotas_follow_hosts(struct core *core)
{
    for (size_t i = 0; i < core->pool_count; i++) {
        struct pool *pool = &core->pools[i];
        if (!pool->review_wanted && pool->reviewed_systems == pool->systems)
            continue;
        const struct host_size largest = pool_largest_host(pool);
        if (memcmp(&largest, &pool->largest_host, sizeof(largest)) == 0)
            continue;
        if (depends_on_hosts(&core->quota_policy) || depends_on_hosts(&core->overrides))
            quotas_renew(core);
        pool->largest_host = largest;
    }
}

void core_set_quotas(struct core *core, const struct quota_rules *rules)
{
    struct quota_policy policy;

    quota_policy_init(&policy, rules);
    /* An override lasts as long as the serial. */
    bool is_new = !quota_policy_is_equal(&core->quota_policy, &policy) ||
                  (core->quota_serial != rules->serial && quotas_set_by_hand(core));

    core->quota_serial = rules->serial;
    if (is_new) /* unchanged rules keep the current plan */
        renew(core, &policy);
    quota_policy_done(&policy);
}
