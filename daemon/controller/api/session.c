#include "api/session.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "api/client_limits.h"
#include "api/facts.h"
#include "api/identity.h"
#include "api/owners.h"
#include "api/results.h"
#include "api/second_person.h"
#include "api/sight.h"
#include "api/streams.h"
#include "base/cleanup.h"
#include "base/hint.h"
#include "base/list.h"
#include "base/map.h"
#include "base/memory.h"
#include "log/log.h"
#include "model/limits.h"
#include "model/message.h"
#include "model/request.h"
#include "net/activation.h"
#include "net/hello.h"
#include "net/link.h"
#include "net/listener.h"
#include "net/peer.h"
#include "net/unpack.h"
#include "runtime/clock_watch.h"
#include "runtime/daemon.h"
#include "services/calendars.h"
#include "services/logs.h"
#include "services/task_streams.h"
#include "vault/export.h"

#define EXIT_PROTOCOL      76
#define REQUESTS_IN_FLIGHT 1024      /* of one client */
#define ANSWERS_QUEUED     (1 << 20) /* bytes; more, and a client must read before it may ask on */
#define RECORDS_IN_FLIGHT  (1 << 16) /* more, and nobody may: the disk does not keep up */
#define STREAMS_A_CLIENT   16

struct session {
    struct list link;        /* sessions->all */
    struct list paused_link; /* sessions->paused, while it is not read from */
    struct sessions *sessions;
    struct link *connection; /* NULL: it has `ops` instead */
    const struct session_ops *ops;
    void *userdata;
    uint64_t client;
    struct subject subject; /* owns its groups and role */
    struct credential credential;
    unsigned in_flight;     /* requests without their (last) answer */
    bool serial;            /* the last one may be answered at length: nothing more before that */
    bool closing;
    bool is_waiting;   /* it has begun a stream; see listener_begin_wait() */
    size_t held_bytes; /* by its connection */
    char *too_old;               /* why each of its requests is refused; or NULL */
    bool is_identified;          /* its account is known: its requests may be read */
    uint64_t exported;           /* number of the checkpoint whose manifest it had last */
    struct vault_export *export; /* of that checkpoint, between two reads */
};

/* A request that waits until all that was decided before it is durable. */
struct parked {
    struct list link; /* sessions->parked, oldest first */
    uint64_t client, mark;
    uint64_t named_job; /* the job in memory that its target meant on arrival, or 0 */
    Wafer__Request *message;
};

struct sessions {
    struct daemon *daemon;
    struct listener *listener;
    struct list all, paused, parked;
    struct map by_client; /* client -> session */
    struct client_limits *limits;
    bool may_hold_too_much; /* a user's connections have grown beyond their limit in this turn */
    size_t count;
    uint64_t next_client;
};

/* ---- answers ---- */

static struct session *find(const struct sessions *sessions, uint64_t client)
{
    return map_get(&sessions->by_client, client);
}

static void session_free(struct session *session)
{
    struct sessions *sessions = session->sessions;

    streams_drop_client(sessions->daemon->streams, session->client);
    logs_drop_client(sessions->daemon->logs, session->client);
    task_streams_from_client(sessions->daemon, session->client, NULL);
    list_remove(&session->link);
    list_remove(&session->paused_link);
    map_remove(&sessions->by_client, session->client);
    if (session->connection) {
        sessions->count--;
        link_free(session->connection);
        client_limits_hold(sessions->limits, session->subject.unix_uid, session->held_bytes, 0);
        if (sessions->listener)
            listener_gone(sessions->listener, session->subject.unix_uid, session->is_waiting);
    }
    vault_export_free(session->export);
    free((gid_t *)session->subject.groups);
    free((char *)session->subject.role);
    free(session->too_old);
    free(session);
}

static void close_after_send(struct session *session)
{
    session->closing = true;
    link_close_after_send(session->connection);
}

static void make_error(Wafer__Response *response, Wafer__Error *error, uint64_t request,
                       const char *code, uint32_t status, const char *message, const char *hint)
{
    *response = (Wafer__Response)WAFER__RESPONSE__INIT;
    *error = (Wafer__Error)WAFER__ERROR__INIT;
    error->code = (char *)code;
    error->exit = status;
    error->message = (char *)message;
    error->hint = (char *)hint;
    response->id = request;
    response->body_case = WAFER__RESPONSE__BODY_ERROR;
    response->error = error;
}

static void answered(struct session *session)
{
    if (session->in_flight > 0)
        session->in_flight--;
    if (session->in_flight == 0)
        session->serial = false;
}

/* A response as its reader gets it. */
struct outgoing {
    Wafer__Response response; /* borrows all but `users` */
    Wafer__Response *copy;    /* of the original, if that had to be changed */
    size_t borrowed_count;    /* of `users` */
};

static void outgoing_donep(struct outgoing *outgoing)
{
    for (size_t i = outgoing->borrowed_count; i < outgoing->response.n_users; i++)
        wafer__account__free_unpacked(outgoing->response.users[i], NULL);
    free(outgoing->response.users);
    wafer__response__free_unpacked(outgoing->copy, NULL);
}

static struct outgoing outgoing_of(const struct session *session, const Wafer__Response *response)
{
    struct daemon *daemon = session->sessions->daemon;
    Wafer__Response *copy = results_withhold(daemon, &session->subject, response);
    Wafer__Response names = { .n_users = response->n_users };

    if (names.n_users)
        names.users = memory_copy(response->users, names.n_users * sizeof(Wafer__Account *));
    core_name_uids(daemon->core, &response->base, &names);
    if (!copy && names.n_users && core_has_former_users(daemon->core))
        copy = MESSAGE_COPY(response);
    if (copy)
        core_export_uids(daemon->core, &copy->base);
    struct outgoing outgoing = { copy ? *copy : *response, copy, response->n_users };
    outgoing.response.users = names.users;
    outgoing.response.n_users = names.n_users;
    return outgoing;
}

void sessions_reply(struct sessions *sessions, uint64_t client, Wafer__Response *response)
{
    struct session *session = find(sessions, client);

    if (!session || session->closing)
        return; /* it asks again under its key */
    if (!response->more)
        answered(session);
    if (response->body_case == WAFER__RESPONSE__BODY_ERROR && response->error->has_event)
        client_limits_refuse(sessions->limits, session->subject.uid, daemon_mono_us());
    owned(outgoing_done) struct outgoing outgoing = outgoing_of(session, response);
    response = &outgoing.response;
    if (session->ops) {
        session->ops->on_reply(session->userdata, response);
        return;
    }
    int r = link_send(session->connection, &response->base);
    if (r == -EMSGSIZE) {
        Wafer__Response refusal;
        Wafer__Error error;
        make_error(&refusal, &error, response->id, "E_TOO_LARGE", EX_TEMPFAIL,
                   "the response is too large", "request fewer items with --limit");
        r = link_send(session->connection, &refusal.base);
    }
    if (r == -ENOBUFS) {
        log_write_some(LOG_WARNING, NULL,
                       "uid %u: client disconnected because it does not read its responses",
                       (unsigned)session->subject.uid);
        close_after_send(session);
    }
}

bool sessions_export(struct sessions *sessions, uint64_t client, uint64_t checkpoint, bool begins)
{
    struct session *session = find(sessions, client);

    if (session && begins) {
        session->exported = checkpoint;
        session->export = vault_export_free(session->export);
    }
    return session && session->exported == checkpoint;
}

struct vault_export *sessions_swap_export(struct sessions *sessions, uint64_t client,
                                          uint64_t checkpoint, struct vault_export *export)
{
    struct session *session = find(sessions, client);

    if (!session || session->exported != checkpoint)
        return export;
    struct vault_export *before = session->export;
    session->export = export;
    return before;
}

void sessions_reply_error(struct sessions *sessions, uint64_t client, uint64_t request,
                          const char *code, uint32_t status, const char *message)
{
    Wafer__Response response;
    Wafer__Error error;
    owned(free) char *text = text_copy(message);
    const char *hint = hint_split(text);

    make_error(&response, &error, request, code, status, text, hint);
    sessions_reply(sessions, client, &response);
}

int sessions_send(struct sessions *sessions, uint64_t client, const Wafer__Response *response)
{
    struct session *session = find(sessions, client);

    if (!session || session->closing)
        return -ENOTCONN;
    owned(outgoing_done) struct outgoing outgoing = outgoing_of(session, response);
    response = &outgoing.response;
    if (session->ops)
        return session->ops->on_part(session->userdata, response);
    size_t most = response->body_case == WAFER__RESPONSE__BODY_LOG
                      ? client_limits_log_bytes(sessions->limits, session->subject.unix_uid)
                      : LIMIT_OUTPUT_BYTES;
    if (link_queued(session->connection) > most)
        return -ENOBUFS;
    return link_send(session->connection, &response->base);
}

bool sessions_begin_stream(struct sessions *sessions, uint64_t client, uint64_t request)
{
    struct session *session = find(sessions, client);
    struct daemon *daemon = sessions->daemon;
    struct diag diag;

    if (!session || session->closing)
        return false;
    if (streams_of_client(daemon->streams, client) + logs_of_client(daemon->logs, client) >=
        STREAMS_A_CLIENT) {
        sessions_reply_error(sessions, client, request, "E_BUSY", EX_TEMPFAIL,
                             "16 streams are open on this connection" HINT
                             "close one, or open another connection");
        return false;
    }
    if (session->connection && !session->is_waiting && sessions->listener) {
        if (listener_begin_wait(sessions->listener, session->subject.unix_uid, &diag) < 0) {
            sessions_reply_error(sessions, client, request, "E_BUSY", EX_TEMPFAIL, diag.text);
            return false;
        }
        session->is_waiting = true;
    }
    answered(session);
    if (session->ops)
        session->ops->on_stream(session->userdata);
    return true;
}

/* ---- requests ---- */

static bool may_read(const struct session *session)
{
    return session->is_identified && session->in_flight < REQUESTS_IN_FLIGHT && !session->serial &&
           link_queued(session->connection) <= ANSWERS_QUEUED &&
           session->sessions->daemon->pipeline.record_count <= RECORDS_IN_FLIGHT;
}

static void pause_if_busy(struct session *session)
{
    if (session->closing || may_read(session) || !list_is_empty(&session->paused_link))
        return;
    link_read(session->connection, false);
    list_push_tail(&session->sessions->paused, &session->paused_link);
}

static bool is_watch(const Wafer__Request *request)
{
    return request->body_case == WAFER__REQUEST__BODY_WATCH ||
           (request->body_case == WAFER__REQUEST__BODY_LIST && request->list->watch);
}

static void step(struct session *session, const Wafer__Request *message, const struct facts *facts)
{
    struct daemon *daemon = session->sessions->daemon;
    struct input input = { .type = INPUT_REQUEST,
                           .credential = session->credential,
                           .request = { .client = session->client,
                                        .subject = session->subject,
                                        .message = message,
                                        .facts = facts } };

    /* Now, and not when the stream begins: what changes in between must be told. */
    if (is_watch(message))
        daemon_set_watched(daemon, true);
    daemon_step(daemon, &input);
}

void sessions_step(struct sessions *sessions, uint64_t client, const Wafer__Request *message,
                   const struct facts *facts)
{
    struct session *session = find(sessions, client);

    if (session && !session->closing)
        step(session, message, facts);
}

/* The windows of a reservation that is to be made: the core reads no zone files. */
static void step_with_calendar(struct session *session, const Wafer__Request *message)
{
    struct fact_calendar calendar = { .refusal = NULL };
    const struct facts facts = { .calendar = &calendar };
    struct diag diag;

    Wafer__Request *resolved = MESSAGE_COPY(message);
    calendars_resolve_now(session->sessions->daemon, resolved->reservation_new->calendar);
    calendars_facts(session->sessions->daemon, resolved->reservation_new->calendar, &calendar,
                    &diag);
    step(session, resolved, &facts);
    wafer__request__free_unpacked(resolved, NULL);
    calendars_facts_done(&calendar);
}

static void keep_first_time(void *userdata, const Wafer__Event *event)
{
    int64_t *first_us = userdata;

    if (!*first_us)
        *first_us = event->at->us;
}

/* Only the journal knows when the controller first started. */
static void step_with_site_start(struct session *session, const Wafer__Request *message)
{
    enum { FIRST_RECORDS = 16 }; /* some records are not events */
    struct facts facts = { .site_start_us = 0 };
    struct diag diag;

    if (store_history_events(session->sessions->daemon->store, 0, FIRST_RECORDS, FIRST_RECORDS,
                             keep_first_time, &facts.site_start_us, &diag) < 0)
        log_write_some(LOG_ERR, NULL, "history: %s", diag.text);
    step(session, message, &facts);
}

static void step_with_facts(struct session *session, const Wafer__Request *message)
{
    struct store *store = session->sessions->daemon->store;
    struct facts_held held;
    struct facts_wish wish;
    struct diag diag;

    if (!facts_wanted(session->sessions->daemon->core, message, session->subject.uid, &wish)) {
        step(session, message, NULL);
        return;
    }
    /* An array has up to 100,000 jobs: hosts and others have their turn before the next one. */
    session->sessions->daemon->pipeline.resting = true;
    int r = facts_find(store, &wish, &held, &diag);
    if (r == -E2BIG) {
        sessions_reply_error(session->sessions, session->client, message->id, "E_FIELD", EX_DATAERR,
                             diag.text);
        return;
    }
    if (r < 0) {
        log_error("history: %s", diag.text);
        sessions_reply_error(session->sessions, session->client, message->id, "E_IO", EX_IOERR,
                             diag.text);
        return;
    }
    step(session, message, &held.facts);
    facts_done(&held);
}

static void park(struct session *session, Wafer__Request *message, const struct facts_wish *wish)
{
    struct parked *parked = NEW(struct parked);

    parked->client = session->client;
    parked->mark = pipeline_mark(&session->sessions->daemon->pipeline);
    if (wish->has_target)
        parked->named_job = core_named_job(session->sessions->daemon->core, &wish->target, wish->uid);
    parked->message = message;
    list_push_tail(&session->sessions->parked, &parked->link);
}

static void on_request(struct session *session, Wafer__Request *message)
{
    struct daemon *daemon = session->sessions->daemon;
    const struct request_properties asked = request_properties(message);
    struct facts_wish wish;
    struct diag diag;

    core_import_uids(daemon->core, &message->base);
    session->in_flight++;
    session->serial |= asked.has_large_reply;
    if ((asked.spec && calendars_settle(asked.spec, &diag) < 0) ||
        (message->body_case == WAFER__REQUEST__BODY_PILOT_NEW &&
         calendars_settle_pilot(message->pilot_new->spec, daemon_time_us(daemon), &diag) < 0)) {
        sessions_reply_error(session->sessions, session->client, message->id, "E_FIELD", EX_DATAERR,
                             diag.text);
    } else if (message->body_case == WAFER__REQUEST__BODY_TOKEN_CREATE) {
        session->serial = true;
        identity_attach(daemon, session->client, session->subject.uid, TAKE(message));
    } else if (message->body_case == WAFER__REQUEST__BODY_SUSPEND && message->suspend->ends &&
               (message->suspend->user || message->suspend->dataset) && core_has_suspensions(daemon->core)) {
        session->serial = true;
        second_person_attach(daemon, session->client, session->subject.uid, TAKE(message));
    } else if (message->body_case == WAFER__REQUEST__BODY_TOKEN_LIST) {
        step(session, message, &(struct facts){ .token.real_us = clock_watch_date_us(daemon) });
    } else if (message->body_case == WAFER__REQUEST__BODY_RESERVATION_NEW) {
        step_with_calendar(session, message);
    } else if (message->body_case == WAFER__REQUEST__BODY_USAGE) {
        step_with_site_start(session, message);
    } else if (!facts_wanted(daemon->core, message, session->subject.uid, &wish)) {
        step(session, message, NULL);
    } else if (pipeline_is_empty(&daemon->pipeline) && !daemon->pipeline.resting) {
        step_with_facts(session, message);
    } else {
        park(session, message, &wish);
        return;
    }
    wafer__request__free_unpacked(message, NULL);
}

/* At once, past whatever waits for the disk: nothing was decided. Takes `message`. */
static void turn_away(struct session *session, Wafer__Request *message, const char *code,
                      const char *why)
{
    uint32_t status = session->too_old ? EXIT_PROTOCOL : EX_TEMPFAIL;

    session->in_flight++;
    sessions_reply_error(session->sessions, session->client, message->id, code, status, why);
    wafer__request__free_unpacked(message, NULL);
}

/* Takes `message`. */
static void receive(struct session *session, Wafer__Request *message)
{
    if (session->too_old) {
        turn_away(session, message, "E_PROTOCOL", session->too_old);
    } else if (message->body_case == WAFER__REQUEST__BODY_TASK) {
        task_streams_from_client(session->sessions->daemon, session->client, message->task);
        wafer__request__free_unpacked(message, NULL);
    } else if (!client_limits_ask(session->sessions->limits, session->subject.uid, daemon_mono_us())) {
        turn_away(session, message, "E_BUSY",
                  "too many requests, or too many rejected requests" HINT "try again in a second");
    } else if (session->sessions->daemon->journal_stall.text[0]) {
        turn_away(session, message, "E_BUSY", session->sessions->daemon->journal_stall.text);
    } else if (session->sessions->daemon->journal_locked) {
        turn_away(session, message, "E_BUSY", DAEMON_LOCKED_TEXT HINT "'wafer doctor' names it");
    } else if (daemon_is_stuck(session->sessions->daemon)) {
        turn_away(session, message, "E_FULL",
                  "the controller's disk is full: requests fail until space is freed");
    } else {
        on_request(session, message);
    }
}

static void on_frame(struct link *link, void *userdata, const uint8_t *bytes, size_t length)
{
    struct session *session = userdata;
    struct diag diag;
    Wafer__Request *message =
        (Wafer__Request *)net_unpack(&wafer__request__descriptor, bytes, length, &diag);

    if (!message) {
        sessions_reply_error(session->sessions, session->client, 0, "E_PROTOCOL", EXIT_PROTOCOL,
                             diag.text);
        close_after_send(session);
        return;
    }
    receive(session, message);
    pause_if_busy(session);
}

static void on_ready(struct link *link, void *userdata, const Wafer__Hello *peer)
{
    struct session *session = userdata;
    struct diag diag;

    session->subject.role = text_copy(peer->role);
    if (hello_check_release(peer, DAEMON_PROGRAM, &diag) < 0)
        session->too_old = text_format("%s" HINT "upgrade the client", diag.text);
}

static void on_closed(struct link *link, void *userdata, int error, const char *why)
{
    struct session *session = userdata;

    if (error < 0)
        log_write_some(LOG_INFO, NULL, "uid %u: client disconnected: %s",
                       (unsigned)session->subject.uid, why);
    session_free(session);
}

static void on_held(struct link *link, void *userdata, size_t bytes)
{
    struct session *session = userdata;
    struct sessions *sessions = session->sessions;

    client_limits_hold(sessions->limits, session->subject.unix_uid, session->held_bytes, bytes);
    session->held_bytes = bytes;
    sessions->may_hold_too_much |= client_limits_holds_too_much(sessions->limits, session->subject.unix_uid);
}

static int on_accept(struct listener *listener, void *userdata, int fd, uid_t uid, gid_t gid,
                     pid_t pid)
{
    static const struct link_ops ops = { .on_ready = on_ready,
                                         .on_frame = on_frame,
                                         .on_closed = on_closed,
                                         .on_held = on_held };
    static const struct link_limits limits = {
        .receive_bytes = LIMIT_REQUEST_BYTES,
        .send_bytes = LIMIT_RESPONSE_BYTES + LIMIT_OUTPUT_BYTES,
        .send_frame_bytes = LIMIT_RESPONSE_BYTES,
    };
    struct sessions *sessions = userdata;
    struct subject subject = { .uid = uid, .unix_uid = uid, .gid = gid };
    gid_t *groups = NULL;
    int r = peer_groups(fd, &groups, &subject.group_count);

    if (r < 0) {
        close(fd);
        return r;
    }
    subject.groups = groups;
    struct session *session = NEW(struct session);
    r = link_new(sessions->daemon->event, fd, DAEMON_PROGRAM, &limits, &ops, session,
                 &session->connection);
    if (r < 0) {
        free(groups);
        free(session);
        return r;
    }
    session->sessions = sessions;
    session->client = sessions->next_client++;
    session->subject = subject;
    list_push_tail(&sessions->all, &session->link);
    list_init(&session->paused_link);
    map_put(&sessions->by_client, session->client, session);
    sessions->count++;
    owners_identify(sessions->daemon->owners, session->client, uid);
    if (!session->is_identified)
        pause_if_busy(session);
    return 0;
}

void sessions_identified(struct sessions *sessions, uint64_t client)
{
    struct session *session = find(sessions, client);

    if (!session || session->is_identified)
        return;
    session->is_identified = true;
    session->subject.uid = core_user_id(sessions->daemon->core, session->subject.unix_uid);
    session->credential =
        (struct credential){ .kind = CREDENTIAL_SOCKET, .uid = session->subject.uid };
}

/* ---- sessions without a socket ---- */

uint64_t sessions_attach(struct sessions *sessions, const struct subject *subject,
                         struct credential credential, const struct session_ops *ops, void *userdata)
{
    struct session *session = NEW(struct session);

    session->sessions = sessions;
    session->ops = ops;
    session->userdata = userdata;
    session->client = sessions->next_client++;
    session->credential = credential;
    session->subject = *subject;
    session->subject.groups = memory_copy(subject->groups, subject->group_count * sizeof(gid_t));
    session->subject.role = text_copy(subject->role);
    list_init(&session->link);
    list_init(&session->paused_link);
    map_put(&sessions->by_client, session->client, session);
    return session->client;
}

void sessions_request(struct sessions *sessions, uint64_t client, Wafer__Request *message)
{
    receive(find(sessions, client), message);
}

void sessions_detach(struct sessions *sessions, uint64_t client)
{
    struct session *session = find(sessions, client);

    if (session)
        session_free(session);
}

/* ---- turns ---- */

/* What was decided about its jobs since it was parked, by a request before it or by a worker's
 * verdict, is not in history either before it is durable. Waiting for all that is decided would
 * never end on a busy day. */
static uint64_t mark_of_facts(const struct sessions *sessions, const struct session *session,
                              const struct parked *parked)
{
    const struct daemon *daemon = sessions->daemon;
    struct facts_wish wish;
    struct object object;

    /* Until history has the job that has just left memory, its name would mean an older job. */
    uint64_t mark = pipeline_mark_of(&daemon->pipeline, parked->named_job);
    if (parked->named_job && mark && !core_object(daemon->core, parked->named_job, &object))
        return mark;
    if (!facts_wanted(daemon->core, parked->message, session->subject.uid, &wish))
        return 0;
    return facts_mark(daemon->core, daemon->store, &daemon->pipeline, &wish);
}

/* Whether the oldest one need not wait any longer. */
static bool unpark_next(struct sessions *sessions)
{
    struct pipeline *pipeline = &sessions->daemon->pipeline;
    struct parked *parked = CONTAINER_OF(sessions->parked.next, struct parked, link);
    struct session *session = find(sessions, parked->client);

    if (!pipeline_is_released(pipeline, parked->mark))
        return false;
    if (session && !session->closing) {
        parked->mark = mark_of_facts(sessions, session, parked);
        if (!pipeline_is_released(pipeline, parked->mark))
            return false;
        step_with_facts(session, parked->message);
        pipeline_seal(pipeline); /* the next one must see that this was decided */
    }
    list_remove(&parked->link);
    wafer__request__free_unpacked(parked->message, NULL);
    free(parked);
    return true;
}

static void unpark(struct sessions *sessions)
{
    while (!sessions->daemon->pipeline.resting && !list_is_empty(&sessions->parked) &&
           unpark_next(sessions))
        continue;
}

/* Closing the largest connection, instead of refusing a new one, lets its user list and cancel jobs. */
static void close_largest(struct sessions *sessions)
{
    struct session *largest = NULL;

    list_foreach (&sessions->all, link) {
        struct session *session = CONTAINER_OF(link, struct session, link);
        if (session->held_bytes > (largest ? largest->held_bytes : 0) &&
            client_limits_holds_too_much(sessions->limits, session->subject.unix_uid))
            largest = session;
    }
    sessions->may_hold_too_much = largest;
    if (!largest)
        return;
    log_write_some(LOG_WARNING, NULL,
                   "uid %u: client disconnected because the user's connections hold more than %d MiB",
                   (unsigned)largest->subject.unix_uid, LIMIT_HELD_BYTES_PER_UID >> 20);
    session_free(largest);
}

void sessions_turn(struct sessions *sessions)
{
    while (sessions->may_hold_too_much)
        close_largest(sessions);
    unpark(sessions);
    list_foreach_safe (&sessions->paused, link) {
        struct session *session = CONTAINER_OF(link, struct session, paused_link);
        if (session->closing || !may_read(session))
            continue;
        list_remove(&session->paused_link);
        link_read(session->connection, true);
    }
}

/* On what the service manager hands over: its socket unit says who may connect. Else everybody may:
 * who calls is known, and what he may do is decided for each request. */
static int listen_for_clients(struct sessions *sessions, struct diag *diag)
{
    const struct settings *settings = sessions->daemon->settings;
    sd_event *event = sessions->daemon->event;
    int fd;
    int r = activation_take("clients", settings->socket, &fd, diag);

    if (r < 0)
        return r;
    if (r > 0)
        return listener_new_fd(event, fd, DAEMON_PROGRAM, on_accept, sessions, &sessions->listener,
                               diag);
    return listener_new(event, settings->socket, settings->single_user ? 0600 : 0666, DAEMON_PROGRAM,
                        on_accept, sessions, &sessions->listener, diag);
}

int sessions_new(struct daemon *daemon, struct sessions **ret, struct diag *diag)
{
    struct sessions *sessions = NEW(struct sessions);

    sessions->daemon = daemon;
    sessions->next_client = 1;
    sessions->limits = client_limits_new();
    list_init(&sessions->all);
    list_init(&sessions->paused);
    list_init(&sessions->parked);
    int r = listen_for_clients(sessions, diag);
    if (r < 0) {
        sessions_free(sessions);
        return r;
    }
    *ret = sessions;
    return 0;
}

void sessions_stop(struct sessions *sessions)
{
    sessions->listener = listener_free(sessions->listener);
    list_foreach (&sessions->all, link)
        link_read(CONTAINER_OF(link, struct session, link)->connection, false);
    /* Nobody reads on: sessions_turn() must not either. */
    list_foreach_safe (&sessions->paused, link)
        list_remove(link);
}

void sessions_close(struct sessions *sessions)
{
    list_foreach (&sessions->all, link)
        close_after_send(CONTAINER_OF(link, struct session, link));
}

void sessions_close_suspended(struct sessions *sessions)
{
    list_foreach (&sessions->all, link) {
        struct session *session = CONTAINER_OF(link, struct session, link);
        uint64_t job = task_streams_job(sessions->daemon, session->client);
        if (job && !sight_output(sessions->daemon, session->client, job))
            task_streams_end(sessions->daemon, session->client, "you may no longer read this job");
        if (!session->closing && core_user_is_suspended(sessions->daemon->core, session->subject.uid))
            close_after_send(session);
    }
}

const struct subject *sessions_subject(const struct sessions *sessions, uint64_t client)
{
    const struct session *session = find(sessions, client);

    return session ? &session->subject : NULL;
}

size_t sessions_count(const struct sessions *sessions)
{
    return sessions->count;
}

struct sessions *sessions_free(struct sessions *sessions)
{
    if (!sessions)
        return NULL;
    list_foreach_safe (&sessions->all, link)
        session_free(CONTAINER_OF(link, struct session, link));
    list_foreach_safe (&sessions->parked, link) {
        struct parked *parked = CONTAINER_OF(link, struct parked, link);
        wafer__request__free_unpacked(parked->message, NULL);
        free(parked);
    }
    client_limits_free(sessions->limits);
    map_done(&sessions->by_client);
    listener_free(sessions->listener);
    free(sessions);
    return NULL;
}
