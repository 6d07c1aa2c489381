/* client_limits — what the clients of one user may take from the controller together: requests,
 * refusals and the memory of their connections. net/listener.h limits their number. */
#ifndef WAFERD_API_CLIENT_LIMITS_H
#define WAFERD_API_CLIENT_LIMITS_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct client_limits;

struct client_limits *client_limits_new(void);
void client_limits_free(struct client_limits *limits);

/* Count a request. False: the user has sent too many, or has had too many refused. */
bool client_limits_ask(struct client_limits *limits, uid_t uid, int64_t mono_us);
/* Count a refusal that has left a record. */
void client_limits_refuse(struct client_limits *limits, uid_t uid, int64_t mono_us);

/* The buffers of one connection have changed their size. */
void client_limits_hold(struct client_limits *limits, uid_t uid, size_t earlier_bytes,
                        size_t bytes);
bool client_limits_holds_too_much(const struct client_limits *limits, uid_t uid);
/* A stream of a log waits while its connection has queued more than this. */
size_t client_limits_log_bytes(const struct client_limits *limits, uid_t uid);

#endif
