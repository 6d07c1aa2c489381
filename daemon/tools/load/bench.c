/* Arguments: "RATE CLIENTS SECONDS IN OUT TTFT TPOT", a trace file or "", and option words.
 *
 * Latency counts from the planned send time, so a slow client cannot hide a queue. */
#include <fcntl.h>
#include <inttypes.h>
#include <math.h>
#include <string.h>
#include <sysexits.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "import/request_trace.h"
#include "io/files.h"
#include "load/load.h"
#include "model/percentiles.h"
#include "model/pilot/pilot.h"

enum { OPEN_MAX = 4096, PEAK_ROUNDS = 24, MODEL_NAME_BYTES = 200 };
enum measure { TTFT, TPOT, LATENCY, MEASURES };
#define PEAK_PRECISION 1.1

/* Some hosted APIs reject a field that others need, and a model without a chat template rejects
 * every chat request. A dialect is a set of these bits. */
enum {
    WITHOUT_IGNORE_EOS = 1,
    WITH_COMPLETION_TOKENS = 2,
    WITHOUT_USAGE = 4,
    WITHOUT_CHAT = 8,
    DIALECTS = 16,
};

struct bench {
    double rate, clients, seconds, tokens_in, tokens_out, ttft_s, tpot_s;
    bool streams, is_external;
    unsigned dialect;
    struct traced_request *trace;
    size_t trace_count;
    struct buffer values[MEASURES]; /* of the current round: doubles, in milliseconds */
    double tokens_unanswered;       /* of the current round: in answers that were all hidden */
};

struct request {
    struct call call; /* first */
    double planned_s, first_s, last_s;
    struct traced_request size;
    json_int_t chunks, tokens, prompt_tokens, reasoning_tokens, total_tokens;
    size_t text_bytes;     /* in all chunks */
    json_int_t error_code; /* from the reply's body; 0: none */
    bool has_finished, has_error, has_reached_limit, has_reasoning_text;
};

/* `content` is a string or a list of parts. Mistral nests further parts under "thinking". */
static size_t content_bytes(struct request *request, const json_t *content)
{
    size_t bytes = json_string_length(content);

    for (size_t i = 0; i < json_array_size(content); i++) {
        const json_t *part = json_array_get(content, i),
                     *thinking = json_object_get(part, "thinking");
        size_t thought = json_string_length(thinking);
        for (size_t j = 0; j < json_array_size(thinking); j++)
            thought += json_string_length(json_object_get(json_array_get(thinking, j), "text"));
        request->has_reasoning_text |= thought > 0;
        bytes += thought + json_string_length(json_object_get(part, "text"));
    }
    return bytes;
}

static void read_reply(struct request *request, const char *text, size_t length)
{
    static const char *const texts[] = { "content", "reasoning_content", "reasoning" };
    json_auto_t *reply = json_loadb(text, length, JSON_ALLOW_NUL, NULL);
    const json_t *choice = json_array_get(json_object_get(reply, "choices"), 0);
    const json_t *error = json_object_get(reply, "error");
    const char *finish = json_string_value(json_object_get(choice, "finish_reason"));
    size_t bytes = request->call.on_data ? json_string_length(json_object_get(choice, "text")) : 0;

    for (size_t i = 0; i < ELEMENTS(texts); i++) {
        size_t part =
            content_bytes(request, json_object_get(json_object_get(choice, "delta"), texts[i]));
        size_t whole =
            content_bytes(request, json_object_get(json_object_get(choice, "message"), texts[i]));
        bytes += part;
        request->has_reasoning_text |= i > 0 && part + whole > 0;
    }
    request->has_reasoning_text |= memmem(text, length, "<think>", 7) != NULL; /* in `content` */
    request->text_bytes += bytes;
    if (bytes)
        request->last_s = now_s();
    if (bytes && !request->chunks++)
        request->first_s = request->last_s;
    request->has_error |= (error && !json_is_null(error)) ||
                          (finish && (!strcmp(finish, "error") || !strcmp(finish, "abort")));
    request->has_finished |= finish != NULL;
    request->has_reached_limit |= finish && !strcmp(finish, "length");
    json_unpack(reply, "{s{sI}}", "error", "code", &request->error_code);
    json_unpack(reply, "{s{sI}}", "usage", "completion_tokens", &request->tokens);
    json_unpack(reply, "{s{sI}}", "usage", "prompt_tokens", &request->prompt_tokens);
    json_unpack(reply, "{s{sI}}", "usage", "total_tokens", &request->total_tokens);
    json_unpack(reply, "{s{s{sI}}}", "usage", "completion_tokens_details", "reasoning_tokens",
                &request->reasoning_tokens);
}

/* A reply that is a JSON document, and not a stream, stays in the buffer. */
static void on_events(struct call *call)
{
    for (;;) {
        const char *line = (char *)buffer_data(&call->reply);
        const char *end = memchr(line, '\n', call->reply.length);
        if (!end || *line == '{')
            return;
        if (strncmp(line, "data:", 5) == 0)
            read_reply((struct request *)call, line + 5, (size_t)(end - line - 5));
        buffer_take(&call->reply, (size_t)(end + 1 - line));
    }
}

/* Each word is one token in common vocabularies. Prompts differ, to defeat prefix caches. They ask
 * for a long answer, because not every server obeys ignore_eos. */
static void send_request(const struct bench *bench, struct traced_request size, double planned_s)
{
    static const char words[] = " the and for not you but all one out new day way man old two sea";
    static const char task[] = ". Write a very long story with these words and never stop";
    enum { TASK_TOKENS = 12, WORDS_LEAST = 4 };
    owned(buffer_done) struct buffer prompt = BUFFER_EMPTY;
    struct request *request = NEW(struct request);
    const char *limit =
        bench->dialect & WITH_COMPLETION_TOKENS ? "max_completion_tokens" : "max_tokens";

    for (unsigned i = 0; i < WORDS_LEAST || i + TASK_TOKENS < size.tokens_in; i++)
        buffer_append(&prompt, words + 4 * (lrand48() % 16), 4);
    buffer_append_text(&prompt, task);
    bool is_chat = !(bench->dialect & WITHOUT_CHAT);
    json_t *text = json_stringn((char *)buffer_data(&prompt), prompt.length);
    json_auto_t *body =
        json_pack("{sssosisb}", "model", api_model, is_chat ? "messages" : "prompt",
                  is_chat ? json_pack("[{ssso}]", "role", "user", "content", text) : text, limit,
                  (int)size.tokens_out, "stream", bench->streams);
    if (bench->streams && !(bench->dialect & WITHOUT_USAGE))
        json_object_set_new(body, "stream_options", json_pack("{sb}", "include_usage", true));
    if (!(bench->dialect & WITHOUT_IGNORE_EOS))
        json_object_set_new(body, "ignore_eos", json_true());
    request->size = size;
    request->planned_s = planned_s;
    request->call.on_data = bench->streams ? on_events : NULL;
    call_start(&request->call, is_chat ? "/chat/completions" : "/completions", body);
}

static void add_value(struct bench *bench, enum measure measure, double seconds)
{
    buffer_append(&bench->values[measure], &(double){ 1000 * seconds }, sizeof(double));
}

/* The output tokens that the server bills. OpenAI counts reasoning in completion_tokens, but some
 * APIs count it only in total_tokens. Without `usage`, a chunk counts as one token, although some
 * APIs send several in one. */
static double billed_tokens(const struct request *request)
{
    double beyond_prompt = (double)request->total_tokens - (double)request->prompt_tokens;
    double stated = fmax((double)request->tokens, request->prompt_tokens ? beyond_prompt : 0);

    if (stated > 0)
        return stated;
    return request->has_reached_limit ? request->size.tokens_out : (double)request->chunks;
}

/* The billed tokens that were spent on reasoning whose text was not sent. Each chunk that arrived
 * has at least one token. */
static double hidden_tokens(const struct request *request, double billed)
{
    double beyond_completion = request->total_tokens ? billed - (double)request->tokens : 0;

    if (request->has_reasoning_text)
        return 0;
    double reasoning = fmax((double)request->reasoning_tokens, beyond_completion);
    return fmax(0, fmin(reasoning, billed - (double)request->chunks));
}

/* Some APIs bill reasoning without saying so, or send only its summary. If the text is less than
 * half as long as `stated` tokens would be, this returns an estimate from the text. */
static double streamed_tokens(const struct request *request, double stated)
{
    enum { TOKEN_BYTES = 4, CHUNKS_LEAST = 3 };
    double chunks = (double)request->chunks, by_length = (double)request->text_bytes / TOKEN_BYTES;

    if (chunks < CHUNKS_LEAST || 2 * fmax(chunks, by_length) >= stated)
        return stated;
    return by_length < 2 * chunks ? chunks : by_length; /* short chunks are single tokens */
}

/* OpenRouter sends status 200 first, and gives the status of a later error in the body. */
static long failure_status(const struct request *request)
{
    bool is_status = request->error_code >= 400 && request->error_code < 600;

    return request->call.status == 200 && is_status ? (long)request->error_code
                                                    : request->call.status;
}

/* The caller frees it. */
static char *failure_text(const struct request *request)
{
    if (request->call.status != 200)
        return call_error(&request->call);
    if (failure_status(request) != 200)
        return text_format("error %ld after status 200", failure_status(request));
    return text_copy(request->has_error ? "an error after status 200" : "the reply ended early");
}

static void count_failure(const struct bench *bench, const struct request *request,
                          Wafer__ServeBench__Round *round)
{
    long status = failure_status(request);
    bool is_account_limit = status == HTTP_RATE_LIMITED || status == HTTP_NO_CREDIT;
    size_t at = 0;

    if (!round->failed++)
        round->first_error = failure_text(request);
    if (request->call.user_limit)
        SET(round, user_limited, round->user_limited + 1);
    if (is_account_limit && bench->is_external && !request->call.is_from_gateway)
        SET(round, rate_limited, round->rate_limited + 1);
    while (at < round->n_failures && round->failures[at]->status != status)
        at++;
    if (at == round->n_failures)
        MESSAGE_APPEND(round, failures, message_create(&wafer__serve_bench__failures__descriptor));
    round->failures[at]->status = (uint32_t)status;
    round->failures[at]->count++;
}

static void count(struct bench *bench, struct request *request, Wafer__ServeBench__Round *round)
{
    const struct call *call = &request->call;
    double latency_s = now_s() - request->planned_s;

    read_reply(request, (char *)buffer_data(&call->reply), call->reply.length);
    round->concurrency += latency_s;
    round->queued += call->queue_ms >= QUEUED_MS;
    if (call->status != 200 || request->has_error || !request->has_finished) {
        count_failure(bench, request, round);
        return;
    }
    double billed = billed_tokens(request), stated = billed - hidden_tokens(request, billed);
    double tokens = streamed_tokens(request, stated), hidden = billed - tokens;
    if (tokens < stated)
        SET(round, estimated, round->estimated + 1);
    double ttft_s = request->first_s - request->planned_s;
    double tpot_s = (request->last_s - request->first_s) / fmax(1, tokens - 1);
    round->tokens_in +=
        request->prompt_tokens ? (double)request->prompt_tokens : request->size.tokens_in;
    round->tokens_out += billed;
    round->tokens_hidden += hidden;
    round->tokens_requested += request->size.tokens_out;
    if (hidden > 0 && tokens == 0)
        bench->tokens_unanswered += hidden;
    else
        round->within_limits += request->chunks
                                    ? ttft_s <= bench->ttft_s && tpot_s <= bench->tpot_s
                                    : latency_s <= bench->ttft_s + bench->tpot_s * tokens;
    add_value(bench, LATENCY, latency_s);
    if (request->chunks)
        add_value(bench, TTFT, ttft_s);
    if (request->chunks && tokens > 1)
        add_value(bench, TPOT, tpot_s);
}

static Wafer__Percentiles *take_values(struct buffer *values)
{
    Wafer__Percentiles *result =
        percentiles_new((void *)buffer_data(values), values->length / sizeof(double));

    buffer_done(values);
    *values = (struct buffer)BUFFER_EMPTY;
    return result;
}

/* Turn the sums of tokens into means. Short answers are less work, so they meet no limit. Hidden
 * reasoning counts as work, unless none of the answer arrived. */
static void average_tokens(const struct bench *bench, Wafer__ServeBench__Round *round)
{
    double answers = (double)(round->requests - round->failed);

    SET(round, short_answers,
        round->tokens_out - bench->tokens_unanswered < FULL_ANSWER_SHARE * round->tokens_requested);
    if (round->short_answers)
        round->within_limits = 0;
    if (answers == 0)
        return;
    SET(round, tokens_in, round->tokens_in / answers);
    SET(round, tokens_out, round->tokens_out / answers);
    if (round->tokens_hidden > 0)
        SET(round, tokens_hidden, round->tokens_hidden / answers);
    SET(round, tokens_requested, round->tokens_requested / answers);
}

static Wafer__ServeBench__Round *run_round(struct bench *bench)
{
    Wafer__ServeBench__Round *round = message_create(&wafer__serve_bench__round__descriptor);
    struct traced_request next = { 0, (unsigned)bench->tokens_in, (unsigned)bench->tokens_out };
    size_t most = bench->clients > 0 ? (size_t)bench->clients : OPEN_MAX;
    unsigned short seed[3] = { 1, 2, 3 }; /* every round has the same pattern of arrivals */
    double start_s = now_s();

    bench->tokens_unanswered = 0;
    for (;;) {
        double at_s = now_s() - start_s;
        if (bench->trace)
            next = round->requests < bench->trace_count
                       ? bench->trace[round->requests]
                       : (struct traced_request){ .at_s = HUGE_VAL };
        else if (bench->clients > 0)
            next.at_s = at_s;
        bool may_send = next.at_s < bench->seconds && open_calls < most;
        if (!may_send && !open_calls)
            break;
        if (may_send && next.at_s <= at_s) {
            send_request(bench, next, start_s + next.at_s);
            round->requests++;
            next.at_s -= bench->rate > 0 ? log(1 - erand48(seed)) / bench->rate : 0;
        }
        owned(free) struct request *ended = (void *)call_next(may_send ? next.at_s - at_s : 1);
        if (ended) {
            count(bench, ended, round);
            buffer_done(&ended->call.reply);
        }
        if (progress_is_due())
            fprintf(stderr, "%.0f s: %" PRIu64 " requests sent, %zu open, %" PRIu64 " failed\n",
                    at_s, round->requests, open_calls, round->failed);
    }
    double elapsed_s = fmax(now_s() - start_s, bench->trace ? 0 : bench->seconds);
    if (bench->rate > 0)
        SET(round, rate, bench->rate);
    round->tokens_per_s = (round->tokens_out - round->tokens_hidden) / elapsed_s;
    round->has_queued = true;
    round->model = utf8_escape(api_model, strnlen(api_model, MODEL_NAME_BYTES));
    average_tokens(bench, round);
    round->concurrency /= elapsed_s;
    round->ttft_ms = take_values(&bench->values[TTFT]);
    round->tpot_ms = take_values(&bench->values[TPOT]);
    round->latency_ms = take_values(&bench->values[LATENCY]);
    return round;
}

/* Double or halve the rate until the peak is between two rounds, and then bisect. */
static void find_peak(struct bench *bench, Wafer__ServeBench *result)
{
    double good = 0, bad = HUGE_VAL;

    while (bad > good * PEAK_PRECISION && bad * bench->seconds > 1 &&
           result->n_rounds < PEAK_ROUNDS) {
        Wafer__ServeBench__Round *round = run_round(bench);
        MESSAGE_APPEND(result, rounds, round);
        if (round->short_answers && good == 0)
            break; /* a lower rate would not make them longer */
        *(round->within_limits * 100 >= round->requests * 99 ? &good : &bad) = bench->rate;
        bench->rate = isinf(bad) ? 2 * good : (good + bad) / 2;
    }
    SET(result, peak_rate, good);
}

/* Find a dialect that the API does not reject, with small requests that are not measured. */
static void choose_dialect(struct bench *bench)
{
    for (bench->dialect = 0; bench->dialect < DIALECTS; bench->dialect++) {
        struct call *call;
        send_request(bench, (struct traced_request){ 0, 1, 16 }, now_s());
        while (!(call = call_next(1)))
            ;
        bool is_rejected = call->status == 400 || call->status == 422;
        buffer_done(&call->reply);
        free(call);
        if (!is_rejected)
            return;
    }
    bench->dialect = WITHOUT_IGNORE_EOS; /* the round reports the error */
}

static void read_trace(struct bench *bench, const char *path)
{
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    int r = files_read_path(AT_FDCWD, path, REQUEST_TRACE_BYTES, &bytes);
    struct diag diag;

    if (r < 0 || request_trace_parse((const char *)buffer_data(&bytes), bytes.length, &bench->trace,
                                     &bench->trace_count, &diag) < 0)
        fail(EX_DATAERR, "%s: %s", path, r < 0 ? strerror(-r) : diag.text);
}

ProtobufCMessage *bench_run(char **arguments)
{
    Wafer__ServeBench *result = message_create(&wafer__serve_bench__descriptor);
    struct bench bench = { .streams = strstr(arguments[2], "stream"),
                           .is_external = strstr(arguments[2], "external") };
    double *numbers[] = { &bench.rate,       &bench.clients, &bench.seconds, &bench.tokens_in,
                          &bench.tokens_out, &bench.ttft_s,  &bench.tpot_s };

    for (size_t i = 0; i < ELEMENTS(numbers); i++)
        *numbers[i] = strtod(arguments[0], &arguments[0]);
    if (*arguments[1])
        read_trace(&bench, arguments[1]);
    srand48(getpid());
    choose_dialect(&bench);
    result->schema = text_copy("wafer.serve.bench/v1");
    result->simulated = api_is_simulated;
    if (strstr(arguments[2], "peak"))
        find_peak(&bench, result);
    else
        MESSAGE_APPEND(result, rounds, run_round(&bench));
    free(bench.trace);
    return &result->base;
}
