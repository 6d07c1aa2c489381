/* stored — reads a checkpoint of the attempt's start order from the vault.
 *
 * Errors  0, or a negative errno with the reason in `diag` */
#ifndef WAFERD_EXEC_FILES_RESTORE_STORED_H
#define WAFERD_EXEC_FILES_RESTORE_STORED_H

#include "exec/files/job_files.h"

/* Replace `ret` with the files that this host gets. */
int stored_load_index(struct job_files *job_files, const Wafer__CheckpointState *from,
                      struct file_index *ret, struct diag *diag);
/* For an older checkpoint, which has no index. `ret_path` is absolute. */
int stored_extract_archive(struct job_files *job_files, const Wafer__CheckpointState *from,
                           const char *directory, char **ret_path, uint64_t *ret_step,
                           struct diag *diag);

#endif
