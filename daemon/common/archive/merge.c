/* Moves extracted files into a directory that has files of its own. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>

#include "archive/archive.h"
#include "base/memory.h"
#include "io/durable.h"
#include "io/files.h"
#include "model/file_index.h"

#define REPLACED OWN_DIRECTORY "/replaced"
enum { SLICE_BYTES = 1 << 20 };

static bool have_same_bytes(const struct merge *merge, const char *path, off_t bytes)
{
    owned(fd_close) int a = openat(merge->from, path, O_RDONLY | O_CLOEXEC);
    owned(fd_close) int b = openat(merge->to, path, O_RDONLY | O_CLOEXEC);
    owned(free) uint8_t *room = memory_resize(NULL, 2, SLICE_BYTES);

    for (off_t done = 0; done < bytes; done += SLICE_BYTES) {
        size_t length = bytes - done < SLICE_BYTES ? (size_t)(bytes - done) : SLICE_BYTES;
        if (files_read_exactly(a, done, room, length) < 0 ||
            files_read_exactly(b, done, room + SLICE_BYTES, length) < 0 ||
            memcmp(room, room + SLICE_BYTES, length) != 0)
            return false;
    }
    return true;
}

static bool is_same(const struct merge *merge, const char *path, const struct stat *new,
                    const struct stat *old)
{
    char a[PATH_MAX] = "", b[PATH_MAX] = "";

    if (S_ISLNK(new->st_mode))
        return readlinkat(merge->from, path, a, sizeof(a) - 1) > 0 &&
               readlinkat(merge->to, path, b, sizeof(b) - 1) > 0 && strcmp(a, b) == 0;
    return S_ISREG(new->st_mode) && S_ISREG(old->st_mode) &&
           new->st_size == old->st_size &&have_same_bytes(merge, path, new->st_size);
}

static int move_aside(struct merge *merge, const char *path)
{
    for (unsigned copy = 0;; copy++) {
        owned(free) char *aside = text_format(REPLACED "/%s.aside%.0u", path, copy);
        owned(fd_close) int parent = files_open_parent(merge->to, aside, true);
        if (parent < 0)
            return parent;
        if (faccessat(parent, basename(aside), F_OK, AT_SYMLINK_NOFOLLOW) == 0)
            continue;
        merge->aside_count++;
        return renameat(merge->to, path, parent, basename(aside)) < 0 ? -errno : 0;
    }
}

static int explain_sync(int error, const char *path, struct diag *diag)
{
    return error < 0
               ? diag_fail(diag, error, "cannot sync %s to the disk: %s", path, strerror(-error))
               : 0;
}

static int sync_target(const struct merge *merge, const char *path, struct diag *diag)
{
    return merge->is_durable ? explain_sync(durable_sync(merge->to, path), path, diag) : 0;
}

static int merge_directory(struct merge *merge, const char *path, struct diag *diag);

static int merge_entry(struct merge *merge, const char *path, struct diag *diag)
{
    struct stat new, old;
    int r = fstatat(merge->from, path, &new, AT_SYMLINK_NOFOLLOW) < 0 ? -errno : 0;

    if (r == 0 && fstatat(merge->to, path, &old, AT_SYMLINK_NOFOLLOW) == 0) {
        if (S_ISDIR(new.st_mode) && S_ISDIR(old.st_mode))
            return merge_directory(merge, path, diag);
        if (is_same(merge, path, &new, &old)) /* it may have been written a moment ago */
            return S_ISREG(old.st_mode) ? sync_target(merge, path, diag) : 0;
        if (merge->may_replace && !merge->may_replace(merge->userdata, path,
                                                      S_ISDIR(new.st_mode) || S_ISDIR(old.st_mode)))
            return 0;
        r = move_aside(merge, path);
    }
    if (r == 0 && renameat(merge->from, path, merge->to, path) < 0)
        r = -errno;
    return r < 0 ? diag_fail(diag, r, "cannot update %s: %s", path, strerror(-r)) : 0;
}

static int merge_directory(struct merge *merge, const char *path, struct diag *diag)
{
    struct dirent **entries = NULL;
    int count = scandirat(merge->from, *path ? path : ".", &entries, NULL, NULL);
    int r = count < 0 ? diag_fail(diag, -errno, "cannot list %s", path) : 0;

    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        owned(free) char *inner = text_format("%s%s%s", path, *path ? "/" : "", name);
        if (r == 0 && strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
            r = merge_entry(merge, inner, diag);
        free(entries[i]);
    }
    free(entries);
    return r < 0 ? r : sync_target(merge, *path ? path : ".", diag);
}

int archive_merge_with(struct merge *merge, struct diag *diag)
{
    int r = merge->is_durable ? durable_sync_tree(merge->from, ".") : 0;

    if (r < 0)
        return explain_sync(r, "the new files", diag);
    r = merge_directory(merge, "", diag);
    if (r < 0 || !merge->is_durable || !merge->aside_count)
        return r;
    return explain_sync(durable_sync_tree(merge->to, REPLACED), REPLACED, diag);
}

int archive_merge(int from, int to, size_t *ret_aside_count, struct diag *diag)
{
    struct merge merge = { .from = from, .to = to, .is_durable = true };
    int r = archive_merge_with(&merge, diag);

    *ret_aside_count = merge.aside_count;
    return r;
}
