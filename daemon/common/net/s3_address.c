#include "net/s3_address.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define AWS_GLOBAL_HOST "s3.amazonaws.com"

bool s3_region_is_valid(const char *text)
{
    return *text && strlen(text) < S3_REGION_SIZE && !text[strspn(text, NAME_CHARACTERS)];
}

static bool is_aws(const char *host)
{
    const char *domain = strstr(host, ".amazonaws.com");

    return domain &&
           (strcmp(domain, ".amazonaws.com") == 0 || strcmp(domain, ".amazonaws.com.cn") == 0);
}

/* The last label that is "s3" or begins with "s3-". A bucket's name may contain such a label. */
static const char *find_service_label(const char *host)
{
    const char *found = NULL;

    for (const char *label = host; label; label = strchr(label, '.')) {
        label += *label == '.';
        if (strncmp(label, "s3.", 3) == 0 || strncmp(label, "s3-", 3) == 0)
            found = label;
    }
    return found;
}

/* As in s3.eu-west-1, s3-eu-west-1 and s3-fips.dualstack.us-gov-west-1. */
static void find_region(const char *service, char ret[static S3_REGION_SIZE])
{
    owned(free) char *copy = text_copy(service + strlen("s3."));
    char *rest = copy;

    for (const char *label; (label = strsep(&rest, "."));) {
        size_t length = strlen(label);
        bool has_two_dashes = strchr(label, '-') != strrchr(label, '-');
        if (has_two_dashes && isdigit((unsigned char)label[length - 1]) && length < S3_REGION_SIZE)
            memcpy(ret, label, length + 1);
    }
}

/* The length of the bucket's name at the start of the host name, or 0 for path style. */
static size_t bucket_length(const Wafer__CheckpointStore *config, const char *host)
{
    const char *service = find_service_label(host);
    size_t before_service = service && service != host ? (size_t)(service - host) - 1 : 0;

    if (!config->has_addressing_style) /* a VPC endpoint has labels before "s3" in both styles */
        return is_aws(host) && !strstr(host, ".vpce.") ? before_service : 0;
    if (config->addressing_style == WAFER__CHECKPOINT_STORE__ADDRESSING_STYLE__path)
        return 0;
    if (strstr(host, ".bucket.vpce-"))
        return (size_t)(strstr(host, ".bucket.vpce-") - host);
    return before_service ? before_service : strcspn(host, ".");
}

int s3_address_parse(const Wafer__CheckpointStore *config, struct s3_address *ret,
                     struct diag *diag)
{
    struct url url;

    if (strncmp(config->s3, "s3://", 5) == 0)
        return diag_fail(diag, -EINVAL,
                         "must name the server; write https://HOST/BUCKET, or for AWS "
                         "https://BUCKET.s3.REGION.amazonaws.com");
    if (url_parse(config->s3, &url, diag) < 0)
        return diag_prefix(diag, -EINVAL, "write https://HOST/BUCKET");
    size_t bucket = bucket_length(config, url.host), length = strlen(url.path);
    if (bucket && !url.host[bucket])
        return diag_fail(diag, -EINVAL, "must be https://BUCKET.HOST in the virtual style");
    length -= length && url.path[length - 1] == '/';
    *ret = (struct s3_address){ .server = url, .is_virtual = bucket > 0 };
    ret->server.path = "";
    snprintf(ret->server.host, URL_HOST_SIZE, "%s", url.host + bucket + (bucket > 0));
    int size = snprintf(ret->root, S3_ROOT_SIZE, "%s%.*s%.*s", bucket ? "/" : "", (int)bucket,
                        url.host, (int)length, url.path);
    if (size >= S3_ROOT_SIZE)
        return diag_fail(diag, -EINVAL, "the prefix is longer than S3 allows");
    if (size < 2 || ret->root[strspn(ret->root, NAME_CHARACTERS "/")] || strstr(url.path, "//"))
        return diag_fail(
            diag, -EINVAL,
            "must end in /BUCKET or /BUCKET/PREFIX, made of letters, digits and . _ -");
    const char *service = find_service_label(ret->server.host);
    if (service && is_aws(url.host))
        find_region(service, ret->region);
    return 0;
}

char *s3_address_origin(const struct s3_address *address, const char *path, const char *region,
                        const char **ret_path)
{
    int bucket = address->is_virtual ? (int)strcspn(path + 1, "/") : 0;
    struct url url = address->server;
    /* The global host only redirects to the buckets of other regions. */
    bool is_redirected = strcmp(url.host, AWS_GLOBAL_HOST) == 0 && strcmp(region, "us-east-1") != 0;
    owned(free) char *server =
        is_redirected ? text_format("s3.%s.amazonaws.com", region) : text_copy(url.host);
    owned(free) char *host = text_format("%.*s%s%s", bucket, path + 1, bucket ? "." : "", server);

    snprintf(url.host, URL_HOST_SIZE, "%s", host);
    path += bucket ? 1 + bucket : 0;
    *ret_path = *path ? path : "/";
    return url_origin(&url);
}
