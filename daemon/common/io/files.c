#include "io/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "io/durable.h"

enum { READ_BYTES_MIN = 8192, READ_BYTES_MAX = 1 << 20, RANDOM_CHARACTERS = 6 };

int files_write_all(int fd, const void *bytes, size_t length)
{
    for (size_t done = 0; done < length;) {
        ssize_t n = write(fd, (const char *)bytes + done, length - done);
        if (n < 0 && errno != EINTR)
            return -errno;
        done += n > 0 ? (size_t)n : 0;
    }
    return 0;
}

/* One read, from the current position if `offset` is negative. */
static ssize_t read_once(int fd, int64_t offset, void *bytes, size_t length)
{
    for (;;) {
        ssize_t n = offset < 0 ? read(fd, bytes, length) : pread(fd, bytes, length, offset);
        if (n >= 0 || errno != EINTR)
            return n < 0 ? -errno : n;
    }
}

/* The reads grow with the buffer, so that small files need little memory and large ones few calls.
 */
static ssize_t append_once(int fd, int64_t offset, struct buffer *ret)
{
    size_t room = ret->length < READ_BYTES_MAX ? ret->length + READ_BYTES_MIN : READ_BYTES_MAX;
    ssize_t n = read_once(fd, offset, buffer_reserve(ret, room), room);

    if (n > 0)
        buffer_grow(ret, (size_t)n);
    return n;
}

static int append_all(int fd, bool from_start, size_t limit, struct buffer *ret)
{
    for (size_t done = 0; done <= limit;) {
        ssize_t n = append_once(fd, from_start ? (int64_t)done : -1, ret);
        if (n <= 0)
            return (int)n;
        done += (size_t)n;
    }
    return -EFBIG;
}

int files_read_all(int fd, size_t limit, struct buffer *ret)
{
    return append_all(fd, true, limit, ret);
}

int files_read_rest(int fd, size_t limit, struct buffer *ret)
{
    return append_all(fd, false, limit, ret);
}

ssize_t files_read_some(int fd, int timeout_ms, struct buffer *ret)
{
    struct pollfd ready = { .fd = fd, .events = POLLIN };
    int count;

    while ((count = poll(&ready, 1, timeout_ms)) < 0)
        if (errno != EINTR)
            return -errno;
    return count ? append_once(fd, -1, ret) : -ETIMEDOUT;
}

static ssize_t fill(int fd, int64_t offset, void *bytes, size_t length)
{
    size_t done = 0;

    for (ssize_t n = 1; n > 0 && done < length; done += (size_t)n) {
        n = read_once(fd, offset < 0 ? -1 : offset + (int64_t)done, (char *)bytes + done,
                      length - done);
        if (n < 0)
            return n;
    }
    return (ssize_t)done;
}

ssize_t files_read_up_to(int fd, void *bytes, size_t length)
{
    return fill(fd, -1, bytes, length);
}

int files_read_exactly(int fd, int64_t offset, void *bytes, size_t length)
{
    ssize_t n = fill(fd, offset, bytes, length);

    return n < 0 ? (int)n : (size_t)n < length ? -ENODATA : 0;
}

int files_read_path(int directory, const char *path, size_t limit, struct buffer *ret)
{
    owned(fd_close) int fd = openat(directory, path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);

    return fd < 0 ? -errno : files_read_all(fd, limit, ret);
}

/* Like mkostemp(), which cannot work relative to a directory. Returns a descriptor. */
static int create_temporary(int directory, const char *path, char **ret_path)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";

    for (;;) {
        uint8_t suffix[RANDOM_CHARACTERS + 1] = { 0 };
        if (getrandom(suffix, RANDOM_CHARACTERS, 0) < 0)
            return -errno;
        for (size_t i = 0; i < RANDOM_CHARACTERS; i++)
            suffix[i] = (uint8_t)letters[suffix[i] % (sizeof(letters) - 1)];
        owned(free) char *temporary = text_format("%s" FILES_TEMPORARY "%s", path, suffix);
        int fd = openat(directory, temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (fd >= 0) {
            *ret_path = TAKE(temporary);
            return fd;
        }
        if (errno != EEXIST)
            return -errno;
    }
}

static int write_temporary(int fd, const void *bytes, size_t length,
                           const struct replace_options *options)
{
    if (options->owner && fchown(fd, options->owner->st_uid, options->owner->st_gid) < 0)
        return -errno;
    if (options->mode && fchmod(fd, options->mode) < 0)
        return -errno;
    int r = files_write_all(fd, bytes, length);
    return r == 0 && !options->no_sync && fsync(fd) < 0 ? -errno : r;
}

int files_replace(int directory, const char *path, const void *bytes, size_t length,
                  const struct replace_options *options)
{
    static const struct replace_options defaults;
    owned(free) char *temporary = NULL;
    int r = create_temporary(directory, path, &temporary);

    if (!temporary)
        return r;
    owned(fd_close) int fd = r;
    options = options ?: &defaults;
    r = write_temporary(fd, bytes, length, options);
    /* link() refuses to replace on every file system; NFS lacks RENAME_NOREPLACE. */
    if (r == 0 && (options->keep_existing ? linkat(directory, temporary, directory, path, 0)
                                          : renameat(directory, temporary, directory, path)) < 0)
        r = -errno;
    if (r < 0 || options->keep_existing)
        unlinkat(directory, temporary, 0);
    return r < 0 || options->no_sync ? r : durable_sync_name(directory, path);
}

int files_make_parents(int directory, const char *path)
{
    owned(free) char *copy = text_copy(path);

    for (char *slash = copy; *slash && (slash = strchr(slash + 1, '/'));) {
        *slash = '\0';
        if (mkdirat(directory, copy, 0700) < 0 && errno != EEXIST)
            return -errno;
        *slash = '/';
    }
    return 0;
}

int files_open_parent(int root, const char *path, bool make)
{
    const int flags = O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
    int fd = openat(root, ".", flags), error = errno;

    for (const char *slash; fd >= 0 && (slash = strchr(path, '/')); path = slash + 1) {
        owned(free) char *name = text_copy_length(path, (size_t)(slash - path));
        owned(fd_close) int parent = fd;
        fd = openat(parent, name, flags);
        if (fd < 0 && errno == ENOENT && make &&
            (mkdirat(parent, name, 0777) == 0 || errno == EEXIST))
            fd = openat(parent, name, flags);
        error = errno;
    }
    return fd < 0 ? -error : fd;
}

int files_set_time(int directory, const char *name, int64_t modified_ns)
{
    const int64_t second = 1000000000, rest = modified_ns % second;
    const struct timespec times[2] = {
        { .tv_nsec = UTIME_OMIT },
        { modified_ns / second - (rest < 0), rest < 0 ? rest + second : rest },
    };

    return utimensat(directory, name, times, AT_SYMLINK_NOFOLLOW) < 0 ? -errno : 0;
}

bool files_is_empty_directory(int directory, const char *path)
{
    owned(fd_close) int fd = openat(directory, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *list = fd < 0 ? NULL : fdopendir(fd);
    const struct dirent *entry;

    if (!list)
        return false;
    fd_take(&fd);
    do {
        errno = 0;
        entry = readdir(list);
    } while (entry && (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0));
    bool is_empty = !entry && errno == 0;
    closedir(list);
    return is_empty;
}

static int remove_entries(int directory, const char *path)
{
    int fd = openat(directory, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC), error = 0;
    DIR *list = fd < 0 ? NULL : fdopendir(fd);

    if (!list)
        return -errno;
    for (struct dirent *entry; (entry = readdir(list));) {
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        int r = files_remove_tree(fd, entry->d_name);
        error = error ? error : r;
    }
    closedir(list);
    return error;
}

int files_remove_tree(int directory, const char *path)
{
    if (unlinkat(directory, path, 0) == 0 || errno == ENOENT)
        return 0;
    if (errno != EISDIR)
        return -errno;
    if (unlinkat(directory, path, AT_REMOVEDIR) == 0)
        return 0;
    int r = remove_entries(directory, path);
    if (r == -EACCES && fchmodat(directory, path, 0700, 0) == 0)
        r = remove_entries(directory, path);
    return r == 0 && unlinkat(directory, path, AT_REMOVEDIR) < 0 ? -errno : r;
}
