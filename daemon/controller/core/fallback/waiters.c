#include "core/fallback/waiters.h"

#include "base/later.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/sort.h"
#include "core/attempt/attempts.h"
#include "core/attempt/gang.h"
#include "core/fallback/fallback.h"
#include "core/fallback/projection.h"
#include "core/fallback/recall.h"
#include "core/fallback/two_pools.h"
#include "core/placement/claims.h"
#include "core/placement/preemption.h"
#include "core/placement/schedule_inside.h"
#include "core/placement/sharing.h"
#include "core/slurm/advance.h"
#include "core/slurm/withdrawal.h"

enum {
    QUEUED_MAX = 64,  /* second places in the queue of one fallback pool */
    BLOCKED_MAX = 64, /* watched jobs that are not ready, as for a quota; further ones sleep */
    TRIED_MAX = 256,  /* jobs that one pass takes from a line */
};

#define SLEEP_US MINUTE_US
#define CLAIM_US MINUTE_US /* how long systems stay idle while Slurm does not answer */

struct waiter {
    struct list link;
    struct pool *other;
    uint32_t least_systems; /* that the job needs at home; with `other`, this avoids reading it */
    bool is_projected;
    struct job *job;
    struct second_place *place;
    struct timer alarm, rank; /* `rank` is in a line, with job_order() as its time */
    int64_t since_us;
    int64_t claim_until_us; /* 0: no claim waits for a withdrawal or a stop */
};

struct waiters {
    struct ids by_job;
    struct list fresh, away, delayed;
    struct timers alarms;
    bool is_woken;
    struct claimed carried; /* by the job that is changing */
    size_t pool_count;
    struct line {
        struct timers ranks;
        struct list watched;
    } lines[];
};

struct waiters *waiters_new(size_t pool_count)
{
    struct waiters *all = memory_new(sizeof(*all) + pool_count * sizeof(struct line));

    list_init(&all->fresh);
    list_init(&all->away);
    list_init(&all->delayed);
    all->pool_count = pool_count;
    for (size_t i = 0; i < pool_count; i++)
        list_init(&all->lines[i].watched);
    return all;
}

struct waiters *waiters_free(struct waiters *waiters)
{
    for (size_t i = 0; i < waiters->pool_count; i++)
        timers_done(&waiters->lines[i].ranks);
    timers_done(&waiters->alarms);
    ids_done(&waiters->by_job);
    free(waiters);
    return NULL;
}

/* ---- the collections ---- */

static struct waiter *find(const struct core *core, uint64_t id)
{
    return ids_count(&core->waiters->by_job) ? ids_get(&core->waiters->by_job, id) : NULL;
}

static struct line *line_of(const struct core *core, const struct waiter *waiter)
{
    return &core->waiters->lines[waiter->other - core->pools];
}

static void take_out(struct core *core, struct waiter *waiter)
{
    waiter->place = second_place_free(core, waiter->place);
    list_remove(&waiter->link);
    timer_clear(&core->waiters->alarms, &waiter->alarm);
    if (waiter->rank.place)
        timer_clear(&line_of(core, waiter)->ranks, &waiter->rank);
}

/* A busy job's own pool gets one pass first, even if fallback.after is zero. */
static int64_t due_us(const struct core *core, const struct waiter *waiter)
{
    const struct job *job = waiter->job;

    if (two_pools_role(core, job) != TWO_POOLS_BUSY)
        return INT64_MIN;
    return later_us(max_i64(waiter->since_us, job->entry.submitted_us),
                    max_i64(fallback_after_us(core, job), 1));
}

static void put_in(struct core *core, struct waiter *waiter, enum two_pools_role role)
{
    struct waiters *all = core->waiters;
    const struct job *job = waiter->job;

    waiter->other = two_pools_other(core, job);
    if (!withdrawal_is_open(job) && !job_stops_to_return(job))
        waiter->claim_until_us = 0;
    if (!waiter->other)
        return;
    waiter->least_systems = (uint32_t)min_u64(job->spec->terms.systems_min,
                                              job_systems_in(job, job->spec->terms.queue));
    if (role == TWO_POOLS_AWAY)
        list_push_tail(&all->fresh, &waiter->link);
    else if (role == TWO_POOLS_DELAYED)
        list_push_tail(&all->delayed, &waiter->link);
    else if (!waiter->is_projected && due_us(core, waiter) > core->now_us)
        timer_set(&all->alarms, &waiter->alarm, due_us(core, waiter));
    else
        timer_set(&line_of(core, waiter)->ranks, &waiter->rank, (int64_t)job_order(job));
}

static struct waiter *waiter_new(struct core *core, struct job *job)
{
    struct waiter *waiter = NEW(struct waiter);

    list_init(&waiter->link);
    waiter->job = job;
    waiter->since_us = core->now_us;
    ids_put(&core->waiters->by_job, job->state.id, waiter);
    return waiter;
}

/* A scheduler may be walking its queue, so a second place stays until the next review. */
void waiters_note(struct core *core, struct job *job)
{
    enum two_pools_role role = two_pools_role(core, job);
    struct waiter *waiter = find(core, job->state.id);

    if ((!role && !waiter) || core_job(core, job->state.id) != job) /* a plan only imagines it */
        return;
    waiter = waiter ?: waiter_new(core, job);
    bool is_in_one = !list_is_empty(&waiter->link) || waiter->alarm.place || waiter->rank.place;
    if (!role && !waiter->is_projected && !waiter->place)
        waiters_forget(core, job);
    else if (!is_in_one)
        put_in(core, waiter, role);
}

/* This may free the waiter. */
static void sort_again(struct core *core, struct waiter *waiter)
{
    take_out(core, waiter);
    waiters_note(core, waiter->job);
}

void waiters_set_projected(struct core *core, struct job *job, bool is_projected)
{
    struct waiter *waiter = find(core, job->state.id);

    if (is_projected == (waiter && waiter->is_projected))
        return;
    waiter = waiter ?: waiter_new(core, job);
    waiter->is_projected = is_projected;
    sort_again(core, waiter);
}

/* A waiter that keeps a claim is among the delayed ones, whose roles each pass reviews. */
void waiters_change_role(struct core *core, struct job *job)
{
    struct waiter *waiter = find(core, job->state.id);

    if (waiter && !waiter->claim_until_us)
        take_out(core, waiter);
    waiters_note(core, job);
    core->pass_wanted = true;
}

void waiters_detach(struct core *core, const struct job *job)
{
    struct waiter *waiter = find(core, job->state.id);

    if (!waiter)
        return;
    if (job_stops_to_return(job))
        waiters_take_claim(core, job, &core->waiters->carried);
    take_out(core, waiter);
    waiter->is_projected = false;
}

void waiters_forget(struct core *core, const struct job *job)
{
    owned(free) struct waiter *waiter = find(core, job->state.id);

    if (!waiter)
        return;
    take_out(core, waiter);
    ids_remove(&core->waiters->by_job, job->state.id);
}

void waiters_wake(struct core *core)
{
    core->waiters->is_woken = true;
}

void waiters_reset(struct core *core)
{
    size_t cursor = 0;

    for (struct waiter *waiter; (waiter = ids_next(&core->waiters->by_job, &cursor));) {
        sort_again(core, waiter);
        core->pass_wanted = true;
    }
}

int64_t waiters_next_us(const struct core *core)
{
    const struct timer *first = timers_first(&core->waiters->alarms);

    return first ? first->due_us : INT64_MAX;
}

struct second_place *waiters_place_of(const struct core *core, uint64_t id)
{
    return find(core, id) ? find(core, id)->place : NULL;
}

static bool is_due_to_move(const struct core *core, const struct waiter *waiter)
{
    return due_us(core, waiter) <= core->now_us && two_pools_may_move(core, waiter->job);
}

const struct pool *waiters_second_pool(const struct core *core, const struct job *job)
{
    const struct waiter *waiter = find(core, job->state.id);

    if (!waiter || waiter->job != job || job_state_is_terminal(job->state.state))
        return NULL;
    bool has_reason = waiter->is_projected || job_is_recalled(core, job);
    return has_reason || is_due_to_move(core, waiter) ? waiter->other : NULL;
}

/* ---- returns ---- */

/* An elastic job may do with fewer systems later, which sets its alarm. */
static bool may_return_now(struct core *core, struct waiter *waiter)
{
    if (!two_pools_may_move(core, waiter->job))
        return false;
    struct second_place *place = second_place_new(core, waiter->job, waiter->other);
    bool would_work = two_pools_would_work(core, place);

    timer_set(&core->waiters->alarms, &waiter->alarm,
              schedule_shrink_review_us(core, &place->copy));
    second_place_free(core, place);
    return would_work;
}

static bool is_clearly_short(const struct core *core, const struct waiter *waiter)
{
    schedule_look_widest(core, waiter->other);
    return waiter->other->stopped || waiter->other->widest.healthy < waiter->least_systems;
}

/* A job that Slurm holds in advance is fresh again when its withdrawal has ended. */
static void send_home(struct core *core, struct job *job)
{
    if (!advance_is_open(job))
        two_pools_move(core, job, "it has enough healthy systems");
    else if (job_advance(job)->stage == ADVANCE(QUEUED))
        advance_set_stage(core, job, ADVANCE(WITHDRAWING));
}

static int by_order(const void *a, const void *b)
{
    return job_comes_before(*(struct job *const *)a, *(struct job *const *)b) ? -1 : 1;
}

/* Send home each job of the list that may return. One verdict covers consecutive jobs that are
 * alike. */
static void judge_all(struct core *core, struct list *list)
{
    struct waiters *all = core->waiters;
    owned(free) struct job **returning = NULL;
    size_t count = 0, capacity = 0;
    const struct job *judged = NULL;
    bool may_return = false;

    list_foreach_safe (list, link) {
        struct waiter *waiter = CONTAINER_OF(link, struct waiter, link);
        struct job *job = waiter->job;
        bool is_short = is_clearly_short(core, waiter);
        bool awaits_pass = !is_short && (job->has_claim || schedule_is_put_off(core, job));
        struct list *next = awaits_pass ? &all->fresh : &all->away;
        if (next != list) {
            list_remove(link);
            list_push_tail(next, link);
        }
        if (is_short || awaits_pass)
            continue;
        if (!judged || !schedule_are_alike(judged, job))
            may_return = may_return_now(core, waiter);
        judged = job;
        if (may_return) {
            ARRAY_RESERVE(returning, count, capacity);
            returning[count++] = job;
        }
    }
    if (count) /* the wait lists are fast only for jobs that arrive in order */
        sort_stable(returning, count, sizeof(struct job *), by_order);
    for (size_t i = 0; i < count; i++)
        send_home(core, returning[i]);
}

void waiters_return_woken(struct core *core)
{
    struct waiters *all = core->waiters;

    while (waiters_next_us(core) <= core->now_us) {
        struct waiter *waiter = CONTAINER_OF(timers_first(&all->alarms), struct waiter, alarm);
        sort_again(core, waiter);
    }
    if (all->is_woken)
        judge_all(core, &all->away);
    all->is_woken = false;
}

void waiters_return_fresh(struct core *core)
{
    judge_all(core, &core->waiters->fresh);
}

/* ---- second places ---- */

static bool waits_for_other_jobs(const struct core *core, const struct job *job)
{
    struct wait wait = { .is_brief = true };

    schedule_explain(core, job, &wait);
    free(wait.detail);
    return wait.reason == WAFER__JOB__REASON__Resources ||
           wait.reason == WAFER__JOB__REASON__Priority;
}

/* Whether its role is a reason to move now. DEADLINE and BUDGET are further reasons. */
static bool moves_by_role(const struct core *core, const struct waiter *waiter)
{
    bool is_busy = two_pools_role(core, waiter->job) == TWO_POOLS_BUSY;

    if (job_is_recalled(core, waiter->job))
        return true;
    return is_due_to_move(core, waiter) && (!is_busy || waits_for_other_jobs(core, waiter->job));
}

/* Put the waiter's second place in the queue, or take it out. Returns whether it is there. */
static bool review(struct core *core, struct waiter *waiter)
{
    if (!waiter->place)
        waiter->place = second_place_new(core, waiter->job, waiter->other);
    struct job *copy = &waiter->place->copy;

    second_place_refresh(core, waiter->place);
    bool is_ready = two_pools_is_ready(core, waiter->place) &&
                    (waiter->is_projected || moves_by_role(core, waiter));
    second_place_set_queued(core, copy, is_ready);
    timer_set(&core->waiters->alarms, &waiter->alarm,
              waiter->claim_until_us ?: schedule_shrink_review_us(core, copy));
    return is_ready;
}

static void review_delayed(struct core *core, struct waiter *waiter)
{
    bool has_timed_out = waiter->claim_until_us && waiter->claim_until_us <= core->now_us;

    if (two_pools_role(core, waiter->job) != TWO_POOLS_DELAYED)
        sort_again(core, waiter);
    else if (has_timed_out)
        waiter->place = second_place_free(core, waiter->place);
    else if (!waiter->place || !waiter->place->copy.has_claim)
        review(core, waiter);
}

static struct waiter *last_queued(const struct line *line)
{
    struct waiter *last = NULL;

    list_foreach (&line->watched, link) {
        struct waiter *waiter = CONTAINER_OF(link, struct waiter, link);
        if (waiter->place->copy.entry.chunk && (!last || job_comes_before(last->job, waiter->job)))
            last = waiter;
    }
    return last;
}

struct watched_counts {
    size_t queued, blocked;
};

/* Blocked jobs must not hide the rest of the line, as when one user has spent a budget. */
static void review_watched(struct core *core, struct waiter *waiter, struct watched_counts *counts)
{
    if (!two_pools_role(core, waiter->job) && !waiter->is_projected) {
        waiters_forget(core, waiter->job);
    } else if (review(core, waiter)) {
        counts->queued++;
    } else if (++counts->blocked > BLOCKED_MAX) {
        take_out(core, waiter);
        timer_set(&core->waiters->alarms, &waiter->alarm, core->now_us + SLEEP_US);
    }
}

static void review_line(struct core *core, struct line *line)
{
    struct watched_counts counts = { 0, 0 };
    size_t tried = 0;

    list_foreach_safe (&line->watched, link)
        review_watched(core, CONTAINER_OF(link, struct waiter, link), &counts);
    for (struct timer *first; (first = timers_first(&line->ranks));) {
        struct waiter *waiter = CONTAINER_OF(first, struct waiter, rank);
        if (counts.queued >= QUEUED_MAX && job_comes_before(last_queued(line)->job, waiter->job))
            return;
        if (++tried > TRIED_MAX) {
            core->pass_wanted = true;
            return;
        }
        timer_clear(&line->ranks, first);
        list_push_tail(&line->watched, &waiter->link);
        review_watched(core, waiter, &counts);
        for (; counts.queued > QUEUED_MAX; counts.queued--)
            sort_again(core, last_queued(line));
    }
}

void waiters_review(struct core *core)
{
    list_foreach_safe (&core->waiters->delayed, link)
        review_delayed(core, CONTAINER_OF(link, struct waiter, link));
    for (size_t i = 0; i < core->pool_count; i++)
        review_line(core, &core->waiters->lines[i]);
}

/* ---- starts ---- */

void waiters_take_claim(struct core *core, const struct job *job, struct claimed *ret)
{
    struct second_place *place = waiters_place_of(core, job->state.id);
    const struct claim *claim = place ? claim_of(core, &place->copy) : NULL;

    ret->count = claim ? claim->count : 0;
    for (uint32_t i = 0; i < ret->count; i++)
        ret->systems[i] = claim->systems[i];
    if (claim)
        claim_release(core, &place->copy);
}

/* Give a pending job the systems that a second place had claimed. claims_start() checks the rest.
 */
static bool hand_over(struct core *core, struct job *job, const struct claimed *claimed)
{
    bool fits = job->state.state == WAFER__JOB__STATE__PENDING &&
                job->entry.systems == claimed->count && claimed->count &&
                job_pool(core, job) == claimed->systems[0]->pool;

    if (!fits || !schedule_is_ready(core, job) ||
        (schedule_is_put_off(core, job) && !schedule_keeps_place(core, job)))
        return false;
    claim_lay(core, job, claimed->systems, claimed->count);
    return true;
}

/* Keep the systems for a job that is stopping for its return, until its grace period has ended. */
static void claim_during_stop(struct core *core, struct job *job, const struct claimed *claimed)
{
    struct waiter *waiter = find(core, job->state.id);

    waiter->claim_until_us = later_us(job_stop(job)->deadline_us, CLAIM_US * core_speed(core));
    timer_set(&core->waiters->alarms, &waiter->alarm, waiter->claim_until_us);
    waiter->place = waiter->place ?: second_place_new(core, job, waiter->other);
    if (waiter->place->copy.entry.systems == claimed->count)
        claim_lay(core, &waiter->place->copy, claimed->systems, claimed->count);
}

void waiters_attach(struct core *core, struct job *job)
{
    struct claimed *carried = &core->waiters->carried;

    waiters_note(core, job);
    if (!carried->count)
        return;
    if (job_stops_to_return(job))
        claim_during_stop(core, job, carried);
    else
        hand_over(core, job, carried);
    carried->count = 0;
}

void waiters_return(struct core *core, uint64_t id, const struct claimed *claimed)
{
    struct waiter *waiter = find(core, id);

    if (!waiter || !may_return_now(core, waiter))
        return;
    struct job *job = waiter->job;
    two_pools_move(core, job, "it can start there first");
    hand_over(core, job, claimed);
}

/* An array's tasks keep their age in Slurm's queue while it has others that Slurm lacks. */
static bool hand_to_other_task(struct core *core, const struct job *job,
                               const struct claimed *claimed)
{
    if (!job->array || withdrawal_is_open(job))
        return false;
    list_foreach (&job->array->elements, link) {
        struct job *task = CONTAINER_OF(link, struct job, array_link);
        bool has_same_needs = task->spec == job->spec && !task->state.attempt &&
                              job_limit_left_us(task) <= job_limit_left_us(job);
        if (has_same_needs && hand_over(core, task, claimed))
            return true;
    }
    return false;
}

/* A recalled job that cannot be withdrawn is stopped instead. */
static bool can_withdraw(const struct core *core, const struct job *job)
{
    return job_waits_in_slurm(core, job) && two_pools_may_move(core, job) &&
           (withdrawal_is_open(job) || !gang_leader(core, job)->withdrawal_awaits_contact);
}

static void begin_withdrawal(struct core *core, struct waiter *waiter)
{
    if (!withdrawal_is_open(waiter->job))
        withdrawal_begin(core, waiter->job);
    waiter->claim_until_us = core->now_us + CLAIM_US * core_speed(core);
    timer_set(&core->waiters->alarms, &waiter->alarm, waiter->claim_until_us);
    waiter->place = waiter->place ?: second_place_new(core, waiter->job, waiter->other);
}

static void withdraw(struct core *core, struct waiter *waiter, const struct claimed *claimed)
{
    if (hand_to_other_task(core, waiter->job, claimed))
        return;
    begin_withdrawal(core, waiter);
    claim_lay(core, &waiter->place->copy, claimed->systems, claimed->count);
}

/* Only the job itself can share a GPU or preempt, so it needs its withdrawal first. */
static bool could_start_on_used_systems(const struct core *core, const struct waiter *waiter)
{
    struct job *copy = &waiter->place->copy;
    size_t victims = 0;

    if (preemption_is_urgent(core, copy))
        free(preemption_preview(core, waiter->other, copy, &victims));
    return victims || sharing_find_for_first(waiter->other, copy);
}

void waiters_withdraw_first(struct core *core, struct pool *pool)
{
    const struct job *head = list_is_empty(&core->waiters->delayed) ? NULL : schedule_head(pool);
    struct waiter *waiter = head && head->is_second_place ? find(core, head->state.id) : NULL;

    if (!waiter || waiter->claim_until_us || !can_withdraw(core, waiter->job))
        return;
    if (could_start_on_used_systems(core, waiter)) {
        begin_withdrawal(core, waiter);
        review(core, waiter);
    }
}

/* The second place has had its turn. Earlier starts of this pass may have changed the facts. */
static void start(struct core *core, struct waiter *waiter)
{
    struct job *job = waiter->job;
    struct claimed claimed;

    waiters_take_claim(core, job, &claimed);
    if (!two_pools_is_ready(core, waiter->place))
        return;
    if (job_has_systems(job)) {
        if (can_withdraw(core, job))
            withdraw(core, waiter, &claimed);
        else if (job_is_recalled(core, job) && recall_at_turn(core, job))
            claim_during_stop(core, job, &claimed);
        return;
    }
    if (moves_by_role(core, waiter)) {
        two_pools_move(core, job,
                       waiter->other->has_own_queue ? "it also waits in Slurm's queue"
                                                    : "it can start there first");
    } else if (!waiter->is_projected || !projection_move(core, job)) {
        waiters_set_projected(core, job, false);
        return;
    }
    attempt_grant(core, job, claimed.systems, claimed.count);
    /* The pass of its own pool may follow, and must keep the job's reservation. */
    if (two_pools_role(core, job) == TWO_POOLS_DELAYED)
        review(core, find(core, job->state.id));
}

/* The first second place whose claim is not yet waiting for a withdrawal or a stop, or NULL. */
static struct waiter *next_to_start(const struct core *core)
{
    list_foreach (&core->claims, link) {
        const struct job *job = CONTAINER_OF(link, struct claim, link)->job;
        struct waiter *waiter = job->is_second_place ? find(core, job->state.id) : NULL;
        if (waiter && !waiter->claim_until_us)
            return waiter;
    }
    return NULL;
}

void waiters_start(struct core *core)
{
    for (struct waiter *waiter; (waiter = next_to_start(core));)
        start(core, waiter);
}
