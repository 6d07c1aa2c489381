#include "vault/originals.h"

#include <fcntl.h>
#include <sys/stat.h>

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

static bool is_original(int root, const struct indexed_file *file, struct buffer *room)
{
    struct stat status;

    if (fstatat(root, file->path, &status, AT_SYMLINK_NOFOLLOW) < 0 ||
        (status.st_mode ^ file->mode) & S_IFMT)
        return false;
    bool is_untouched = timespec_ns(status.st_mtim) == file->modified_ns &&
                        timespec_ns(status.st_ctim) == file->changed_ns;
    if (!file_is_regular(file))
        return is_untouched || file->flags & FILE_DIRECTORY;
    return (uint64_t)status.st_size == file->bytes &&
           (is_untouched || has_contents(root, file, room));
}

bool vault_has_originals(struct vault *vault, const Wafer__CheckpointState *checkpoint)
{
    owned(buffer_done) struct buffer room = BUFFER_EMPTY;
    struct diag diag;

    for (uint32_t member = 0; member < checkpoint->n_shards; member++) {
        owned(index_done) struct file_index index = { .header = NULL };
        if (vault_index_read(vault, checkpoint, member, &index, &diag) < 0 ||
            !index.header->directory)
            return false;
        owned(fd_close) int root = open(index.header->directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
        index_foreach (&index, file)
            if (file->flags & IN_TREE && !is_original(root, file, &room))
                return false;
    }
    return checkpoint->n_shards > 0;
}
