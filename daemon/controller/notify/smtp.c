#include "notify/smtp.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "io/http_client.h"
#include "model/message.h"
#include "model/url.h"

enum { REPLY_BYTES = 4096, REFUSAL_SIZE = 160 };

struct timeouts {
    long greeting_s, reply_s, total_s;
};

/* RFC 5321, 4.5.3.2. A client that gives up before the last reply sends the mail twice. */
static const struct timeouts of_mail = { .greeting_s = 300, .reply_s = 600, .total_s = 1200 };
/* A person waits for a probe. */
static const struct timeouts of_probe = { .greeting_s = 30, .reply_s = 30, .total_s = 30 };

struct smtp_server {
    Wafer__Mail *settings;
    char *password; /* or NULL */
};

struct conversation {
    const char *unsent;
    bool has_greeted; /* the server has accepted the connection and EHLO */
    bool has_logged_in;
    char refusal[REFUSAL_SIZE]; /* the server's last line with an error code */
    CURLcode result;
    long code; /* of the last reply */
};

struct smtp_server *smtp_server_new(const Wafer__Mail *settings, const char *password)
{
    struct smtp_server *server = NEW(struct smtp_server);

    server->settings = MESSAGE_COPY((Wafer__Mail *)settings);
    server->password = text_copy(password);
    return server;
}

struct smtp_server *smtp_server_copy(const struct smtp_server *server)
{
    return server ? smtp_server_new(server->settings, server->password) : NULL;
}

const char *smtp_server_address(const struct smtp_server *server)
{
    return server->settings->server;
}

struct smtp_server *smtp_server_free(struct smtp_server *server)
{
    if (!server)
        return NULL;
    if (server->password)
        explicit_bzero(server->password, strlen(server->password));
    free(server->password);
    wafer__mail__free_unpacked(server->settings, NULL);
    free(server);
    return NULL;
}

static bool is_full_name(const char *name)
{
    owned(free) char *address = text_format("user@%s", name);

    return strchr(name, '.') && strncmp(name, "localhost.", strlen("localhost.")) != 0 &&
           mail_address_check(address, NULL) >= 0;
}

/* The name for EHLO, which must be fully qualified (RFC 5321, 2.3.5): that of this host, or else
 * the sender's domain. */
static char *client_name(const Wafer__Mail *settings)
{
    char host[HOST_NAME_MAX + 1] = "";
    struct addrinfo *found = NULL;
    char *name = NULL;

    gethostname(host, HOST_NAME_MAX);
    if (is_full_name(host))
        return text_copy(host);
    if (getaddrinfo(host, NULL, &(struct addrinfo){ .ai_flags = AI_CANONNAME }, &found) == 0) {
        if (found->ai_canonname && is_full_name(found->ai_canonname))
            name = text_copy(found->ai_canonname);
        freeaddrinfo(found);
    }
    return name ?: text_copy(strchr(settings->from, '@') + 1);
}

/* libcurl takes the name for EHLO from the path. By default, it cuts the host name at a dot. */
static char *url_of(const Wafer__Mail *settings)
{
    const char *server = settings->server;
    owned(free) char *name = client_name(settings);

    return text_format("%s%s%s%s", strstr(server, "://") ? "" : "smtp://", server,
                       server[strlen(server) - 1] == '/' ? "" : "/", name);
}

static size_t on_read(char *bytes, size_t one, size_t room, void *userdata)
{
    struct conversation *conversation = userdata;
    size_t length = strnlen(conversation->unsent, room);

    memcpy(bytes, conversation->unsent, length);
    conversation->unsent += length;
    return length;
}

static void on_reply(struct http_client *client, const char *line)
{
    struct conversation *conversation = client->userdata;
    size_t length = 0;

    conversation->has_greeted |= strncmp(line, "250", 3) == 0;
    conversation->has_logged_in |= strncmp(line, "235", 3) == 0;
    if (*line != '4' && *line != '5')
        return;
    for (; line[length] && length < REFUSAL_SIZE - 1; length++)
        conversation->refusal[length] =
            isascii(line[length]) && isprint(line[length]) ? line[length] : '?';
    conversation->refusal[length] = '\0';
}

/* Whether the server has accepted the connection and the login, and then refused a command. */
static bool has_refused_command(const struct conversation *conversation)
{
    CURLcode result = conversation->result;

    return conversation->has_greeted && *conversation->refusal &&
           (result == CURLE_SEND_ERROR || result == CURLE_WEIRD_SERVER_REPLY ||
            result == CURLE_RECV_ERROR);
}

/* Send `conversation->unsent`, or NOOP if that is NULL. -EIO: see `conversation->result` */
static int converse(const struct smtp_server *server, const char *to,
                    struct conversation *conversation, struct diag *diag)
{
    const Wafer__Mail *settings = server->settings;
    const char *message = conversation->unsent;
    const struct timeouts *timeouts = message ? &of_mail : &of_probe;
    owned(http_client_free) struct http_client *client = http_client_new();
    owned(free) char *url = url_of(settings);
    const struct smtp_envelope envelope = {
        .from = settings->from,
        .to = to,
        .reply_timeout_s = timeouts->reply_s,
        .requires_tls = server->password || settings->ca_file || strncmp(url, "smtps", 5) == 0,
    };
    const struct http_request request = {
        .url = url,
        .smtp = &envelope,
        .method = message ? NULL : "NOOP",
        .read = message ? on_read : NULL,
        .body_bytes = message ? strlen(message) : 0,
        .timeout_ms = timeouts->total_s * 1000,
        .connect_timeout_ms = timeouts->greeting_s * 1000,
        .reply_limit_bytes = REPLY_BYTES,
        .forbids_reuse = true,
        .ca_file = settings->ca_file,
        .user = settings->user,
        .secret = server->password,
        .on_header = on_reply,
        .userdata = conversation,
    };

    conversation->result = http_client_send(client, &request);
    conversation->code = http_client_status(client);
    if (conversation->result == CURLE_OK)
        return 0;
    return diag_fail(diag, -EIO, "%s: %s%s%s", settings->server,
                     http_client_error(client, conversation->result),
                     *conversation->refusal ? ": " : "", conversation->refusal);
}

/* A refusal of the login or of the connection is for the operator to repair, whatever its code.
 * The codes 530 to 539 are those of authentication. */
int smtp_send(const struct smtp_server *server, const char *to, const char *message,
              struct diag *diag)
{
    struct conversation conversation = { .unsent = message };
    int r = converse(server, to, &conversation, diag);
    bool is_permanent = conversation.code / 100 == 5 && conversation.code / 10 != 53;

    return has_refused_command(&conversation) && is_permanent ? -EIDRM : r;
}

int smtp_probe(const struct smtp_server *server, struct diag *diag)
{
    struct conversation conversation = { .unsent = NULL };
    const char *name = server->settings->server;
    int r = converse(server, NULL, &conversation, diag);

    if (conversation.result == CURLE_OPERATION_TIMEDOUT || has_refused_command(&conversation))
        return -EAGAIN;
    if (r < 0)
        return r;
    if (server->password && !conversation.has_logged_in)
        return diag_fail(diag, -EAGAIN,
                         "the controller can reach %s, but that server offers no login", name);
    return diag_fail(diag, 0, "the controller can %s %s",
                     conversation.has_logged_in ? "log in to" : "reach", name);
}
