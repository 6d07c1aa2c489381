/* acceptor — a TCP listener that completes TLS handshakes on the event loop. The number and the
 * duration of unfinished handshakes are limited. If clients arrive faster than their handshakes
 * can be computed, they wait in the kernel's queue, and those that wait too long must try again. */
#ifndef WAFERD_REMOTE_ACCEPTOR_H
#define WAFERD_REMOTE_ACCEPTOR_H

#include "remote/tls.h"

struct acceptor;

/* Takes `tls`. Nothing has checked the peer's key yet. */
typedef void (*acceptor_fn)(void *userdata, struct tls *tls, const struct tls_peer *peer);

int acceptor_new(sd_event *event, const char *address, struct tls_identity *identity,
                 acceptor_fn accepted, void *userdata, struct acceptor **ret, struct diag *diag);
struct acceptor *acceptor_free(struct acceptor *acceptor); /* always NULL */

#endif
