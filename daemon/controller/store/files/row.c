#include "store/files/row.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <zlib.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/message.h"
#include "store/files/frame.h"

/* An archived row starts with what no frame can: a length of 2^32 - 1. */
#define ARCHIVE_MAGIC "\xff\xff\xff\xffwaferd-zip-1"
#define ARCHIVE_BYTES_MAX (32 << 20)

/* Offsets: the magic, the row's own hash, the length before compression, and the zlib stream. */
enum { HASH_AT = sizeof(ARCHIVE_MAGIC) - 1, LENGTH_AT = HASH_AT + DIGEST_BYTES, STREAM_AT = LENGTH_AT + 4 };

static void hash_row(const struct row *row, const struct digest *previous, struct digest *ret)
{
    struct digest_stream stream;
    uint64_t numbers[2] = { htole64(row->first_sequence), htole64(row->count) };

    digest_begin(&stream);
    digest_add(&stream, previous->bytes, sizeof(previous->bytes));
    digest_add(&stream, numbers, sizeof(numbers));
    digest_add(&stream, row->records, row->length);
    digest_end(&stream, ret);
}

bool row_is_archived(const struct row *row)
{
    return row->length >= STREAM_AT && memcmp(row->records, ARCHIVE_MAGIC, HASH_AT) == 0;
}

static void hash_archived(const struct row *row, const struct digest *previous, struct digest *ret)
{
    struct row body = *row;
    struct digest both[2] = { [1] = row->chain };

    body.records += LENGTH_AT;
    body.length -= LENGTH_AT;
    hash_row(&body, previous, &both[0]);
    digest_of(both, sizeof(both), ret);
}

void row_chain(const struct row *row, const struct digest *previous, struct digest *ret)
{
    struct digest own;

    if (!row_is_archived(row)) {
        hash_row(row, previous, ret);
        return;
    }
    hash_archived(row, previous, &own);
    *ret = memcmp(own.bytes, row->records + HASH_AT, DIGEST_BYTES) == 0 ? row->chain : own;
}

void row_archive(const struct row *row, const struct digest *previous, struct buffer *out)
{
    uLongf length = compressBound(row->length);
    uint8_t *bytes = buffer_reserve(out, STREAM_AT + length);
    uint32_t plain_length = htole32((uint32_t)row->length);
    struct row archived = *row;
    struct digest own;

    assert(row->length <= ARCHIVE_BYTES_MAX);
    int result = compress(bytes + STREAM_AT, &length, row->records, row->length);
    assert(result == Z_OK);
    memcpy(bytes, ARCHIVE_MAGIC, HASH_AT);
    memcpy(bytes + LENGTH_AT, &plain_length, sizeof(plain_length));
    archived.records = bytes;
    archived.length = STREAM_AT + length;
    hash_archived(&archived, previous, &own);
    memcpy(bytes + HASH_AT, own.bytes, DIGEST_BYTES);
    buffer_grow(out, archived.length);
}

void row_put(struct buffer *records, const Wafer__Record *record)
{
    /* The submission of an array is about many jobs: losing it must not be laid to one. */
    frame_put(records, record->array_count > 1 ? 0 : record->job, &record->base);
}

static int read_whole(const struct row *row, const struct frame *frame, uint64_t sequence,
                      const struct row_ops *ops, void *userdata, struct diag *diag)
{
    Wafer__Record *record = wafer__record__unpack(NULL, frame->length, frame->body);

    if (!record)
        return frame->job ? ops->unreadable(userdata, frame->job, sequence, "it is malformed", diag)
                          : diag_fail(diag, -EBADMSG,
                                      "journal row %" PRIu64 ": record %" PRIu64
                                      " is malformed and belongs to no single job",
                                      row->first_sequence, sequence);
    message_forget_unknown(&record->base);
    if (record->sequence != sequence) {
        int r = diag_fail(diag, -EBADMSG,
                          "journal row %" PRIu64 " contains record %" PRIu64 " instead of %" PRIu64,
                          row->first_sequence, record->sequence, sequence);
        wafer__record__free_unpacked(record, NULL);
        return r;
    }
    return ops->record(userdata, record, diag);
}

static int read_damaged(const struct row *row, const struct frame *frame, uint64_t sequence,
                        const struct row_ops *ops, void *userdata, struct diag *diag)
{
    if (!frame->job)
        return diag_fail(diag, -EBADMSG,
                         "journal row %" PRIu64 ": record %" PRIu64
                         " is damaged and belongs to no single job",
                         row->first_sequence, sequence);
    return ops->unreadable(userdata, frame->job, sequence, "checksum mismatch", diag);
}

static int read_archived(const struct row *row, uint64_t from, uint64_t to,
                         const struct row_ops *ops, void *userdata, uint64_t *ret_count,
                         struct diag *diag)
{
    uint64_t sequence = row->first_sequence;
    uint32_t stated;

    memcpy(&stated, row->records + LENGTH_AT, sizeof(stated));
    uLongf length = le32toh(stated) <= ARCHIVE_BYTES_MAX ? le32toh(stated) : 0;
    owned(free) uint8_t *plain = memory_resize(NULL, length + 1, 1);
    bool is_whole =
        uncompress(plain, &length, row->records + STREAM_AT, row->length - STREAM_AT) == Z_OK;
    ProtobufCBinaryData rest = { is_whole ? length : 0, plain }, next;
    int more;
    for (; (more = message_next_delimited(&rest, &next)) > 0; sequence++) {
        const struct frame frame = { .body = next.data, .length = next.len };
        int r = sequence < from || sequence >= to
                    ? 0
                    : read_whole(row, &frame, sequence, ops, userdata, diag);
        if (r < 0)
            return r;
    }
    if (!is_whole || more < 0)
        return diag_fail(diag, -EBADMSG, "the archived journal row %" PRIu64 " is damaged",
                         row->first_sequence);
    *ret_count = sequence - row->first_sequence;
    return 0;
}

int row_read(const struct row *row, uint64_t from, uint64_t to, const struct row_ops *ops,
             void *userdata, uint64_t *ret_count, struct diag *diag)
{
    struct frame_walk walk = { .bytes = row->records, .length = row->length };
    struct frame frame;
    enum frame_state state;
    uint64_t sequence = row->first_sequence;

    if (row_is_archived(row))
        return read_archived(row, from, to, ops, userdata, ret_count, diag);
    for (; (state = frame_walk_next(&walk, &frame)) != FRAME_END; sequence++) {
        int r = 0;
        if (state == FRAME_LOST)
            return diag_fail(diag, -EBADMSG,
                             "journal row %" PRIu64 " is damaged from record %" PRIu64
                             " on: the affected jobs are unknown",
                             row->first_sequence, sequence);
        if (sequence < from || sequence >= to)
            continue;
        if (state == FRAME_BODY_DAMAGED)
            r = read_damaged(row, &frame, sequence, ops, userdata, diag);
        else
            r = read_whole(row, &frame, sequence, ops, userdata, diag);
        if (r < 0)
            return r;
    }
    *ret_count = sequence - row->first_sequence;
    return 0;
}
