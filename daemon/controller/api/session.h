/* session — the connections of clients, and the requests that come in on them.
 *
 * A client that asks faster than it is served is not refused but slowed down: no more is read from
 * it than a bounded number of requests and a bounded queue of answers. Only beyond a rate that no
 * real client needs it is told to come back later.
 *
 * A request may name a job that is no longer in memory. What history knows of it is attached, once
 * all that was decided before is durable, so that no job is ever in neither place. */
#ifndef WAFERD_SESSION_H
#define WAFERD_SESSION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "api.pb-c.h"
#include "base/diag.h"
#include "core/core.h"
#include "policy/access.h"

struct daemon;
struct facts;
struct sessions;

/* Listen. Errors of listener_new(). */
int sessions_new(struct daemon *daemon, struct sessions **ret, struct diag *diag);
/* Always NULL; clients see the end of the file. */
struct sessions *sessions_free(struct sessions *sessions);

/* A session without a socket, which takes one request at a time. */
struct session_ops {
    /* May add to the heap-allocated parts of `response`, which the caller frees. */
    void (*on_reply)(void *userdata, Wafer__Response *response);
    void (*on_stream)(void *userdata);
    int (*on_part)(void *userdata, const Wafer__Response *response); /* as sessions_send() */
};
/* Returns its client number. Copies `subject`. */
uint64_t sessions_attach(struct sessions *sessions, const struct subject *subject,
                         struct credential credential, const struct session_ops *ops, void *userdata);
void sessions_request(struct sessions *sessions, uint64_t client, Wafer__Request *message); /* takes it */
void sessions_detach(struct sessions *sessions, uint64_t client); /* not from its own ops */

/* Pass a request to the core after a worker has found its facts, unless the client is gone. */
void sessions_step(struct sessions *sessions, uint64_t client, const Wafer__Request *message,
                   const struct facts *facts);

/* The answer to a request; with `more` the first one of a stream. */
void sessions_reply(struct sessions *sessions, uint64_t client, Wafer__Response *response);
void sessions_reply_error(struct sessions *sessions, uint64_t client, uint64_t request,
                          const char *code, uint32_t status, const char *message);
/* An export begins with the manifest, and a record of that. False: the client has begun none of
 * this checkpoint. */
bool sessions_export(struct sessions *sessions, uint64_t client, uint64_t checkpoint, bool begins);
/* Leave `export`, which may be NULL, with the client until its next read of that checkpoint. The
 * caller owns the result: the one that was there, or `export` itself if the client has gone. */
struct vault_export *sessions_swap_export(struct sessions *sessions, uint64_t client,
                                          uint64_t checkpoint, struct vault_export *export);
/* One of many, of a stream whose request was answered with sessions_begin_stream().
 * -ENOBUFS  it has enough to read; -ENOTCONN  it is gone */
int sessions_send(struct sessions *sessions, uint64_t client, const Wafer__Response *response);
/* False: it or its user has too many streams, and it was told so. */
bool sessions_begin_stream(struct sessions *sessions, uint64_t client, uint64_t request);

/* The core has the current account of the client's uid, so its requests can be read. */
void sessions_identified(struct sessions *sessions, uint64_t client);

/* At the end of each turn of the loop: requests that waited for the journal, clients that may be
 * read from again. */
void sessions_turn(struct sessions *sessions);

/* No new clients, no new requests; then close each once its answers are sent. */
void sessions_stop(struct sessions *sessions);
void sessions_close(struct sessions *sessions);
/* After a suspension has begun: close the connections of suspended users, and end each `wafer exec`
 * whose job can no longer be read. A client that reconnects is told why. */
void sessions_close_suspended(struct sessions *sessions);
/* Who a client is, as the kernel said when it connected; NULL: it is gone. */
const struct subject *sessions_subject(const struct sessions *sessions, uint64_t client);
size_t sessions_count(const struct sessions *sessions);

#endif
