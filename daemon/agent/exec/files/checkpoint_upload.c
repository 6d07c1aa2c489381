/* Cuts a checkpoint's files into pieces, and sends those that the vault does not have. */
#include <errno.h>
#include <string.h>

#include "archive/in_place.h"
#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/memory.h"
#include "exec/files/cache.h"
#include "exec/files/checkpoint.h"
#include "io/files.h"
#include "io/parallel.h"
#include "model/message.h"

enum { PAGE_BYTES = 4096 };

struct chunk { /* the source of one extent */
    struct indexed_file *file;
    size_t number;
    bool is_lost;
    uint64_t left_bytes; /* of this chunk and all later ones */
};

struct upload {
    struct checkpoint *checkpoint;
    struct chunk *chunks;
    size_t count, capacity;
    size_t *batches; /* the first chunk of each piece, and then the end */
    size_t batch_count, batch_capacity;
    pthread_mutex_t lock;
    struct map known; /* extents by digest */
};

static uint64_t key_of(const struct extent *extent)
{
    uint64_t key;

    memcpy(&key, extent->digest.bytes, sizeof(key));
    return key & INT64_MAX;
}

static bool take_known(const struct map *known, struct extent *extent)
{
    const struct extent *same = map_get(known, key_of(extent));

    if (!same || !digest_is_equal(&same->digest, &extent->digest))
        return false;
    *extent = *same;
    return true;
}

static void begin_batch(struct upload *upload)
{
    ARRAY_RESERVE(upload->batches, upload->batch_count, upload->batch_capacity);
    upload->batches[upload->batch_count++] = upload->count;
}

/* Logs are packed apart from other small files, which would keep their old versions alive. */
enum size_class { LARGE, SMALL, SMALL_LOG, SIZE_CLASSES };

static enum size_class class_of(const struct indexed_file *file)
{
    return file->bytes >= SMALL_FILE_BYTES             ? LARGE
           : file->flags & (FILE_OPEN | FILE_APPENDED) ? SMALL_LOG
                                                       : SMALL;
}

static void plan_class(struct upload *upload, enum size_class size)
{
    uint64_t batch_bytes = PIECE_BYTES_MAX;

    index_foreach (&upload->checkpoint->index, file) {
        if (!file->bytes || file->flags & FILE_BORROWED || class_of(file) != size)
            continue;
        const struct indexed_file *stored = index_find_version(upload->checkpoint->base, file);
        if (stored && stored->extent_count) {
            file->extent_count = stored->extent_count;
            file->extents =
                memory_copy(stored->extents, stored->extent_count * sizeof(struct extent));
            continue;
        }
        file->extent_count = (file->bytes + PIECE_BYTES_MAX - 1) / PIECE_BYTES_MAX;
        file->extents = memory_new(file->extent_count * sizeof(struct extent));
        for (size_t i = 0; i < file->extent_count; i++) {
            uint64_t left = file->bytes - i * PIECE_BYTES_MAX;
            file->extents[i].bytes = left < PIECE_BYTES_MAX ? (uint32_t)left : PIECE_BYTES_MAX;
            batch_bytes += file->extents[i].bytes;
            if (size == LARGE || batch_bytes > PIECE_BYTES_MAX) {
                begin_batch(upload);
                batch_bytes = file->extents[i].bytes;
            }
            ARRAY_RESERVE(upload->chunks, upload->count, upload->capacity);
            upload->chunks[upload->count++] = (struct chunk){ .file = file, .number = i };
        }
    }
}

static bool read_chunk(const struct checkpoint *checkpoint, const struct chunk *chunk,
                       uint8_t *bytes)
{
    const struct indexed_file *file = chunk->file;
    bool is_external = file->flags & FILE_EXTERNAL && checkpoint->external.root;
    owned(fd_close) int fd = cache_open(checkpoint->tree, file);
    bool is_cached = fd >= 0;

    if (!is_cached && (file_is_volatile(file) || file_is_superseded(checkpoint->tree, file)))
        return false;
    if (!is_cached)
        fd = capture_open(&checkpoint->capture, file);
    if (fd < 0)
        fd = tree_open(is_external ? &checkpoint->external : checkpoint->tree, file->path);
    return fd >= 0 &&
           files_read_exactly(fd, (int64_t)chunk->number * PIECE_BYTES_MAX, bytes,
                              file->extents[chunk->number].bytes) == 0 &&
           (is_cached || file_is_unchanged(fd, file));
}

/* On AMD's Zen 3, a read is three times slower if its buffer begins a few bytes after the start of
 * a page, as a large block of malloc() does. */
static uint8_t *reserve_piece(struct buffer *room)
{
    uint8_t *bytes = buffer_reserve(room, PIECE_BYTES_MAX + PAGE_BYTES);

    return bytes + -(uintptr_t)bytes % PAGE_BYTES;
}

static int send_batch(void *userdata, size_t batch, struct buffer *room, struct diag *diag)
{
    struct upload *upload = userdata;
    struct checkpoint *checkpoint = upload->checkpoint;
    struct chunk *first = &upload->chunks[upload->batches[batch]];
    struct chunk *end = &upload->chunks[upload->batches[batch + 1]];
    struct piece piece = checkpoint->first_piece;
    struct map packed = MAP_EMPTY;
    uint8_t *bytes = reserve_piece(room);
    size_t offset = 0;

    if (checkpoint->skip_reason)
        return diag_fail(diag, -EDQUOT, "%s", checkpoint->skip_reason);
    for (struct chunk *chunk = first; chunk < end; chunk++) {
        struct extent *extent = &chunk->file->extents[chunk->number];
        chunk->is_lost =
            checkpoint->store->is_closed || !read_chunk(checkpoint, chunk, bytes + offset);
        if (chunk->is_lost)
            continue;
        if (class_of(chunk->file) == LARGE && crc32c_is_available())
            extent->crc32c = crc32c_add(0, bytes + offset, extent->bytes);
        digest_of(bytes + offset, extent->bytes, &extent->digest);
        extent->offset = (uint32_t)offset;
        offset += extent->bytes;
    }
    pthread_mutex_lock(&upload->lock);
    for (struct chunk *chunk = first; chunk < end; chunk++) {
        struct extent *extent = &chunk->file->extents[chunk->number];
        if (chunk->is_lost || take_known(&upload->known, extent) || take_known(&packed, extent))
            continue;
        if (extent->offset != piece.bytes)
            memmove(bytes + piece.bytes, bytes + extent->offset, extent->bytes);
        extent->offset = piece.bytes;
        piece.bytes += extent->bytes;
        map_put(&packed, key_of(extent), extent);
    }
    piece.number = (uint32_t)batch;
    for (struct chunk *chunk = first; chunk < end; chunk++) {
        struct extent *extent = &chunk->file->extents[chunk->number];
        if (chunk->is_lost || extent->piece.bytes)
            continue;
        extent->piece = piece;
        map_put(&upload->known, key_of(extent), extent);
    }
    pthread_mutex_unlock(&upload->lock);
    map_done(&packed);
    checkpoint->store->has_advanced = true;
    return piece.bytes
               ? transfer_put_piece(checkpoint->store, &piece, bytes, first->left_bytes, diag)
               : 0;
}

/* The length of the path without the suffix of a SQLite journal. */
static size_t database_length(const char *path)
{
    const char *dash = strrchr(path, '-');
    bool is_journal = dash && (strcmp(dash, "-wal") == 0 || strcmp(dash, "-journal") == 0);

    return is_journal ? (size_t)(dash - path) : strlen(path);
}

/* A database and its journal are only valid as a pair. */
static void lose_pairs(struct upload *upload)
{
    for (size_t i = 0; i < upload->count; i++) {
        const struct chunk *lost = &upload->chunks[i];
        bool is_current = lost->file->flags & IN_TREE; /* not a version of an earlier save */
        size_t length = lost->is_lost && is_current ? database_length(lost->file->path) : 0;
        for (size_t j = 0; length && lost->number == 0 && j < upload->count; j++) {
            const char *path = upload->chunks[j].file->path;
            if (strncmp(path, lost->file->path, length) == 0 && database_length(path) == length)
                upload->chunks[j].is_lost |= upload->chunks[j].file->flags & IN_TREE;
        }
    }
}

/* An older version must not stand in for a file of a result. A file that was open belongs to a
 * process outside the job, such as `tee out/log`. -ESTALE: the model has changed */
static int leave_out_changed(struct upload *upload, struct diag *diag)
{
    struct checkpoint *checkpoint = upload->checkpoint;

    for (size_t i = 0; i < upload->count; i++) {
        struct indexed_file *file = upload->chunks[i].file;
        if (!upload->chunks[i].is_lost || (file->flags & (IN_TREE | FILE_OPEN)) != IN_TREE)
            continue;
        strings_add(&checkpoint->changed, text_copy(file->path));
        if (index_is_in_model(&checkpoint->index, file))
            return diag_fail(diag, -ESTALE, "%s is part of the final model", file->path);
        if (file->flags & PART_OF_SAVE)
            wafer__indexed_save__free_unpacked(TAKE(checkpoint->index.header->save), NULL);
        file->flags = 0;
    }
    return 0;
}

/* A private save is of no use without one of its files. Returns whether some were left out. */
static bool drop_lost_private_saves(struct upload *upload)
{
    struct file_index *index = &upload->checkpoint->index;
    bool has_lost = false;

    for (struct chunk *chunk = upload->chunks; chunk < upload->chunks + upload->count; chunk++) {
        if (!file_is_of_private_save(chunk->file))
            continue;
        has_lost |= chunk->is_lost;
        chunk->is_lost = false;
    }
    if (!has_lost)
        return false;
    index_foreach (index, file)
        if (file_is_of_private_save(file))
            file->flags = 0;
    UNSET(index->header, private_step);
    return true;
}

/* A file that changed before it could be read keeps its stored version until the next checkpoint.
 */
static int drop_lost(struct upload *upload, struct diag *diag)
{
    owned(index_done) struct file_index older = { .header = NULL };
    struct checkpoint *checkpoint = upload->checkpoint;
    Wafer__IndexHeader *header = checkpoint->index.header;

    if (drop_lost_private_saves(upload) && checkpoint->is_private)
        return diag_fail(diag, -ESTALE, "the private save was deleted while it was being copied");
    lose_pairs(upload);
    if (checkpoint->is_fixed && checkpoint->tree->is_users && leave_out_changed(upload, diag) < 0)
        return -ESTALE;
    for (size_t i = 0; i < upload->count; i++) {
        struct indexed_file *file = upload->chunks[i].file;
        if (!upload->chunks[i].is_lost)
            continue;
        checkpoint->was_overtaken |= !(file->flags & FILE_OPEN);
        if (file->flags & PART_OF_SAVE && (checkpoint->has_new_save || !checkpoint->is_final))
            return diag_fail(diag, -ESTALE, "%s changed while it was being copied", file->path);
        if (file->flags & PART_OF_SAVE)
            wafer__indexed_save__free_unpacked(TAKE(header->save), NULL);
        if (file->flags & FILE_OPEN && !checkpoint->changing)
            checkpoint->changing = text_copy(file->path);
        const struct indexed_file *stored =
            checkpoint->base ? index_find(checkpoint->base, file->path, IN_TREE) : NULL;
        if (file->flags & IN_TREE && stored && stored->extent_count)
            index_add(&older, stored)->flags = IN_TREE;
        file->flags = 0;
    }
    index_foreach (&older, file) {
        struct indexed_file *same = index_find_version(&checkpoint->index, file);
        if (same && same->extent_count) {
            same->flags |= IN_TREE;
            file->flags = 0;
        }
    }
    index_foreach (&older, file)
        index_add(&checkpoint->index, file);
    index_sort(&checkpoint->index);
    return 0;
}

static void measure(struct checkpoint *checkpoint)
{
    size_t count;
    owned(free) const struct extent **extents = index_extents(&checkpoint->index, &count);

    index_foreach (&checkpoint->index, file)
        if ((file->flags & (IN_TREE | FILE_BORROWED)) == IN_TREE)
            checkpoint->file_bytes += file->bytes;
    for (size_t i = 0; i < count; i++) {
        const struct piece *piece = &extents[i]->piece;
        if (i > 0 && piece_compare(piece, &extents[i - 1]->piece) == 0)
            continue;
        checkpoint->piece_bytes += piece->bytes;
        if (piece_compare(piece, &checkpoint->first_piece) >= 0)
            checkpoint->new_bytes += piece->bytes;
    }
}

int checkpoint_upload(void *userdata, struct diag *diag)
{
    struct checkpoint *checkpoint = userdata;
    struct upload upload = { .checkpoint = checkpoint, .lock = PTHREAD_MUTEX_INITIALIZER };
    owned(buffer_done) struct buffer packed = BUFFER_EMPTY;

    if (checkpoint->base)
        index_foreach (checkpoint->base, file)
            for (size_t i = 0; i < file->extent_count; i++)
                map_put(&upload.known, key_of(&file->extents[i]), &file->extents[i]);
    for (enum size_class size = 0; size < SIZE_CLASSES; size++)
        plan_class(&upload, size);
    begin_batch(&upload);
    for (uint64_t i = upload.count, bytes = 0; i-- > 0;) {
        struct chunk *chunk = &upload.chunks[i];
        chunk->left_bytes = bytes += chunk->file->extents[chunk->number].bytes;
    }
    int r = (checkpoint->is_final ? parallel_for_each : parallel_in_background)(
        upload.batch_count - 1, send_batch, &upload, diag);
    capture_release(&checkpoint->capture);
    if (r == 0)
        r = drop_lost(&upload, diag);
    map_done(&upload.known);
    free(upload.chunks);
    free(upload.batches);
    if (r < 0)
        return r;
    measure(checkpoint);
    index_pack(&checkpoint->index, &packed);
    digest_of(buffer_data(&packed), packed.length, &checkpoint->index_digest);
    checkpoint->index_bytes = packed.length;
    return transfer_put_index(checkpoint->store, checkpoint->first_piece.step, &packed, diag);
}
