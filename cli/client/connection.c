#include "cli/client/connection.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/hint.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/ssh_command.h"
#include "base/utf8.h"
#include "cli/client/accounts.h"
#include "cli/client/ssh.h"
#include "cli/options/message.h"
#include "cli/text/user.h"
#include "config.h"
#include "io/clock.h"
#include "model/bind/bind_field.h"
#include "model/request.h"
#include "net/client.h"

#define PROGRAM           "wafer " PACKAGE_VERSION
#define ANSWER_TIMEOUT_MS 30000 /* and to the first word: somebody may have to type a password */
#define REOPEN_TRY_US     (30 * SECOND_US) /* a socket may be there long before its controller is */
#define REOPEN_PAUSE_MS   200
#define OPEN_RETRY_MS     15000 /* for a controller to become the leader, or to have room */
#define SEND_TRIES        5
#define LOOKUP_ID         UINT64_MAX      /* of requests that callers do not see */
#define RESEND_PAUSE_US   100000          /* doubles with each try */
#define REOPEN_QUIET_US   (3 * SECOND_US) /* a restart takes less: nobody need hear of it */

struct connection {
    const struct command *command;
    struct client *client;
    pid_t ssh; /* 0: there is none */
    uint64_t last_id;
    unsigned unanswered; /* changes that were sent, and have no reply yet */
    const char *key;     /* of the last one; borrowed from its request */
    int error;           /* why it ended */
    int told;            /* the exit code, if that was told already */
    struct diag why;
    Wafer__Response **early; /* those that arrived during a lookup, oldest first */
    size_t early_count, early_capacity;
};

static volatile sig_atomic_t interrupted;
static sigset_t mask_while_waiting;
static bool catches_interrupt;

static enum next wait_for(int fd, int64_t deadline_us);

static int timeout_ms(const struct command *command, int without)
{
    int64_t asked_ms = command->timeout_us / 1000;

    if (!command->timeout_us)
        return without;
    return asked_ms < 1 ? 1 : asked_ms > INT32_MAX ? INT32_MAX : (int)asked_ms;
}

/* ---- opening ------------------------------------------------------------------------------- */

/* Where the controller is, for messages. */
static const char *address_of(const struct command *command)
{
    if (command->server_count > 1)
        return command->address->value;
    return command->ssh_host ? command->ssh_host : command->socket_path;
}

static int tell_no_access(const struct command *command, const char *path)
{
    struct stat status;
    owned(free) char *group = stat(path, &status) == 0 && status.st_mode & S_IWGRP
                                  ? user_group_name(status.st_gid)
                                  : NULL;

    if (group)
        return message_fail(command, EXIT_DENIED,
                            "no permission to connect to '%s'" HINT
                            "ask to be added to group '%s', then log in again",
                            path, group);
    return message_fail(
        command, EXIT_DENIED,
        "no permission to connect to '%s'" HINT "ask an operator for access to the socket", path);
}

int connection_refused(const struct command *command, int error, const struct diag *diag)
{
    const char *path = address_of(command);

    switch (error) {
    case -ENOENT:
    case -ECONNREFUSED:
        if (getenv("WAFER_CONTROL")) /* in a job, whose controller may run on another machine */
            return message_fail(command, EXIT_UNREACHABLE, "no controller at '%s' on this host", path);
        return message_fail(command, EXIT_UNREACHABLE,
                            "no controller at '%s'" HINT
                            "start your own with 'wafer up', or the site's with "
                            "'systemctl start waferd'",
                            path);
    case -EACCES:
    case -EPERM: return tell_no_access(command, path);
    case -EPIPE:
        return message_fail(command, EXIT_UNREACHABLE,
                            "%s" HINT "it may be a standby, which serves no requests; 'systemctl "
                            "status waferd' names the leader",
                            diag->text);
    case -ETIMEDOUT:
        return message_fail(command, EXIT_UNREACHABLE,
                            "%s" HINT "'systemctl status waferd' shows what it waits for",
                            diag->text);
    case -EBUSY: return message_fail(command, EXIT_BUSY, "%s", diag->text);
    case -EPROTONOSUPPORT:
        return message_fail(command, EXIT_PROTOCOL, "%s" HINT "%s", diag->text,
                            command->address->level == LEVEL_PERSONAL
                                ? "run 'wafer up' to restart the controller with this version"
                                : "use a client of the same version as the controller");
    case -EPROTO:
    case -EMSGSIZE:
        return message_fail(
            command, EXIT_PROTOCOL, "'%s' is not a waferd controller: %s%s", path, diag->text,
            command->ssh_host ? HINT
                "check that the shell startup files there, such as .bashrc, print nothing"
                              : "");
    case -ENAMETOOLONG:
    case -EINVAL:
        return message_fail(command, setting_exit(command->address), "%s: %s",
                            command->address->origin, diag->text);
    default: return message_fail(command, EXIT_UNREACHABLE, "%s", diag->text);
    }
}

/* Also by a Ctrl-C that came while nothing waited for it. */
static bool is_interrupted(void)
{
    if (catches_interrupt)
        ppoll(NULL, 0, &(struct timespec){ 0 }, &mask_while_waiting);
    return interrupted;
}

/* 0, an exit code of something that was told, or a negative errno that was not. */
static int open_ssh(const struct command *command, unsigned wait_s, int limit_ms,
                    struct connection *connection, struct diag *diag)
{
    int fd;
    int exit = ssh_start(command, wait_s, &fd, &connection->ssh);

    if (exit)
        return exit;
    int r = client_attach(fd, command->ssh_host, PROGRAM, command->values[FLAG_AS], limit_ms,
                          &connection->client, diag);
    if (r != -EPIPE)
        return r;
    if (is_interrupted())
        return -EINTR; /* and so was ssh */
    if (command->server_count > 1)
        return r;
    /* One that was ending when we came back may have taken the connection with it. */
    exit = ssh_tell_end(command, wait_s > 0, connection->ssh);
    connection->ssh = 0;
    return exit;
}

/* `wait_s`: how long a proxy waits for its controller; `limit_ms`: how long we do for an answer. */
static int try_server(const struct command *command, unsigned wait_s, int limit_ms,
                      struct connection **ret, struct diag *diag)
{
    owned(connection_close) struct connection *connection = NEW(struct connection);

    connection->command = command;
    int r = command->ssh_host
                ? open_ssh(command, wait_s, limit_ms, connection, diag)
                : client_connect(command->socket_path, PROGRAM, command->values[FLAG_AS], limit_ms,
                                 &connection->client, diag);
    if (r == 0)
        *ret = TAKE(connection);
    return r;
}

/* As try_server(), for each controller in turn. Only the leader accepts a connection. */
static int try_open(const struct command *command, unsigned wait_s, int limit_ms,
                    struct connection **ret, struct diag *diag)
{
    if (command->server_count < 2)
        return try_server(command, wait_s, limit_ms, ret, diag);
    for (size_t i = 0; i < command->server_count; i++) {
        struct command one = *command;
        *(one.ssh_host ? &one.ssh_host : &one.socket_path) = command->servers[i];
        int r = try_server(&one, 0, limit_ms, ret, diag);
        if (r == 0)
            (*ret)->command = command;
        if (r >= 0 || r == -EINTR || r == -EACCES || r == -EBUSY || r == -EPROTONOSUPPORT)
            return r;
    }
    if (command->ssh_host) /* the callers try again, and each try is a login */
        wait_for(-1, connection_now_us() + SECOND_US);
    return diag_fail(diag, -EHOSTDOWN,
                     "none of the controllers '%s' is the leader" HINT
                     "run 'wafer doctor' on their hosts",
                     command->address->value);
}

int connection_open(const struct command *command, struct connection **ret)
{
    struct diag diag = { .text = "" };
    int r = command_check_address(command);

    if (r)
        return r;
    int64_t deadline_us = connection_now_us() + (int64_t)timeout_ms(command, OPEN_RETRY_MS) * 1000;
    do
        r = try_open(command, 0, timeout_ms(command, ANSWER_TIMEOUT_MS), ret, &diag);
    while ((r == -EHOSTDOWN || r == -EBUSY) && connection_now_us() < deadline_us &&
           wait_for(-1, connection_now_us() + RESEND_PAUSE_US) != NEXT_INTERRUPTED);
    if (r < 0)
        return connection_refused(command, r, &diag);
    if (r == 0 && command_has(command, FLAG_VERBOSE))
        message_note(command, "connected to '%s' at '%s'", client_peer_program((*ret)->client),
                     address_of(command));
    return r;
}

struct connection *connection_close(struct connection *connection)
{
    if (!connection)
        return NULL;
    for (size_t i = 0; i < connection->early_count; i++)
        response_free(connection->early[i]);
    free(connection->early);
    client_free(connection->client);
    if (connection->ssh)
        ssh_wait(connection->ssh);
    free(connection);
    return NULL;
}

/* ---- one answer ---------------------------------------------------------------------------- */

static int went_wrong(struct connection *connection, int error, const struct diag *diag)
{
    connection->error = error;
    connection->why = *diag;
    return error;
}

/* The name of a text that is not UTF-8, as of a terminal that speaks Latin-1; or NULL. */
static const char *find_garbled(const ProtobufCMessage *message)
{
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        size_t count = field_is_set(message, field) ? field_count(message, field) : 0;

        for (size_t j = 0; j < count; j++) {
            const void *value = field_element(message, field, j);
            const char *text = field->type == PROTOBUF_C_TYPE_STRING ? *(char *const *)value : "";
            const char *within = field->type == PROTOBUF_C_TYPE_MESSAGE
                                     ? find_garbled(*(ProtobufCMessage *const *)value)
                                     : NULL;
            if (within || utf8_valid_length(text, strlen(text)) < strlen(text))
                return within ? within : field->name;
        }
    }
    return NULL;
}

/* A negative errno; connection_gone() tells it. */
static int send_request(struct connection *connection, Wafer__Request *request)
{
    struct diag diag = { .text = "" };

    const char *garbled = find_garbled(&request->base);
    if (garbled)
        return went_wrong(connection, diag_fail(&diag, -EILSEQ, "%s: not UTF-8", garbled), &diag);
    request->id = ++connection->last_id;
    int r = client_send(connection->client, request, &diag);
    if (r == 0 && request_changes_state(request)) {
        connection->unanswered++;
        connection->key = request_properties(request).key;
    }
    return r < 0 ? went_wrong(connection, r, &diag) : 0;
}

static int receive_response(struct connection *connection, Wafer__Response **ret)
{
    struct diag diag = { .text = "" };
    int limit_ms = timeout_ms(connection->command, ANSWER_TIMEOUT_MS);
    int64_t deadline_us = connection_now_us() + (int64_t)limit_ms * 1000;
    int r = 0;

    switch (connection_next(connection, deadline_us, ret)) {
    case NEXT_RESPONSE: connection->unanswered -= connection->unanswered > 0; return 0;
    case NEXT_GONE: return connection->error;
    case NEXT_INTERRUPTED: r = diag_fail(&diag, -EINTR, "interrupted"); break;
    case NEXT_DEADLINE:
        r = diag_fail(
            &diag, -ETIMEDOUT,
            "no response within %d ms: the controller is busy or stopped; increase --timeout",
            limit_ms);
        break;
    }
    return went_wrong(connection, r, &diag);
}

static int tell_unknown(const struct command *command, int exit, const char *why, const char *key)
{
    owned(free) char *word = key ? shell_word(key) : NULL;

    if (key)
        return message_fail(command, exit,
                            "%s; the outcome is unknown, and the job may be running" HINT
                            "to retry safely, repeat the command with --key %s",
                            why, word);
    return message_fail(
        command, exit,
        "%s; the outcome is unknown" HINT "'wafer events' shows whether the change was made", why);
}

int connection_gone(const struct connection *connection)
{
    int error = connection->error;
    int exit = connection->told                                ? connection->told
               : error == -EINTR                               ? EXIT_INTERRUPTED
               : error == -EPROTO || error == -EPROTONOSUPPORT ? EXIT_PROTOCOL
                                                               : EXIT_UNREACHABLE;

    if (connection->unanswered && error != -EILSEQ && error != -EMSGSIZE)
        return tell_unknown(connection->command, exit,
                            error == -EPIPE ? "lost the connection to the controller"
                                            : connection->why.text,
                            connection->key);
    return connection->told ? connection->told : connection_tell_end(connection);
}

int connection_tell_end(const struct connection *connection)
{
    switch (connection->error) {
    case -EPIPE:
        return message_fail(connection->command, EXIT_UNREACHABLE,
                            "lost the connection to the controller at '%s'" HINT
                            "see 'systemctl status waferd'",
                            address_of(connection->command));
    case -EPROTONOSUPPORT:
        return connection_refused(connection->command, connection->error, &connection->why);
    case -EPROTO:
        return message_fail(connection->command, EXIT_PROTOCOL, "%s", connection->why.text);
    case -EINTR:
        return message_fail(connection->command, EXIT_INTERRUPTED, "%s", connection->why.text);
    case -EILSEQ: return message_fail(connection->command, EXIT_USAGE, "%s", connection->why.text);
    case -EMSGSIZE: return message_fail(connection->command, EXIT_DATA, "%s", connection->why.text);
    default: return message_fail(connection->command, EXIT_UNREACHABLE, "%s", connection->why.text);
    }
}

bool connection_filters_lists(const struct connection *connection)
{
    return client_peer_filters_lists(connection->client);
}

int connection_fd(const struct connection *connection)
{
    return client_fd(connection->client);
}

int connection_send(struct connection *connection, Wafer__Request *request)
{
    return send_request(connection, request) < 0 ? connection_gone(connection) : 0;
}

int connection_answer(struct connection *connection, Wafer__Response **ret)
{
    return receive_response(connection, ret) < 0 ? connection_gone(connection) : 0;
}

int connection_receive(struct connection *connection, Wafer__Response **ret)
{
    owned(response_free) Wafer__Response *response = NULL;
    int exit = connection_answer(connection, &response);

    if (exit)
        return exit;
    if (response->body_case == WAFER__RESPONSE__BODY_ERROR)
        return message_refused(connection->command, response->error);
    *ret = TAKE(response);
    return 0;
}

bool connection_is_broken(const struct connection *connection)
{
    return connection->error != 0;
}

/* Returns 0, the exit status of an error that was printed, or a negative errno that was not. */
static int call(struct connection *connection, Wafer__Request *request, bit_set bodies,
                const char *expected_code, Wafer__Response **ret)
{
    owned(response_free) Wafer__Response *response = NULL;
    int r = send_request(connection, request);
    if (!r)
        r = receive_response(connection, &response);
    if (r < 0)
        return r;

    bool is_error = response->body_case == WAFER__RESPONSE__BODY_ERROR;
    if (is_error && !(expected_code && strcmp(response->error->code, expected_code) == 0))
        return message_refused(connection->command, response->error);
    if (!is_error && !(bodies & BODY_BIT(response->body_case)))
        return message_fail(connection->command, EXIT_PROTOCOL,
                            "'%s' sent an unexpected response" HINT
                            "use a client of the same version",
                            client_peer_program(connection->client));
    *ret = TAKE(response);
    return 0;
}

int connection_call(struct connection *connection, Wafer__Request *request, bit_set bodies,
                    Wafer__Response **ret)
{
    return connection_call_once_expecting(connection, request, bodies, NULL, ret);
}

int connection_call_once_expecting(struct connection *connection, Wafer__Request *request,
                                   bit_set bodies, const char *code, Wafer__Response **ret)
{
    int r = call(connection, request, bodies, code, ret);

    return r < 0 ? connection_gone(connection) : r;
}

int connection_ask(const struct command *command, Wafer__Request *request, bit_set bodies,
                   Wafer__Response **ret)
{
    owned(connection_close) struct connection *connection = NULL;
    int exit = connection_open(command, &connection);

    return exit ? exit : connection_call(connection, request, bodies, ret);
}

int connection_try(const struct command *command, Wafer__Request *request, bit_set bodies,
                   Wafer__Response **ret)
{
    owned(connection_close) struct connection *connection = NULL;
    int exit;

    if ((exit = connection_open(command, &connection)) ||
        (exit = connection_send(connection, request)) ||
        (exit = connection_answer(connection, ret)))
        return exit;
    if (!(bodies & BODY_BIT((*ret)->body_case)))
        response_free(TAKE(*ret));
    return 0;
}

int connection_call_again(struct connection **connection, Wafer__Request *request, bit_set bodies,
                          Wafer__Response **ret)
{
    return connection_call_expecting(connection, request, bodies, NULL, ret);
}

int connection_call_expecting(struct connection **connection, Wafer__Request *request,
                              bit_set bodies, const char *code, Wafer__Response **ret)
{
    const struct command *command = (*connection)->command;
    int r = call(*connection, request, bodies, code, ret);
    int64_t deadline_us =
        connection_now_us() + (int64_t)timeout_ms(command, ANSWER_TIMEOUT_MS) * 1000;

    for (int tries = 1; r == -EPIPE && tries < SEND_TRIES; tries++) {
        if (tries > 1)
            wait_for(-1, connection_now_us() + (RESEND_PAUSE_US << (tries - 2)));
        if (connection_reopen(connection, deadline_us) != NEXT_RESPONSE)
            break;
        r = call(*connection, request, bodies, code, ret);
        /* A busy controller refuses before it looks up the key. */
        if (r == EXIT_BUSY && request_changes_state(request))
            return tell_unknown(command, r, "the first reply was lost", (*connection)->key);
    }
    return r < 0 ? connection_gone(*connection) : r;
}

/* The request borrows `body`. */
static Wafer__Request show_request(Wafer__ShowRequest *body, Wafer__Target *target)
{
    Wafer__Request request = WAFER__REQUEST__INIT;

    wafer__show_request__init(body);
    body->target = target;
    request.body_case = WAFER__REQUEST__BODY_SHOW;
    request.show = body;
    return request;
}

int connection_show(struct connection *connection, Wafer__Target *target, Wafer__Response **ret)
{
    Wafer__ShowRequest body;
    Wafer__Request request = show_request(&body, target);

    return connection_call(connection, &request, BIT(WAFER__RESPONSE__BODY_SHOW), ret);
}

int connection_try_show(struct connection *connection, Wafer__Target *target,
                        Wafer__Response **ret)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__ShowRequest body;
    Wafer__Request request = show_request(&body, target);
    int exit = connection_send(connection, &request);

    if (exit || (exit = connection_answer(connection, &response)))
        return exit;
    *ret = response->body_case == WAFER__RESPONSE__BODY_SHOW ? TAKE(response) : NULL;
    return 0;
}

int connection_show_again(struct connection **connection, Wafer__Target *target,
                          Wafer__Response **ret)
{
    Wafer__ShowRequest body;
    Wafer__Request request = show_request(&body, target);

    return connection_call_again(connection, &request, BIT(WAFER__RESPONSE__BODY_SHOW), ret);
}

/* ---- names of users ------------------------------------------------------------------------ */

int connection_find_user(struct connection *connection, const char *name, bool *ret_found,
                         uint32_t *ret_uid)
{
    return connection_find_namesakes(connection, name, ret_found, ret_uid, NULL);
}

int connection_find_namesakes(struct connection *connection, const char *name, bool *ret_found,
                              uint32_t *ret_uid, struct uid_list *namesakes)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__Accounts body = WAFER__ACCOUNTS__INIT;
    Wafer__Account user = WAFER__ACCOUNT__INIT, *users[] = { &user };
    uint64_t number = 0;

    *ret_found = number_parse_whole(name, UINT32_MAX - 1, &number) == 0;
    *ret_uid = (uint32_t)number;
    user.name = (char *)name;
    body.users = users;
    body.n_users = 1;
    request.body_case = WAFER__REQUEST__BODY_ACCOUNTS;
    request.accounts = &body;
    int exit =
        connection_call(connection, &request, BODY_BIT(WAFER__RESPONSE__BODY_ACCOUNTS), &response);
    if (!exit && response->accounts->n_users == 1 && response->accounts->users[0]->has_id) {
        accounts_remember(response->accounts);
        *ret_found = true;
        const Wafer__Account *found = response->accounts->users[0];
        *ret_uid = found->id;
        for (size_t i = 0; namesakes && i < found->n_namesakes; i++)
            uid_list_add(namesakes, found->namesakes[i]);
    }
    /* The portable archive cannot load every NSS module, and then knows no name for the caller. */
    const char *own = connection->ssh ? NULL : getenv("USER");
    if (!exit && !*ret_found && own && strcmp(own, name) == 0) {
        *ret_found = true;
        *ret_uid = geteuid();
    }
    return exit;
}

/* If this fails the ids are shown as numbers, and the next receive finds the error. */
static void look_up(struct connection *connection, Wafer__Accounts *accounts)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__Response *response;
    struct diag diag;
    int limit_ms = timeout_ms(connection->command, ANSWER_TIMEOUT_MS);

    request.id = LOOKUP_ID;
    request.body_case = WAFER__REQUEST__BODY_ACCOUNTS;
    request.accounts = accounts;
    if (client_send(connection->client, &request, &diag) < 0)
        return;
    while (client_receive(connection->client, limit_ms, &response, &diag) == 0) {
        if (response->id == LOOKUP_ID) {
            if (response->body_case == WAFER__RESPONSE__BODY_ACCOUNTS)
                accounts_remember(response->accounts);
            response_free(response);
            return;
        }
        ARRAY_RESERVE(connection->early, connection->early_count, connection->early_capacity);
        connection->early[connection->early_count++] = response;
    }
}

/* client_receive() without a wait. Over ssh it also fetches the names that the response needs. */
static int receive_named(struct connection *connection, Wafer__Response **ret, struct diag *diag)
{
    int r = 0;

    if (connection->early_count) {
        *ret = connection->early[0];
        memmove(connection->early, connection->early + 1,
                --connection->early_count * sizeof(*connection->early));
    } else {
        while ((r = client_receive(connection->client, 0, ret, diag)) == 0 &&
               (*ret)->id == LOOKUP_ID)
            response_free(TAKE(*ret)); /* it came too late */
    }
    for (size_t i = 0; r == 0 && i < (*ret)->n_users; i++)
        user_remember(false, (*ret)->users[i]->id, (*ret)->users[i]->name);
    for (Wafer__Accounts *unknown;
         r == 0 && connection->ssh && (unknown = accounts_unknown(*ret));) {
        look_up(connection, unknown);
        wafer__accounts__free_unpacked(unknown, NULL);
    }
    return r;
}

/* ---- streams ------------------------------------------------------------------------------- */

static void on_interrupt(int signal)
{
    interrupted = 1;
}

/* The signal is blocked except during a wait, so it cannot arrive between a test of `interrupted`
 * and that wait. */
static void catch_signal(int signal)
{
    struct sigaction action = { .sa_handler = on_interrupt };
    sigset_t blocked;

    sigemptyset(&blocked);
    sigaddset(&blocked, signal);
    sigprocmask(SIG_BLOCK, &blocked, catches_interrupt ? NULL : &mask_while_waiting);
    sigdelset(&mask_while_waiting, signal);
    client_greet_with(&mask_while_waiting);
    sigaction(signal, &action, NULL);
    catches_interrupt = true;
}

void connection_catch_interrupt(void)
{
    catch_signal(SIGINT);
}

void connection_catch_termination(void)
{
    struct sigaction hangup;

    catch_signal(SIGINT);
    catch_signal(SIGTERM);
    if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN) /* as under nohup */
        catch_signal(SIGHUP);
}

int64_t connection_now_us(void)
{
    return monotonic_us();
}

/* Until `fd` (-1: none) has something or the deadline comes. */
static enum next wait_for(int fd, int64_t deadline_us)
{
    int64_t left_us = deadline_us < 0 ? 0 : deadline_us - connection_now_us();
    struct timespec left = { .tv_sec = left_us / SECOND_US, .tv_nsec = left_us % SECOND_US * 1000 };
    struct pollfd poll_fd = { .fd = fd, .events = POLLIN };

    if (interrupted)
        return NEXT_INTERRUPTED;
    if (deadline_us >= 0 && left_us <= 0)
        return NEXT_DEADLINE;
    ppoll(&poll_fd, 1, deadline_us < 0 ? NULL : &left,
          catches_interrupt ? &mask_while_waiting : NULL);
    return interrupted ? NEXT_INTERRUPTED : NEXT_RESPONSE;
}

enum next connection_next(struct connection *connection, int64_t deadline_us, Wafer__Response **ret)
{
    for (;;) {
        struct diag diag = { .text = "" };
        int r = receive_named(connection, ret, &diag);

        if (r == 0)
            return NEXT_RESPONSE;
        if (r != -EAGAIN) {
            went_wrong(connection, r, &diag);
            return NEXT_GONE;
        }
        enum next next = wait_for(client_fd(connection->client), deadline_us);
        if (next != NEXT_RESPONSE)
            return next;
    }
}

void connection_pause(struct connection *connection, int64_t us)
{
    wait_for(client_fd(connection->client), connection_now_us() + us);
}

/* At least one: less is no wait. */
static unsigned reopen_seconds(int64_t deadline_us)
{
    int64_t left_us = deadline_us < 0 ? REOPEN_TRY_US : deadline_us - connection_now_us();

    return left_us < SECOND_US       ? 1
           : left_us > REOPEN_TRY_US ? REOPEN_TRY_US / SECOND_US
                                     : (unsigned)(left_us / SECOND_US);
}

enum next connection_reopen(struct connection **connection, int64_t deadline_us)
{
    const struct command *command = (*connection)->command;
    int64_t began_us = connection_now_us(), quiet_us = REOPEN_QUIET_US;

    if ((*connection)->error && (*connection)->error != -EPIPE)
        return NEXT_GONE; /* it is there, but speaks something else */
    for (;;) {
        struct connection *fresh;
        struct diag diag = { .text = "" };
        unsigned wait_s = reopen_seconds(deadline_us);
        int answer_ms = command->ssh_host ? timeout_ms(command, ANSWER_TIMEOUT_MS) : 0;
        int r = try_open(command, wait_s, answer_ms + (int)wait_s * 1000, &fresh, &diag);
        int64_t tried_us = connection_now_us() - began_us;

        if (r == 0) {
            connection_close(*connection);
            *connection = fresh;
            return NEXT_RESPONSE;
        }
        if (interrupted)
            return NEXT_INTERRUPTED;
        if (r == -EPROTONOSUPPORT)
            went_wrong(*connection, r, &diag);
        if (r > 0)
            (*connection)->told = r;
        if (r > 0 || r == -EPROTONOSUPPORT)
            return NEXT_GONE;
        if (tried_us > quiet_us) {
            message_note(command, "lost the connection to the controller: reconnecting");
            quiet_us = tried_us * 4; /* less and less often: it may be away for the night */
        }
        int64_t pause_end_us = connection_now_us() + REOPEN_PAUSE_MS * 1000;
        enum next next = wait_for(
            -1, deadline_us >= 0 && deadline_us < pause_end_us ? deadline_us : pause_end_us);
        if (next == NEXT_INTERRUPTED)
            return next;
        if (deadline_us >= 0 && connection_now_us() >= deadline_us)
            return NEXT_DEADLINE;
    }
}
