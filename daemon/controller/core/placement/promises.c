#include "core/placement/promises.h"

#include <stdlib.h>

#include "base/later.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "core/explain/forecast.h"
#include "core/placement/claims.h"
#include "core/placement/places.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"
#include "scheduler/holes.h"

enum { CHECKED_JOBS = 1000 }; /* from the head of a queue */

/* ---- in the pool ---- */

/* The pool without the change and with it. */
struct comparison {
    struct lanes before, after;
    struct lane_shares shares;
    bool replans;              /* existing reservations may move earlier */
    int64_t horizon_us;        /* starts from then on are not protected */
    const struct holes *holes; /* of `before`; NULL: unknown */
};

static void comparison_init(struct comparison *comparison, struct pool *pool,
                            const struct place_ends *before, const struct place_ends *after)
{
    lanes_init(&comparison->before, pool->core->now_us);
    lanes_init(&comparison->after, pool->core->now_us);
    places_fill(pool, before, &comparison->before);
    places_fill(pool, after, &comparison->after);
}

static void comparison_donep(struct comparison *comparison)
{
    lanes_done(&comparison->before);
    lanes_done(&comparison->after);
    free(comparison->shares.items);
}

static size_t reservation_count(const struct pool *pool)
{
    const struct schedule_rules *rules = scheduler_rules(pool->scheduler);

    if (rules->backfill != SCHEDULE_BACKFILL_CONSERVATIVE)
        return 1;
    return rules->depth ? rules->depth : SIZE_MAX;
}

/* The scheduler plans a whole GPU for such a job, but it will get a part of a claimed one. */
static bool awaits_claim(const struct pool *pool, const struct schedule_entry *entry)
{
    return sharing_awaits_claim(pool->core, CONTAINER_OF(entry, const struct job, entry));
}

/* Plans the first `count` jobs both ways. Jobs beyond the reservations count only if they could
 * start now. */
static bool delays_in_pool(struct comparison *comparison, const struct pool *pool, size_t count)
{
    int64_t now_us = pool->core->now_us;
    size_t reservations = reservation_count(pool);

    sharing_reset_claims(pool->core);
    for (const struct schedule_entry *entry = scheduler_first(pool->scheduler); entry && count--;
         entry = scheduler_after(pool->scheduler, entry)) {
        if (awaits_claim(pool, entry))
            continue;
        if (!reservations && entry->planned_us == INT64_MAX && entry->of_host &&
            comparison->holes && !holes_may_fit(comparison->holes, entry))
            continue;
        struct lane_demand demand = entry_demand(entry);
        struct lane_place before, after;
        uint32_t open;
        struct lane_demand held = demand;
        held.span_us = entry_span_us(entry);
        /* An existing reservation must keep its time and host: replanning may not find another. */
        bool is_fixed = !comparison->replans && entry->planned_us < INT64_MAX &&
                        lanes_fit(&comparison->before, &held, entry->domain,
                                  max_i64(now_us, entry->planned_us), &before);
        if (!is_fixed && !lanes_find(&comparison->before, &demand, now_us,
                                     reservations ? INT64_MAX : now_us + 1, &before))
            continue;
        if (reservations && before.start_us > now_us &&
            !lanes_are_closed(&comparison->before, &demand, &open))
            reservations--;
        if (before.start_us >= comparison->horizon_us)
            continue;
        if (is_fixed
                ? !lanes_fit(&comparison->after, &held, entry->domain, before.start_us, &after)
                : !lanes_find(&comparison->after, &demand, now_us, before.start_us + 1, &after))
            return true;
        lanes_take(&comparison->before, &held, &before, &comparison->shares);
        lanes_take(&comparison->after, &held, &after, &comparison->shares);
    }
    return false;
}

/* ---- in quotas ---- */

/* A job's use of its quotas over an interval. */
struct loan {
    const struct job *job;
    int64_t from_us, until_us;
    const struct place_ends *ends; /* of the other jobs */
};

/* Reserves the lender's share in `room`. True if that leaves too little for the loan. */
static bool collides(const struct quota *quota, struct profile *room, const struct loan *loan,
                     const struct job *lender, int64_t start_us)
{
    int64_t end_us = later_us(start_us, lender->entry.limit_us);
    int64_t from_us = max_i64(start_us, loan->from_us), until_us = min_i64(end_us, loan->until_us);

    if (start_us >= PROFILE_ENDLESS_US || from_us >= until_us)
        return false;
    profile_add(room, start_us, end_us, -quota_need(quota, lender));
    return profile_least(room, from_us, until_us) < quota_need(quota, loan->job);
}

/* Since when `holder` adds to the quota's use. Until then, the jobs with lower ids on its GPU do.
 */
static int64_t counts_from_us(const struct core *core, const struct quota *quota,
                              const struct loan *loan, const struct job *holder)
{
    struct job *mates[LIMIT_SHARERS];
    int64_t from_us = INT64_MIN;

    for (size_t i = 0, count = sharing_quota_mates(core, holder, quota, mates); i < count; i++)
        if (mates[i] != loan->job && mates[i]->state.id < holder->state.id)
            from_us = max_i64(from_us, loan->ends->of(loan->ends->userdata, mates[i]));
    return from_us;
}

static bool delays_in_quota(const struct core *core, const struct quota *quota,
                            const struct loan *loan)
{
    const struct job *job = loan->job, *parked = quota_parked_lender(quota, job);
    struct profile room;
    bool delays = false;
    size_t count;
    owned(free) struct job **users = claims_and_holders(core, &count);

    profile_init(&room);
    profile_add(&room, INT64_MIN, INT64_MAX, quota_capacity(quota));
    for (size_t i = 0; i < count; i++)
        if (users[i] != job && quota_counts(quota, users[i]))
            profile_add(&room, counts_from_us(core, quota, loan, users[i]),
                        loan->ends->of(loan->ends->userdata, users[i]),
                        -quota_need(quota, users[i]));
    list_foreach (&quota->waiting, link) {
        const struct job *other = CONTAINER_OF(link, struct quota_seat, link)->job;
        if (delays || (!job_has_systems(job) && !job_comes_before(other, job)))
            break;
        if (!other->has_claim)
            delays = collides(quota, &room, loan, other, forecast_start(core, other));
    }
    if (!delays && parked && !schedule_is_stranded(core, parked))
        delays = collides(quota, &room, loan, parked,
                          profile_find(&room, core->now_us, INT64_MAX, parked->entry.limit_us,
                                       quota_need(quota, parked), INT64_MAX));
    profile_done(&room);
    return delays;
}

static bool delays_in_quotas(const struct core *core, const struct loan *loan)
{
    job_foreach_limiting_quota (loan->job, quota) {
        if (!limit_is_metered(quota->limit) && delays_in_quota(core, quota, loan))
            return true;
    }
    return false;
}

/* ---- a start out of turn ---- */

struct start {
    const struct core *core;
    const struct job *job;
};

/* If the job may preempt, so may those ahead of it: they do not wait for preemptible jobs. */
static int64_t end_beside_start(const void *userdata, const struct job *other)
{
    const struct start *start = userdata;
    bool yields = preemption_is_urgent(start->core, start->job) &&
                  (other->state.state == WAFER__JOB__STATE__STOPPING ||
                   preemption_allows(start->core, job_priority(start->job), job_priority(other)));

    return yields || other->is_victim || other == start->job ? start->core->now_us
                                                             : other->entry.end_us;
}

/* The systems of one group are adjacent in `systems`. */
static void occupy(struct lanes *lanes, const struct job *job, struct system *const *systems,
                   int64_t until_us)
{
    const struct lane_demand demand = entry_demand(&job->entry);
    uint32_t in_group = 0;

    for (uint32_t i = 0; i < demand.systems; i++) {
        struct lane *lane = &lanes->items[systems[i]->lane];
        profile_add(&lane->profile, lanes->now_us, until_us, -1);
        in_group++;
        if (i + 1 < demand.systems && systems[i + 1]->group == systems[i]->group)
            continue;
        lane_group_hold(&lanes->groups[lane->group], demand.shared, in_group, demand.systems,
                        until_us);
        in_group = 0;
    }
}

static bool start_delays_in_pool(const struct core *core, const struct loan *loan,
                                 struct system *const *systems)
{
    struct pool *pool = job_pool(core, loan->job);
    const struct job *head = schedule_head(pool);
    size_t ahead = scheduler_ahead(pool->scheduler, &loan->job->entry, CHECKED_JOBS);

    if (!ahead || head == loan->job)
        return false;
    if (scheduler_rules(pool->scheduler)->backfill == SCHEDULE_BACKFILL_NONE) {
        const struct schedule_entry *first = head ? &head->entry : NULL;
        sharing_reset_claims(core);
        while (first && first != &loan->job->entry && awaits_claim(pool, first))
            first = scheduler_after(pool->scheduler, first);
        return first && scheduler_ahead(pool->scheduler, first, ahead) < ahead;
    }
    owned(comparison_done) struct comparison comparison = {
        .replans = preemption_is_urgent(core, loan->job), .horizon_us = INT64_MAX
    };
    /* Without victims every job ends as planned, and the hosts' cached lanes will do. */
    const struct place_ends *ends =
        comparison.replans || !list_is_empty(&core->claims) ? loan->ends : NULL;
    struct holes holes;
    comparison_init(&comparison, pool, ends, ends);
    if (!ends && pool->counted) {
        lanes_begin(&comparison.before, core->now_us);
        holes_find(&comparison.before, &holes);
        comparison.holes = &holes;
    }
    occupy(&comparison.after, loan->job, systems, loan->until_us);
    return delays_in_pool(&comparison, pool, ahead);
}

static struct loan loan_of_start(const struct start *start, const struct place_ends *ends,
                                 int64_t start_us)
{
    return (struct loan){ start->job, start->core->now_us,
                          later_us(start_us, start->job->entry.limit_us), ends };
}

bool promises_allow_place(const struct core *core, const struct job *job,
                          struct system *const *systems, int64_t start_us)
{
    const struct start start = { core, job };
    const struct place_ends ends = { end_beside_start, &start };
    const struct loan loan = loan_of_start(&start, &ends, start_us);
    const struct pool *pool = job_pool(core, job), *rival = turns_rival(pool, systems[0]->host);

    if (rival && rival->turn.priority <= job->entry.bucket && !preemption_is_urgent(core, job) &&
        !places_host_has_room(pool, systems[0]->host, job, &ends))
        return false;
    return !start_delays_in_pool(core, &loan, systems);
}

bool promises_allow_loan(const struct core *core, const struct job *job, int64_t start_us)
{
    const struct start start = { core, job };
    const struct place_ends ends = { end_beside_start, &start };
    const struct loan loan = loan_of_start(&start, &ends, start_us);

    return job->admitted || !delays_in_quotas(core, &loan);
}

bool promises_bind_at_least(const struct core *core, const struct job *job, const struct job *other)
{
    if (job_quotas(job) != job_quotas(other) || !job_comes_before(other, job))
        return false;
    job_foreach_limiting_quota (job, quota)
        if (quota_need(quota, job) < quota_need(quota, other))
            return false;
    const struct scheduler *scheduler = job_pool(core, job)->scheduler;
    size_t ahead = scheduler_ahead(scheduler, &other->entry, CHECKED_JOBS);
    return scheduler_ahead(scheduler, &job->entry, ahead) == ahead;
}

/* ---- an extension ---- */

/* When the job would have started had it run without interruption. */
static int64_t origin_us(const struct job *job)
{
    return (job->state.has_started_us ? job->state.started_us : job->state.granted_us) -
           job_limit_used_us(job);
}

static int64_t end_if_extended(const void *userdata, const struct job *job)
{
    const struct extension *extension = userdata;
    bool is_meant =
        job == extension->job || (extension->whole_array && job->array == extension->job->array);

    if (!is_meant || !job_has_systems(job) || job->state.state == WAFER__JOB__STATE__STOPPING)
        return job->entry.end_us;
    return min_i64(extension->limit_us ? later_us(origin_us(job), extension->limit_us) : INT64_MAX,
                   extension->deadline_us);
}

static char *window_conflict(const struct core *core, const struct job *job, int64_t end_us)
{
    uint8_t own = reserved_number(core, job);

    for (size_t i = 0; i < job->state.n_systems && !job_is_replica(core, job); i++) {
        const struct reserved_windows windows =
            reserved_windows_of(core_system(core, job->state.systems[i]));
        for (size_t at = 0; at < windows.count && windows.items[at].from_us < end_us; at++) {
            const struct lane_window *window = &windows.items[at];
            if (!window->reservation)
                return text_copy("the job would run beyond the known reservation windows");
            const char *name = core->reserved[window->reservation - 1]->state->name;
            if (window->reservation != own && window->until_us > job->entry.end_us)
                return text_format("the job would run into reservation %s", name);
            if (window->reservation == own && window->until_us > job->state.granted_us &&
                window->until_us < end_us)
                return text_format("the job would run past the end of reservation %s", name);
        }
    }
    return NULL;
}

static char *conflict_of(const struct core *core, const struct extension *extension)
{
    const struct job *job = extension->job;
    const struct place_ends ends = { end_if_extended, extension };
    const struct loan loan = { job, job->entry.end_us, end_if_extended(extension, job), &ends };
    struct pool *pool = job_pool(core, job);

    if (loan.until_us <= loan.from_us)
        return NULL;
    char *window = window_conflict(core, job, loan.until_us);
    if (window)
        return window;
    if (!pool->stopped && scheduler_count(pool->scheduler)) {
        owned(comparison_done) struct comparison comparison = { .horizon_us = PROFILE_ENDLESS_US };
        comparison_init(&comparison, pool, NULL, &ends);
        if (delays_in_pool(&comparison, pool, CHECKED_JOBS))
            return text_copy("the extension would delay the reserved start of a pending job");
    }
    return delays_in_quotas(core, &loan)
               ? text_copy("the extension would delay a pending job that shares its quota")
               : NULL;
}

/* In whole seconds, by bisection. */
static int64_t longest_limit_us(const struct core *core, struct extension extension)
{
    int64_t fits_s = (extension.job->entry.end_us - origin_us(extension.job)) / SECOND_US;
    int64_t fails_s =
        (extension.limit_us ? extension.limit_us : PROFILE_ENDLESS_US) / SECOND_US + 1;

    while (fails_s - fits_s > 1) {
        int64_t middle_s = fits_s + (fails_s - fits_s) / 2;
        extension.limit_us = middle_s * SECOND_US;
        owned(free) char *conflict = conflict_of(core, &extension);
        *(conflict ? &fails_s : &fits_s) = middle_s;
    }
    return fits_s * SECOND_US;
}

char *promises_broken_by(const struct core *core, const struct extension *extension)
{
    const struct job *job = extension->job;
    char longest[DURATION_TEXT_SIZE];

    if (!job_has_systems(job) || !job->entry.is_running || job->entry.end_us >= PROFILE_ENDLESS_US)
        return NULL;
    owned(free) char *conflict = conflict_of(core, extension);
    if (conflict)
        duration_format(longest_limit_us(core, *extension), longest);
    forecast_forget(core->forecast); /* the update will outdate it */
    return conflict ? text_format("%s; the longest limit that fits is %s", conflict, longest)
                    : NULL;
}
