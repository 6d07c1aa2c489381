#include "core/explain/forecast.h"
#include "core/job/dependencies.h"

#include <stdlib.h>

#include "base/later.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "core/cluster/health.h"
#include "core/explain/gpu_forecast.h"
#include "core/explain/rations.h"
#include "core/explain/reasons.h"
#include "core/governance/approvals.h"
#include "core/governance/compliance.h"
#include "core/attempt/attempts.h"
#include "core/attempt/submitted.h"
#include "core/placement/claims.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"
#include "scheduler/outlook.h"

/* When a job that waits starts. */
struct start {
    const struct job *job;
    uint64_t order; /* of the job: here it is at hand */
    int64_t us;     /* INT64_MAX: nobody can say; or it was not told yet */
    bool is_told;
    /* of who is kept back */
    struct timer turn;     /* forecast->turns: it may be let go then, and not before */
    struct ration *ration; /* whose first it is, or in whose line */
    struct list link;      /* ration->line, or another's `followers` */
    struct list followers; /* start->link, of those that wait for this one */
};

struct forecast {
    struct outlook **outlooks;  /* of each pool; NULL: nobody asked yet */
    struct gpu_forecast **gpus; /* likewise */
    size_t pool_count;
    struct start *starts;
    size_t count;
    struct map by_job;
    struct map settled;     /* int64_t, by settled_key(): many may wait for one array */
    struct ration *rations; /* of arrays and quotas that keep somebody back */
    struct timers turns;
    struct start **now; /* those whose turn it is */
    bool has_kept_back; /* who is kept back is among `starts` */
};

struct forecast *forecast_new(void)
{
    return NEW(struct forecast);
}

void forecast_forget(struct forecast *forecast)
{
    if (!forecast->outlooks)
        return;
    for (size_t i = 0; i < forecast->pool_count; i++) {
        outlook_free(forecast->outlooks[i]);
        gpu_forecast_free(forecast->gpus[i]);
    }
    free(forecast->gpus);
    free(forecast->outlooks);
    free(forecast->starts);
    free(forecast->now);
    map_done(&forecast->by_job);
    size_t cursor = 0;
    for (int64_t *us; (us = map_next(&forecast->settled, &cursor));)
        free(us);
    map_done(&forecast->settled);
    timers_done(&forecast->turns);
    rations_free(forecast->rations);
    *forecast = (struct forecast){ .outlooks = NULL };
}

struct forecast *forecast_free(struct forecast *forecast)
{
    if (forecast)
        forecast_forget(forecast);
    free(forecast);
    return NULL;
}

static int64_t no_earlier_us(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

int64_t forecast_end(const struct core *core, const struct job *job)
{
    int64_t began_us = job->state.has_started_us ? job->state.started_us : core->now_us;
    int64_t end_us = later_us(began_us, job_limit_left_us(job));

    if (job->state.state == WAFER__JOB__STATE__STOPPING && job->state.stop)
        end_us = job->state.stop->deadline_us;
    return no_earlier_us(end_us, core->now_us);
}

/* ---- who was told ---- */

static void begin(const struct core *core, struct forecast *forecast)
{
    size_t queued = 0;

    forecast->pool_count = core->pool_count;
    forecast->outlooks = memory_new(core->pool_count * sizeof(struct outlook *));
    forecast->gpus = memory_new(core->pool_count * sizeof(struct gpu_forecast *));
    for (size_t i = 0; i < core->pool_count; i++)
        queued += core->pools[i].queued;
    /* Not zeroed: most questions need only the first few. */
    forecast->starts = memory_resize(NULL, queued + 1, sizeof(*forecast->starts));
    forecast->now = memory_resize(NULL, queued + 1, sizeof(*forecast->now));
}

static struct start *add_start(struct forecast *forecast, const struct job *job)
{
    struct start *start = &forecast->starts[forecast->count++];

    *start = (struct start){ .job = job, .order = job_order(job), .us = INT64_MAX };
    list_init(&start->link);
    list_init(&start->followers);
    map_put(&forecast->by_job, job->state.id, start);
    return start;
}

static void tell(struct start *start, int64_t us)
{
    start->us = us;
    start->is_told = true;
}

static struct start *start_of(const struct core *core, const struct job *job)
{
    return map_get(&core->forecast->by_job, job->state.id);
}

static int64_t planned_us(const struct core *core, const struct job *job)
{
    const struct start *start = start_of(core, job);

    if (job->has_claim)
        return claim_start_us(core, job);
    return start ? start->us : INT64_MAX;
}

/* It has been ended by then, as it could not be over by its deadline. */
static bool is_too_late(const struct job *job, int64_t us)
{
    return us < INT64_MAX && us >= job_too_late_us(job);
}

static int64_t told_us(const struct core *core, const struct job *job)
{
    int64_t us = planned_us(core, job);

    return is_too_late(job, us) ? INT64_MAX : us;
}

int64_t forecast_over(const struct core *core, const struct job *job)
{
    if (job_has_systems(job))
        return forecast_end(core, job);
    /* In a reservation, the scheduler may plan with less than the limit. */
    return later_us(told_us(core, job), max_i64(job->entry.limit_us, job_limit_left_us(job)));
}

/* From then on, at the earliest, in the pool alone. After a failure it may have any system again,
 * or do with fewer, in time. */
static int64_t find(const struct core *core, const struct job *job, int64_t from_us,
                    struct schedule_entry *ret_entry)
{
    struct pool *pool = job_pool(core, job);
    struct outlook *outlook = core->forecast->outlooks[pool - core->pools];
    int64_t start_us = outlook_find(outlook, ret_entry, from_us);
    int64_t avoids_until_us = health_avoids_until_us(core, job);

    if (avoids_until_us < start_us && ret_entry->choice && ret_entry->choice->others) {
        ret_entry->choice = NULL;
        start_us = outlook_find(outlook, ret_entry, no_earlier_us(from_us, avoids_until_us));
    }
    int64_t shrinks_us = start_us == INT64_MAX ? schedule_shrinks_us(core, job) : INT64_MAX;

    if (shrinks_us == INT64_MAX)
        return start_us;
    const struct supply supply = schedule_supply_known(core, job);
    uint32_t fewer = schedule_fewer(core, job, &supply);
    if (fewer >= ret_entry->systems)
        return INT64_MAX;
    ret_entry->systems = fewer;
    return outlook_find(outlook, ret_entry, no_earlier_us(from_us, shrinks_us));
}

/* Of those that wait with the scheduler of the pool, the next. */
static const struct job *tell_next(const struct core *core, struct pool *pool)
{
    struct outlook **outlook = &core->forecast->outlooks[pool - core->pools];
    struct gpu_forecast **gpus = &core->forecast->gpus[pool - core->pools];
    int64_t start_us;

    if (pool->stopped)
        return NULL;
    if (!*outlook) {
        *outlook = outlook_new(pool->scheduler, core->now_us, pool->named);
        *gpus = gpu_forecast_new(pool, *outlook);
    }
    const struct schedule_entry *entry = outlook_next(*outlook, &start_us);
    if (!entry)
        return NULL;
    const struct job *job = CONTAINER_OF(entry, const struct job, entry);
    if (job->is_second_place) { /* it delays the jobs behind it, but has no start of its own */
        outlook_take(*outlook, entry);
        return job;
    }
    struct start *start = add_start(core->forecast, job);
    struct schedule_entry taken = *entry;
    int64_t avoids_until_us = health_avoids_until_us(core, job), first_us = start_us;
    if (start_us == INT64_MAX && entry->planned_us == INT64_MAX) {
        start_us = find(core, job, core->now_us, &taken);
    } else if (start_us < INT64_MAX && start_us > avoids_until_us && entry->choice &&
               entry->choice->others) {
        taken.choice = NULL; /* in time it may have again what it avoids */
        start_us = outlook_find_earlier(*outlook, &taken, avoids_until_us, first_us);
        taken.choice = start_us < first_us ? NULL : entry->choice;
    }
    const struct gpu_place shared = gpu_forecast_find(*gpus, job, core->now_us);
    if (shared.start_us < INT64_MAX && shared.start_us <= start_us) {
        start_us = shared.start_us;
        if (!is_too_late(job, start_us))
            gpu_forecast_join(*gpus, job, &shared);
    } else if (!is_too_late(job, start_us)) {
        gpu_forecast_add(*gpus, job, outlook_domain(*outlook, entry), start_us);
        outlook_take(*outlook, &taken);
    }
    tell(start, start_us);
    return job;
}

/* ---- who is kept back ---- */

/* Of an array that the job waits for. */
static uint64_t settled_key(const Wafer__DependencyState *state)
{
    return state->job << 3 | (uint64_t)state->kind;
}

/* NULL: all of them were told, or do not wait. The last is mostly told last. */
static struct start *untold_of_array(const struct core *core, const struct array *array)
{
    for (struct list *link = array->elements.previous; link != &array->elements;
         link = link->previous) {
        struct start *start = start_of(core, CONTAINER_OF(link, const struct job, array_link));
        if (start && !start->is_told)
            return start;
    }
    return NULL;
}

/* Another that the job waits for, and that was not told yet; NULL: there is none. */
static struct start *untold(const struct core *core, const struct job *job)
{
    for (size_t i = 0; i < job->state.n_after; i++) {
        const Wafer__DependencyState *state = job->state.after[i];
        const struct array *array = state->array ? map_get(&core->arrays, state->job) : NULL;
        const struct job *other = state->array ? NULL : core_job(core, state->job);
        if (array && map_get(&core->forecast->settled, settled_key(state)))
            continue; /* all of it was told */
        struct start *start = array   ? untold_of_array(core, array)
                              : other ? start_of(core, other)
                                      : NULL;
        if (state->status == WAFER__JOB__AFTER__STATUS__WAITING && start && !start->is_told)
            return start;
    }
    return NULL;
}

/* When the other has come to what is waited for. Nobody can say that a job will fail. */
static int64_t settled_us(const struct core *core, const struct job *other,
                          Wafer__Job__After__Kind kind)
{
    if (kind == WAFER__JOB__AFTER__KIND__afternotok)
        return INT64_MAX;
    if (kind != WAFER__JOB__AFTER__KIND__afterstart)
        return forecast_over(core, other);
    return job_has_systems(other) ? core->now_us : told_us(core, other);
}

/* All of its elements were told. */
static int64_t array_settled_us(const struct core *core, const struct array *array,
                                const Wafer__DependencyState *state)
{
    int64_t *last_us = map_get(&core->forecast->settled, settled_key(state));

    if (last_us)
        return *last_us;
    last_us = NEW(int64_t);
    *last_us = core->now_us;
    list_foreach (&array->elements, link)
        *last_us = no_earlier_us(
            *last_us,
            settled_us(core, CONTAINER_OF(link, const struct job, array_link), state->kind));
    map_put(&core->forecast->settled, settled_key(state), last_us);
    return *last_us;
}

static int64_t dependency_settled_us(const struct core *core, const Wafer__DependencyState *state)
{
    const struct array *array = state->array ? map_get(&core->arrays, state->job) : NULL;
    const struct job *other = state->array ? NULL : core_job(core, state->job);

    if (state->status == WAFER__JOB__AFTER__STATUS__MET)
        return core->now_us;
    if (state->status == WAFER__JOB__AFTER__STATUS__NEVER || (!array && !other))
        return INT64_MAX;
    int64_t us =
        other ? settled_us(core, other, state->kind) : array_settled_us(core, array, state);
    return us > INT64_MAX - state->delay_us ? INT64_MAX : us + state->delay_us;
}

/* The latest of the job's dependencies. Of those with `any`, the earliest counts. */
static int64_t others_settled_us(const struct core *core, const struct job *job)
{
    int64_t last_us = core->now_us, any_us = INT64_MAX;
    bool has_any = false;

    for (size_t i = 0; i < job->state.n_after; i++) {
        int64_t us = dependency_settled_us(core, job->state.after[i]);
        has_any |= job->state.after[i]->any;
        if (!job->state.after[i]->any)
            last_us = no_earlier_us(last_us, us);
        else if (us < any_us)
            any_us = us;
    }
    return has_any ? no_earlier_us(last_us, any_us) : last_us;
}

/* From when on neither a time nor other jobs keep it; what it takes of arrays and quotas is left
 * out. */
static int64_t let_go_us(const struct core *core, const struct job *job)
{
    const struct pool *pool = job_pool(core, job);

    if (pool->stopped || !pool_accepts_job(pool, job) || job_lacks_approval(core, job) ||
        job->awaits_lookup || reserved_is_missing(core, job) || submitted_are_awaited(job))
        return INT64_MAX;
    int64_t us = no_earlier_us(others_settled_us(core, job), job_begin_us(job));
    return no_earlier_us(us, job_not_before_us(core, job));
}

static uint64_t order_of(const struct list *link)
{
    return CONTAINER_OF(link, const struct start, link)->order;
}

/* Nearly always the last, or beside whoever came last, as elements of an array follow each other.
 */
static void stand_in_line(struct ration *ration, struct start *start)
{
    struct list *place = ration->line.previous;

    if (place != &ration->line && start->order < order_of(place)) {
        for (place = ration->joined; place != &ration->line && start->order < order_of(place);)
            place = place->previous;
        while (order_of(place->next) < start->order) /* the last's is not */
            place = place->next;
    }
    list_insert_after(place, &start->link);
    ration->joined = &start->link;
    start->ration = ration;
}

/* There is enough of it at `us`, for the first. */
static void wait_for(struct forecast *forecast, struct ration *ration, struct start *start,
                     int64_t us)
{
    struct start *first = ration->first;

    if (first && first != start && start->order > first->order) {
        stand_in_line(ration, start);
        return;
    }
    if (first && first != start) {
        timer_clear(&forecast->turns, &first->turn);
        stand_in_line(ration, first);
    }
    start->ration = ration;
    ration->first = start;
    timer_set(&forecast->turns, &start->turn, us);
}

/* It is first no more: the next in line has his turn. */
static void step_aside(struct forecast *forecast, struct start *start, int64_t now_us)
{
    struct ration *ration = start->ration;

    start->ration = NULL;
    if (!ration)
        return;
    ration->first = NULL;
    if (list_is_empty(&ration->line))
        return;
    ration->first = CONTAINER_OF(ration->line.next, struct start, link);
    if (ration->joined == &ration->first->link)
        ration->joined = &ration->line;
    list_remove(&ration->first->link);
    timer_set(&forecast->turns, &ration->first->turn, now_us);
}

static int64_t join_gpu(const struct core *core, const struct job *job,
                        const struct rations *rations, int64_t from_us,
                        const struct gpu_place *place)
{
    if (is_too_late(job, place->start_us))
        return place->start_us;
    gpu_forecast_join(core->forecast->gpus[job_pool(core, job) - core->pools], job, place);
    rations_take(core, rations, job, from_us, place->held_until_us,
                 later_us(place->start_us, job->entry.limit_us));
    return place->start_us;
}

/* The job waits with the scheduler from `from_us` on, behind all earlier jobs. It takes `shared`
 * unless a free system comes first. Returns its start. */
static int64_t take_place(const struct core *core, const struct job *job,
                          const struct rations *rations, int64_t from_us,
                          const struct gpu_place *shared)
{
    size_t pool = (size_t)(job_pool(core, job) - core->pools);
    struct outlook *outlook = core->forecast->outlooks[pool];
    struct schedule_entry entry = job->entry;
    int64_t start_us = find(core, job, from_us, &entry);

    if (shared->start_us < INT64_MAX && shared->start_us <= start_us)
        return join_gpu(core, job, rations, from_us, shared);
    if (is_too_late(job, start_us))
        return start_us;
    gpu_forecast_add(core->forecast->gpus[pool], job, outlook_domain(outlook, &entry), start_us);
    outlook_take(outlook, &entry);
    rations_take(core, rations, job, from_us, from_us, later_us(start_us, entry.limit_us));
    return start_us;
}

/* Whoever is told lets those go on that wait for him. */
static void settle(struct forecast *forecast, struct start *start, int64_t us, int64_t now_us)
{
    tell(start, us);
    step_aside(forecast, start, now_us);
    list_foreach_safe (&start->followers, link) {
        list_remove(link);
        timer_set(&forecast->turns, &CONTAINER_OF(link, struct start, link)->turn, now_us);
    }
}

/* It has what it waited for, as far as is known: it waits for the next, or is told. */
static void take_turn(const struct core *core, struct start *start, int64_t now_us)
{
    struct forecast *forecast = core->forecast;

    if (start->ration && start->ration->first != start)
        return; /* somebody came before it at this very time: it is in line again */
    struct start *other = untold(core, start->job);
    if (other) {
        list_push_tail(&other->followers, &start->link);
        return;
    }
    int64_t us = let_go_us(core, start->job);
    if (us > now_us) {
        if (us < INT64_MAX)
            timer_set(&forecast->turns, &start->turn, us);
        else
            settle(forecast, start, us, now_us);
        return;
    }
    struct rations rations;
    rations_of(core, start->job, &forecast->rations, &rations);
    struct ration *ration = rations_short(&rations, now_us, &us);
    const struct gpu_place shared = gpu_forecast_find(
        forecast->gpus[job_pool(core, start->job) - core->pools], start->job, now_us);
    if (ration && shared.start_us < us && !rations_short_to_share(&rations, now_us))
        us = shared.start_us;
    if (ration != start->ration)
        step_aside(forecast, start, now_us);
    if (!ration)
        settle(forecast, start, take_place(core, start->job, &rations, now_us, &shared), now_us);
    else if (us == now_us && ration->first == start)
        settle(forecast, start, join_gpu(core, start->job, &rations, now_us, &shared), now_us);
    else if (us < INT64_MAX)
        wait_for(forecast, ration, start, us);
    else
        settle(forecast, start, INT64_MAX, now_us);
}

static int as_considered(const void *a, const void *b)
{
    const struct start *one = *(struct start *const *)a, *other = *(struct start *const *)b;

    return one->order < other->order ? -1 : 1;
}

/* Of those whose turn it is at the same time, who is considered first comes first. Until this one
 * is told. */
static void take_turns(const struct core *core, const struct start *asked)
{
    struct forecast *forecast = core->forecast;

    while (!asked->is_told && timers_first(&forecast->turns)) {
        int64_t now_us = timers_first(&forecast->turns)->due_us;
        size_t count = 0;
        for (struct timer *next;
             (next = timers_first(&forecast->turns)) && next->due_us == now_us;) {
            forecast->now[count++] = CONTAINER_OF(next, struct start, turn);
            timer_clear(&forecast->turns, next);
        }
        qsort(forecast->now, count, sizeof(*forecast->now), as_considered);
        for (size_t i = 0; i < count; i++)
            take_turn(core, forecast->now[i], now_us);
    }
}

static void keep_back(const struct core *core, const struct job *job)
{
    timer_set(&core->forecast->turns, &add_start(core->forecast, job)->turn, core->now_us);
}

/* All of them. `asked` may be a job that is only imagined, in the place of one of the state or
 * beside them. */
static void keep_all_back(const struct core *core, const struct job *asked)
{
    size_t cursor = 0;

    core->forecast->has_kept_back = true;
    for (size_t i = 0; i < core->pool_count; i++)
        while (tell_next(core, &core->pools[i]))
            ;
    keep_back(core, asked);
    for (const struct job *job; (job = ids_next(&core->jobs, &cursor));)
        if (job->state.state == WAFER__JOB__STATE__PENDING && !job->entry.chunk &&
            !job->has_claim && job_pool(core, job) && job->state.id != asked->state.id)
            keep_back(core, job);
}

int64_t forecast_start(const struct core *core, const struct job *job)
{
    struct forecast *forecast = core->forecast;
    struct pool *pool = job_pool(core, job);

    if (!pool || pool->stopped || core->journal_full ||
        job->state.state != WAFER__JOB__STATE__PENDING)
        return INT64_MAX;
    if (job->has_claim)
        return told_us(core, job);
    if (!forecast->outlooks)
        begin(core, forecast);
    if (!job->entry.chunk && !forecast->has_kept_back)
        keep_all_back(core, job);
    while (!start_of(core, job) && tell_next(core, pool))
        ;
    take_turns(core, start_of(core, job));
    return told_us(core, job);
}

/* ---- in words ---- */

/* The quota that blocks the job because its hours, budget or storage are used up, or NULL. */
static const struct quota *spent_quota(const struct job *job)
{
    bool is_parked = job->state.state == WAFER__JOB__STATE__PENDING && !job->entry.chunk;
    const struct quota *quota = is_parked ? quotas_obstacle(job) : NULL;

    return quota && quota->meter.is_spent ? quota : NULL;
}

static const char *why_unknown(const struct core *core, const struct job *job,
                               Wafer__Job__Reason reason)
{
    if (is_too_late(job, planned_us(core, job)))
        return "the job cannot start in time for its deadline";
    if (reason_row(reason)->no_estimate)
        return reason_row(reason)->no_estimate;
    const struct quota *spent = spent_quota(job);
    if (spent && period_is_allocation(&spent->limit->period) && !spent->limit->period.months)
        return spent->limit->resource == RESOURCE_SYSTEMS ? "when its system-hours are raised or renewed"
                                                          : "when its allocation is raised or renewed";
    if (!job->entry.chunk && quotas_obstacle(job))
        return "depends on how much quota earlier jobs use";
    return schedule_supply_known(core, job).healthy < job->entry.systems
               ? "when enough systems are healthy"
               : "a blocking job has no time limit";
}

/* Only the first has a place that nobody who passes him may take. */
static bool may_be_delayed(const struct job *job, struct pool *pool)
{
    enum schedule_backfill backfill = scheduler_rules(pool->scheduler)->backfill;

    return (backfill == SCHEDULE_BACKFILL_EASY || backfill == SCHEDULE_BACKFILL_EASY_SJBF) &&
           schedule_head(pool) != job;
}

const char *forecast_basis(const struct core *core, const struct job *job,
                           Wafer__Job__Reason reason, int64_t start_us)
{
    if (start_us == INT64_MAX)
        return why_unknown(core, job, reason);
    if (job->entry.chunk && job->entry.planned_us < INT64_MAX)
        return "based on its reservation; may be earlier";
    if (!reason_row(reason)->is_obstacle && spent_quota(job))
        return "based on when past usage stops counting in its quota";
    if (reason_row(reason)->estimate_basis)
        return reason_row(reason)->estimate_basis;
    return may_be_delayed(job, job_pool(core, job))
               ? "based on time limits; other jobs may delay it"
               : "based on time limits; may be earlier";
}
