/* files — blocking operations on whole files and directory trees.
 *
 * Errors  0 or a negative errno. A failed system call also leaves its errno set, and one that a
 *         signal interrupts is repeated */
#ifndef WAFERD_IO_FILES_H
#define WAFERD_IO_FILES_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/stat.h>
#include <sys/types.h>

#include "base/buffer.h"

int files_write_all(int fd, const void *bytes, size_t length);

/* Append the file's contents from offset 0.
 * -EFBIG  more than `limit` bytes; more than `limit` were then appended */
int files_read_all(int fd, size_t limit, struct buffer *ret);
int files_read_path(int directory, const char *path, size_t limit, struct buffer *ret);
/* The same from the current position, so also for a pipe or a socket. */
int files_read_rest(int fd, size_t limit, struct buffer *ret);
/* Append what one read gives, after waiting for at most `timeout_ms` (-1: no limit). Returns the
 * number of bytes, 0 at the end, or -ETIMEDOUT. */
ssize_t files_read_some(int fd, int timeout_ms, struct buffer *ret);
/* Read from the current position until `bytes` is full or the input ends. Returns the number of
 * bytes. It makes no other copy, so it suits secrets. */
ssize_t files_read_up_to(int fd, void *bytes, size_t length);

/* A file is written as its name, this text and six random characters, and then renamed. */
#define FILES_TEMPORARY ".tmp-"

struct replace_options {
    mode_t mode;              /* whatever the umask; 0 means 0600 */
    const struct stat *owner; /* NULL: the caller */
    bool keep_existing;       /* fail with -EEXIST if there is a file already */
    bool no_sync;             /* for a file that is of no use after a reboot */
};

/* Write a file atomically and durably: after any failure, `path` has its old contents or all of
 * the new ones. `options` may be NULL. */
int files_replace(int directory, const char *path, const void *bytes, size_t length,
                  const struct replace_options *options);

/* Create the missing directories above `path`, with mode 0700. */
int files_make_parents(int directory, const char *path);

/* Open the directory that holds the relative `path`, following no link below `root`. With `make`,
 * missing directories are created. Returns a descriptor or a negative errno. */
int files_open_parent(int root, const char *path, bool make);

/* Fill `bytes` from a file, or from a stream if `offset` is negative. -ENODATA: it ends early */
int files_read_exactly(int fd, int64_t offset, void *bytes, size_t length);

/* Set the modification time, without following a link. */
int files_set_time(int directory, const char *name, int64_t modified_ns);

/* False also if it cannot be read. */
bool files_is_empty_directory(int directory, const char *path);

/* Like rm -rf. Symbolic links are not followed, and a missing tree is not an error. */
int files_remove_tree(int directory, const char *path);

#endif
