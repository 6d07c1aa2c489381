#include "core/explain/quota_view.h"

#include "base/date.h"
#include "base/decimal.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "core/attempt/storing.h"
#include "core/state/state.h"
#include "core/usage/accounts.h"
#include "core/usage/storage.h"

/* ---- the fields that show one limit ---- */

#define SET_MOST(view, field, rule, measure, resource, unit)                                       \
    do {                                                                                           \
        int64_t bound = rule_limit(rule, measure, resource).most;                                  \
        if (bound != NO_LIMIT)                                                                     \
            SET(view, field, (typeof((view)->field))(bound / (unit)));                             \
    } while (0)

/* What a quota, a queue and a user show alike. */
#define SET_TIMES_AND_PRIORITY(view, rule)                                                         \
    do {                                                                                           \
        SET_MOST(view, limit_max_s, rule, MEASURE_EACH, RESOURCE_TIME, SECOND_US);                 \
        if ((rule)->defaults.limit_us)                                                             \
            SET(view, limit_default_s, (rule)->defaults.limit_us / SECOND_US);                     \
        (view)->priority_max =                                                                     \
            priority_text(rule_limit(rule, MEASURE_EACH, RESOURCE_PRIORITY).least);                \
    } while (0)

static char *priority_text(int64_t priority)
{
    return priority ? text_format("p%u", priority_level((uint32_t)priority)) : NULL;
}

/* A queue does not show the limits whose `pools` exclude it. */
static bool is_shown(const struct quota_scope *scope, const struct limit *limit)
{
    return scope->kind != QUOTA_QUEUE || rule_limit_has_pool(scope->rule, limit, scope->name);
}

#define SET_QUEUE_LIMITS(view, scope)                                                              \
    do {                                                                                           \
        if (is_shown(scope,                                                                        \
                     &(struct limit){ .measure = MEASURE_HELD, .resource = RESOURCE_SYSTEMS }))    \
            SET_MOST(view, systems_max, (scope)->rule, MEASURE_HELD, RESOURCE_SYSTEMS, 1);         \
        SET_MOST(view, pending_max, (scope)->rule, MEASURE_WAITING, RESOURCE_JOBS, 1);             \
        SET_MOST(view, array_max, (scope)->rule, MEASURE_EACH, RESOURCE_TASKS, 1);                 \
        SET_TIMES_AND_PRIORITY(view, (scope)->rule);                                               \
    } while (0)

void view_queue_limits(const struct pool *pool, Wafer__Queue *ret)
{
    const struct quota_scope scope = quota_plain_scope(pool->core, QUOTA_QUEUE, 0, pool->name);
    int64_t fewest = rule_limit(scope.rule, MEASURE_EACH, RESOURCE_NODES).least, most = NO_LIMIT;

    SET_QUEUE_LIMITS(ret, &scope);
    if (scope.rule->defaults.memory_bytes)
        SET(ret, memory_default_bytes, scope.rule->defaults.memory_bytes);
    scope_foreach_limit (&scope, pool, limit)
        if ((limit->resource == RESOURCE_NODES || limit->resource == RESOURCE_SYSTEMS) &&
            (limit->measure == MEASURE_EACH || limit->measure == MEASURE_HELD))
            most = min_i64(most, limit->most);
    if (fewest)
        SET(ret, job_nodes_min, (uint32_t)fewest);
    if (most != NO_LIMIT)
        SET(ret, job_nodes_max, (uint32_t)most);
}

void view_user_limits(const struct core *core, uid_t uid, Wafer__Whoami__Limits *ret)
{
    const struct quota_rule *rule = quota_plain_scope(core, QUOTA_USER, uid, NULL).rule;
    int64_t tasks = rule_limit(rule, MEASURE_EACH, RESOURCE_TASKS).most;

    SET_MOST(ret, systems_at_once, rule, MEASURE_HELD, RESOURCE_SYSTEMS, 1);
    SET_MOST(ret, pending, rule, MEASURE_WAITING, RESOURCE_JOBS, 1);
    if (tasks < ret->array_elements)
        ret->array_elements = (uint32_t)tasks;
    SET_TIMES_AND_PRIORITY(ret, rule);
}

static void set_other_fields(const struct quota_rule *rule, Wafer__Quota *ret)
{
    int64_t fewest = rule_limit(rule, MEASURE_EACH, RESOURCE_SYSTEMS).least;
    int64_t shortest_us = rule_limit(rule, MEASURE_EACH, RESOURCE_TIME).least;

    SET_MOST(ret, running_max, rule, MEASURE_HELD, RESOURCE_JOBS, 1);
    SET_MOST(ret, submitted_max, rule, MEASURE_ACTIVE, RESOURCE_JOBS, 1);
    SET_MOST(ret, job_systems_max, rule, MEASURE_EACH, RESOURCE_SYSTEMS, 1);
    SET_MOST(ret, grace_max_s, rule, MEASURE_EACH, RESOURCE_GRACE, SECOND_US);
    if (fewest)
        SET(ret, job_systems_min, (uint32_t)fewest);
    if (shortest_us)
        SET(ret, limit_min_s, shortest_us / SECOND_US);
    ret->priority_default = priority_text(rule->defaults.priority);
}

static void set_hours(const struct limit *limit, const Wafer__Quota__Bound *bound, int64_t used,
                      bool has_date, Wafer__Quota *ret)
{
    SET(ret, system_s, used / SECOND_US);
    SET(ret, system_max_s, limit->most / SECOND_US);
    SET(ret, system_window_s, (int64_t)limit->period.days * DAY_S);
    ret->system_since = has_date ? text_copy(bound->since) : NULL;
    ret->system_renewal = text_copy(bound->renewal);
}

static void set_budget(const struct core *core, const struct limit *limit, int64_t used,
                       Wafer__Quota *ret)
{
    int64_t begin_us = period_begin_us(&limit->period, core->now_us);

    ret->cost = hundredths_text(used);
    ret->currency = text_copy(core->pools[0].currency);
    ret->budget_soft = limit->warn != NO_LIMIT ? hundredths_text(limit->warn) : NULL;
    ret->budget_hard = limit->most != NO_LIMIT ? hundredths_text(limit->most) : NULL;
    SET(ret, budget_window_s, (day_of(core->now_us) - day_of(begin_us) + 1) * DAY_S);
}

/* Whether those fields show all of the limit. */
static bool has_fields(const struct limit *limit)
{
    switch (limit->resource) {
    case RESOURCE_COST:
        return limit->measure == MEASURE_USED && !limit->period.since_us && !limit->period.months;
    case RESOURCE_SYSTEMS:
        return limit->measure == MEASURE_HELD || limit->measure == MEASURE_EACH ||
               (limit->measure == MEASURE_USED && limit->warn == NO_LIMIT);
    case RESOURCE_JOBS: return limit->measure == MEASURE_HELD || limit->measure >= MEASURE_ACTIVE;
    case RESOURCE_PRIORITY: return limit->most == NO_LIMIT;
    case RESOURCE_GRACE:
    case RESOURCE_TASKS: return !limit->least;
    default: return limit->resource >= RESOURCES;
    }
}

/* ---- each limit ---- */

static char *range_note(const struct limit *limit, const char *currency)
{
    const struct limit_text least = limit_amount_text(limit, limit->least);
    const struct limit_text most = limit_amount_text(limit, limit->most);
    const struct limit_text quantity = limit_quantity_text(limit, currency);

    if (limit->least && limit->most != NO_LIMIT)
        return text_format("the %s per job is %s to %s", quantity.text, least.text, most.text);
    return text_format("the %s %s per job is %s", limit->least ? "minimum" : "maximum",
                       quantity.text, limit->least ? least.text : most.text);
}

static char *note_of(const struct core *core, const struct quota_scope *scope,
                     const struct limit *limit, int64_t used, const char *renewal)
{
    static const char *const states[MEASURES] = {
        [MEASURE_HELD] = "in use",
        [MEASURE_HELD_HOURS] = "committed to running jobs",
        [MEASURE_ACTIVE] = "requested by pending and running jobs",
        [MEASURE_WAITING] = "requested by pending jobs",
    };

    if (limit_is_on_one_job(limit))
        return range_note(limit, core->pools[0].currency);
    owned(free) char *text = limit_is_metered(limit) ? meter_text(core, scope, limit)
                                                     : quota_use_text(core, limit, used);
    if (!limit_is_metered(limit))
        return text_format("%s %s", text, states[limit->measure]);
    return renewal ? text_format("%s; it returns to 0 on %s", text, renewal) : TAKE(text);
}

static Wafer__Decimal *amount_new(const struct limit *limit, int64_t amount)
{
    if (amount == NO_LIMIT)
        return NULL;
    if (limit->resource == RESOURCE_PRIORITY)
        amount = priority_level((uint32_t)amount);
    return view_decimal(limit_micro(limit, amount));
}

static void add_limit(const struct core *core, const struct quota_scope *scope,
                      const struct limit *limit, Wafer__Quota *ret)
{
    Wafer__Quota__Bound *bound = message_create(&wafer__quota__bound__descriptor);
    const struct quota *quota = quota_find(core, scope, limit);
    const struct period *period = &limit->period;
    int64_t used = limit_is_metered(limit) ? meter_reading(core, scope, limit)
                   : quota                 ? quota->used
                                           : 0;

    bound->measure = text_copy(measure_key(limit->measure));
    bound->resource = text_copy(resource_key(limit->resource));
    bound->min = limit->least ? amount_new(limit, limit->least) : NULL;
    bound->max = amount_new(limit, limit->most);
    bound->warn = amount_new(limit, limit->warn);
    bound->used = limit_is_on_one_job(limit) ? NULL : amount_new(limit, used);
    if (limit->measure == MEASURE_USED)
        bound->since = period_date_text(period_begin_us(period, core->now_us));
    if (period_renewal_us(period, core->now_us))
        bound->renewal = period_date_text(period_renewal_us(period, core->now_us));
    if (!has_fields(limit))
        bound->note = note_of(core, scope, limit, used, bound->renewal);
    MESSAGE_APPEND(ret, limits, bound);
    if (limit_is(limit, MEASURE_USED, RESOURCE_SYSTEMS) && limit->most != NO_LIMIT)
        set_hours(limit, bound, used, period_has_date(period, core->now_us), ret);
    if (limit_is(limit, MEASURE_USED, RESOURCE_COST))
        set_budget(core, limit, used, ret);
}

/* ---- the scope ---- */

static bool selects(const struct quota_scope *scope, const struct account *account,
                    const struct quota_class *class)
{
    return quota_only_selects(&scope->rule->only, account->pool, account->project, class->class);
}

static void count_jobs(const struct core *core, const struct quota_scope *scope, Wafer__Quota *ret)
{
    const struct quota_owner *owner = quota_owner_find(core, scope->kind, scope->uid, scope->name);
    struct map systems = MAP_EMPTY; /* a shared GPU counts once */

    ret->has_running = ret->has_pending = ret->has_systems_used = true;
    if (!owner)
        return;
    list_foreach (&owner->accounts, link) {
        const struct account *account = CONTAINER_OF(link, struct owner_link, link)->account;
        for (size_t i = 0; i < account->class_count; i++) {
            const struct quota_class *class = &account->classes[i];
            ret->running += selects(scope, account, class) ? class->running : 0;
            ret->pending += selects(scope, account, class) ? class->pending : 0;
        }
        if (scope->kind != QUOTA_QUEUE && !names_allow(&scope->rule->pools, account->pool))
            continue;
        list_foreach (&account->holders, held) {
            struct job *job = CONTAINER_OF(held, struct job, parked_link);
            for (size_t i = 0; selects(scope, account, job_quotas(job)) && i < job_held_count(job);
                 i++)
                map_put(&systems, job->state.systems[i], job);
        }
    }
    ret->systems_used = (uint32_t)map_count(&systems);
    map_done(&systems);
}

#define APPEND_NAMES(view, field, names)                                                           \
    for (size_t i = 0; i < (names).count; i++)                                                     \
    MESSAGE_APPEND(view, field, text_copy((names).items[i]))

static Wafer__QuotaSelector *view_only(const struct quota_only *only)
{
    Wafer__QuotaSelector *view = message_create(&wafer__quota_selector__descriptor);

    APPEND_NAMES(view, pools, only->pools);
    APPEND_NAMES(view, projects, only->projects);
    APPEND_NAMES(view, qos, only->qos);
    for (unsigned level = 0; level < PRIORITY_LEVELS; level++) {
        if (!(only->levels & 1U << level))
            continue;
        Wafer__Priority *priority = message_create(&wafer__priority__descriptor);
        priority->value = priority_of_level(level);
        MESSAGE_APPEND(view, priorities, priority);
    }
    return view;
}

static void set_defaults(const struct rule_defaults *defaults, Wafer__Quota *ret)
{
    APPEND_NAMES(ret, qos_default, defaults->qos);
    if (defaults->cpus)
        SET(ret, cpus_default, defaults->cpus);
    if (defaults->memory_bytes)
        SET(ret, memory_default_bytes, defaults->memory_bytes);
}

Wafer__Quota *view_quota(const struct core *core, const struct quota_scope *scope)
{
    Wafer__Quota *view = message_create(&wafer__quota__descriptor);
    const struct quota_rule *rule = scope->rule;

    view->kind = (Wafer__Quota__Kind)scope->kind;
    if (scope->kind == QUOTA_USER)
        SET(view, uid, scope->uid);
    view->name = text_copy(scope->name);
    count_jobs(core, scope, view);
    SET_QUEUE_LIMITS(view, scope);
    set_other_fields(rule, view);
    set_defaults(&rule->defaults, view);
    if (scope->kind != QUOTA_QUEUE)
        APPEND_NAMES(view, pools, rule->pools);
    rule_foreach_limit (rule, limit)
        if (is_shown(scope, limit))
            add_limit(core, scope, limit, view);
    if (rule->only.text) {
        view->only = view_only(&rule->only);
        SET(view, rule, rule->index);
        SET(view, by_hand, false);
        return view;
    }
    SET(view, by_hand, quota_set_by_hand(core, scope->kind, scope->uid, scope->name) != NULL);
    if (scope->kind != QUOTA_QUEUE)
        SET(view, storage_bytes, storage_used(core, scope));
    if (storage_limit(core, scope))
        SET(view, storage_max_bytes, storage_limit(core, scope));
    return view;
}
