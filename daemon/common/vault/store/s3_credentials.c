#include "vault/store/s3_credentials.h"

#include <errno.h>
#include <jansson.h>
#include <pthread.h>
#include <stdbool.h>
#include <string.h>
#include <sys/wait.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/timestamp.h"
#include "io/clock.h"
#include "io/process.h"

#define KEPT_US  (15 * MINUTE_US)
#define PAUSE_US SECOND_US /* between two runs of the program */
enum { OUTPUT_BYTES = 64 << 10, PROCESS_MS = 30000 };

struct profile { /* borrowed texts, or NULL */
    const char *key_id, *secret, *token, *process;
};

/* As in ~/.aws/credentials and ~/.aws/config, or in a file of variables. */
static void parse_profile(char *text, struct profile *ret)
{
    bool has_default = strstr(text, "[default]"), applies = true;

    text += strncmp(text, "\xEF\xBB\xBF", 3) == 0 ? 3 : 0;
    for (char *line; (line = strsep(&text, "\r\n"));) {
        line += strspn(line, " \t");
        line += strncmp(line, "export ", 7) == 0 ? 7 : 0;
        if (*line == '[')
            applies =
                has_default ? strncmp(line, "[default]", 9) == 0 : !ret->key_id && !ret->process;
        const char *name = strsep(&line, " \t=");
        if (!line || !applies)
            continue;
        line += strspn(line, " \t=");
        if (strcasecmp(name, "credential_process") == 0) {
            ret->process = line;
            continue;
        }
        line += strspn(line, "\"'");
        const char *value = strsep(&line, " \t\"'");
        if (strcasecmp(name, "aws_access_key_id") == 0)
            ret->key_id = value;
        else if (strcasecmp(name, "aws_secret_access_key") == 0)
            ret->secret = value;
        else if (strcasecmp(name, "aws_session_token") == 0)
            ret->token = value;
    }
}

static bool copy_text(char *to, size_t size, const char *text)
{
    return (size_t)snprintf(to, size, "%s", text ? text : "") < size;
}

static int take_profile(const struct profile *profile, struct s3_credentials *ret,
                        struct diag *diag)
{
    if (copy_text(ret->key_id, sizeof(ret->key_id), profile->key_id) &&
        copy_text(ret->secret, sizeof(ret->secret), profile->secret) &&
        copy_text(ret->token, sizeof(ret->token), profile->token))
        return 0;
    return diag_fail(diag, -EINVAL, "the S3 credentials are too long");
}

/* ---- credential_process ---- */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct {
    struct s3_credentials credentials;
    int64_t ran_us, renew_us, expires_us; /* on CLOCK_BOOTTIME */
    struct diag failure;                  /* of the last run, or empty */
} cache;

/* Its standard error goes to the controller's log. */
static int run_process(const char *command, struct buffer *ret, struct diag *diag)
{
    const struct process_options process = {
        .arguments = (char *[]){ "/bin/sh", "-c", (char *)command, NULL },
        .input = PROCESS_DEV_NULL,
        .group = PROCESS_OWN_SESSION,
    };
    int status = process_run(&process, PROCESS_MS, OUTPUT_BYTES, ret);

    if (status < 0)
        return diag_fail(diag, status, "cannot run credential_process: %s", strerror(-status));
    if (status == 0)
        return 0;
    return diag_fail(diag, -EIO, "credential_process ended with %s %d; see the controller's log",
                     WIFEXITED(status) ? "exit status" : "signal",
                     WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
}

/* The format is that of "Process credential provider" in the AWS SDKs and Tools Reference Guide. */
static int cache_output(const struct buffer *output, struct diag *diag)
{
    json_auto_t *document = json_loadb((char *)buffer_data(output), output->length, 0, NULL);
    const char *expiration = json_string_value(json_object_get(document, "Expiration"));
    struct profile profile = { .token =
                                   json_string_value(json_object_get(document, "SessionToken")) };
    int64_t life_us = 2 * KEPT_US;
    int version = 0;

    if (json_unpack(document, "{si ss ss}", "Version", &version, "AccessKeyId", &profile.key_id,
                    "SecretAccessKey", &profile.secret) < 0 ||
        version != 1)
        return diag_fail(diag, -EINVAL,
                         "credential_process must print JSON with \"Version\": 1, \"AccessKeyId\" "
                         "and \"SecretAccessKey\"");
    if (expiration && timestamp_parse(expiration, &life_us, diag) < 0)
        return diag_prefix(diag, -EINVAL, "credential_process: Expiration");
    life_us -= expiration ? realtime_us() : 0;
    int r = take_profile(&profile, &cache.credentials, diag);
    /* If they seem to have expired, this host's clock may be wrong: the server decides. */
    cache.renew_us = boottime_us() + (life_us / 2 < KEPT_US ? life_us / 2 : KEPT_US);
    cache.expires_us = r < 0 ? 0 : boottime_us() + life_us;
    return r;
}

static int read_from_process(const char *command, struct s3_credentials *ret, struct diag *diag)
{
    pthread_mutex_lock(&lock);
    if (!cache.ran_us ||
        (boottime_us() >= cache.renew_us && boottime_us() >= cache.ran_us + PAUSE_US)) {
        owned(buffer_done) struct buffer output = BUFFER_EMPTY;
        if (run_process(command, &output, &cache.failure) == 0 &&
            cache_output(&output, &cache.failure) == 0)
            cache.failure.text[0] = '\0';
        explicit_bzero(buffer_data(&output), output.length);
        cache.ran_us = boottime_us();
    }
    bool is_usable = !cache.failure.text[0] || boottime_us() < cache.expires_us;
    int r = is_usable ? 0 : diag_fail(diag, -EAGAIN, "%s", cache.failure.text);
    *ret = cache.credentials;
    pthread_mutex_unlock(&lock);
    return r;
}

void s3_credentials_doubt(void)
{
    pthread_mutex_lock(&lock);
    cache.renew_us = 0;
    pthread_mutex_unlock(&lock);
}

int s3_credentials_read(const Wafer__CheckpointStore *config, struct s3_credentials *ret,
                        struct diag *diag)
{
    struct profile profile = { .process = config->credential_process };
    char text[CREDENTIAL_SIZE] = "";
    int r = config->credentials ? credential_read_all("S3", config->credentials, text, diag) : 0;

    if (!config->credentials && !profile.process)
        profile = (struct profile){ .key_id = getenv("AWS_ACCESS_KEY_ID"),
                                    .secret = getenv("AWS_SECRET_ACCESS_KEY"),
                                    .token = getenv("AWS_SESSION_TOKEN") };
    parse_profile(text, &profile);
    if (r == 0 && profile.key_id && profile.secret)
        r = take_profile(&profile, ret, diag);
    else if (r == 0 && profile.process)
        r = read_from_process(profile.process, ret, diag);
    else if (r == 0)
        r = diag_fail(diag, -ENOENT, "%s does not set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
                      config->credentials ? config->credentials : "the environment");
    explicit_bzero(text, sizeof(text));
    return r;
}
