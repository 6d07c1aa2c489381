/* suspects — tells a broken system from a broken script.
 *
 * A quick failure is a program's failure within a minute and before its first step. A job's peers
 * are the jobs with its owner, name and pool, such as the other tasks of its array.
 *
 * A job that fails quickly while peers do well elsewhere waits a few seconds for its outcome. If
 * its system has by then failed three jobs in a row, it is retried once on another; otherwise it
 * fails. The system is quarantined only when such a retry works, so a broken script quarantines
 * nothing. For CPUs and simulated systems, "elsewhere" is another host.
 *
 * The rank that fails first says nothing about which system is broken: it may use all GPUs of the
 * job, or have lost a peer. A failure therefore counts against all systems of the job, and the
 * retry avoids them all. One of them is quarantined only if peers have since succeeded on all the
 * others. */
#ifndef WAFERD_JOB_SUSPECTS_H
#define WAFERD_JOB_SUSPECTS_H

#include "core/state/state.h"

/* For each attempt of a program, while the job still holds its systems. */
void suspects_on_end(struct core *core, const struct job *job, const Wafer__AttemptState *attempt,
                     const Wafer__ProgramExit *exit);
void suspects_on_progress(struct core *core, const struct job *job);
/* The job is about to fail. True: it waits instead, and `next` may borrow `ret`. That
 * includes a job that could not start and tries another host (start_failures.h). */
bool suspects_defer(struct core *core, const struct job *job, const Wafer__AttemptState *attempt,
                    Wafer__JobState *next, Wafer__SuspectState *ret);
/* For the timer of a pending job. True: the job was failed or released for its retry. */
int64_t suspects_next_us(const struct core *core, const struct job *job);
bool suspects_due(struct core *core, struct job *job);

#endif
