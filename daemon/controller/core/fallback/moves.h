/* moves — what follows from a move between pools, and from an outage that only a job can see.
 *
 * A move is unproven until the job's program has started in the new pool. If it never does, the job
 * goes back once, provided that it left for an outage or on a command. After any other move it is
 * held, because the reason for leaving still stands.
 *
 * An unproven automatic move for an outage or BUSY is *on trial*: a program that fails at once has
 * not started. For example, the other host may lack the job's virtual environment.
 *
 * A framework's error may mean that the systems failed. Such attempts use no retry while the job
 * could move for NO_HEALTHY_SYSTEM. It moves once they have gone on for fallback.after without a
 * new save. No system is drained, because the job's own fault can cause the same error. */
#ifndef WAFERD_CORE_FALLBACK_MOVES_H
#define WAFERD_CORE_FALLBACK_MOVES_H

#include "core/attempt/attempts.h"
#include "core/state/state.h"

/* The job is about to leave its pool. */
void move_begin(const struct job *job, bool may_go_back, Wafer__UsedState *used);
/* Note in `used` what the attempt that has just ended says about the job's last move. */
void move_close_attempt(const struct core *core, const struct job *job, const struct ending *ending,
                        int64_t ended_us, Wafer__UsedState *used);
/* Whether the job is away after an automatic move for an outage or BUSY. */
bool move_may_return(const struct job *job, const Wafer__UsedState *used);
bool move_is_on_trial(const struct core *core, const struct job *job, const Wafer__UsedState *used);
/* The job returns from an unproven move. Undo what its failed starts there have changed.
 * `attempts` is the number of all its attempts so far. */
void move_forget(uint32_t attempts, Wafer__UsedState *used);
/* The job will start from somewhere else than the start that its owner has accepted. */
void move_forget_acceptance(Wafer__UsedState *used);
/* The job is about to fail, or to be held for its failures. If its move is unproven, record that it
 * goes back or is held, and return true. */
bool move_undo(struct core *core, const struct job *job, Wafer__JobState *next, const char *text,
               Wafer__AttemptState *attempt);

/* The pool that the job would move to after an outage, or NULL. */
const struct pool *outage_destination(const struct core *core, const struct job *job);

/* The program has started: warn if it has another number of ranks than in its last attempt. */
void move_compare_ranks(struct core *core, struct job *job, uint32_t earlier_ranks);
/* Of the job's current attempt; 0 without a program. */
uint32_t attempt_ranks(const struct job *job);
/* Fill in the fields of `start` that concern a move. */
void move_describe_start(const struct core *core, const struct job *job, Wafer__StartJob *start);

#endif
