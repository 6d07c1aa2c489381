/* private_saves — the saves that an adapter makes for itself, which the program never sees.
 *
 * They are in PRIVATE_SAVES below the attempt's `node_dir`, and so in no scan of the job's tree.
 * adapters/facts.py describes their files. A save's *name* is its path in an index,
 * PRIVATE_SAVES_PREFIX/CALL/step-N. A checkpoint has at most one for each call. */
#ifndef WAFERD_EXEC_FILES_PRIVATE_SAVES_H
#define WAFERD_EXEC_FILES_PRIVATE_SAVES_H

#include "exec/files/job_files.h"

/* Whether the job's adapter makes private saves, and the job has not turned them off. */
bool private_saves_are_wanted(const struct attempt *attempt);
/* Why this host has no place for them, or 0. */
Wafer__RestartForecast__Unsaved private_saves_obstacle(const struct attempt *attempt);
char *private_saves_directory(const struct attempt *attempt); /* absolute; the caller frees it */
/* The name of the save at this path of a fact, or NULL if it is malformed. The caller frees it. */
char *private_saves_name(const char *path);

/* The files of all saves on this disk, without drafts. */
struct file_index private_saves_scan(const struct attempt *attempt);
char *private_saves_name_of(const struct indexed_file *file); /* of its save; the caller frees it */
bool private_saves_is_complete(const struct file_index *files, const char *name);

/* `reported`, and then the newest complete save of each other call on this disk. The list is empty
 * if `reported` is gone. */
struct strings private_saves_newest(const struct job_files *job_files, const char *reported);
/* Those of the last verified checkpoint, as far as their calls still have any on this disk. The
 * call of `outdated`, which may be NULL, is left out. */
struct strings private_saves_stored(const struct job_files *job_files, const char *outdated);
/* Add this host's files of `names`. They come from the disk if the checkpoint
 * `is_private`, or else from the last verified one. Returns false if one has no files. */
bool private_saves_add(const struct job_files *job_files, const struct strings *names,
                       struct checkpoint *checkpoint);

void private_saves_remove(const struct attempt *attempt);
/* Remove them, and keep the adapter from making more in this attempt. Returns false if it had no
 * directory. */
bool private_saves_revoke(const struct attempt *attempt);

#endif
