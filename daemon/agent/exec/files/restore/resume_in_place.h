/* resume_in_place — the parts of a restart that use a checkpoint without a backup.
 *
 * The disk of the last attempt needs no check, because a restart looks at its saves anyway. Files
 * anywhere else must match the checkpoint, unless the job would otherwise start from step 0 beside
 * saves. All of this runs as the job's owner.
 *
 * Errors  0, or a negative errno with the reason in `diag`; -ENOPKG: a retry would not help */
#ifndef WAFERD_EXEC_FILES_RESTORE_RESUME_IN_PLACE_H
#define WAFERD_EXEC_FILES_RESTORE_RESUME_IN_PLACE_H

#include "archive/in_place.h"
#include "exec/files/restore/resume.h"
#include "exec/files/saves/resume_choose.h"

struct later {                        /* StartJob.in_place, as this host finds it */
    const Wafer__InPlaceStart *order; /* NULL: there is none, or this host cannot use it */
    bool is_here;                     /* the output directory is that of its attempt */
    bool is_adopted;                  /* it has only the same path, and its files have changed */
    struct in_place found;
    char *announced; /* the path of its save, if that was announced */
};
void later_donep(struct later *later);

/* Call this after job_files_claim(). It copies the files if the job has another directory now. If
 * they are not `is_here`, they take the place of the stored checkpoint. */
int later_find(struct resumption *self, struct later *later, struct diag *diag);
/* Add its unchanged files to the tree's scan, even if they are older than the directory's mark. */
void later_add_files(struct job_files *job_files, struct later *later);
/* Tell `restart` of its save, and correct `is_rollback`. */
int later_describe(struct resumption *self, const struct later *later, struct restart *restart,
                   struct diag *diag);
/* Make it the last checkpoint, so that the next one can tell whether the program has got further.
 */
void later_continue(struct job_files *job_files, const struct later *later);

/* Copy the base model to the empty `directory`, and set `init_path`. */
int resume_copy_initial(struct resumption *self, const Wafer__CheckpointState *checkpoint,
                        const char *directory, struct diag *diag);

#endif
