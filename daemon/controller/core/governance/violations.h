/* violations — the rules of access and the quota limits that a job would break.
 *
 * A "proposal" is a job as it is, or as a request would make it. violations_find() is the only
 * judge of a proposal, and its callers differ only in what they tolerate:
 *
 *   a new job or an added replica   no violation
 *   a change                        those that the job already has, unless it worsens them
 *   the review of an active job     all violations of quotas, so a lowered quota holds no job
 *
 * `urgent` and `reserve` are rights of the caller, not of the job, so they are not rules here.
 * Zones and approvals depend on the pool, and are in compliance.h. */
#ifndef WAFERD_CORE_VIOLATIONS_H
#define WAFERD_CORE_VIOLATIONS_H

#include <stdlib.h>

#include "core/governance/lineage.h"
#include "core/usage/quotas.h"

enum rule {
    RULE_OWNER_SUSPENDED, /* a job that breaks one of these two breaks no other rule of access */
    RULE_DATASET_SUSPENDED,
    RULE_ACCOUNT,         /* the owner's uid belongs to another account */
    RULE_MEMBERSHIP,      /* the owner may not submit to the project */
    RULE_CLEARANCE,       /* the data is above the owner's clearance */
    RULE_DATASET_PROJECT, /* a dataset excludes the project */
    RULE_DATASET_MEMBER,  /* a dataset lists the project, and the owner is not a member */
    RULE_LOGIN_GROUPS,    /* only a login's groups give access to classified or registered data */
    RULE_OWN_BORDER,      /* the job's own results must stay in their project */
    RULE_PARENT_BORDER,   /* the parent's checkpoint must stay in its project; see parents.h */
    RULE_PARENT_READ,     /* the owner may not read that checkpoint */
    RULE_QUOTA,           /* a limit of a quota */
};

enum rule_set { RULES_OF_ACCESS = 1, RULES_OF_QUOTAS = 2 };

/* The pools whose quotas a job must meet. A job has a next pool while it stops for a move. */
enum pool_use { POOL_FALLBACK, POOL_OWN, POOL_NEXT, POOL_USES };

struct pool_demand {
    const struct pool *pool; /* may be NULL */
    struct job_class class;
    const Wafer__JobSpec *spec; /* with its size in this pool */
    uint32_t systems;           /* of each job; 0: its demand is not checked */
    uint64_t jobs;              /* that the request brings to the quotas of this pool */
};

/* What the earlier tasks of one request add to each limit on waiting or active jobs. */
struct additions {
    struct addition *items;
    size_t count, capacity;
};

static inline void additions_donep(struct additions *additions)
{
    free(additions->items);
}

struct proposal {
    const struct job *job; /* the active job that this describes or changes, or NULL */
    uid_t uid;
    const char *project;
    struct lineage lineage;
    struct data_label label;
    /* The owner's rights, if the owner makes the request. Otherwise they follow from the groups
     * that the core knows. Required with `enters_project`. */
    const struct rights *rights;
    bool enters_project; /* the job is submitted, or its project changes */
    bool asks_of_rights; /* judge `rights` alone, whatever groups the core knows */

    struct pool_demand pools[POOL_USES];
    int64_t limit_us, grace_us;  /* 0: not checked */
    struct additions *additions; /* if set, violations_find() adds this job to them */
    /* For replicas, `jobs` are the wanted totals, which include the replicas of `service`. */
    bool counts_replicas;
    const Wafer__ServiceState *service; /* NULL for a new service */
};

struct violation {
    enum rule rule;
    /* The rest is set only for a quota. */
    enum pool_use use;
    struct quota_scope scope;
    const struct limit *limit;
    bool is_entered;   /* the job is not yet in this scope */
    bool is_temporary; /* it ends by itself when other jobs start or end */
    int64_t value, bound;
    int64_t present; /* of a temporary one: what the scope's jobs already have */
};

struct violations {
    struct violation *items;
    size_t count, capacity;
    bool is_member, is_reader; /* the known groups give the owner these rights; see clearance.h */
};

static inline void violations_donep(struct violations *violations)
{
    free(violations->items);
}

/* The job as it is. Its label and its pools are set only if `rules` needs them. */
struct proposal proposal_of_job(const struct core *core, const struct job *job, unsigned rules);

/* The violations of `rules`, which is a set of enum rule_set. The caller frees the list. */
struct violations violations_find(const struct core *core, const struct proposal *proposal,
                                  unsigned rules);

/* Whether `before` has this violation, to at least the same degree. */
bool violations_cover(const struct violations *before, const struct violation *violation);

/* The time limit as a quota counts it: INT64_MAX if there is none. */
int64_t quota_limit_us(const struct job_terms *terms);

#endif
