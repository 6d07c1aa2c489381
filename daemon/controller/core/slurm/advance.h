/* advance — pending jobs that already wait in Slurm, so that they start without the controller.
 *
 * In a native pool, a job that waits only for other Slurm jobs, its *parents*, is submitted *in
 * advance*. It stays PENDING and has no slot. services/pools/advances.c does the work in Slurm.
 *
 *   QUEUED       Slurm may start it. When its parents have ended, it is GRANTED.
 *   WITHDRAWING  The job or a parent has changed. The pool answers with one of the next two.
 *   WITHDRAWN    It has not run. The job waits in Waferd, and may be submitted in advance again.
 *   CLAIMED      It has started. It is GRANTED after its parents, whatever has changed.
 *   GRANTED      The Slurm job runs an ordinary attempt.
 *
 * The first two stages and CLAIMED are *open*: the scheduler must not start the job anywhere.
 *
 * An array with %N has N *places*. A task in advance either has a place, or follows the task whose
 * place it will take. tests/core/scenarios/advance*.txt have an example of each rule. */
#ifndef WAFERD_CORE_ADVANCE_H
#define WAFERD_CORE_ADVANCE_H

#include "core/state/state.h"

#define ADVANCE(stage) WAFER__ADVANCE_STATE__STAGE__##stage

struct advance { /* an entry of core->advances, with the pool's last report; not durable */
    struct job *job;
    char *status, *needs_controller;
    bool awaits_login;
};

static inline const Wafer__AdvanceState *job_advance(const struct job *job) /* or NULL */
{
    return job_used(&job->state)->advance;
}

bool advance_is_open(const struct job *job);
/* The job's AdvanceState if it is open, or if its Slurm job runs the current attempt; otherwise
 * NULL. */
const Wafer__AdvanceState *advance_current(const struct job *job);
/* Identify the job's Slurm job. False unless the job has systems or advance_is_open() holds. */
bool advance_as_parent(const struct job *job, Wafer__AdvanceParent *ret);
/* The epoch of the first run of the job's latest Slurm job. */
uint64_t advance_first_epoch(const struct job *job);
/* Whether a job that was submitted in advance has this one as a parent. */
bool advance_has_dependent(const struct core *core, const struct job *job);
/* The task that this job follows under its array's %N limit, if that task is still in Slurm;
 * otherwise 0. */
uint64_t advance_predecessor(const struct core *core, const struct job *job);
/* How much of the array's %N limit is taken by its other tasks that were submitted in advance. */
unsigned advance_places(const struct core *core, const struct job *job);
/* Whether the job has not yet been withdrawn from Slurm, and cannot be at present. */
bool advance_awaits_login(const struct core *core, const struct job *job);
void advance_describe(const struct core *core, const struct job *job, Wafer__Job *view);

/* For changes.c: the job's state has changed, or it leaves memory. */
void advance_follow(struct core *core, struct job *job);
void advance_forget(struct core *core, struct job *job);

void advance_record(struct core *core, struct job *job, Wafer__AdvanceState *advance);
void advance_set_stage(struct core *core, struct job *job, Wafer__AdvanceState__Stage stage);
void advance_on_report(struct core *core, const struct advance_report *report);
/* Before a scheduling pass: grant or withdraw the jobs submitted in advance that are due. */
void advances_settle(struct core *core);

/* ---- advance_choose.c ---- */

/* Why Slurm cannot hold this waiting job, whatever its parents do; or NULL. */
const char *advance_obstacle(const struct core *core, const struct job *job);
/* Why a waiting job has not been submitted to Slurm. The caller frees the text. */
char *advance_explain(const struct core *core, const struct job *job);
/* After a scheduling pass: submit more waiting jobs to Slurm, or withdraw the last ones to make
 * room. */
void advances_choose(struct core *core);

#endif
