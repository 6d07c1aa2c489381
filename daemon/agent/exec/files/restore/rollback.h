/* rollback — returns a job's state files to their versions in the checkpoint that it goes back to.
 *
 * A state file belongs to no save, and the program rewrites it as it trains. An example is
 * torchtune's recipe_state.pt, which counts the epochs. resume_choose() deals with the saves. */
#ifndef WAFERD_EXEC_FILES_RESTORE_ROLLBACK_H
#define WAFERD_EXEC_FILES_RESTORE_ROLLBACK_H

#include "exec/files/restore/resume.h"
#include "exec/files/saves/resume_choose.h"

/* Call this at each restart. It records the files that have changed since the last attempt ended,
 * so that a rollback after further attempts still leaves them alone. */
void rollback_note_edits(const struct job_files *job_files, const struct restart *restart);

/* Call this after the actions of a rollback's `choice`. Each restored file is moved aside first.
 * Returns 0, or a negative errno with the reason in `diag`. */
int rollback_state_files(struct resumption *self, const struct restart *restart,
                         const struct choice *choice, struct diag *diag);

/* An attempt that is held for its start or its loss may have saved already. It leaves the file
 * .waferd/rejected, which backups include, so that the next attempt rolls those saves back on any
 * disk. Returns true if this call has created the file. */
bool rollback_request(const struct job_files *job_files);
bool rollback_is_requested(const struct file_index *files);
void rollback_remove_request(const struct tree *tree);

#endif
