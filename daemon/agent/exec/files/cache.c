#include "exec/files/cache.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/statvfs.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "io/disk_quota.h"
#include "io/file_systems.h"
#include "io/files.h"
#include "io/system.h"

#define MARGIN_BYTES       (UINT64_C(16) << 20)
#define SLICE_BYTES        (UINT64_C(1) << 20)
#define TICK_NS            INT64_C(11000000)
#define SMALL_COPIES_BYTES (UINT64_C(16) << 20) /* of one capture */
enum { HELD_MAX = 256 };                        /* descriptors of one capture */

static char *cache_path(const struct tree *tree, const struct indexed_file *file)
{
    return text_format("%s/cache/%016" PRIx64, tree->scratch, file->version);
}

static char *cache_directory(const struct tree *tree)
{
    return text_format("%s/cache", tree->scratch);
}

int cache_open(const struct tree *tree, const struct indexed_file *file)
{
    owned(free) char *path = cache_path(tree, file);
    owned(fd_close) int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct stat status;

    /* A finished copy has time 1, so one that was written to since is not used. */
    return fd >= 0 && fstat(fd, &status) == 0 && (uint64_t)status.st_size == file->bytes &&
                   status.st_mtime == 1
               ? fd_take(&fd)
               : -ENOENT;
}

bool file_is_unchanged(int fd, const struct indexed_file *file)
{
    struct stat status;

    if (fstat(fd, &status) < 0)
        return false;
    if (!(file->flags & FILE_PARTS) && (uint64_t)status.st_size > file->bytes)
        return tree_hash_before(fd, file->bytes) == file->tail;
    return (uint64_t)status.st_size == file->bytes &&
           timespec_ns(status.st_mtim) == file->modified_ns;
}

bool file_is_volatile(const struct indexed_file *file)
{
    return (file->flags & (FILE_OPEN | FILE_APPENDED)) == FILE_OPEN;
}

bool file_is_superseded(const struct tree *tree, const struct indexed_file *file)
{
    return file->flags & PART_OF_SAVE && file->modified_ns < tree->superseded_ns;
}

static int copy_range(int from, int to, off_t done, uint64_t end)
{
    while ((uint64_t)done < end) {
        ssize_t n = copy_file_range(from, &done, to, NULL, end - (uint64_t)done, 0);
        if (n < 0 && errno != ENOSPC) /* between two file systems */
            n = sendfile(to, from, &done, end - (uint64_t)done);
        if (n <= 0)
            return n < 0 ? -errno : -ENODATA;
    }
    return 0;
}

int file_copy(int from, int to, uint64_t bytes)
{
    return copy_range(from, to, 0, bytes);
}

static bool have_same_bytes(int a, int b, uint64_t bytes)
{
    owned(free) uint8_t *room = memory_resize(NULL, 2, SLICE_BYTES);

    for (uint64_t done = 0; done < bytes; done += SLICE_BYTES) {
        size_t length = bytes - done < SLICE_BYTES ? bytes - done : SLICE_BYTES;
        if (files_read_exactly(a, (int64_t)done, room, length) < 0 ||
            files_read_exactly(b, (int64_t)done, room + SLICE_BYTES, length) < 0 ||
            memcmp(room, room + SLICE_BYTES, length) != 0)
            return false;
    }
    return true;
}

/* A second write within the same tick of the file system's clock would go unnoticed. */
static void await_next_tick(const struct tree *tree, const struct indexed_file *file)
{
    int64_t tick_ns = TICK_NS + (file->changed_ns % SECOND_NS ? 0 : SECOND_NS);
    int64_t left_ns = file->changed_ns + tick_ns - realtime_ns() - tree->clock_offset_ns;

    if (left_ns > 0 && left_ns <= tick_ns)
        usleep((useconds_t)(left_ns / 1000));
}

/* SQLite's rollback journal has contents while a transaction writes to its database. */
static bool is_in_transaction(const struct tree *tree, const struct indexed_file *file)
{
    owned(free) char *journal = text_format("%s-journal", file->path);
    owned(buffer_done) struct buffer start = BUFFER_EMPTY;

    tree_probes.read(tree, journal, 0, 1, &start);
    return start.length > 0 && buffer_data(&start)[0] != 0;
}

static int copy_in(const struct tree *tree, const struct tree *source, int from,
                   const struct indexed_file *file, bool only_reflink)
{
    owned(free) char *path = cache_path(tree, file);
    owned(fd_close) int to = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    uint64_t slice = tree->superseded_ns ? SLICE_BYTES : file->bytes;
    int r = to < 0 ? -ENOSPC : 0;

    if (r == 0 && only_reflink &&
        (ioctl(to, FICLONE, from) < 0 || ftruncate(to, (off_t)file->bytes) < 0))
        r = -EOPNOTSUPP;
    for (uint64_t done = 0; r == 0 && !only_reflink && done < file->bytes; done += slice) {
        uint64_t end = file->bytes - done < slice ? file->bytes : done + slice;
        if (file_is_superseded(tree, file))
            r = -ESTALE;
        else if (copy_range(from, to, (off_t)done, end) < 0)
            r = -ENOSPC;
    }
    bool is_unstable = r == 0 && file_is_volatile(file) &&
                       (!have_same_bytes(from, to, file->bytes) || is_in_transaction(source, file));
    if (is_unstable || !file_is_unchanged(from, file))
        r = -ESTALE;
    if (r == 0 && futimens(to, (struct timespec[]){ { .tv_sec = 1 }, { .tv_sec = 1 } }) < 0)
        r = -ENOSPC;
    if (r < 0)
        unlink(path);
    return r;
}

static int compare_sizes(const void *left, const void *right)
{
    const struct indexed_file *a = *(void *const *)left, *b = *(void *const *)right;

    return (a->bytes > b->bytes) - (a->bytes < b->bytes);
}

/* An open file must not keep the program from removing the directory of its previous save. */
static bool may_hold(int fd)
{
    return !file_system_of(fd).keeps_deleted;
}

/* Whether `bytes` fit at `path` twice, because the vault may be on the same disk. */
static bool has_room(const char *path, uint64_t bytes, uint64_t room_bytes)
{
    uint64_t needed_bytes = 2 * bytes + room_bytes + MARGIN_BYTES;
    struct statvfs system;

    if (disk_quota_read(AT_FDCWD, path).left_bytes < needed_bytes)
        return false;
    return statvfs(path, &system) < 0 || !system.f_blocks ||
           disk_free_bytes(&system) >= needed_bytes;
}

static bool may_copy(const struct tree *tree, uint64_t bytes, uint64_t room_bytes)
{
    struct stat scratch, root;
    bool is_other_disk = stat(tree->scratch, &scratch) == 0 && stat(tree->root, &root) == 0 &&
                         scratch.st_dev != root.st_dev;

    if (tree->scratch_limit_bytes &&
        disk_usage_bytes(tree->scratch, "") + bytes > tree->scratch_limit_bytes)
        return false;
    if (file_system_at(tree->scratch).is_in_memory && !file_system_at(tree->root).is_in_memory)
        return false; /* the copies would count towards the job's memory limit */
    return has_room(tree->scratch, bytes, is_other_disk ? 0 : room_bytes);
}

/* `smaller_bytes` is the size of the capture's files that come before this one. */
static bool wants_copy(const struct capture *capture, const struct indexed_file *file,
                       uint64_t smaller_bytes)
{
    bool has_new_name = capture->is_numbered && file->flags & PART_OF_SAVE;

    return capture->copies == COPY_ALL || (capture->copies == COPY_REWRITTEN && !has_new_name) ||
           file->flags & (FILE_OPEN | FILE_APPENDED) ||
           (file->bytes < SMALL_FILE_BYTES && smaller_bytes < SMALL_COPIES_BYTES);
}

enum protection { COPY = 1 << 0, REFLINK = 1 << 1, HOLD = 1 << 2 };

/* Use the first of `ways` that works. Returns 1 for a copy, and 0 otherwise. -ESTALE */
static int protect(const struct tree *tree, const struct tree *source,
                   const struct indexed_file *file, unsigned ways, struct capture *capture)
{
    owned(fd_close) int fd = tree_open(source, file->path);

    if (fd < 0)
        return -ESTALE;
    await_next_tick(tree, file);
    int r = ways & (COPY | REFLINK) ? copy_in(tree, source, fd, file, !(ways & COPY)) : -ENOSPC;
    if (r == 0 || r == -ESTALE)
        return r == 0 ? 1 : r;
    if (!file_is_unchanged(fd, file))
        return -ESTALE;
    if (ways & HOLD && may_hold(fd) && !map_get(&capture->held, file->version))
        map_put(&capture->held, file->version, (void *)(intptr_t)(fd_take(&fd) + 1));
    return 0;
}

int cache_fill(const struct tree *tree, const struct tree *external, struct indexed_file **files,
               size_t count, struct capture *capture, struct diag *diag)
{
    owned(free) char *directory = cache_directory(tree);
    uint64_t bytes = 0, copied_bytes = 0;
    size_t missing = 0;

    for (size_t i = 0; i < count; i++) {
        owned(fd_close) int fd = cache_open(tree, files[i]);
        if (fd < 0)
            files[missing++] = files[i];
    }
    capture->has_copied_all = true;
    if (missing == 0)
        return 0;
    qsort(files, missing, sizeof(void *), compare_sizes); /* small files change soonest */
    for (size_t i = 0; i < missing; bytes += files[i++]->bytes)
        copied_bytes += wants_copy(capture, files[i], bytes) ? files[i]->bytes : 0;
    /* A reflink or a descriptor takes space too, once the program has deleted the file. */
    unsigned allowed = (may_copy(tree, copied_bytes, capture->room_bytes) ? COPY : 0) |
                       (may_copy(tree, bytes, capture->room_bytes) ? REFLINK : 0) |
                       (has_room(tree->root, bytes / 2, capture->room_bytes) ? HOLD : 0);
    if (allowed & COPY)
        mkdir(directory, 0700);
    bytes = 0;
    for (size_t i = 0; i < missing; bytes += files[i++]->bytes) {
        const struct indexed_file *file = files[i];
        unsigned ways = (wants_copy(capture, file, bytes) ? COPY : 0) |
                        (missing - i <= HELD_MAX ? REFLINK | HOLD : 0);
        int r = protect(tree, file->flags & FILE_EXTERNAL ? external : tree, file, ways & allowed,
                        capture);
        bool is_needed =
            file->flags & PART_OF_SAVE || (capture->is_strict && !(file->flags & FILE_OPEN));
        if (r < 0 && is_needed)
            return diag_fail(diag, r, "%s changed while it was being copied", file->path);
        capture->has_copied_all &= r != 0;
    }
    return 0;
}

int capture_open(const struct capture *capture, const struct indexed_file *file)
{
    int fd = (int)(intptr_t)map_get(&capture->held, file->version) - 1;

    return fd < 0 ? -ENOENT : fcntl(fd, F_DUPFD_CLOEXEC, 0);
}

void capture_release(struct capture *capture)
{
    size_t cursor = 0;

    for (void *held; (held = map_next(&capture->held, &cursor));)
        close((int)(intptr_t)held - 1);
    map_done(&capture->held);
    capture->held = (struct map)MAP_EMPTY;
}

void cache_prune(const struct tree *tree, const struct map *needed)
{
    owned(free) char *directory = cache_directory(tree);
    DIR *list = opendir(directory);

    if (!list)
        return;
    for (struct dirent *entry; (entry = readdir(list));)
        if (entry->d_name[0] != '.' &&
            !map_get(needed, strtoull(entry->d_name, NULL, 16) & INT64_MAX))
            unlinkat(dirfd(list), entry->d_name, 0);
    closedir(list);
}
