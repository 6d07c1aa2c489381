/* attempt_files — where a job's files are (ResultState), and what an attempt has saved
 * (ProgramExit.Saved).
 *
 * Older records and spools say this in sentences and in three flags. Only this file reads those.
 * A ResultState that is returned borrows its strings. */
#ifndef WAFERD_MODEL_ATTEMPT_FILES_H
#define WAFERD_MODEL_ATTEMPT_FILES_H

#include <stdbool.h>

#include "agent.pb-c.h"

/* ResultState.doubt begins with this. */
#define RESULT_IN_DOUBT  "the job's files may be incomplete"
#define BEHIND_LINK_TEXT "a directory behind a link in the job's output directory"

/* The words that follow "job N" in a refusal. */
const char *result_lack_text(Wafer__ResultState__Lack lack);

Wafer__ResultState result_of_job(const Wafer__JobState *job);
Wafer__ResultState result_of_view(const Wafer__Job *view);

/* Add the files that another attempt or host has left, and its doubt. `other` may be NULL. */
void result_merge(Wafer__ResultState *result, const Wafer__ResultState *other);

/* Whether `newest`, the last checkpoint of a job that has succeeded, has its result in place. It
 * does if the vault has only freed it, because the host then had nothing more to store. */
bool result_is_in_place(const Wafer__JobState *job, const Wafer__CheckpointState *newest);

/* The places of the files that the vault lacks, for the fields `unstored` and `unstored_files`, or
 * NULL. The caller frees it. */
char *result_unstored_text(const Wafer__ResultState *result);
/* Set `result_state` and `unstored_files`. `result` may borrow from the view. */
void result_set_in_view(Wafer__Job *view, Wafer__ResultState result);

struct translated_end {
    Wafer__AttemptEnd end;
    Wafer__ProgramExit exit;
    Wafer__ResultState result;
};

/* An agent's report in which an exit always has `result` and `saved`. The returned report is in
 * `storage`, and borrows from `end`. */
const Wafer__AttemptEnd *attempt_end_translate(const Wafer__AttemptEnd *end,
                                               struct translated_end *storage);

/* Raise `saved`, unless it is already higher. */
void exit_note_saved(Wafer__ProgramExit *exit, Wafer__ProgramExit__Saved saved);
/* Whether the attempt has saved progress that its checkpoints do not show. `exit` may be NULL. */
bool exit_has_progress(const Wafer__ProgramExit *exit);

#endif
