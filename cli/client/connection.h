/* connection — to the controller that the command line names.
 *
 * Functions tell what went wrong by themselves and return its exit code; 0 is success. */
#ifndef WAFERD_CLI_CONNECTION_H
#define WAFERD_CLI_CONNECTION_H

#include <stdint.h>

#include "api.pb-c.h"
#include "base/cleanup.h"
#include "base/diag.h"
#include "cli/options/command.h"

struct connection;

/* In place of BIT() for a body that is numbered above 127. */
#define BODY_BIT(body) BIT((body) % 128)

static inline void response_free(Wafer__Response *response)
{
    wafer__response__free_unpacked(response, NULL);
}
OWNED_DEFINE(response_free, Wafer__Response *);

/* Within a second, or --timeout. */
int connection_open(const struct command *command, struct connection **ret);
/* What keeps a socket from being reached, told; its exit code. */
int connection_refused(const struct command *command, int error, const struct diag *diag);
struct connection *connection_close(struct connection *connection); /* always NULL */
OWNED_DEFINE(connection_close, struct connection *);

/* Give the request the next id and send it. Several may be sent before their responses come. */
int connection_send(struct connection *connection, Wafer__Request *request);

/* The next response of any request, also one that is an error. */
int connection_answer(struct connection *connection, Wafer__Response **ret);

/* The same, but an error is told and its code returned. */
int connection_receive(struct connection *connection, Wafer__Response **ret);

int connection_fd(const struct connection *connection); /* to poll beside others */

/* False for a controller of the previous release; see Hello.filters_lists. */
bool connection_filters_lists(const struct connection *connection);

/* Nothing more can come; it was told. */
bool connection_is_broken(const struct connection *connection);

/* One request that has one response, with one of those bodies: BIT(WAFER__RESPONSE__BODY_...). */
int connection_call(struct connection *connection, Wafer__Request *request, bit_set bodies,
                    Wafer__Response **ret);

/* The same, of a connection of its own: for a verb that asks one thing. */
int connection_ask(const struct command *command, Wafer__Request *request, bit_set bodies,
                   Wafer__Response **ret);
/* As connection_ask(), but `*ret` stays NULL without a message if the controller refuses. A role
 * may allow submitting but not listing. */
int connection_try(const struct command *command, Wafer__Request *request, bit_set bodies,
                   Wafer__Response **ret);

/* The same, but when the controller goes away before it answers, connect again and resend it, up
 * to five times in all. Only for requests that may arrive twice. */
int connection_call_again(struct connection **connection, Wafer__Request *request, bit_set bodies,
                          Wafer__Response **ret);
/* The same, but a refusal with this code prints no message: it becomes *ret. `code` may be NULL. */
int connection_call_expecting(struct connection **connection, Wafer__Request *request,
                              bit_set bodies, const char *code, Wafer__Response **ret);
/* The same for a request that must not arrive twice: it is never resent. */
int connection_call_once_expecting(struct connection *connection, Wafer__Request *request,
                                   bit_set bodies, const char *code, Wafer__Response **ret);

/* Ask for a job and its job file. */
int connection_show(struct connection *connection, Wafer__Target *target, Wafer__Response **ret);
/* The same, but a refusal prints no message: it sets *ret to NULL and returns 0. */
int connection_try_show(struct connection *connection, Wafer__Target *target,
                        Wafer__Response **ret);
/* The same as connection_show(), with the retries of connection_call_again(). */
int connection_show_again(struct connection **connection, Wafer__Target *target,
                          Wafer__Response **ret);

struct uid_list;

/* A user of the controller's host, by name or number. */
int connection_find_user(struct connection *connection, const char *name, bool *ret_found,
                         uint32_t *ret_uid);
/* The same, and add the other recorded accounts of that name to `namesakes`, which may be NULL.
 * Such an account had another uid, so it may be another person's. */
int connection_find_namesakes(struct connection *connection, const char *name, bool *ret_found,
                              uint32_t *ret_uid, struct uid_list *namesakes);

/* ---- streams ------------------------------------------------------------------------------- */

enum next {
    NEXT_RESPONSE,
    NEXT_DEADLINE,    /* `deadline_us` has come */
    NEXT_INTERRUPTED, /* Ctrl-C, after connection_catch_interrupt() */
    NEXT_GONE,        /* the controller went away; not told yet */
};

/* The next response of a stream, whatever it is. `deadline_us`: of connection_now_us(), or -1. */
enum next connection_next(struct connection *connection, int64_t deadline_us,
                          Wafer__Response **ret);
int64_t connection_now_us(void); /* monotonic */

/* Wait, but no longer than the controller is there. */
void connection_pause(struct connection *connection, int64_t us);

/* From now on Ctrl-C ends only a wait for the controller: what was begun can be cleaned up. */
void connection_catch_interrupt(void);
/* The same, also for SIGTERM and for a SIGHUP that is not ignored. */
void connection_catch_termination(void);

/* Tell how the connection ended, unless that was told; returns 69, or 76 when what came was no
 * response. */
int connection_gone(const struct connection *connection);
int connection_tell_end(const struct connection *connection); /* once more, if it was */

/* Try until the deadline to reach a controller that went away: it may be starting again. Also to
 * begin anew with one that is there.
 * NEXT_RESPONSE: connected; NEXT_GONE: what is there now is none, or no way leads there. */
enum next connection_reopen(struct connection **connection, int64_t deadline_us);

#endif
