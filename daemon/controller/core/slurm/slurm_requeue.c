#include "core/slurm/slurm_requeue.h"

#include "base/duration.h"
#include "base/memory.h"
#include "batch/retry_terms.h"
#include "core/attempt/attempts_inside.h"
#include "core/attempt/retries.h"
#include "model/message.h"

#define SLURM_DELAY_US (2 * MINUTE_US) /* Slurm's default delay before a requeued job starts */
enum { DOUBLINGS = 32 }; /* enough for any back-off to reach its maximum or SLURM_DELAY_US */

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

/* Returns whether the job may have this retry. Only the agent knows the job's saves: the vault
 * lacks one if the next run was first to take the run directory. */
static bool count_retry(const struct core *core, const struct job *job, Wafer__JobState *next)
{
    Wafer__RetryTerms terms = retries_terms_for_agent(core, job);
    const Wafer__AttemptEnd end = { .cause = next->cause,
                                    .started = true,
                                    .signal = next->outcome->signal,
                                    .exit = next->outcome->exit };
    bool has_saved = !(end.exit && end.exit->retried_without_save);

    SET(next, failures, retry_terms_after(terms, true, has_saved).failures);
    if (has_saved || end.exit->stepped)
        UNSET(next->used, load_failures);
    SET(&terms, has_no_save, true); /* the agent has ruled out a failure to load one */
    return retry_judge(&terms, &end, has_saved) == RETRY_IN_PLACE;
}

void slurm_requeue_continue(struct core *core, struct job *job, Wafer__JobState *next,
                            const char *text, Wafer__AttemptState *attempt)
{
    Wafer__JobState *before = MESSAGE_COPY(&job->state);
    struct system *systems[LIMIT_SYSTEMS];
    int64_t ended_us = attempt->ended_us;
    bool is_refused = next->cause == WAFER__CAUSE__PROGRAM && !count_retry(core, job, next);
    owned(free) char *refusal =
        is_refused ? text_format(
                         "%s; the rules for retries have changed, so the retry in Slurm is stopped",
                         text ?: "the program failed")
                   : NULL;

    for (size_t i = 0; i < before->n_systems; i++)
        systems[i] = core_system(core, before->systems[i]);
    next->queue = before->queue;
    next->next_queue = before->next_queue;
    record_end(core, next, text, attempt);
    attempt_regrant(core, core_job(core, before->id), systems, before->n_systems, ended_us);
    if (before->state == WAFER__JOB__STATE__STOPPING && !is_for_a_limit(before->cause))
        repeat_stop(core, core_job(core, before->id), before);
    else if (is_refused)
        attempt_stop(core, job, WAFER__CAUSE__PROGRAM, false, job_grace_us(job), refusal, NULL);
    wafer__job_state__free_unpacked(before, NULL);
}

bool slurm_requeue_is_refused(const struct job *job)
{
    return job_used(&job->state)->slurm_requeues &&
           job->state.state == WAFER__JOB__STATE__STOPPING &&
           job->state.cause == WAFER__CAUSE__PROGRAM;
}

/* Slurm's delay replaces the default back-off. */
void slurm_requeue_limit_retries(const struct recovery_rule *rule, const struct job *job,
                                 Wafer__RetryTerms *terms)
{
    const Wafer__RetrySpec *spec = job->spec->message->retry;

    if (!(spec && spec->backoff) && rule->backoff_first_us <= SLURM_DELAY_US)
        return;
    for (uint32_t count = 0; count < DOUBLINGS && !terms->has_prompt_max; count++)
        if (recovery_wait_us(rule, &job->spec->terms, WAFER__CAUSE__PROGRAM, count + 1) >
            SLURM_DELAY_US)
            SET(terms, prompt_max, count);
}
