/* restart_rule — decides what follows the end of an attempt.
 *
 * The controller acts on the decision. An agent in Slurm applies it while the controller is away,
 * and a supervisor asks it for the forecast of a crash. The *terms* are the policy of the job and
 * its site, which the controller sends with each start. A *retry* counts against retry.max, and a
 * *requeue* does not.
 *
 * "When a job restarts" in wafer-saves(7) has the rows of find_row(), in the same order. Pure. */
#ifndef WAFERD_MODEL_TRAINER_RESTART_RULE_H
#define WAFERD_MODEL_TRAINER_RESTART_RULE_H

#include <stdbool.h>

#include "agent.pb-c.h"

struct attempt_facts {
    Wafer__Cause cause;
    const Wafer__ProgramExit *exit; /* NULL: the run is modelled, or its supervisor was killed */
    int signal;                     /* that has ended the program, or 0 */
    int64_t ran_us;
    bool is_program;
    bool has_started; /* false: the launch was refused */
    bool is_final;    /* the cause ends the job, as a success, a time limit or retry.never does */
    bool has_saved;   /* the attempt has a new save, or was a replica that became ready */
    bool may_have_saved;             /* the verification of such a save has not ended */
    bool has_no_save;                /* nor has any earlier attempt */
    Wafer__ProgramExit__Basis basis; /* 0: unknown */

    /* Only the controller knows these. */
    bool has_successor; /* the script has submitted a job that continues its work */
    bool must_move;     /* it was stopped for a move, or only its fallback pool can run it */
    bool has_remedy;    /* see core/attempt/setbacks.h */
    bool has_diverged;
    bool is_excused;    /* the controller was away, the spool was full, or the GPU was in use */
    bool repeats_error; /* it counted from the beginning, and failed as the previous attempt did */
};

enum restart_action {
    RESTART_END, /* in the state that the cause gives */
    RESTART_FAIL,
    RESTART_HOLD,
    RESTART_FALL_BACK,
    RESTART_REMEDY,
    RESTART_ROLL_BACK,
    RESTART_REQUEUE,
    RESTART_RETRY,
};

enum restart_reason {
    REASON_SUCCESSOR,
    REASON_NO_REQUEUE,
    REASON_MOVE,
    REASON_SETBACK,
    REASON_FINAL_CAUSE,
    REASON_LOSS_JUMP,
    REASON_WRONG_START,
    REASON_DIVERGENCE,
    REASON_REQUEST,
    REASON_INTERRUPTION,
    /* The rest count as failures. */
    REASON_SITE_HOLDS,
    REASON_IDLE_RESTART,
    REASON_REPEATED_ERROR,
    REASON_EARLY_ERROR,
    REASON_OVER_LIMIT,
    REASON_CANNOT_RESUME,
    REASON_RETRY_LIMIT,
    REASON_UNVERIFIED_SAVE, /* the retries are used up, unless that save is good */
    REASON_FAILURE,
};

struct restart_decision {
    enum restart_action action;
    enum restart_reason reason;
    bool is_counted;      /* as a failure */
    uint32_t failures;    /* the job's count afterwards */
    bool is_load_failure; /* the save that the program was loading may be to blame */
};

struct restart_decision restart_decide(const Wafer__RetryTerms *terms,
                                       const struct attempt_facts *facts);
/* Whether the job starts again without a person's command. */
bool restart_is_automatic(struct restart_decision decision);

bool basis_can_resume(Wafer__ProgramExit__Basis basis);
/* RetryTerms.failed_step and its has_ flag, which the end of an attempt at `step` changes. */
void retry_note_failed_step(const struct attempt_facts *facts, uint64_t step,
                            protobuf_c_boolean *has_failed_step, uint64_t *failed_step);
/* The job's count of failures after one more. */
uint32_t retry_count_failure(uint32_t failures, bool counts_all, bool has_saved);
/* Whether the set of causes, with the bits 1 << cause, has this one. */
bool cause_is_among(Wafer__Cause cause, uint64_t set);
/* Whether the training has reached its end, without a stop request from the controller. */
bool cause_is_completion(Wafer__Cause cause);
/* Whether the program failed in its first five minutes, before it reported a step. `exit` is NULL
 * if Slurm has killed it, as for a lack of memory. */
bool failure_is_immediate(Wafer__Cause cause, const Wafer__ProgramExit *exit, int64_t ran_us);

#endif
