/* Arguments: CLIENTS INPUT OUTPUT. Both files have the line format of OpenAI's Batch API.
 *
 * The output is the only state: a request is sent unless its id already has a line there.
 *
 * A status such as 500 does not say whether the line or the service is at fault. A probe, which is
 * a request for one token, decides that. A line that fails while probes succeed is set aside: it
 * waits for its next try without occupying a client, and finally gets its error as its result. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sysexits.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "io/durable.h"
#include "load/load.h"
#include "model/message.h"

#define RESULT_START "{\"response\":"
#define CHAT         "/chat/completions"
#define COMPLETIONS  "/completions"
#define EMBEDDINGS   "/embeddings"
enum {
    SERVICE_TRIES = 8, /* over about two minutes */
    LINE_TRIES = 3,
    DEATHS_MAX = 2,
    SET_ASIDE_MAX = 1024,
    LINE_MIB = 64,
    RESULT_MIB = 512, /* a reply of 64 MiB, with escapes */
};

/* A service may offer only one of these paths, so each is probed until one answers. */
enum step { LINE, PROBE_CHAT, PROBE_COMPLETIONS, PROBE_EMBEDDINGS };

static const char *const probe_paths[] = {
    [PROBE_CHAT] = CHAT, [PROBE_COMPLETIONS] = COMPLETIONS, [PROBE_EMBEDDINGS] = EMBEDDINGS
};

struct batch {
    const char *input_path, *output_path;
    FILE *input, *output;
    size_t line_number;
    json_t *done, *seen; /* sets of ids */
    Wafer__ServeBatch *result;
};

struct slot {
    struct call call;  /* first */
    json_t *id, *body; /* NULL: the slot is free */
    const char *path;
    enum step step;
    double due_s;             /* 0: it has been sent */
    unsigned tries, failures; /* those that the service failed, and those that the line failed */
    unsigned deaths;          /* how often the gateway said that servers died with the line */
    bool is_set_aside;
    long status; /* these three: of the last reply to the line */
    json_t *reply;
    char *error;
};

/* The length of the next line with its newline, or 0 at the end. `line` gets at most `limit` bytes
 * of it, and a NUL after them. */
static size_t read_line(FILE *file, const char *path, size_t limit, struct buffer *line)
{
    size_t length = 0;

    buffer_clear(line);
    for (int c = 0; c != '\n' && (c = getc_unlocked(file)) != EOF; length++)
        if (length < limit)
            buffer_append(line, &(char){ (char)c }, 1);
    if (ferror(file))
        fail(EX_IOERR, "cannot read %s: %s", path, strerror(errno));
    *buffer_reserve(line, 1) = '\0';
    return length;
}

/* Only an unfinished last line of our own is ever removed. */
static void open_output(struct batch *batch)
{
    const char *path = batch->output_path;
    int fd = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    size_t number = 1;
    struct stat status;
    off_t complete = 0;

    if (fd < 0 || fstat(fd, &status) < 0 || !(batch->output = fdopen(fd, "a+")))
        fail(EX_CANTCREAT, "cannot open %s: %s", path, strerror(errno));
    if (!S_ISREG(status.st_mode))
        fail(EX_CANTCREAT, "%s is not a regular file", path);
    if (flock(fd, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK)
        fail(EX_TEMPFAIL, "another batch is writing %s", path);
    rewind(batch->output);
    for (size_t n; (n = read_line(batch->output, path, RESULT_MIB << 20, &text)); number++) {
        const char *line = (const char *)buffer_data(&text);
        json_auto_t *result = json_loads(line, JSON_ALLOW_NUL, NULL);
        owned(free) char *id = json_dumps(json_object_get(result, "custom_id"), JSON_ENCODE_ANY);
        bool is_ours =
            *line && n == text.length && strncmp(line, RESULT_START, strnlen(RESULT_START, n)) == 0;
        if (is_ours && line[n - 1] != '\n' && (id || !result) && ftruncate(fd, complete) == 0)
            break;
        if (!is_ours || !id)
            fail(EX_DATAERR, "%s:%zu: not a result of a batch; choose another output file", path,
                 number);
        json_object_set_new(batch->done, id, json_true());
        complete += (off_t)n;
    }
    fseek(batch->output, 0, SEEK_END);
}

/* The fields of the body choose among the three common paths, and `url` names any other. */
static const char *path_of(const json_t *request, const json_t *body)
{
    static const char *const named[] = { "/responses", "/moderations", "/rerank",
                                         "/images/generations" };
    const char *url = json_string_value(json_object_get(request, "url"));

    for (size_t i = 0; url && i < ELEMENTS(named); i++)
        if (strcmp(url + (strncmp(url, "/v1/", 4) == 0 ? 3 : 0), named[i]) == 0)
            return named[i];
    if (json_object_get(body, "messages"))
        return CHAT;
    if (json_object_get(body, "prompt"))
        return COMPLETIONS;
    return json_object_get(body, "input") ? EMBEDDINGS : NULL;
}

/* Fill the slot, unless the line has a result. Returns what is wrong with the line, or NULL. */
static const char *take_request(struct batch *batch, json_t *request, struct slot *slot)
{
    const char *name = json_object_get(request, "custom_id") ? "custom_id" : "id";
    json_t *id = json_object_get(request, name), *body = json_object_get(request, "body");
    owned(free) char *key = json_dumps(id, JSON_ENCODE_ANY);

    body = body ? body : request;
    if (!json_is_string(id) && !json_is_integer(id))
        return "it has no custom_id";
    const char *path = path_of(request, body);
    if (!path)
        return "it has no messages, prompt or input";
    if (json_object_get(batch->seen, key))
        return "an earlier line has the same custom_id";
    json_object_set_new(batch->seen, key, json_true());
    if (json_object_get(batch->done, key)) {
        batch->result->skipped++;
        return NULL;
    }
    *slot = (struct slot){ .id = json_incref(id), .body = json_incref(body), .path = path };
    json_object_del(request, name);
    json_object_del(body, "stream");
    json_object_del(body, "stream_options");
    if (!json_object_get(body, "model"))
        json_object_set_new(body, "model", json_string(api_model));
    return NULL;
}

static void fill(struct batch *batch, struct slot *slot)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    json_error_t error;

    for (size_t n;
         !slot->id && (n = read_line(batch->input, batch->input_path, LINE_MIB << 20, &text));) {
        const char *line = (const char *)buffer_data(&text);
        size_t skip = strncmp(line, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
        bool is_whole = n == text.length;
        batch->line_number++;
        if (skip + strspn(line + skip, " \t\r\n") == n)
            continue;
        snprintf(error.text, sizeof(error.text), "it is longer than %d MiB", LINE_MIB);
        json_auto_t *request =
            is_whole ? json_loadb(line + skip, n - skip, JSON_ALLOW_NUL, &error) : NULL;
        const char *fault = request ? take_request(batch, request, slot) : error.text;
        batch->result->malformed += fault != NULL;
        if (fault)
            fprintf(stderr, "%s:%zu: line skipped: %s\n", batch->input_path, batch->line_number,
                    *fault ? fault : "there is not enough memory for it");
    }
}

static void release(struct slot *slot)
{
    json_decref(slot->id);
    json_decref(slot->body);
    json_decref(slot->reply);
    free(slot->error);
    buffer_done(&slot->call.reply);
    *slot = (struct slot){ .id = NULL };
}

static bool is_refusal(long status)
{
    return status == 400 || status == 413 || status == 422;
}

static void schedule(struct slot *slot, enum step step, unsigned delay_s)
{
    slot->step = step;
    slot->due_s = now_s() + delay_s;
    buffer_clear(&slot->call.reply);
}

static json_t *probe_new(enum step step)
{
    if (step == PROBE_EMBEDDINGS)
        return json_pack("{ssss}", "model", api_model, "input", "Hello");
    if (step == PROBE_COMPLETIONS)
        return json_pack("{sssiss}", "model", api_model, "max_tokens", 1, "prompt", "Hello");
    return json_pack("{sssis[{ssss}]}", "model", api_model, "max_tokens", 1, "messages", "role",
                     "user", "content", "Hello");
}

static void send_request(struct slot *slot)
{
    json_auto_t *probe = slot->step == LINE ? NULL : probe_new(slot->step);

    slot->due_s = 0;
    call_start(&slot->call, probe ? probe_paths[slot->step] : slot->path,
               probe ? probe : slot->body);
}

static void write_result(struct batch *batch, struct slot *slot)
{
    json_auto_t *line = json_pack("{s{sisO?}sOso?}", "response", "status_code", (int)slot->status,
                                  "body", slot->reply, "custom_id", slot->id, "error",
                                  slot->error ? json_pack("{ss}", "message", slot->error) : NULL);

    if (json_dumpf(line, batch->output, JSON_COMPACT) < 0 || fputc('\n', batch->output) < 0 ||
        fflush(batch->output) != 0)
        fail(EX_IOERR, "cannot write %s: %s", batch->output_path, strerror(errno));
    batch->result->rejected += slot->error != NULL;
    batch->result->completed += !slot->error;
    release(slot);
}

/* The line gets no result, so the next run repeats it. */
static void on_service_failure(struct batch *batch, struct slot *slot)
{
    slot->is_set_aside = false;
    if (++slot->tries < SERVICE_TRIES && (slot->status / 100 != 4 || slot->status == 429)) {
        schedule(slot, LINE, 1U << (slot->tries - 1));
        return;
    }
    if (slot->status != 500 && slot->status != 404)
        fail(EX_TEMPFAIL, "%s; run the command again to resume", slot->error);
    if (!batch->result->unanswered++)
        fprintf(stderr, "a request was not answered: %s\n", slot->error);
    release(slot);
}

/* The line may have shared a server with the request that killed it, so it gets a second try. */
static bool has_killed_servers(const struct slot *slot)
{
    const char *code = "";

    json_unpack(slot->reply, "{s{ss}}", "error", "code", &code);
    return slot->status == 502 && strcmp(code, "server_died") == 0;
}

static void on_line_reply(struct batch *batch, struct slot *slot)
{
    const struct call *call = &slot->call;

    json_decref(slot->reply);
    free(slot->error);
    slot->status = call->status;
    slot->reply =
        json_loadb((char *)buffer_data(&call->reply), call->reply.length, JSON_ALLOW_NUL, NULL);
    slot->error = call->status == 200 && slot->reply ? NULL : call_error(call);
    slot->deaths += has_killed_servers(slot);
    if (!slot->error || is_refusal(call->status) || slot->deaths == DEATHS_MAX)
        write_result(batch, slot);
    else if (call->status == 401 || call->status == 429 || call->status == 503)
        on_service_failure(batch, slot);
    else
        schedule(slot, PROBE_CHAT, 0);
}

static void on_probe_reply(struct batch *batch, struct slot *slot)
{
    const struct call *call = &slot->call;
    json_auto_t *reply =
        json_loadb((char *)buffer_data(&call->reply), call->reply.length, JSON_ALLOW_NUL, NULL);
    /* A service may refuse a path that it does not offer, even while it fails. */
    bool is_own_path = strcmp(probe_paths[slot->step], slot->path) == 0;
    bool service_works =
        reply && (call->status == 200 || (is_refusal(call->status) && is_own_path));

    if (!service_works && slot->step < PROBE_EMBEDDINGS) {
        schedule(slot, slot->step + 1, 0);
    } else if (!service_works) {
        on_service_failure(batch, slot);
    } else if (++slot->failures < LINE_TRIES) {
        slot->is_set_aside = true;
        schedule(slot, LINE, slot->failures);
    } else {
        write_result(batch, slot);
    }
}

/* Neither the line nor the service has failed, so this is not a try. Returns the new concurrency.
 */
static size_t on_user_limit(struct slot *slot, size_t clients)
{
    schedule(slot, slot->step, 1);
    if (slot->call.user_limit >= clients)
        return clients;
    fprintf(stderr, "the service has --per-user %zu, so the batch lowers --clients to that\n",
            slot->call.user_limit);
    return slot->call.user_limit;
}

/* Send what is due, then read more lines. Lines that wait for a failed or overloaded service count
 * as clients, so that no further lines are sent to it. False: the batch is finished. */
static bool advance(struct batch *batch, struct slot *slots, size_t count, size_t clients)
{
    double now = now_s();
    size_t active = 0;
    bool is_busy = false;

    for (struct slot *slot = slots; slot < slots + count; slot++) {
        if (slot->due_s > 0 && slot->due_s <= now && open_calls < clients)
            send_request(slot);
        active += slot->id && !slot->is_set_aside;
        is_busy |= slot->id != NULL;
    }
    for (struct slot *slot = slots;
         slot < slots + count && active < clients && open_calls < clients; slot++) {
        if (slot->id)
            continue;
        fill(batch, slot);
        if (!slot->id)
            break;
        send_request(slot);
        active++;
        is_busy = true;
    }
    return is_busy;
}

ProtobufCMessage *batch_run(char **arguments)
{
    size_t clients = strtoul(arguments[0], NULL, 10), count = clients + SET_ASIDE_MAX;
    owned(free) struct slot *slots = memory_new(count * sizeof(*slots));
    owned(fclose) FILE *input = fopen(arguments[1], "re");

    if (!input)
        fail(EX_NOINPUT, "cannot open %s: %s", arguments[1], strerror(errno));
    json_auto_t *done = json_object(), *seen = json_object();
    struct batch batch = { .input_path = arguments[1],
                           .output_path = arguments[2],
                           .input = input,
                           .done = done,
                           .seen = seen,
                           .result = message_create(&wafer__serve_batch__descriptor) };
    batch.result->schema = text_copy("wafer.serve.batch/v1");
    open_output(&batch);
    while (advance(&batch, slots, count, clients)) {
        struct slot *ended = (struct slot *)call_next(1);
        if (ended && ended->call.user_limit)
            clients = on_user_limit(ended, clients);
        else if (ended && ended->step == LINE)
            on_line_reply(&batch, ended);
        else if (ended)
            on_probe_reply(&batch, ended);
        if (progress_is_due())
            fprintf(stderr, "line %zu: %" PRIu64 " completed\n", batch.line_number,
                    batch.result->completed);
    }
    if (fsync(fileno(batch.output)) < 0 || fclose(batch.output) != 0 ||
        durable_sync_name(AT_FDCWD, batch.output_path) < 0)
        fail(EX_IOERR, "cannot write %s: %s", batch.output_path, strerror(errno));
    return &batch.result->base;
}
