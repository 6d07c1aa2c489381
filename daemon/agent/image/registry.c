/* Reads an image's manifest and configuration with the OCI distribution API. */
#include <arpa/inet.h>
#include <fnmatch.h>
#include <jansson.h>
#include <string.h>
#include <sys/utsname.h>

#include "base/digest.h"
#include "base/keyword.h"
#include "image/helper.h"
#include "io/http_client.h"
#include "io/system.h"

#define ACCEPT                                                                                     \
    "Accept: application/vnd.oci.image.index.v1+json, "                                            \
    "application/vnd.oci.image.manifest.v1+json, "                                                 \
    "application/vnd.docker.distribution.manifest.list.v2+json, "                                  \
    "application/vnd.docker.distribution.manifest.v2+json"
enum { TIMEOUT_MS = 30000, REPLY_BYTES = 4 << 20, REDIRECTS_MAX = 5 };

struct registry {
    const struct image *image;
    struct http_client *client;
    char *origin;        /* ends with a slash */
    char *login;         /* the header for Basic authentication, or NULL */
    char *authorization; /* the header that the registry has asked for, or NULL */
    char *challenge;     /* its last WWW-Authenticate header */
    bool has_credential_helper;
};

static const char *member(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key)) ?: "";
}

/* `address` begins with HOST[:PORT]. */
static bool is_loopback(const char *address)
{
    char *host = text_copy_length(address, strcspn(address, ":/"));
    struct in_addr number;

    if (strcspn(address, "@") < strcspn(address, "/"))
        return false;
    return strcmp(host, "localhost") == 0 || strncmp(address, "[::1]", strlen("[::1]")) == 0 ||
           (inet_pton(AF_INET, host, &number) == 1 && ntohl(number.s_addr) >> 24 == IN_LOOPBACKNET);
}

static void on_header(struct http_client *client, const char *line)
{
    struct registry *self = client->userdata;

    if (fnmatch("www-authenticate:*", line, FNM_CASEFOLD) == 0)
        self->challenge = text_copy(line);
}

static long send_once(struct registry *self, const char *url, const char *authorization)
{
    const char *name = self->image->registry;
    bool is_secure = fnmatch("https://*", url, 0) == 0;

    if (!is_secure && !(is_loopback(name) && fnmatch("http://*", url, 0) == 0 &&
                        is_loopback(url + strlen("http://"))))
        fail(EX_DATAERR, "the registry %s refers to a server without HTTPS", name);
    const struct http_request request = {
        .url = url,
        .headers = (const char *const[]){ ACCEPT, authorization, NULL },
        .timeout_ms = TIMEOUT_MS,
        .reply_limit_bytes = REPLY_BYTES,
        .uses_environment_proxy = is_secure,
        .ca_file = getenv("SSL_CERT_FILE"),
        .on_header = on_header,
        .userdata = self,
    };
    CURLcode result = http_client_send(self->client, &request);
    long status = http_client_status(self->client);
    if (result == CURLE_PEER_FAILED_VERIFICATION)
        fail(EX_DATAERR, "the certificate of %s is not trusted; set SSL_CERT_FILE to its CA", name);
    if (result != CURLE_OK)
        fail(EX_TEMPFAIL, "cannot reach the registry %s: %s; an offline host needs an image file",
             name, curl_easy_strerror(result));
    if (status == 408 || status == 429 || status >= 500)
        fail(EX_TEMPFAIL, "the registry %s is unavailable (HTTP %ld)", name, status);
    return status;
}

/* Credentials do not follow a redirect to another server. */
static long send_request(struct registry *self, const char *url)
{
    for (int redirects = 0;; redirects++) {
        bool is_own = strncmp(url, self->origin, strlen(self->origin)) == 0;
        long status = send_once(self, url, is_own ? self->authorization : NULL);
        char *next = NULL;
        if (!is_own)
            self->challenge = NULL;
        curl_easy_getinfo(self->client->easy, CURLINFO_REDIRECT_URL, &next);
        if (!next || redirects == REDIRECTS_MAX)
            return status;
        url = text_copy(next);
    }
}

static char *challenge_value(const char *challenge, const char *prefix)
{
    const char *found = strcasestr(challenge, prefix), *value = found ? found + strlen(prefix) : "";

    return text_copy_length(value, strcspn(value, "\""));
}

static void authenticate(struct registry *self)
{
    self->authorization = self->login;
    if (!strcasestr(self->challenge, "bearer "))
        return;
    const char *realm = challenge_value(self->challenge, "realm=\"");
    char *url = text_format(
        "%s%sservice=%s&scope=repository:%s:pull", realm, strchr(realm, '?') ? "&" : "?",
        http_escape(challenge_value(self->challenge, "service=\""), ""), self->image->repository);
    send_once(self, url, self->login);
    const json_t *reply = json_loads(buffer_text(&self->client->reply), 0, NULL);
    self->authorization =
        text_format("Authorization: Bearer %s",
                    member(reply, *member(reply, "token") ? "token" : "access_token"));
}

static char *digest_text(const char *text)
{
    char hex[DIGEST_HEX_SIZE];
    struct digest digest;

    digest_sha256(text, strlen(text), &digest);
    digest_hex(&digest, hex);
    return text_format("sha256:%s", hex);
}

/* `kind` is "manifests" or "blobs", and `key` a tag or a digest. */
static char *fetch(struct registry *self, const char *kind, const char *key)
{
    const struct image *image = self->image;
    char *url = text_format("%sv2/%s/%s/%s", self->origin, image->repository, kind, key);
    long status = send_request(self, url);

    if (status == 401 && self->challenge) {
        authenticate(self);
        status = send_request(self, url);
    }
    if (status == 401 || status == 403)
        fail(EX_NOPERM,
             "the registry refused %s for %s; check the name, and run 'apptainer registry "
             "login --authfile ~/" IMAGE_CREDENTIALS " -u USER docker://%s'%s",
             self->login ? "your login" : "anonymous access", image->name, image->registry,
             self->has_credential_helper ? " (credsStore and credHelpers are not supported)" : "");
    if (status != 200)
        fail(EX_DATAERR, "the registry has no image %s (HTTP %ld); check its name, tag and digest",
             image->name, status);
    char *text = buffer_text(&self->client->reply);
    if (!json_loads(text, 0, NULL) || (strchr(key, ':') && strcmp(key, digest_text(text)) != 0))
        fail(EX_TEMPFAIL, "the registry %s sent a damaged reply", image->registry);
    return text;
}

static char *fetch_config(struct registry *self, const json_t *manifest)
{
    const json_t *variants = json_object_get(manifest, "manifests");
    struct utsname system;

    uname(&system);
    const char *own = keyword_equal(system.machine, "x86_64") ? "amd64" : system.machine;
    own = keyword_equal(own, "aarch64") ? "arm64" : own;
    for (size_t i = json_array_size(variants); i-- > 0;) {
        const json_t *each = json_array_get(variants, i),
                     *platform = json_object_get(each, "platform");
        if (strcmp(member(platform, "architecture"), own) == 0 &&
            strcmp(member(platform, "os"), "linux") == 0)
            manifest = json_loads(fetch(self, "manifests", member(each, "digest")), 0, NULL);
    }
    const char *digest = member(json_object_get(manifest, "config"), "digest");
    char *config = *digest ? fetch(self, "blobs", digest) : NULL;
    if (!config || strcmp(member(json_loads(config, 0, NULL), "architecture"), own) != 0)
        fail(EX_DATAERR, "the image %s is for another architecture; build it for linux/%s",
             self->image->name, own);
    return config;
}

static bool is_same(const char *registry, const void *wanted)
{
    return strcmp(registry, wanted) == 0;
}

static char *read_login(struct registry *self, const Wafer__ImageHost *host)
{
    const char *directory = getenv("DOCKER_CONFIG"), *home = host ? host->home : getenv("HOME");
    char *config = directory ? text_of_file("%s/config.json", directory)
                             : text_of_file("%s/" IMAGE_CREDENTIALS, home ?: "");
    const char *sent = host && host->credentials ? host->credentials : "";
    char *logins = image_select_logins(sent, is_same, self->image->registry)
                       ?: image_select_logins(config, is_same, self->image->registry);
    json_t *entries = json_object_get(json_loads(logins ?: "", 0, NULL), "auths");
    const char *secret = member(json_object_iter_value(json_object_iter(entries)), "auth");

    self->login = *secret ? text_format("Authorization: Basic %s", secret) : NULL;
    self->has_credential_helper =
        !*secret && (strstr(config, "credsStore") || strstr(config, "credHelpers"));
    return logins ?: text_copy("{}");
}

struct registry_image registry_read(const struct image *image, const Wafer__ImageHost *host,
                                    bool wants_config)
{
    struct registry self = { .image = image, .client = http_client_new() };
    struct registry_image result = { .logins = read_login(&self, host),
                                     .is_plain_http = is_loopback(image->registry) };

    self.origin =
        text_format("%s://%s%s/", result.is_plain_http ? "http" : "https",
                    is_same(image->registry, IMAGE_HUB) ? "registry-1." : "", image->registry);
    const char *manifest = fetch(&self, "manifests", image->digest ?: image->tag);
    result.digest = digest_text(manifest);
    result.config = wants_config ? fetch_config(&self, json_loads(manifest, 0, NULL)) : NULL;
    return result;
}
