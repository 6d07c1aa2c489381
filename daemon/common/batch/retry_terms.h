/* retry_terms — what follows the end of a program's attempt, as far as an agent can know it.
 *
 * The core states its policy for one attempt in a RetryTerms. An agent in Slurm applies them while
 * the controller is away. The core's own decision in attempt_end.c is built from the same
 * functions, and tests/core/scenarios/slurm_retry.txt compares the two. Pure. */
#ifndef WAFERD_BATCH_RETRY_TERMS_H
#define WAFERD_BATCH_RETRY_TERMS_H

#include <stdbool.h>

#include "agent.pb-c.h"

/* In RetryTerms.extra_tries: a save may yet reset the job's failures, so no count ends the job. */
#define RETRY_TRIES_OPEN UINT32_MAX

enum retry_verdict {
    RETRY_UNDECIDED, /* only the controller can say */
    RETRY_IN_PLACE,  /* the program has failed, and runs again in this pool */
    RETRY_JOB_SUCCEEDS,
    RETRY_JOB_FAILS, /* the job fails, is cancelled, or has reached its time limit */
};

/* `terms` may be NULL. `has_saved`: the attempt has a new save. */
enum retry_verdict retry_judge(const Wafer__RetryTerms *terms, const Wafer__AttemptEnd *end,
                               bool has_saved);
/* The terms of the next attempt, after a retry in place or, without `has_failed`, a preemption. */
Wafer__RetryTerms retry_terms_after(Wafer__RetryTerms terms, bool has_failed, bool has_saved);
/* The part of StartJob.retried_setbacks that these terms allow. */
uint32_t retry_allowed_setbacks(const Wafer__RetryTerms *terms);

/* The job's count of failures after one more. */
uint32_t retry_count_failure(uint32_t failures, bool counts_all, bool has_saved);
/* Whether the training has reached its end, without a stop request from the controller. */
bool cause_is_completion(Wafer__Cause cause);
/* Whether a special retry rule may apply to the exit, such as a row of core/attempt/setbacks.c.
 * `exit` may be NULL. */
bool exit_may_be_setback(const Wafer__ProgramExit *exit);
/* Whether the program exited with an error code, and has neither a save nor a certain step. */
bool exit_is_early_error(const Wafer__ProgramExit *exit);
/* Whether the program failed before its first step, so that the save that it loads may be to blame.
 * `signal` has ended it, or is 0. */
bool exit_may_be_load_failure(const Wafer__ProgramExit *exit, int signal);

/* Whether the program failed in its first five minutes, before it reported a step. `exit` is NULL
 * if Slurm has killed it, as for a lack of memory. */
bool failure_is_immediate(Wafer__Cause cause, const Wafer__ProgramExit *exit, int64_t ran_us);

#endif
