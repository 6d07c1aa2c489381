/* archive — the files of a program's checkpoint as one stream of bytes.
 *
 * The stream is a sequence of records. A record is a type byte, the length of its path (2 bytes),
 * a number (8 bytes, both little endian) and the path:
 *
 *     F, X  a regular or an executable file; the number is its size, and its contents follow
 *     f, x  the same, but it does not replace an earlier file of that path
 *     D     a directory
 *     S, L  the target of a symbolic link, and then its path
 *     M, T  the number is the mode of an earlier file, or its time in nanoseconds
 *     P     the end of one host's part
 *     E     the end; the path, which may be empty, is what to resume from, and the number its step
 *
 * Exports and code snapshots use it. An older checkpoint is stored in it too, without S, L, M
 * and T. Extraction follows no link, so it cannot leave its directory.
 *
 * Errors  0, or a negative errno with the reason in `diag` */
#ifndef WAFERD_ARCHIVE_ARCHIVE_H
#define WAFERD_ARCHIVE_ARCHIVE_H

#include <endian.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/diag.h"

#define ARCHIVE_HEADER_BYTES 11

static inline void archive_add_record(struct buffer *archive, char type, const char *path,
                                      uint64_t number)
{
    uint16_t length = htole16((uint16_t)strlen(path));

    number = htole64(number);
    buffer_append(archive, &type, 1);
    buffer_append(archive, &length, sizeof(length));
    buffer_append(archive, &number, sizeof(number));
    buffer_append_text(archive, path);
}

struct extraction {
    int root, file;
    bool will_sync; /* the caller syncs the files afterwards, so their writing starts at once */
    struct buffer header;
    uint64_t left_bytes; /* of `file` */
    uint64_t fed_bytes;  /* during `list`, the offset of the file's contents in the stream */
    char *path;          /* of the current record; once complete, what to resume from */
    char *target;        /* of the next link */
    uint64_t resume_step;
    bool is_complete;
    /* If set, this is called for each file and link, and nothing is written. `link` may be NULL. */
    void (*list)(void *userdata, const char *path, uint64_t bytes, const char *link);
    void *userdata;
};

/* `root` is an empty directory, borrowed. */
void extraction_init(struct extraction *extraction, int root, bool will_sync);
void extraction_done(struct extraction *extraction);
/* Take the next bytes of the stream, in pieces of any size. -EBADMSG: not a valid archive */
int extraction_feed(struct extraction *extraction, const uint8_t *bytes, size_t length,
                    struct diag *diag);

struct merge {
    int from, to; /* directories on the same file system */
    /* Asked about each path that differs in `to`. `is_directory`: it is one on either side. If this
     * returns false, both entries stay where they are. NULL: always true. */
    bool (*may_replace)(void *userdata, const char *path, bool is_directory);
    void *userdata;
    bool is_durable;    /* a file reaches the disk before it moves, and its new name afterwards */
    size_t aside_count; /* a result */
};

/* Move the files of `from` into `to`, through no link. A file there that differs is first moved to
 * .waferd/replaced/PATH.aside, and the others stay. */
int archive_merge_with(struct merge *merge, struct diag *diag);
/* The same, durably and without a question. */
int archive_merge(int from, int to, size_t *ret_aside_count, struct diag *diag);

#endif
