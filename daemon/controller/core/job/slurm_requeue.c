#include "core/job/slurm_requeue.h"

#include "core/job/attempts_inside.h"
#include "model/message.h"

/* The next attempt reaches these limits by its own times. */
static bool is_for_a_limit(Wafer__Cause cause)
{
    return cause == WAFER__CAUSE__TIME_LIMIT || cause == WAFER__CAUSE__DEADLINE ||
           cause == WAFER__CAUSE__STOP_COST;
}

/* Unlike attempt_record_end(), this leaves a hold to the stop that asks for it. */
static void record_end(struct core *core, Wafer__JobState *next, const char *text,
                       Wafer__AttemptState *attempt)
{
    Wafer__Record record = WAFER__RECORD__INIT;

    next->state = WAFER__JOB__STATE__PENDING;
    SET(next, version, next->version + 1);
    record.kind = WAFER__RECORD_KIND__ATTEMPT_ENDED;
    record.job_state = next;
    record.text = (char *)text;
    record.attempt = attempt;
    SET(&record, job, next->id);
    SET(&record, cause, next->cause);
    core_record(core, &record);
}

static void repeat_stop(struct core *core, struct job *job, const Wafer__JobState *before)
{
    Wafer__JobState next = job->state;

    next.state = WAFER__JOB__STATE__STOPPING;
    next.stop = before->stop;
    next.detail = before->detail;
    SET(&next, cause, before->cause);
    attempt_record_job(core, WAFER__RECORD_KIND__JOB_STOPPING, &next, next.detail, NULL);
    attempt_send_stop(core, core_job(core, before->id), NULL);
}

void slurm_requeue_continue(struct core *core, struct job *job, Wafer__JobState *next,
                            const char *text, Wafer__AttemptState *attempt)
{
    Wafer__JobState *before = MESSAGE_COPY(&job->state);
    struct system *systems[LIMIT_SYSTEMS];
    int64_t ended_us = attempt->ended_us;

    for (size_t i = 0; i < before->n_systems; i++)
        systems[i] = core_system(core, before->systems[i]);
    next->queue = before->queue;
    next->next_queue = before->next_queue;
    record_end(core, next, text, attempt);
    attempt_regrant(core, core_job(core, before->id), systems, before->n_systems, ended_us);
    if (before->state == WAFER__JOB__STATE__STOPPING && !is_for_a_limit(before->cause))
        repeat_stop(core, core_job(core, before->id), before);
    wafer__job_state__free_unpacked(before, NULL);
}
