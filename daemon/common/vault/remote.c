/* The operations of an agent, on a vault of another host. */
#include <errno.h>
#include <string.h>

#include "base/memory.h"
#include "vault/inside.h"
#include "vault/piece_store.h"

#define KIND(name) WAFER__VAULT_REQUEST__KIND__##name

/* A modelled run waits for its shards through a restart of the controller. */
enum { SHARD_TRIES = 120, SHARD_PAUSE_US = 250000 };

static void reply_freep(Wafer__VaultReply **reply)
{
    wafer__vault_reply__free_unpacked(*reply, NULL);
}

struct vault *vault_open_remote(vault_call_fn call, void *userdata)
{
    struct vault *vault = NEW(struct vault);

    vault->root = vault->checkpoints = vault->logs = -1;
    vault->pieces = &piece_relay_ops;
    vault->call = call;
    vault->userdata = userdata;
    return vault;
}

/* `ret` is set only on success. */
static int ask(struct vault *vault, const Wafer__VaultRequest *request, const struct vault_io *io,
               Wafer__VaultReply **ret, struct diag *diag)
{
    owned(reply_free) Wafer__VaultReply *reply = NULL;
    int r = vault->call(vault->userdata, request, io, &reply);

    if (reply)
        r = reply->error;
    if (r < 0)
        return diag_fail(diag, r, "%s",
                         reply && reply->detail && r != -ENOTCONN ? reply->detail
                                                                  : vault_reason(r));
    if (ret)
        *ret = TAKE(reply);
    return 0;
}

Wafer__VaultRequest remote_request(Wafer__VaultRequest__Kind kind, const struct vault_place *place,
                                   uint32_t first_shard)
{
    Wafer__VaultRequest request = WAFER__VAULT_REQUEST__INIT;

    request.kind = kind;
    request.job = place->job;
    request.step = place->step;
    request.term = place->term;
    request.epoch = place->epoch;
    request.first_shard = first_shard;
    return request;
}

int remote_stream_write(struct vault *vault, const struct vault_place *place, uint32_t first_shard,
                        const struct vault_io *io, uint64_t bytes, Wafer__ShardState ***ret_shards,
                        size_t *ret_count, struct diag *diag)
{
    Wafer__VaultRequest request = remote_request(KIND(WRITE), place, first_shard);
    owned(reply_free) Wafer__VaultReply *reply = NULL;

    request.bytes = bytes;
    int r = ask(vault, &request, io, &reply, diag);
    if (reply) {
        *ret_shards = TAKE(reply->shards);
        *ret_count = reply->n_shards;
        reply->n_shards = 0;
    }
    return r;
}

int remote_stream_read(struct vault *vault, const struct vault_place *place, uint32_t first_shard,
                       const struct vault_io *io, Wafer__ShardState **shards, size_t count,
                       struct diag *diag)
{
    Wafer__VaultRequest request = remote_request(KIND(READ), place, first_shard);

    request.shards = shards;
    request.n_shards = count;
    return ask(vault, &request, io, NULL, diag);
}

static int relay(struct vault *vault, Wafer__VaultRequest__Kind kind,
                 const struct vault_place *place, const struct piece *piece,
                 const struct vault_io *io, struct diag *diag)
{
    Wafer__VaultRequest request = remote_request(kind, place, 0);
    Wafer__Piece message = piece_message(piece);

    request.piece = &message;
    request.bytes = piece->bytes;
    return ask(vault, &request, io, NULL, diag);
}

static int relay_put(struct vault *vault, uint64_t job, const struct piece *piece,
                     const struct vault_io *io, struct diag *diag)
{
    const struct vault_place place = { job, piece->step, piece->term, piece->epoch };

    return relay(vault, KIND(PIECE_WRITE), &place, piece, io, diag);
}

static int relay_get(struct vault *vault, const struct vault_place *place,
                     const struct piece *piece, const struct vault_io *io, struct diag *diag)
{
    return relay(vault, KIND(PIECE_READ), place, piece, io, diag);
}

const struct piece_store_ops piece_relay_ops = { .put = relay_put, .get = relay_get };

int remote_delete_uncommitted(struct vault *vault, const struct vault_place *place,
                              struct diag *diag)
{
    const Wafer__VaultRequest request = remote_request(KIND(DELETE_UNCOMMITTED), place, 0);

    return ask(vault, &request, NULL, NULL, diag);
}

static int from_memory(void *userdata, void *bytes, size_t length)
{
    const char **next = userdata;

    memcpy(bytes, *next, length);
    *next += length;
    return 0;
}

int vault_to_buffer(void *userdata, void *bytes, size_t length)
{
    buffer_append(userdata, bytes, length);
    return 0;
}

static bool waits_again(int error, int *tries)
{
    return error == -ENOTCONN && ++*tries < SHARD_TRIES && usleep(SHARD_PAUSE_US) == 0;
}

int remote_shard_write(struct vault *vault, const struct vault_place *place, uint32_t index,
                       const void *bytes, size_t length, struct digest *ret_digest,
                       struct diag *diag)
{
    Wafer__VaultRequest request = remote_request(KIND(WRITE), place, index);
    owned(reply_free) Wafer__VaultReply *reply = NULL;
    int r, tries = 0;

    request.bytes = length;
    do {
        const char *next = bytes;
        r = ask(vault, &request, &(struct vault_io){ from_memory, &next }, &reply, diag);
    } while (waits_again(r, &tries));
    if (!reply)
        return r;
    if (reply->n_shards != 1 || reply->shards[0]->digest.len != DIGEST_BYTES)
        return diag_fail(diag, -EPROTO, "the controller returned no digest for a shard");
    memcpy(ret_digest->bytes, reply->shards[0]->digest.data, DIGEST_BYTES);
    return 0;
}

int remote_shard_read(struct vault *vault, const struct vault_place *place, uint32_t index,
                      int64_t bytes, const struct digest *digest, struct buffer *ret,
                      struct diag *diag)
{
    Wafer__ShardState shard = WAFER__SHARD_STATE__INIT, *shards[] = { &shard };
    size_t before = ret->length;
    int r, tries = 0;

    shard.bytes = bytes;
    shard.digest = (ProtobufCBinaryData){ DIGEST_BYTES, (uint8_t *)digest->bytes };
    do {
        ret->length = before;
        r = remote_stream_read(vault, place, index, &(struct vault_io){ vault_to_buffer, ret },
                               shards, 1, diag);
    } while (waits_again(r, &tries));
    return r;
}

int remote_log_write(struct vault *vault, const struct vault_log_text *text, Wafer__LogShare *share,
                     struct diag *diag)
{
    const struct vault_place place = { .job = text->job, .epoch = text->epoch };
    Wafer__VaultRequest request =
        remote_request(share ? KIND(LOG_MERGE) : KIND(LOG_WRITE), &place, 0);
    owned(reply_free) Wafer__VaultReply *reply = NULL;

    request.attempt = text->attempt;
    request.offset = text->offset;
    request.text = (ProtobufCBinaryData){ text->length, (uint8_t *)text->bytes };
    request.first = text->first;
    request.share = share;
    int r = ask(vault, &request, NULL, &reply, diag);
    if (share && reply && reply->share) {
        share->scanned_bytes = reply->share->scanned_bytes;
        share->own_bytes = reply->share->own_bytes;
    }
    return r;
}

int remote_log_sync(struct vault *vault, uint64_t job, uint32_t attempt, struct diag *diag)
{
    Wafer__VaultRequest request =
        remote_request(KIND(LOG_LENGTH), &(struct vault_place){ .job = job }, 0);
    owned(reply_free) Wafer__VaultReply *reply = NULL;

    request.attempt = attempt;
    request.has_sync = request.sync = true;
    int r = ask(vault, &request, NULL, &reply, diag);
    return r == -ENOENT ? 0 : r;
}

int remote_log_length(struct vault *vault, uint64_t job, uint32_t attempt, uint64_t *ret,
                      struct diag *diag)
{
    Wafer__VaultRequest request =
        remote_request(KIND(LOG_LENGTH), &(struct vault_place){ .job = job }, 0);
    owned(reply_free) Wafer__VaultReply *reply = NULL;

    request.attempt = attempt;
    int r = ask(vault, &request, NULL, &reply, diag);
    if (reply)
        *ret = reply->length;
    return r;
}
