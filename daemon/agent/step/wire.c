#include "step/wire.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <string.h>

#include "base/digest.h"
#include "io/files.h"
#include "model/message.h"
#include "net/channel.h"
#include "remote/tcp.h"

enum {
    HEADER_BYTES = crypto_secretstream_xchacha20poly1305_HEADERBYTES,
    TAG_BYTES = crypto_secretstream_xchacha20poly1305_ABYTES,
    FRAME_BYTES = 4 << 20, /* more than execve() takes */
    TIMEOUT_S = 60,
};

static bool read_exactly(int fd, void *bytes, size_t length)
{
    return files_read_exactly(fd, -1, bytes, length) == 0;
}

static bool greet(struct wire *wire, int fd, const char *key, bool is_client)
{
    struct digest secret;

    *wire = (struct wire){ .fd = fd, .is_tcp = true };
    tcp_tune(fd);
    /* A peer whose own output is blocked may not read for any length of time. */
    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &(int){ 0 }, sizeof(int));
    tcp_set_timeout(fd, TIMEOUT_S);
    digest_of(key, strlen(key), &secret);
    wire->out.context[HEADER_BYTES] = !is_client;
    wire->in.context[HEADER_BYTES] = is_client;
    if (sodium_init() >= 0 &&
        crypto_secretstream_xchacha20poly1305_init_push(&wire->out.state, wire->in.context,
                                                        secret.bytes) == 0 &&
        files_write_all(fd, wire->in.context, HEADER_BYTES) == 0 &&
        read_exactly(fd, wire->out.context, HEADER_BYTES) &&
        crypto_secretstream_xchacha20poly1305_init_pull(&wire->in.state, wire->out.context,
                                                        secret.bytes) == 0)
        return true;
    close(fd_take(&wire->fd));
    return false;
}

int wire_connect(struct wire *wire, const char *address, const char *key, struct diag *diag)
{
    int fd = tcp_connect(address, TIMEOUT_S, diag);

    if (fd < 0)
        return fd;
    if (!greet(wire, fd, key, true))
        return diag_fail(diag, -EPIPE, "%s does not respond", address);
    tcp_set_timeout(fd, 0);
    return 0;
}

bool wire_accept(struct wire *wire, int fd, const char *key)
{
    return fd >= 0 && greet(wire, fd, key, false);
}

void wire_send(struct wire *wire, const Wafer__TaskFrame *frame)
{
    owned(buffer_done) struct buffer plain = BUFFER_EMPTY;

    if (wire->fd < 0)
        return;
    if (!wire->is_tcp) {
        channel_send(wire->fd, &frame->base, NULL, 0);
        return;
    }
    size_t length = message_pack(&frame->base, &plain) + TAG_BYTES;
    uint32_t prefix = htonl((uint32_t)length);
    owned(free) uint8_t *sealed = memory_new(sizeof(prefix) + length);
    memcpy(sealed, &prefix, sizeof(prefix));
    crypto_secretstream_xchacha20poly1305_push(&wire->out.state, sealed + sizeof(prefix), NULL,
                                               buffer_data(&plain), plain.length, wire->out.context,
                                               sizeof(wire->out.context), 0);
    files_write_all(wire->fd, sealed, sizeof(prefix) + length);
}

Wafer__TaskFrame *wire_receive(struct wire *wire)
{
    Wafer__TaskFrame *frame = NULL;
    uint32_t prefix = 0;

    if (wire->fd < 0)
        return NULL;
    if (!wire->is_tcp) {
        channel_receive(wire->fd, &wafer__task_frame__descriptor, &frame, NULL, 0);
        return frame;
    }
    size_t length = read_exactly(wire->fd, &prefix, sizeof(prefix)) ? ntohl(prefix) : 0;
    if (length < TAG_BYTES || length > FRAME_BYTES)
        return NULL;
    owned(free) uint8_t *sealed = memory_new(length), *plain = memory_new(length);
    if (!read_exactly(wire->fd, sealed, length) ||
        crypto_secretstream_xchacha20poly1305_pull(&wire->in.state, plain, NULL, NULL, sealed,
                                                   length, wire->in.context,
                                                   sizeof(wire->in.context)) < 0)
        return NULL;
    return wafer__task_frame__unpack(NULL, length - TAG_BYTES, plain);
}
