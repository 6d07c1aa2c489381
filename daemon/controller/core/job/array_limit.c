#include "core/job/array_limit.h"

#include <inttypes.h>

#include "base/memory.h"
#include "core/attempt/attempts.h"
#include "core/job/deliveries.h"
#include "core/placement/schedule.h"
#include "core/slurm/advance.h"

Wafer__ArrayFailures array_failures(const struct array *array)
{
    Wafer__ArrayFailures state = WAFER__ARRAY_FAILURES__INIT;

    state.array = array->id;
    state.count = array->failures;
    state.has_has_started = state.has_started = array->has_started;
    state.has_events = array->events != 0;
    state.events = array->events;
    return state;
}

bool array_failures_are_empty(const Wafer__ArrayFailures *state)
{
    return !state->count && !state->has_started && !state->events;
}

void array_set_failures(struct core *core, struct array *array, const Wafer__ArrayFailures *next)
{
    const Wafer__ArrayFailures was = array_failures(array);

    array->failures = next->count;
    array->has_started = next->has_started;
    array->events = next->events;
    const Wafer__ArrayFailures now = array_failures(array);
    hash_exchange(core, array_failures_are_empty(&was) ? NULL : &was.base,
                  array_failures_are_empty(&now) ? NULL : &now.base);
}

void array_note_event(struct core *core, const struct job *job, Wafer__NotifySpec__Event event)
{
    if (!job || !job->array || (unsigned)event >= 32)
        return;
    Wafer__ArrayFailures next = array_failures(job->array);
    next.events |= 1U << event;
    array_set_failures(core, job->array, &next);
}

static bool is_failure(Wafer__Job__State state)
{
    return state == WAFER__JOB__STATE__FAILED || state == WAFER__JOB__STATE__TIMEOUT ||
           state == WAFER__JOB__STATE__LOST;
}

/* 0: the job has no limit. */
static uint32_t limit_of(const struct job *job)
{
    return job->array && job->spec->message ? job->spec->message->max_fails : 0;
}

bool array_limit_is_reached(const struct job *job)
{
    return limit_of(job) && job->array->failures >= limit_of(job);
}

static bool may_reach_limit(const struct job *job)
{
    return limit_of(job) && job->array->failures + job->array->retrying >= limit_of(job);
}

static bool is_retrying(const struct job *job)
{
    return job->state.state == WAFER__JOB__STATE__PENDING && job->state.failures &&
           job->state.has_first_started_us;
}

bool array_limit_pauses(const struct job *job)
{
    return may_reach_limit(job) && !job->state.has_first_started_us && !advance_is_open(job);
}

void array_limit_count(struct core *core, const struct job *job, int sign)
{
    if (!job->array || !is_retrying(job))
        return;
    job->array->retrying += (uint32_t)sign;
    core->has_failed_array |= may_reach_limit(job);
    if (sign < 0)
        schedule_array_opened(core, job->array);
}

/* A task that was starting at the last failure may return to the queue later. */
void array_limit_note_change(struct core *core, const struct job *job, Wafer__Job__State before)
{
    bool is_withdrawn = job_advance(job) && job_advance(job)->stage == ADVANCE(WITHDRAWN);

    if (job->state.state == before && !is_withdrawn)
        return;
    bool sends_mail = mail_is_for_array(job);
    if (!limit_of(job) && !sends_mail)
        return;
    bool has_failed = job->state.state != before && is_failure(job->state.state);
    bool has_started = sends_mail && job->state.has_first_started_us;
    if (has_failed || (has_started && !job->array->has_started)) {
        Wafer__ArrayFailures next = array_failures(job->array);
        next.count += has_failed;
        next.has_started |= has_started;
        array_set_failures(core, job->array, &next);
    }
    core->has_failed_array |= may_reach_limit(job);
}

/* The program of a task with systems, or in Slurm, may already run, although no report has said so.
 */
static bool is_to_cancel(const struct job *job)
{
    bool waits =
        !job_state_is_terminal(job->state.state) && !job_has_systems(job) && !advance_is_open(job);

    return array_limit_is_reached(job) && waits && !job->state.has_first_started_us;
}

void array_limit_settle(struct core *core)
{
    owned(free) struct job **tasks = NULL;
    size_t count = 0, capacity = 0, cursor = 0;

    if (!core->has_failed_array)
        return;
    for (struct job *job; (job = ids_next(&core->jobs, &cursor));)
        if (is_to_cancel(job)) {
            ARRAY_RESERVE(tasks, count, capacity);
            tasks[count++] = job;
        } else if (job->admitted && array_limit_pauses(job)) {
            schedule_remove(core, job);
            schedule_add(core, job);
        }
    for (size_t i = 0; i < count; i++) {
        owned(free) char *text =
            text_format("the array has reached --max-fails %" PRIu32, limit_of(tasks[i]));
        job_end(core, tasks[i], WAFER__JOB__STATE__CANCELLED, WAFER__CAUSE__CANCELLED, text, NULL);
    }
    core->has_failed_array = false;
}
