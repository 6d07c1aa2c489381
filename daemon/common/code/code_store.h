/* code_store — keeps the watched files that attempts have started with.
 *
 * A *version* is a list of paths and hashes, and is named by its own hash. Attempts with the same
 * code share one version, and versions share the copies of their unchanged files:
 *
 *     VERSION          a byte of flags, a stamp, a hash, a path and a NUL for each file
 *     files/STAMPHASH  the contents of one file
 *
 * All numbers have 16 hexadecimal digits. The store of a user is CODE_STORE, beside that user's
 * scratch directories, and host/programs/code_copies.c decides when its versions go. A job whose
 * files must not outlast it has its own store in CODE_EDITS. Only the owner can read either. */
#ifndef WAFERD_CODE_CODE_STORE_H
#define WAFERD_CODE_CODE_STORE_H

#include "code/code_watch.h"

#define CODE_STORE   ".code"
#define CODE_PARTIAL ".partial" /* follows the name of a partial version in Job.code_copies */

struct code_file {
    char *path;           /* relative, if it is in the working directory */
    uint64_t stamp, hash; /* see code_file_hash() */
    bool is_imported;     /* only the running program has named it */
};

struct code_version { /* zeroed: empty */
    struct code_file *files;
    size_t count, capacity;
    bool is_partial; /* the search has reached a limit */
};

/* Such a file is not copied, and its lines are never shown. */
bool code_name_is_secret(const char *path);
/* A secret file has only the few bits of its stamp, which do not give its contents away. */
uint64_t code_file_hash(const char *path, const void *bytes, size_t length);

uint64_t code_store_version_of(const struct code_watch *watch);
/* Write what the store lacks of that version. Returns the number of new bytes. A failure only loses
 * the changed lines. */
uint64_t code_store_add(const char *store, const struct code_watch *watch);
/* The path of a copy with this stamp, or NULL. The caller frees it. */
char *code_store_find(const char *store, uint64_t stamp);

/* Both return false if the store lacks it, or has a damaged one. */
bool code_store_read_version(const char *store, uint64_t name, struct code_version *ret);
bool code_store_read_file(const char *store, const struct code_file *file, struct buffer *ret);
void code_version_done(struct code_version *version);
static inline void code_version_donep(struct code_version *version)
{
    code_version_done(version);
}

/* Delete these versions, any that is unused for `age_max_s`, and the copies that no other has. */
bool code_store_discard(const char *store, const uint64_t *names, size_t count, int64_t age_max_s);

#endif
