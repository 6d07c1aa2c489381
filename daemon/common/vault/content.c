#include "vault/content.h"

#include <endian.h>
#include <errno.h>
#include <sodium.h>
#include <string.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "model/file_index.h"
#include "vault/directory.h"
#include "vault/envelope.h"

#define STREAM(name) crypto_secretstream_xchacha20poly1305_##name

enum {
    LENGTH_BYTES = 8,
    MESSAGE_AT = LENGTH_BYTES + STREAM(HEADERBYTES),
    FULL_BYTES = CONTENT_RECORD_BYTES + CONTENT_RECORD_OVERHEAD,
    SEGMENT_BYTES_MAX = ENVELOPE_BYTES + VAULT_LOG_SEGMENT_BYTES * (1 + CONTENT_RECORD_OVERHEAD),
};
static_assert(MESSAGE_AT + STREAM(ABYTES) == CONTENT_RECORD_OVERHEAD,
              "records are a stored format");

struct content content_of_shard(struct vault *vault, const struct vault_place *place,
                                uint32_t index)
{
    return (struct content){ .vault = vault,
                             .fd = -1,
                             .identity = { 'S', place->job, place->step, place->term, place->epoch,
                                           index } };
}

struct content content_of_piece(struct vault *vault, uint64_t job, const struct piece *piece)
{
    return (struct content){ .vault = vault,
                             .fd = -1,
                             .piece_bytes = piece->bytes,
                             .identity = { 'P', job, piece->step, piece->term, piece->epoch,
                                           (uint64_t)piece->member << 32 | piece->number } };
}

struct content content_of_log(struct vault *vault, uint64_t job, uint32_t attempt, uint64_t first)
{
    return (struct content){
        .vault = vault, .fd = -1, .is_log = true, .identity = { 'L', job, attempt, first }
    };
}

void content_closep(struct content *content)
{
    fd_closep(&content->fd);
    sodium_memzero(content->key, sizeof(content->key));
    buffer_done(&content->stored);
    buffer_done(&content->scratch);
}

/* --- records --- */

struct associated {
    uint64_t identity[CONTENT_IDENTITY_WORDS], offset;
};

static struct associated associated_at(const struct content *content, uint64_t offset)
{
    struct associated data = { .offset = htole64(offset) };

    for (size_t i = 0; i < CONTENT_IDENTITY_WORDS; i++)
        data.identity[i] = htole64(content->identity[i]);
    return data;
}

/* 0: the length is damaged */
static size_t record_length(const uint8_t *record)
{
    uint32_t words[2];

    memcpy(words, record, sizeof(words));
    return words[0] == ~words[1] && le32toh(words[0]) <= CONTENT_RECORD_BYTES ? le32toh(words[0])
                                                                              : 0;
}

static void record_encrypt(const struct content *content, uint64_t offset, const uint8_t *text,
                           size_t length, bool is_last, uint8_t *record)
{
    const uint32_t words[2] = { htole32((uint32_t)length), ~htole32((uint32_t)length) };
    const struct associated data = associated_at(content, offset);
    STREAM(state) state;

    memcpy(record, words, sizeof(words));
    STREAM(init_push)(&state, record + LENGTH_BYTES, content->key);
    (void)STREAM(push)(&state, record + MESSAGE_AT, NULL, text, length, (const uint8_t *)&data,
                       sizeof(data), is_last ? STREAM(TAG_FINAL) : STREAM(TAG_MESSAGE));
    sodium_memzero(&state, sizeof(state));
}

static int record_decrypt(struct content *content, uint64_t position, uint64_t offset,
                          size_t length, uint8_t *text)
{
    const struct associated data = associated_at(content, offset);
    bool is_last = !content->is_log && offset + length == content->bytes;
    uint8_t *record = content->is_log ? buffer_data(&content->stored) + position
                                      : buffer_reserve(&content->scratch, FULL_BYTES);
    STREAM(state) state;
    uint8_t tag = 0;

    int r = content->is_log
                ? 0
                : file_read_at(content->fd, position, record, length + CONTENT_RECORD_OVERHEAD);
    if (r < 0)
        return r;
    bool is_intact =
        record_length(record) == length &&
        STREAM(init_pull)(&state, record + LENGTH_BYTES, content->key) == 0 &&
        STREAM(pull)(&state, text, NULL, &tag, record + MESSAGE_AT, length + STREAM(ABYTES),
                     (const uint8_t *)&data, sizeof(data)) == 0;
    sodium_memzero(&state, sizeof(state));
    return is_intact && is_last == (tag == STREAM(TAG_FINAL)) ? 0 : -EBADMSG;
}

/* --- files --- */

static int measure_shard(struct content *content, uint64_t size)
{
    if (size <= ENVELOPE_BYTES)
        return -EBADMSG;
    uint64_t full = (size - ENVELOPE_BYTES) / FULL_BYTES,
             rest = (size - ENVELOPE_BYTES) % FULL_BYTES;
    if (rest > 0 && rest <= CONTENT_RECORD_OVERHEAD)
        return -EBADMSG;
    content->bytes = full * CONTENT_RECORD_BYTES + (rest ? rest - CONTENT_RECORD_OVERHEAD : 0);
    return 0;
}

static int measure_log(struct content *content, uint64_t size)
{
    if (size > SEGMENT_BYTES_MAX)
        return -EBADMSG;
    uint8_t *stored = buffer_reserve(&content->stored, size);
    memset(stored, 0, size);
    int r = file_read_at(content->fd, 0, stored, size);
    if (r < 0 && r != -ENODATA) /* the writer may just have removed an incomplete record */
        return r;
    buffer_grow(&content->stored, size);
    for (content->end = ENVELOPE_BYTES; content->end + LENGTH_BYTES <= size;) {
        size_t length = record_length(stored + content->end), left = size - content->end;
        if (length == 0 &&
            !sodium_is_zero(stored + content->end, left)) /* a crash can leave zeros */
            return -EBADMSG;
        if (length == 0 || length + CONTENT_RECORD_OVERHEAD > left)
            break;
        content->end += length + CONTENT_RECORD_OVERHEAD;
        content->bytes += length;
    }
    content->is_torn = content->end != size;
    return 0;
}

int content_open(struct content *content, int directory, const char *name, int flags)
{
    int64_t size = 0;
    int r = file_open(directory, name, flags, &content->fd, &size);

    if (r == 0 && size > 0 && size != content->piece_bytes)
        r = envelope_detect(content->fd);
    content->is_encrypted = r > 0;
    content->bytes = r == 0 ? (uint64_t)size : 0;
    if (r <= 0)
        return r;
    return content->is_log ? measure_log(content, (uint64_t)size)
                           : measure_shard(content, (uint64_t)size);
}

int content_encrypt(struct content *content)
{
    int r = envelope_create(content->vault, content->fd, content->key);

    content->is_encrypted = true;
    content->has_key = r == 0;
    content->end = ENVELOPE_BYTES;
    return r;
}

static int load_key(struct content *content)
{
    int r = content->has_key ? 0 : envelope_open(content->vault, content->fd, content->key);

    content->has_key = r == 0;
    return r;
}

static int append_records(struct content *content, enum space_use use, const uint8_t *text,
                          size_t length, bool is_last)
{
    struct buffer *records = &content->scratch;
    int r = load_key(content);

    if (r < 0)
        return r;
    if (content->is_torn && ftruncate(content->fd, (off_t)content->end) < 0)
        return -errno;
    buffer_clear(records);
    for (size_t done = 0; done < length; done += CONTENT_RECORD_BYTES) {
        size_t take = min_u64(length - done, CONTENT_RECORD_BYTES);
        record_encrypt(content, content->bytes + done, text + done, take,
                       is_last && done + take == length,
                       buffer_reserve(records, take + CONTENT_RECORD_OVERHEAD));
        buffer_grow(records, take + CONTENT_RECORD_OVERHEAD);
    }
    r = space_write_at(content->fd, use, content->end, buffer_data(records), records->length);
    content->is_torn = r < 0;
    if (r == 0)
        content->end += records->length;
    return r;
}

int content_append(struct content *content, const void *bytes, size_t length, bool is_last)
{
    enum space_use use = content->is_log ? SPACE_LOG : SPACE_CHECKPOINT;
    int r = content->is_encrypted ? append_records(content, use, bytes, length, is_last)
                                  : space_write_at(content->fd, use, content->bytes, bytes, length);

    if (r == 0)
        content->bytes += length;
    return r;
}

int content_read(struct content *content, uint64_t offset, void *bytes, size_t length)
{
    if (!content->is_encrypted)
        return file_read_at(content->fd, offset, bytes, length);
    if (offset > content->bytes || length > content->bytes - offset)
        return -ENODATA;
    owned(free) uint8_t *text = memory_resize(NULL, 1, CONTENT_RECORD_BYTES);
    uint64_t skipped = content->is_log ? 0 : offset / CONTENT_RECORD_BYTES;
    uint64_t position = ENVELOPE_BYTES + skipped * FULL_BYTES,
             first = skipped * CONTENT_RECORD_BYTES;
    int r = load_key(content);

    for (size_t done = 0; r == 0 && done < length;) {
        size_t size = content->is_log ? record_length(buffer_data(&content->stored) + position)
                                      : min_u64(content->bytes - first, CONTENT_RECORD_BYTES);
        uint64_t from = offset + done - first;
        if (from < size) {
            size_t take = min_u64(size - from, length - done);
            r = record_decrypt(content, position, first, size, text);
            if (r == 0)
                memcpy((uint8_t *)bytes + done, text + from, take);
            done += take;
        }
        first += size;
        position += size + CONTENT_RECORD_OVERHEAD;
    }
    return r;
}
