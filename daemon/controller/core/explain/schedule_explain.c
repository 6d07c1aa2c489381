/* Why a job waits, and what else is asked about one that does. */
#include "base/decimal.h"
#include "base/duration.h"
#include "core/fallback/describe.h"
#include "core/placement/claims.h"
#include "core/placement/schedule.h"

#include <stdlib.h>

#include "base/memory.h"
#include "base/timestamp.h"
#include "core/cluster/health.h"
#include "core/cluster/hosts.h"
#include "core/explain/blockers.h"
#include "core/explain/reasons.h"
#include "core/attempt/attempts.h"
#include "core/placement/named.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule_inside.h"
#include "core/state/state.h"

static const char *plural(uint32_t count)
{
    return count == 1 ? "" : "s";
}

char *schedule_shortage_text(const struct core *core, const struct job *job, enum groups_when when)
{
    struct lane_demand demand = entry_demand(&job->entry);
    struct group_shortage shortage;

    demand.systems = schedule_systems_for(core, job);
    return schedule_is_short(core, job, when, &shortage)
               ? group_shortage_text(&demand, when, &shortage)
               : NULL;
}

/* Systems may be free, and yet it does not pass. */
static char *ahead_text(const struct core *core, const struct pool *pool, const struct job *job,
                        uint32_t wanted)
{
    if (scheduler_rules(pool->scheduler)->backfill == SCHEDULE_BACKFILL_NONE ||
        schedule_supply(core, job).free < wanted ||
        !schedule_has_place(core, pool, job, wanted, GROUPS_FREE))
        return text_copy("another job is ahead of it");
    return text_copy(job->entry.limit_us == INT64_MAX
                         ? "it has no time limit, so it could delay the job ahead of it"
                         : "it would delay the job ahead of it");
}

/* Of a queue there is none of its own: to those who wait there are as many systems as it may use.
 */
static Wafer__Job__Reason quota_reason(const struct quota *quota)
{
    if (quota_lacks_budget(quota))
        return WAFER__JOB__REASON__BudgetSpent;
    return quota->scope.kind == QUOTA_USER      ? WAFER__JOB__REASON__QuotaUser
           : quota->scope.kind == QUOTA_PROJECT ? WAFER__JOB__REASON__QuotaProject
                                          : WAFER__JOB__REASON__Resources;
}

/* "s1 failed under it; it waits for others of pool wafer, until 12:00 at most" */
static char *avoided_text(const struct core *core, const struct job *job)
{
    owned(buffer_done) struct buffer names = BUFFER_EMPTY;
    char until[TIMESTAMP_TEXT_SIZE];

    for (size_t i = 0; i < job_avoids(job)->n_systems; i++) {
        const struct system *system = core_system(core, job_avoids(job)->systems[i]->system);
        if (health_avoids(core, job, system))
            buffer_format(&names, "%s%s", names.length ? ", " : "", system->state.name);
    }
    owned(free) char *text = buffer_text(&names);
    timestamp_format_end(health_avoids_until_us(core, job), until);
    return text_format("%s failed while running this job; waiting for other systems in pool %s "
                       "until %s at the latest",
                       text, job_pool(core, job)->name, until);
}

char *schedule_need_text(const struct core *core, const struct job *job, uint32_t wanted)
{
    owned(free) char *names = named_text(core, job);
    const struct pool *pool = job_pool(core, job);
    char fraction[DECIMAL_TEXT_SIZE];

    decimal_format(sharing_fraction_micro(pool, job), fraction);
    if (sharing_fraction_micro(pool, job) && sharing_runs_alone(job))
        return text_copy("needs a GPU of its own after running out of memory on a shared one");
    if (!*names && sharing_fraction_micro(pool, job))
        return text_format("needs %s of a GPU", fraction);
    if (!*names && pool && pool->is_cpu && wanted == 1 && entry_cpus(&job->entry))
        return text_format("needs %u CPU%s", entry_cpus(&job->entry),
                           plural(entry_cpus(&job->entry)));
    return *names ? text_format("needs %u of %s", wanted, names)
                  : text_format("needs %u system%s on one host", wanted, plural(wanted));
}

/* All that it could have works, and others have it. */
static void explain_resources(const struct core *core, const struct job *job, uint32_t wanted,
                              struct wait *ret)
{
    const struct pool *pool = job_pool(core, job);
    uint32_t free = schedule_supply(core, job).free;
    bool is_short = free >= wanted && !schedule_has_place(core, pool, job, wanted, GROUPS_FREE);
    bool avoids = !is_short && blockers_avoided(core, job, wanted);
    owned(free) char *need = schedule_need_text(core, job, wanted);
    const struct pool *rival =
        free >= wanted && !is_short && !avoids ? turns_rival(pool, NULL) : NULL;

    if (rival) {
        ret->reason = WAFER__JOB__REASON__Priority;
        ret->blocker_job = rival->turn.job;
        ret->detail = text_format("it would take CPUs or memory that the next job of pool %s needs",
                                  rival->name);
        return;
    }
    ret->reason =
        avoids ? WAFER__JOB__REASON__WaitingForHealthySystem : WAFER__JOB__REASON__Resources;
    ret->detail = avoids     ? avoided_text(core, job)
                  : is_short ? schedule_shortage_text(core, job, GROUPS_FREE)
                             : text_format("%s, %u free", need, free);
    if (ret->is_brief)
        return;
    const struct system *full = sharing_find_without_memory(core, job);
    if (full) {
        owned(free) char *detail = ret->detail;
        ret->detail = text_format("%s; %s cannot take another job now, because of its memory or "
                                  "its compute mode",
                                  detail, full->state.name);
    }
    const struct job *blocker =
        is_short ? blocker_sharing(core, job, wanted) : blocker_running(core, job, wanted);
    ret->blocker_job = blocker ? blocker->state.id : 0;
}

static bool comes_before(const struct pool *pool, const struct job *ahead, const struct job *job)
{
    size_t place = scheduler_ahead(pool->scheduler, &ahead->entry, SIZE_MAX);

    return scheduler_ahead(pool->scheduler, &job->entry, place + 1) > place;
}

/* Not enough works for it, as `detail` says, which this takes. */
static char *missing_text(const struct core *core, const struct job *job,
                          const struct supply *supply, char *detail)
{
    owned(free) char *text = detail;
    int64_t shrinks_us = schedule_shrinks_us(core, job);
    uint32_t fewer = schedule_fewer(core, job, supply);

    if (shrinks_us == INT64_MAX || fewer == job_systems_wanted(job))
        return TAKE(text);
    return text_format("%s; it resumes with %u in %lld s", text, fewer,
                       (long long)((shrinks_us - core->now_us + SECOND_US - 1) / SECOND_US));
}

/* NULL unless every host with enough healthy systems is silent or refused. */
static char *absence_text(const struct core *core, const struct pool *pool, uint32_t wanted)
{
    const struct host *absent = NULL;

    for (size_t i = 0; i < core->host_count; i++) {
        const struct host *host = core->hosts[i];
        const struct supply *supply = &host->supply[pool - core->pools];
        if (supply->healthy >= wanted && !host->silent && !host->refusal)
            return NULL;
        if (!absent && (host->refusal ? supply->known : supply->healthy) >= wanted)
            absent = host;
    }
    return absent ? host_silence_text(core, absent) : NULL;
}

/* Too few systems work. A system that has only just failed may be back in a moment, and a job that
 * will shrink does without it. */
static bool awaits_repair(const struct pending *pending, uint32_t wanted)
{
    const struct supply *supply = &pending->supply;
    bool is_short = wanted > supply->expected ||
                    (supply->expected == supply->healthy &&
                     !schedule_has_place(pending->core, pending->pool, pending->job, wanted,
                                         GROUPS_HEALTHY));

    return is_short && schedule_shrinks_us(pending->core, pending->job) == INT64_MAX;
}

static void explain(const struct core *core, const struct job *job, const struct job *ahead,
                    struct wait *ret)
{
    const struct pool *pool = job_pool(core, job);
    const struct quota *quota;
    struct reserved_conflict conflict;

    ret->blocker_job = 0;
    ret->detail = NULL;
    ret->needs = 0;
    if (!pool) {
        ret->reason = WAFER__JOB__REASON__SystemUnavailable;
        ret->needs = WAFER__JOB__NEED__REPAIR;
        ret->detail = text_format("this site has no pool '%s'", job_queue(job));
        return;
    }
    struct supply supply = schedule_supply_known(core, job);
    uint32_t wanted = schedule_wants(core, job, &supply);
    const struct pending pending = { core, job, pool, supply };
    const struct reason *obstacle = reason_first_obstacle(&pending, true);
    if (pool->stopped || core->journal_full) {
        ret->reason = WAFER__JOB__REASON__QueueStopped;
        ret->needs = pool->stopped ? 0 : WAFER__JOB__NEED__REPAIR;
        const char *why = pool->stopped ? core_queue(core, pool->name)->state.reason : NULL;
        ret->detail =
            pool->stopped
                ? text_format("queue %s is stopped%s%s", pool->name, why ? ": " : "",
                              why ? why : "")
                : text_copy("the controller's disk is full; no job starts until space is freed");
    } else if (obstacle) {
        ret->reason = obstacle->code;
        ret->needs = obstacle->needs;
        ret->detail = obstacle->detail(&pending, &ret->blocker_job);
    } else if (!job->entry.chunk && (quota = quotas_obstacle(job)) &&
               (quota->meter.is_spent || !schedule_is_stranded(core, job))) {
        ret->reason = quota_reason(quota);
        ret->detail = quota_text(core, quota, job, ret->is_brief ? NULL : &ret->blocker_job);
    } else if ((ret->detail = reserved_broken_text(core, job, wanted))) {
        ret->reason = WAFER__JOB__REASON__SystemUnavailable;
    } else if (reserved_conflicts(core, job, &conflict)) {
        ret->reason = WAFER__JOB__REASON__ReservationConflict;
        ret->detail = reserved_conflict_text(job, &conflict);
    } else if ((ret->detail = absence_text(core, pool, wanted))) {
        ret->reason = WAFER__JOB__REASON__SystemUnavailable;
    } else if (named_any(core, job) && schedule_supply(core, job).free < wanted) {
        explain_resources(core, job, wanted, ret); /* whoever is ahead of it may want others */
    } else if (supply.healthy < wanted) {          /* to be the first would not help it */
        ret->reason = WAFER__JOB__REASON__SystemUnavailable;
        ret->detail =
            missing_text(core, job, &supply,
                         text_format("needs %u system%s on one host; pool %s has %u healthy",
                                     wanted, plural(wanted), pool->name, supply.healthy));
    } else if (!schedule_has_place(core, pool, job, wanted, GROUPS_HEALTHY)) {
        ret->reason = WAFER__JOB__REASON__SystemUnavailable;
        ret->detail =
            missing_text(core, job, &supply, schedule_shortage_text(core, job, GROUPS_HEALTHY));
    } else if (ahead && comes_before(pool, ahead, job)) {
        ret->reason = WAFER__JOB__REASON__Priority;
        ret->blocker_job = ahead->state.id;
        ret->detail = ahead_text(core, pool, job, wanted);
    } else {
        explain_resources(core, job, wanted, ret);
    }
    if (ret->reason == WAFER__JOB__REASON__SystemUnavailable && awaits_repair(&pending, wanted))
        ret->needs = WAFER__JOB__NEED__REPAIR;
    owned(free) char *stay =
        ret->reason == WAFER__JOB__REASON__SystemUnavailable ? fallback_explain_outage(job) : NULL;
    if (stay) {
        owned(free) char *detail = ret->detail;
        ret->detail = text_format("%s; %s", detail, stay);
    }
}

void schedule_explain(const struct core *core, const struct job *job, struct wait *ret)
{
    struct pool *pool = job_pool(core, job);

    ret->since_us = job_waiting_since_us(job);
    explain(core, job, pool ? schedule_head(pool) : NULL, ret);
}

/* ---- questions about one job ---- */

uint32_t schedule_most_for(const struct core *core, const struct job *job)
{
    const struct pool *pool = job_pool(core, job);
    struct supply supply = schedule_supply(core, job);

    return schedule_most(core, job, pool, &supply);
}

bool schedule_is_ready(const struct core *core, const struct job *job)
{
    return !schedule_bar(core, job, job_pool(core, job)) &&
           (job->entry.chunk || !quotas_obstacle(job));
}

uint32_t schedule_systems_for(const struct core *core, const struct job *job)
{
    struct supply supply = schedule_supply_known(core, job);

    return schedule_wants(core, job, &supply);
}

bool schedule_is_short(const struct core *core, const struct job *job, enum groups_when when,
                       struct group_shortage *ret)
{
    const struct pool *pool = job_pool(core, job);
    struct supply supply = schedule_supply(core, job);
    struct lane_demand demand = entry_demand(&job->entry);

    demand.systems = schedule_wants(core, job, &supply);
    if (supply_when(&supply, when) < demand.systems ||
        schedule_has_place(core, pool, job, demand.systems, when))
        return false;
    groups_short(core, pool, &demand, when, ret);
    return true;
}

uint64_t schedule_position(const struct core *core, const struct job *job)
{
    const struct pool *pool = job_pool(core, job);
    struct quota *quota = quotas_obstacle(job);
    uint64_t position = 1 + scheduler_ahead(pool->scheduler, &job->entry, SIZE_MAX);

    if (quota) /* the scheduler does not know the jobs that wait for a quota */
        list_foreach (&quota->parked, link) {
            const struct job *other = CONTAINER_OF(link, struct job, parked_link);
            position += job_pool(core, other) == pool && job_comes_before(other, job);
        }
    return position;
}
