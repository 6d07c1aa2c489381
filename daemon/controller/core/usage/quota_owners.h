/* quota_owners — the quotas of each user, project and queue that has jobs, and those of each job.
 *
 * A "quota" counts one limit for one scope. The quotas of a scope exist from its first job until
 * its user, project or queue has no jobs. They follow the jobs, and are no durable state. Limits
 * on one job need no quota.
 *
 * The jobs of an account that have the same priority and QOS form a "class", and have the same
 * quotas. */
#ifndef WAFERD_CORE_QUOTA_OWNERS_H
#define WAFERD_CORE_QUOTA_OWNERS_H

#include "core/usage/quota_scopes.h"

struct account;
struct quota;
struct quota_owner;

/* For core.c. A queue's owner lasts as long as its pool. */
void quota_owner_init(struct quota_owner *owner, enum quota_kind kind, const char *name);
void quotas_done(struct core *core);

/* For accounts.c: the account has its first job; its last one goes. */
void quotas_join(struct core *core, struct account *account);
void quotas_leave(struct core *core, struct account *account);
/* Find the class of a job that has joined its account. */
void quotas_assign(struct core *core, struct job *job);

/* Count all jobs again, after a change of the overrides or of the QOS. */
void quotas_renew(struct core *core);
/* Note the size of each pool's largest host, on which demands depend. */
void quotas_follow_hosts(struct core *core);

/* NULL if that user or project has no jobs. */
const struct quota_owner *quota_owner_find(const struct core *core, enum quota_kind kind, uid_t uid,
                                           const char *name);
/* The quota of one of the scope's limits. NULL if the scope has had no job. */
const struct quota *quota_find(const struct core *core, const struct quota_scope *scope,
                               const struct limit *limit);

typedef void (*quota_fn)(void *userdata, struct quota *quota);
void quotas_each(struct core *core, quota_fn visit, void *userdata);

#endif
