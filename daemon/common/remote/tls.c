#include "remote/tls.h"

#include <assert.h>
#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sodium.h>
#include <stdatomic.h>
#include <string.h>

#include "base/memory.h"
#include "base/strings.h"
#include "model/limits.h"
#include "net/frame.h"
#include "net/unpack.h"
#include "remote/tcp.h"

enum { FAILOVER_MS = 5000, PROTOCOL_BYTES = 12 };

/* ALPN names, in the order of enum tls_service. */
static const uint8_t protocols[] = "\013wafer-agent\013wafer-vault";

struct tls_identity {
    SSL_CTX *context;
};

struct tls {
    SSL *ssl;
    int fd;
};

/* ---- identities ---- */

static int accept_any_issuer(X509_STORE_CTX *store, void *userdata)
{
    return 1;
}

static int select_protocol(SSL *ssl, const uint8_t **ret, uint8_t *ret_length,
                           const uint8_t *offered, unsigned length, void *userdata)
{
    int r = SSL_select_next_proto((uint8_t **)ret, ret_length, protocols, sizeof(protocols) - 1,
                                  offered, length);

    return r == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

/* Its dates are never checked, since hosts share no clock. */
static X509 *certificate_new(EVP_PKEY *key, const char *name)
{
    X509 *certificate = X509_new();

    assert(certificate);
    X509_NAME *subject = X509_get_subject_name(certificate);
    bool is_made = X509_NAME_add_entry_by_NID(subject, NID_commonName, MBSTRING_ASC,
                                              (const uint8_t *)name, -1, -1, 0) &&
                   X509_set_issuer_name(certificate, subject) &&
                   X509_gmtime_adj(X509_getm_notBefore(certificate), 0) &&
                   X509_gmtime_adj(X509_getm_notAfter(certificate), 0) &&
                   X509_set_pubkey(certificate, key) && X509_sign(certificate, key, NULL);
    assert(is_made);
    return certificate;
}

struct tls_identity *tls_identity_new(const uint8_t seed[static TLS_SEED_BYTES], const char *name)
{
    struct tls_identity *identity = NEW(struct tls_identity);
    EVP_PKEY *key = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, seed, TLS_SEED_BYTES);
    SSL_CTX *context = identity->context = SSL_CTX_new(TLS_method());

    assert(key && context);
    X509 *certificate = certificate_new(key, name);
    bool is_set =
        SSL_CTX_use_certificate(context, certificate) && SSL_CTX_use_PrivateKey(context, key) &&
        SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) &&
        SSL_CTX_set1_sigalgs_list(context, "ed25519") && SSL_CTX_set_num_tickets(context, 0);
    assert(is_set);
    X509_free(certificate);
    EVP_PKEY_free(key);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_cert_verify_callback(context, accept_any_issuer, NULL);
    SSL_CTX_set_alpn_select_cb(context, select_protocol, NULL);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                  SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    return identity;
}

struct tls_identity *tls_identity_free(struct tls_identity *identity)
{
    if (identity)
        SSL_CTX_free(identity->context);
    free(identity);
    return NULL;
}

/* ---- handshakes ---- */

static struct tls *tls_new(struct tls_identity *identity, int fd)
{
    struct tls *tls = NEW(struct tls);

    *tls = (struct tls){ SSL_new(identity->context), fd };
    assert(tls->ssl);
    SSL_set_fd(tls->ssl, fd);
    tcp_tune(fd);
    return tls;
}

struct tls *tls_free(struct tls *tls)
{
    if (!tls)
        return NULL;
    SSL_free(tls->ssl);
    fd_closep(&tls->fd);
    free(tls);
    return NULL;
}

int tls_fd(const struct tls *tls)
{
    return tls->fd;
}

/* After a call that did not succeed: the event to wait for, or -ENOTCONN. */
static int awaited(const struct tls *tls, int result)
{
    int error = SSL_get_error(tls->ssl, result);

    ERR_clear_error();
    return error == SSL_ERROR_WANT_READ    ? (int)EPOLLIN
           : error == SSL_ERROR_WANT_WRITE ? (int)EPOLLOUT
                                           : -ENOTCONN;
}

static int describe_peer(const struct tls *tls, struct tls_peer *ret)
{
    X509 *certificate = SSL_get0_peer_certificate(tls->ssl);
    EVP_PKEY *key = certificate ? X509_get0_pubkey(certificate) : NULL;
    struct sockaddr_storage address;
    socklen_t address_length = sizeof(address);
    uint8_t bytes[TLS_SEED_BYTES];
    size_t length = sizeof(bytes);
    const uint8_t *protocol;
    unsigned protocol_length;

    SSL_get0_alpn_selected(tls->ssl, &protocol, &protocol_length);
    if (!key || protocol_length != PROTOCOL_BYTES - 1 || EVP_PKEY_get_id(key) != EVP_PKEY_ED25519 ||
        !EVP_PKEY_get_raw_public_key(key, bytes, &length) ||
        X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_commonName, ret->name,
                                  sizeof(ret->name)) <= 0 ||
        getpeername(tls->fd, (struct sockaddr *)&address, &address_length) < 0 ||
        getnameinfo((struct sockaddr *)&address, address_length, ret->address, sizeof(ret->address),
                    NULL, 0, NI_NUMERICHOST))
        return -EPROTO;
    if (strncmp(ret->address, "::ffff:", 7) == 0) /* IPv4 through an IPv6 listener */
        memmove(ret->address, ret->address + 7, sizeof(ret->address) - 7);
    sodium_bin2hex(ret->key, sizeof(ret->key), bytes, sizeof(bytes));
    ret->service = memcmp(protocol, protocols + 1, protocol_length) == 0 ? TLS_AGENT : TLS_VAULT;
    return 0;
}

struct tls *tls_accept(struct tls_identity *identity, int fd)
{
    struct tls *tls = tls_new(identity, fd);

    SSL_set_accept_state(tls->ssl);
    return tls;
}

int tls_handshake(struct tls *tls, struct tls_peer *ret)
{
    ERR_clear_error();
    int r = SSL_do_handshake(tls->ssl);

    return r == 1 ? describe_peer(tls, ret) : awaited(tls, r);
}

static int connect_one(const struct tls_target *target, enum tls_service service, struct tls **ret,
                       struct diag *diag)
{
    int fd = tcp_connect(target->address, TLS_CONNECT_S, diag);
    struct tls_peer peer = { .key = "" };

    if (fd < 0)
        return fd;
    owned(tls_free) struct tls *tls = tls_new(target->identity, fd);
    SSL_set_connect_state(tls->ssl);
    SSL_set_alpn_protos(tls->ssl, protocols + (size_t)service * PROTOCOL_BYTES, PROTOCOL_BYTES);
    if (tls_handshake(tls, &peer) != 0)
        return diag_fail(diag, -ENOTCONN, "the TLS handshake with %s failed", target->address);
    if (strcasecmp(peer.key, target->key) != 0)
        return diag_fail(diag, -EKEYREJECTED, "%s has the key %s, which is not --controller-key",
                         target->address, peer.key);
    *ret = TAKE(tls);
    return 0;
}

/* The entries of a list, or the paths of the files in a directory. */
static void list_addresses(const char *address, struct strings *ret)
{
    owned(free) char *list = text_copy(address);
    owned(free) struct dirent **names = NULL;

    for (char *rest = list, *each; list[0] != '/' && (each = strsep(&rest, ", "));)
        if (*each)
            strings_add(ret, text_copy(each));
    for (int i = list[0] == '/' ? scandir(list, &names, NULL, alphasort) : 0; i-- > 0;) {
        if (names[i]->d_name[0] != '.')
            strings_add(ret, text_format("%s/%s", list, names[i]->d_name));
        free(names[i]);
    }
}

int tls_connect(const struct tls_target *target, enum tls_service service, struct tls **ret,
                struct diag *diag)
{
    static atomic_size_t leader; /* the position that answered last */
    owned(strings_done) struct strings list = { NEW(char *), 0 };
    int r = 0;

    list_addresses(target->address, &list);
    char **addresses = list.items;
    size_t count = list.count;
    if (count == 0 || (count == 1 && target->address[0] != '/'))
        return connect_one(target, service, ret, diag);
    /* An agent connects because it has lost the leader, so it tries that address last. */
    for (size_t i = leader + (service == TLS_AGENT), end = i + count; i < end; i++) {
        const struct tls_target one = { target->identity, addresses[i % count], target->key };
        if ((r = connect_one(&one, service, ret, diag)) < 0)
            continue;
        leader = i % count;
        if (service == TLS_AGENT) /* a dead host closes no connection */
            setsockopt(tls_fd(*ret), IPPROTO_TCP, TCP_USER_TIMEOUT, &(int){ FAILOVER_MS },
                       sizeof(int));
        break;
    }
    return r;
}

/* ---- on an event loop ---- */

static ssize_t as_system_call(const struct tls *tls, size_t done)
{
    if (done > 0)
        return (ssize_t)done;
    errno = awaited(tls, 0) > 0 ? EAGAIN : EPIPE;
    return -1;
}

/* A link's buffer holds a whole record, so OpenSSL keeps nothing back that epoll would not see. */
static ssize_t stream_read(void *userdata, void *bytes, size_t length)
{
    struct tls *tls = userdata;
    size_t done = 0;

    assert(length >= SSL3_RT_MAX_PLAIN_LENGTH);
    ERR_clear_error();
    return as_system_call(tls, SSL_read_ex(tls->ssl, bytes, length, &done) ? done : 0);
}

static ssize_t stream_write(void *userdata, const void *bytes, size_t length)
{
    struct tls *tls = userdata;
    size_t done = 0, more;

    ERR_clear_error();
    while (done < length &&
           SSL_write_ex(tls->ssl, (const char *)bytes + done, length - done, &more))
        done += more;
    return as_system_call(tls, done);
}

static void stream_free(void *userdata)
{
    tls_free(userdata);
}

int tls_link_new(sd_event *event, struct tls *tls, const char *program,
                 const struct link_limits *limits, const struct link_ops *ops, void *userdata,
                 struct link **ret)
{
    const struct link_stream stream = { stream_read, stream_write, stream_free, tls };

    fcntl(tls->fd, F_SETFL, O_NONBLOCK);
    return link_new_stream(event, fd_take(&tls->fd), &stream, program, limits, ops, userdata, ret);
}

/* ---- on a thread ---- */

void tls_block(struct tls *tls, int timeout_s)
{
    fcntl(tls->fd, F_SETFL, 0);
    tcp_set_timeout(tls->fd, timeout_s);
}

int tls_read(struct tls *tls, void *bytes, size_t length)
{
    for (size_t done = 0, more; done < length; done += more)
        if (!SSL_read_ex(tls->ssl, (char *)bytes + done, length - done, &more))
            return -ENOTCONN;
    return 0;
}

static void set_cork(const struct tls *tls, int is_on)
{
    setsockopt(tls->fd, IPPROTO_TCP, TCP_CORK, &is_on, sizeof(is_on));
}

/* Without the cork, each record of 16 KiB would be a segment of its own and wake the reader. */
int tls_write(struct tls *tls, const void *bytes, size_t length)
{
    bool has_several_records = length > SSL3_RT_MAX_PLAIN_LENGTH;

    if (has_several_records)
        set_cork(tls, true);
    ssize_t written = stream_write(tls, bytes, length);
    if (has_several_records)
        set_cork(tls, false);
    return written == (ssize_t)length ? 0 : -ENOTCONN;
}

/* frame_append() is made for small messages, and would copy a block of a piece several times. */
int tls_send(struct tls *tls, const ProtobufCMessage *message)
{
    size_t length = protobuf_c_message_get_packed_size(message);
    uint32_t header = htole32((uint32_t)length);

    if (length > LIMIT_AGENT_BYTES)
        return -EMSGSIZE;
    owned(free) uint8_t *frame = memory_resize(NULL, 1, sizeof(header) + length);
    memcpy(frame, &header, sizeof(header));
    protobuf_c_message_pack(message, frame + sizeof(header));
    return tls_write(tls, frame, sizeof(header) + length);
}

void *tls_receive(struct tls *tls, const ProtobufCMessageDescriptor *type)
{
    uint32_t length = 0;
    struct diag diag;

    if (tls_read(tls, &length, sizeof(length)) < 0 ||
        (length = le32toh(length)) > LIMIT_AGENT_BYTES)
        return NULL;
    owned(free) uint8_t *bytes = memory_resize(NULL, 1, length + 1);
    return tls_read(tls, bytes, length) < 0 ? NULL : net_unpack(type, bytes, length, &diag);
}
