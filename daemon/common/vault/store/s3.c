#include "vault/store/s3.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <sodium.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "io/http_client.h"

#define CHECKSUM_HEADER "x-amz-checksum-crc32"

enum {
    HASH_BYTES = 32,
    HEX_SIZE = 2 * HASH_BYTES + 1,
    ERROR_BYTES = 32 << 10, /* an error may quote the whole request several times */
    MESSAGE_BYTES = 200,
    STALL_S = 20,
    TRIES = 4,
    PAUSE_US = 100000,
};

/* ---- signing ---- */

static void add_header(struct s3_headers *headers, const char *name, const char *value)
{
    assert(headers->count < S3_HEADERS_MAX);
    snprintf(headers->lines[headers->count++], S3_HEADER_SIZE, "%s:%s", name, value);
}

static void add_checksum(struct s3_headers *headers, const char *name, const void *sum,
                         size_t length)
{
    char text[S3_HEADER_SIZE / 2];

    add_header(headers, name,
               sodium_bin2base64(text, sizeof(text), sum, length, sodium_base64_VARIANT_ORIGINAL));
}

struct s3_headers s3_piece_headers(size_t bytes, const uint32_t *crc32, bool may_overwrite)
{
    struct s3_headers headers = { .count = 0 };
    owned(free) char *length = text_format("%zu", bytes);

    add_header(&headers, "content-length", length);
    if (!may_overwrite)
        add_header(&headers, "if-none-match", "*");
    if (crc32)
        add_checksum(&headers, CHECKSUM_HEADER, &(uint32_t){ htobe32(*crc32) }, sizeof(*crc32));
    return headers;
}

struct s3_headers s3_body_headers(const struct buffer *body)
{
    struct s3_headers headers = { .count = 0 };
    uint8_t md5[EVP_MAX_MD_SIZE];
    unsigned length = 0;

    if (EVP_Digest(buffer_data(body), body->length, md5, &length, EVP_md5(), NULL))
        add_checksum(&headers, "content-md5", md5, length);
    return headers;
}

static int compare_lines(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Append the sorted header lines to `ret`, and return their names. */
static char *list_headers(const char *origin, const struct s3_headers *headers, struct buffer *ret)
{
    owned(free) char *host = text_format("host:%s", strstr(origin, "://") + 3);
    const char *lines[S3_HEADERS_MAX + 1] = { host };
    size_t count = 1 + (headers ? headers->count : 0);
    owned(buffer_done) struct buffer names = BUFFER_EMPTY;

    for (size_t i = 1; i < count; i++)
        lines[i] = headers->lines[i - 1];
    qsort(lines, count, sizeof(*lines), compare_lines);
    for (size_t i = 0; i < count; i++) {
        buffer_format(ret, "%s\n", lines[i]);
        buffer_format(&names, "%s%.*s", i ? ";" : "", (int)strcspn(lines[i], ":"), lines[i]);
    }
    return buffer_text(&names);
}

static void hmac(const void *key, size_t key_bytes, const char *text, uint8_t ret[HASH_BYTES])
{
    crypto_auth_hmacsha256_state state;

    crypto_auth_hmacsha256_init(&state, key, key_bytes);
    crypto_auth_hmacsha256_update(&state, (const uint8_t *)text, strlen(text));
    crypto_auth_hmacsha256_final(&state, ret);
}

char *s3_presign(const struct s3_signer *signer, const char *method, const char *path,
                 const char *query, const struct s3_headers *headers)
{
    char stamp[sizeof("YYYYMMDDThhmmssZ")], hex[HEX_SIZE];
    owned(buffer_done) struct buffer lines = BUFFER_EMPTY;
    uint8_t hash[HASH_BYTES];

    strftime(stamp, sizeof(stamp), "%Y%m%dT%H%M%SZ", gmtime_r(&signer->now_s, &(struct tm){ 0 }));
    owned(free) char *names = list_headers(signer->origin, headers, &lines);
    owned(free) char *day = text_format("%.8s", stamp);
    owned(free) char *scope = text_format("%s/%s/s3/aws4_request", day, signer->region);
    owned(free) char *key_id = http_escape(signer->key_id, "");
    owned(free) char *token = http_escape(signer->token ? signer->token : "", "");
    owned(free) char *escaped_scope = http_escape(scope, "");
    owned(free) char *escaped_names = http_escape(names, "");
    owned(free) char *parameters =
        text_format("X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=%s%%2F%s&X-Amz-Date=%s"
                    "&X-Amz-Expires=%u%s%s&X-Amz-SignedHeaders=%s%s",
                    key_id, escaped_scope, stamp, signer->lifetime_s,
                    *token ? "&X-Amz-Security-Token=" : "", token, escaped_names, query);
    owned(free) char *request =
        text_format("%s\n%s\n%s\n%.*s\n%s\nUNSIGNED-PAYLOAD", method, path, parameters,
                    (int)lines.length, buffer_data(&lines), names);

    crypto_hash_sha256(hash, (const uint8_t *)request, strlen(request));
    owned(free) char *subject = text_format("AWS4-HMAC-SHA256\n%s\n%s\n%s", stamp, scope,
                                            sodium_bin2hex(hex, HEX_SIZE, hash, HASH_BYTES));
    owned(free) char *secret = text_format("AWS4%s", signer->secret);
    const char *const steps[] = { signer->region, "s3", "aws4_request", subject };
    hmac(secret, strlen(secret), day, hash);
    for (size_t i = 0; i < ELEMENTS(steps); i++)
        hmac(hash, HASH_BYTES, steps[i], hash);
    return text_format("%s%s?%s&X-Amz-Signature=%s", signer->origin, path, parameters,
                       sodium_bin2hex(hex, HEX_SIZE, hash, HASH_BYTES));
}

/* ---- documents ---- */

char *s3_next_element(const char **cursor, const char *name)
{
    static const struct {
        const char *name, *text;
    } entities[] = { { "&amp;", "&" },  { "&lt;", "<" },   { "&gt;", ">" }, { "&quot;", "\"" },
                     { "&#34;", "\"" }, { "&apos;", "'" }, { "&#39;", "'" } };
    owned(free) char *tag = text_format("<%s>", name);
    const char *at = strstr(*cursor, tag);
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    if (!at)
        return NULL;
    for (at += strlen(tag); *at && *at != '<';) {
        size_t i = *at == '&' ? 0 : ELEMENTS(entities);
        while (i < ELEMENTS(entities) &&
               strncmp(at, entities[i].name, strlen(entities[i].name)) != 0)
            i++;
        buffer_append(&text, i < ELEMENTS(entities) ? entities[i].text : at, 1);
        at += i < ELEMENTS(entities) ? strlen(entities[i].name) : 1;
    }
    *cursor = at;
    return buffer_text(&text);
}

static char *first_element(const char *document, const char *name)
{
    char *text = s3_next_element(&document, name);

    return text ? text : text_copy("");
}

char *s3_error_text(const char *document)
{
    owned(free) char *code = first_element(document, "Code");
    owned(free) char *message = first_element(document, "Message");
    owned(free) char *text = text_format("%s%s%s", code, *message ? ": " : "", message);
    const char *signature = strstr(text, "X-Amz-Signature=");
    size_t length = signature ? (size_t)(signature - text) : strlen(text);

    return utf8_escape(text, length < MESSAGE_BYTES ? length : MESSAGE_BYTES);
}

/* ---- requests ---- */

static pthread_key_t client_key;

static void free_client(void *client)
{
    http_client_free(client);
}

static void create_key(void)
{
    pthread_key_create(&client_key, free_client);
}

/* Each thread keeps its connection. */
static struct http_client *thread_client(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, create_key);
    if (!pthread_getspecific(client_key))
        pthread_setspecific(client_key, http_client_new());
    return pthread_getspecific(client_key);
}

struct exchange {
    const struct s3_request *request;
    struct s3_reply *reply;
    struct buffer *body;
};

/* NULL if the line is another header. */
static const char *value_of(const char *line, const char *name)
{
    size_t length = strlen(name);

    if (strncasecmp(line, name, length) != 0 || line[length] != ':')
        return NULL;
    return line + length + 1 + strspn(line + length + 1, " \t");
}

static void set_region(struct s3_reply *reply, const char *region)
{
    if (region && s3_region_is_valid(region))
        snprintf(reply->region, sizeof(reply->region), "%s", region);
}

static void on_header(struct http_client *client, const char *line)
{
    const struct exchange *exchange = client->userdata;
    const struct s3_headers *sent = exchange->request->headers;
    const char *date = value_of(line, "date"), *checksum = value_of(line, CHECKSUM_HEADER);
    time_t date_s = date ? curl_getdate(date, NULL) : 0;

    if (date_s > 0)
        exchange->reply->date_s = date_s;
    set_region(exchange->reply, value_of(line, "x-amz-bucket-region"));
    for (size_t i = 0; checksum && sent && i < sent->count; i++) {
        const char *own = value_of(sent->lines[i], CHECKSUM_HEADER);
        exchange->reply->has_verified |= own && strcmp(own, checksum) == 0;
    }
}

static bool on_data(struct http_client *client, const char *bytes, size_t length)
{
    const struct exchange *exchange = client->userdata;
    const struct buffer *expected = exchange->request->expected;

    if (expected && http_client_status(client) == 200)
        return client->reply_bytes <= expected->length &&
               memcmp(buffer_data(expected) + client->reply_bytes - length, bytes, length) == 0;
    buffer_append(exchange->body, bytes, length);
    return true;
}

static int error_of(long status, const char *code)
{
    static const struct {
        const char *code;
        int error;
    } codes[] = {
        { "NoSuchKey", -ENOENT },
        { "RequestTimeout", -EBUSY },
        { "BadDigest", -EAGAIN },
        { "XAmzContentChecksumMismatch", -EAGAIN }, /* MinIO's BadDigest */
        { "ExpiredToken", -EAGAIN },
    };

    for (size_t i = 0; i < ELEMENTS(codes); i++)
        if (strcmp(code, codes[i].code) == 0)
            return codes[i].error;
    switch (status) {
    case 412: return -EEXIST;
    case 403: /* also for a URL that has expired */
    case 409: return -EAGAIN;
    case 429: return -EBUSY;
    case 501: return -EIO;
    default: return status >= 500 ? -EBUSY : -EIO;
    }
}

static int explain_status(struct s3_reply *reply, struct buffer *body, struct diag *diag)
{
    owned(free) char *document = buffer_text(body);
    owned(free) char *code = first_element(document, "Code");
    owned(free) char *region = first_element(document, "Region");
    owned(free) char *text = s3_error_text(document);

    set_region(reply, region);
    reply->is_unavailable =
        reply->status == 405 || reply->status == 501 || strcmp(code, "AccessDenied") == 0;
    bool is_elsewhere = reply->status / 100 == 3 && *reply->region;
    return diag_fail(diag, error_of(reply->status, code), "the S3 server answered %ld%s%s%s%s",
                     reply->status, *text ? " " : "", text,
                     is_elsewhere ? " The bucket is in the region " : "",
                     is_elsewhere ? reply->region : "");
}

static int exchange_once(const struct s3_request *request, struct s3_reply *ret,
                         struct buffer *ret_body, struct diag *diag)
{
    struct http_client *client = thread_client();
    const char *headers[1 + S3_HEADERS_MAX + 1] = { "Content-Type:" }; /* sends none */
    const struct http_request http = {
        .url = request->url,
        .method = request->method,
        .headers = headers,
        .body = request->body ? buffer_data(request->body) : NULL,
        .body_bytes = request->body ? request->body->length : 0,
        .connect_timeout_ms = STALL_S * 1000L,
        .stall_s = STALL_S,
        .reply_limit_bytes = request->limit_bytes + ERROR_BYTES,
        .is_bulk = true,
        .is_http1 = true,
        .proxy = request->proxy,
        .ca = request->ca,
        .ca_bytes = request->ca_bytes,
        .on_data = on_data,
        .on_header = on_header,
        .userdata = &(struct exchange){ request, ret, ret_body },
    };

    assert(!request->body || request->body->length > 0);
    for (size_t i = 0; request->headers && i < request->headers->count; i++)
        headers[1 + i] = request->headers->lines[i];
    *ret = (struct s3_reply){ .status = 0 };
    buffer_clear(ret_body);
    CURLcode result = http_client_send(client, &http);
    ret->status = http_client_status(client);
    if (ret->status >= 300)
        return explain_status(ret, ret_body, diag);
    if (result == CURLE_WRITE_ERROR ||
        (!result && request->expected && client->reply_bytes != request->expected->length))
        return diag_fail(diag, -EBADMSG, "the S3 server returned other bytes than it was given");
    if (result)
        return diag_fail(diag, result == CURLE_OPERATION_TIMEDOUT ? -ETIMEDOUT : -EAGAIN,
                         "cannot use the S3 server%s: %s",
                         request->proxy ? " through the proxy" : "",
                         http_client_error(client, result));
    return 0;
}

int s3_send(const struct s3_request *request, struct s3_reply *ret, struct buffer *ret_body,
            struct diag *diag)
{
    int r = exchange_once(request, ret, ret_body, diag);

    return r < 0 ? diag_prefix(diag, r, "%s", request->name) : 0;
}

bool s3_should_retry(int error, unsigned tries)
{
    if ((error != -EAGAIN && error != -EBUSY) || tries >= TRIES)
        return false;
    /* The random part keeps the hosts of a job from retrying all at once. */
    usleep((PAUSE_US << tries) / 2 + randombytes_uniform(PAUSE_US << tries));
    return true;
}
