#include "baseline/tracker.h"

#include <assert.h>
#include <errno.h>
#include <jansson.h>
#include <math.h>
#include <stdbool.h>
#include <string.h>

#include "base/buffer.h"
#include "base/memory.h"
#include "io/http_client.h"

enum { REPLY_BYTES = 256 << 20, RUNS_PER_PAGE = 100, POINTS_PER_PAGE = 5000, PAGES_MAX = 1000 };

struct tracker {
    struct http_client *client;
    struct http_request request; /* what all requests share */
    char *url;
    const struct import *import;
    struct diag *diag;
};

/* ---- requests ---- */

static const char *variable(const char *name)
{
    const char *value = getenv(name);

    return value && *value ? value : NULL;
}

static int tracker_init(struct tracker *tracker)
{
    static const char *const headers[] = { HTTP_JSON, NULL };
    const char *url = variable("MLFLOW_TRACKING_URI"), *token = variable("MLFLOW_TRACKING_TOKEN");
    const char *user = variable("MLFLOW_TRACKING_USERNAME");
    const char *password = variable("MLFLOW_TRACKING_PASSWORD");
    bool has_password = user && password; /* it wins over a token, as in MLflow's client */

    if (!url || (strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0))
        return diag_fail(tracker->diag, -EINVAL,
                         "set MLFLOW_TRACKING_URI to the server's http:// or https:// address");
    if (token && strpbrk(token, "\r\n"))
        return diag_fail(tracker->diag, -EINVAL, "MLFLOW_TRACKING_TOKEN contains a line break");
    tracker->client = http_client_new();
    tracker->url = text_copy_length(url, strlen(url) - (url[strlen(url) - 1] == '/'));
    tracker->request =
        (struct http_request){ .headers = headers,
                               .timeout_ms = 120000,
                               .connect_timeout_ms = 10000,
                               .reply_limit_bytes = REPLY_BYTES,
                               .uses_environment_proxy = true,
                               .ca_file = variable("MLFLOW_TRACKING_SERVER_CERT_PATH"),
                               .user = has_password ? user : NULL,
                               .secret = has_password ? password : token };
    return 0;
}

static void tracker_donep(struct tracker *tracker)
{
    http_client_free(tracker->client);
    free(tracker->url);
}

static const char *text_of(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));

    return text ? text : "";
}

/* Protobuf's JSON may have strings for 64-bit integers and for NaN. */
static double number_of(const json_t *object, const char *key)
{
    const json_t *value = json_object_get(object, key);

    if (json_is_string(value))
        return strtod(json_string_value(value), NULL);
    return json_is_number(value) ? json_number_value(value) : NAN;
}

/* A POST of `body`, or a GET if that is NULL. The caller releases *ret, also after an error. */
static int call(struct tracker *tracker, const char *path, const json_t *body, json_t **ret)
{
    owned(free) char *url = text_format("%s/api/2.0/mlflow/%s", tracker->url, path);
    owned(free) char *sent = body ? json_dumps(body, JSON_COMPACT) : NULL;
    struct http_request request = tracker->request;

    assert(tracker->client);
    request.url = url;
    request.body = sent;
    CURLcode code = http_client_send(tracker->client, &request);
    if (code != CURLE_OK)
        return diag_fail(tracker->diag, -EHOSTUNREACH, "%s; check MLFLOW_TRACKING_URI",
                         curl_easy_strerror(code));
    const struct buffer *reply = &tracker->client->reply;
    long status = http_client_status(tracker->client);
    *ret = json_loadb((const char *)buffer_data(reply), reply->length, 0, NULL);
    if (status == 401 || status == 403)
        return diag_fail(tracker->diag, -EACCES,
                         "HTTP %ld; set MLFLOW_TRACKING_TOKEN, or "
                         "MLFLOW_TRACKING_USERNAME and MLFLOW_TRACKING_PASSWORD",
                         status);
    if (!json_is_object(*ret))
        return diag_fail(tracker->diag, -EHOSTUNREACH,
                         "HTTP %ld without a JSON reply; check MLFLOW_TRACKING_URI", status);
    if (status != 200)
        return diag_fail(tracker->diag, status < 500 ? -EINVAL : -EHOSTUNREACH, "HTTP %ld: %s",
                         status, text_of(*ret, "message"));
    return 0;
}

/* ---- one run ---- */

/* The time of the first point of `metric` within the target. A single point is only a final value.
 */
static int find_crossing(struct tracker *tracker, const char *run, const char *metric,
                         double *ret_ms)
{
    owned(free) char *id = http_escape(run, "");
    owned(free) char *key = http_escape(metric, "");
    owned(free) char *token = NULL;
    double first_ms = NAN;
    size_t count = 0;

    for (int page = 0; page < PAGES_MAX; page++) {
        owned(free) char *path =
            text_format("metrics/get-history?run_id=%s&metric_key=%s&max_results=%d%s%s", id, key,
                        POINTS_PER_PAGE, token ? "&page_token=" : "", token ? token : "");
        json_auto_t *reply = NULL;
        int r = call(tracker, path, NULL, &reply);
        if (r < 0)
            return r;
        const json_t *points = json_object_get(reply, "metrics");
        for (size_t i = 0; i < json_array_size(points); i++, count++)
            if (fields_meets_target(tracker->import, number_of(json_array_get(points, i), "value")))
                first_ms = fmin(first_ms, number_of(json_array_get(points, i), "timestamp"));
        if (!*text_of(reply, "next_page_token")) {
            *ret_ms = count > 1 ? first_ms : NAN;
            return 0;
        }
        free(token);
        token = http_escape(text_of(reply, "next_page_token"), "");
    }
    return diag_fail(tracker->diag, -EINVAL, "metric %s has too many points", metric);
}

/* The metric, parameter or tag that best fits the field, or NULL. */
static const json_t *find_entry(const struct import *import, const json_t *data,
                                enum baseline_field field)
{
    static const char *const lists[] = { "metrics", "params", "tags" };
    const json_t *found = NULL;
    unsigned best = 0;

    for (size_t n = 0; n < ELEMENTS(lists); n++) {
        const json_t *list = json_object_get(data, lists[n]);
        for (size_t i = 0; i < json_array_size(list); i++) {
            unsigned rank = fields_rank(import, field, text_of(json_array_get(list, i), "key"));
            if (rank > best) {
                best = rank;
                found = json_array_get(list, i);
            }
        }
    }
    return found;
}

/* Waferd creates a run before its job waits in Slurm's queue, so a tag has the real start. */
static double start_of(const json_t *info, const json_t *data)
{
    const json_t *tags = json_object_get(data, "tags");

    for (size_t i = 0; i < json_array_size(tags); i++)
        if (strcmp(text_of(json_array_get(tags, i), "key"), "waferd.started_ms") == 0)
            return fmax(number_of(json_array_get(tags, i), "value"), number_of(info, "start_time"));
    return number_of(info, "start_time");
}

static int read_run(struct tracker *tracker, const json_t *info, const json_t *data,
                    Wafer__BaselineRun *run)
{
    const struct import *import = tracker->import;
    const json_t *quality = find_entry(import, data, FIELD_QUALITY);
    double start_ms = start_of(info, data), crossing_ms = NAN;
    int r = fields_set(import, FIELD_STATUS, text_of(info, "status"), '.', run, tracker->diag);

    run->duration_s = (number_of(info, "end_time") - start_ms) / 1000;
    run->has_duration_s = run->duration_s > 0;
    for (enum baseline_field field = FIELD_DATASET; r == 0 && field < FIELDS; field++) {
        const json_t *entry = find_entry(import, data, field);
        owned(free) char *text = json_is_number(json_object_get(entry, "value"))
                                     ? text_format("%.17g", number_of(entry, "value"))
                                     : text_copy(text_of(entry, "value"));
        if (!entry && !run->failed && import->mapped[field] && *import->mapped[field])
            return diag_fail(tracker->diag, -EINVAL, "--map: no metric or parameter '%s'",
                             import->mapped[field]);
        r = fields_set(import, field, text, '.', run, tracker->diag);
    }
    if (r < 0 || run->failed || run->has_time_to_target_s)
        return r;
    if (!quality)
        return diag_fail(tracker->diag, -EINVAL,
                         "no metric %s; name one with --map quality=METRIC, "
                         "or select other runs with --filter",
                         import->metric);
    r = find_crossing(tracker, text_of(info, "run_id"), text_of(quality, "key"), &crossing_ms);
    run->time_to_target_s = (crossing_ms - start_ms) / 1000;
    run->has_time_to_target_s = run->time_to_target_s > 0;
    return r;
}

static int add_run(struct tracker *tracker, const json_t *found, Wafer__Baseline *baseline)
{
    const json_t *info = json_object_get(found, "info");
    const char *name = text_of(info, *text_of(info, "run_name") ? "run_name" : "run_id");
    const char *status = text_of(info, "status");

    if (fields_is_unfinished(status)) {
        baseline_add_ignored(baseline, "unfinished run", name);
        return 0;
    }
    Wafer__BaselineRun *run = baseline_add_run(baseline, tracker->diag);
    if (!run)
        return -EINVAL;
    fields_set(tracker->import, FIELD_RUN, name, '.', run, NULL);
    int r = read_run(tracker, info, json_object_get(found, "data"), run);
    return r < 0 ? diag_prefix(tracker->diag, r, "run %s", name) : 0;
}

/* ---- the experiment ---- */

static int search(struct tracker *tracker, const char *id, const char *filter,
                  Wafer__Baseline *baseline)
{
    json_auto_t *body =
        json_pack("{s:[s],s:s,s:i,s:[s]}", "experiment_ids", id, "filter", filter, "max_results",
                  RUNS_PER_PAGE, "order_by", "attributes.start_time ASC");

    if (!body)
        return diag_fail(tracker->diag, -EINVAL, "--filter is not valid UTF-8");
    for (int page = 0; page < PAGES_MAX; page++) {
        json_auto_t *reply = NULL;
        int r = call(tracker, "runs/search", body, &reply);
        const json_t *runs = json_object_get(reply, "runs");
        for (size_t i = 0; r == 0 && i < json_array_size(runs); i++)
            r = add_run(tracker, json_array_get(runs, i), baseline);
        if (r < 0 || !*text_of(reply, "next_page_token"))
            return r;
        json_object_set(body, "page_token", json_object_get(reply, "next_page_token"));
    }
    return diag_fail(tracker->diag, -EINVAL, "too many runs; select some with --filter");
}

int tracker_read(const struct import *import, const char *experiment, const char *filter,
                 Wafer__Baseline *baseline, struct diag *diag)
{
    owned(tracker_done) struct tracker tracker = { .import = import, .diag = diag };
    json_auto_t *reply = NULL;
    int r = tracker_init(&tracker);

    if (r < 0)
        return r;
    owned(free) char *name = http_escape(experiment, "");
    owned(free) char *path = text_format("experiments/get-by-name?experiment_name=%s", name);
    r = call(&tracker, path, NULL, &reply);
    if (r < 0)
        return r;
    return search(&tracker, text_of(json_object_get(reply, "experiment"), "experiment_id"), filter,
                  baseline);
}
