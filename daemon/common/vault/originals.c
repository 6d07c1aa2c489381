#include "vault/originals.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include "archive/in_place.h"
#include "base/memory.h"
#include "io/clock.h"
#include "io/files.h"
#include "vault/pieces.h"

static bool has_contents(int root, const struct indexed_file *file, struct buffer *room)
{
    owned(fd_close) int fd =
        openat(root, file->path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    uint8_t *bytes = buffer_reserve(room, PIECE_BYTES_MAX);

    for (size_t i = 0; i < file->extent_count; i++) {
        struct extent extent = file->extents[i];
        extent.offset = 0;
        if (files_read_exactly(fd, -1, bytes, extent.bytes) < 0 ||
            !extent_is_intact(&extent, bytes))
            return false;
    }
    return true;
}

/* A reader of a checkpoint in place compares the modification time, so that must be equal too. */
static bool is_original(int root, const struct indexed_file *file, const struct stat *status,
                        struct buffer *room)
{
    if ((status->st_mode ^ file->mode) & S_IFMT)
        return false;
    if (file->flags & FILE_DIRECTORY)
        return true;
    if (timespec_ns(status->st_mtim) != file->modified_ns)
        return false;
    return !file_is_regular(file) ||
           ((uint64_t)status->st_size == file->bytes &&
            (timespec_ns(status->st_ctim) == file->changed_ns || has_contents(root, file, room)));
}

bool originals_will_last(const char *directory, uint64_t vault_device)
{
    struct statfs system;
    struct stat status;

    return statfs(directory, &system) == 0 && stat(directory, &status) == 0 &&
           (status.st_dev == vault_device ||
            (system.f_type != TMPFS_MAGIC && system.f_type != RAMFS_MAGIC));
}

bool originals_have_save(const Wafer__Originals *originals)
{
    owned(in_place_done) struct in_place found = { .lost_count = 0 };
    struct diag diag;
    bool needs_all = originals->is_result || !originals->save;

    if (in_place_scan(originals, &found, &diag) < 0 || (needs_all && found.lost_count))
        return false;
    return in_place_sync(originals->directory, &found.files, NULL) == 0;
}

static void compare_files(const struct file_index *index, struct originals_check *check)
{
    owned(fd_close) int root = open(index->header->directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    owned(buffer_done) struct buffer room = BUFFER_EMPTY;
    bool has_save = true, may_differ = index->header->save && !index->header->succeeded;

    check->has_all = check->has_every_path = true;
    index_foreach (index, file) {
        struct stat status;
        if (!has_save || !in_place_lists(index, file))
            continue;
        bool exists = fstatat(root, file->path, &status, AT_SYMLINK_NOFOLLOW) == 0;
        bool is_same = exists && is_original(root, file, &status, &room);
        check->has_every_path &= exists;
        check->has_all &= is_same;
        has_save &= is_same || (may_differ && !in_place_is_essential(index, file));
    }
    check->originals = has_save ? in_place_describe(index) : NULL;
    if (check->originals && !originals_have_save(check->originals))
        wafer__originals__free_unpacked(TAKE(check->originals), NULL);
}

int vault_check_originals(struct vault *vault, const Wafer__CheckpointState *checkpoint,
                          struct originals_check *ret, struct diag *diag)
{
    owned(index_done) struct file_index index = { .header = NULL };

    for (uint32_t member = 0; member < checkpoint->n_shards; member++) {
        int r = vault_index_read(vault, checkpoint, member, &index, diag);
        if (r < 0)
            return r;
    }
    if (!index.header)
        return diag_fail(diag, -EBADMSG, "the checkpoint has no index");
    index_merge(&index, 0, 1);
    *ret =
        (struct originals_check){ .is_announced = index.header->save &&
                                                  index.header->save->certainty == SAVE_ANNOUNCED };
    index_foreach (&index, file)
        ret->has_private_files |= path_is_within(file->path, PRIVATE_PREFIX);
    if (index.header->directory && !ret->has_private_files)
        compare_files(&index, ret);
    return 0;
}
