/* conversion — protects a save from fallback.convert, which rewrites the path that it is given.
 *
 * A copy takes the save's place for one attempt, so a trainer that looks for its saves finds the
 * converted one. The original waits in the holding directory, .waferd/conversion-JOB:
 *
 *     paths        the paths of the save; its time is the start of the conversion
 *     done         exists once the converter has succeeded; its time is the end
 *     NAME.aside   the original of each path
 *
 * Backups include that directory. After a crash, the next attempt can therefore put the original
 * back on any host.
 *
 * Errors  0, or a negative errno with the reason in `diag` */
#ifndef WAFERD_EXEC_FILES_RESTORE_CONVERSION_H
#define WAFERD_EXEC_FILES_RESTORE_CONVERSION_H

#include "exec/files/job_files.h"

struct conversion {
    struct job_files *job_files;
    const char *save; /* the absolute path of the resume point */
    /* At most one of these is set. Neither is if the save was a private copy already. */
    char *holding;      /* the holding directory, as a path in the tree */
    char *private_copy; /* the absolute path of the copy, if the original had to stay in place */
};

/* Whether the job's first host has converted the save in a directory that this host shares. */
bool conversion_is_leaders(const struct job_files *job_files, const char *save);
/* Call these before and after the converter. They take a struct conversion, and block. */
int conversion_begin(void *conversion, struct diag *diag);
int conversion_commit(void *conversion, struct diag *diag);

/* Put the original back, and delete the copy. If the program has saved over the copy, that save
 * stays and the original is moved aside. No process and no scan may be running. */
int conversion_undo(struct conversion *conversion, struct diag *diag);
/* The same for an earlier attempt that was cut off. It moves the copy aside and deletes nothing. */
int conversion_recover(struct job_files *job_files, struct diag *diag);

#endif
