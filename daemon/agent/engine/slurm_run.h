/* slurm_run — decides what an agent inside a Slurm job does without the controller.
 *
 * Slurm may requeue a job, and each *run* has one agent and at most one attempt. An *order* is a
 * file in the inbox (model/files/inbox.h) that tells the agent what to start. The program runs
 * again only if the *next order* exists. An agent *gives up* if the program cannot start without
 * the controller. It *leaves* by ending its supervisor, after which only the outbox tells the
 * controller of the attempt.
 *
 * Pure. host/programs/slurm.c notes the facts and acts. tests/engine/slurm_runs.txt has an example
 * of each rule. Times are those of one monotonic clock, and 0 means none. */
#ifndef WAFERD_ENGINE_SLURM_RUN_H
#define WAFERD_ENGINE_SLURM_RUN_H

#include <stdbool.h>
#include <stdint.h>

#include "batch/job_outcome.h"
#include "batch/time_limit.h"

enum run_action {
    RUN_WAIT,
    RUN_CHECK_PARENTS, /* read the outcomes of the jobs that this job depends on */
    RUN_START_ALONE,   /* claim the order file, and start without the controller */
    RUN_GIVE_UP,       /* tell the controller and the job's other agents */
    RUN_STOP_FOR_LIMIT,
    RUN_RECORD_ALIVE, /* this and the next write to the outbox */
    RUN_RECORD_END,
    RUN_RECORD_OUTCOME, /* write the result of slurm_run_outcome() */
    RUN_WRITE_NEXT,
    RUN_REMOVE_NEXT,
    RUN_LEAVE,
    RUN_EXIT,
    RUN_REQUEUE, /* ask Slurm for the next run */
};

enum run_order { ORDER_NONE, ORDER_DEPENDENT, ORDER_UNMET, ORDER_READY, ORDER_CLAIMED };

enum run_stage {
    ATTEMPT_NONE,
    ATTEMPT_PREPARING,
    ATTEMPT_RUNNING,
    ATTEMPT_EXITED,      /* the supervisor has not yet said how the attempt ends */
    ATTEMPT_PROVISIONAL, /* the end is known, but the supervisor waits to make the last backup */
    ATTEMPT_ENDED,
};

enum run_end {
    END_OTHER,
    END_SAVED_ON_STOP, /* the program was preempted or warned, and the attempt has a new save */
    END_RETRY,         /* see enum retry_verdict for this and the next two */
    END_SUCCESS,
    END_FAILURE,
    END_TIMEOUT, /* a time limit ends the job */
};

struct run_ending {
    const Wafer__StartJob *start;
    const Wafer__AttemptEnd *end; /* as the supervisor has judged it */
    bool has_saved;
    bool may_repeat; /* an earlier run may have made the same save; see spool/furthest_save.h */
    enum limit_verdict limit;
    Wafer__Cause stop; /* the cause of a stop that the controller has requested */
};

/* Whether the attempt has a save that is certainly beyond those of the earlier runs. */
bool slurm_run_has_advanced(const struct run_ending *ending);
enum run_end slurm_run_classify(const struct run_ending *ending);

struct run_facts { /* the caller keeps them current */
    int64_t created_us;
    int64_t start_wait_us; /* how long the agent waits for a silent controller; 0: no limit */
    bool is_native_script; /* its Slurm job has only the time that the script asked for */
    int64_t limit_us;      /* Slurm's time limit */

    bool is_absent; /* the controller is out of contact */
    int64_t contact_us, lease_us;
    int64_t stop_us; /* when a time limit stops the program */
    /* When to stop for Slurm's limit, if the program takes checkpoints. */
    int64_t stop_if_saving_us;

    enum run_order order;
    bool has_next;
    bool has_outbox, may_be_requeued;

    enum run_stage stage;
    enum run_end end;    /* it stays when the controller has acknowledged the end */
    bool is_out_of_time; /* Slurm's SIGTERM was for a limit that ends the job, whatever it saves */
    bool takes_checkpoints;
    bool is_reported;      /* the end has gone to the controller */
    int64_t vault_used_us; /* when the supervisor last waited for the vault */

    uint32_t gang_size; /* 0: the job has one agent */
    bool all_are_done;  /* no agent has files that would be lost with its node */
    bool has_peer_left, has_peer_given_up;
};

struct slurm_run {
    struct run_facts facts;

    /* Only the functions below change the rest. */
    enum { FIRST_UNKNOWN, FIRST_SIGNAL, FIRST_END } first; /* Slurm's signal or the program's end */
    bool is_signalled;
    bool is_at_limit; /* the program was stopped ahead of the cluster's limit, or by its warning */
    bool has_given_up, is_closing;
    bool has_checked_early; /* the last check of the parents came before the full wait */
    enum job_outcome recorded_outcome;
    enum run_action failed_action; /* the last failed write of the end or of the next order file */
    enum run_action last_action;
    enum run_stage alive_stage, recorded_stage, next_stage; /* when each file was last written */
    int64_t ended_us, left_us;
    int64_t alive_due_us, record_due_us, remove_due_us, outcome_due_us;
};

/* Call this regularly, before slurm_run_next(). */
void slurm_run_note_time(struct slurm_run *run, int64_t now_us);
void slurm_run_note_signal(struct slurm_run *run);
/* The agent is about to exit, for whatever reason. Ask for the last actions afterwards. */
void slurm_run_note_closing(struct slurm_run *run);
void slurm_run_note_action(struct slurm_run *run, enum run_action action, bool has_succeeded,
                           int64_t now_us);

/* What the agent must do now. The caller notes the result, and asks again with the same time until
 * it gets RUN_WAIT or RUN_EXIT. */
enum run_action slurm_run_next(const struct slurm_run *run, int64_t now_us);

/* Whether the attempt has ended, and the next run is to continue it. Such an end reaches the
 * controller only through the outbox, once Slurm has decided. */
bool slurm_run_expects_requeue(const struct slurm_run *run);
/* Whether the next run is a retry after the program's own failure. */
bool slurm_run_retries(const struct slurm_run *run);
/* What the job's dependents may rely on. */
enum job_outcome slurm_run_outcome(const struct slurm_run *run);

#endif
