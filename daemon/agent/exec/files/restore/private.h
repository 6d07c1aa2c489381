/* private — gives an attempt its private saves; see files/private_saves.h. */
#ifndef WAFERD_EXEC_FILES_RESTORE_PRIVATE_H
#define WAFERD_EXEC_FILES_RESTORE_PRIVATE_H

#include "exec/files/job_files.h"

enum private_start {
    PRIVATE_KEEP_NEWER, /* the attempt gets those on the disk, and the stored ones */
    PRIVATE_ONLY_STORED,
    PRIVATE_NONE,
};
/* Prepare the directory for an attempt, and say whether it then has a complete save. Blocks.
 * Returns 0, or a negative errno with the reason in `diag`. No save is left in part. */
int private_restore(struct job_files *job_files, enum private_start start, bool *ret_has_save,
                    struct diag *diag);

#endif
