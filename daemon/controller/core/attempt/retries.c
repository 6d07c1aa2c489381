#include "core/attempt/retries.h"

#include "batch/retry_terms.h"
#include "core/attempt/attempts_inside.h"
#include "core/attempt/inputs.h"
#include "core/attempt/setbacks.h"
#include "core/checkpoint/checkpoints.h"
#include "core/fallback/moves.h"
#include "core/placement/sharing.h"
#include "core/slurm/slurm_requeue.h"
#include "model/attempt_files.h"
#include "model/message.h"
#include "model/trainer/framework.h"

#define BASIS(name) WAFER__PROGRAM_EXIT__BASIS__##name

enum { OLDER_SAVES = 2 }; /* that a program is given once its retries are used up */

/* ---- the terms ---- */

/* Whether every earlier attempt was repeated for a fault that was not the program's. */
static bool is_first_try(const struct job *job)
{
    const Wafer__UsedState *used = job_used(&job->state);

    return attempt_number(job) == 1U + (used->suspect != NULL) + sharing_runs_alone(job) +
                                      used->left_crowded_gpu + used->failed_starts +
                                      setbacks_count_added_variables(used->past_setbacks);
}

static bool has_no_save(const struct job *job)
{
    return !job->state.resume_step && !checkpoint_has_progress(job);
}

static uint32_t program_retries(const struct core *core, const struct job *job)
{
    return recovery_max(recovery_rule(&core->recovery, WAFER__CAUSE__PROGRAM), &job->spec->terms);
}

static uint32_t tries_with_older_saves(const struct core *core, const struct job *job)
{
    const Wafer__RetrySpec *retry = job->spec->message->retry;

    return program_retries(core, job) > 0 && !(retry && retry->has_max) ? OLDER_SAVES : 0;
}

static uint32_t extra_tries(const struct core *core, const struct job *job)
{
    return job->state.resume_step > 0 ? tries_with_older_saves(core, job) : 0;
}

/* A refused launch is not an attempt, so the job's key retry does not apply. */
static void set_launch_terms(const struct core *core, const struct job *job,
                             Wafer__RetryTerms *terms)
{
    SET(terms, failures, job->state.launch_refusals ?: job_used(&job->state)->late_refusals);
    SET(terms, counts_all, true);
    SET(terms, system_max, core->recovery.launch.max);
    terms->max = terms->system_max;
}

/* 0: the job is not a script with --no-requeue. Resume arguments and a framework say that a second
 * run continues the first. */
static Wafer__RetryTerms__Requeue requeue_of(const struct job *job)
{
    const Wafer__Program *program = job->spec->message->program;

    if (!program->batch || job->spec->terms.retry_max)
        return 0;
    return program->n_resume_args || program->framework_rules
               ? WAFER__RETRY_TERMS__REQUEUE__WITH_SAVE
               : WAFER__RETRY_TERMS__REQUEUE__NEVER;
}

static bool needs_save(const struct core *core, const struct job *job, Wafer__Cause cause)
{
    const Wafer__DivergenceSpec *divergence = job->spec->message->divergence;

    if (cause == WAFER__CAUSE__NAN_LOSS && divergence &&
        (divergence->has_nan || divergence->has_max))
        return false;
    return !job->spec->terms.asks_for_retries && !job_is_replica(core, job);
}

static void set_attempt_terms(const struct core *core, const struct job *job, Wafer__Cause cause,
                              Wafer__RetryTerms *terms)
{
    const Wafer__UsedState *used = job_used(&job->state);

    SET(terms, failures, job->state.failures);
    SET(terms, counts_all, job->spec->terms.retry_counts_all);
    if (!job->spec->message->program)
        return;
    SET(terms, extra_tries, extra_tries(core, job));
    SET(terms, needs_save, needs_save(core, job, cause));
    if (terms->needs_save && used->has_failed_step)
        SET(terms, failed_step, used->failed_step);
    SET(terms, has_no_save, has_no_save(job));
    SET(terms, is_first_try,
        !job->spec->terms.asks_for_retries && terms->has_no_save && is_first_try(job));
    if (move_is_on_trial(core, job, used))
        SET(terms, may_go_back, true);
    if (requeue_of(job))
        SET(terms, requeue, requeue_of(job));
}

Wafer__RetryTerms retries_terms(const struct core *core, const struct job *job, Wafer__Cause cause,
                                bool has_started)
{
    const struct recovery_rule *rule = recovery_rule(&core->recovery, cause);
    Wafer__RetryTerms terms = WAFER__RETRY_TERMS__INIT;

    if (recovery_rule(&core->recovery, WAFER__CAUSE__PROGRAM)->action != RECOVERY_HOLD)
        SET(&terms, max, program_retries(core, job));
    SET(&terms, system_max, recovery_max(rule, &job->spec->terms));
    SET(&terms, system_is_held, rule->action == RECOVERY_HOLD);
    SET(&terms, moves_at_limit, fallback_pool(core, job, WAFER__CAUSE__RETRY_LIMIT) != NULL);
    if (has_started)
        set_attempt_terms(core, job, cause, &terms);
    else
        set_launch_terms(core, job, &terms);
    return terms;
}

static uint64_t fatal_causes(const struct core *core, const struct job *job, bool may_fall_back)
{
    uint64_t causes = 0;

    for (unsigned i = 0; i < wafer__cause__descriptor.n_values; i++) {
        Wafer__Cause cause = (Wafer__Cause)wafer__cause__descriptor.values[i].value;
        int final = (unsigned)cause < 64 ? attempt_final_state(core, job, cause) : -1;
        bool moves = cause == WAFER__CAUSE__UNSUPPORTED_OPERATOR && may_fall_back;
        if (final >= 0 && final != WAFER__JOB__STATE__SUCCEEDED && !moves)
            causes |= UINT64_C(1) << cause;
    }
    return causes;
}

/* An agent may apply the terms to later attempts too, which have other saves. */
Wafer__RetryTerms retries_terms_for_agent(const struct core *core, const struct job *job)
{
    Wafer__RetryTerms terms = retries_terms(core, job, WAFER__CAUSE__SYSTEM_FAILED, true);

    SET(&terms, may_fall_back, job->spec->message->fallback && !job_is_in_fallback(job));
    SET(&terms, fatal_causes, fatal_causes(core, job, terms.may_fall_back));
    if (cause_is_among(WAFER__CAUSE__PROGRAM, terms.fatal_causes))
        UNSET(&terms, max);
    SET(&terms, extra_tries,
        checkpoint_advances(job) && !terms.counts_all ? RETRY_TRIES_OPEN
                                                      : tries_with_older_saves(core, job));
    SET(&terms, has_just_moved, job_used(&job->state)->left_pool != NULL);
    slurm_requeue_limit_retries(recovery_rule(&core->recovery, WAFER__CAUSE__PROGRAM), job, &terms);
    return terms;
}

/* ---- the saves ---- */

/* The supervisor knows best. Slurm may have killed it, though, and its last report may be old. */
static Wafer__ProgramExit__Basis basis_after(const struct job *job,
                                             const struct attempt_facts *facts)
{
    Wafer__ProgramExit__Basis reported = job_progress(job)->basis;

    if (facts->exit && facts->exit->has_basis)
        return facts->exit->basis;
    if (reported && reported != BASIS(NO_SAVE))
        return reported;
    if (facts->has_saved || facts->may_have_saved || !facts->has_no_save)
        return BASIS(SAVE);
    return !reported && framework_adapter(job->spec->message->program) ? BASIS(ADAPTER)
                                                                       : BASIS(NO_SAVE);
}

void retries_describe_saves(const struct core *core, const struct job *job,
                            struct attempt_facts *facts)
{
    facts->has_saved =
        checkpoint_advances(job) || exit_has_progress(facts->exit) || replica_was_ready(core, job);
    facts->may_have_saved = facts->has_started && checkpoint_may_advance(job);
    facts->has_no_save = has_no_save(job);
    if (facts->is_program)
        facts->basis = basis_after(job, facts);
}

bool retries_may_repeat(const struct core *core, const struct job *job)
{
    struct attempt_facts facts = { .is_program = true };

    if (!job->spec->message->program || !needs_save(core, job, WAFER__CAUSE__REQUEUED))
        return true;
    retries_describe_saves(core, job, &facts);
    return basis_can_resume(facts.basis);
}

bool retries_may_interrupt(const struct core *core, const struct job *job)
{
    Wafer__ProgramExit__Basis reported = job_progress(job)->basis;

    if (!job->spec->message->program || !job_has_systems(job) || !job->state.has_started_us ||
        job_is_replica(core, job))
        return true;
    if (requeue_of(job) == WAFER__RETRY_TERMS__REQUEUE__NEVER || job_code_edits(job))
        return false;
    return reported ? basis_can_resume(reported) : !has_no_save(job);
}

/* ---- the counts ---- */

bool retries_may_have_trained(const struct job *job, const Wafer__ProgramExit *exit)
{
    return (exit && exit->stepped) || exit_has_progress(exit) || checkpoint_advances(job) ||
           checkpoint_may_advance(job);
}

void retries_count(const struct job *job, const struct attempt_facts *facts,
                   struct restart_decision decision, Wafer__JobState *next)
{
    bool may_have_had_save = job->state.resume_step || job->state.attempt > 1;
    bool is_late_refusal = job->state.has_started_us && !facts->has_started;

    if (is_late_refusal)
        SET(next->used, failed_starts, next->used->failed_starts + 1);
    if (is_late_refusal && restart_is_automatic(decision)) /* a start clears launch_refusals */
        SET(next->used, late_refusals, decision.failures);
    else if (job->state.has_started_us)
        UNSET(next->used, late_refusals);
    if (decision.reason == REASON_REQUEST)
        UNSET(next, failures);
    if (!decision.is_counted)
        return;
    if (facts->has_started)
        SET(next, failures, decision.failures);
    else
        SET(next, launch_refusals, decision.failures);
    if (retries_may_have_trained(job, facts->exit))
        UNSET(next->used, load_failures);
    else if (decision.is_load_failure && may_have_had_save)
        SET(next->used, load_failures, next->used->load_failures + 1);
}

int64_t retries_wait_us(const struct core *core, const struct job *job,
                        const struct attempt_facts *facts, struct restart_decision decision,
                        uint64_t step)
{
    const struct recovery_rule *rule = recovery_rule(&core->recovery, facts->cause);
    bool is_first_after_progress = facts->is_program && facts->cause == WAFER__CAUSE__PROGRAM &&
                                   decision.failures == 1 && step > job->state.resume_step;

    if (!decision.failures || (is_first_after_progress && !rule->backoff_first_us))
        return 0;
    return facts->has_started
               ? recovery_wait_us(rule, &job->spec->terms, facts->cause, decision.failures)
               : launch_wait_us(&core->recovery.launch, facts->cause, decision.failures);
}

void retries_choose_save(const struct core *core, const struct job *job, Wafer__StartJob *start)
{
    uint32_t load_failures = job_used(&job->state)->load_failures;
    uint32_t retries = program_retries(core, job);

    if (load_failures > retries)
        SET(start, steps_back, load_failures - retries);
    /* A guessed resume point may be why it fails. The last attempt is a plain restart. */
    if (load_failures && job->state.failures >= retries + extra_tries(core, job))
        SET(start, no_guess, true);
}
