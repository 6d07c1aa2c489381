/* retries — the terms and the counts that model/trainer/restart_rule.h needs from the core. */
#ifndef WAFERD_CORE_ATTEMPT_RETRIES_H
#define WAFERD_CORE_ATTEMPT_RETRIES_H

#include "core/state/state.h"
#include "model/trainer/restart_rule.h"

/* The terms for an attempt that has ended with `cause`. Without `has_started`, they are the site's
 * terms for refused launches. */
Wafer__RetryTerms retries_terms(const struct core *core, const struct job *job, Wafer__Cause cause,
                                bool has_started);
/* The terms of the current attempt, for its agent and its supervisor. */
Wafer__RetryTerms retries_terms_for_agent(const struct core *core, const struct job *job);
/* What the job's checkpoints add to `facts`, which must have its exit. */
void retries_describe_saves(const struct core *core, const struct job *job,
                            struct attempt_facts *facts);
/* Whether another attempt is safe even if the last one has finished the work. */
bool retries_may_repeat(const struct core *core, const struct job *job);
/* Whether Waferd may stop the job for a voluntary move, because the job would lose no work that it
 * cannot repeat safely. */
bool retries_may_interrupt(const struct core *core, const struct job *job);

/* Count the end of the attempt in `next`, which is the job's state after it. */
void retries_count(const struct job *job, const struct attempt_facts *facts,
                   struct restart_decision decision, Wafer__JobState *next);
/* The delay before the retry that `decision` allows. `step` is the last of the attempt. */
int64_t retries_wait_us(const struct core *core, const struct job *job,
                        const struct attempt_facts *facts, struct restart_decision decision,
                        uint64_t step);
/* Whether the attempt has shown that the program can start from its save. `exit` may be NULL. */
bool retries_may_have_trained(const struct job *job, const Wafer__ProgramExit *exit);
/* Tell the supervisor to try an older save, if the program cannot start from its newest. */
void retries_choose_save(const struct core *core, const struct job *job, Wafer__StartJob *start);

#endif
