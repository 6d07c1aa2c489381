#include "core/placement/overtaking.h"

#include <stdlib.h>

#include "base/memory.h"
#include "base/sort.h"
#include "core/attempt/attempts.h"
#include "core/explain/forecast.h"
#include "core/placement/places.h"
#include "core/placement/promises.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"
#include "scheduler/holes.h"

/* Of the queue and of each quota, a pass looks at this many jobs and tries this many of them. */
enum { SCANNED_JOBS = 1000, TRIED_JOBS = 64 };
/* A try visits every host, and a start needs a new forecast of all pools. Borrowing is therefore
 * rationed at a site that has more than LARGE_SITE systems and as many pending jobs. It pauses in a
 * pool after LARGE_STARTS starts, and when no job can start or TRIED_JOBS in a row are refused. */
enum { LARGE_SITE = 1000, LARGE_STARTS = 4 };
#define BORROWING_PAUSE_US SECOND_US

struct candidates {
    struct core *core;
    struct pool *pool;
    uint32_t displacing;       /* priorities below this number may displace some job */
    uint32_t free, obtainable; /* the most systems of one host, without and with displacing */
    uint32_t obtainable_at;    /* the priority for which `obtainable` was computed */
    bool may_borrow;
    bool has_borrowers; /* some quota has room, and parked jobs */
    struct holes holes;
    bool has_holes;
    struct job **jobs;
    size_t count, capacity;
    const struct job **refused; /* those that could not borrow */
    size_t refused_count, refused_capacity;
};

static bool is_large(const struct core *core)
{
    size_t systems = 0, pending = 0;

    for (size_t i = 0; i < core->pool_count; i++) {
        systems += core->pools[i].systems;
        pending += core->pools[i].queued;
    }
    return systems > LARGE_SITE && pending > LARGE_SITE;
}

static void pause_borrowing(struct pool *pool)
{
    pool->borrowing = (struct borrowing){ .resume_us = pool->core->now_us + BORROWING_PAUSE_US };
}

/* A clock that is set back ends the pause. */
static bool is_borrowing_paused(const struct pool *pool)
{
    int64_t left_us = pool->borrowing.resume_us - pool->core->now_us;

    return left_us > 0 && left_us <= BORROWING_PAUSE_US;
}

static uint32_t displacing_priorities(const struct core *core)
{
    uint32_t bound = 0;

    for (unsigned level = 0; level < PRIORITY_LEVELS; level++)
        if (preemption_allows(core, priority_of_level(level),
                              priority_of_level(PRIORITY_LEVELS - 1)))
            bound = priority_of_level(level) + 1;
    list_foreach (&core->claims, link) {
        uint32_t priority = job_priority(CONTAINER_OF(link, struct claim, link)->job);
        bound = priority > bound ? priority : bound;
    }
    return bound;
}

/* An upper bound for a job of this priority, computed on first use. */
static uint32_t obtainable(struct candidates *candidates, uint32_t priority)
{
    const struct core *core = candidates->core;

    if (candidates->obtainable != UINT32_MAX && candidates->obtainable_at == priority)
        return candidates->obtainable;
    candidates->obtainable = 0;
    candidates->obtainable_at = priority;
    for (size_t i = 0; i < core->host_count; i++) {
        uint32_t count = 0;
        list_foreach (&core->hosts[i]->systems, link) {
            const struct system *system = CONTAINER_OF(link, struct system, host_link);
            const struct job *job = system->job;
            count += system->pool == candidates->pool &&
                     (!job || system->claim || job->state.state == WAFER__JOB__STATE__STOPPING ||
                      preemption_allows(core, priority, job_priority(job)));
        }
        if (count > candidates->obtainable)
            candidates->obtainable = count;
    }
    return candidates->obtainable;
}

/* Whether `job` must fail where `last` does, as the tasks of an array do. */
static bool is_alike(const struct job *last, const struct job *job)
{
    return last->spec == job->spec && last->account == job->account && !last->state.epoch &&
           !job->state.epoch && last->entry.systems == job->entry.systems;
}

/* False if no host has the idle CPUs and memory that the job requests. */
static bool may_fit_host(struct candidates *candidates, const struct job *job)
{
    if (!job->entry.of_host || !candidates->pool->counted || candidates->pool->shared)
        return true;
    if (!candidates->has_holes) {
        struct lanes lanes;
        lanes_init(&lanes, candidates->core->now_us);
        places_fill(candidates->pool, NULL, &lanes);
        lanes_begin(&lanes, lanes.now_us);
        holes_find(&lanes, &candidates->holes);
        lanes_done(&lanes);
        candidates->has_holes = true;
    }
    return holes_may_fit(&candidates->holes, &job->entry);
}

static void consider(struct candidates *candidates, struct job *job)
{
    bool displaces = job_priority(job) < candidates->displacing;

    if (job->is_second_place || sharing_awaits_claim(candidates->core, job))
        return;
    if (job->entry.systems >
            (displaces ? obtainable(candidates, job_priority(job)) : candidates->free) ||
        (!displaces &&
         !(may_fit_host(candidates, job) && quotas_have_room(candidates->core, job))) ||
        (candidates->count && is_alike(candidates->jobs[candidates->count - 1], job)))
        return;
    ARRAY_RESERVE(candidates->jobs, candidates->count, candidates->capacity);
    candidates->jobs[candidates->count++] = job;
}

static void add_queued(struct candidates *candidates)
{
    const struct scheduler *scheduler = candidates->pool->scheduler;
    struct schedule_entry *entry = scheduler_first(scheduler);

    if (!entry || entry->bucket >= candidates->displacing)
        return;
    struct job *head = schedule_head(candidates->pool);
    entry = head ? &head->entry : NULL;
    for (int scanned = 0; entry && entry->bucket < candidates->displacing &&
                          scanned < SCANNED_JOBS && candidates->count < TRIED_JOBS;
         scanned++) {
        consider(candidates, CONTAINER_OF(entry, struct job, entry));
        entry = scheduler_after(scheduler, entry);
    }
}

static void add_parked(void *userdata, struct quota *quota)
{
    struct candidates *candidates = userdata;

    if (list_is_empty(&quota->parked))
        return;
    int64_t fewest_systems =
        limit_is(quota->limit, MEASURE_HELD, RESOURCE_SYSTEMS) ? quota->narrowest : 1;
    bool has_room = candidates->may_borrow && candidates->free >= fewest_systems &&
                    !quota_keeps(quota, quota->narrowest);
    size_t most = candidates->count + TRIED_JOBS, scanned = 0;

    if (quota->meter.is_spent ||
        (quota->scope.kind == QUOTA_QUEUE && quota->scope.name != candidates->pool->name))
        return;
    candidates->has_borrowers |= has_room;
    list_foreach (&quota->parked, link) {
        struct job *job = CONTAINER_OF(link, struct job, parked_link);
        if ((!has_room && job_priority(job) >= candidates->displacing) ||
            candidates->count == most || scanned == SCANNED_JOBS)
            return;
        if (job_quotas(job)->pool != candidates->pool)
            continue;
        scanned++;
        consider(candidates, job);
    }
}

/* Within a priority, queued jobs keep the scheduler's order and parked jobs follow by id. */
static int by_priority(const void *a, const void *b)
{
    const struct job *one = *(struct job *const *)a, *other = *(struct job *const *)b;

    if (job_priority(one) == job_priority(other) && (one->admitted || other->admitted))
        return other->admitted - one->admitted;
    return job_comes_before(one, other) ? -1 : 1;
}

/* Parked jobs are not reviewed when their pool or their array changes. A whole array may be out of
 * date, so all are done at once. */
static void review_parked(struct core *core, const struct quota *quota)
{
    owned(free) struct job **stale = NULL;
    size_t count = 0, capacity = 0;

    list_foreach (&quota->parked, link) {
        struct job *job = CONTAINER_OF(link, struct job, parked_link);
        if (schedule_is_current(core, job))
            continue;
        ARRAY_RESERVE(stale, count, capacity);
        stale[count++] = job;
    }
    for (size_t i = 0; i < count; i++)
        schedule_review(core, stale[i]);
}

/* A job that can only borrow needs no search if a less demanding one has just been refused. */
static bool try_borrowing(struct candidates *candidates, struct job *job)
{
    struct pool *pool = candidates->pool;

    for (size_t i = candidates->refused_count; i-- > 0;) {
        const struct job *other = candidates->refused[i];
        bool may_have_own_cause = other->state.epoch || other->is_choosy;
        if (!may_have_own_cause && entry_needs_at_least(&job->entry, &other->entry) &&
            promises_bind_at_least(candidates->core, job, other))
            return false;
    }
    if (preemption_try(candidates->core, job)) {
        if (is_large(pool->core) && ++pool->borrowing.starts == LARGE_STARTS)
            pause_borrowing(pool);
        return true;
    }
    ARRAY_RESERVE(candidates->refused, candidates->refused_count, candidates->refused_capacity);
    candidates->refused[candidates->refused_count++] = job;
    return false;
}

static bool try_job(struct candidates *candidates, struct job *job, bool has_passed)
{
    struct core *core = candidates->core;
    struct system *systems[LIMIT_SYSTEMS];

    if (!job->admitted && !schedule_is_current(core, job)) {
        forecast_forget(core->forecast);
        job_foreach_limiting_quota (job, quota)
            review_parked(core, quota);
        core->pass_wanted = true;
        return true;
    }
    /* Its user's claim may have started since sharing_start(). */
    if ((systems[0] = sharing_find_for_first(job_pool(core, job), job))) {
        attempt_grant(core, job, systems, 1);
        return true;
    }
    if (job->admitted && (!has_passed || !preemption_is_urgent(core, job)) &&
        quotas_have_room(core, job) && schedule_choose(core, job, CHOOSE_FREE, systems))
        return false; /* the scheduler decides */
    if (!job->admitted && job_priority(job) >= candidates->displacing)
        return try_borrowing(candidates, job);
    return preemption_try(core, job);
}

static bool try_candidates(struct candidates *candidates, bool has_passed)
{
    bool found = false;

    if (!candidates->count)
        return false;
    sort_stable(candidates->jobs, candidates->count, sizeof(struct job *), by_priority);
    forecast_forget(candidates->core->forecast);
    /* Only jobs that must borrow follow one that does. */
    size_t most_refused = is_large(candidates->core) ? TRIED_JOBS : SIZE_MAX;
    for (size_t i = 0; i < candidates->count && !found && candidates->refused_count < most_refused;
         i++)
        found = try_job(candidates, candidates->jobs[i], has_passed);
    forecast_forget(candidates->core->forecast);
    free(candidates->jobs);
    free(candidates->refused);
    return found;
}

bool overtake_one(struct core *core, struct pool *pool, bool has_passed)
{
    struct candidates candidates = { .core = core,
                                     .pool = pool,
                                     .displacing = displacing_priorities(core),
                                     .obtainable = UINT32_MAX,
                                     .may_borrow = !is_borrowing_paused(pool) };

    pool->borrowing.is_wanted = !candidates.may_borrow;
    if (pool->stopped)
        return false;
    sharing_reset_claims(core);
    add_queued(&candidates);
    if (quotas_exist(core) && pool->queued > scheduler_count(pool->scheduler) &&
        (candidates.may_borrow || candidates.displacing)) {
        candidates.free = schedule_widest(core, pool).free;
        if (candidates.free || candidates.displacing)
            quotas_each(core, add_parked, &candidates);
    }
    if (try_candidates(&candidates, has_passed))
        return true;
    if (has_passed && candidates.has_borrowers && is_large(core))
        pause_borrowing(pool);
    return false;
}

int64_t overtaking_next_us(const struct pool *pool)
{
    return pool->borrowing.is_wanted ? pool->borrowing.resume_us : INT64_MAX;
}
