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

#include "model/bind/priority.h"
#include "policy.pb-c.h"

enum quota_kind { QUOTA_USER, QUOTA_PROJECT, QUOTA_QUEUE, QUOTA_KINDS };

#define QUOTA_UNLIMITED UINT32_MAX

/* The most rules of one user, project or queue that may select the same job, including the one
 * without `only`. */
enum { QUOTA_OVERLAP_MAX = 9 };

/* The jobs that a rule selects. */
struct quota_only {
    char **pools; /* none: all */
    size_t pool_count;
    unsigned levels; /* a bit for each priority_level(); 0: all */
    /* Set by quota_policy_init(): " at p1/p2 in pool gpu", or NULL for all jobs. It does not depend
     * on the order of the lists. */
    char *text;
};

struct quota_limits {
    struct quota_only only;
    uint32_t rule;             /* the rule's index in the file; set by quota_policy_init() */
    uint32_t systems;          /* systems held at once; these six may be QUOTA_UNLIMITED */
    uint32_t running;          /* jobs that hold systems */
    uint32_t pending;          /* jobs that wait or are held */
    uint32_t array;            /* elements of one array */
    uint32_t submitted;        /* pending and running jobs together */
    uint32_t job_systems_max;  /* the most systems of one job */
    uint32_t job_systems_min;  /* the fewest systems of one job; 0: no limit */
    int64_t grace_max_us;      /* the longest grace period; INT64_MAX: no limit */
    int64_t limit_min_us;      /* the shortest time limit; 0: any */
    int64_t limit_max_us;      /* the longest time limit; INT64_MAX: any */
    int64_t limit_default_us;  /* the time limit of a job that sets none; 0: no default */
    uint32_t priority_max;     /* the most urgent priority allowed (lowest number); 0: any */
    uint32_t priority_default; /* the priority of a job that sets none; 0: no default */
    int64_t system_us;         /* system time allowed in `system_days`; INT64_MAX: no limit */
    uint32_t system_days;
    int64_t system_since_us; /* once this day has begun, earlier days do not count; 0: none */
    int64_t warn_micro, budget_micro; /* of `currency`, in `budget_days`; INT64_MAX: no limit */
    const char *currency;             /* NULL: neither */
    uint32_t budget_days;
    int64_t storage_bytes; /* of checkpoints; 0: no limit */
    char **pools;          /* that `systems` and `system_us` count; none: all */
    size_t pool_count;
};

#define QUOTA_LIMITS_NONE QUOTA_LIMITS_OF(QUOTA_UNLIMITED)
/* So many systems, and nothing else. */
#define QUOTA_LIMITS_OF(systems_)                                                                  \
    {                                                                                              \
        .systems = (systems_), .running = QUOTA_UNLIMITED, .pending = QUOTA_UNLIMITED,             \
        .array = QUOTA_UNLIMITED, .limit_max_us = INT64_MAX, .system_us = INT64_MAX,               \
        .submitted = QUOTA_UNLIMITED, .job_systems_max = QUOTA_UNLIMITED,                          \
        .grace_max_us = INT64_MAX, .warn_micro = INT64_MAX, .budget_micro = INT64_MAX              \
    }

struct quota_rule {
    enum quota_kind kind;
    bool every;
    uid_t uid;        /* QUOTA_USER */
    const char *name; /* QUOTA_PROJECT, QUOTA_QUEUE */
    struct quota_limits limits;
};

struct quota_rules {
    const struct quota_rule *items;
    size_t count;
    uint64_t serial; /* of scheduling.yaml; a refusal names it */
};

/* Whether systems and system-hours in that pool count. */
bool quota_counts_pool(const struct quota_limits *limits, const char *pool);

/* Whether one job may have that many systems, by `min_systems` and `max_systems`. */
bool quota_allows_size(const struct quota_limits *limits, uint32_t systems);

/* Copy the limits that the rule sets, except its budget. */
void quota_limits_take(struct quota_limits *limits, const Wafer__QuotaRule *rule);

/* Whether the window is a whole number of days for which usage is kept. */
bool quota_window_fits(const Wafer__Duration *window);

/* Why `hours` is invalid, or NULL. The caller frees. */
char *quota_hours_error(const Wafer__SystemHours *hours);
/* The start of the first day whose system-hours count at time `us`. */
int64_t quota_hours_begin_us(const struct quota_limits *limits, int64_t us);
/* Whether the hours have `since` and no shorter window, so that only a new date renews them. */
bool quota_is_allocation(const struct quota_limits *limits);

bool quota_only_has_pool(const struct quota_only *only, const char *pool);
bool quota_only_selects(const struct quota_only *only, const char *pool, uint32_t priority);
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
    size_t selected;
};

struct quota_walk quota_policy_walk(const struct quota_policy *policy, enum quota_kind kind,
                                    uid_t uid, const char *name);
/* The next rule with `only`, or NULL. */
const struct quota_rule *quota_walk_next(struct quota_walk *walk);
/* The next rule with `only` that selects a job with this pool and priority. A walk yields fewer
 * than QUOTA_OVERLAP_MAX of them, even for a user who had no Unix account when the file was
 * checked. */
const struct quota_rule *quota_walk_select(struct quota_walk *walk, const char *pool,
                                           uint32_t priority);

/* The defaults that the rules give one job. Start with QUOTA_DEFAULTS_NONE and add each rule. */
struct quota_defaults {
    int64_t limit_us; /* INT64_MAX: none */
    uint32_t priority, priority_max;
    uint64_t priority_rank; /* of the rule that gave `priority`; the lowest wins */
};

#define QUOTA_DEFAULTS_NONE ((struct quota_defaults){ INT64_MAX, PRIORITY_DEFAULT, 0, UINT64_MAX })

void quota_defaults_add(struct quota_defaults *defaults, enum quota_kind kind,
                        const struct quota_limits *limits);

#endif
