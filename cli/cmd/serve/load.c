/* `wafer serve bench` and `batch`. wafer-load sends the requests. */
#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <string.h>
#include <sys/stat.h>

#include "base/duration.h"
#include "base/hint.h"
#include "base/memory.h"
#include "cli/client/helper.h"
#include "cli/cmd/serve/serve.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/pilot/pilot.h"
#include "cli/text/table.h"
#include "cli/view/output.h"
#include "cli/view/reports/bench_plot.h"
#include "model/message.h"
#include "model/pilot/pilot.h"

enum { RATE_MAX = 100000 };

static void result_freep(ProtobufCMessage **result)
{
    protobuf_c_message_free_unpacked(*result, NULL);
}

static bool is_url(const char *target)
{
    return strncmp(target, "http://", 7) == 0 || strncmp(target, "https://", 8) == 0;
}

static void revoke_token(const struct command *command, uint64_t id)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__TokenRevokeRequest body = WAFER__TOKEN_REVOKE_REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_TOKEN_REVOKE;
    request.token_revoke = &body;
    body.id = id;
    connection_ask(command, &request, BODY_BIT(WAFER__RESPONSE__BODY_TOKENS), &response);
}

/* A service is called with a token of its own, which is revoked afterwards, even after a signal. */
static int run_load(const struct command *command, const char *const words[static 3],
                    const ProtobufCMessageDescriptor *type, ProtobufCMessage **ret)
{
    owned(response_free) Wafer__Response *response = NULL;
    const char *url = command->targets[0], *model = command->values[FLAG_API_MODEL];
    struct command expiring = *command;
    int exit = output_check_document(command);

    if (exit)
        return exit;
    expiring.values[FLAG_EXPIRES] = "7d";
    helper_defer_signals();
    if (!is_url(url))
        exit = token_create(&expiring, WAFER__TOKEN__SCOPE__inference, url, true, &response);
    const Wafer__Token *token =
        response && response->body_case == WAFER__RESPONSE__BODY_TOKENS && response->tokens->n_items
            ? response->tokens->items[0]
            : NULL;
    if (token && !exit)
        setenv("OPENAI_API_KEY", token->token, true);
    const char *const arguments[] = { token ? token->url : url,
                                      model ? model : "",
                                      command_has(command, FLAG_QUIET) ? "quiet" : "progress",
                                      command->verb->name,
                                      words[0],
                                      words[1],
                                      words[2],
                                      NULL };
    if (!exit)
        exit = helper_run(command, "wafer-load", arguments, type, ret);
    if (token)
        revoke_token(command, token->id);
    helper_deliver_signals();
    return exit;
}

/* Warn of what makes a round measure something other than the server at the requested load. */
static void warn_of_rounds(const struct command *command, const Wafer__ServeBench *bench)
{
    const Wafer__ServeBench__Round *cut = NULL, *queued = NULL, *hidden = NULL;

    for (size_t i = 0; i < bench->n_rounds; i++) {
        cut = !cut && bench->rounds[i]->short_answers ? bench->rounds[i] : cut;
        queued = !queued && bench->rounds[i]->queued ? bench->rounds[i] : queued;
        hidden = !hidden && bench->rounds[i]->has_tokens_hidden ? bench->rounds[i] : hidden;
    }
    if (hidden && hidden->estimated)
        message_note(
            command,
            "warning: the server billed about %.0f more tokens per answer than its text has, "
            "probably for reasoning; speeds are estimated from the text that arrived",
            hidden->tokens_hidden);
    else if (hidden)
        message_note(command,
                     "warning: the server billed %.0f reasoning tokens per answer that it did not "
                     "send; speeds count only the tokens that arrived",
                     hidden->tokens_hidden);
    if (cut)
        message_note(command,
                     "warning: the answers had %.0f of the %.0f requested tokens, so they do not "
                     "count as meeting the limits; %s",
                     bench_tokens_delivered(cut), cut->tokens_requested,
                     cut->has_tokens_hidden
                         ? "choose a number of tokens that the reasoning does not use up"
                         : "make the server obey ignore_eos, or request fewer tokens");
    if (queued)
        message_note(
            command,
            "warning: all slots were busy, so %" PRIu64 " of %" PRIu64 " requests waited "
            "in the gateway; if the server can batch more, raise --slots of 'wafer serve up'",
            queued->queued, queued->requests);
}

static void print_rounds(const struct command *command, const Wafer__ServeBench *bench)
{
    static const struct column columns[] = {
        { "RATE", 0, 0, true },    { "SENT", 0, 0, true }, { "FAILED", 0, 0, true },
        { "IN SLO", 0, 0, true },  { "OPEN", 0, 0, true }, { "LENGTH", 0, 0, true },
        { "TOK/S", 0, 0, true },   { "TTFT", 0, 0, true }, { "TPOT", 0, 0, true },
        { "LATENCY", 0, 0, true },
    };
    owned(table_free) struct table *table = table_new(columns, ELEMENTS(columns), &command->out);
    const char *error = NULL;

    for (size_t i = 0; i < bench->n_rounds; i++) {
        const Wafer__ServeBench__Round *round = bench->rounds[i];
        table_format(table, STYLE_NONE, round->has_rate ? "%.4g" : "-", round->rate);
        table_format(table, STYLE_NONE, "%" PRIu64, round->requests);
        table_format(table, STYLE_NONE, "%" PRIu64, round->failed);
        table_format(table, STYLE_NONE, "%.1f%%",
                     100 * (double)round->within_limits / (double)round->requests);
        table_format(table, STYLE_NONE, "%.1f", round->concurrency);
        table_format(table, round->short_answers ? STYLE_BAD : STYLE_NONE,
                     round->has_tokens_out ? "%.0f/%.0f" : "-", bench_tokens_delivered(round),
                     round->tokens_requested);
        table_format(table, STYLE_NONE, "%.0f", round->tokens_per_s);
        table_cell(table, STYLE_NONE, percentiles_text(round->ttft_ms).text);
        table_cell(table, STYLE_NONE, percentiles_text(round->tpot_ms).text);
        table_cell(table, STYLE_NONE, percentiles_text(round->latency_ms).text);
        error = error ? error : round->first_error;
    }
    table_print(table, !command_has(command, FLAG_NO_HEADER));
    output_line(command, "Times are p50 / p99 in ms. LENGTH is tokens delivered/requested.%s",
                bench->simulated ? " The replicas are simulated." : "");
    if (error)
        output_line(command, "First failure: %s", error);
    if (bench->has_peak_rate)
        output_line(command, "Peak load: %.4g requests/s", bench->peak_rate);
}

static int plot(const struct command *command, const Wafer__ServeBench *bench,
                const struct load_shape *shape)
{
    owned(free) char *svg = bench_plot_svg(bench, shape->ttft_s * 1000, shape->tpot_s * 1000);
    owned(fclose) FILE *file = fopen(command->values[FLAG_PLOT], "we");
    if (!file || fputs(svg, file) < 0 || fflush(file) != 0)
        return message_fail(command, EXIT_CANNOT_CREATE, "cannot write %s: %s",
                            command->values[FLAG_PLOT], strerror(errno));
    return 0;
}

static bool is_same_file(const char *input, const char *output)
{
    struct stat a, b;

    return input && output && stat(input, &a) == 0 && stat(output, &b) == 0 &&
           a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

static int measure(const struct command *command, struct load_shape *shape, ProtobufCMessage **ret)
{
    const char *trace = command->values[FLAG_TRACE], *rate_text = command->values[FLAG_RATE];
    bool finds_peak = command_has(command, FLAG_PEAK);
    int64_t duration_us = trace ? DURATION_MAX_US : BENCH_DEFAULT_US;
    char *end = NULL;
    double rate = rate_text ? strtod(rate_text, &end) : finds_peak;
    int exit = load_shape_read(command, shape);

    if (!exit)
        exit = command_duration(command, FLAG_DURATION, &duration_us);
    if (exit)
        return exit;
    if (is_same_file(trace, command->values[FLAG_PLOT]))
        return message_fail(command, EXIT_USAGE, "--plot: '%s' is the input file", trace);
    if (end && ((*end && strcmp(end, "/s") != 0) || !(rate > 0 && rate <= RATE_MAX)))
        return message_fail(command, EXIT_USAGE, "--rate must be a number above 0, up to %d",
                            RATE_MAX);
    if ((rate > 0) + (trace != NULL) + (shape->clients > 0) != 1)
        return message_fail(command, EXIT_USAGE,
                            "specify one of --rate, --clients, --trace and --peak");
    owned(free) char *numbers = text_format("%g %" PRIu64 " %g %g %g %g %g", rate, shape->clients,
                                            (double)duration_us / 1e6, shape->tokens_in,
                                            shape->tokens_out, shape->ttft_s, shape->tpot_s);
    owned(free) char *options = text_format("%s %s %s", finds_peak ? "peak" : "",
                                            command_has(command, FLAG_NO_STREAM) ? "" : "stream",
                                            is_url(command->targets[0]) ? "external" : "");
    exit = run_load(command, (const char *[]){ numbers, trace ? trace : "", options },
                    &wafer__serve_bench__descriptor, ret);
    if (!exit && !output_document(command, *ret))
        print_rounds(command, (Wafer__ServeBench *)*ret);
    if (!exit)
        warn_of_rounds(command, (Wafer__ServeBench *)*ret);
    return exit;
}

/* A report gets passed around, so it has neither the password nor the query of a URL. */
static char *source_name(const char *target)
{
    const char *host = is_url(target) ? strstr(target, "//") + 2 : target;
    const char *at = memrchr(host, '@', strcspn(host, "/"));
    const char *rest = at ? at + 1 : host;

    return text_format("%.*s%.*s", (int)(host - target), target, (int)strcspn(rest, "?#"), rest);
}

static void tell_if_uncounted(const struct command *command, const Wafer__Pilot *pilot,
                              const char *source)
{
    for (Wafer__PilotRun__Kind arm = RUN_KIND(candidate); arm <= RUN_KIND(baseline); arm++) {
        const char *own = arm == RUN_KIND(candidate) ? pilot->candidate_serving_source
                                                     : pilot->baseline_serving_source;
        if (own && strcmp(own, source) == 0 && !pilot_benchmark_counts(pilot, arm))
            message_note(command,
                         "warning: this benchmark does not count for the %s, because %s; it may be "
                         "repeated",
                         pilot_kind_name(arm),
                         pilot_benchmark(pilot, arm)->rate_limited
                             ? "it hit the server's credit or rate limit"
                         : pilot_benchmark_is_short(pilot, arm)
                             ? "its answers are too short"
                             : "its pool lacks 'hardware: true' in waferd.yaml");
    }
}

/* Requests may cost money, so ask first whether their result could be stored. */
static int check_storable(struct connection *connection, Wafer__PilotBenchRequest body)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ServeBench__Round empty = WAFER__SERVE_BENCH__ROUND__INIT;

    request.body_case = WAFER__REQUEST__BODY_PILOT_BENCH;
    request.pilot_bench = &body;
    body.round = &empty;
    SET(&body, check_only, true);
    int exit = connection_send(connection, &request);
    return exit ? exit : connection_receive(connection, &response);
}

static int store_round(const struct command *command, Wafer__PilotBenchRequest body,
                       const Wafer__ServeBench *bench)
{
    owned(response_free) Wafer__Response *stored = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ServeBench__Round round = *bench->rounds[0];

    if (round.user_limited)
        return message_fail(
            command, EXIT_WOULD_FAIL,
            "the benchmark hit the service's per-user limit, so the pilot records nothing" HINT
            "raise the limit, and repeat it");
    if (round.failed == round.requests && !round.rate_limited) /* such as with a wrong key */
        return message_fail(command, EXIT_WOULD_FAIL,
                            "no request succeeded, so the pilot records nothing");
    request.body_case = WAFER__REQUEST__BODY_PILOT_BENCH;
    request.pilot_bench = &body;
    body.round = &round;
    body.has_simulated = body.simulated = body.has_arm && bench->simulated;
    int exit = connection_ask(command, &request, PILOTS, &stored);
    if (!exit && stored->pilots->n_items)
        tell_if_uncounted(command, stored->pilots->items[0], body.service);
    return exit;
}

static int measure_for_pilot(const struct command *command, struct load_shape *shape,
                             ProtobufCMessage **ret)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(response_free) Wafer__Response *found = NULL;
    owned(free) char *source = source_name(command->targets[0]);
    Wafer__PilotBenchRequest body = WAFER__PILOT_BENCH_REQUEST__INIT;
    struct command fixed = *command;

    for (enum flag_id flag = FLAG_RATE; flag <= FLAG_NO_STREAM; flag++)
        if (command_has(command, flag))
            return message_fail(command, EXIT_USAGE, "the pilot defines the load; omit --%s",
                                flags[flag].name);
    body.has_arm = command_has(command, FLAG_ARM);
    if (is_url(command->targets[0]) && !body.has_arm)
        return message_fail(command, EXIT_USAGE,
                            "for a URL, specify --arm candidate or --arm baseline");
    fixed.targets = &fixed.values[FLAG_FOR_PILOT];
    int exit = pilot_read_arm(command, &body.arm);
    if (!exit)
        exit = pilot_fetch(&fixed, &connection, &found);
    if (exit)
        return exit;
    const Wafer__Pilot *pilot = found->pilots->items[0];
    const Wafer__PilotServing *limits = pilot->spec->serving;
    if (!limits)
        return message_fail(command, EXIT_DATA,
                            "the pilot has no latency limits" HINT "set serving in its file");
    body.name = pilot->name;
    body.service = source;
    exit = check_storable(connection, body);
    if (exit)
        return exit;
    owned(free) char *rate = text_format("%f", (double)limits->rate->micro / 1e6);
    owned(free) char *slo = text_format("ttft=%fs,tpot=%fs", (double)limits->ttft->us / 1e6,
                                        (double)limits->tpot->us / 1e6);
    owned(free) char *duration =
        limits->duration ? text_format("%fs", (double)limits->duration->us / 1e6) : NULL;
    fixed.targets = command->targets;
    fixed.values[FLAG_RATE] = rate;
    fixed.values[FLAG_SLO] = slo;
    fixed.values[FLAG_DURATION] = duration;
    fixed.values[FLAG_TOKENS] = limits->tokens;
    exit = measure(&fixed, shape, ret);
    if (exit || !*ret)
        return exit;
    return store_round(command, body, (Wafer__ServeBench *)*ret);
}

int run_serve_bench(const struct command *command)
{
    owned(result_free) ProtobufCMessage *result = NULL;
    struct load_shape shape = { .clients = 0 };

    if (command_has(command, FLAG_ARM) && !command_has(command, FLAG_FOR_PILOT))
        return message_fail(command, EXIT_USAGE, "--arm requires --pilot");
    int exit = command_has(command, FLAG_FOR_PILOT) ? measure_for_pilot(command, &shape, &result)
                                                    : measure(command, &shape, &result);
    const Wafer__ServeBench *bench = (Wafer__ServeBench *)result;

    if (!exit && bench && command_has(command, FLAG_PLOT))
        exit = plot(command, bench, &shape);
    if (exit || !bench)
        return exit;
    return (bench->has_peak_rate ? bench->peak_rate <= 0 : bench->rounds[0]->failed > 0)
               ? EXIT_WOULD_FAIL
               : 0;
}

int run_serve_batch(const struct command *command)
{
    owned(result_free) ProtobufCMessage *result = NULL;
    const char *input = command->targets[1], *dot = strrchr(basename(input), '.');
    owned(free) char *output =
        command->target_count > 2
            ? text_copy(command->targets[2])
            : text_format("%.*s.results.jsonl", dot ? (int)(dot - input) : (int)strlen(input),
                          input);
    struct load_shape shape;
    int exit = load_shape_read(command, &shape);
    owned(free) char *clients = text_format("%" PRIu64, shape.clients ? shape.clients : 8);

    if (!exit)
        exit = run_load(command, (const char *[]){ clients, input, output },
                        &wafer__serve_batch__descriptor, &result);
    if (exit)
        return exit;
    const Wafer__ServeBatch *batch = (Wafer__ServeBatch *)result;
    if (!output_document(command, result) && !command_has(command, FLAG_QUIET))
        output_line(command,
                    "%s: %" PRIu64 " completed, %" PRIu64 " already done, %" PRIu64
                    " rejected, %" PRIu64 " unanswered, %" PRIu64 " malformed",
                    output, batch->completed, batch->skipped, batch->rejected, batch->unanswered,
                    batch->malformed);
    return batch->unanswered ? EXIT_BUSY : batch->malformed || batch->rejected ? EXIT_DATA : 0;
}
