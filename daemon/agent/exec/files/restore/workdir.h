/* workdir — the working directory of a job with a code snapshot (model/code_snapshot.h).
 *
 * It is the job's private directory, so whatever the job writes there is stored. A file that is
 * still as the snapshot has it is not an output. Both functions block, and do nothing for other
 * jobs. */
#ifndef WAFERD_EXEC_FILES_RESTORE_WORKDIR_H
#define WAFERD_EXEC_FILES_RESTORE_WORKDIR_H

#include "exec/files/job_files.h"
#include "model/code_snapshot.h"

#define SCRATCH_STAGED_CODE "code" /* has the snapshot between the two calls */

/* Before the outputs are restored: unpack the snapshot aside, add its links, and list it in the
 * tree. Also write the import hooks. -ENOPKG */
int workdir_fetch(struct job_files *job_files, struct diag *diag);
/* Afterwards: move its files in, except where the job has written its own. */
int workdir_fill(struct job_files *job_files, struct diag *diag);

#endif
