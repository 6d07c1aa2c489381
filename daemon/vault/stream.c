/* A checkpoint as one stream of bytes, cut into shards. Memory use does not grow with its size. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/socket.h>

#include "base/memory.h"
#include "vault/directory.h"
#include "vault/inside.h"
#include "vault/space.h"

enum { BLOCK_BYTES = 256 << 10, WRITEBACK_BYTES = 8 << 20 };

static size_t block_length(int64_t left_bytes)
{
    return left_bytes < BLOCK_BYTES ? (size_t)left_bytes : BLOCK_BYTES;
}

static int receive_shard(int socket, int fd, uint8_t *block, Wafer__ShardState *shard)
{
    struct digest_stream stream;
    struct digest digest;

    digest_begin(&stream);
    for (int64_t offset = 0; offset < shard->bytes; offset += BLOCK_BYTES) {
        size_t length = block_length(shard->bytes - offset);
        for (size_t got = 0; got < length;) {
            ssize_t n = recv(socket, block + got, length - got, 0);
            if (n <= 0)
                return -EPIPE;
            got += (size_t)n;
        }
        digest_add(&stream, block, length);
        int r = space_write_at(fd, SPACE_CHECKPOINT, (uint64_t)offset, block, length);
        if (r < 0)
            return r;
        if (offset > 0 && offset % WRITEBACK_BYTES == 0) /* the disk works while we hash */
            sync_file_range(fd, offset - WRITEBACK_BYTES, WRITEBACK_BYTES, SYNC_FILE_RANGE_WRITE);
    }
    digest_end(&stream, &digest);
    shard->digest = (ProtobufCBinaryData){ DIGEST_BYTES, memory_copy(digest.bytes, DIGEST_BYTES) };
    return fsync(fd) < 0 ? -errno : 0;
}

int vault_stream_write(struct vault *vault, const struct vault_place *place, int socket,
                       uint64_t bytes, Wafer__ShardState ***ret_shards, size_t *ret_count,
                       struct diag *diag)
{
    owned(free) uint8_t *block = memory_resize(NULL, 1, BLOCK_BYTES);
    owned(free) Wafer__ShardState **shards = memory_new(VAULT_SHARDS_MAX * sizeof(void *));
    uint32_t count = 0;

    if (bytes > (uint64_t)(VAULT_SHARDS_MAX * VAULT_SHARD_BYTES_MAX))
        return diag_fail(diag, -EFBIG, "the checkpoint exceeds the limit of 4000 GiB");
    vault_delete_uncommitted(vault, place, diag); /* an interrupted upload */
    int r = space_check(vault->checkpoints, SPACE_CHECKPOINT, bytes);
    for (int64_t left = (int64_t)bytes; r == 0 && left > 0; left -= VAULT_SHARD_BYTES_MAX) {
        owned(fd_close) int fd = -1;
        Wafer__ShardState *shard = shards[count] = NEW(Wafer__ShardState);
        wafer__shard_state__init(shard);
        shard->bytes = left < VAULT_SHARD_BYTES_MAX ? left : VAULT_SHARD_BYTES_MAX;
        r = shard_open(vault, place, count++, O_RDWR | O_CREAT | O_EXCL, &fd);
        if (r == 0)
            r = receive_shard(socket, fd, block, shard);
    }
    if (r == 0) {
        *ret_shards = TAKE(shards);
        *ret_count = count;
        return 0;
    }
    while (count > 0)
        wafer__shard_state__free_unpacked(shards[--count], NULL);
    vault_delete_uncommitted(vault, place, diag);
    return diag_fail(diag, r, "%s",
                     r == -EPIPE ? "the files changed, or the job ended, during the copy"
                                 : vault_reason(r));
}

static int send_shard(int fd, int socket, uint8_t *block, const Wafer__ShardState *shard)
{
    struct digest_stream stream;
    struct digest digest;

    digest_begin(&stream);
    for (int64_t offset = 0; offset < shard->bytes; offset += BLOCK_BYTES) {
        size_t length = block_length(shard->bytes - offset);
        int r = file_read_at(fd, (uint64_t)offset, block, length);
        if (r < 0)
            return r == -ENODATA ? -EBADMSG : r;
        digest_add(&stream, block, length);
        if (offset + BLOCK_BYTES >= shard->bytes) {
            digest_end(&stream, &digest);
            if (shard->digest.len != DIGEST_BYTES ||
                memcmp(shard->digest.data, digest.bytes, DIGEST_BYTES) != 0)
                return -EBADMSG;
        }
        for (size_t sent = 0; sent < length;) {
            ssize_t n = send(socket, block + sent, length - sent, MSG_NOSIGNAL);
            if (n < 0)
                return -EPIPE;
            sent += (size_t)n;
        }
    }
    return 0;
}

int vault_stream_read(struct vault *vault, const Wafer__CheckpointState *checkpoint, int socket,
                      struct diag *diag)
{
    const struct vault_place place = { checkpoint->job, checkpoint->step, checkpoint->fence->term,
                                       checkpoint->fence->epoch };
    owned(free) uint8_t *block = memory_resize(NULL, 1, BLOCK_BYTES);

    for (uint32_t i = 0; i < checkpoint->n_shards; i++) {
        owned(fd_close) int fd = -1;
        int r = shard_open(vault, &place, i, O_RDONLY, &fd);
        if (r == 0)
            r = send_shard(fd, socket, block, checkpoint->shards[i]);
        if (r < 0)
            return diag_fail(diag, r, "checkpoint %" PRIu64 "@%" PRIu64 ", shard %" PRIu32 ": %s",
                             place.job, place.step, i,
                             r == -EBADMSG ? "its contents are damaged" : vault_reason(r));
    }
    return 0;
}
