#include "core/usage/quota_rules.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "base/minmax.h"

/* ---- limits ---- */

/* Where the limit is or belongs in the rule. */
static size_t place_of(const struct quota_rule *rule, enum measure measure, enum resource resource)
{
    size_t at = 0;

    while (at < rule->limit_count &&
           (rule->limits[at].measure < measure ||
            (rule->limits[at].measure == measure && rule->limits[at].resource < resource)))
        at++;
    return at;
}

struct limit rule_limit(const struct quota_rule *rule, enum measure measure, enum resource resource)
{
    size_t at = place_of(rule, measure, resource);

    return at < rule->limit_count && limit_is(&rule->limits[at], measure, resource)
               ? rule->limits[at]
               : limit_open(measure, resource);
}

struct limit *rule_limit_get(struct quota_rule *rule, enum measure measure, enum resource resource)
{
    size_t at = place_of(rule, measure, resource);
    struct limit *limit = &rule->limits[at];

    if (at == rule->limit_count || !limit_is(limit, measure, resource)) {
        memmove(limit + 1, limit, (rule->limit_count++ - at) * sizeof(*limit));
        *limit = limit_open(measure, resource);
    }
    return limit;
}

bool limit_follows_pools(const struct limit *limit)
{
    return limit_is(limit, MEASURE_HELD, RESOURCE_SYSTEMS) ||
           limit_is(limit, MEASURE_USED, RESOURCE_SYSTEMS);
}

bool rule_limit_has_pool(const struct quota_rule *rule, const struct limit *limit, const char *pool)
{
    return !limit_follows_pools(limit) || names_allow(&rule->pools, pool);
}

/* ---- defaults ---- */

static uint64_t rank_of(const struct quota_rule *rule)
{
    static const uint64_t kind_ranks[] = {
        [QUOTA_PROJECT] = 0, [QUOTA_USER] = 1, [QUOTA_QUEUE] = 2
    };

    return rule ? (kind_ranks[rule->kind] + (rule->only.text ? 0 : QUOTA_KINDS)) << 32 | rule->index
                : UINT64_MAX;
}

static void keep_first(const struct quota_rule **first, const struct quota_rule *rule, bool has_it)
{
    if (has_it && rank_of(rule) < rank_of(*first))
        *first = rule;
}

void quota_defaults_add(struct quota_defaults *defaults, const struct quota_rule *rule)
{
    int64_t longest_us = rule_limit(rule, MEASURE_EACH, RESOURCE_TIME).most;
    int64_t highest = rule_limit(rule, MEASURE_EACH, RESOURCE_PRIORITY).least;

    keep_first(&defaults->of_priority, rule, rule->defaults.priority);
    keep_first(&defaults->of_qos, rule, rule->defaults.qos.count);
    keep_first(&defaults->of_cpus, rule, rule->defaults.cpus);
    keep_first(&defaults->of_memory, rule, rule->defaults.memory_bytes);
    defaults->limit_max_us = min_i64(defaults->limit_max_us, longest_us);
    defaults->limit_us =
        min_i64(defaults->limit_us, min_i64(longest_us, rule->defaults.limit_us ?: NO_LIMIT));
    defaults->priority_max = (uint32_t)max_i64(defaults->priority_max, highest);
}

uint32_t quota_defaults_priority(const struct quota_defaults *defaults, uint32_t of_qos)
{
    uint32_t priority = of_qos ?: PRIORITY_DEFAULT;

    if (defaults->of_priority &&
        (!of_qos || rank_of(defaults->of_priority) < rank_of(defaults->of_qos)))
        priority = defaults->of_priority->defaults.priority;
    return (uint32_t)max_i64(priority, defaults->priority_max);
}

/* ---- selectors ---- */

static bool has_name(const struct strings *names, const char *name,
                     int (*compare)(const char *a, const char *b))
{
    for (size_t i = 0; i < names->count; i++)
        if (compare(names->items[i], name) == 0)
            return true;
    return !names->count;
}

bool names_allow(const struct strings *names, const char *name)
{
    return has_name(names, name, strcmp);
}

bool quota_only_has_class(const struct quota_only *only, struct job_class class)
{
    return (!only->levels || only->levels & 1U << priority_level(class.priority)) &&
           has_name(&only->qos, class.qos ?: "normal", strcasecmp);
}

bool quota_only_selects(const struct quota_only *only, const char *pool, const char *project,
                        struct job_class class)
{
    return quota_only_has_class(only, class) && names_allow(&only->pools, pool) &&
           names_allow(&only->projects, project ?: "");
}

const char *quota_only_text(const struct quota_only *only)
{
    return only->text ? only->text : "";
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void describe_names(struct buffer *text, const char *noun, struct strings *names)
{
    if (names->count)
        qsort(names->items, names->count, sizeof(char *), by_text);
    for (size_t i = 0; i < names->count; i++)
        if (i == 0 || strcmp(names->items[i - 1], names->items[i]) != 0)
            buffer_format(text, "%s%s", i ? "/" : noun, names->items[i]);
}

static void describe(struct quota_only *only)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (unsigned level = 0; level < PRIORITY_LEVELS; level++)
        if (only->levels & 1U << level)
            buffer_format(&text, "%sp%u", text.length ? "/" : " at ", level);
    for (size_t i = 0; i < only->qos.count; i++)
        for (char *letter = only->qos.items[i]; *letter; letter++)
            *letter = (char)tolower((unsigned char)*letter);
    describe_names(&text, " in QOS ", &only->qos);
    describe_names(&text, " in project ", &only->projects);
    describe_names(&text, " in pool ", &only->pools);
    only->text = text.length ? buffer_text(&text) : NULL;
}

/* ---- the policy ---- */

static int compare_only(const struct quota_rule *a, const struct quota_rule *b)
{
    return strcmp(quota_only_text(&a->only), quota_only_text(&b->only));
}

/* Within a kind, the `every` rules come first. */
static int compare_party(const struct quota_rule *a, const struct quota_rule *b)
{
    if (a->kind != b->kind)
        return a->kind < b->kind ? -1 : 1;
    if (a->every || b->every)
        return b->every - a->every;
    return a->kind == QUOTA_USER ? (a->uid > b->uid) - (a->uid < b->uid) : strcmp(a->name, b->name);
}

bool quota_rules_share_party(const struct quota_rule *a, const struct quota_rule *b)
{
    return compare_party(a, b) == 0;
}

static int by_party(const void *a, const void *b)
{
    const struct quota_rule *one = *(const struct quota_rule *const *)a;
    const struct quota_rule *other = *(const struct quota_rule *const *)b;
    int order = compare_party(one, other);

    if (!order)
        order = compare_only(one, other);
    return order ? order : (one > other) - (one < other);
}

/* The first index in `sorted`, from `low` to `high`, that compare_party() does not put before
 * `key`. */
static size_t lower_bound(const struct quota_policy *policy, const struct quota_rule *key,
                          size_t low, size_t high)
{
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare_party(policy->sorted[middle], key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Replace a borrowed list with a copy. */
static void own_names(struct strings *names)
{
    const struct strings borrowed = *names;

    *names = (struct strings){};
    for (size_t i = 0; i < borrowed.count; i++)
        strings_add(names, text_copy(borrowed.items[i]));
}

static void each_list(struct quota_rule *rule, void (*visit)(struct strings *names))
{
    visit(&rule->only.pools);
    visit(&rule->only.projects);
    visit(&rule->only.qos);
    visit(&rule->pools);
    visit(&rule->defaults.qos);
}

void quota_policy_init(struct quota_policy *policy, const struct quota_rules *rules)
{
    *policy = (struct quota_policy){
        .rules = memory_new(rules->count * sizeof(*policy->rules) + 1),
        .count = rules->count,
        .sorted = memory_new((rules->count + 1) * sizeof(struct quota_rule *)),
    };
    for (size_t i = 0; i < rules->count; i++) {
        struct quota_rule *rule = &policy->rules[i];
        *rule = rules->items[i];
        rule->name = text_copy(rule->name);
        rule->index = (uint32_t)i;
        each_list(rule, own_names);
        describe(&rule->only);
        policy->sorted[i] = rule;
    }
    qsort(policy->sorted, policy->count, sizeof(struct quota_rule *), by_party);
    for (enum quota_kind kind = 0; kind < QUOTA_KINDS; kind++)
        policy->every[kind] = lower_bound(
            policy, &(struct quota_rule){ .kind = kind, .every = true }, 0, policy->count);
}

void quota_policy_done(struct quota_policy *policy)
{
    for (size_t i = 0; i < policy->count; i++) {
        free((char *)policy->rules[i].name);
        free(policy->rules[i].only.text);
        each_list(&policy->rules[i], strings_done);
    }
    free(policy->rules);
    free(policy->sorted);
}

static bool is_same_list(const struct strings *a, const struct strings *b)
{
    for (size_t i = 0; i < a->count && i < b->count; i++)
        if (strcmp(a->items[i], b->items[i]) != 0)
            return false;
    return a->count == b->count;
}

static bool is_same_defaults(const struct rule_defaults *a, const struct rule_defaults *b)
{
    return is_same_list(&a->qos, &b->qos) && a->limit_us == b->limit_us &&
           a->memory_bytes == b->memory_bytes && a->priority == b->priority && a->cpus == b->cpus;
}

static bool is_same_rule(const struct quota_rule *a, const struct quota_rule *b)
{
    return quota_rules_share_party(a, b) && compare_only(a, b) == 0 &&
           is_same_list(&a->pools, &b->pools) && is_same_defaults(&a->defaults, &b->defaults) &&
           a->limit_count == b->limit_count &&
           memcmp(a->limits, b->limits, a->limit_count * sizeof(*a->limits)) == 0;
}

bool quota_policy_is_equal(const struct quota_policy *a, const struct quota_policy *b)
{
    if (a->count != b->count)
        return false;
    for (size_t i = 0; i < a->count; i++)
        if (!is_same_rule(&a->rules[i], &b->rules[i]))
            return false;
    return true;
}

/* ---- the rules of one party ---- */

static const struct quota_rule *next_every(const struct quota_walk *walk)
{
    const struct quota_rule *rule = walk->every ? *walk->every : NULL;

    return rule && rule->every && rule->kind == walk->kind ? rule : NULL;
}

struct quota_walk quota_policy_walk(const struct quota_policy *policy, enum quota_kind kind,
                                    uid_t uid, const char *name)
{
    size_t low = policy->every[kind];
    size_t high = kind + 1 < QUOTA_KINDS ? policy->every[kind + 1] : policy->count;
    struct quota_walk walk = { .kind = kind };

    if (low == high)
        return walk;
    const struct quota_rule key = { .kind = kind, .uid = uid, .name = name };
    walk.every = &policy->sorted[low];
    walk.named = walk.named_end = &policy->sorted[lower_bound(policy, &key, low, high)];
    while (*walk.named_end && quota_rules_share_party(*walk.named_end, &key))
        walk.named_end++;
    walk.is_named = walk.named != walk.named_end;

    struct quota_walk rest = walk;
    rest.plain = quota_walk_next(&rest);
    return rest.plain && !rest.plain->only.text ? rest : walk;
}

/* Both lists are sorted by `only`, so this is a merge. */
const struct quota_rule *quota_walk_next(struct quota_walk *walk)
{
    const struct quota_rule *every = next_every(walk);

    if (walk->named == walk->named_end)
        return every ? *walk->every++ : NULL;
    const struct quota_rule *named = *walk->named;
    int order = every ? compare_only(every, named) : 1;
    if (order < 0)
        return *walk->every++;
    if (order == 0)
        walk->every++;
    /* Two names can come to have one uid after the file was checked. The first rule then applies.
     */
    do
        walk->named++;
    while (walk->named != walk->named_end && compare_only(*walk->named, named) == 0);
    return named;
}

const struct quota_rule *quota_walk_select(struct quota_walk *walk, const char *pool,
                                           const char *project, struct job_class class)
{
    for (const struct quota_rule *rule; (rule = quota_walk_next(walk));)
        if (quota_only_selects(&rule->only, pool, project, class))
            return rule;
    return NULL;
}
