#include "model/file_index.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "model/message.h"

#define ORDER(a, b) (((a) > (b)) - ((a) < (b)))

static int path_rank(char byte)
{
    return byte == '/' ? 1 : byte ? (unsigned char)byte + 1 : 0;
}

int path_compare(const char *a, const char *b)
{
    for (; *a && *a == *b; a++)
        b++;
    return path_rank(*a) - path_rank(*b);
}

bool path_is_within(const char *path, const char *directory)
{
    size_t length = strlen(directory);

    return strncmp(path, directory, length) == 0 && (!path[length] || path[length] == '/');
}

bool path_is_safe(const char *path)
{
    if (strlen(path) > INDEX_PATH_BYTES)
        return false;
    for (;;) {
        size_t length = strcspn(path, "/");
        if (length <= 2 && strspn(path, ".") >= length)
            return false;
        if (!path[length])
            return true;
        path += length + 1;
    }
}

int piece_compare(const struct piece *a, const struct piece *b)
{
    return a->term != b->term       ? ORDER(a->term, b->term)
           : a->epoch != b->epoch   ? ORDER(a->epoch, b->epoch)
           : a->step != b->step     ? ORDER(a->step, b->step)
           : a->member != b->member ? ORDER(a->member, b->member)
           : a->number != b->number ? ORDER(a->number, b->number)
                                    : ORDER(a->bytes, b->bytes);
}

struct piece piece_from_message(const Wafer__Piece *message)
{
    return (struct piece){ message->term,   message->epoch,  message->step,
                           message->member, message->number, message->bytes };
}

Wafer__Piece piece_message(const struct piece *piece)
{
    Wafer__Piece message = WAFER__PIECE__INIT;

    message.term = piece->term;
    message.epoch = piece->epoch;
    message.step = piece->step;
    message.member = piece->member;
    message.number = piece->number;
    message.bytes = piece->bytes;
    return message;
}

bool extent_is_intact(const struct extent *extent, const uint8_t *bytes)
{
    struct digest digest;

    digest_of(bytes + extent->offset, extent->bytes, &digest);
    return digest_is_equal(&digest, &extent->digest);
}

/* ---- in memory ---- */

static void file_done(struct indexed_file *file)
{
    free(file->path);
    free(file->target);
    free(file->extents);
}

void index_donep(struct file_index *index)
{
    index_foreach (index, file)
        file_done(file);
    free(index->files);
    wafer__index_header__free_unpacked(index->header, NULL);
    *index = (struct file_index){ .header = NULL };
}

struct indexed_file *index_add(struct file_index *index, const struct indexed_file *file)
{
    struct indexed_file copy = *file;

    copy.path = text_copy(file->path);
    copy.target = text_copy(file->target);
    copy.extents = file->extent_count
                       ? memory_copy(file->extents, file->extent_count * sizeof(struct extent))
                       : NULL;
    ARRAY_RESERVE(index->files, index->count, index->capacity);
    index->files[index->count] = copy;
    return &index->files[index->count++];
}

void index_copy(struct file_index *to, const struct file_index *from)
{
    index_donep(to);
    to->header = from->header ? MESSAGE_COPY(from->header) : NULL;
    index_foreach (from, file)
        index_add(to, file);
}

static int compare_files(const void *left, const void *right)
{
    const struct indexed_file *a = left, *b = right;
    int order = path_compare(a->path, b->path);

    return order ? order : ORDER(a->member, b->member);
}

void index_sort(struct file_index *index)
{
    size_t count = 0;

    index_foreach (index, file)
        if (file->flags & FILE_VIEWS)
            index->files[count++] = *file;
        else
            file_done(file);
    index->count = count;
    if (count > 1)
        qsort(index->files, count, sizeof(*index->files), compare_files);
}

struct indexed_file *index_find(const struct file_index *index, const char *path, uint32_t flags)
{
    size_t low = 0;

    for (size_t high = index->count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (path_compare(index->files[middle].path, path) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    for (; low < index->count && strcmp(index->files[low].path, path) == 0; low++)
        if (index->files[low].flags & flags)
            return &index->files[low];
    return NULL;
}

static int compare_extents(const void *left, const void *right)
{
    const struct extent *a = *(struct extent *const *)left, *b = *(struct extent *const *)right;

    return piece_compare(&a->piece, &b->piece);
}

const struct extent **index_extents(const struct file_index *index, size_t *ret_count)
{
    size_t count = 0;

    index_foreach (index, file)
        count += file->extent_count;
    const struct extent **extents = memory_resize(NULL, count + 1, sizeof(void *));
    *ret_count = 0;
    index_foreach (index, file)
        for (size_t i = 0; i < file->extent_count && !(file->flags & FILE_BORROWED); i++)
            extents[(*ret_count)++] = &file->extents[i];
    qsort(extents, *ret_count, sizeof(void *), compare_extents);
    return extents;
}

/* ---- the stored form ---- */

static void pack_file(const struct indexed_file *file, struct buffer *ret)
{
    struct packed_extent {
        Wafer__IndexedFile__Extent extent;
        Wafer__Piece piece;
    };
    size_t count = file->extent_count;
    owned(free) struct packed_extent *parts = memory_resize(NULL, count + 1, sizeof(*parts));
    owned(free) void *pointers = memory_resize(NULL, count + 1, sizeof(void *));
    Wafer__IndexedFile message = WAFER__INDEXED_FILE__INIT;

    message.path = file->path;
    message.target = file->target;
    message.mode = file->mode;
    message.flags = file->flags;
    message.modified_ns = file->modified_ns;
    message.changed_ns = file->changed_ns;
    message.version = file->version;
    message.extents = pointers;
    message.n_extents = count;
    for (size_t i = 0; i < count; i++) {
        Wafer__IndexedFile__Extent *extent = message.extents[i] = &parts[i].extent;
        wafer__indexed_file__extent__init(extent);
        parts[i].piece = piece_message(&file->extents[i].piece);
        extent->piece = &parts[i].piece;
        extent->offset = file->extents[i].offset;
        extent->bytes = file->extents[i].bytes;
        extent->digest = (ProtobufCBinaryData){ DIGEST_BYTES, file->extents[i].digest.bytes };
        extent->has_crc32c = (extent->crc32c = file->extents[i].crc32c) != 0;
    }
    message_pack_delimited(&message.base, ret);
}

void index_pack(const struct file_index *index, struct buffer *ret)
{
    message_pack_delimited(&index->header->base, ret);
    index_foreach (index, file)
        if (!(file->flags & FILE_BORROWED))
            pack_file(file, ret);
}

static bool add_stored(struct file_index *index, uint32_t member, const Wafer__IndexedFile *stored)
{
    struct indexed_file *file =
        index_add(index, &(struct indexed_file){ .path = stored->path,
                                                 .target = stored->target,
                                                 .mode = stored->mode,
                                                 .flags = stored->flags & ~FILE_BORROWED,
                                                 .member = member,
                                                 .version = stored->version & INT64_MAX,
                                                 .modified_ns = stored->modified_ns,
                                                 .changed_ns = stored->changed_ns });

    if (stored->n_extents)
        file->extents = memory_resize(NULL, stored->n_extents, sizeof(struct extent));
    for (size_t i = 0; i < stored->n_extents; i++) {
        const Wafer__IndexedFile__Extent *from = stored->extents[i];
        struct extent extent = { .piece = piece_from_message(from->piece),
                                 .offset = from->offset,
                                 .bytes = from->bytes,
                                 .crc32c = from->crc32c };
        if (from->digest.len != DIGEST_BYTES || extent.piece.bytes > PIECE_BYTES_MAX ||
            !extent.bytes || (uint64_t)extent.offset + extent.bytes > extent.piece.bytes)
            return false;
        memcpy(extent.digest.bytes, from->digest.data, DIGEST_BYTES);
        file->extents[file->extent_count++] = extent;
        file->bytes += extent.bytes;
    }
    return path_is_safe(file->path) && !(file->flags & FILE_LINK) == !file->target &&
           (file_is_regular(file) || !file->bytes);
}

static bool header_is_valid(const Wafer__IndexHeader *header)
{
    return (!header->save || path_is_safe(header->save->path)) &&
           (!header->previous || path_is_safe(header->previous->path)) &&
           (!header->result || !*header->result || path_is_safe(header->result));
}

int index_parse(struct file_index *index, uint32_t member, const struct buffer *packed,
                struct diag *diag)
{
    ProtobufCBinaryData rest = { packed->length, buffer_data(packed) }, next;
    int r = message_next_delimited(&rest, &next);
    Wafer__IndexHeader *header =
        r > 0 ? wafer__index_header__unpack(NULL, next.len, next.data) : NULL;
    bool is_valid = header && header_is_valid(header);
    uint32_t format = header ? header->format : 1;

    if (!index->header)
        index->header = TAKE(header);
    while (header && header->n_deleted)
        MESSAGE_APPEND(index->header, deleted, header->deleted[--header->n_deleted]);
    wafer__index_header__free_unpacked(header, NULL);
    if (format != 1)
        return diag_fail(diag, -EPROTO,
                         "the index has format %" PRIu32 "; this version reads format 1", format);
    while (is_valid && (r = message_next_delimited(&rest, &next)) > 0) {
        Wafer__IndexedFile *file = wafer__indexed_file__unpack(NULL, next.len, next.data);
        is_valid = file && add_stored(index, member, file);
        wafer__indexed_file__free_unpacked(file, NULL);
    }
    return is_valid && r == 0
               ? 0
               : diag_fail(diag, -EBADMSG, "the index of host %" PRIu32 " is invalid", member);
}

/* ---- several hosts ---- */

static bool has_same_contents(const struct indexed_file *a, const struct indexed_file *b)
{
    if ((a->flags ^ b->flags) & (FILE_DIRECTORY | FILE_LINK) || a->extent_count != b->extent_count)
        return false;
    for (size_t i = 0; i < a->extent_count; i++)
        if (!digest_is_equal(&a->extents[i].digest, &b->extents[i].digest))
            return false;
    return !a->target || strcmp(a->target, b->target) == 0;
}

/* A host's own work comes first, then what another host has written since the last restore. */
static int precedence(const struct indexed_file *file, uint32_t member)
{
    return 2 * !(file->flags & FILE_RESTORED) + (file->member == member);
}

/* Leave one of the `count` versions of a path in `view`. */
static void choose_version(struct indexed_file *versions, size_t count, uint32_t view,
                           uint32_t member, struct file_index *renamed)
{
    uint32_t part = view == IN_SAVE ? PART_OF_SAVE : view == IN_PREVIOUS ? PART_OF_PREVIOUS : 0;
    struct indexed_file *best = NULL;

    for (struct indexed_file *each = versions; each < versions + count; each++)
        if (each->flags & view && (!best || precedence(each, member) > precedence(best, member)))
            best = each;
    for (struct indexed_file *each = versions; best && each < versions + count; each++) {
        if (each == best || !(each->flags & view))
            continue;
        bool is_superseded = each->flags & FILE_RESTORED && !(best->flags & FILE_RESTORED);
        if (view == IN_TREE && !(each->flags & (FILE_BORROWED | FILE_DIRECTORY)) &&
            !is_superseded && !has_same_contents(each, best)) {
            struct indexed_file *copy = index_add(renamed, each);
            free(copy->path);
            copy->path =
                text_format(OWN_DIRECTORY "/host-%" PRIu32 "/%s", each->member, each->path);
            copy->flags &= ~(IN_SAVE | IN_PREVIOUS | FILE_PARTS);
        }
        best->flags |= each->flags & part;
        each->flags &= ~(view | part);
    }
}

void index_merge(struct file_index *index, uint32_t member, uint32_t member_count)
{
    owned(index_done) struct file_index renamed = { .header = NULL };

    index_sort(index);
    index_foreach (index, file)
        if (file->member % member_count != member)
            file->flags |= FILE_BORROWED;
    for (size_t first = 0, end = 0; first < index->count; first = end) {
        while (end < index->count && strcmp(index->files[end].path, index->files[first].path) == 0)
            end++;
        for (uint32_t view = IN_TREE; view <= IN_PREVIOUS; view <<= 1)
            choose_version(&index->files[first], end - first, view, member, &renamed);
    }
    index_foreach (&renamed, file)
        while (index_find(index, file->path, IN_TREE)) { /* from an earlier merge */
            owned(free) char *taken = file->path;
            file->path = text_format("%s~", taken);
        }
    index_foreach (&renamed, file)
        index_add(index, file);
    index_sort(index);
}
