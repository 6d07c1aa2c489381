#include "core/placement/schedule.h"

#include <stdlib.h>

#include "base/later.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "core/cluster/capacity.h"
#include "core/cluster/health.h"
#include "core/explain/reasons.h"
#include "core/attempt/attempts.h"
#include "core/checkpoint/checkpoints.h"
#include "core/job/dependencies.h"
#include "core/checkpoint/origins.h"
#include "core/slurm/advance.h"
#include "core/job/array_limit.h"
#include "core/fallback/fallback.h"
#include "core/placement/claims.h"
#include "core/placement/fabric.h"
#include "core/placement/named.h"
#include "core/placement/overtaking.h"
#include "core/placement/places.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule_inside.h"
#include "core/placement/spares.h"
#include "core/fallback/waiters.h"
#include "core/state/state.h"
#include "core/usage/shares.h"
#include "model/program_resources.h"

/* So many that wait for a repair are passed over in search of the first that does not. */
enum { GROUPED_ASKED = 64 };

/* For so long a job that was interrupted keeps its place while it may not start yet. */
#define PLACE_KEPT_US (5 * MINUTE_US)

static uint32_t priority_of(const struct job *job)
{
    uint32_t priority = job_priority(job);
    return priority < JOB_PRIORITIES ? priority : JOB_PRIORITIES - 1;
}

static struct job *job_of(struct schedule_entry *entry)
{
    return CONTAINER_OF(entry, struct job, entry);
}

static struct job *parked_job(struct list *link)
{
    return CONTAINER_OF(link, struct job, parked_link);
}

bool pool_takes(const struct pool *pool, Wafer__Label__Level level)
{
    return !pool->classes || pool->classes & 1u << level;
}

/* ---- why not ---- */

int64_t schedule_keeps_place_us(const struct job *job)
{
    return job->state.attempt ? later_us(job_waiting_since_us(job), PLACE_KEPT_US) : INT64_MIN;
}

const struct reason *schedule_bar(const struct core *core, const struct job *job,
                                  const struct pool *pool)
{
    const struct pending pending = { core, job, pool, schedule_supply_known(core, job) };

    return reason_first_obstacle(&pending, false);
}

/* As many elements run as may, or are about to. */
bool array_is_full(const struct core *core, const struct job *job)
{
    const struct job_terms *terms = &job->spec->terms;

    return job->array && terms->array_parallel &&
           job->array->running + job->array->waiting - job->admitted + advance_places(core, job) >=
               terms->array_parallel;
}

void schedule_start(struct core *core, struct job *job, struct system *const *systems,
                    uint32_t count)
{
    if (schedule_is_put_off(core, job))
        claim_lay(core, job, systems, count);
    else
        attempt_grant(core, job, systems, count);
}

uint64_t job_order(const struct job *job)
{
    return (uint64_t)priority_of(job) << 54 | job->state.id;
}

bool job_comes_before(const struct job *a, const struct job *b)
{
    return job_order(a) < job_order(b);
}

struct job *schedule_head(struct pool *pool)
{
    const struct core *core = pool->core;
    bool may_pass = scheduler_rules(pool->scheduler)->backfill != SCHEDULE_BACKFILL_NONE;

    schedule_look_widest(core, pool);
    struct schedule_entry *first =
        scheduler_first_open(pool->scheduler, may_pass ? pool->widest.expected : UINT32_MAX,
                             pool->is_reserved ? places_now(core, pool) : NULL);

    /* Where systems are in groups there may be enough, and yet no place. While one has only just
     * failed nobody looks so closely. */
    bool looks = may_pass && (pool->grouped || pool->counted || fabric_matters(pool)) &&
                 pool->widest.expected == pool->widest.healthy;
    for (int i = 0; looks && first && i < GROUPED_ASKED; i++) {
        if (schedule_has_place(core, pool, job_of(first), first->systems, GROUPS_HEALTHY))
            break;
        first = scheduler_after(pool->scheduler, first);
    }
    return first ? job_of(first) : NULL;
}

/* ---- who waits ---- */

/* What the scheduler is told of it, but for its systems. */
static void set_demand(const struct core *core, struct job *job)
{
    const struct job_terms *terms = &job->spec->terms;

    job->entry.one_group = terms->one_group;
    job->entry.node_systems = fabric_node_systems(job_sized(job)->message, job_systems_wanted(job));
    capacity_set_demand(core, job);

    const Wafer__OutcomeState *last = job->spec->message->program ? job->state.outcome : NULL;
    const struct system *system =
        last && last->n_systems ? core_system(core, last->systems[0]) : NULL;
    bool is_good = system && system->host && !health_avoids(core, job, system) &&
                   !health_suspects(core, job, system);
    job->entry.preferred = is_good ? (system->host->index + 1) & 0x7fff : 0;
}

/* By id: nearly always the last, or beside `near`, as elements of an array follow each other. */
static void park(struct list *parked, struct list *near, struct job *job)
{
    struct list *place = parked->previous;

    if (place != parked && parked_job(place)->state.id > job->state.id) {
        for (place = near; place != parked && parked_job(place)->state.id > job->state.id;)
            place = place->previous;
        while (parked_job(place->next)->state.id < job->state.id) /* the last's is not */
            place = place->next;
    }
    list_insert_after(place, &job->parked_link);
}

/* Whatever list it is in. */
static void leave_parked(struct pool *pool, struct job *job)
{
    if (pool->shelved == &job->parked_link)
        pool->shelved = pool->shelved->previous;
    quotas_unpark(job);
}

/* Since when the job has been gaining queue age. */
static int64_t eligible_us(const struct job *job)
{
    const Wafer__UsedState *used = job->state.used;
    int64_t since_us = used && used->has_eligible_us ? used->eligible_us : job->state.submitted_us;

    return since_us > job->spec->terms.begin_us ? since_us : job->spec->terms.begin_us;
}

static struct score_basis basis_of(const struct core *core, const struct pool *pool)
{
    return (struct score_basis){ core->score, core->now_us, (uint32_t)pool->systems };
}

/* A record that changes any of this takes the job out of the queue first. */
static struct score_job describe_entry(void *, const struct schedule_entry *entry)
{
    const struct job *job = CONTAINER_OF(entry, const struct job, entry);

    return (struct score_job){
        .account = (uintptr_t)job->account,
        .share = job->account ? job->account->share : SCORE_ONE,
        .eligible_us = eligible_us(job),
        .latest_us = job_too_late_us(job),
        .systems = job_systems_wanted(job),
    };
}

int64_t schedule_score(const struct core *core, const struct job *job,
                       int64_t ret_factors[static SCORE_TERMS])
{
    const struct score_basis basis = basis_of(core, job_pool(core, job));
    const struct score_job scored = describe_entry(NULL, &job->entry);

    return score_of(&basis, &scored, ret_factors);
}

/* All anew, when they are old enough. */
static void rescore(struct core *core)
{
    if (core->scored_us != INT64_MIN && core->now_us < core->scored_us + core->score.recompute_us)
        return;
    core->scored_us = core->now_us;
    for (size_t i = 0; i < core->pool_count; i++) {
        struct pool *pool = &core->pools[i];
        if (scheduler_rules(pool->scheduler)->order != SCHEDULE_ORDER_POLICY)
            continue;
        accounts_compute_shares(core, pool->name);
        scheduler_score(pool->scheduler,
                        &(struct scheduler_scoring){ basis_of(core, pool), describe_entry, NULL });
    }
}

/* What the scheduler plans with: a job that has no time left still takes its turn, and some time,
 * or it would have no place in a plan. */
static int64_t planned_limit_us(const struct core *core, const struct job *job)
{
    int64_t left_us = job_has_systems(job) ? job_limit_left_us(job) : reserved_needed_us(core, job);

    return left_us > 0 ? left_us : 1;
}

static void take_from_queue(struct core *core, struct pool *pool, struct job *job)
{
    if (job->admitted && job->array) {
        job->array->waiting--;
        schedule_array_opened(core, job->array);
    }
    quotas_withdraw(core, job);
    if (job->lends)
        quotas_opened(core, job);
    job->lends = false;
    if (job->entry.chunk)
        scheduler_withdraw(pool->scheduler, &job->entry);
    else
        leave_parked(pool, job);
    named_forget(core, job);
}

/* It waits with the scheduler, or systems are kept for it. */
static void admit(struct job *job)
{
    job->lends = false;
    quotas_admit(job);
    if (job->array)
        job->array->waiting++;
}

/* Also of who does not wait with the scheduler: what would its place be? */
static void set_terms(struct core *core, const struct pool *pool, struct job *job)
{
    int64_t factors[SCORE_TERMS];

    job->entry.number = job->state.id;
    job->entry.bucket = (uint16_t)priority_of(job);
    job->entry.submitted_us = eligible_us(job);
    job->entry.limit_us = planned_limit_us(core, job);
    job->entry.reservation = reserved_number(core, job);
    job->entry.makes_way = job_used(&job->state)->is_replica;
    job->entry.replaces = job_used(&job->state)->is_replacement && !job->state.epoch;
    if (scheduler_rules(pool->scheduler)->order == SCHEDULE_ORDER_POLICY)
        job->entry.score = schedule_score(core, job, factors);
}

/* How the entry's systems may lie on the hosts of a fabric. */
static void set_hosts(const struct pool *pool, struct job *job)
{
    job->entry.node_systems = fabric_node_systems(job_sized(job)->message, job->entry.systems);
    job->entry.one_host = fabric_fits_one_host(pool, job, job->entry.systems);
}

/* Is it to be barred, as of now? Its entry is filled in. Windows also decide what it avoids, and
 * whether one host can hold it, so it is reviewed when they may say something else. */
static bool is_shut_out(const struct core *core, struct pool *pool, const struct job *job)
{
    int64_t turn_us = INT64_MAX;
    bool is_barred = pool->is_reserved && !job->has_claim &&
                     (quotas_limit(job) || job->is_choosy || fabric_follows_windows(pool, job)) &&
                     reserved_bars(core, job, &turn_us);

    if (turn_us < pool->turn_us)
        pool->turn_us = turn_us;
    return is_barred && quotas_limit(job);
}

static bool is_stranded(const struct core *core, const struct pool *pool, const struct job *job)
{
    if (pool->stopped || !pool->widest.expected)
        return quotas_limit(job); /* nothing starts in this pool, but a quota spans pools */
    /* While a system has only just failed, a script waits for it in the queue. */
    bool lacks_nodes = job->entry.node_systems > 1 && fabric_matters(pool) &&
                       pool->widest.expected == pool->widest.healthy &&
                       !schedule_has_place(core, pool, job, job->entry.systems, GROUPS_HEALTHY);
    return (job->entry.systems > pool->widest.expected || lacks_nodes) &&
           schedule_shrinks_us(core, job) == INT64_MAX;
}

bool schedule_is_stranded(const struct core *core, const struct job *job)
{
    struct pool *pool = job_pool(core, job);

    schedule_look_widest(core, pool);
    return is_stranded(core, pool, job);
}

void schedule_describe(struct core *core, struct job *job)
{
    const struct supply supply = schedule_supply_known(core, job);

    set_demand(core, job);
    set_terms(core, job_pool(core, job), job);
    job->entry.systems = schedule_wants(core, job, &supply);
    set_hosts(job_pool(core, job), job);
}

static void expect_backoff_end(const struct core *core, struct pool *pool, const struct job *job)
{
    if (job_not_before_us(core, job) > core->now_us && job->state.not_before_us < pool->unpark_us)
        pool->unpark_us = job->state.not_before_us;
}

/* Give the job to the scheduler, or put it in the wait list of whatever blocks it. */
static void place(struct core *core, struct pool *pool, struct job *job)
{
    const struct supply supply = schedule_supply_known(core, job);

    set_demand(core, job);
    set_terms(core, pool, job);
    named_choose(core, job);
    const struct reason *obstacle = schedule_bar(core, job, pool);
    if (!job->has_claim) /* which is for as many as it was laid for */
        job->entry.systems = schedule_wants(core, job, &supply);
    set_hosts(pool, job);
    job->is_barred = is_shut_out(core, pool, job);
    schedule_look_widest(core, pool);
    struct quota *quota = obstacle ? NULL : quotas_obstacle(job);
    if (job->has_claim) { /* until the next pass takes it, whatever keeps the job by now */
        list_push_tail(&pool->dormant, &job->parked_link);
        admit(job); /* as before it was laid: the systems are as good as its own */
    } else if (obstacle && obstacle->wait_list == WAIT_ARRAY) {
        park(&job->array->parked, job->array->parked.previous, job);
    } else if (obstacle && obstacle->wait_list == WAIT_DORMANT) {
        list_push_tail(&pool->dormant, &job->parked_link);
    } else if (obstacle) {
        park(&pool->parked, pool->shelved, job);
        pool->shelved = &job->parked_link;
        expect_backoff_end(core, pool, job);
    } else if (is_stranded(core, pool, job)) {
        list_push_tail(&pool->stranded, &job->parked_link);
        if (pool->widest.expected != pool->reviewed.expected ||
            pool->stopped != pool->reviewed_stopped)
            pool->review_wanted = true; /* either may change back before the next pass */
    } else if (quota) {
        quota_park(quota, job);
    } else {
        scheduler_wait(pool->scheduler, &job->entry);
        admit(job);
    }
    waiters_note(core, job);
}

/* The jobs behind it that its quotas have no room for any more wait with the scheduler no longer.
 */
static void put_off_others(struct core *core, const struct job *job)
{
    struct list put_off;

    list_init(&put_off);
    for (struct job *other; (other = quotas_excess(job));) {
        take_from_queue(core, job_pool(core, other), other);
        list_push_tail(&put_off, &other->parked_link);
    }
    list_foreach_safe (&put_off, link) {
        struct job *other = parked_job(link);
        list_remove(link);
        place(core, job_pool(core, other), other);
        if (other->admitted)
            put_off_others(core, other);
    }
}

void schedule_admit(struct core *core, struct job *job)
{
    if (job->entry.chunk)
        return;
    leave_parked(job_pool(core, job), job);
    job->is_barred = false;
    scheduler_wait(job_pool(core, job)->scheduler, &job->entry);
    admit(job);
    put_off_others(core, job);
}

static void place_in_queue(struct core *core, struct pool *pool, struct job *job)
{
    place(core, pool, job);
    if (job->has_claim)
        quotas_opened(core, job); /* settled later: the scheduler may be walking its queue */
    else if (job->admitted)
        put_off_others(core, job);
}

void schedule_add(struct core *core, struct job *job)
{
    struct pool *pool = job_pool(core, job);

    if (!pool)
        return; /* the site no longer has its queue; schedule_explain() says so */
    place_in_queue(core, pool, job);
    pool->queued++;
}

void schedule_imagine(struct core *core, struct job *job)
{
    struct pool *pool = job_pool(core, job);
    struct second_place *second = waiters_place_of(core, job->state.id);

    if (second && job_pool(core, &second->copy) == pool) { /* the job must not wait behind itself */
        second_place_set_queued(core, &second->copy, false);
        core->pass_wanted = true;
    }
    place(core, pool, job);
    pool->queued++;
}

void schedule_remove(struct core *core, struct job *job)
{
    struct pool *pool = job_pool(core, job);

    if (!pool)
        return;
    take_from_queue(core, pool, job);
    pool->queued--;
}

bool schedule_is_current(const struct core *core, const struct job *job)
{
    const struct supply supply = schedule_supply_known(core, job);

    return capacity_demand_is_current(core, job) && named_is_chosen(core, job) &&
           !schedule_bar(core, job, job_pool(core, job)) &&
           schedule_wants(core, job, &supply) == job->entry.systems &&
           reserved_number(core, job) == job->entry.reservation &&
           planned_limit_us(core, job) == job->entry.limit_us &&
           fabric_fits_one_host(job_pool(core, job), job, job->entry.systems) == job->entry.one_host;
}

/* Whether a queued job would be queued again unchanged, and so keeps its reservation. */
static bool keeps_place(struct core *core, struct pool *pool, struct job *job)
{
    schedule_look_widest(core, pool);
    if (!schedule_is_current(core, job) || is_stranded(core, pool, job))
        return false;
    quotas_bar(core, job, is_shut_out(core, pool, job));
    return true;
}

void schedule_review(struct core *core, struct job *job)
{
    if (job->is_second_place) { /* waiters_review() decides whether it enters the queue again */
        second_place_set_queued(core, job, false);
        return;
    }
    if (job->state.state != WAFER__JOB__STATE__PENDING ||
        (job->entry.chunk && keeps_place(core, job_pool(core, job), job)))
        return;
    schedule_remove(core, job);
    schedule_add(core, job);
}

void schedule_array_opened(struct core *core, struct array *array)
{
    if (!list_is_empty(&array->parked) && list_is_empty(&array->open_link))
        list_push_tail(&core->open_arrays, &array->open_link);
}

/* ---- who runs ---- */

/* When the systems of the job are free again at the latest, as far as is known; and if it is not,
 * its start is no reason to plan anew. */
static int64_t expected_end_us(const struct job *job)
{
    bool counts = job->state.has_started_us && job->entry.limit_us < INT64_MAX;
    int64_t began_us = counts ? job->state.started_us : job->state.granted_us;

    if (job->state.state == WAFER__JOB__STATE__STOPPING && job->state.stop)
        return job->state.stop->deadline_us;
    int64_t end_us = later_us(began_us, entry_span_us(&job->entry));
    return end_us < job->spec->terms.deadline_us ? end_us : job->spec->terms.deadline_us;
}

/* Of the pool that its systems are in; it may wait for another one next. NULL: the site no longer
 * has it. */
static struct scheduler *scheduler_of(const struct core *core, const struct job *job)
{
    const struct pool *pool = core_system(core, job->state.systems[0])->pool;

    return pool ? pool->scheduler : NULL;
}

void schedule_run(struct core *core, struct job *job)
{
    struct scheduler *scheduler = scheduler_of(core, job);

    job->entry.systems = (uint32_t)job->state.n_systems;
    set_demand(core, job);
    job->entry.limit_us = planned_limit_us(core, job);
    if (scheduler)
        scheduler_run(scheduler, &job->entry, job_host(core, job)->index, expected_end_us(job));
}

void schedule_done(struct core *core, struct job *job)
{
    if (job->entry.is_running)
        scheduler_done(scheduler_of(core, job), &job->entry);
}

void schedule_ended(struct core *core)
{
    for (size_t i = 0; i < core->pool_count; i++)
        scheduler_ended(core->pools[i].scheduler);
}

/* ---- the pass ---- */

/* A fraction that the pass has placed on `planned` must not prolong the use of another host of a
 * fabric, which a job ahead of it may be waiting for. */
static bool may_join_instead(const struct pool *pool, const struct job *job,
                             const struct system *used, const struct system *planned)
{
    return used->agent == planned->agent || !fabric_matters(pool) ||
           scheduler_first(pool->scheduler) == &job->entry ||
           later_us(pool->core->now_us, entry_span_us(&job->entry)) <= used->job->entry.end_us;
}

static void on_grant(void *userdata, struct schedule_entry *entry, size_t domain)
{
    struct core *core = userdata;
    struct job *job = job_of(entry);
    struct system *systems[LIMIT_SYSTEMS];

    if (job->is_second_place) {
        second_place_on_turn(core, job, core->hosts[domain]);
        return;
    }
    if (!quotas_have_room(core, job)) {
        /* Its turn has come early, and a borrower still uses its share of a quota. */
        schedule_remove(core, job);
        schedule_add(core, job);
        job->lends = true;
        scheduler_refill(job_pool(core, job)->scheduler);
        core->pass_wanted = true;
        return;
    }
    struct pool *pool = job_pool(core, job);
    struct system *used = pool->shared ? sharing_find(core, job, core->hosts[domain]) : NULL;
    schedule_pick(core, job, core->hosts[domain], systems);
    if (used && may_join_instead(pool, job, used, systems[0]))
        attempt_grant(core, job, &used, 1); /* the free GPU stays free, for the next pass */
    else
        schedule_start(core, job, systems, entry->systems);
}

static bool has_equal_systems(const struct pool *pool)
{
    bool has_exclusive_hosts = pool->counted && pool->core->exclusive_jobs;

    return !pool->grouped && !pool->is_reserved && !has_exclusive_hosts && !fabric_matters(pool);
}

/* A restart may shrink, or avoid systems. */
static bool takes_any_systems(const struct job *job)
{
    return !job->state.epoch && !job->is_choosy && !entry_needs_host(&job->entry);
}

bool schedule_needs_only_count(const struct pool *pool, const struct job *job)
{
    return takes_any_systems(job) && has_equal_systems(pool);
}

/* Place the pool's jobs again after a change of its systems or rules. If only the health of its
 * systems has changed, skip the queued jobs for which enough still work. */
static void review_all(struct core *core, struct pool *pool)
{
    size_t count = 0;

    schedule_look_widest(core, pool);
    bool has_new_rules = pool->review_wanted || pool->reviewed_stopped != pool->stopped ||
                         pool->turn_us <= core->now_us;
    bool has_new_size = pool->reviewed.known != pool->widest.known || pool->reviewed_systems != pool->systems;
    bool has_new_health = pool->has_missed_system || pool->reviewed.healthy != pool->widest.healthy ||
                          pool->reviewed.expected != pool->widest.expected;
    if (!has_new_rules && !has_new_size && !has_new_health)
        return;
    bool may_skip = !has_new_rules && !has_new_size && has_equal_systems(pool);
    uint32_t enough = may_skip ? pool->widest.healthy : 0;

    pool->review_wanted = pool->has_missed_system = false;
    fallback_wake(core, pool->resting_systems > enough ? pool : NULL);
    pool->unpark_us = INT64_MIN;
    pool->reviewed = pool->widest;
    pool->reviewed_stopped = pool->stopped;
    pool->reviewed_systems = pool->systems;
    pool->turn_us = INT64_MAX;
    reserved_count(core, pool);
    owned(free) struct job **waiting = memory_new((pool->queued + 1) * sizeof(struct job *));
    for (struct schedule_entry *entry = scheduler_first(pool->scheduler); entry;
         entry = scheduler_after(pool->scheduler, entry)) {
        bool is_unaffected = entry->systems <= enough && takes_any_systems(job_of(entry));
        if (!is_unaffected && !job_of(entry)->is_second_place)
            waiting[count++] = job_of(entry);
    }
    list_foreach (&pool->stranded, link)
        waiting[count++] = parked_job(link);
    for (size_t i = 0; i < count; i++) {
        struct job *job = waiting[i];
        if (job->entry.chunk ? keeps_place(core, pool, job)
                             : is_stranded(core, pool, job) && schedule_is_current(core, job))
            continue;
        take_from_queue(core, pool, job);
        place_in_queue(core, pool, job);
    }
    quotas_reopen(core); /* windows may bar those no longer that are parked there */
}

/* Jobs with one spec can have different labels, unless they were submitted together. */
static bool has_same_data(const struct job *a, const struct job *b)
{
    return (!a->state.data && !b->state.data) || (a->array && a->array == b->array);
}

static bool is_as_submitted(const struct job *job)
{
    return !job->state.epoch && !job->state.has_systems_count &&
           !job_used(&job->state)->fallback_systems;
}

bool schedule_are_alike(const struct job *a, const struct job *b)
{
    return a->spec == b->spec && a->account == b->account && has_same_data(a, b) &&
           is_as_submitted(a) && is_as_submitted(b) &&
           job_used(&a->state)->moves == job_used(&b->state)->moves;
}

/* Queue the parked jobs whose obstacle has ended. This takes time in proportion to their number, so
 * it runs only after a change to the pool or the end of a back-off. One check covers consecutive
 * jobs that are alike. */
static void unpark(struct core *core, struct pool *pool)
{
    const struct job *kept = NULL;

    if (core->now_us < pool->unpark_us)
        return;
    pool->unpark_us = INT64_MAX;
    list_foreach_safe (&pool->parked, link) {
        struct job *job = parked_job(link);
        if (kept && schedule_are_alike(kept, job))
            continue;
        capacity_set_demand(core, job);
        named_choose(core, job);
        const struct reason *obstacle = schedule_bar(core, job, pool);
        kept = obstacle && obstacle->is_shared ? job : NULL;
        expect_backoff_end(core, pool, job);
        if (obstacle && obstacle->wait_list == WAIT_PARKED)
            continue;
        leave_parked(pool, job);
        place_in_queue(core, pool, job);
    }
}

/* As many elements as may run at once wait with the scheduler; those behind follow as there is
 * room.
 */
static void fill_array(struct core *core, struct array *array)
{
    list_foreach_safe (&array->parked, link) {
        struct job *job = parked_job(link);
        struct pool *pool = job_pool(core, job);
        if (array_is_full(core, job))
            return;
        if (array_limit_pauses(job))
            continue;
        list_remove(link);
        place_in_queue(core, pool, job);
    }
}

/* As many wait with the scheduler as there is room for. */
static void fill_quota(struct core *core, struct quota *quota)
{
    int64_t narrowest = INT64_MAX; /* of all, if all stay */
    bool all_stay = true;

    quota_settle(core, quota);
    list_foreach_safe (&quota->parked, link) {
        struct job *job = parked_job(link);
        if (quota_is_full(quota, job))
            return;
        job->is_barred = is_shut_out(core, job_pool(core, job), job);
        /* A lower limit gives an exclusive script fewer GPUs. */
        bool has_shrunk = program_whole_nodes(job_sized(job)->message) &&
                          schedule_systems_for(core, job) < job->entry.systems;
        if (quotas_obstacle(job) == quota && !has_shrunk) {
            if (quota_need(quota, job) < narrowest)
                narrowest = quota_need(quota, job);
            continue;
        }
        quotas_unpark(job);
        place_in_queue(core, job_pool(core, job), job);
        all_stay = false; /* and those that it puts off may come here */
    }
    if (all_stay)
        quota->narrowest = narrowest;
}

/* Who is put off for another may leave room in an array or a quota in turn. */
static void fill(struct core *core)
{
    for (;;) {
        if (!list_is_empty(&core->open_arrays)) {
            struct array *array = CONTAINER_OF(core->open_arrays.next, struct array, open_link);
            list_remove(&array->open_link);
            fill_array(core, array);
        } else if (!list_is_empty(&core->open_quotas)) {
            struct quota *quota = CONTAINER_OF(core->open_quotas.next, struct quota, open_link);
            list_remove(&quota->open_link);
            fill_quota(core, quota);
        } else {
            return;
        }
    }
}

void schedule_pass(struct core *core)
{
    quotas_follow_hosts(core);
    rescore(core);
    for (size_t i = 0; i < core->pool_count; i++) {
        if (core->pools[i].is_laned != places_need_lanes(&core->pools[i]))
            places_change(&core->pools[i]);
        fabric_review(&core->pools[i]);
        review_all(core, &core->pools[i]);
        unpark(core, &core->pools[i]);
    }
    waiters_return_woken(core);
    meters_read(core);
    meters_enforce(core);
    fill(core);
    waiters_review(core);
    uint64_t planned_sequence = UINT64_MAX;
    for (size_t i = 0; i < core->pool_count; i++) {
        struct pool *pool = &core->pools[i];
        if (planned_sequence != core->sequence && (i == 0 || scheduler_count(pool->scheduler))) {
            turns_plan(core);
            planned_sequence = core->sequence;
        }
        spares_keep(core, pool);
        claims_start(core, pool);
        sharing_start(core, pool);
        spares_use(core, pool, false);
        while (overtake_one(core, pool, false))
            fill(core);
        if (!pool->stopped)
            scheduler_pass(pool->scheduler, core->now_us, on_grant, core);
        waiters_start(core);
        sharing_start(core, pool);
        spares_use(core, pool, true);
        while (overtake_one(core, pool, true))
            fill(core);
        waiters_withdraw_first(core, pool);
    }
    waiters_return_fresh(core);
}

/* Who waits may come before others by then, though nothing else happens. */
static int64_t reorder_us(const struct core *core, const struct pool *pool)
{
    enum schedule_order order = scheduler_rules(pool->scheduler)->order;
    bool ages = order == SCHEDULE_ORDER_POLICY || order == SCHEDULE_ORDER_WFP;

    /* In a replay nothing is scored here. */
    return ages && core->scored_us != INT64_MIN && scheduler_count(pool->scheduler) > 1
               ? later_us(core->scored_us, core->score.recompute_us)
               : INT64_MAX;
}

/* Where no pass goes, nothing is due. */
int64_t schedule_next(const struct core *core)
{
    int64_t next_us =
        core->journal_full ? INT64_MAX : min_i64(meters_next(core), waiters_next_us(core));

    for (size_t i = 0; i < core->pool_count && !core->journal_full; i++) {
        const struct pool *pool = &core->pools[i];
        int64_t due_us = min_i64(scheduler_next(pool->scheduler), overtaking_next_us(pool));
        if (pool->turn_us < due_us)
            due_us = pool->turn_us;
        if (reorder_us(core, pool) < due_us)
            due_us = reorder_us(core, pool);
        if (!pool->stopped && due_us < next_us)
            next_us = due_us;
    }
    return next_us;
}
