/* The transport that calls slurmrestd, and the choice of its API version. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "async/transfers.h"
#include "base/list.h"
#include "base/memory.h"
#include "io/credential.h"
#include "io/http_client.h"
#include "slurm/batch.h"

enum { REPLY_BYTES = 256 << 20, TIMEOUT_MS = 30000 };

struct slurm_rest {
    struct slurm_transport transport;
    struct transfers *transfers;
    struct list calls;
    int version; /* agreed, or being tried */
    bool is_probing;
};

struct slurm_reply {
    long status;        /* of HTTP; 0: none */
    const json_t *body; /* NULL: `fault` says why */
    struct diag fault;
    bool was_sent; /* false: Slurm has certainly not acted on the request */
};

struct slurm_request {
    const char *method, *path;                               /* below /slurm/VERSION/ */
    const char *user;                                        /* NULL: the user of the token */
    json_t *body;                                            /* taken; may be NULL */
    void (*done)(void *userdata, struct slurm_reply *reply); /* may be called at once */
    void *userdata;
};

struct call {
    struct list link;
    struct slurm_request request;
    struct http_client *client;
};

static void call_free(struct call *call)
{
    list_remove(&call->link);
    http_client_free(call->client);
    free(call);
}

static void on_done(void *userdata, CURL *easy, CURLcode result)
{
    const struct slurm_rest *rest = userdata;
    struct slurm_reply reply = { .was_sent = result != CURLE_COULDNT_CONNECT &&
                                             result != CURLE_COULDNT_RESOLVE_HOST };
    json_auto_t *body = NULL;
    struct call *call = http_client_of(easy)->userdata;
    const struct buffer *text = &call->client->reply;

    reply.status = http_client_status(call->client);
    if (text->length > 0)
        body = json_loadb((const char *)buffer_data(text), text->length, 0, NULL);
    if (result != CURLE_OK)
        diag_fail(&reply.fault, -EIO, "no reply from slurmrestd at %s: %s",
                  rest->transport.config->url, curl_easy_strerror(result));
    else if (reply.status == 401 || reply.status == 511)
        diag_fail(&reply.fault, -EACCES, "slurmrestd rejects the token (HTTP %ld)", reply.status);
    else if (!json_is_object(body) || (reply.status != 200 && !slurm_decode_error(body, NULL)))
        diag_fail(&reply.fault, -EBADMSG, "cannot decode the reply of slurmrestd (HTTP %ld)",
                  reply.status);
    else
        reply.body = body;
    call->request.done(call->request.userdata, &reply);
    call_free(call);
}

static char *header_of(const char *name, const char *value)
{
    return text_format("%s: %.*s", name, (int)strcspn(value, "\r\n"), value);
}

/* Read for each request, so a renewed token applies at once. Accepts `scontrol token` output.
 * NULL: the token cannot be read. */
static char *token_header(const char *name, struct diag *diag)
{
    static const char prefix[] = "SLURM_JWT=";
    char token[CREDENTIAL_SIZE];

    if (credential_read("Slurm", name, token, diag) < 0)
        return NULL;
    size_t skipped = strncmp(token, prefix, strlen(prefix)) == 0 ? strlen(prefix) : 0;
    char *header = header_of("X-SLURM-USER-TOKEN", token + skipped);
    explicit_bzero(token, sizeof(token));
    return header;
}

static void send_request(struct slurm_rest *rest, const struct slurm_request *request)
{
    const Wafer__SlurmPool *config = rest->transport.config;
    owned(free) char *url = text_format("%s%sslurm/v0.0.%d/%s", config->url,
                                        config->url[strlen(config->url) - 1] == '/' ? "" : "/",
                                        rest->version, request->path);
    owned(free) char *body = request->body ? json_dumps(request->body, JSON_COMPACT) : NULL;
    struct slurm_reply failure = { .status = 0 };
    const char *token_user = config->user ? config->user : "slurm";
    owned(free) char *user =
        header_of("X-SLURM-USER-NAME", request->user ? request->user : token_user);
    owned(free) char *token = token_header(config->token, &failure.fault);
    struct call *call = NEW(struct call);
    const struct http_request http = {
        .url = url,
        .method = request->method,
        .headers = (const char *[]){ user, HTTP_JSON, "Accept: application/json", token, NULL },
        .body = body,
        .timeout_ms = TIMEOUT_MS,
        .reply_limit_bytes = REPLY_BYTES,
        .forbids_reuse = true, /* a repeated request could submit a job twice */
        .ca_file = config->ca_file,
        .userdata = call,
    };

    json_decref(request->body);
    *call = (struct call){ .request = *request, .client = http_client_new() };
    list_push_tail(&rest->calls, &call->link);
    http_client_prepare(call->client, &http);
    if (!token || transfers_add(rest->transfers, call->client->easy, &failure.fault) < 0) {
        call_free(call);
        request->done(request->userdata, &failure);
    }
}

static void on_probe(void *userdata, struct slurm_reply *reply)
{
    struct slurm_rest *rest = userdata;

    rest->is_probing = rest->transport.is_healthy = false;
    if (reply->status == 404 && rest->version > SLURM_API_OLDEST) {
        rest->version--;
        rest->transport.ops->probe(&rest->transport);
    } else if (reply->status == 404) {
        rest->version = SLURM_API_NEWEST;
        diag_fail(&rest->transport.fault, -EPROTO, "%s offers no Slurm API from v0.0.%d to v0.0.%d",
                  rest->transport.config->url, SLURM_API_OLDEST, SLURM_API_NEWEST);
    } else if (!reply->body) {
        rest->transport.fault = reply->fault;
    } else if (slurm_decode_error(reply->body, &rest->transport.fault)) {
        diag_prefix(&rest->transport.fault, -EIO, "slurmctld is down or rejects the token");
    } else {
        rest->transport.is_healthy = true;
        rest->transport.max_minutes =
            slurm_decode_max_minutes(reply->body, rest->transport.config->partition);
        rest->transport.fault.text[0] = '\0';
    }
}

static struct slurm_rest *rest_of(struct slurm_transport *transport)
{
    return CONTAINER_OF(transport, struct slurm_rest, transport);
}

static void probe(struct slurm_transport *transport)
{
    struct slurm_rest *rest = rest_of(transport);

    if (rest->is_probing)
        return;
    rest->is_probing = true;
    /* From this version on, hidden partitions are listed only on request. */
    const char *path = rest->version >= 40 ? "partitions?flags=ALL" : "partitions";
    send_request(rest, &(struct slurm_request){ "GET", path, .done = on_probe, .userdata = rest });
}

static void on_submitted(void *userdata, struct slurm_reply *reply)
{
    int error = slurm_decode_error(reply->body, &reply->fault);
    bool is_refused = slurm_error_is_refusal(error) || (error && reply->status == 400);

    slurm_batch_on_submitted(userdata, json_integer_value(json_object_get(reply->body, "job_id")),
                             is_refused        ? SUBMISSION_REFUSED
                             : reply->was_sent ? SUBMISSION_UNCLEAR
                                               : SUBMISSION_NOT_SENT,
                             &reply->fault);
}

static void submit(struct slurm_transport *transport, struct slurm_batch *batch)
{
    struct slurm_rest *rest = rest_of(transport);
    json_t *body = slurm_encode_submission(rest->version, transport->config, &batch->submission);

    send_request(rest, &(struct slurm_request){ "POST", "job/submit", batch->submission.user, body,
                                                on_submitted, batch });
}

static void on_status(void *userdata, struct slurm_reply *reply)
{
    struct slurm_batch *batch = userdata;
    struct slurm_status status = batch->status;
    bool is_known =
        reply->body && slurm_decode_status(reply->body, batch->submission.name,
                                           batch->submission.uid, &status, &reply->fault) == 0;

    slurm_batch_on_status(batch, is_known ? &status : NULL, &reply->fault);
}

static void poll_job(struct slurm_transport *transport, struct slurm_batch *batch)
{
    owned(free) char *path =
        batch->status.id ? text_format("job/%" PRId64, batch->status.id) : text_copy("jobs");

    send_request(rest_of(transport),
                 &(struct slurm_request){ "GET", path, .done = on_status, .userdata = batch });
}

static void on_updated(void *userdata, struct slurm_reply *reply)
{
    slurm_decode_error(reply->body, &reply->fault);
    slurm_batch_on_updated(userdata, &reply->fault);
}

/* As the owner, because a limit that an administrator sets is exempt from the QOS. */
static void update(struct slurm_transport *transport, struct slurm_batch *batch)
{
    struct slurm_rest *rest = rest_of(transport);
    owned(free) char *path = text_format("job/%" PRId64, batch->status.id);
    json_t *body = slurm_encode_update(rest->version, &batch->submission);

    send_request(rest, &(struct slurm_request){ "POST", path, batch->submission.user, body,
                                                on_updated, batch });
}

static void on_cancelled(void *userdata, struct slurm_reply *reply)
{
    slurm_decode_error(reply->body, &reply->fault);
    slurm_batch_on_cancelled(userdata, &reply->fault);
}

static void cancel(struct slurm_transport *transport, struct slurm_batch *batch)
{
    owned(free) char *path = text_format("job/%" PRId64, batch->status.id);

    send_request(rest_of(transport), &(struct slurm_request){ "DELETE", path, .done = on_cancelled,
                                                              .userdata = batch });
}

static void rest_free(struct slurm_transport *transport)
{
    struct slurm_rest *rest = rest_of(transport);

    list_foreach_safe (&rest->calls, link) {
        struct call *call = CONTAINER_OF(link, struct call, link);
        transfers_remove(rest->transfers, call->client->easy);
        call_free(call);
    }
    transfers_free(rest->transfers);
    free(rest);
}

int slurm_rest_new(sd_event *event, const Wafer__SlurmPool *config, struct slurm_transport **ret,
                   struct diag *diag)
{
    static const struct slurm_ops ops = { probe,  submit, poll_job,  update,
                                          cancel, NULL,   rest_free, NULL };
    struct slurm_rest *rest = NEW(struct slurm_rest);

    *rest = (struct slurm_rest){ .transport = { .ops = &ops, .config = config },
                                 .version = SLURM_API_NEWEST };
    list_init(&rest->calls);
    int r = transfers_new(event, on_done, rest, &rest->transfers, diag);
    if (r < 0)
        rest_free(&rest->transport);
    else
        *ret = &rest->transport;
    return r;
}
