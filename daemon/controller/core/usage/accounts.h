/* accounts — what projects and users have used of each pool.
 *
 * One account for each project, user and pool that has or had jobs. What an attempt used is charged
 * when it gives its systems back, split over the days (of UTC) that it had them; what runs is added
 * when somebody asks. Days older than ACCOUNT_DAYS are dropped at the next charge.
 *
 * A day also has a part for each priority and QOS, except p2 in the QOS normal. The remainder counts
 * as that, and so includes all usage that was charged before schema 11. A part is charged when an
 * attempt ends or changes its class, so it can be ahead of the day's total while that attempt runs.
 *
 * Invariants
 *   - a day of an account is an object of the durable state, which its own hash stands for; an
 *     account without days is live, and there as long as it has jobs
 *   - only records charge: the same records, the same accounts
 *   - `holders` are the jobs of the account that have systems, `systems` is how many these have
 *
 * Units  `_us` of usage are microseconds of one system; cost in millionths of the pool's currency
 */
#ifndef WAFERD_CORE_ACCOUNTS_H
#define WAFERD_CORE_ACCOUNTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/duration.h"
#include "core/usage/quota_rules.h"
#include "record.pb-c.h"

struct account;
struct core;
struct job;

/* Rounds down, before 1970 too. */
static inline int64_t day_of(int64_t us)
{
    return us / DAY_US - (us % DAY_US < 0);
}

/* For changes.c: the job has this state from now on; it will have another, or goes. */
void account_join(struct core *core, struct job *job);
void account_leave(struct core *core, struct job *job);
/* Set priority_charge_micro in a new record of a job, if it needs that. */
void account_complete(const struct core *core, Wafer__Record *record);
/* Charge what the record ends, before it changes the job: an attempt, or its time at a priority. */
void account_charge(struct core *core, const struct job *job, const Wafer__Record *record);

/* Into a snapshot, and from one. `emit` returns 0, or ends the walk. */
typedef int (*account_emit_fn)(void *userdata, const Wafer__UsageState *state);
int accounts_save(const struct core *core, account_emit_fn emit, void *userdata);
void account_load(struct core *core, const Wafer__UsageState *state);

/* The system time that the account's running attempts have used, which no day has yet. */
int64_t account_running_us(const struct core *core, const struct account *account);

void accounts_check(const struct core *core); /* core_check() */
void accounts_free(struct core *core);

/* What to add up; NULL or false: whatever it is. A project "" is that of jobs without one. */
struct account_filter {
    const char *project, *pool;
    bool of_user;
    uid_t uid;
    const struct strings *pools;
    const struct quota_only *only;
};

struct account_sum {
    __int128 system_us, cost_micro;
    uint64_t failures; /* of systems, under jobs */
    uint64_t systems;  /* that are held now */
};

/* Since the beginning of the day (of UTC) of `since_us`, with what runs until now. */
struct account_sum accounts_sum(const struct core *core, const struct account_filter *filter,
                                int64_t since_us);

/* The same for one resource, as MEASURE_USED counts it. */
__int128 accounts_use(const struct core *core, const struct account_filter *filter,
                      enum resource resource, int64_t since_us);

/* The time and cost of one account, including running jobs. `since_us` is the start of a day, and
 * `until_us` is the start of a day or the current time. Of `only`, which may be NULL, the
 * priorities and the QOS count. */
struct account_sum account_between(const struct core *core, const struct account *account,
                                   const struct quota_only *only, int64_t since_us,
                                   int64_t until_us);

#endif
