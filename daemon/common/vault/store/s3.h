/* s3 — a blocking client of S3. Every request uses a presigned URL (signature version 4), so a host
 * that transfers pieces needs no credentials.
 *
 * Errors  0, or a negative errno with the reason in `diag`, which names the request and never a URL
 *         -ENOENT: no such object; -EEXIST: it exists; -EBUSY: the server is overloaded;
 *         -ETIMEDOUT; -EAGAIN: another failure that may pass; -EIO */
#ifndef WAFERD_VAULT_STORE_S3_H
#define WAFERD_VAULT_STORE_S3_H

#include <stdbool.h>
#include <time.h>

#include "base/buffer.h"
#include "base/diag.h"
#include "net/s3_address.h"

enum { S3_HEADERS_MAX = 3, S3_HEADER_SIZE = 64 };

/* Lines of the form "name:value", with lower-case names. AWS refuses a request with an unsigned
 * Content-MD5 or x-amz-* header, so the same list is both signed and sent. */
struct s3_headers {
    char lines[S3_HEADERS_MAX][S3_HEADER_SIZE];
    size_t count;
};

/* Of a PUT of this size, which can only create the object unless `may_overwrite` is set. `crc32`
 * may be NULL. */
struct s3_headers s3_piece_headers(size_t bytes, const uint32_t *crc32, bool may_overwrite);
/* Of any other request with a body. */
struct s3_headers s3_body_headers(const struct buffer *body);

struct s3_signer {
    const char *origin; /* https://HOST[:PORT] */
    const char *region, *key_id, *secret;
    const char *token; /* or NULL */
    time_t now_s;
    unsigned lifetime_s;
};

/* `path` needs no escaping. `query` is empty or "&name=value..." in order of its lower-case names,
 * escaped. `headers` may be NULL. The caller frees the URL. */
char *s3_presign(const struct s3_signer *signer, const char *method, const char *path,
                 const char *query, const struct s3_headers *headers);

struct s3_request {
    const char *name; /* for errors: the operation in AWS's reference, such as GetObject */
    const char *method, *url;
    const struct s3_headers *headers; /* that `url` was signed with, or NULL */
    const char *proxy;                /* or NULL */
    const void *ca;                   /* PEM, or NULL */
    size_t ca_bytes;
    const struct buffer *body;     /* of a PUT or POST */
    const struct buffer *expected; /* if set, the reply is compared with it: -EBADMSG */
    size_t limit_bytes;            /* of the reply */
};

/* Filled in after a failure too. What the server did not state is zero. */
struct s3_reply {
    long status;
    time_t date_s;
    char region[S3_REGION_SIZE]; /* of the bucket */
    bool has_verified;           /* the server confirmed the request's checksum */
    bool is_unavailable;         /* the server lacks the operation, or the key's policy denies it */
};

/* Replaces the contents of `ret_body`. */
int s3_send(const struct s3_request *request, struct s3_reply *ret, struct buffer *ret_body,
            struct diag *diag);
/* Whether to repeat a request that has just failed for the `tries`th time. It waits first. */
bool s3_should_retry(int error, unsigned tries);

/* The text of the next <name> element from `*cursor` on, which the caller frees, or NULL. */
char *s3_next_element(const char **cursor, const char *name);
/* "CODE: MESSAGE" of the first error in a reply, safe to print. The caller frees it. */
char *s3_error_text(const char *document);

#endif
