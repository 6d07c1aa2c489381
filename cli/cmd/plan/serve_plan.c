/* `wafer plan --serve`, and the flags that describe a load. */
#include <fcntl.h>
#include <inttypes.h>
#include <math.h>
#include <string.h>

#include "base/duration.h"
#include "base/memory.h"
#include "base/number.h"
#include "cli/cmd/plan/offers.h"
#include "cli/cmd/plan/platform_files.h"
#include "cli/cmd/serve/serve.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/spec/spec.h"
#include "cli/text/table.h"
#include "cli/view/output.h"
#include "import/request_trace.h"
#include "io/files.h"
#include "model/message.h"
#include "plan/advice.h"
#include "plan/machine.h"
#include "plan/price.h"
#include "plan/serving.h"

enum { CLIENTS_MAX = 4096 };

static int read_trace(const struct command *command, const char *path, struct load_shape *shape)
{
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    owned(free) struct traced_request *trace = NULL;
    int r = files_read_path(AT_FDCWD, path, REQUEST_TRACE_BYTES, &bytes);
    struct diag diag;
    size_t count;

    if (r < 0)
        return message_fail(command, EXIT_NO_INPUT, "%s: %s", path, strerror(-r));
    if (request_trace_parse((const char *)buffer_data(&bytes), bytes.length, &trace, &count,
                            &diag) < 0)
        return message_fail(command, EXIT_DATA, "%s: %s", path, diag.text);
    if (*diag.text)
        message_note(command, "warning: %s: %s", path, diag.text);
    shape->tokens_in = shape->tokens_out = 0;
    for (size_t i = 0; i < count; i++) {
        shape->tokens_in += trace[i].tokens_in / (double)count;
        shape->tokens_out += trace[i].tokens_out / (double)count;
    }
    return 0;
}

static bool read_tokens(const char *text, double *ret)
{
    uint64_t count = 0;

    if (text)
        number_parse_whole(text, REQUEST_TOKENS_MAX, &count);
    *ret = (double)count;
    return count > 0;
}

int load_shape_read(const struct command *command, struct load_shape *ret)
{
    owned(free) char *tokens = text_copy(command->values[FLAG_TOKENS]),
                     *slo = text_copy(command->values[FLAG_SLO]);
    const char *trace = command->values[FLAG_TRACE];
    char *rest = tokens;

    *ret = (struct load_shape){ 128, 128, 2, 0.1, 0 };
    if (tokens && trace)
        return message_fail(command, EXIT_USAGE, "specify either --tokens or --trace");
    if (tokens && !(read_tokens(strsep(&rest, "/,:"), &ret->tokens_in) &&
                    read_tokens(rest, &ret->tokens_out)))
        return message_fail(command, EXIT_USAGE, "--tokens must be IN/OUT, each from 1 to %d",
                            REQUEST_TOKENS_MAX);
    rest = slo;
    for (char *value; (value = strsep(&rest, ", "));) {
        const char *key = strsep(&value, "=");
        double *limit = !strcasecmp(key, "ttft")   ? &ret->ttft_s
                        : !strcasecmp(key, "tpot") ? &ret->tpot_s
                                                   : NULL;
        int64_t us;
        if (!*key && !value)
            continue;
        if (!limit || !value || duration_parse(value, &us, NULL) < 0)
            return message_fail(command, EXIT_USAGE, "--slo must have the form ttft=2s,tpot=100ms");
        *limit = (double)us / 1e6;
    }
    int exit = command_number(command, FLAG_CLIENTS, CLIENTS_MAX, &ret->clients);
    return exit || !trace ? exit : read_trace(command, trace, ret);
}

/* Only the GPU formulas were compared with published throughput. */
static void mark_assumed(const Wafer__Platform *platform, Wafer__ServePlan__Row *row)
{
    bool is_gpu = platform->target == WAFER__PLATFORM__TARGET__gpu, has_price = true;

    for (size_t i = 0; i < platform->n_assumed; i++)
        has_price &= platform->assumed[i] != WAFER__PLATFORM__RESULT__cost;
    if (!is_gpu || !has_price)
        MESSAGE_APPEND(row, assumed, text_copy("cost"));
    if (!is_gpu) {
        MESSAGE_APPEND(row, assumed, text_copy("latency"));
        MESSAGE_APPEND(row, assumed, text_copy("peak"));
    }
}

static void estimate(const Wafer__Platform *platform, const struct serving_speed *speed,
                     const struct load_shape *shape, Wafer__ServePlan__Row *row)
{
    struct serving_load load =
        serving_load(speed, (double)shape->clients, shape->tokens_in, shape->tokens_out);
    struct machine machine;
    double peak_tokens = 0;

    SET(row, devices, speed->devices);
    SET(row, ttft_ms, 1000 * load.ttft_s);
    SET(row, tpot_ms, 1000 * load.tpot_s);
    SET(row, tokens_per_s, load.tokens_per_s);
    SET(row, tokens_per_s_min, load.tokens_per_s / speed->slow);
    SET(row, tokens_per_s_max, load.tokens_per_s * speed->fast);
    for (int clients = 1; clients <= CLIENTS_MAX; clients++) {
        load = serving_load(speed, clients, shape->tokens_in, shape->tokens_out);
        if (load.ttft_s <= shape->ttft_s && load.tpot_s <= shape->tpot_s)
            peak_tokens = load.tokens_per_s;
    }
    SET(row, peak_rate, peak_tokens / shape->tokens_out);
    machine_read(platform, &machine);
    if (peak_tokens > 0)
        SET(row, cost_per_million_tokens,
            (double)platform->price_per_hour->micro * speed->devices / machine.devices / 3600 /
                peak_tokens);
    row->currency = text_copy(platform->price_per_hour->currency);
    mark_assumed(platform, row);
}

/* Decimals only as far as the second significant digit. */
static void range_cell(struct table *table, double low, double high, char mark)
{
    int decimals = low > 0 ? (int)fmin(fmax(1 - floor(log10(low)), 0), 4) : 0;

    table_format(table, STYLE_NONE, "%.*f-%.*f%c", decimals, low, decimals, high, mark);
}

static void print_heading(const struct command *command, const Wafer__ServePlan *plan)
{
    output_line(command,
                "One replica; %.0f tokens in and %.0f out; latency with %" PRIu32 " client%s%s",
                plan->tokens_in, plan->tokens_out, plan->clients, plan->clients == 1 ? "" : "s",
                plan->fp8 ? "; FP8 except on wafers" : "");
    for (size_t i = 0; i < plan->n_warnings; i++)
        output_line(command, "warning: %s", plan->warnings[i]);
    for (size_t i = 0; i < plan->n_rows; i++)
        if (plan->rows[i]->problem)
            output_line(command, "%s: %s", plan->rows[i]->platform, plan->rows[i]->problem);
}

static void print_plan(const struct command *command, const Wafer__ServePlan *plan,
                       const struct load_shape *shape)
{
    static const struct column columns[] = {
        { "PLATFORM", 0, 0, false },      { "DEVICES", 0, 0, true }, { "TTFT MS", 0, 0, true },
        { "TPOT MS", 0, 0, true },        { "TOK/S", 0, 0, true },   { "PEAK REQ/S", 0, 0, true },
        { "COST/1M TOKENS", 0, 0, true },
    };
    owned(table_free) struct table *table = table_new(columns, ELEMENTS(columns), &command->out);

    for (size_t i = 0; i < plan->n_rows; i++) {
        const Wafer__ServePlan__Row *row = plan->rows[i];
        char mark = row->n_assumed > 1 ? '*' : ' ';
        if (row->problem)
            continue;
        table_cell(table, STYLE_NONE, row->platform);
        table_format(table, STYLE_NONE, "%" PRIu32, row->devices);
        double slow = row->tokens_per_s / row->tokens_per_s_min;
        double fast = row->tokens_per_s_max / row->tokens_per_s;
        range_cell(table, row->ttft_ms / fast, row->ttft_ms * slow, mark);
        range_cell(table, row->tpot_ms / fast, row->tpot_ms * slow, mark);
        range_cell(table, row->tokens_per_s_min, row->tokens_per_s_max, mark);
        if (row->peak_rate == 0)
            table_cell(table, STYLE_NONE, "misses --slo");
        else
            range_cell(table, row->peak_rate / slow, row->peak_rate * fast, mark);
        if (row->has_cost_per_million_tokens)
            range_cell(table, row->cost_per_million_tokens / fast,
                       row->cost_per_million_tokens * slow, row->n_assumed ? '*' : ' ');
        else
            table_cell(table, STYLE_NONE, NULL);
    }
    table_print(table, !command_has(command, FLAG_NO_HEADER));
    output_line(command, "The peak is a steady load within a TTFT of %g ms and a TPOT of %g ms.",
                1000 * shape->ttft_s, 1000 * shape->tpot_s);
    output_line(command, "The cost is for output tokens at that peak, in the currency below.");
    output_line(command, "Ranges are the uncertainty of the estimate. * marks an assumed figure.");
}

static void print_sources(const struct command *command, const struct platform_files *platforms,
                          const struct offer *offers)
{
    bool has_wafer = false;

    for (size_t i = 0; i < platforms->n_items; i++) {
        const Wafer__Platform *platform = platforms->items[i];
        const char *basis = price_basis_text(offers[i].basis);
        has_wafer |= platform->target == WAFER__PLATFORM__TARGET__wafer;
        if (offers[i].basis == PRICE_BASIS(unknown))
            output_line(command, "%s: %s", platform->name, basis);
        else
            output_line(command, "%s: %.2f %s per system-hour (%s)", platform->name,
                        (double)platform->price_per_hour->micro / 1e6,
                        platform->price_per_hour->currency, basis);
    }
    if (has_wafer)
        output_line(
            command,
            "A wafer's latency is fitted to the vendor's own figures. Its peak is unchecked.");
}

static int plan_model(const struct command *command, const Wafer__JobSpec *spec,
                      const struct import_notes *notes)
{
    const Wafer__ModelSpec *model = spec->workload->model;
    owned(platform_files_done) struct platform_files platforms = { .n_items = 0 };
    struct load_shape shape;
    uint64_t devices = 0;
    int exit = load_shape_read(command, &shape);

    if (!exit)
        exit = command_number(command, FLAG_DEVICES, UINT16_MAX, &devices);
    if (!exit)
        exit = platform_files_read(command, &platforms);
    owned(free) struct offer *offers = memory_new((platforms.n_items + 1) * sizeof(*offers));
    if (!exit)
        exit = offers_read(command, spec, &platforms, offers);
    if (exit)
        return exit;
    Wafer__ServePlan *plan = message_create(&wafer__serve_plan__descriptor);
    shape.clients += !shape.clients;
    plan->schema = text_copy("wafer.serve.plan/v1");
    plan->tokens_in = shape.tokens_in;
    plan->tokens_out = shape.tokens_out;
    plan->clients = (uint32_t)shape.clients;
    SET(plan, fp8, command_has(command, FLAG_FP8) || notes->has_fp8_weights);
    for (size_t i = 0; i < notes->n_skipped; i++)
        MESSAGE_APPEND(plan, warnings, text_copy(notes->skipped[i]));
    exit = EXIT_WOULD_FAIL;
    for (size_t i = 0; i < platforms.n_items; i++) {
        Wafer__ServePlan__Row *row = message_create(&wafer__serve_plan__row__descriptor);
        struct serving_speed speed;
        const char *problem = serving_speed(platforms.items[i], model, (uint32_t)devices, plan->fp8,
                                            shape.tokens_in + shape.tokens_out, &speed);
        owned(free) char *porting = advice_porting(platforms.items[i], model);
        if (porting && !problem)
            MESSAGE_APPEND(plan, warnings,
                           text_format("%s: %s", platforms.items[i]->name, porting));
        row->platform = text_copy(platforms.items[i]->name);
        row->problem = text_copy(problem);
        if (!problem)
            estimate(platforms.items[i], &speed, &shape, row);
        row->has_cost_per_million_tokens &= offers[i].basis != PRICE_BASIS(unknown);
        exit = problem ? exit : 0;
        MESSAGE_APPEND(plan, rows, row);
    }
    if (!output_document(command, &plan->base)) {
        print_heading(command, plan);
        if (!exit) {
            print_plan(command, plan, &shape);
            print_sources(command, &platforms, offers);
        }
    }
    wafer__serve_plan__free_unpacked(plan, NULL);
    return exit;
}

int run_serve_plan(const struct command *command)
{
    owned(import_notes_done) struct import_notes notes = { .is_for_inference = true };
    Wafer__JobSpec *spec = NULL;

    if (!command_has(command, FLAG_SERVE))
        return message_fail(command, EXIT_USAGE, "the flags that describe inference need --serve");
    if (command_has(command, FLAG_SWEEP) || command_has(command, FLAG_PLOT) ||
        command_has(command, FLAG_SYSTEMS) || command_has(command, FLAG_MEASURED))
        return message_fail(
            command, EXIT_USAGE,
            "--serve takes --devices, but not --systems, --sweep, --measured or --plot");
    int exit = spec_translate(command, &spec, &notes);
    if (exit)
        return exit;
    exit = spec->workload ? plan_model(command, spec, &notes)
                          : message_fail(command, EXIT_DATA, "the file describes no model");
    wafer__job_spec__free_unpacked(spec, NULL);
    return exit;
}
