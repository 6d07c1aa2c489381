#include "core/usage/quota_scopes.h"

#include <string.h>

#include "base/memory.h"
#include "core/state/state.h"
#include "core/usage/job_class.h"
#include "core/usage/rule_keys.h"

static const struct quota_rule no_rule;

struct quota_party job_party(const struct core *core, const struct job *job)
{
    return (struct quota_party){ .uid = job->state.uid,
                                 .project = job->spec->message->project,
                                 .pool = job_pool(core, job),
                                 .class = job_class(core, job) };
}

struct quota_walk quota_selective_rules(const struct core *core, enum quota_kind kind, uid_t uid,
                                        const char *name)
{
    bool needs_uid = kind == QUOTA_USER && core->quota_policy.count;

    return quota_policy_walk(&core->quota_policy, kind, needs_uid ? core_user_uid(core, uid) : 0,
                             name);
}

bool quota_has_rule(const struct core *core, enum quota_kind kind, uid_t uid, const char *name)
{
    return quota_selective_rules(core, kind, uid, name).is_named;
}

bool quotas_exist(const struct core *core)
{
    return core->quota_policy.count || core->overrides.count;
}

/* ---- overrides ---- */

/* All jobs of a queue are in one pool, so an override applies there whatever `pools` says. */
static void resolve_pools(struct quota_rule *rule, const char *pool)
{
    size_t count = 0;

    rule_foreach_limit (rule, limit)
        if (rule_limit_has_pool(rule, limit, pool))
            rule->limits[count++] = *limit;
    rule->limit_count = count;
    rule->pools = (struct strings){};
}

void quota_overrides_renew(struct core *core)
{
    owned(free) struct quota_rule *rules =
        memory_new(quotas_set_by_hand(core) * sizeof(*rules) + 1);
    size_t count = 0;

    for (size_t i = 0; i < core->level_count; i++) {
        const Wafer__QuotaState *state = &core->levels[i].state;
        enum quota_kind kind = (enum quota_kind)state->kind;
        struct bind_errors errors = {}; /* none: the request was checked */
        if (!state->set || state->set_serial != core->quota_serial)
            continue;
        struct quota_rule *rule = &rules[count++];
        *rule = *(quota_selective_rules(core, kind, state->uid, state->name).plain ?: &no_rule);
        rule->kind = kind;
        rule->every = false;
        rule->uid = state->uid;
        rule->name = state->name;
        if (kind == QUOTA_QUEUE)
            resolve_pools(rule, state->name);
        rule_keys_read(rule, state->set, NULL, &errors);
        bind_errors_done(&errors);
    }
    quota_policy_done(&core->overrides);
    quota_policy_init(&core->overrides, &(struct quota_rules){ .items = rules, .count = count });
}

static const struct quota_rule *plain_rule(const struct core *core, const struct quota_scope *scope,
                                           const struct quota_walk *rules)
{
    return quota_policy_walk(&core->overrides, scope->kind, scope->uid, scope->name).plain
               ?: rules->plain;
}

struct quota_scope quota_plain_scope(const struct core *core, enum quota_kind kind, uid_t uid,
                                     const char *name)
{
    const struct quota_walk rules = quota_selective_rules(core, kind, uid, name);
    struct quota_scope scope = { .kind = kind, .uid = uid, .name = name };

    scope.rule = plain_rule(core, &scope, &rules) ?: &no_rule;
    return scope;
}

/* ---- the scopes of a job ---- */

static const char *pool_name(const struct pool *pool)
{
    return pool ? pool->name : "";
}

/* Begin the rules of the party's user, project or queue, at the plain one if it has that. */
static void begin_kind(struct scope_walk *walk, enum quota_kind kind)
{
    const struct quota_party *party = walk->party;
    struct quota_scope *scope = &walk->scope;

    *scope = (struct quota_scope){ .kind = kind };
    walk->rules = (struct quota_walk){};
    if (kind == QUOTA_USER)
        scope->uid = party->uid;
    else
        scope->name = kind == QUOTA_PROJECT ? party->project
                      : party->pool         ? party->pool->name
                                            : NULL;
    if (kind != QUOTA_USER && !scope->name)
        return;
    walk->rules = quota_selective_rules(walk->core, kind, scope->uid, scope->name);
    scope->rule = plain_rule(walk->core, scope, &walk->rules);
}

bool scope_walk_next(struct scope_walk *walk)
{
    const struct quota_party *party = walk->party;

    while (quotas_exist(walk->core)) {
        walk->scope.rule =
            quota_walk_select(&walk->rules, pool_name(party->pool), party->project, party->class);
        if (!walk->scope.rule && walk->next_kind == QUOTA_KINDS)
            break;
        if (!walk->scope.rule)
            begin_kind(walk, walk->next_kind++);
        if (walk->scope.rule)
            return true;
    }
    return false;
}

bool scope_selects(const struct quota_scope *scope, const struct quota_party *party)
{
    const char *pool = pool_name(party->pool);
    const char *name = scope->kind == QUOTA_QUEUE ? pool : party->project;
    bool is_member = scope->kind == QUOTA_USER ? scope->uid == party->uid
                                               : name && strcmp(name, scope->name) == 0;

    return is_member && quota_only_selects(&scope->rule->only, pool, party->project, party->class);
}

bool scope_counts_pool(const struct quota_scope *scope, const struct limit *limit,
                       const struct pool *pool)
{
    if (limit->resource == RESOURCE_GPUS && !limit_is_on_one_job(limit))
        return !pool || pool_gpus(pool);
    return rule_limit_has_pool(scope->rule, limit, pool_name(pool));
}

/* ---- in words ---- */

char *quota_subject(const struct quota_scope *scope)
{
    const char *only = quota_only_text(&scope->rule->only);

    if (scope->kind == QUOTA_USER)
        return text_format("its user%s", only);
    return text_format("%s %s%s", scope->kind == QUOTA_PROJECT ? "project" : "queue", scope->name,
                       only);
}

char *quota_source(const struct quota_scope *scope)
{
    return scope->rule->only.text
               ? text_format(" (quotas[%u] of scheduling.yaml)", scope->rule->index)
               : text_copy("");
}
