#include "exec/files/restore/restore.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "exec/files/cache.h"
#include "io/files.h"
#include "io/parallel.h"

enum { TEMPORARY_SIZE = 64 };

struct item {
    struct indexed_file *file;
    enum { ITEM_KEPT, ITEM_PRESENT, ITEM_MISSING, ITEM_READY } state;
    atomic_bool is_damaged;
    char temporary[TEMPORARY_SIZE]; /* beside its final name */
};

struct fetch { /* of one extent */
    struct item *item;
    const struct extent *extent;
    uint64_t offset;
};

struct work {
    struct restore *restore;
    struct item *items;
    size_t count;
    struct fetch *fetches; /* by piece */
    size_t fetch_count, fetch_capacity;
};

static int cannot_write(const struct item *item, int error, struct diag *diag)
{
    return diag_fail(diag, error, "cannot write %s: %s", item->file->path, strerrordesc_np(-error));
}

static bool has_contents(int fd, const struct indexed_file *file, struct buffer *room)
{
    uint8_t *bytes = buffer_reserve(room, PIECE_BYTES_MAX);
    int64_t offset = 0;

    for (size_t i = 0; i < file->extent_count; i++) {
        struct extent extent = file->extents[i];
        extent.offset = 0;
        if (files_read_exactly(fd, offset, bytes, extent.bytes) < 0 ||
            !extent_is_intact(&extent, bytes))
            return false;
        offset += extent.bytes;
    }
    return true;
}

bool restore_is_prefix(const struct indexed_file *stored, int fd)
{
    owned(buffer_done) struct buffer room = BUFFER_EMPTY;

    return has_contents(fd, stored, &room);
}

/* The resume point is always read, because damage need not change a file's times. */
static bool is_present(const struct restore *restore, const struct indexed_file *file,
                       const struct indexed_file *found, struct buffer *room)
{
    if ((found->flags ^ file->flags) & (FILE_DIRECTORY | FILE_LINK) || found->bytes != file->bytes)
        return false;
    if (file->target)
        return strcmp(found->target, file->target) == 0;
    if (found->version == file->version &&
        (found->flags & FILE_RESTORED || !(file->flags & FILE_PARTS)))
        return true;
    owned(fd_close) int fd = tree_open(restore->tree, file->path);
    return has_contents(fd, file, room);
}

static int examine(void *userdata, size_t i, struct buffer *room, struct diag *diag)
{
    const struct restore *restore = ((struct work *)userdata)->restore;
    struct item *item = &((struct work *)userdata)->items[i];
    const struct indexed_file *file = item->file;
    const struct indexed_file *found = index_find(&restore->tree->files, file->path, IN_TREE);

    if (restore->store->is_closed)
        return diag_fail(diag, -ECANCELED, "the attempt has ended");
    if (found && is_present(restore, file, found, room))
        item->state = ITEM_PRESENT;
    else if (!found || restore->aside)
        item->state = ITEM_MISSING;
    return 0;
}

static int make_room(const struct restore *restore, const struct item *item, struct diag *diag)
{
    return restore->aside ? aside_move(restore->aside, restore->tree, item->file->path, diag) : 0;
}

/* Create a directory, or the temporary file or link. */
static int prepare(struct work *work, struct item *item, struct buffer *room, struct diag *diag)
{
    const struct tree *tree = work->restore->tree;
    const struct indexed_file *file = item->file;
    owned(fd_close) int parent = tree_open_parent(tree, file->path, true);
    const char *name = basename(file->path);
    struct stat status;

    if (parent < 0) { /* the user may have replaced a directory by a link */
        item->state = ITEM_KEPT;
        return parent == -ENOTDIR ? 0 : cannot_write(item, parent, diag);
    }
    item->state = ITEM_READY;
    if (file->flags & FILE_DIRECTORY) {
        if (fstatat(parent, name, &status, AT_SYMLINK_NOFOLLOW) == 0 && !S_ISDIR(status.st_mode))
            make_room(work->restore, item, diag);
        return mkdirat(parent, name, (file->mode & ACCESSPERMS) | S_IRWXU) < 0 && errno != EEXIST
                   ? cannot_write(item, -errno, diag)
                   : 0;
    }
    snprintf(item->temporary, TEMPORARY_SIZE, TEMPORARY_PREFIX "%016" PRIx64 ".%" PRIu32,
             hash64(name, strlen(name)) + tree->job, tree->member);
    unlinkat(parent, item->temporary, 0);
    if (file->target)
        return symlinkat(file->target, parent, item->temporary) < 0
                   ? cannot_write(item, -errno, diag)
                   : 0;
    owned(fd_close) int cached = cache_open(tree, file);
    owned(fd_close) int fd =
        openat(parent, item->temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return cannot_write(item, -errno, diag);
    if (cached >= 0 && has_contents(cached, file, room) && file_copy(cached, fd, file->bytes) == 0)
        return 0;
    for (uint64_t i = 0, offset = 0; i < file->extent_count; offset += file->extents[i++].bytes) {
        ARRAY_RESERVE(work->fetches, work->fetch_count, work->fetch_capacity);
        work->fetches[work->fetch_count++] = (struct fetch){ item, &file->extents[i], offset };
    }
    return 0;
}

static int compare_fetches(const void *left, const void *right)
{
    const struct fetch *a = left, *b = right;

    return piece_compare(&a->extent->piece, &b->extent->piece);
}

/* Open the temporary file at the offset of the extent. */
static int open_extent(const struct tree *tree, const struct fetch *fetch)
{
    owned(fd_close) int parent = tree_open_parent(tree, fetch->item->file->path, false);
    owned(fd_close) int fd =
        openat(parent, fetch->item->temporary, O_WRONLY | O_NOFOLLOW | O_CLOEXEC);

    if (fd < 0 || lseek(fd, (off_t)fetch->offset, SEEK_SET) < 0)
        return -errno;
    return fd_take(&fd);
}

static int write_extent(const struct tree *tree, const struct fetch *fetch, const uint8_t *piece)
{
    owned(fd_close) int fd = open_extent(tree, fetch);

    if (fd < 0)
        return fd;
    int r = files_write_all(fd, piece + fetch->extent->offset, fetch->extent->bytes);
    return r == 0 && close(fd_take(&fd)) < 0 ? -errno : r;
}

static int mark_damaged(const struct work *work, struct item *item, struct diag *diag)
{
    item->is_damaged = true;
    if (!(item->file->flags & work->restore->essential))
        return 0;
    return diag_fail(diag, -EBADMSG, "the stored copy of %s is damaged or missing",
                     item->file->path);
}

static bool is_first_of_piece(const struct work *work, size_t i)
{
    return i == 0 || compare_fetches(&work->fetches[i - 1], &work->fetches[i]) != 0;
}

/* Whether the whole piece goes to one place, as most pieces of a large file do. */
static bool can_stream(const struct work *work, size_t i)
{
    const struct extent *extent = work->fetches[i].extent;
    bool is_last = i + 1 == work->fetch_count || is_first_of_piece(work, i + 1);

    return is_first_of_piece(work, i) && is_last && extent->bytes == extent->piece.bytes;
}

struct stream {
    struct digest_stream digest;
    size_t left_bytes;
    int fd, write_error;
};

static int write_block(void *userdata, const uint8_t *bytes, size_t length, struct diag *diag)
{
    struct stream *stream = userdata;

    if (length > stream->left_bytes)
        return -EBADMSG;
    stream->left_bytes -= length;
    digest_add(&stream->digest, bytes, length);
    stream->write_error = files_write_all(stream->fd, bytes, length);
    return stream->write_error < 0 ? -EIO : 0; /* the transfer would retry some other errors */
}

/* Write a piece while it arrives. If its digest is wrong, finish() removes the temporary file. */
static int stream_piece(void *userdata, size_t i, struct buffer *room, struct diag *diag)
{
    const struct work *work = userdata;
    const struct fetch *fetch = &work->fetches[i];
    struct digest digest;

    if (!can_stream(work, i))
        return 0;
    struct stream stream = { .fd = open_extent(work->restore->tree, fetch),
                             .left_bytes = fetch->extent->bytes };
    if (stream.fd < 0)
        return cannot_write(fetch->item, stream.fd, diag);
    digest_begin(&stream.digest);
    int r = transfer_stream_piece(work->restore->store, &fetch->extent->piece, write_block, &stream,
                                  diag);
    if (close(stream.fd) < 0 && !stream.write_error)
        stream.write_error = -errno;
    if (stream.write_error)
        return cannot_write(fetch->item, stream.write_error, diag);
    digest_end(&stream.digest, &digest);
    bool is_damaged =
        r == -EBADMSG || (r == 0 && !digest_is_equal(&digest, &fetch->extent->digest));
    return is_damaged ? mark_damaged(work, fetch->item, diag) : r;
}

/* Load any other piece into memory. The first fetch of each piece also serves the others. */
static int fetch_piece(void *userdata, size_t i, struct buffer *room, struct diag *diag)
{
    const struct work *work = userdata;
    const struct fetch *first = &work->fetches[i], *end = work->fetches + work->fetch_count;

    if (!is_first_of_piece(work, i) || can_stream(work, i))
        return 0;
    int error = transfer_get_piece(work->restore->store, &first->extent->piece, room, diag);
    if (error < 0 && error != -EBADMSG)
        return error;
    for (const struct fetch *each = first; each < end && !compare_fetches(each, first); each++) {
        if (error || !extent_is_intact(each->extent, buffer_data(room))) {
            if (mark_damaged(work, each->item, diag) < 0)
                return -EBADMSG;
            continue;
        }
        int r = write_extent(work->restore->tree, each, buffer_data(room));
        if (r < 0)
            return cannot_write(each->item, r, diag);
    }
    return 0;
}

/* Give the temporary file its name, or remove it. */
static int finish(struct restore *restore, struct item *item, bool is_wanted, struct diag *diag)
{
    const struct indexed_file *file = item->file;
    owned(fd_close) int parent = tree_open_parent(restore->tree, file->path, false);
    bool was_there = index_find(&restore->tree->files, file->path, IN_TREE);
    int r = is_wanted && was_there ? make_room(restore, item, diag) : 0;

    if (r == 0 && is_wanted) {
        if (!file->target)
            (void)!fchmodat(parent, item->temporary, file->mode & ACCESSPERMS, 0);
        files_set_time(parent, item->temporary, file->modified_ns);
        r = rename_if_vacant(parent, item->temporary, parent, basename(file->path));
        if (r == 0)
            return 0;
        r = r == -EEXIST ? 0 : cannot_write(item, r, diag); /* another host was quicker */
    }
    unlinkat(parent, item->temporary, 0);
    item->state = ITEM_KEPT;
    return r;
}

static void record(const struct tree *tree, const struct item *item, struct file_index *added)
{
    struct indexed_file file = *item->file;
    struct indexed_file *found = index_find(&tree->files, file.path, IN_TREE);
    owned(fd_close) int parent = tree_open_parent(tree, file.path, false);
    struct stat status;

    if (item->state == ITEM_READY && file.flags & FILE_DIRECTORY)
        files_set_time(parent, basename(file.path), file.modified_ns);
    if (fstatat(parent, basename(file.path), &status, AT_SYMLINK_NOFOLLOW) < 0)
        return;
    if (found)
        found->flags = 0;
    file.flags &= ~(FILE_VIEWS | FILE_PARTS | FILE_EXTERNAL | FILE_OPEN);
    file.flags |= IN_TREE | FILE_RESTORED;
    file.extent_count = 0;
    file.modified_ns = timespec_ns(status.st_mtim);
    file.changed_ns = timespec_ns(status.st_ctim);
    index_add(added, &file);
}

/* Oldest first, because some scripts find their newest save by its change time. */
static int compare_times(const void *left, const void *right)
{
    const struct item *a = left, *b = right;

    return (a->file->modified_ns > b->file->modified_ns) -
           (a->file->modified_ns < b->file->modified_ns);
}

static int fetch_missing(struct work *work, struct diag *diag)
{
    owned(buffer_done) struct buffer room = BUFFER_EMPTY;
    int r = parallel_for_each(work->count, examine, work, diag);

    for (size_t i = 0; r == 0 && i < work->count; i++)
        if (work->items[i].state == ITEM_MISSING)
            r = prepare(work, &work->items[i], &room, diag);
    buffer_done(&room);
    if (r == 0 && work->fetch_count) {
        qsort(work->fetches, work->fetch_count, sizeof(struct fetch), compare_fetches);
        r = parallel_stream_each(work->fetch_count, stream_piece, work, diag);
        if (r == 0)
            r = parallel_for_each(work->fetch_count, fetch_piece, work, diag);
    }
    free(work->fetches);
    return r;
}

int restore_files(struct restore *restore, struct file_index *index, struct diag *diag)
{
    owned(free) struct item *items = memory_new((index->count + 1) * sizeof(*items));
    owned(index_done) struct file_index added = { .header = NULL };
    struct work work = { .restore = restore, .items = items };

    index_foreach (index, file) {
        if (file->flags & FILE_WANTED)
            items[work.count++].file = file;
        file->flags &= ~FILE_WANTED;
    }
    int r = fetch_missing(&work, diag);
    qsort(items, work.count, sizeof(*items), compare_times);
    for (struct item *item = items; item < items + work.count; item++) {
        int error = *item->temporary ? finish(restore, item, r == 0 && !item->is_damaged, diag) : 0;
        r = r < 0 ? r : error;
        restore->damaged_count += item->is_damaged;
        restore->kept_count += item->state == ITEM_KEPT;
    }
    for (size_t i = 0; r == 0 && i < work.count; i++)
        if (items[i].state != ITEM_KEPT)
            record(restore->tree, &items[i], &added);
    index_foreach (&added, file)
        index_add(&restore->tree->files, file);
    index_sort(&restore->tree->files);
    return r;
}
