/* cache — copies of a job's files in its scratch directory, by version.
 *
 * A capture protects files from the program until they are uploaded. An open descriptor protects a
 * file that is only renamed or deleted, and costs no write. A copy also protects one that is
 * overwritten. The cache keeps the copies of pending uploads and of the resume point. Neither a
 * copy nor a descriptor may take the space of the program's next two saves. */
#ifndef WAFERD_EXEC_FILES_CACHE_H
#define WAFERD_EXEC_FILES_CACHE_H

#include "base/map.h"
#include "exec/files/tree.h"

struct capture {
    enum {
        COPY_ALL,
        COPY_REWRITTEN, /* as the next, and files that are not part of a numbered save */
        COPY_CHEAP,     /* open files and logs, some small files, and all that can be reflinked */
    } copies;
    bool is_strict;      /* every closed file must be as it was scanned, not only the save */
    bool is_numbered;    /* the save has a new name each time */
    uint64_t room_bytes; /* that the program needs */
    struct map held;     /* result: descriptors plus 1, by version */
    bool has_copied_all; /* result */
};

/* Capture these files, which are reordered. `external` is the tree of those with FILE_EXTERNAL.
 * Without room, they are left to be uploaded from where they are.
 * -ESTALE: one has changed since the scan */
int cache_fill(const struct tree *tree, const struct tree *external, struct indexed_file **files,
               size_t count, struct capture *capture, struct diag *diag);
/* A new descriptor for a file that the capture holds open, or negative. */
int capture_open(const struct capture *capture, const struct indexed_file *file);
void capture_release(struct capture *capture);

int cache_open(const struct tree *tree, const struct indexed_file *file); /* or negative */
/* Delete every version that is not a key of `needed`. */
void cache_prune(const struct tree *tree, const struct map *needed);

/* Whether the file may change without a change of its times, so that only a checked copy counts. */
bool file_is_volatile(const struct indexed_file *file);
/* Whether a newer save makes reading this one a risk to the program; see struct tree. */
bool file_is_superseded(const struct tree *tree, const struct indexed_file *file);
/* Whether `fd` still has the bytes that the scan saw. A log may have grown. */
bool file_is_unchanged(int fd, const struct indexed_file *file);
/* Copy the first `bytes`, sharing blocks where the file system can. */
int file_copy(int from, int to, uint64_t bytes);

#endif
