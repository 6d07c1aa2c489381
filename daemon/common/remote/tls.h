/* tls — mutual TLS 1.3 with Ed25519 keys and no certificate authority.
 *
 * A handshake only proves that the peer holds the key that it presents. The caller must compare
 * that key with the one that it expects. A certificate's common name is the host's name. */
#ifndef WAFERD_REMOTE_TLS_H
#define WAFERD_REMOTE_TLS_H

#include <stdbool.h>
#include <systemd/sd-event.h>

#include "base/buffer.h"
#include "net/link.h"

#define TLS_SEED_BYTES 32
#define TLS_KEY_SIZE   65 /* a public key in hexadecimal */

struct tls_identity; /* may be shared by threads */
struct tls;          /* one connection */

enum { TLS_CONNECT_S = 5 }; /* a client waits this long for each step of its handshake */

enum tls_service { TLS_AGENT, TLS_VAULT };

struct tls_peer {
    char name[64], key[TLS_KEY_SIZE], address[64];
    enum tls_service service;
};

/* A key file holds the private seed in hexadecimal. With `create`, a missing one is generated. */
int tls_seed_read(const char *path, bool create, uint8_t ret[static TLS_SEED_BYTES],
                  struct diag *diag);
void tls_public_key(const uint8_t seed[static TLS_SEED_BYTES], char ret[static TLS_KEY_SIZE]);
void tls_derive_seed(const uint8_t seed[static TLS_SEED_BYTES], const char *purpose,
                     uint8_t ret[static TLS_SEED_BYTES]);
/* The key pair for `purpose`, in hexadecimal. It does not reveal `seed`. */
void tls_derive_key(const uint8_t seed[static TLS_SEED_BYTES], const char *purpose,
                    char ret_private[static TLS_KEY_SIZE], char ret_public[static TLS_KEY_SIZE]);
bool tls_key_is_valid(const char *text);

struct tls_identity *tls_identity_new(const uint8_t seed[static TLS_SEED_BYTES], const char *name);
struct tls_identity *tls_identity_free(struct tls_identity *identity); /* always NULL */

struct tls_target { /* a controller, as its agents see it */
    struct tls_identity *identity;
    const char *address; /* HOST:PORT, several with commas, or a directory with a file for each */
    const char *key;
};

/* Connect and check the controller's key. Blocks for a few seconds at most, and returns a blocking
 * connection. -EKEYREJECTED: the peer has another key */
int tls_connect(const struct tls_target *target, enum tls_service service, struct tls **ret,
                struct diag *diag);

/* Takes `fd`, which does not block. Repeat tls_handshake() until it returns 0 or a negative errno;
 * a positive result is the epoll event to wait for. */
struct tls *tls_accept(struct tls_identity *identity, int fd);
int tls_handshake(struct tls *tls, struct tls_peer *ret);

struct tls *tls_free(struct tls *tls); /* always NULL */
OWNED_DEFINE(tls_free, struct tls *);
int tls_fd(const struct tls *tls);

/* As link_new(). Takes `tls`, also on failure. */
int tls_link_new(sd_event *event, struct tls *tls, const char *program,
                 const struct link_limits *limits, const struct link_ops *ops, void *userdata,
                 struct link **ret);

/* Blocking use. Any failure is -ENOTCONN. */
void tls_block(struct tls *tls, int timeout_s);
int tls_read(struct tls *tls, void *bytes, size_t length);
int tls_write(struct tls *tls, const void *bytes, size_t length);
int tls_send(struct tls *tls, const ProtobufCMessage *message);
void *tls_receive(struct tls *tls, const ProtobufCMessageDescriptor *type); /* or NULL */

#endif
