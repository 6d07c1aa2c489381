/* haproxy — HAProxy's files and runtime API. These functions block.
 *
 * Replicas and tokens change through the runtime API, so that queued requests reach new replicas.
 * HAProxy is reloaded only when a service is added or removed. The files always describe the
 * whole state, so HAProxy can restart without the controller. */
#ifndef WAFERD_GATEWAY_HAPROXY_H
#define WAFERD_GATEWAY_HAPROXY_H

#include <sys/types.h>

#include "base/buffer.h"
#include "core/core.h"

struct haproxy {
    char *dir, *listen, *tls_pem;
    const char *own_dir; /* `dir` as HAProxy names it */
    bool starts;         /* this process starts HAProxy */
    pid_t child;
    char *loaded_map;
    long worker; /* the process that had the current configuration at the last sync, or 0 */
    unsigned reload_waits,
        absent_waits;        /* successive tries with an old configuration, or no master */
    uint64_t wanted_hash;    /* of the configuration that `reload_waits` counts for */
    unsigned failed_updates; /* successive syncs in which the runtime API rejected a change */
};

/* Set `dir`, which is taken over, and `own_dir`. `starts` must be set first. */
void haproxy_set_dir(struct haproxy *self, char *dir);
/* Bind or connect `fd` to a socket in `dir`, whose path may be too long for an address. Returns
 * the result of that call, with errno. */
int haproxy_use_socket(const struct haproxy *self, const char *name, int fd, bool binds);

/* Sets `is_up` in the replicas. -EAGAIN: HAProxy is starting or reloading */
int haproxy_sync(struct haproxy *self, struct gateway_routes *routes, struct diag *diag);
/* After haproxy_sync(): the counters of `worker`, or NULL. The caller frees them. */
char *haproxy_counters(const struct haproxy *self);
/* How many requests for the service HAProxy has finished, according to `counters`. */
uint64_t haproxy_finished(const char *counters, const char *service);
void haproxy_stop(const struct haproxy *self);

/* ---- haproxy_config.c ---- */

void haproxy_add_frontend(const struct haproxy *self, const struct gateway_routes *routes,
                          struct buffer *text);
/* The lines of its replicas follow. */
void haproxy_add_backends(const struct haproxy *self, const char *service, struct buffer *text);
/* What follows the name in `server` and `add server`. The caller frees it. */
char *haproxy_server(const struct haproxy *self, const char *name,
                     const struct gateway_replica *replica);

#endif
