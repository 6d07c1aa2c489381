/* meters — the resource-hours, money and storage that a scope has used, and what that keeps back.
 *
 * Usage in a limit's period comes from the accounts and from the running jobs. It is read again when
 * it could have reached the limit at the quota's rate, and when a day begins. At the limit, pending
 * jobs are parked with the quota and running jobs are stopped. The level of each scope is durable,
 * so that each change is reported once. */
#ifndef WAFERD_CORE_METERS_H
#define WAFERD_CORE_METERS_H

#include <stdbool.h>
#include <stdint.h>

#include "core/usage/quotas.h"
#include "record.pb-c.h"

struct demand;
struct job_terms;
struct quota_level;

struct meter {
    bool is_spent;
    bool is_soft;            /* usage has reached the threshold for warnings */
    int64_t read_us, due_us; /* when it was read, and when it is to be read again */
    int64_t left, soft_left; /* when it was read; NO_LIMIT: there is no such bound */
    __int128 rate;           /* the quota's highest since then */
};

/* The quota is new, or the clock was set; nothing is known. */
void meter_begin(struct core *core, struct quota *quota);
/* Its rate may have risen. */
void meter_follow(struct core *core, struct quota *quota);
/* Less was used than it may have been read at: an attempt had ended before we heard of that. */
void meter_lower(struct core *core, struct quota *quota);
/* Read those that are due; before each pass at least. Those that changed are in core->open_quotas.
 */
void meters_read(struct core *core);
/* Tell the running jobs of exhausted quotas to checkpoint and return to pending. */
void meters_enforce(struct core *core);
/* When one is due; INT64_MAX: never. */
int64_t meters_next(const struct core *core);

/* What the period of a metered limit holds now. The scope need not have jobs, as for the next. */
int64_t meter_reading(const struct core *core, const struct quota_scope *scope,
                      const struct limit *limit);
bool meter_is_spent(const struct core *core, const struct quota_scope *scope,
                    const struct limit *limit);

/* When a quota that is spent lets jobs start again at the latest, and how much they then find. */
struct meter_opening {
    int64_t us, left;
};
#define METER_OPEN ((struct meter_opening){ INT64_MIN, NO_LIMIT })
struct meter_opening meter_opening(const struct core *core, const struct quota *quota);
/* A job uses it at this quota_rate() for so long. */
void meter_opening_use(struct meter_opening *opening, int64_t rate, int64_t span_us);

/* "5 of 100 GPU-hours used in 30 days". The caller frees it. */
char *meter_text(const struct core *core, const struct quota_scope *scope, const struct limit *limit);
/* The warning of a quota of the job that is beyond its threshold, or NULL. The caller frees it. */
char *meter_warning(const struct core *core, const struct job *job);
/* A warning if `job_count` such jobs would reach a hard limit of the party before their time limit,
 * or if its storage quota is spent; otherwise NULL. The caller frees. */
char *meter_overrun_warning(const struct core *core, const struct quota_party *party,
                            const struct job_terms *terms, const struct demand *demand,
                            uint64_t job_count);

/* What was set by hand for it, if that is in force; or NULL. */
const Wafer__QuotaRule *quota_set_by_hand(const struct core *core, enum quota_kind kind, uid_t uid,
                                          const char *name);
size_t quotas_set_by_hand(const struct core *core); /* how many are, in force or not */
/* The quota's current state, for a record that changes it. The core still owns its members. `only`
 * is NULL for a quota that selects all jobs. */
Wafer__QuotaState quota_state(const struct core *core, enum quota_kind kind, uid_t uid,
                              const char *name, const char *only);

/* For apply.c: what quotas are at. */
void quota_state_change(struct core *core, const Wafer__QuotaState *next);
void quota_level_done(struct quota_level *level);

#endif
