#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "io/tcp_port.h"
#include "replica/replica.h"

enum { CONNECTIONS_MAX = 2048, HANDSHAKE_S = 10, LINGER_MS = 300 };
#define DAY_S 86400L

static struct {
    char *pem;
    SSL_CTX *tls;
    int listener;
    uint16_t port;
    atomic_int connections;
    atomic_bool is_open;
} front;

OWNED_DEFINE(BIO_free, BIO *);
OWNED_DEFINE(SSL_free, SSL *);
OWNED_DEFINE(X509_free, X509 *);
OWNED_DEFINE(EVP_PKEY_free, EVP_PKEY *);

/* One self-signed certificate identifies both ends. Only the gateway gets its key. */
static bool make_context(void)
{
    owned(EVP_PKEY_free) EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    owned(X509_free) X509 *certificate = X509_new();
    const unsigned char title[] = "wafer-replica";

    front.tls = SSL_CTX_new(TLS_server_method());
    if (!key || !certificate || !front.tls)
        return false;
    X509_NAME *name = X509_get_subject_name(certificate);
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, title, -1, -1, 0);
    X509_set_issuer_name(certificate, name);
    X509_gmtime_adj(X509_getm_notBefore(certificate), -DAY_S);
    X509_gmtime_adj(X509_getm_notAfter(certificate), 3650 * DAY_S);
    X509_set_pubkey(certificate, key);
    SSL_CTX_set_verify(front.tls, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_session_id_context(front.tls, title, sizeof(title));
    SSL_CTX_set_num_tickets(front.tls, 1);
    return X509_sign(certificate, key, EVP_sha256()) &&
           SSL_CTX_use_certificate(front.tls, certificate) &&
           SSL_CTX_use_PrivateKey(front.tls, key) &&
           X509_STORE_add_cert(SSL_CTX_get_cert_store(front.tls), certificate);
}

static void set_options(int fd, time_t timeout_s)
{
    const struct timeval timeout = { .tv_sec = timeout_s };

    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
}

/* The gateway reuses a connection at any moment, and cannot tell a request that met our close from
 * one that killed the replica. So a connection outlasts the listener briefly, to refuse a request.
 */
static bool awaits_request(int gateway)
{
    struct pollfd waits[] = { { gateway, POLLIN, 0 }, { front.listener, 0, 0 } };

    return poll(waits, ELEMENTS(waits), -1) > 0 && poll(waits, 1, LINGER_MS) > 0;
}

/* Connections are reused, because a handshake costs as much as a short completion. */
static void relay(int accepted)
{
    owned(fd_close) int gateway = accepted;
    owned(SSL_free) SSL *tls = SSL_new(front.tls);

    set_options(gateway, HANDSHAKE_S);
    if (!tls || !SSL_set_fd(tls, gateway) || SSL_accept(tls) != 1)
        return;
    /* A client that stops reading must free its slot before a test behind it expires. */
    set_options(gateway, watch_get().health.stall_us / SECOND_US);
    while (awaits_request(gateway) && relay_exchange(tls))
        ;
    SSL_shutdown(tls);
}

static void *serve_connection(void *fd)
{
    relay((int)(intptr_t)fd);
    front.connections--;
    return NULL;
}

/* Only the main thread handles signals. */
static bool start_thread(void *(*run)(void *), intptr_t argument)
{
    sigset_t all, before;
    pthread_t thread;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int error = pthread_create(&thread, NULL, run, (void *)argument);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return !error && pthread_detach(thread) == 0;
}

static void *accept_connections(void *unused)
{
    for (int fd; (fd = accept4(front.listener, NULL, NULL, SOCK_CLOEXEC)) >= 0 || errno != EINVAL;)
        if (fd < 0) {
            poll(NULL, 0, 10);
        } else if (++front.connections > CONNECTIONS_MAX || !start_thread(serve_connection, fd)) {
            close(fd);
            front.connections--;
        }
    front.connections--;
    return NULL;
}

static char *make_pem(void)
{
    owned(BIO_free) BIO *memory = BIO_new(BIO_s_mem());
    char *bytes;

    if (!memory || !PEM_write_bio_X509(memory, SSL_CTX_get0_certificate(front.tls)) ||
        !PEM_write_bio_PrivateKey(memory, SSL_CTX_get0_privatekey(front.tls), NULL, NULL, 0, NULL,
                                  NULL))
        return NULL;
    long length = BIO_get_mem_data(memory, &bytes);
    return text_copy_length(bytes, (size_t)length);
}

/* The server must not inherit the socket, which belongs to the host's network. */
static int take_standard_input(void)
{
    int fd = fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0);

    return freopen("/dev/null", "r", stdin) ? fd : -1;
}

bool front_init(const char *address)
{
    front.listener = strcmp(address, "-") == 0 ? take_standard_input() : tcp_port_bind(address);
    front.port = front.listener < 0 ? 0 : tcp_port_of(front.listener);
    front.pem = front.listener >= 0 && make_context() ? make_pem() : NULL;
    return front.pem;
}

void front_describe(Wafer__ReplicaEndpoint *ret)
{
    ret->port = front.port;
    ret->pem = front.pem;
}

/* The accepting thread counts as a connection, so a drain cannot miss the last one. */
bool front_open(void)
{
    front.connections++;
    if (listen(front.listener, SOMAXCONN) < 0)
        return false;
    front.is_open = true;
    return start_thread(accept_connections, 0);
}

/* After a second shutdown(), Linux would also shut down all later connections of the socket. */
void front_close(void)
{
    if (atomic_exchange(&front.is_open, false))
        shutdown(front.listener, SHUT_RDWR);
}

bool front_is_open(void)
{
    return front.is_open;
}

bool front_is_idle(void)
{
    return front.connections == 0;
}
