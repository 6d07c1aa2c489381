/* code_watch — notices an edit of a project's sources and settings.
 *
 * The watched files are those of code_search.h, without installed packages, other users' files
 * outside the working directory, and the program's outputs. A *stamp* has a hash of a file's path
 * in its upper 40 bits, and one of its contents in the rest. Stamps are stored, so their formula
 * must not change. */
#ifndef WAFERD_CODE_CODE_WATCH_H
#define WAFERD_CODE_CODE_WATCH_H

#include "base/buffer.h"
#include "base/strings.h"
#include "job.pb-c.h"

#define STAMP_CONTENTS ((UINT64_C(1) << 24) - 1) /* these bits are of code_contents_hash() */
enum { WATCHED_FILES_MAX = 400, WATCHED_FILE_BYTES = 1 << 20, WATCHED_BYTES = 4 << 20 };

struct watched_file {
    char *path;
    uint64_t stamp, expected; /* `stamp` is 0 if the file is gone */
    uint64_t version;         /* of its inode, size and times, when it was last read */
    struct buffer contents;   /* when the watch began */
    uint64_t hash;            /* of `contents` */
    bool is_imported;         /* an adapter has named it */
    bool is_new;              /* the earlier stamps lack it */
};

struct code_project {
    const Wafer__JobSpec *spec;
    const char *workdir;
    const char *(*variable)(void *userdata, const char *name);
    void *userdata;
    struct strings known;    /* borrowed, as the next two: further files to watch */
    struct strings excluded; /* the directories of outputs */
    struct strings datasets;
    const uint64_t *earlier; /* the expected stamps; a file that has none is expected as it is */
    size_t earlier_count;
    size_t files_max;
};

struct code_watch { /* zeroed: empty */
    struct watched_file *files;
    size_t count, capacity, bytes;
    char *workdir;
    bool is_partial; /* a limit has left files out */
};

/* This reads the files, and gives up after five seconds. */
void code_watch_begin(struct code_watch *watch, const struct code_project *project);
void code_watch_done(struct code_watch *watch);
static inline void code_watch_donep(struct code_watch *watch)
{
    code_watch_done(watch);
}
/* Also watch this absolute path, if it is a source of the project. Returns its entry if that is
 * new.
 */
const struct watched_file *code_watch_add(struct code_watch *watch, const char *path);
/* Stop watching the files that the earlier stamps lack. */
void code_watch_drop_new(struct code_watch *watch);
/* Expect each file as it is now. */
void code_watch_accept(struct code_watch *watch);
/* Read the files that have been touched. Returns whether a stamp has changed. */
bool code_watch_refresh(struct code_watch *watch);

static inline bool watched_file_is_edited(const struct watched_file *file)
{
    return file->stamp != file->expected;
}
/* Such as "run.sh, c.yaml and 3 more", or NULL if no file is edited. The caller frees it. */
char *code_watch_edited_names(const struct code_watch *watch);
uint64_t code_contents_hash(const void *bytes, size_t length);
/* Whether the file at `path` has the contents of `stamp`. */
bool code_stamp_matches(uint64_t stamp, const char *path);

/* The expected stamps in hexadecimal. The caller frees the results of both functions. */
char *code_watch_format(const struct code_watch *watch);
uint64_t *code_stamps_parse(const char *text, size_t *ret_count);

#endif
