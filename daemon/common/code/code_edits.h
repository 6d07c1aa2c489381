/* code_edits — lists the watched files of a job that have been edited.
 *
 * The list is `edited` in CODE_EDITS, within the job's scratch directory. For each file, it has the
 * expected stamp in hexadecimal, a space, the absolute path and a NUL, and then the path of the
 * earlier version in code_store.h, which may be empty, and a NUL. */
#ifndef WAFERD_CODE_CODE_EDITS_H
#define WAFERD_CODE_CODE_EDITS_H

#include "code/code_watch.h"

#define CODE_EDITS ".waferd-code"

/* A failure only loses the changed lines. */
void code_edits_write(const char *directory, const char *store, const struct code_watch *watch);

struct code_edit {
    const char *path;
    const char *copy; /* NULL: an attempt on another host has read the earlier version */
    bool is_undone;
};
/* Call `each` for every file in the list. Returns their number. */
size_t code_edits_read(const char *directory,
                       void (*each)(void *userdata, const struct code_edit *edit), void *userdata);
/* Whether the list has files, and all of them have their earlier contents again. */
bool code_edits_are_undone(const char *directory);

#endif
