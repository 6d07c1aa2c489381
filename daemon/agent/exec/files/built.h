/* built — recognises what a job installs in its snapshot: a virtual environment, a conda
 * environment or an .egg-info directory. These have the paths of one attempt, and are no results.
 */
#ifndef WAFERD_EXEC_FILES_BUILT_H
#define WAFERD_EXEC_FILES_BUILT_H

#include <stdbool.h>

#include "base/strings.h"

/* Where the results of a snapshot are. */
struct built_rules {
    const char *root;            /* of the snapshot; NULL: the job has none */
    const char *output_dir;      /* absolute, or NULL */
    char *announced;             /* the absolute path of a save, or NULL */
    const struct strings *globs; /* checkpoint.saves */
};

/* `path` is the absolute path of a directory below the root. One that overlaps the output directory
 * or a save is never skipped. */
bool built_is_skipped(const struct built_rules *rules, const char *path);

#endif
