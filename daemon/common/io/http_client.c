#include "io/http_client.h"

#include <assert.h>
#include <ctype.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "io/system.h"

enum { BULK_BYTES = 512 << 10 };

static void initialize(void)
{
    CURLcode result = curl_global_init(CURL_GLOBAL_DEFAULT);

    assert(result == CURLE_OK); /* it fails only without memory */
}

void http_client_initialize(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, initialize);
}

struct http_client *http_client_new(void)
{
    struct http_client *client = NEW(struct http_client);

    http_client_initialize();
    client->easy = curl_easy_init();
    assert(client->easy);
    return client;
}

struct http_client *http_client_free(struct http_client *client)
{
    if (!client)
        return NULL;
    curl_easy_cleanup(client->easy);
    curl_slist_free_all(client->headers);
    curl_slist_free_all(client->recipients);
    buffer_done(&client->reply);
    free(client);
    return NULL;
}

static size_t on_data(char *bytes, size_t one, size_t length, void *userdata)
{
    struct http_client *client = userdata;

    client->reply_bytes += length;
    if (client->reply_bytes > client->request.reply_limit_bytes)
        return 0;
    if (client->request.on_data)
        return client->request.on_data(client, bytes, length) ? length : 0;
    buffer_append(&client->reply, bytes, length);
    return length;
}

static size_t on_header(char *bytes, size_t one, size_t length, void *userdata)
{
    struct http_client *client = userdata;

    if (client->request.on_header) {
        owned(free) char *line = text_copy_length(bytes, length);
        line[strcspn(line, "\r\n")] = '\0';
        client->request.on_header(client, line);
    }
    return length;
}

static int on_progress(void *userdata, curl_off_t to_receive, curl_off_t received,
                       curl_off_t to_send, curl_off_t sent)
{
    const struct http_client *client = userdata;

    return client->request.is_cancelled(client->userdata);
}

static void set_connection(CURL *easy, const struct http_request *request)
{
    curl_easy_setopt(easy, CURLOPT_URL, request->url);
#if CURL_AT_LEAST_VERSION(7, 85, 0)
    curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, request->smtp ? "smtp,smtps" : "http,https");
#else
    curl_easy_setopt(easy, CURLOPT_PROTOCOLS,
                     (long)(request->smtp ? CURLPROTO_SMTP | CURLPROTO_SMTPS
                                          : CURLPROTO_HTTP | CURLPROTO_HTTPS));
#endif
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_FORBID_REUSE, (long)request->forbids_reuse);
    curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, request->timeout_ms);
    curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, request->connect_timeout_ms);
    curl_easy_setopt(easy, CURLOPT_LOW_SPEED_TIME, request->stall_s);
    curl_easy_setopt(easy, CURLOPT_LOW_SPEED_LIMIT, (long)(request->stall_s > 0));
    if (request->is_http1)
        curl_easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    if (request->is_bulk) {
        curl_easy_setopt(easy, CURLOPT_BUFFERSIZE, (long)BULK_BYTES);
        curl_easy_setopt(easy, CURLOPT_UPLOAD_BUFFERSIZE, (long)BULK_BYTES);
    }
    /* A proxy's reply to CONNECT must not pass for the server's. */
    curl_easy_setopt(easy, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
    if (request->uses_environment_proxy)
        return;
    curl_easy_setopt(easy, CURLOPT_PROXY, request->proxy ? request->proxy : "");
    curl_easy_setopt(easy, CURLOPT_NOPROXY, "");
}

/* NULL: libcurl's default. The libcurl of a portable build knows only Debian's path. */
static char *find_ca_bundle(void)
{
    static const char *const trust_stores[] = {
        "/etc/pki/tls/certs/ca-bundle.crt",                  /* RHEL */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
        "/etc/ssl/cert.pem",
    };
    const char *chosen = getenv("WAFER_CA_BUNDLE");

    if (chosen && access(chosen, R_OK) == 0)
        return text_copy(chosen);
    if (access("/etc/ssl/certs/ca-certificates.crt", R_OK) == 0)
        return NULL;
    for (size_t i = 0; i < ELEMENTS(trust_stores); i++)
        if (access(trust_stores[i], R_OK) == 0)
            return text_copy(trust_stores[i]);
    return installed_path("../lib/ca-certificates.crt", NULL, NULL);
}

static void set_credentials(CURL *easy, const struct http_request *request)
{
    struct curl_blob ca = { (void *)request->ca, request->ca_bytes, CURL_BLOB_COPY };
    owned(free) char *bundle = find_ca_bundle();

    if (request->ca_bytes)
        curl_easy_setopt(easy, CURLOPT_CAINFO_BLOB, &ca);
    if (request->ca_file || request->distrusts_system_cas)
        curl_easy_setopt(easy, CURLOPT_CAINFO, request->ca_file);
    else if (bundle)
        curl_easy_setopt(easy, CURLOPT_CAINFO, bundle);
    if (request->distrusts_system_cas)
        curl_easy_setopt(easy, CURLOPT_CAPATH, NULL);
    curl_easy_setopt(easy, CURLOPT_SSLCERT, request->cert_file);
    curl_easy_setopt(easy, CURLOPT_SSLKEY, request->key_file);
    if (request->user && request->secret) {
        curl_easy_setopt(easy, CURLOPT_USERNAME, request->user);
        curl_easy_setopt(easy, CURLOPT_PASSWORD, request->secret);
    } else if (request->secret) {
        curl_easy_setopt(easy, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
        curl_easy_setopt(easy, CURLOPT_XOAUTH2_BEARER, request->secret);
    }
}

static void set_body(CURL *easy, const struct http_request *request, bool must_copy)
{
    if (request->read) {
        curl_easy_setopt(easy, CURLOPT_UPLOAD, 1L);
        curl_easy_setopt(easy, CURLOPT_INFILESIZE_LARGE, (curl_off_t)request->body_bytes);
        curl_easy_setopt(easy, CURLOPT_READFUNCTION, request->read);
        curl_easy_setopt(easy, CURLOPT_READDATA, request->userdata);
    } else if (request->body) {
        size_t length = request->body_bytes ? request->body_bytes : strlen(request->body);
        curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)length);
        if (must_copy)
            curl_easy_setopt(easy, CURLOPT_COPYPOSTFIELDS, request->body);
        else
            curl_easy_setopt(easy, CURLOPT_POSTFIELDS, request->body);
    }
    curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, request->method);
    if (request->method && strcmp(request->method, "HEAD") == 0)
        curl_easy_setopt(easy, CURLOPT_NOBODY, 1L);
}

static void set_envelope(struct http_client *client, const struct smtp_envelope *envelope)
{
    CURL *easy = client->easy;

    curl_slist_free_all(client->recipients);
    client->recipients = envelope->to ? curl_slist_append(NULL, envelope->to) : NULL;
    curl_easy_setopt(easy, CURLOPT_MAIL_FROM, envelope->from);
    curl_easy_setopt(easy, CURLOPT_MAIL_RCPT, client->recipients);
    curl_easy_setopt(easy, CURLOPT_SERVER_RESPONSE_TIMEOUT, envelope->reply_timeout_s);
    curl_easy_setopt(easy, CURLOPT_USE_SSL,
                     (long)(envelope->requires_tls ? CURLUSESSL_ALL : CURLUSESSL_TRY));
    curl_easy_setopt(easy, CURLOPT_SSL_VERIFYPEER, (long)envelope->requires_tls);
    curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, envelope->requires_tls ? 2L : 0L);
}

static void set_up(struct http_client *client, const struct http_request *request, bool must_copy)
{
    CURL *easy = client->easy;

    curl_easy_reset(easy);
    curl_slist_free_all(client->headers);
    client->headers = curl_slist_append(NULL, "Expect:"); /* saves a round trip */
    for (const char *const *header = request->headers; header && *header; header++)
        client->headers = curl_slist_append(client->headers, *header);
    client->request = *request;
    client->userdata = request->userdata;
    client->reply_bytes = 0;
    client->error[0] = '\0';
    buffer_clear(&client->reply);
    set_connection(easy, request);
    set_credentials(easy, request);
    set_body(easy, request, must_copy);
    if (request->smtp)
        set_envelope(client, request->smtp);
    else
        curl_easy_setopt(easy, CURLOPT_HTTPHEADER, client->headers);
    curl_easy_setopt(easy, CURLOPT_PRIVATE, client);
    curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, client->error);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_data);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, client);
    curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(easy, CURLOPT_HEADERDATA, client);
    curl_easy_setopt(easy, CURLOPT_NOPROGRESS, (long)!request->is_cancelled);
    curl_easy_setopt(easy, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(easy, CURLOPT_XFERINFODATA, client);
}

CURLcode http_client_send(struct http_client *client, const struct http_request *request)
{
    set_up(client, request, false);
    return curl_easy_perform(client->easy);
}

void http_client_prepare(struct http_client *client, const struct http_request *request)
{
    set_up(client, request, true);
}

struct http_client *http_client_of(CURL *easy)
{
    void *client = NULL;

    curl_easy_getinfo(easy, CURLINFO_PRIVATE, &client);
    return client;
}

long http_client_status(const struct http_client *client)
{
    long status = 0;

    curl_easy_getinfo(client->easy, CURLINFO_RESPONSE_CODE, &status);
    return status;
}

const char *http_client_error(const struct http_client *client, CURLcode result)
{
    if (client->reply_bytes > client->request.reply_limit_bytes)
        return "the reply is too large";
    return *client->error ? client->error : curl_easy_strerror(result);
}

char *http_escape(const char *text, const char *kept)
{
    owned(buffer_done) struct buffer escaped = BUFFER_EMPTY;

    for (const unsigned char *at = (const unsigned char *)text; *at; at++) {
        bool is_plain = (*at < 128 && isalnum(*at)) || strchr("-._~", *at) || strchr(kept, *at);
        buffer_format(&escaped, is_plain ? "%c" : "%%%02X", *at);
    }
    return buffer_text(&escaped);
}
