#include "remote/acceptor.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>

#include "base/duration.h"
#include "base/list.h"
#include "base/memory.h"
#include "remote/tcp.h"

#define HANDSHAKE_US (10 * SECOND_US)
enum {
    HANDSHAKES_MAX = 512,
    ACCEPTS_PER_TENTH = 50,
    QUEUED_MAX_MS = (TLS_CONNECT_S - 1) * 1000, /* leaves a second for the reply to arrive */
};

struct acceptor {
    sd_event_source *source;
    struct tls_identity *identity;
    acceptor_fn accepted;
    void *userdata;
    struct list handshakes; /* oldest first */
    size_t count;
};

struct handshake {
    struct acceptor *acceptor;
    struct list link;
    struct tls *tls;
    sd_event_source *io, *timer;
};

/* Returns its connection. */
static struct tls *handshake_free(struct handshake *handshake)
{
    struct tls *tls = handshake->tls;

    handshake->acceptor->count--;
    list_remove(&handshake->link);
    sd_event_source_disable_unref(handshake->io);
    sd_event_source_disable_unref(handshake->timer);
    free(handshake);
    return tls;
}

static int on_io(sd_event_source *source, int fd, uint32_t events, void *userdata)
{
    struct handshake *handshake = userdata;
    const struct acceptor *acceptor = handshake->acceptor;
    struct tls_peer peer;
    int r = tls_handshake(handshake->tls, &peer);

    if (r > 0)
        sd_event_source_set_io_events(source, (uint32_t)r);
    else if (r == 0)
        acceptor->accepted(acceptor->userdata, handshake_free(handshake), &peer);
    else
        tls_free(handshake_free(handshake));
    return 0;
}

static int on_timeout(sd_event_source *source, uint64_t now_us, void *userdata)
{
    tls_free(handshake_free(userdata));
    return 0;
}

/* Whether the client's first message has waited so long that the client is about to give up. */
static bool is_stale(int fd)
{
    struct tcp_info info = { .tcpi_last_data_recv = 0 };

    getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){ sizeof(info) });
    return info.tcpi_last_data_recv > QUEUED_MAX_MS;
}

/* Under overload, the oldest connections in the kernel's queue are all about to time out. A key
 * exchange for each of them would use all the time and complete no handshake. */
static int accept_fresh(int listener)
{
    for (int i = 0; i < SOMAXCONN; i++) {
        owned(fd_close) int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0 || !is_stale(fd))
            return fd_take(&fd);
    }
    return -1;
}

/* Begins one handshake and computes its key exchange at once. The event loop serves every other
 * ready connection before it calls this again, so started handshakes finish first. */
static int on_connection(sd_event_source *source, int listener, uint32_t events, void *userdata)
{
    struct acceptor *acceptor = userdata;
    sd_event *event = sd_event_source_get_event(source);
    int fd = accept_fresh(listener);

    if (fd < 0)
        return 0;
    if (acceptor->count == HANDSHAKES_MAX) /* idle connections must not lock agents out */
        tls_free(handshake_free(CONTAINER_OF(acceptor->handshakes.next, struct handshake, link)));
    struct handshake *handshake = NEW(struct handshake);
    handshake->acceptor = acceptor;
    handshake->tls = tls_accept(acceptor->identity, fd);
    list_push_tail(&acceptor->handshakes, &handshake->link);
    acceptor->count++;
    if (sd_event_add_io(event, &handshake->io, fd, EPOLLIN, on_io, handshake) < 0 ||
        sd_event_add_time_relative(event, &handshake->timer, CLOCK_MONOTONIC, HANDSHAKE_US, 0,
                                   on_timeout, handshake) < 0)
        tls_free(handshake_free(handshake));
    else
        on_io(handshake->io, fd, EPOLLIN, handshake);
    return 0;
}

int acceptor_new(sd_event *event, const char *address, struct tls_identity *identity,
                 acceptor_fn accepted, void *userdata, struct acceptor **ret, struct diag *diag)
{
    owned(fd_close) int fd = tcp_listen(address, diag);
    owned(free) struct acceptor *acceptor = NEW(struct acceptor);

    if (fd < 0)
        return fd;
    *acceptor =
        (struct acceptor){ .identity = identity, .accepted = accepted, .userdata = userdata };
    list_init(&acceptor->handshakes);
    int r = sd_event_add_io(event, &acceptor->source, fd, EPOLLIN, on_connection, acceptor);
    if (r < 0)
        return diag_fail(diag, r, "cannot watch %s: %s", address, strerror(-r));
    sd_event_source_set_io_fd_own(acceptor->source, true);
    fd_take(&fd);
    /* Handshakes leave time for scheduling, and a failing accept() does not spin. */
    sd_event_source_set_ratelimit(acceptor->source, SECOND_US / 10, ACCEPTS_PER_TENTH);
    *ret = TAKE(acceptor);
    return 0;
}

struct acceptor *acceptor_free(struct acceptor *acceptor)
{
    if (!acceptor)
        return NULL;
    list_foreach_safe (&acceptor->handshakes, link)
        tls_free(handshake_free(CONTAINER_OF(link, struct handshake, link)));
    sd_event_source_disable_unref(acceptor->source);
    free(acceptor);
    return NULL;
}
