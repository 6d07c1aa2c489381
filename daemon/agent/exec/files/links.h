/* links — what a job writes behind links that leave its output directory.
 *
 * Such a directory may be shared, so nothing in it is backed up or moved. Only files that have
 * changed since the job first started count as the job's. These functions block. */
#ifndef WAFERD_EXEC_FILES_LINKS_H
#define WAFERD_EXEC_FILES_LINKS_H

#include "exec/files/job_files.h"

struct behind_links {
    char *file;          /* any of the job's files there; NULL: it has none */
    char *save;          /* the newest complete save with a known name, or NULL */
    uint64_t step;       /* of that save, as far as its name tells */
    int64_t modified_ns; /* likewise */
};
void behind_links_donep(struct behind_links *found);

/* Look behind the links of the last scan. The paths are relative to the output directory. */
struct behind_links links_search(struct job_files *job_files);
/* Add the job's files and directories behind those links, and behind the links there. They are
 * unsorted, and have absolute paths. `unlisted` gets the directories that may have more files. */
void links_list_files(const struct job_files *job_files, struct file_index *files,
                      struct strings *unlisted);
/* When the job first started, if an earlier search has found its files there. Otherwise 0. A job
 * with all its files behind links has no checkpoint that could tell. */
int64_t links_noted_since_ns(const struct job_files *job_files);

#endif
