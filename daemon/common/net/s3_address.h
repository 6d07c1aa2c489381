/* s3_address — the address of a bucket, in path style or virtual-host style.
 *
 *     https://HOST/BUCKET/PREFIX      https://BUCKET.HOST/PREFIX
 *
 * Whatever the style, other code names an object by its path: "/BUCKET/KEY". */
#ifndef WAFERD_NET_S3_ADDRESS_H
#define WAFERD_NET_S3_ADDRESS_H

#include "model/url.h"
#include "site.pb-c.h"

enum { S3_REGION_SIZE = 40, S3_ROOT_SIZE = 900 };

struct s3_address {
    struct url server; /* without the bucket's name and a path */
    bool is_virtual;
    char root[S3_ROOT_SIZE];     /* "/BUCKET" or "/BUCKET/PREFIX" */
    char region[S3_REGION_SIZE]; /* that the host name states, or "" */
};

/* Read `config->s3`. The host names of AWS need no `addressing_style`. -EINVAL */
int s3_address_parse(const Wafer__CheckpointStore *config, struct s3_address *ret,
                     struct diag *diag);

/* Where to send a request about `path`, which is in a bucket of `region`. Returns the origin, which
 * the caller frees. `*ret_path` borrows from `path`. */
char *s3_address_origin(const struct s3_address *address, const char *path, const char *region,
                        const char **ret_path);

/* Whether `text` can be the name of a region. */
bool s3_region_is_valid(const char *text);

#endif
