/* restore — puts stored versions of files into a tree. It fetches only what this host lacks, and
 * moves whatever else has the path aside.
 *
 * Errors  0, or a negative errno with the reason in `diag` */
#ifndef WAFERD_EXEC_FILES_RESTORE_RESTORE_H
#define WAFERD_EXEC_FILES_RESTORE_RESTORE_H

#include "exec/files/aside.h"
#include "exec/files/transfer.h"

#define FILE_WANTED (1U << 28)

struct restore {
    struct transfer *store;
    struct tree *tree;
    struct aside *aside; /* NULL: a different file stays where it is */
    uint32_t essential;  /* -EBADMSG if a file with this flag has no good stored copy */
    size_t damaged_count, kept_count;
};

/* Restore the entries that have FILE_WANTED, and clear that flag. Those that are then in place are
 * recorded in the tree's scan, so that they are not uploaded again. */
int restore_files(struct restore *restore, struct file_index *index, struct diag *diag);
/* Whether the file `fd` begins with the bytes of this stored version. */
bool restore_is_prefix(const struct indexed_file *stored, int fd);

#endif
