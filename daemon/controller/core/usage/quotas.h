/* quotas — which pending jobs a quota lets wait with the scheduler.
 *
 * A quota counts one limit for one user, project or queue; see quota_owners.h. A
 * quota lets as many jobs wait with the scheduler as may run together, in the order of priority
 * and then of submission; the rest is parked with it, passes nobody and is passed. So no two grants
 * of a pass exceed it, and what the scheduler plans can happen.
 *
 * A job that windows of reservations bar from starting now waits with the scheduler too, in its
 * place; it uses up nothing for those who may start.
 *
 * A parked job may borrow the share of an earlier, admitted job if that does not delay the earlier
 * job's planned start (overtaking.h). The lender stays with the scheduler. If its turn comes before
 * the share is back, it is parked, and its share stays reserved against later jobs.
 *
 * A GPU that several jobs of a quota share counts once. Under a quota of one system, four jobs with
 * a quarter of a GPU run together, but two jobs with 0.6 do not.
 *
 * Invariants
 *   - a job starts only if used + what it adds <= capacity
 *   - before each pass: used + admitted <= capacity, unless all admitted jobs are barred, or
 *     one of them lends or has a claim
 *
 * Other limits apply when a job comes or changes: violations.h. A job keeps the terms that it
 * has when they become stricter, and so do systems that it holds. */
#ifndef WAFERD_CORE_QUOTAS_H
#define WAFERD_CORE_QUOTAS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "core/usage/quota_owners.h"

struct system;

/* ---- for changes.c: a job waits or holds systems (1), or not any more (-1) ---- */

void quotas_count(struct core *core, struct job *job, int change);
/* The job is leaving its quotas: there may be room for those that are parked. */
void quotas_opened(struct core *core, const struct job *job);

/* For quota_owners.c: give all jobs their classes, and count them in new quotas. */
void quotas_recount(struct core *core);

/* If the job gave its systems back, it could have as many and `more` again at once. */
bool quotas_let_back(const struct job *job, uint32_t more);

/* Whether `quota` is one of the job's quotas. For all of them, see job_foreach_quota(). */
bool quota_counts(const struct quota *quota, const struct job *job);
/* How much of the quota's capacity the job needs with so many systems, or with entry.systems. It is
 * 0 if the quota is on past usage. */
int64_t quota_need_with(const struct quota *quota, const struct job *job, uint32_t systems);
int64_t quota_need(const struct quota *quota, const struct job *job);
/* What the job adds to a quota on past usage in an hour. */
int64_t quota_rate(const struct quota *quota, const struct job *job);

/* ---- for schedule.c ---- */

/* Some quota of the job limits what may be used. */
bool quotas_limit(const struct job *job);
/* What it keeps back, or lets go, is looked at in the next pass. */
void quota_reopen(struct core *core, struct quota *quota);
void quotas_reopen(struct core *core); /* of all */
/* The first that does not let the job wait with the scheduler, for systems that are in use or go to
 * jobs before it; NULL: none. It needs entry.systems. */
struct quota *quotas_obstacle(const struct job *job);
/* Would the job exceed it, beside what is in use? */
bool quota_keeps(const struct quota *quota, int64_t need);
/* The job waits with the scheduler, or systems are kept for it. Those behind it that it leaves no
 * room for are the caller's to take back: quotas_excess(). */
void quotas_admit(struct job *job);
void quotas_withdraw(struct core *core, struct job *job); /* not any more; not admitted: nothing */
/* Windows bar the job, which waits with the scheduler, or no longer: it keeps its place there. */
void quotas_bar(struct core *core, struct job *job, bool is_barred);
/* The last that waits with the scheduler where one of the job's quotas is exceeded; NULL: none is.
 */
struct job *quotas_excess(const struct job *job);
/* Whether it has no room for this parked job or any behind it. */
bool quota_is_full(const struct quota *quota, const struct job *job);
/* Whether the pending job may start now, beside running jobs and, unless it has one, claims. */
bool quotas_have_room(const struct core *core, const struct job *job);
/* Whether the job of a second place may start as `copy`, without delaying an earlier job. */
bool quotas_allow_move(const struct job *copy);
/* That copy has claimed its systems (1), or has released them (-1). */
void quotas_count_move(struct core *core, const struct job *copy, int change);
/* Whether the parked job may join the jobs on a shared GPU, without delaying an earlier job. */
bool quotas_allow_sharing(const struct job *job, const struct system *system);
/* How much the pending job lacks in the quota once all stopping jobs have ended, counting
 * the claims of others. Zero or less: none. */
int64_t quota_shortfall(const struct core *core, const struct quota *quota, const struct job *job);
/* The job is about to overtake: the admitted jobs before it become lenders. */
void quotas_borrow(const struct job *job);
/* The lender that is first among the parked jobs, if it comes before `job`; otherwise NULL. */
const struct job *quota_parked_lender(const struct quota *quota, const struct job *job);
/* Those that it has no room for wait with the scheduler no longer: a limit was lowered, or in a
 * replay somebody started who was parked. */
void quota_settle(struct core *core, struct quota *quota);
void quota_park(struct quota *quota, struct job *job);
void quotas_unpark(struct job *job); /* or whatever it is parked with */
/* "3000 of 3072 CPUs". The caller frees it. */
char *quota_use_text(const struct core *core, const struct limit *limit, int64_t used);
/* Why the job waits with it; the caller frees. And who has its systems, for whom that is not NULL:
 * the first, or 0. */
char *quota_text(const struct core *core, const struct quota *quota, const struct job *job,
                 uint64_t *ret_blocker);

#endif
