#include "http/http.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/hint.h"
#include "base/keyword.h"
#include "base/memory.h"
#include "base/number.h"
#include "http/calls.h"
#include "http/files.h"
#include "http/metrics.h"
#include "http/openapi.h"
#include "http/reply.h"
#include "io/credential.h"
#include "io/files.h"
#include "io/system.h"
#include "log/log.h"
#include "model/message.h"

struct http {
    struct daemon *daemon;
    Wafer__HttpSettings *settings;
    struct server *server;
    struct monitor *monitor;
    struct calls *calls;
    struct files *files;
    char *cert, *key, *openapi;
    char *own_host;    /* the address, or the machine's name if it listens on all addresses */
    struct url public; /* where users reach it */
    bool is_behind_proxy;
    char *origin; /* the same, as text */
};

/* ---- guards ---- */

static const char *scheme_of(const struct http *http)
{
    return http->cert ? "https" : "http";
}

/* Stops DNS rebinding. Any port is accepted, because a tunnel may have another one. */
static bool is_our_host(const struct http *http, const char *header)
{
    const char *const names[] = { "localhost", "127.0.0.1", "[::1]", http->own_host,
                                  http->public.host };
    owned(free) char *text = text_format("http://%s", header ? header : "");
    struct url url;

    if (url_parse(text, &url, NULL) < 0 || *url.path)
        return false;
    for (size_t i = 0; i < ELEMENTS(names); i++)
        if (strcasecmp(url.host, names[i]) == 0)
            return true;
    for (size_t i = 0; i < http->settings->n_hosts; i++)
        if (strcasecmp(url.host, http->settings->hosts[i]) == 0)
            return true;
    return false;
}

/* A proxy need not mark its requests: nginx does not by default. */
static bool is_local_user(const struct http *http, const struct exchange *exchange)
{
    return !http->is_behind_proxy && exchange_is_local(exchange);
}

/* Browsers set these headers; other clients have no origin. */
static bool is_cross_origin(const struct http *http, const struct exchange *exchange)
{
    const char *origin = exchange_header(exchange, "Origin");
    const char *site = exchange_header(exchange, "Sec-Fetch-Site");

    if (site && !keyword_in(site, "same-origin none"))
        return true;
    if (!origin)
        return false;
    owned(free) char *own =
        text_format("%s://%s", scheme_of(http), exchange_header(exchange, "Host"));
    return strcasecmp(origin, own) != 0 && strcasecmp(origin, http->origin) != 0;
}

/* ---- requests ---- */

static void reject_method(struct exchange *exchange, bool has_get, bool has_post)
{
    const char *allowed = !has_get ? "POST" : has_post ? "GET, HEAD, POST" : "GET, HEAD";

    exchange_add_header(exchange, "Allow", allowed);
    exchange_fail(exchange, 405, "this path allows only %s", allowed);
}

static void serve_api(struct http *http, struct exchange *exchange, const char *path)
{
    bool has_get = false, has_post = false;

    for (const struct route *route = routes; route->method; route++) {
        owned(free) char *variable = NULL;
        if (!route_matches(route, path, &variable))
            continue;
        if (strcmp(route->method, exchange_method(exchange)) == 0) {
            calls_begin(http->calls, exchange, route, variable);
            return;
        }
        has_get |= !route_is_write(route);
        has_post |= route_is_write(route);
    }
    if (has_get || has_post)
        reject_method(exchange, has_get, has_post);
    else
        exchange_fail(exchange, 404,
                      "there is no such endpoint" HINT "see " API_PREFIX "/openapi.json");
}

static void serve_health(const struct daemon *daemon, struct exchange *exchange)
{
    const char *problem = daemon->journal_full     ? "the disk is full"
                          : daemon->journal_locked ? "the journal is locked"
                                                   : NULL;

    exchange_respond(exchange, problem ? 503 : 200, REPLY_TEXT,
                     text_format("%s\n", problem ? problem : "ok"));
}

static void serve(struct http *http, struct exchange *exchange)
{
    const char *path = exchange_path(exchange);
    bool is_openapi = strcmp(path, API_PREFIX "/openapi.json") == 0;

    if (!is_openapi && strncmp(path, API_PREFIX, strlen(API_PREFIX)) == 0)
        serve_api(http, exchange, path + strlen(API_PREFIX));
    else if (strcmp(exchange_method(exchange), "GET") != 0)
        reject_method(exchange, true, false);
    else if (is_openapi)
        exchange_respond(exchange, 200, "application/json", text_copy(http->openapi));
    else if (strcmp(path, "/healthz") == 0)
        serve_health(http->daemon, exchange);
    else if (strcmp(path, "/metrics") != 0)
        files_respond(http->files, exchange);
    else if (is_local_user(http, exchange) && !settings_are_personal(http->daemon->settings))
        metrics_respond(http->daemon, http->monitor, exchange);
    else
        calls_begin(http->calls, exchange, NULL, NULL);
}

static void on_request(void *userdata, struct exchange *exchange)
{
    struct http *http = userdata;

    if (http->daemon->stopping)
        exchange_fail(exchange, 503, "the controller is shutting down");
    else if (exchange_owner(exchange))
        call_continue(exchange_owner(exchange));
    else if (!is_our_host(http, exchange_header(exchange, "Host")))
        exchange_fail(exchange, 421,
                      "the Host header does not name this server" HINT
                      "add the name to http.hosts in waferd.yaml");
    else if (strcmp(exchange_method(exchange), "GET") != 0 && is_cross_origin(http, exchange))
        exchange_fail(exchange, 403, "cross-origin requests may not change anything");
    else
        serve(http, exchange);
}

static bool wants_body(void *userdata, const struct exchange *exchange)
{
    return calls_accept_token(((struct http *)userdata)->calls, exchange);
}

/* ---- start-up ---- */

static int read_pem(const char *name, char **ret, struct diag *diag)
{
    if (!name)
        return 0;
    owned(free) char *path = credential_path(name);
    if (!path)
        return diag_fail(diag, -ENOKEY,
                         "the credential '%s' is missing; use an absolute path, or set "
                         "LoadCredential= in the service unit",
                         name);
    *ret = file_text(path);
    return *ret ? 0 : diag_fail(diag, -ENOKEY, "cannot read %s: %s", path, strerror(errno));
}

static char *host_of(const union http_address *address)
{
    char text[URL_HOST_SIZE] = "";
    bool is_v6 = address->any.sa_family == AF_INET6;

    if (is_v6 ? IN6_IS_ADDR_UNSPECIFIED(&address->v6.sin6_addr) : !address->v4.sin_addr.s_addr)
        return text_copy(gethostname(text, sizeof(text) - 1) < 0 ? "localhost" : text);
    if (is_v6)
        return text_format("[%s]", inet_ntop(AF_INET6, &address->v6.sin6_addr, text, sizeof(text)));
    return text_copy(inet_ntop(AF_INET, &address->v4.sin_addr, text, sizeof(text)));
}

/* With port 0, a personal controller prefers the port that it had before, so that bookmarks and
 * ssh tunnels survive a restart. The port has the same place in both kinds of address. */
static int listen_again(struct http *http, union http_address *address, struct diag *diag)
{
    static const struct server_ops ops = { wants_body, on_request, call_free };
    const struct settings *settings = http->daemon->settings;
    bool remembers = settings_are_personal(settings) && address->v4.sin_port == 0;
    owned(free) char *path = text_format("%s/http.port", settings->state_dir);
    owned(free) char *before = remembers ? text_of_file("%s", path) : text_copy("");
    uint64_t port;

    if (number_parse_whole(before, UINT16_MAX, &port) == 0 && port) {
        address->v4.sin_port = htons((uint16_t)port);
        if (server_new(http->daemon->event, address, http->cert, http->key, &ops, http,
                       &http->server, diag) == 0)
            return 0;
        log_notice("cannot use port %s again: %s", before, diag->text);
        address->v4.sin_port = 0;
    }
    int r = server_new(http->daemon->event, address, http->cert, http->key, &ops, http,
                       &http->server, diag);
    owned(free) char *text = text_format("%u", ntohs(address->v4.sin_port));
    if (r == 0 && remembers) /* a failure only changes the port at the next start */
        files_replace(AT_FDCWD, path, text, strlen(text), NULL);
    return r;
}

static int start_server(struct http *http, struct diag *diag)
{
    const Wafer__HttpSettings *settings = http->settings;
    union http_address address = { .v6 = { 0 } };
    int r = http_address_parse(settings->listen, &address, diag);

    if (r >= 0)
        r = read_pem(settings->tls_cert, &http->cert, diag);
    if (r >= 0)
        r = read_pem(settings->tls_key, &http->key, diag);
    if (r >= 0)
        r = listen_again(http, &address, diag);
    if (r < 0)
        return r;
    http->own_host = host_of(&address);
    owned(free) char *own =
        text_format("%s://%s:%u", scheme_of(http), http->own_host, ntohs(address.v4.sin_port));
    log_notice("serving HTTP at %s", own);
    bool has_url = settings->url && url_parse(settings->url, &http->public, NULL) == 0;
    http->origin = has_url ? url_origin(&http->public) : TAKE(own);
    http->is_behind_proxy = has_url && http_address_is_loopback(&address.any);
    return 0;
}

OWNED_DEFINE(http_free, struct http *);

int http_new(struct daemon *daemon, const Wafer__HttpSettings *settings, struct http **ret,
             struct diag *diag)
{
    owned(http_free) struct http *http = NEW(struct http);

    http->daemon = daemon;
    http->settings = MESSAGE_COPY(settings);
    http->files = files_new();
    http->openapi = openapi_text();
    int r = monitor_new(daemon, &http->monitor);
    if (r >= 0)
        r = calls_new(daemon, http->monitor, &http->calls);
    r = r < 0 ? diag_fail(diag, r, "%s", strerror(-r)) : start_server(http, diag);
    if (r < 0)
        return diag_prefix(diag, r, "cannot serve HTTP at %s", settings->listen);
    daemon->http_url = http->origin;
    *ret = TAKE(http);
    return 0;
}

struct http *http_free(struct http *http)
{
    if (!http)
        return NULL;
    http->daemon->http_url = NULL;
    server_free(http->server);
    calls_free(http->calls);
    monitor_free(http->monitor);
    files_free(http->files);
    wafer__http_settings__free_unpacked(http->settings, NULL);
    free(http->cert);
    free(http->key);
    free(http->openapi);
    free(http->own_host);
    free(http->origin);
    free(http);
    return NULL;
}
