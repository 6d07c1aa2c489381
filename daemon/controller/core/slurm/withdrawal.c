#include "core/slurm/withdrawal.h"

#include <string.h>

#include "core/attempt/attempts_inside.h"
#include "core/attempt/gang.h"
#include "core/fallback/waiters.h"
#include "core/slurm/advance.h"

bool job_waits_in_slurm(const struct core *core, const struct job *job)
{
    const struct pool *pool =
        job->state.state == WAFER__JOB__STATE__STARTING ? job_pool(core, job) : NULL;

    return pool && pool->has_own_queue && !job_progress(job)->has_left_queue;
}

bool withdrawal_is_allowed(const struct core *core, const struct job *job)
{
    bool would_time_out = job_too_late_us(job) <= core->now_us;

    return !would_time_out && !advance_has_dependent(core, job);
}

void withdrawal_begin(struct core *core, struct job *job)
{
    Wafer__JobState next = job->state;
    Wafer__UsedState used = *job_used(&next);

    SET(&used, withdrawal_epoch, next.epoch);
    next.used = &used;
    attempt_record_job(core, WAFER__RECORD_KIND__WITHDRAWAL_BEGUN, &next, NULL, NULL);
    attempt_send_start(core, job, NULL);
}

bool withdrawal_was_last(const struct job *job)
{
    const Wafer__UsedState *used = job_used(&job->state);

    return used->has_withdrawal_epoch && used->withdrawal_epoch == job->state.epoch;
}

bool withdrawal_is_open(const struct job *job)
{
    return job->state.state == WAFER__JOB__STATE__STARTING && withdrawal_was_last(job);
}

static bool is_attempt(const struct job *job, const Wafer__JobFence *attempt)
{
    return job && attempt && attempt->job == job->state.id &&
           attempt->fence->epoch == job->state.epoch;
}

static void end_attempt(struct core *core, struct job *job, Wafer__JobFence *attempt)
{
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    const struct ending ending = { .cause = WAFER__CAUSE__REQUEUED,
                                   .detail = "the job was withdrawn from Slurm's queue",
                                   .is_excused = true,
                                   .is_withdrawn = true };
    struct claimed claimed;

    message.ended_ack = attempt;
    gang_send(core, job, &message, NULL);
    waiters_take_claim(core, job, &claimed);
    attempt_ended(core, job, &ending);
    waiters_return(core, attempt->job, &claimed);
}

void withdrawal_on_report(struct core *core, struct host *slot, const Wafer__SlotQueue *queue)
{
    const struct system *system = list_is_empty(&slot->hosted)
                                      ? NULL
                                      : CONTAINER_OF(slot->hosted.next, struct system, agent_link);

    if (!system || !system->pool || !system->pool->has_own_queue)
        return;
    struct job *job = system->job;
    core->pass_wanted |= system->pool->is_unreachable == queue->is_reachable;
    system->pool->is_unreachable = !queue->is_reachable;
    core->pass_wanted |= slot->withdrawal_awaits_contact != queue->awaits_contact;
    slot->withdrawal_awaits_contact = queue->awaits_contact;
    if (is_attempt(job, queue->left) && job_waits_in_slurm(core, job)) {
        job_progress_change(job)->has_left_queue = true;
        core->pass_wanted = true;
    }
    if (is_attempt(job, queue->withdrawn) && withdrawal_is_open(job))
        end_attempt(core, job, queue->withdrawn);
}

bool core_next_withdrawn(const struct core *core, const char *pool, size_t *cursor,
                         struct hosted_attempt *ret)
{
    for (const struct job *job; (job = ids_next(&core->jobs, cursor));) {
        uint64_t epoch = job_used(&job->state)->withdrawal_epoch;
        const Wafer__FallbackSpec *fallback = epoch ? job->spec->message->fallback : NULL;
        bool is_current = job_has_systems(job) && epoch >= advance_first_epoch(job);
        if (!fallback || is_current || strcmp(fallback->pool, pool) != 0)
            continue;
        const Wafer__AdvanceState *advance = job_advance(job);
        bool was_in_advance =
            advance && advance->stage == ADVANCE(GRANTED) && advance->epoch == epoch;
        *ret = (struct hosted_attempt){ .job = job->state.id,
                                        .term = core->term,
                                        .epoch = epoch,
                                        .first_epoch = epoch,
                                        .uid = job->state.uid,
                                        .systems = 1,
                                        .advance = was_in_advance ? advance : NULL,
                                        .longest_us = INT64_MAX };
        return true;
    }
    return false;
}
