/* replica — the parts of wafer-replica.
 *
 * The server is the user's program. It listens on a private socket, or on a TCP port with a key.
 * The front accepts TLS connections from the gateway, and the relay passes their requests to the
 * server. The front listens only while the server passes its tests, so draining needs no
 * controller. */
#ifndef WAFERD_REPLICA_REPLICA_H
#define WAFERD_REPLICA_REPLICA_H

#include <openssl/ssl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/diag.h"
#include "base/digest.h"
#include "replica/health.h"
#include "replica/http_message.h"

enum { POLL_MS = 100, RECORD_BYTES = 16384 };

extern volatile sig_atomic_t is_stopping;

/* ---- call.c: one request to the server ---- */

struct server {
    uint16_t port;
    char *socket_path;
    _Atomic bool uses_socket;
    bool is_beyond_loopback; /* other hosts can connect to `port` */
    char key[DIGEST_HEX_SIZE];
};

struct call {
    int fd;
    struct buffer unsent;
    bool has_sent; /* the server may have received a part of the request */
    bool is_closed;
    struct http_message response;
};

/* Connects without blocking. A failure closes the call. */
void call_open(struct call *call, const struct server *server);
void call_donep(struct call *call);
short call_events(const struct call *call); /* for poll() */
/* Send and receive what is possible now. Returns the length of the response's new `bytes`. */
size_t call_advance(struct call *call, char bytes[static RECORD_BYTES]);
bool call_has_ended(const struct call *call);
/* What is wrong with a call that has ended, or NULL. Status 4xx or 501 is the fault of the client.
 * The text has nothing of the request or the response. The caller frees it. */
char *call_fault(const struct call *call);

/* ---- front.c: the TLS listener ---- */

bool front_init(const char *address);             /* "-": standard input is a bound socket */
void front_describe(Wafer__ReplicaEndpoint *ret); /* the port and the PEM text, which is borrowed */
bool front_open(void);
void front_close(void); /* open requests continue; safe in a signal handler */
bool front_is_open(void);
bool front_is_idle(void);

/* ---- relay.c ---- */

void relay_init(const struct server *server, uint64_t max_body_bytes);
/* Relay one request and its response. True: the connection can carry another. */
bool relay_exchange(SSL *gateway);

/* ---- watch.c: the health that all threads share ---- */

struct watch {
    struct health health;
    uint64_t requests;
    struct diag last_error;
};

void watch_init(int64_t stall_us);
struct watch watch_get(void);
struct watch *watch_lock(void);
void watch_unlock(void);
/* Sleep until a request fails or a signal arrives, at most for POLL_MS. */
void watch_wait(void);
void watch_fail_request(const char *fault);

/* ---- probe.c: requests of our own ---- */

enum readiness { NOT_READY, READY, UNSAFE };

/* Find out which tests the server passes. `diag` says why it is UNSAFE, or what it last answered.
 */
enum readiness probe_readiness(struct server *server, pid_t group, struct diag *diag);
/* Repeat those tests, or only the first. `goes_on` is called while it waits. Returns the fault,
 * which the caller frees, or NULL. */
char *probe_test(const struct server *server, bool is_thorough, bool (*goes_on)(void));

/* ---- listeners.c: who listens on a TCP port of this host ---- */

struct listeners {
    bool any, beyond_loopback, of_other_user;
    unsigned long inode; /* of one of them */
};

struct listeners listeners_of(uint16_t port);
bool listener_is_in_group(unsigned long inode, pid_t group);

/* ---- simulator.c ---- */

/* Serve placeholder tokens until killed. `figures` is "STEP,COMPUTE,CONTEXT" of plan/serving.h. */
int simulator_run(const char *figures);

#endif
