/* Chooses the pending jobs that are submitted to Slurm, and the Slurm jobs that they wait for. */
#include <inttypes.h>

#include "base/memory.h"
#include "batch/start_alone.h"
#include "core/cluster/fencing.h"
#include "core/explain/reasons.h"
#include "core/fallback/chain.h"
#include "core/job/array_limit.h"
#include "core/job/dependencies.h"
#include "core/placement/named.h"
#include "core/placement/schedule_inside.h"
#include "core/slurm/advance.h"
#include "core/slurm/withdrawal.h"

static bool is_open(const Wafer__DependencyState *dependency)
{
    return dependency->status == WAFER__JOB__AFTER__STATUS__WAITING;
}

/* Whether Waferd can pass the job's open dependencies to Slurm. With aftercorr and a %N limit, a
 * waiting task could block a task that may run. */
static bool has_plain_dependencies(const struct job *job)
{
    for (size_t i = 0; i < job->state.n_after; i++) {
        const Wafer__DependencyState *each = job->state.after[i];
        bool may_block = each->corresponding && job->spec->terms.array_parallel;
        bool is_special = each->any || each->delay_us || may_block;
        if (is_open(each) && (is_special || each->kind == WAFER__JOB__AFTER__KIND__afterstart))
            return false;
    }
    return true;
}

/* Whether a quota limits the job. Slurm would not enforce that quota. Every personal site has a
 * storage quota, which counts only when full. */
static bool has_quota(const struct job *job)
{
    job_foreach_limiting_quota (job, quota)
        if (quota->limit->measure != MEASURE_STORED || quota->meter.is_spent)
            return true;
    return false;
}

const char *advance_obstacle(const struct core *core, const struct job *job)
{
    const struct pool *pool = job_pool(core, job);
    const Wafer__Program *program = job->spec->message->program;

    if (job->state.state == WAFER__JOB__STATE__HELD)
        return "it is held";
    if (job_begin_us(job) > core->now_us)
        return "it has a begin time";
    if (!pool || !pool->is_native || !program || program->interactive)
        return dependency_open(job) ? "it depends on another job" : "it waits in Waferd's queue";
    if (job->state.attempt || job->state.launch_refusals)
        return "it waits for its next attempt";
    if (job->state.origin || job->spec->terms.init_from)
        return "it starts from another job's checkpoint";
    if (chain_may_move(job))
        return "a job that it depends on has ended in its fallback pool";
    if (!has_plain_dependencies(job))
        return "Slurm holds only dependencies of the kinds afterok, afterany, afternotok and "
               "singleton, without alternatives";
    if (job->spec->terms.deadline_us != INT64_MAX)
        return "it has a deadline";
    if (!fencing_is_needed(core, job, NULL))
        return "its program stops without contact (on_lost_contact)";
    if (array_limit_is_reached(job))
        return "its array has reached --max-fails";
    if (pool->stopped)
        return "its queue is stopped";
    if (has_quota(job) || pool->is_reserved || named_in_spec(core, job))
        return "a quota, a reservation or a list of systems applies to it";
    const struct pending pending = { core, job, pool, schedule_supply_known(core, job) };
    return reason_keeps_from_slurm(&pending) ? "it waits for more than other jobs" : NULL;
}

/* ---- parents ---- */

static void advance_freep(Wafer__AdvanceState **advance)
{
    wafer__advance_state__free_unpacked(*advance, NULL);
}

static bool is_beside(const struct core *core, const struct job *job, const struct job *other)
{
    return job_pool(core, other) == job_pool(core, job) && !withdrawal_is_open(other) &&
           (job_has_systems(other) || advance_is_open(other));
}

static Wafer__AdvanceParent *add_parent(Wafer__AdvanceState *advance, const struct job *job)
{
    Wafer__AdvanceParent *parent = NEW(Wafer__AdvanceParent);

    advance_as_parent(job, parent);
    MESSAGE_APPEND(advance, parents, parent);
    return parent;
}

/* Returns false if Slurm does not have `other`, which may be NULL. One failed task meets afternotok
 * for an array, which Slurm cannot express for separate jobs. The agent checks that. */
static bool wait_for(const struct core *core, const struct job *job, const struct job *other,
                     const Wafer__DependencyState *dependency, Wafer__AdvanceState *advance)
{
    if (!other || !is_beside(core, job, other))
        return other && job_state_is_terminal(other->state.state);
    Wafer__AdvanceParent *parent = add_parent(advance, other);
    bool needs_one = dependency->array && dependency->kind == WAFER__JOB__AFTER__KIND__afternotok;
    SET(parent, kind, needs_one ? WAFER__JOB__AFTER__KIND__afterany : dependency->kind);
    return true;
}

/* The job before `id` that a singleton also waits for, or 0. */
static uint64_t namesake_before(const struct core *core, const struct job *job, uint64_t id)
{
    return singleton_predecessor(core, job->state.uid, job->spec->message, id);
}

/* Add the jobs of the open dependencies. Returns one that Slurm does not have, or 0. */
static uint64_t add_dependencies(const struct core *core, const struct job *job,
                                 Wafer__AdvanceState *advance)
{
    for (size_t i = 0; i < job->state.n_after; i++) {
        const Wafer__DependencyState *each = job->state.after[i];
        const struct array *array = each->array ? map_get(&core->arrays, each->job) : NULL;
        if (!is_open(each))
            continue;
        if (!array) {
            for (uint64_t id = each->job; id;
                 id = each->singleton ? namesake_before(core, job, id) : 0)
                if (!wait_for(core, job, core_job(core, id), each, advance))
                    return id;
            continue;
        }
        list_foreach (&array->elements, link) {
            const struct job *task = CONTAINER_OF(link, struct job, array_link);
            if (!wait_for(core, job, task, each, advance))
                return task->state.id;
        }
    }
    return 0;
}

static bool has_successor(const struct core *core, const struct job *task)
{
    size_t cursor = 0;

    for (const struct advance *each; (each = map_next(&core->advances, &cursor));)
        if (advance_predecessor(core, each->job) == task->state.id)
            return true;
    return false;
}

/* The first task in Slurm that no other task follows yet, or NULL. The result is also NULL while
 * the array exceeds its %N limit, as after the limit was lowered. */
static const struct job *find_predecessor(const struct core *core, const struct job *job)
{
    const struct array *array = job->array;
    uint32_t taken = array->running + advance_places(core, job);

    if (!taken || taken + array->waiting > job->spec->terms.array_parallel)
        return NULL;
    list_foreach (&array->elements, link) {
        const struct job *task = CONTAINER_OF(link, struct job, array_link);
        if (is_beside(core, job, task) && !has_successor(core, task))
            return task;
    }
    return NULL;
}

/* ---- choosing ---- */

/* The number of slots that neither a job submitted in advance nor a runnable job will need. May be
 * negative. */
static int64_t spare_slots(const struct core *core, const struct pool *pool)
{
    int64_t count = 0;
    size_t cursor = 0;

    for (const struct system *slot; (slot = map_next(&core->systems, &cursor));)
        count += slot->pool == pool && !slot->job && !slot->state.drained;
    for (struct schedule_entry *entry = scheduler_first(pool->scheduler); entry && count > 0;
         entry = scheduler_after(pool->scheduler, entry))
        count -= entry->systems;
    cursor = 0;
    for (const struct advance *each; (each = map_next(&core->advances, &cursor));)
        if (job_pool(core, each->job) == pool)
            count -= job_advance(each->job)->systems;
    return count;
}

static bool is_withdrawing_any(const struct core *core, const struct pool *pool)
{
    size_t cursor = 0;

    for (const struct advance *each; (each = map_next(&core->advances, &cursor));) {
        const Wafer__AdvanceState *advance = job_advance(each->job);
        if (advance->stage == ADVANCE(WITHDRAWING) && core_pool(core, advance->pool) == pool)
            return true;
    }
    return false;
}

char *advance_explain(const struct core *core, const struct job *job)
{
    const struct pool *pool = job_pool(core, job);
    const char *obstacle = advance_obstacle(core, job);

    if (obstacle || is_withdrawing_any(core, pool))
        return text_copy(obstacle ?: NOT_YET_IN_SLURM);
    owned(advance_free) Wafer__AdvanceState *advance =
        message_create(&wafer__advance_state__descriptor);
    uint64_t missing = add_dependencies(core, job, advance);
    if (missing)
        return text_format("it depends on job %" PRIu64 ", which is not in this pool's Slurm queue",
                           missing);
    if (spare_slots(core, pool) >= job_systems_wanted(job))
        return text_copy("it waits in Waferd's queue");
    return text_format("the pool keeps at most %zu nodes in Slurm's queue (its setting `nodes`; "
                       "'wafer up --slurm' accepts up to --set nodes=256)",
                       pool->systems);
}

static bool submit(struct core *core, struct job *job)
{
    owned(advance_free) Wafer__AdvanceState *advance =
        message_create(&wafer__advance_state__descriptor);

    if (add_dependencies(core, job, advance) || advance_obstacle(core, job) ||
        array_limit_pauses(job))
        return false;
    if (array_is_full(core, job)) {
        const struct job *predecessor = find_predecessor(core, job);
        if (!predecessor)
            return false;
        add_parent(advance, predecessor);
    }
    if (!advance->n_parents)
        return false;
    advance->stage = ADVANCE(QUEUED);
    advance->number = job_advance(job) ? job_advance(job)->number + 1 : 1;
    advance->epoch = job->state.epoch + 1;
    advance->pool = text_copy(job_queue(job));
    advance->systems = job_systems_wanted(job);
    advance->spec_digest.data = memory_copy(job->spec->digest.bytes, DIGEST_BYTES);
    advance->spec_digest.len = DIGEST_BYTES;
    advance->since_us = core->now_us;
    advance_record(core, job, advance);
    return true;
}

static int by_order(const void *a, const void *b)
{
    uint64_t one = job_order(*(struct job *const *)a), other = job_order(*(struct job *const *)b);

    return (one > other) - (one < other);
}

static void submit_all(struct core *core, const struct pool *pool, int64_t spare)
{
    owned(free) struct job **jobs = memory_new((ids_count(&core->jobs) + 1) * sizeof(struct job *));
    size_t count = 0, cursor = 0;

    for (struct job *job; (job = ids_next(&core->jobs, &cursor));) {
        bool waits = job->state.state == WAFER__JOB__STATE__PENDING && !job->admitted;
        if (waits && job_pool(core, job) == pool && !advance_is_open(job))
            jobs[count++] = job;
    }
    qsort(jobs, count, sizeof(struct job *), by_order);
    for (size_t i = 0; i < count; i++)
        if (job_systems_wanted(jobs[i]) <= spare && submit(core, jobs[i]))
            spare -= job_systems_wanted(jobs[i]);
}

/* Whether a runnable task waits for another task, although its array is below its %N limit. */
static bool misses_place(const struct core *core, const struct job *job)
{
    return advance_predecessor(core, job) && !dependency_open(job) && !array_is_full(core, job);
}

/* Withdraw the last job that is in the way. The fewest other jobs wait for that one. */
static bool withdraw_last(struct core *core, const struct pool *pool, bool lacks_slots)
{
    size_t count = 0;
    owned(free) uint64_t *ids = core_advances(core, &count);

    while (count-- > 0) {
        struct job *job = core_job(core, ids[count]);
        bool is_queued = job_pool(core, job) == pool && job_advance(job)->stage == ADVANCE(QUEUED);
        if (is_queued && (lacks_slots || misses_place(core, job))) {
            advance_set_stage(core, job, ADVANCE(WITHDRAWING));
            return true;
        }
    }
    return false;
}

void advances_choose(struct core *core)
{
    for (const struct pool *pool = core->pools; pool < core->pools + core->pool_count; pool++) {
        if (!pool->is_native || !pool->queued || is_withdrawing_any(core, pool))
            continue;
        int64_t spare = spare_slots(core, pool);
        if (!withdraw_last(core, pool, spare < 0) && spare > 0)
            submit_all(core, pool, spare);
    }
}
