/* in_place — the files of a checkpoint that are only in the user's directory.
 *
 * Wafer__Originals describes them by hashes of their paths, sizes and modification times, so it
 * fits in a record and names no file. A reader finds the paths by walking the directory with its
 * own permissions. It follows no link below that directory.
 *
 * The essential files are those of the save, and of the model if the checkpoint is a result. If it
 * is not known which files those are, all but the logs are essential. The others may have changed.
 *
 * An index has at most 256 entries. With more files, one entry covers all that are below a
 * directory, and a second index lists only the essential files.
 *
 * Errors  0, or a negative errno with the reason in `diag` */
#ifndef WAFERD_ARCHIVE_IN_PLACE_H
#define WAFERD_ARCHIVE_IN_PLACE_H

#include <stdatomic.h>

#include "model/file_index.h"
#include "record.pb-c.h"

#define FILE_CHANGED (1U << 27) /* a flag of in_place_scan() */

/* Whether this entry of `index` must be in the directory for the checkpoint to be whole. */
bool in_place_lists(const struct file_index *index, const struct indexed_file *file);
bool in_place_is_essential(const struct file_index *index, const struct indexed_file *file);
/* Whether the file is part of the final model. `index` is a result. */
bool index_is_in_model(const struct file_index *index, const struct indexed_file *file);
/* The caller frees the result. */
Wafer__Originals *in_place_describe(const struct file_index *index);
/* Leave the essential paths with the directory, so that a scan can name a file that is missing. */
void in_place_note_paths(const struct file_index *index);

struct in_place {
    struct file_index files; /* those that were found */
    size_t lost_count;       /* files that are not essential, and have changed or are missing */
    bool is_usable;          /* the essential files are unchanged */
};
void in_place_donep(struct in_place *found);
/* For a warning: the files that a copy lacks, such as "train.log and 2 more files". The caller
 * frees it. */
char *in_place_lost_text(const struct in_place *found);

/* -ESTALE: an essential file has changed or is missing; `ret` is set then too */
int in_place_scan(const Wafer__Originals *originals, struct in_place *ret, struct diag *diag);
/* The path in `files` that has this hash from Wafer__Originals, or NULL. */
const char *in_place_path(const struct file_index *files, uint64_t hash);

/* Write these files and their directories to the disk. A missing file is skipped. `is_ended` is as
 * below. Returns 0 or a negative errno. */
int in_place_sync(const char *directory, const struct file_index *files,
                  const atomic_bool *is_ended);

/* What the copy of a link points to. An absolute link within the directory becomes relative, as in
 * a backup. The caller frees it. */
char *in_place_link_target(const char *directory, const struct indexed_file *file);

struct in_place_copy {
    const char *to;              /* a directory; a file that it has already stays */
    const atomic_bool *is_ended; /* stops the copy with -ECANCELED; may be NULL */
};
/* Copy the unchanged files, with their modes and times. -ESTALE: one has changed since the scan */
int in_place_copy(const Wafer__Originals *originals, const struct in_place *found,
                  const struct in_place_copy *options, struct diag *diag);

#endif
