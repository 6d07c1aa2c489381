#include "remote/vault_server.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <string.h>
#include <sys/socket.h>

#include "base/list.h"
#include "base/memory.h"
#include "vault/pieces.h"

#define KIND(name) WAFER__VAULT_REQUEST__KIND__##name
enum { CONNECTIONS_MAX = 8192, CONNECTIONS_PER_HOST = 24, IDLE_MS = 10000, STALL_S = 120 };

struct vault_server {
    struct vault *vault;
    vault_permit_fn permit; /* NULL while closing */
    void *userdata;
    int pipe[2]; /* threads write the address of their connection */
    sd_event_source *source;
    struct list connections;
    pthread_mutex_t log_lock; /* several hosts may append to one log */
    struct vault_log_writer *log_writer;
};

struct connection {
    struct vault_server *server;
    struct list link;
    struct tls *tls;
    struct tls_peer peer;
    pthread_t thread;
    Wafer__VaultRequest *request; /* for the loop to judge; NULL: the thread is ending */
    sem_t judged;
    int verdict;
    bool is_receiving;
};

/* ---- on a thread ---- */

static void call_loop(struct connection *connection)
{
    if (write(connection->server->pipe[1], &connection, sizeof(void *)) < 0)
        abort();
}

static int send_block(void *userdata, void *bytes, size_t length)
{
    Wafer__VaultReply reply = WAFER__VAULT_REPLY__INIT;

    reply.has_data = true;
    reply.data = (ProtobufCBinaryData){ length, bytes };
    return tls_send(((struct connection *)userdata)->tls, &reply.base);
}

/* The agent sends data only once the vault has accepted the size, so it can read a refusal. */
static int receive_block(void *userdata, void *bytes, size_t length)
{
    struct connection *connection = userdata;

    if (!connection->is_receiving && send_block(connection, bytes, 0) < 0)
        return -ENOTCONN;
    connection->is_receiving = true;
    return tls_read(connection->tls, bytes, length);
}

static int use_log(struct vault_server *server, Wafer__VaultRequest *request,
                   Wafer__VaultReply *reply, struct diag *diag)
{
    struct vault_log_text text = { .job = request->job,
                                   .epoch = request->epoch,
                                   .attempt = request->attempt,
                                   .offset = request->offset,
                                   .bytes = request->text.data ? request->text.data : (uint8_t *)"",
                                   .length = request->text.len,
                                   .first = request->first };

    if (request->kind == KIND(LOG_WRITE) &&
        request->epoch == 0) /* it continues whatever is there */
        return vault_log_append(server->vault, text.job, text.attempt, text.offset, text.bytes,
                                text.length, diag);
    if (request->kind == KIND(LOG_WRITE))
        return vault_log_write(server->log_writer, &text, 1, diag);
    reply->share = TAKE(request->share);
    if (request->kind == KIND(LOG_MERGE) && reply->share)
        return vault_log_merge(server->vault, &text, reply->share, diag);
    if (request->sync)
        return vault_log_sync(server->log_writer, text.job, text.attempt, diag);
    reply->has_length = true;
    return vault_log_length(server->vault, text.job, text.attempt, &reply->length, diag);
}

static int use_piece(struct connection *connection, const struct vault_place *place,
                     Wafer__VaultReply *reply, struct diag *diag)
{
    const Wafer__VaultRequest *request = connection->request;
    const struct piece piece = piece_from_message(request->piece);
    bool writes = request->kind == KIND(PIECE_WRITE);
    const struct vault_io io = { writes ? receive_block : send_block, connection };
    struct vault *vault = connection->server->vault;

    if (writes && (piece.term != place->term || piece.epoch != place->epoch))
        return -EPERM; /* only these were permitted */
    if (request->locate)
        return connection->verdict == VAULT_RELAY_ONLY
                   ? 0
                   : vault_piece_locate(vault, place, &piece, piece_use_of(request), &reply->access,
                                        diag);
    return writes ? vault_piece_write(vault, place->job, &piece, &io, diag)
                  : vault_piece_read(vault, place, &piece, &io, diag);
}

static int execute(struct connection *connection, Wafer__VaultReply *reply, struct diag *diag)
{
    struct vault_server *server = connection->server;
    Wafer__VaultRequest *request = connection->request;
    const struct vault_place place = { request->job, request->step, request->term, request->epoch };
    const struct vault_io in = { receive_block, connection }, out = { send_block, connection };

    connection->is_receiving = false;
    if (request->kind == KIND(WRITE))
        return vault_stream_write(server->vault, &place, request->first_shard, &in, request->bytes,
                                  &reply->shards, &reply->n_shards, diag);
    if (request->kind == KIND(READ))
        return vault_stream_read(server->vault, &place, request->first_shard, &out, request->shards,
                                 request->n_shards, diag);
    if (request->kind == KIND(PIECE_WRITE) || request->kind == KIND(PIECE_READ))
        return request->piece ? use_piece(connection, &place, reply, diag) : -EINVAL;
    if (request->kind == KIND(DELETE_UNCOMMITTED))
        return vault_delete_uncommitted(server->vault, &place, diag);
    pthread_mutex_lock(&server->log_lock);
    int r = use_log(server, request, reply, diag);
    pthread_mutex_unlock(&server->log_lock);
    return r;
}

static bool serve_one(struct connection *connection)
{
    struct diag diag = { "this host has no attempt that may use this part of the vault" };
    Wafer__VaultReply *reply = NEW(Wafer__VaultReply);

    call_loop(connection);
    while (sem_wait(&connection->judged) < 0)
        ;
    wafer__vault_reply__init(reply);
    reply->has_error = true;
    reply->error =
        connection->verdict < 0 ? connection->verdict : execute(connection, reply, &diag);
    reply->detail = reply->error ? text_copy(diag.text) : NULL;
    bool goes_on = tls_send(connection->tls, &reply->base) == 0 && reply->error == 0;
    wafer__vault_reply__free_unpacked(reply, NULL);
    wafer__vault_request__free_unpacked(TAKE(connection->request), NULL);
    return goes_on;
}

static void *serve(void *userdata)
{
    struct connection *connection = userdata;
    struct pollfd readable = { .fd = tls_fd(connection->tls), .events = POLLIN };

    while (
        poll(&readable, 1, IDLE_MS) > 0 &&
        (connection->request = tls_receive(connection->tls, &wafer__vault_request__descriptor)) &&
        serve_one(connection))
        ;
    call_loop(connection);
    return NULL;
}

/* ---- on the loop ---- */

static int on_call(sd_event_source *source, int fd, uint32_t events, void *userdata)
{
    const struct vault_server *server = userdata;
    struct connection *connection = NULL;

    if (read(fd, &connection, sizeof(void *)) != sizeof(void *))
        return 0;
    if (connection->request) {
        connection->verdict = server->permit ? server->permit(server->userdata, &connection->peer,
                                                              connection->request)
                                             : -ENOTCONN;
        sem_post(&connection->judged);
        return 0;
    }
    pthread_join(connection->thread, NULL);
    list_remove(&connection->link);
    tls_free(connection->tls);
    free(connection);
    return 0;
}

void vault_server_add(struct vault_server *server, struct tls *tls, const struct tls_peer *peer)
{
    owned(free) struct connection *connection = NEW(struct connection);
    size_t all = 0, own = 0;

    list_foreach (&server->connections, link) {
        all++;
        own += strcmp(CONTAINER_OF(link, struct connection, link)->peer.name, peer->name) == 0;
    }
    *connection = (struct connection){ .server = server, .tls = tls, .peer = *peer };
    sem_init(&connection->judged, 0, 0);
    tls_block(tls, STALL_S);
    if (all >= CONNECTIONS_MAX || own >= CONNECTIONS_PER_HOST ||
        pthread_create(&connection->thread, NULL, serve, connection) != 0)
        tls_free(tls);
    else
        list_push_tail(&server->connections, &TAKE(connection)->link);
}

void vault_server_drop(struct vault_server *server, const char *host)
{
    list_foreach (&server->connections, link) {
        const struct connection *connection = CONTAINER_OF(link, struct connection, link);
        if (!host || strcmp(connection->peer.name, host) == 0)
            shutdown(tls_fd(connection->tls), SHUT_RDWR);
    }
}

int vault_server_new(sd_event *event, struct vault *vault, vault_permit_fn permit, void *userdata,
                     struct vault_server **ret, struct diag *diag)
{
    struct vault_server *server = NEW(struct vault_server);

    *server = (struct vault_server){ .vault = vault,
                                     .permit = permit,
                                     .userdata = userdata,
                                     .pipe = { -1, -1 },
                                     .log_writer = vault_log_writer_new(vault) };
    list_init(&server->connections);
    pthread_mutex_init(&server->log_lock, NULL);
    int r =
        pipe2(server->pipe, O_CLOEXEC) < 0
            ? -errno
            : sd_event_add_io(event, &server->source, server->pipe[0], EPOLLIN, on_call, server);
    if (r < 0) {
        vault_server_free(server);
        return diag_fail(diag, r, "cannot serve the vault: %s", strerror(-r));
    }
    *ret = server;
    return 0;
}

struct vault_server *vault_server_free(struct vault_server *server)
{
    if (!server)
        return NULL;
    server->permit = NULL;
    vault_server_drop(server, NULL);
    while (!list_is_empty(&server->connections))
        on_call(NULL, server->pipe[0], 0, server);
    sd_event_source_disable_unref(server->source);
    fd_closep(&server->pipe[0]);
    fd_closep(&server->pipe[1]);
    vault_log_writer_free(server->log_writer);
    free(server);
    return NULL;
}
