/* retry_terms — which decisions of model/trainer/restart_rule.h an agent in Slurm carries out while
 * the controller is away, and how the terms change for its next attempt.
 *
 * tests/core/test_restart_rule.c compares the agent's verdict with the core's action. Pure. */
#ifndef WAFERD_BATCH_RETRY_TERMS_H
#define WAFERD_BATCH_RETRY_TERMS_H

#include "model/trainer/restart_rule.h"

/* In RetryTerms.extra_tries: a save may yet reset the job's failures, so no count ends the job. */
#define RETRY_TRIES_OPEN UINT32_MAX

enum retry_verdict {
    RETRY_UNDECIDED, /* only the controller can say */
    RETRY_IN_PLACE,  /* the program has failed, and runs again in this pool */
    RETRY_JOB_SUCCEEDS,
    RETRY_JOB_FAILS, /* the job fails, is cancelled, or has reached its time limit */
};

/* What an agent knows of an end. `has_saved`: the attempt has a new save. */
struct attempt_facts retry_facts(const Wafer__RetryTerms *terms, const Wafer__AttemptEnd *end,
                                 bool has_saved);
/* `terms` may be NULL. */
enum retry_verdict retry_judge(const Wafer__RetryTerms *terms, const Wafer__AttemptEnd *end,
                               bool has_saved);
/* The terms of the next attempt, after a retry in place or, without `has_failed`, a preemption. */
Wafer__RetryTerms retry_terms_after(Wafer__RetryTerms terms, bool has_failed, bool has_saved);
/* The part of StartJob.retried_setbacks that these terms allow. */
uint32_t retry_allowed_setbacks(const Wafer__RetryTerms *terms);

/* Whether a special retry rule may apply to the exit, such as a row of core/attempt/setbacks.c.
 * `exit` may be NULL. */
bool exit_may_be_setback(const Wafer__ProgramExit *exit);

#endif
