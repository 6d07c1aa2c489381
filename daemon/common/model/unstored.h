/* unstored — a succeeded job whose final files are only in its output directory.
 *
 * Its last backup was skipped or deleted, so no stored checkpoint is its result. The text that
 * says where its unstored files are then begins with UNSTORED_RESULT. Records store that text. */
#ifndef WAFERD_MODEL_UNSTORED_H
#define WAFERD_MODEL_UNSTORED_H

#include <stdbool.h>
#include <string.h>

#include "record.pb-c.h"

#define UNSTORED_RESULT "the job's output directory"
/* A job's saves or weights are there, and are not backed up. */
#define UNSTORED_LINK "a directory behind a link in the job's output directory"

/* The detail of a job that has succeeded begins with this if a write may have failed. */
#define RESULT_IN_DOUBT "the job's files may be incomplete"

/* The client sets this detail of a checkpoint in place if its save no longer matches. */
#define IN_PLACE_CHANGED "changed"

static inline const char *in_place_state(const Wafer__Checkpoint *checkpoint)
{
    bool has_changed = checkpoint->detail && strcmp(checkpoint->detail, IN_PLACE_CHANGED) == 0;

    return has_changed ? IN_PLACE_CHANGED : "in place";
}

/* Originals.host for a directory that the nodes of a Slurm pool share. No host has this name. */
#define ANY_SLURM_NODE "the Slurm cluster"

/* `where` is ProgramExit.unstored, UsedState.unstored or Job.unstored_files, and may be NULL. */
static inline bool result_is_unstored(const char *where)
{
    return where && strncmp(where, UNSTORED_RESULT, strlen(UNSTORED_RESULT)) == 0;
}

/* Whether `newest`, the last checkpoint of a job that has succeeded, has its result in place. It
 * does if the vault has only freed it, because the host then had nothing more to store. */
static inline bool result_is_in_place(const Wafer__JobState *job,
                                      const Wafer__CheckpointState *newest)
{
    const Wafer__ProgramExit *exit = job->outcome ? job->outcome->exit : NULL;

    return newest && newest->in_place &&
           (newest->originals->is_result || !(exit && result_is_unstored(exit->unstored)));
}

#endif
