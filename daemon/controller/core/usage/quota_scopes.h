/* quota_scopes — the rules that apply to a job, with the overrides of `wafer quota set`.
 *
 * A "scope" is a rule together with one user, project or queue. Each of these has a "plain" scope,
 * from its rule without `only`, and a "selective" one for each rule with `only`. */
#ifndef WAFERD_CORE_QUOTA_SCOPES_H
#define WAFERD_CORE_QUOTA_SCOPES_H

#include "core/usage/quota_rules.h"

struct core;
struct job;
struct pool;

/* What selects a job. */
struct quota_party {
    uid_t uid;
    const char *project;     /* or NULL */
    const struct pool *pool; /* NULL if the site no longer has it */
    struct job_class class;
};

struct quota_scope {
    enum quota_kind kind;
    uid_t uid;                     /* QUOTA_USER */
    const char *name;              /* QUOTA_PROJECT, QUOTA_QUEUE */
    const struct quota_rule *rule; /* valid until the rules or overrides change */
};

struct quota_party job_party(const struct core *core, const struct job *job);

/* Its rule has no limits if the policy has none for this user, project or queue. */
struct quota_scope quota_plain_scope(const struct core *core, enum quota_kind kind, uid_t uid,
                                     const char *name);
/* The rules with `only` that apply to a user, project or queue. */
struct quota_walk quota_selective_rules(const struct core *core, enum quota_kind kind, uid_t uid,
                                        const char *name);
/* Whether scheduling.yaml names this user, project or queue. */
bool quota_has_rule(const struct core *core, enum quota_kind kind, uid_t uid, const char *name);
/* Whether the site has any rule or override. */
bool quotas_exist(const struct core *core);
/* Apply the overrides that are in force. No quota may exist meanwhile. */
void quota_overrides_renew(struct core *core);

struct scope_walk {
    const struct core *core;
    const struct quota_party *party;
    struct quota_scope scope; /* the current one */
    struct quota_walk rules;
    enum quota_kind next_kind;
};

bool scope_walk_next(struct scope_walk *walk);
/* Visit the scopes that select the party, as `each.scope`. */
#define party_foreach_scope(core_, party_, each)                                                   \
    for (struct scope_walk each = { .core = (core_), .party = (party_) }; scope_walk_next(&(each));)

bool scope_selects(const struct quota_scope *scope, const struct quota_party *party);
/* Whether a limit of the scope counts the jobs that the scope selects in `pool`, which may be NULL.
 * A limit on GPUs counts only pools that have some. */
bool scope_counts_pool(const struct quota_scope *scope, const struct limit *limit,
                       const struct pool *pool);
/* Visit those limits. */
#define scope_foreach_limit(scope, pool, each)                                                     \
    rule_foreach_limit ((scope)->rule, each)                                                       \
        if (!scope_counts_pool(scope, each, pool)) {                                               \
        } else

/* "its user", "queue gpu", "project nlp at p1 in pool gpu". The caller frees it. */
char *quota_subject(const struct quota_scope *scope);
/* " (quotas[1] of scheduling.yaml)" for a selective scope, and otherwise "". The caller frees it.
 */
char *quota_source(const struct quota_scope *scope);

#endif
