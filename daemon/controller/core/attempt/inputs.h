/* inputs — remembers the code and data of a job's attempts, and which changes a person has
 * accepted.
 *
 * Only a job's host can read its files, so exec/prepare/inputs.c compares them. It reports a change
 * as ProgramExit.substitute, for which setbacks.c holds the job. A release ends any such hold. The
 * hold for code also ends once the host reports that the edit has been undone.
 *
 * A task that has not started gets the code of its array's first task as that of an earlier
 * attempt. That is not recorded: after a restart of the controller, a running task reports it
 * again. */
#ifndef WAFERD_CORE_ATTEMPT_INPUTS_H
#define WAFERD_CORE_ATTEMPT_INPUTS_H

#include "core/state/state.h"

enum { INPUTS_PLACES = 2 }; /* a job's own pool and its fallback pool */

struct inputs_room {
    Wafer__Inputs items[INPUTS_PLACES], *pointers[INPUTS_PLACES];
};

void inputs_describe_start(const struct job *job, struct inputs_room *room, Wafer__StartJob *start);
/* `reported` may be NULL. */
void inputs_reported(struct core *core, struct job *job, const Wafer__Inputs *reported);
/* The job is being held for a substitute. Only a release ends the hold for a dataset or a program,
 * so `used` accepts those now. It borrows from `room`. */
void inputs_await_release(const Wafer__Substitute *substitute, struct inputs_room *room,
                          Wafer__UsedState *used);

bool job_is_held_for_code(const struct job *job);
/* Whether the job is held for an edit of its code, or would be at a restart. If so, the result is
 * the directory of code/code_edits.h on its host; else NULL. */
const char *job_code_edits(const struct job *job);
/* As Job.code_copies, or NULL. */
const char *job_code_copies(const struct job *job);
/* The next attempt runs whatever code it finds. */
void inputs_accept_code(struct core *core, struct job *job);
/* The next task to start defines the code of the array. */
void inputs_forget_array(struct array *array);
void inputs_code_is_restored(struct core *core, uint64_t job);

#endif
