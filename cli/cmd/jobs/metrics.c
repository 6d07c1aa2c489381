/* metrics — `wafer metrics`: the loss and throughput of a job over time, or its load. */
#include <inttypes.h>
#include <stdio.h>

#include "base/cleanup.h"
#include "base/decimal.h"
#include "base/memory.h"
#include "cli/client/connection.h"
#include "cli/client/jobs/targets.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/text/table.h"
#include "cli/text/units.h"
#include "cli/view/output.h"

static const char *value_text(const Wafer__Decimal *value, char text[static DECIMAL_TEXT_SIZE])
{
    if (value)
        decimal_format(value->micro, text);
    if (value && value->has_exact)
        snprintf(text, DECIMAL_TEXT_SIZE, "%.9g", value->exact);
    return value ? text : NULL;
}

static void print_plain(const Wafer__Series *series)
{
    char text[DECIMAL_TEXT_SIZE];

    for (size_t i = 0; i < series->n_points; i++) {
        const Wafer__Series__Point *point = series->points[i];
        struct record record = { 0 };
        output_time(&record, point->time);
        output_number(&record, true, point->attempt);
        output_number(&record, true, point->step);
        output_text(&record, value_text(point->loss, text));
        output_text(&record, value_text(point->eval_loss, text));
        output_text(&record, value_text(point->steps_per_s, text));
        output_end(&record);
    }
}

static void print_table(const struct command *command, const Wafer__Series *series)
{
    static const struct column columns[] = {
        { "TIME", 0, 0, false }, { "ATTEMPT", 0, 0, true },    { "STEP", 0, 0, true },
        { "LOSS", 0, 0, false }, { "EVAL_LOSS", 0, 0, false }, { "STEPS/S", 0, 0, false },
    };
    owned(table_free) struct table *table = table_new(columns, ELEMENTS(columns), &command->out);
    char text[DECIMAL_TEXT_SIZE];

    for (size_t i = 0; i < series->n_points; i++) {
        const Wafer__Series__Point *point = series->points[i];
        table_cell(table, STYLE_NONE, units_time(point->time->us, command->utc).text);
        table_format(table, STYLE_NONE, "%" PRIu32, point->attempt);
        table_format(table, STYLE_NONE, "%" PRIu64, point->step);
        table_cell(table, STYLE_NONE, value_text(point->loss, text));
        table_cell(table, STYLE_NONE, value_text(point->eval_loss, text));
        table_cell(table, STYLE_NONE, value_text(point->steps_per_s, text));
    }
    table_print(table, !command_has(command, FLAG_NO_HEADER));
    if (!series->n_points)
        message_note(command,
                     "job %" PRIu64 " has no metrics; a program reports them with lines such as "
                     "'wafer: step=10 loss=2.3'",
                     series->job);
}

static void print_load_plain(const Wafer__LoadSeries *series)
{
    for (size_t i = 0; i < series->n_points; i++) {
        const Wafer__LoadSeries__Point *point = series->points[i];
        struct record record = { 0 };
        output_time(&record, point->time);
        output_number(&record, true, point->attempt);
        output_number(&record, true, point->host);
        output_number(&record, point->has_gpu_percent, point->gpu_percent);
        output_number(&record, point->has_gpu_memory_bytes, point->gpu_memory_bytes);
        output_number(&record, true, point->cpu_percent);
        output_number(&record, true, point->memory_bytes);
        output_end(&record);
    }
}

/* `deleted` is NULL, or says that the series has been deleted. */
static void print_load_table(const struct command *command, const Wafer__LoadSeries *series,
                             const char *deleted)
{
    static const struct column columns[] = {
        { "TIME", 0, 0, false },    { "ATTEMPT", 0, 0, true },    { "HOST", 0, 0, true },
        { "GPU_LOAD", 0, 0, true }, { "GPU_MEMORY", 0, 0, true }, { "CPUS", 0, 0, true },
        { "MEMORY", 0, 0, true },
    };
    owned(table_free) struct table *table = table_new(columns, ELEMENTS(columns), &command->out);

    for (size_t i = 0; i < series->n_points; i++) {
        const Wafer__LoadSeries__Point *point = series->points[i];
        owned(free) char *percent = text_format("%" PRIu32 "%%", point->gpu_percent);
        table_cell(table, STYLE_NONE, units_time(point->time->us, command->utc).text);
        table_format(table, STYLE_NONE, "%" PRIu32, point->attempt);
        table_format(table, STYLE_NONE, "%" PRIu32, point->host);
        table_cell(table, STYLE_NONE, point->has_gpu_percent ? percent : NULL);
        table_cell(table, STYLE_NONE,
                   point->has_gpu_memory_bytes ? units_bytes((int64_t)point->gpu_memory_bytes).text
                                               : NULL);
        table_format(table, STYLE_NONE, "%.2f", point->cpu_percent / 100.0);
        table_cell(table, STYLE_NONE, units_bytes((int64_t)point->memory_bytes).text);
    }
    table_print(table, !command_has(command, FLAG_NO_HEADER));
    if (deleted)
        message_note(command, "%s", deleted);
    else if (!series->n_points)
        message_note(command,
                     "job %" PRIu64 " has no samples of its load; they begin when a program has "
                     "run for 4 s",
                     series->job);
}

int run_metrics(const struct command *command)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SeriesRequest body = WAFER__SERIES_REQUEST__INIT;
    Wafer__Target target;
    int exit = output_check_document(command);

    request.body_case = WAFER__REQUEST__BODY_SERIES;
    request.series = &body;
    body.target = &target;
    body.has_load = body.load = command_has(command, FLAG_LOAD);
    if (!exit)
        exit = target_read(command, command->targets[0], &target);
    if (!exit)
        exit = connection_ask(
            command, &request,
            BODY_BIT(body.load ? WAFER__RESPONSE__BODY_LOAD : WAFER__RESPONSE__BODY_SERIES),
            &response);
    if (exit ||
        output_document(command, body.load ? &response->load->base : &response->series->base))
        return exit;
    if (body.load && command->format == FORMAT_PLAIN)
        print_load_plain(response->load);
    else if (body.load)
        print_load_table(command, response->load, response->warning);
    else if (command->format == FORMAT_PLAIN)
        print_plain(response->series);
    else
        print_table(command, response->series);
    return 0;
}
