#include "config/quota_file.h"

#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "config/roles.h"
#include "core/usage/rule_keys.h"
#include "model/job_name.h"

/* One rule, and what it is checked against. */
struct check {
    struct findings *findings;
    const Wafer__Scheduling *file;
    const struct core_pool *pools; /* NULL: any name is a pool */
    size_t pool_count;
    const char *field;
    const struct quota_rule *rule;
};

#define REFUSE(check, ...) findings_add((check)->findings, (check)->field, __VA_ARGS__)

static void warn(const struct check *check, char *text)
{
    findings_warn(check->findings, check->field, text);
    free(text);
}

/* Whose quota it is. False: that is wrong. */
static bool read_party(struct findings *findings, const char *field, const Wafer__QuotaRule *rule,
                       struct quota_rule *ret)
{
    _Static_assert((int)WAFER__QUOTA_PARTY__KIND__queue == (int)QUOTA_QUEUE, "the same numbers");
    int parties = rule->has_every + (rule->user != NULL) + rule->has_uid + (rule->project != NULL) +
                  (rule->queue != NULL);

    if (parties != 1) {
        findings_add(findings, field, "set exactly one of every, user, uid, project and queue");
        return false;
    }
    ret->every = rule->has_every;
    ret->kind = rule->has_every ? (enum quota_kind)rule->every
                : rule->project ? QUOTA_PROJECT
                : rule->queue   ? QUOTA_QUEUE
                                : QUOTA_USER;
    ret->uid = rule->uid;
    ret->name = rule->project ? rule->project : rule->queue;
    owned(free) char *user = text_format("%s.user", field);
    return !rule->user || roles_find_user(findings, user, rule->user, &ret->uid);
}

static void read_keys(const struct check *check, const Wafer__QuotaRule *keys,
                      struct quota_rule *rule)
{
    struct bind_errors errors = {};

    rule_keys_read(rule, keys, check->pools ? check->pools[0].currency : NULL, &errors);
    for (size_t i = 0; i < errors.count; i++) {
        const char *key = errors.items[i].field;
        owned(free) char *field = text_format("%s%s%s", check->field, key ? "." : "", key ?: "");
        findings_add(check->findings, field, "%s", errors.items[i].text);
    }
    bind_errors_done(&errors);
}

/* ---- pools ---- */

static bool is_pool(const struct check *check, const char *name)
{
    for (size_t i = 0; i < check->pool_count; i++)
        if (strcmp(check->pools[i].name, name) == 0)
            return true;
    return !check->pools;
}

static bool is_cpu_pool(const struct core_pool *pool)
{
    return pool->figures && pool->figures->target == WAFER__PLATFORM__TARGET__cpu;
}

static bool selects_pool(const struct quota_rule *rule, const char *pool)
{
    return names_allow(&rule->only.pools, pool) &&
           (rule->kind != QUOTA_QUEUE || rule->every || strcmp(rule->name, pool) == 0);
}

/* A system of a CPU pool is one CPU, so a few CPU jobs would use up a limit that is meant for GPUs.
 */
static void warn_of_mixed_pools(const struct check *check)
{
    const struct quota_rule *rule = check->rule;
    owned(buffer_done) struct buffer others = BUFFER_EMPTY;
    const char *cpu_pool = NULL;

    for (size_t i = 0; i < check->pool_count; i++) {
        const char *name = check->pools[i].name;
        if (!names_allow(&rule->pools, name) || !selects_pool(rule, name))
            continue;
        if (is_cpu_pool(&check->pools[i]))
            cpu_pool = name;
        else
            buffer_format(&others, "%s%s", others.length ? ", " : "", name);
    }
    if (cpu_pool && others.length)
        warn(check, text_format("jobs in the CPU pool %s use up this quota too; to limit only "
                                "accelerators, set 'pools: [%.*s]'%s",
                                cpu_pool, (int)others.length, buffer_data(&others),
                                rule->only.pools.count ? " in only" : ""));
}

/* A job in a pool of CPUs has one system for each node, however many CPUs it has there. */
static void warn_of_systems_for_cpus(const struct check *check, const struct limit *limit)
{
    const char *cpu_pool = NULL;

    for (size_t i = 0; i < check->pool_count; i++) {
        const char *name = check->pools[i].name;
        if (!selects_pool(check->rule, name) || !rule_limit_has_pool(check->rule, limit, name))
            continue;
        if (!is_cpu_pool(&check->pools[i]))
            return;
        cpu_pool = name;
    }
    if (cpu_pool)
        warn(check, text_format("a limit on systems does not count the CPUs of a job in pool %s; "
                                "use '%s: {cpus: N}'",
                                cpu_pool, measure_key(limit->measure)));
}

/* A limit on GPUs that selects only pools without GPUs, such as those of wafers, limits nothing. */
static void check_gpus(const struct check *check)
{
    for (size_t i = 0; i < check->pool_count; i++) {
        const struct core_pool *pool = &check->pools[i];
        if (selects_pool(check->rule, pool->name) &&
            (pool->gpus ||
             (pool->figures && pool->figures->target == WAFER__PLATFORM__TARGET__gpu)))
            return;
    }
    if (check->pools)
        warn(check, text_copy("no pool that this rule selects has GPUs; use systems"));
}

static void check_pools(const struct check *check)
{
    const struct quota_rule *rule = check->rule;
    bool follows_pools = false, limits_gpus = false;

    rule_foreach_limit (rule, limit) {
        follows_pools |= limit_follows_pools(limit);
        limits_gpus |= limit->resource == RESOURCE_GPUS;
        if (limit_is(limit, MEASURE_HELD, RESOURCE_SYSTEMS) ||
            limit_is(limit, MEASURE_EACH, RESOURCE_SYSTEMS))
            warn_of_systems_for_cpus(check, limit);
    }
    for (size_t i = 0; i < rule->pools.count; i++)
        if (!is_pool(check, rule->pools.items[i]))
            REFUSE(check, "unknown pool '%.80s' in pools", rule->pools.items[i]);
    if (rule->kind == QUOTA_QUEUE && !rule->every && !is_pool(check, rule->name))
        REFUSE(check, "unknown queue '%.80s'", rule->name);
    if (limits_gpus)
        check_gpus(check);
    if (rule->pools.count && rule->kind == QUOTA_QUEUE && !rule->every)
        REFUSE(check, "a rule for one queue cannot have pools");
    else if (rule->pools.count && !follows_pools)
        warn(check,
             text_copy("pools has no effect without systems or system_hours; use only.pools"));
    else if (follows_pools && rule->kind != QUOTA_QUEUE)
        warn_of_mixed_pools(check);
}

/* ---- selectors ---- */

/* 0 if the file does not list the name. */
static uint32_t qos_priority(const Wafer__Scheduling *file, const char *name)
{
    uint32_t priority = 0;

    for (size_t i = 0; i < file->n_qos; i++)
        if (strcasecmp(file->qos[i]->name, name) == 0)
            priority_parse(file->qos[i]->priority, &priority, NULL);
    return priority;
}

static void check_qos_names(const struct check *check, const char *key, const struct strings *names)
{
    for (size_t i = 0; i < names->count; i++)
        if (!qos_priority(check->file, names->items[i]))
            REFUSE(check, "unknown QOS '%.80s' in %s; list it in qos, with its priority",
                   names->items[i], key);
}

static void check_only(const struct check *check)
{
    const struct quota_rule *rule = check->rule;
    const struct quota_only *only = &rule->only;
    bool sets_class = rule->defaults.priority || rule->defaults.qos.count ||
                      rule_limit(rule, MEASURE_EACH, RESOURCE_PRIORITY).least;

    if (!only->pools.count && !only->levels && !only->projects.count && !only->qos.count)
        REFUSE(check, "'only' requires pools, priorities, projects or qos");
    for (size_t i = 0; i < only->pools.count; i++)
        if (!is_pool(check, only->pools.items[i]))
            REFUSE(check, "unknown pool '%.80s' in only.pools", only->pools.items[i]);
    for (size_t i = 0; i < only->projects.count; i++)
        if (!job_name_is_valid(only->projects.items[i]))
            REFUSE(check, "invalid project name '%.80s' in only.projects", only->projects.items[i]);
    check_qos_names(check, "only.qos", &only->qos);
    if (only->pools.count && rule->pools.count)
        REFUSE(check, "set either pools or only.pools, not both");
    bool is_queue = rule->kind == QUOTA_QUEUE;
    if (rule->name && !names_allow(is_queue ? &only->pools : &only->projects, rule->name))
        REFUSE(check, "selects no job, because only.%s %.80s",
               is_queue ? "pools omits queue" : "projects omits project", rule->name);
    if (rule_limit(rule, MEASURE_STORED, RESOURCE_STORAGE).most != NO_LIMIT)
        REFUSE(check,
               "storage is not counted by pool or priority; set it in a rule without 'only'");
    if ((only->levels || only->qos.count) && sets_class)
        REFUSE(check,
               "a maximum priority, a default priority and a default QOS need a rule without "
               "only.priorities and only.qos");
}

/* ---- limits and defaults ---- */

static void check_limits(const struct check *check)
{
    const struct quota_rule *rule = check->rule;

    rule_foreach_limit (rule, limit) {
        const struct limit_text quantity = limit_quantity_text(limit, "the currency");
        if (limit->least > limit->most)
            REFUSE(check, "the minimum %s must not exceed the maximum", quantity.text);
        if (limit->warn != NO_LIMIT && limit->warn > limit->most)
            REFUSE(check, "the threshold for warnings must not exceed the maximum %s",
                   quantity.text);
        if (limit->measure == MEASURE_STORED && rule->kind == QUOTA_QUEUE)
            REFUSE(check, "storage can be limited for users and projects, not for queues");
        if (limit_is(limit, MEASURE_WAITING, RESOURCE_JOBS) && !limit->most)
            warn(check, text_copy("'pending: 0' rejects every job, even on idle systems; to limit "
                                  "pending and running jobs together, use 'submitted'"));
    }
}

static void check_defaults(const struct check *check)
{
    const struct rule_defaults *defaults = &check->rule->defaults;
    const struct limit time = rule_limit(check->rule, MEASURE_EACH, RESOURCE_TIME);

    if (defaults->limit_us > time.most)
        REFUSE(check, "the default time limit must not exceed the maximum");
    if (defaults->limit_us && defaults->limit_us < time.least)
        REFUSE(check, "the minimum time limit must not exceed the default");
    if (defaults->priority > PRIORITY_OPERATOR &&
        defaults->priority < rule_limit(check->rule, MEASURE_EACH, RESOURCE_PRIORITY).least)
        REFUSE(check, "the default priority must not be higher than the maximum");
    if (defaults->priority && defaults->qos.count)
        REFUSE(check,
               "set either a default priority or a default QOS, because a QOS has a priority");
    check_qos_names(check, "default.qos", &defaults->qos);
    for (size_t i = 0; i < defaults->qos.count; i++)
        if (qos_priority(check->file, defaults->qos.items[i]) == PRIORITY_OPERATOR)
            REFUSE(check,
                   "QOS %.80s has p0, which is reserved for operators, and cannot be a default",
                   defaults->qos.items[i]);
}

/* ---- the rules together ---- */

static void check_duplicates(struct findings *findings, const struct quota_rules *rules)
{
    struct quota_policy policy;

    quota_policy_init(&policy, rules);
    for (size_t i = 1; i < policy.count; i++) {
        const struct quota_rule *rule = policy.sorted[i], *before = policy.sorted[i - 1];
        const char *only = quota_only_text(&rule->only);
        owned(free) char *field = text_format("quotas[%u]", rule->index);
        if (rule->uid != ROLES_NOBODY && /* these may be different users */
            quota_rules_share_party(before, rule) &&
            strcmp(quota_only_text(&before->only), only) == 0)
            findings_add(findings, field, "duplicates the user, project or queue of quotas[%u]%s",
                         before->index, *only ? ", with the same 'only'" : "");
    }
    quota_policy_done(&policy);
}

/* Warn if jobs that name no memory or no QOS would be counted in a way that few sites intend. */
static void warn_of_missing_defaults(struct findings *findings, const Wafer__Scheduling *file,
                                     const struct quota_rules *rules)
{
    bool limits_memory = false, has_memory = false, selects_qos = false, has_qos = false;

    for (const struct quota_rule *rule = rules->items; rule < rules->items + rules->count; rule++) {
        rule_foreach_limit (rule, limit)
            limits_memory |= limit->resource == RESOURCE_MEMORY && !limit_is_on_one_job(limit);
        has_memory |=
            rule->defaults.memory_bytes || rule_limit(rule, MEASURE_EACH, RESOURCE_MEMORY).least;
        selects_qos |= rule->only.qos.count > 0;
        has_qos |= rule->defaults.qos.count > 0;
    }
    if (limits_memory && !has_memory)
        findings_warn(
            findings, "quotas",
            "a job that requests no memory counts as none; set 'default: {memory: SIZE}'");
    if (selects_qos && !has_qos && qos_priority(file, "normal") != PRIORITY_DEFAULT)
        findings_warn(findings, "qos",
                      "a job that names no QOS gets the first one of its priority, or none; list "
                      "'normal: p2', or set 'default: {qos: [NAME]}' in a quota");
}

void quota_file_read(struct findings *findings, const Wafer__Scheduling *file,
                     const struct core_pool *pools, size_t pool_count, struct quota_rules *ret)
{
    struct quota_rule *rules = memory_new(file->n_quotas * sizeof(*rules) + 1);

    for (size_t i = 0; i < file->n_quotas; i++) {
        owned(free) char *field = text_format("quotas[%zu]", i);
        const struct check check = { findings, file, pools, pool_count, field, &rules[i] };
        if (!read_party(findings, field, file->quotas[i], &rules[i])) {
            rules[i].uid = ROLES_NOBODY;
            continue;
        }
        read_keys(&check, file->quotas[i], &rules[i]);
        check_pools(&check);
        check_limits(&check);
        check_defaults(&check);
        if (file->quotas[i]->only)
            check_only(&check);
    }
    *ret = (struct quota_rules){ rules, file->n_quotas, file->serial };
    check_duplicates(findings, ret);
    warn_of_missing_defaults(findings, file, ret);
}
