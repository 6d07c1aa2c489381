/* The invariants of the design, asserted over every object. For tests, after each step. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "core/check.h"
#include "core/cluster/health.h"
#include "core/job/deliveries.h"
#include "core/job/dependencies.h"
#include "core/attempt/late.h"
#include "core/checkpoint/origins.h"
#include "core/attempt/storing.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"
#include "core/usage/accounts.h"
#include "model/given_up.h"

static bool is_step_of_origin(const Wafer__JobState *state)
{
    for (size_t i = 0; i < state->n_older_origins; i++)
        if (state->committed_step == checkpoint_resume_step(state->older_origins[i]))
            return true;
    return state->origin && state->committed_step == checkpoint_resume_step(state->origin);
}

/* The same twice: the record of the first's deletion cannot be read, and it is deleted again. */
static bool repeats_deleted(const struct list *link)
{
    const Wafer__CheckpointState *held = &CONTAINER_OF(link, struct checkpoint, link)->state;
    const Wafer__CheckpointState *before =
        &CONTAINER_OF(link->previous, struct checkpoint, link)->state;

    return before->state == WAFER__CHECKPOINT__STATE__DELETING && before->step == held->step &&
           before->fence->epoch == held->fence->epoch;
}

static void check_job(const struct core *core, const struct job *job)
{
    const Wafer__JobState *state = &job->state;
    unsigned unsettled = 0;
    uint64_t step = 0, epoch = 0, highest = 0;

    assert(state->id < core->next_job);
    /* I14, I15: all parts or none, and each knows its one owner. */
    assert(job_has_systems(job) == (state->n_systems > 0));
    for (size_t i = 0; i < state->n_systems; i++) {
        const struct system *system = core_system(core, state->systems[i]);
        bool is_listed = false;
        system_foreach_job (system, holder)
            is_listed |= holder == job;
        assert(is_listed == job_holds_systems(job));
        assert((system->storing == job) == job_is_storing(job));
    }
    /* I3: an attempt has a grant of its own. */
    assert(state->attempt <= state->epoch);
    assert((!list_is_empty(&job->parked_link) || job->entry.chunk) ==
           ((state->state == WAFER__JOB__STATE__PENDING && job_pool(core, job)) ||
            job_has_systems(job)));
    assert(list_is_empty(&job->parked_link) || !job->entry.chunk);
    assert(!job->entry.chunk || job->entry.limit_us > 0);
    assert(!job->entry.is_running || job_holds_systems(job) || job->has_claim);
    assert(!job_has_systems(job) || !(dependency_open(job) || dependency_unmet(job)));
    list_foreach (&job->checkpoints, link) {
        const struct checkpoint *checkpoint = CONTAINER_OF(link, struct checkpoint, link);
        const Wafer__CheckpointState *held = &checkpoint->state;
        assert(checkpoint->job == job && held->job == state->id);
        assert(held->step > step || (held->step == step && held->fence->epoch > epoch) ||
               link == job->checkpoints.next || repeats_deleted(link));
        assert(held->fence->epoch <= state->epoch || job->unsure);
        step = held->step;
        epoch = held->fence->epoch;
        unsettled += !checkpoint_is_settled(held);
        /* I9: what is committed names its manifest and all its shards. */
        if (held->state == WAFER__CHECKPOINT__STATE__COMMITTED ||
            held->state == WAFER__CHECKPOINT__STATE__VERIFIED) {
            assert(held->has_manifest_digest && held->manifest_digest.len == 32);
            assert(held->n_shards > 0);
            highest = step;
        }
        /* Only the epoch that holds systems may be writing. */
        if (held->state == WAFER__CHECKPOINT__STATE__WRITING)
            assert((held->fence->epoch == state->epoch &&
                    (job_has_systems(job) || late_is_open(job))) ||
                   job->unsure);
    }
    assert(unsettled == job_progress(job)->unsettled);
    /* I7: the committed step stands on something that was committed here, or where it began. */
    assert(job_state_is_terminal(state->state) || job->unsure || state->committed_step <= highest ||
           (!state->weights_only && is_step_of_origin(state)));
    /* I8: what it resumes from is its own and was verified, or is its origin. */
    if (state->state == WAFER__JOB__STATE__STARTING && state->has_resume_checkpoint &&
        !job->unsure) {
        const struct checkpoint *from = core_checkpoint(core, state->resume_checkpoint);
        assert(from && from->job == job
                   ? from->job == job && (from->state.state == WAFER__CHECKPOINT__STATE__VERIFIED ||
                                          from->state.state == WAFER__CHECKPOINT__STATE__CORRUPT)
                   : origin_numbered(job, state->resume_checkpoint) != NULL);
        /* I12: nor was it saved when its training had gone wrong, unless a person named it. */
        assert(!from || from->job != job || !given_up(state, &from->state));
    }
    assert(!job_state_is_terminal(state->state) || job_progress(job)->unsettled);
    assert(!state->divergence || state->divergence->n_rollbacks <= LIMIT_ROLLBACKS); /* I22 */
}

/* What is kept for a job works, and whoever still has it is being stopped. */
static void check_claim(const struct claim *claim)
{
    assert(claim->job->has_claim);
    assert(claim->job->state.state == WAFER__JOB__STATE__PENDING);
    for (uint32_t i = 0; i < claim->count; i++) {
        const struct system *system = claim->systems[i];
        assert(system->claim == claim && system->host == claim->host);
        assert(system_is_healthy(system));
        system_foreach_job (system, job)
            assert(job->state.state == WAFER__JOB__STATE__STOPPING);
    }
}

/* What a pass counts on: also that the lowest numbers come first, so that the same systems are
 * granted whether or not the state came from a snapshot. */
static void check_supply(const struct core *core, const struct host *host)
{
    uint32_t last = 0;

    list_foreach (&host->systems, link) {
        const struct system *system = CONTAINER_OF(link, struct system, host_link);
        assert(system->state.number > last);
        last = system->state.number;
    }
    for (size_t i = 0; i < core->pool_count; i++) {
        struct supply supply = { .known = 0 };
        list_foreach (&host->systems, link) {
            const struct system *system = CONTAINER_OF(link, struct system, host_link);
            bool healthy = system_is_healthy(system);
            if (system->pool != &core->pools[i])
                continue;
            supply.known++;
            supply.healthy += healthy;
            supply.expected += schedule_is_expected(system);
            supply.free += healthy && !system->job && !system->claim && !system->is_spare;
            assert(!system->is_spare || (healthy && !system->job && !system->claim));
        }
        assert(supply.known == host->supply[i].known);
        assert(supply.healthy == host->supply[i].healthy);
        assert(supply.free == host->supply[i].free);
        assert(supply.expected == host->supply[i].expected);
    }
}

static void add_running(void *userdata, const struct job *job, uint32_t systems, int64_t until_us)
{
    if (job_has_systems(job)) /* else it has only a claim */
        group_add_use(userdata, job, systems);
}

/* I13, of what the systems of a group share. While a journal is replayed a host may have other
 * groups than when its jobs began: they end in the next records. */
static void check_groups(const struct host *host)
{
    for (size_t i = 0; host->link && i < host->groups->count; i++) {
        int64_t shared[LANE_SHARED], used[LANE_SHARED] = { 0 };
        group_shared(&host->groups[i], shared);
        group_each(&host->groups[i], add_running, used);
        for (int what = 0; what < LANE_SHARED; what++)
            assert(used[what] <= shared[what]);
    }
}

/* What it counts is what its jobs are; and who waits with the scheduler may start. */
static void check_quota(struct job *const *jobs, size_t job_count, const struct quota *quota)
{
    const struct limit *limit = quota->limit;
    int64_t running = 0, used = 0, admitted = 0, barred = 0, stopping = 0;
    bool may_overbook = false;

    for (size_t i = 0; i < job_count; i++) {
        const struct job *job = jobs[i];
        Wafer__Job__State state = job->state.state;
        if (!quota_counts(quota, job))
            continue;
        if (!limit_delays(limit) && (state == WAFER__JOB__STATE__PENDING || state == WAFER__JOB__STATE__HELD))
            used += quota_need_with(quota, job, demand_systems_in(job, job_queue(job)));
        bool is_first = job_holds_systems(job) && limit->measure != MEASURE_WAITING;
        bool all_stop = state == WAFER__JOB__STATE__STOPPING;
        running += is_first;
        for (size_t j = 0; limit_counts_devices(limit) && job->state.n_systems == 1 && j < job_count; j++) {
            const struct job *other = jobs[j];
            if (job_held_count(other) != 1 || other->state.systems[0] != job->state.systems[0] ||
                !quota_counts(quota, other))
                continue;
            is_first &= j >= i; /* a shared GPU counts once */
            all_stop &= other->state.state == WAFER__JOB__STATE__STOPPING;
        }
        int64_t held = is_first ? quota_need_with(quota, job, (uint32_t)job->state.n_systems) : 0;
        used += held;
        stopping += all_stop ? held : 0;
        may_overbook |= job->admitted && (job->lends || job->has_claim);
        if (limit_delays(limit) && job->admitted)
            *(job->is_barred ? &barred : &admitted) += quota_need(quota, job);
        assert(job->admitted == (job->entry.chunk || job->has_claim));
    }
    list_foreach (&quota->parked, link) {
        const struct job *job = CONTAINER_OF(link, struct job, parked_link);
        assert(quota_counts(quota, job) && quota_need(quota, job) >= quota->narrowest);
        assert(link->next == &quota->parked ||
               job_comes_before(job, CONTAINER_OF(link->next, struct job, parked_link)));
    }
    list_foreach (&quota->waiting, link)
        assert(link->next == &quota->waiting ||
               job_comes_before(CONTAINER_OF(link, struct quota_seat, link)->job,
                                CONTAINER_OF(link->next, struct quota_seat, link)->job));
    assert(running == quota->running && stopping == quota->stopping);
    assert(used == quota->used && admitted == quota->admitted && barred == quota->barred);
    assert(!admitted || may_overbook || used + admitted <= quota_capacity(quota) ||
           !list_is_empty(&quota->open_link));
    assert(list_is_empty(&quota->waiting) || !quota->meter.is_spent || !list_is_empty(&quota->open_link));
}

static void check_owner(struct job *const *jobs, size_t job_count, const struct quota_owner *owner)
{
    for (const struct quota *quota = owner->quotas; quota; quota = quota->next)
        check_quota(jobs, job_count, quota);
    list_foreach (&owner->accounts, link) {
        const struct account *account = CONTAINER_OF(link, struct owner_link, link)->account;
        for (size_t at = 0; at < account->class_count && owner->kind == QUOTA_USER; at++) {
            const struct quota_class *class = &account->classes[at];
            uint64_t pending = 0, running = 0;
            for (size_t i = 0; i < job_count; i++) {
                Wafer__Job__State state = jobs[i]->state.state;
                if (job_quotas(jobs[i]) != class)
                    continue;
                pending += state == WAFER__JOB__STATE__PENDING || state == WAFER__JOB__STATE__HELD;
                running += job_holds_systems(jobs[i]);
            }
            assert(pending == class->pending && running == class->running);
        }
    }
}

static void check_array(const struct array *array)
{
    unsigned running = 0, waiting = 0;

    list_foreach (&array->elements, link) {
        const struct job *element = CONTAINER_OF(link, struct job, array_link);
        running += job_holds_systems(element);
        waiting += element->admitted;
    }
    assert(running == array->running && waiting == array->waiting);
}

/* Parked jobs are rechecked only on events, so a missed event would leave one waiting for ever. */
static void check_obstacles(const struct pool *pool)
{
    const struct core *core = pool->core;
    const struct timer *timer = timers_first(&core->timers);

    if (core->pass_wanted || core->journal_full || (timer && timer->due_us <= core->now_us))
        return;
    list_foreach (&pool->parked, link) {
        const struct job *job = CONTAINER_OF(link, struct job, parked_link);
        assert(pool->unpark_us <= core->now_us || !schedule_is_ready(core, job));
    }
}

static void check_parked(const struct pool *pool)
{
    check_obstacles(pool);
    list_foreach (&pool->parked, link)
        assert(link->next == &pool->parked ||
               CONTAINER_OF(link, struct job, parked_link)->state.id <
                   CONTAINER_OF(link->next, struct job, parked_link)->state.id);
}

/* I5: nobody waits who could start. */
static void check_idle(const struct core *core)
{
    if (core->pass_wanted || core->journal_full || schedule_next(core) <= core->now_us)
        return; /* a pass comes, or none may */
    for (size_t i = 0; i < core->pool_count; i++)
        assert(core->pools[i].stopped ||
               scheduler_is_settled(core->pools[i].scheduler, core->now_us));
}

static void check_job_counts(const struct core *core)
{
    struct tally jobs = { 0 };
    size_t cursor = 0;

    for (const struct job *job; (job = ids_next(&core->jobs, &cursor));)
        jobs.counts[job->state.state]++;
    for (size_t state = 0; state < JOB_STATES; state++)
        assert(jobs.counts[state] == core->counters.jobs.counts[state]);
}

void core_check(const struct core *core)
{
    owned(free) struct job **jobs = memory_new(ids_count(&core->jobs) * sizeof(*jobs));
    size_t job_count = 0, cursor = 0;

    for (struct job *job; (job = ids_next(&core->jobs, &cursor));)
        check_job(core, jobs[job_count++] = job);
    cursor = 0;
    for (struct checkpoint *checkpoint; (checkpoint = map_next(&core->checkpoints, &cursor));)
        assert(checkpoint->job || checkpoint_stays(&checkpoint->state));
    cursor = 0;
    for (struct array *array; (array = map_next(&core->arrays, &cursor));)
        check_array(array);
    cursor = 0;
    for (struct quota_owner *owner; (owner = map_next(&core->owners[QUOTA_USER], &cursor));)
        check_owner(jobs, job_count, owner);
    cursor = 0;
    for (struct quota_owner *owner; (owner = map_next(&core->owners[QUOTA_PROJECT], &cursor));)
        for (; owner; owner = owner->next)
            check_owner(jobs, job_count, owner);
    for (size_t i = 0; i < core->pool_count; i++) {
        check_owner(jobs, job_count, &core->pools[i].owner);
        check_parked(&core->pools[i]);
    }
    cursor = 0;
    for (struct delivery *delivery; (delivery = map_next(&core->deliveries, &cursor));) {
        assert(!delivery->state.webhook != !delivery->state.url);
        assert(delivery->state.number <= core->sequence);
        assert(delivery_backlog(core, &delivery->state) > 0);
        assert(delivery_backlog(core, &delivery->state) <= LIMIT_DELIVERIES_PER_UID);
    }
    cursor = 0;
    for (struct system *system; (system = map_next(&core->systems, &cursor));) {
        /* I13, I14: whoever holds a system lists it. */
        if (!system->job)
            continue;
        bool listed = false;
        for (size_t i = 0; i < system->job->state.n_systems; i++)
            listed |= system->job->state.systems[i] == system->state.number;
        assert(listed);
    }
    for (size_t i = 0; i < core->host_count; i++)
        check_supply(core, core->hosts[i]);
    for (size_t i = 0; i < core->host_count; i++)
        check_groups(core->hosts[i]);
    check_idle(core);
    accounts_check(core);
    check_job_counts(core);
    reserved_check(core);
    list_foreach (&core->claims, link)
        check_claim(CONTAINER_OF(link, struct claim, link));
}
