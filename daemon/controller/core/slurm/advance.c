#include "core/slurm/advance.h"

#include <string.h>

#include "base/memory.h"
#include "batch/start_alone.h"
#include "core/attempt/attempts_inside.h"
#include "core/attempt/gang.h"
#include "core/attempt/program_reports.h"
#include "core/cluster/health.h"
#include "core/job/dependencies.h"
#include "core/placement/schedule.h"
#include "core/placement/schedule_inside.h"

bool advance_is_open(const struct job *job)
{
    return job_advance(job) && job_advance(job)->stage < ADVANCE(GRANTED) &&
           !job_state_is_terminal(job->state.state);
}

uint64_t advance_first_epoch(const struct job *job)
{
    return job->state.epoch - job_used(&job->state)->slurm_requeues;
}

const Wafer__AdvanceState *advance_current(const struct job *job)
{
    const Wafer__AdvanceState *advance = job_advance(job);

    if (!advance || advance_is_open(job))
        return advance;
    bool is_granted = advance->stage == ADVANCE(GRANTED) && job_has_systems(job);
    return is_granted && advance->epoch == advance_first_epoch(job) ? advance : NULL;
}

bool advance_as_parent(const struct job *job, Wafer__AdvanceParent *ret)
{
    const Wafer__AdvanceState *advance = advance_current(job);

    if (!advance && !job_has_systems(job))
        return false;
    wafer__advance_parent__init(ret);
    ret->job = job->state.id;
    ret->first_epoch = advance ? advance->epoch : advance_first_epoch(job);
    ret->advance = advance ? advance->number : 0;
    return true;
}

bool core_awaits_parent(const struct core *core, const Wafer__AdvanceParent *parent)
{
    const struct job *job = core_job(core, parent->job);
    Wafer__AdvanceParent now;

    return job && advance_as_parent(job, &now) && now.first_epoch == parent->first_epoch &&
           now.advance == parent->advance;
}

bool advance_has_dependent(const struct core *core, const struct job *job)
{
    size_t cursor = 0;

    for (const struct advance *each; (each = map_next(&core->advances, &cursor));)
        for (size_t i = 0; i < job_advance(each->job)->n_parents; i++)
            if (job_advance(each->job)->parents[i]->job == job->state.id)
                return true;
    return false;
}

/* The predecessor is the last parent. */
uint64_t advance_predecessor(const struct core *core, const struct job *job)
{
    const Wafer__AdvanceState *advance = job_advance(job);
    const Wafer__AdvanceParent *last = advance->parents[advance->n_parents - 1];

    return !last->has_kind && core_awaits_parent(core, last) ? last->job : 0;
}

unsigned advance_places(const struct core *core, const struct job *job)
{
    unsigned count = 0;
    size_t cursor = 0;

    for (const struct advance *each; (each = map_next(&core->advances, &cursor));)
        count += each->job != job && each->job->array == job->array &&
                 !advance_predecessor(core, each->job);
    return count;
}

static int by_id(const void *a, const void *b)
{
    uint64_t one = *(const uint64_t *)a, other = *(const uint64_t *)b;

    return (one > other) - (one < other);
}

uint64_t *core_advances(const struct core *core, size_t *ret_count)
{
    uint64_t *ids = memory_new((map_count(&core->advances) + 1) * sizeof(*ids));
    size_t count = 0, cursor = 0;

    for (const struct advance *each; (each = map_next(&core->advances, &cursor));)
        ids[count++] = each->job->state.id;
    qsort(ids, count, sizeof(*ids), by_id);
    *ret_count = count;
    return ids;
}

/* ---- views ---- */

bool advance_awaits_login(const struct core *core, const struct job *job)
{
    const struct advance *open = map_get(&core->advances, job->state.id);

    return open && open->awaits_login;
}

void advance_describe(const struct core *core, const struct job *job, Wafer__Job *view)
{
    const struct advance *open = map_get(&core->advances, job->state.id);
    const struct pool *pool = job_pool(core, job);

    if (open && !view->detail)
        view->detail = text_copy(open->status);
    if (!pool || !pool->is_slurm || job_state_is_terminal(job->state.state))
        return;
    if (job_has_systems(job)) {
        const struct host *slot = gang_leader(core, job);
        bool is_reported = slot->submitted_job == job->state.id;
        view->needs_controller = text_copy(slot->needs_controller
                                               ?: is_reported ? NULL
                                                              : NOT_YET_IN_SLURM);
        view->keeps_nodes = text_copy(slot->keeps_nodes);
    } else if (open && job_advance(job)->stage != ADVANCE(WITHDRAWING)) {
        view->needs_controller = text_copy(open->needs_controller);
    } else {
        view->needs_controller = advance_explain(core, job);
    }
}

/* ---- changes ---- */

void advance_forget(struct core *core, struct job *job)
{
    owned(free) struct advance *open = map_remove(&core->advances, job->state.id);

    if (!open)
        return;
    free(open->status);
    free(open->needs_controller);
    if (job->array)
        schedule_array_opened(core, job->array);
}

void advance_follow(struct core *core, struct job *job)
{
    if (!advance_is_open(job)) {
        advance_forget(core, job);
    } else if (!map_get(&core->advances, job->state.id)) {
        struct advance *open = NEW(struct advance);
        *open = (struct advance){ .job = job, .needs_controller = text_copy(NOT_YET_IN_SLURM) };
        map_put(&core->advances, job->state.id, open);
    }
}

static void record_with(struct core *core, Wafer__JobState next, Wafer__AdvanceState *advance)
{
    Wafer__UsedState used = *job_used(&next);

    used.advance = advance;
    next.used = &used;
    attempt_record_job(core, WAFER__RECORD_KIND__ADVANCE_CHANGED, &next, NULL, NULL);
}

void advance_record(struct core *core, struct job *job, Wafer__AdvanceState *advance)
{
    record_with(core, job->state, advance);
}

void advance_set_stage(struct core *core, struct job *job, Wafer__AdvanceState__Stage stage)
{
    Wafer__AdvanceState advance = *job_advance(job);

    advance.stage = stage;
    advance_record(core, job, &advance);
}

/* Find free slots for the job's Slurm job. Returns false if there are too few. */
static bool find_slots(const struct core *core, const Wafer__AdvanceState *advance,
                       struct system **ret)
{
    const struct pool *pool = core_pool(core, advance->pool);
    uint32_t count = 0, wanted = advance->systems;

    for (uint32_t number = 1; pool && number < core->next_system && count < wanted; number++) {
        struct system *slot = core_system(core, number);
        bool is_free = slot && slot->pool == pool && !slot->job && !slot->claim;
        if (is_free && system_is_healthy(slot) && slot->agent->link)
            ret[count++] = slot;
    }
    return count == wanted;
}

/* Send the pool the StartJob that the grant will produce, for the job's order file. The job is
 * STARTING only during this call. */
static void send_start(struct core *core, struct job *job)
{
    const Wafer__JobState before = job->state;
    Wafer__UsedState used = *job_used(&before);
    struct system *slots[LIMIT_SYSTEMS] = { NULL };
    uint32_t numbers[LIMIT_SYSTEMS];

    if (!find_slots(core, used.advance, slots))
        return;
    for (uint32_t i = 0; i < LIMIT_SYSTEMS && slots[i]; i++)
        numbers[i] = slots[i]->state.number;
    SET(&used, continues, true);
    UNSET(&used, slurm_requeues);
    job->state.state = WAFER__JOB__STATE__STARTING;
    job->state.epoch = used.advance->epoch;
    job->state.systems = numbers;
    job->state.n_systems = used.advance->systems;
    job->state.used = &used;
    attempt_send_start(core, job, gang_leader(core, job));
    job->state = before;
}

/* A task that was withdrawn from Slurm may still count against its array's %N limit. If an earlier
 * task waits for that limit, admit the earlier task first. */
static void offer_place(struct core *core, struct job *job)
{
    if (!job->admitted || !job->array || list_is_empty(&job->array->parked))
        return;
    struct job *first = CONTAINER_OF(job->array->parked.next, struct job, parked_link);
    if (first->state.id > job->state.id)
        return;
    schedule_remove(core, job);
    schedule_review(core, first);
    schedule_add(core, job);
}

void advance_on_report(struct core *core, const struct advance_report *report)
{
    struct advance *open = map_get(&core->advances, report->job);

    if (!open || job_advance(open->job)->number != report->number || core->journal_full)
        return;
    struct job *job = open->job;
    Wafer__AdvanceState__Stage stage = job_advance(job)->stage;
    free(open->status);
    free(open->needs_controller);
    open->status = text_copy(report->status);
    open->needs_controller = text_copy(report->needs_controller);
    open->awaits_login = report->awaits_login;
    if (report->is_cancelled) {
        job_end(core, job, WAFER__JOB__STATE__CANCELLED, WAFER__CAUSE__CANCELLED, report->status,
                NULL);
    } else if (report->stage > stage && stage != ADVANCE(CLAIMED)) {
        advance_set_stage(core, job, report->stage);
        offer_place(core, job);
    } else if (report->wants_start && stage == ADVANCE(QUEUED)) {
        send_start(core, job);
    }
}

/* ---- settling ---- */

static bool has_parents(const struct core *core, const Wafer__AdvanceState *advance)
{
    for (size_t i = 0; i < advance->n_parents; i++)
        if (core_awaits_parent(core, advance->parents[i]))
            return true;
    return false;
}

/* Whether Slurm waits for a Slurm job that will not decide how the parent ends. */
static bool is_replaced(const struct core *core, const Wafer__AdvanceParent *parent)
{
    const struct job *job = core_job(core, parent->job);

    if (core_awaits_parent(core, parent))
        return advance_is_open(job) && job_advance(job)->stage == ADVANCE(WITHDRAWING);
    return job && !job_state_is_terminal(job->state.state);
}

static bool has_changed(const struct job *job)
{
    const Wafer__AdvanceState *advance = job_advance(job);
    bool has_same_spec =
        advance->spec_digest.len == DIGEST_BYTES &&
        memcmp(advance->spec_digest.data, job->spec->digest.bytes, DIGEST_BYTES) == 0;

    return job->state.state == WAFER__JOB__STATE__HELD || !has_same_spec ||
           strcmp(advance->pool, job_queue(job)) != 0;
}

/* Whether the job must be withdrawn from Slurm. For example, a task would exceed its array's %N
 * limit if its predecessor was cancelled while still waiting. */
static bool is_outdated(const struct core *core, const struct job *job)
{
    const Wafer__AdvanceState *advance = job_advance(job);

    for (size_t i = 0; i < advance->n_parents; i++)
        if (is_replaced(core, advance->parents[i]))
            return true;
    if (!advance_predecessor(core, job) && array_is_full(core, job))
        return true;
    return has_changed(job) || advance_obstacle(core, job);
}

/* Make the job's state fit the attempt that Slurm has started. */
static void undo_changes(struct core *core, struct job *job)
{
    Wafer__JobState next = job->state;
    Wafer__AdvanceState advance = *job_advance(job);

    next.after = dependencies_copy(&job->state);
    for (size_t i = 0; i < next.n_after; i++)
        next.after[i]->status = WAFER__JOB__AFTER__STATUS__MET;
    if (strcmp(advance.pool, job_queue(job)) != 0) {
        next.next_queue = (char *)job_queue(job);
        next.queue = advance.pool;
    }
    next.state = WAFER__JOB__STATE__PENDING;
    record_with(core, next, &advance);
    dependencies_free(next.after, next.n_after);
}

static void stop_and_hold(struct core *core, struct job *job, const Wafer__JobState *held)
{
    attempt_stop(core, job, WAFER__CAUSE__REQUEUED, false, job_grace_us(job), held->detail, NULL);
    Wafer__JobState next = job->state;
    Wafer__StopState stop = *job_stop(job);

    SET(&stop, held, true);
    SET(&stop, hold, held->hold);
    stop.held_reason = held->detail;
    next.stop = &stop;
    attempt_record_job(core, WAFER__RECORD_KIND__JOB_HELD, &next, held->detail, NULL);
}

static void grant(struct core *core, struct job *job, struct system *const *slots)
{
    bool came_too_late = has_changed(job) || dependency_open(job);
    Wafer__JobState *before = MESSAGE_COPY(&job->state);

    if (came_too_late)
        undo_changes(core, job);
    attempt_grant(core, job, slots, job_advance(job)->systems);
    if (came_too_late)
        program_warn(core, job,
                     "Slurm had already started the job when it or a dependency was changed");
    if (before->state == WAFER__JOB__STATE__HELD)
        stop_and_hold(core, job, before);
    wafer__job_state__free_unpacked(before, NULL);
}

static void settle(struct core *core, struct job *job)
{
    const Wafer__AdvanceState *advance = job_advance(job);
    struct system *slots[LIMIT_SYSTEMS];
    bool is_due = !has_parents(core, advance);

    /* After an unreadable journal record or the pool's removal, no pool confirms a withdrawal. */
    if (advance->epoch != job->state.epoch + 1 || !core_pool(core, advance->pool)) {
        advance_set_stage(core, job, ADVANCE(WITHDRAWN));
    } else if (advance->stage == ADVANCE(CLAIMED)) {
        if (is_due && find_slots(core, advance, slots))
            grant(core, job, slots);
    } else if (advance->stage == ADVANCE(QUEUED)) {
        bool is_blocked = is_due && (dependency_open(job) || !find_slots(core, advance, slots));
        if (is_blocked || is_outdated(core, job))
            advance_set_stage(core, job, ADVANCE(WITHDRAWING));
        else if (is_due)
            grant(core, job, slots);
    }
}

void advances_settle(struct core *core)
{
    size_t count = 0;
    owned(free) uint64_t *ids = map_count(&core->advances) ? core_advances(core, &count) : NULL;

    for (size_t i = 0; i < count; i++)
        settle(core, core_job(core, ids[i]));
}
