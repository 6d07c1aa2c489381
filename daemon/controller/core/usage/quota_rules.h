/* quota_rules — the quota rules of scheduling.yaml, and which of them apply to whom.
 *
 * A "party" is one user, project or queue. A rule that names a party replaces the `every` rule with
 * the same `only`. The controller and `wafer replay` both find their rules here. */
#ifndef WAFERD_CORE_QUOTA_RULES_H
#define WAFERD_CORE_QUOTA_RULES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/strings.h"
#include "core/usage/limit.h"
#include "model/bind/priority.h"

enum quota_kind { QUOTA_USER, QUOTA_PROJECT, QUOTA_QUEUE, QUOTA_KINDS };

/* A priority and a QOS. */
struct job_class {
    uint32_t priority;
    const char *qos; /* NULL: normal */
};

/* The jobs that a rule selects. An empty list has all. */
struct quota_only {
    struct strings pools, projects, qos;
    unsigned levels; /* a bit for each priority_level() */
    /* Set by quota_policy_init(): " at p1/p2 in pool gpu", or NULL for all jobs. It does not depend
     * on the order of the lists. */
    char *text;
};

/* What a rule gives a job that does not ask for it. 0: nothing. */
struct rule_defaults {
    struct strings qos;
    int64_t limit_us, memory_bytes;
    uint32_t priority, cpus;
};

struct quota_rule {
    enum quota_kind kind;
    bool every;
    uid_t uid;        /* QUOTA_USER */
    const char *name; /* QUOTA_PROJECT, QUOTA_QUEUE */
    uint32_t index;   /* in the file; set by quota_policy_init() */
    struct quota_only only;
    struct strings pools; /* in which held and used systems count; see rule_limit_has_pool() */
    struct rule_defaults defaults;
    size_t limit_count;
    struct limit limits[(MEASURES - 1) * RESOURCES + RESOURCE_KINDS - RESOURCES]; /* in order */
};

struct quota_rules {
    const struct quota_rule *items;
    size_t count;
    uint64_t serial; /* of scheduling.yaml; a refusal names it */
};

#define rule_foreach_limit(rule, each)                                                             \
    for (const struct limit *(each) = (rule)->limits;                                              \
         (each) < (rule)->limits + (rule)->limit_count; (each)++)

/* The rule's limit, or limit_open(). */
struct limit rule_limit(const struct quota_rule *rule, enum measure measure,
                        enum resource resource);
/* The rule's limit, for a change. A missing one is added as limit_open(). */
struct limit *rule_limit_get(struct quota_rule *rule, enum measure measure, enum resource resource);
/* Whether the key `pools` applies to the limit. */
bool limit_follows_pools(const struct limit *limit);
/* False if the rule's `pools` exclude this pool from the limit. */
bool rule_limit_has_pool(const struct quota_rule *rule, const struct limit *limit,
                         const char *pool);

/* Whether the list is empty or has the name. */
bool names_allow(const struct strings *names, const char *name);
bool quota_only_has_class(const struct quota_only *only, struct job_class class);
/* `project` may be NULL. */
bool quota_only_selects(const struct quota_only *only, const char *pool, const char *project,
                        struct job_class class);
/* The selection as text, such as " at p1 in pool gpu", or "" if the rule selects all jobs. */
const char *quota_only_text(const struct quota_only *only);

/* A copy of the rules, indexed by user, project and queue. */
struct quota_policy {
    struct quota_rule *rules; /* in the order of the file */
    size_t count;
    const struct quota_rule **sorted; /* by party, `only` and place in the file; ends with NULL */
    size_t every[QUOTA_KINDS];        /* where the `every` rules begin in `sorted` */
};

void quota_policy_init(struct quota_policy *policy, const struct quota_rules *rules);
void quota_policy_done(struct quota_policy *policy);
bool quota_policy_is_equal(const struct quota_policy *a, const struct quota_policy *b);
bool quota_rules_share_party(const struct quota_rule *a, const struct quota_rule *b);

/* Iterates over the rules of one user, project or queue. `name` is NULL for a user. */
struct quota_walk {
    const struct quota_rule *plain; /* the rule without `only`, or NULL */
    bool is_named;                  /* some rule names this user, project or queue */
    /* the remaining rules with `only` */
    const struct quota_rule **named, **named_end, **every;
    enum quota_kind kind;
};

struct quota_walk quota_policy_walk(const struct quota_policy *policy, enum quota_kind kind,
                                    uid_t uid, const char *name);
/* The next rule with `only`, or NULL. */
const struct quota_rule *quota_walk_next(struct quota_walk *walk);
/* The next rule with `only` that selects such a job, or NULL. */
const struct quota_rule *quota_walk_select(struct quota_walk *walk, const char *pool,
                                           const char *project, struct job_class class);

/* The defaults that the rules give one job. Start with QUOTA_DEFAULTS_NONE and add each rule. */
struct quota_defaults {
    /* For each default, the first rule that has it, or NULL. A rule with `only` comes before one
     * without; then a project's before a user's and a queue's; then the order is that of the file.
     */
    const struct quota_rule *of_priority, *of_qos, *of_cpus, *of_memory;
    int64_t limit_us;      /* the shortest default or maximum */
    int64_t limit_max_us;  /* the shortest maximum */
    uint32_t priority_max; /* 0: any */
};

#define QUOTA_DEFAULTS_NONE                                                                        \
    ((struct quota_defaults){ .limit_us = NO_LIMIT, .limit_max_us = NO_LIMIT })

void quota_defaults_add(struct quota_defaults *defaults, const struct quota_rule *rule);
/* The priority of a job that names none. `of_qos` is that of its default QOS, or 0. */
uint32_t quota_defaults_priority(const struct quota_defaults *defaults, uint32_t of_qos);

#endif
