/* unstored — a succeeded job whose final files are only in its output directory.
 *
 * Its last backup was skipped or deleted, so none of its checkpoints is its result. The text that
 * says where its unstored files are then begins with UNSTORED_RESULT. Records store that text. */
#ifndef WAFERD_MODEL_UNSTORED_H
#define WAFERD_MODEL_UNSTORED_H

#include <stdbool.h>
#include <string.h>

#define UNSTORED_RESULT "the job's output directory"

/* `where` is ProgramExit.unstored, UsedState.unstored or Job.unstored_files, and may be NULL. */
static inline bool result_is_unstored(const char *where)
{
    return where && strncmp(where, UNSTORED_RESULT, strlen(UNSTORED_RESULT)) == 0;
}

#endif
