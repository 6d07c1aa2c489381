/* http_client — sets up every outgoing HTTP request. Only programs that use it link libcurl.
 *
 * A client makes one request at a time and keeps its connection between requests. It speaks only
 * HTTP and HTTPS, or only SMTP if the request has an envelope.
 * It follows no redirect and never retries: callers know what is safe to repeat. */
#ifndef WAFERD_IO_HTTP_CLIENT_H
#define WAFERD_IO_HTTP_CLIENT_H

#include <curl/curl.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "base/cleanup.h"

#define HTTP_JSON "Content-Type: application/json"

struct http_client;

struct smtp_envelope {
    const char *from;
    const char *to;       /* NULL: the request is the command in `method` */
    long reply_timeout_s; /* for each reply of the server */
    bool requires_tls; /* with a verified certificate; otherwise any TLS is used if it is offered */
};

/* A field that is zero or NULL is not used. */
struct http_request {
    const char *url;
    const struct smtp_envelope *smtp; /* `url` is smtp:// or smtps://, and `read` gives the mail */
    const char *method;         /* default: PUT with `read`, POST with `body`, otherwise GET */
    const char *const *headers; /* ends with NULL */
    const void *body;
    size_t body_bytes; /* of `body`, or of what `read` supplies; 0: `body` is a string */
    size_t (*read)(char *bytes, size_t one, size_t room, void *userdata); /* as in libcurl */

    long timeout_ms, connect_timeout_ms;
    long stall_s;             /* fail if no byte moves for this long */
    size_t reply_limit_bytes; /* required; a longer reply fails with CURLE_WRITE_ERROR */
    bool is_bulk;             /* use large transfer buffers */
    bool is_http1;            /* do not offer HTTP/2 */
    /* libcurl repeats a request if a reused connection closes. Set this if that would do harm. */
    bool forbids_reuse;

    const char *proxy;           /* its URL */
    bool uses_environment_proxy; /* obey https_proxy, no_proxy and the like */

    const char *ca_file;
    const void *ca; /* PEM text, instead of `ca_file` */
    size_t ca_bytes;
    bool distrusts_system_cas;
    const char *cert_file, *key_file;
    const char *user; /* with it, `secret` is a password; without it, a bearer token */
    const char *secret;

    /* Receives the reply's body instead of `client->reply`. False ends the request. */
    bool (*on_data)(struct http_client *client, const char *bytes, size_t length);
    /* Receives each header line without its line break, and "" after the last. */
    void (*on_header)(struct http_client *client, const char *line);
    bool (*is_cancelled)(void *userdata); /* called at least once a second */
    void *userdata;
};

struct http_client {
    CURL *easy;
    struct buffer reply;
    size_t reply_bytes; /* received so far */
    void *userdata;     /* of the request */

    /* Private. */
    struct http_request request;
    struct curl_slist *headers, *recipients;
    char error[CURL_ERROR_SIZE];
};

/* Initialize libcurl once. http_client_new() does so too. */
void http_client_initialize(void);

struct http_client *http_client_new(void);
struct http_client *http_client_free(struct http_client *client); /* always NULL */
OWNED_DEFINE(http_client_free, struct http_client *);

/* Send the request and wait for the whole reply. The body is not copied. */
CURLcode http_client_send(struct http_client *client, const struct http_request *request);
/* Set up `client->easy` for libcurl's multi interface. The request need not outlive this call. */
void http_client_prepare(struct http_client *client, const struct http_request *request);
struct http_client *http_client_of(CURL *easy);

long http_client_status(const struct http_client *client); /* 0: no reply yet */
/* The cause of `result`, which is valid until the next request. */
const char *http_client_error(const struct http_client *client, CURLcode result);

/* Percent-encode everything but unreserved characters and those in `kept`. The caller frees it. */
char *http_escape(const char *text, const char *kept);

#endif
