#include "cli/view/reports/trace_page.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#include "base/memory.h"
#include "cli/options/message.h"
#include "cli/text/table.h"
#include "cli/text/units.h"
#include "cli/view/output.h"
#include "plan/figure.h"

typedef Wafer__Simulation__Alternative Row;
typedef Wafer__Simulation__Figures Figures;

static double number(const Wafer__Decimal *decimal)
{
    return (double)decimal->micro / 1e6;
}

/* A mean of several seeds may be a fraction. */
static struct unit_text count_text(const Wafer__Decimal *count)
{
    bool is_small_fraction = count->micro % 1000000 && number(count) < 100;

    return is_small_fraction ? units_decimal(count->micro, 2)
                             : units_grouped((uint64_t)llround(number(count)));
}

/* ---- tables ---- */

static void add_time(struct table *table, const Wafer__Decimal *time_s)
{
    table_cell(table, STYLE_NONE, time_s ? units_seconds(llround(number(time_s))).text : NULL);
}

static void add_money(struct table *table, const Wafer__Decimal *cost)
{
    table_cell(table, STYLE_NONE,
               number(cost) < 100 ? units_decimal(cost->micro, 2).text
                                  : units_grouped((uint64_t)llround(number(cost))).text);
}

static void add_loss(struct table *table, const Wafer__Simulation__Loss *loss)
{
    if (loss->jobs->micro)
        table_format(table, STYLE_NONE, "%s (%.1f%%)", count_text(loss->jobs).text,
                     100 * number(loss->hours_share));
    else
        table_cell(table, STYLE_NONE, "0");
}

static void add_figures(struct table *table, const Row *row, const Figures *figures)
{
    bool is_all = figures == row->recorded->all, has_restarts = figures->restarts->micro > 0;

    table_cell(table, STYLE_NONE, row->label);
    table_cell(table, STYLE_NONE, is_all ? NULL : figures->name ?: "(none)");
    table_cell(table, STYLE_NONE, is_all ? NULL : count_text(figures->jobs).text);
    add_time(table, figures->mean_wait_s);
    add_time(table, figures->wait_95_s);
    table_format(table, STYLE_NONE, "%.1f%%",
                 100 * number(is_all ? row->recorded->utilisation : figures->utilisation));
    add_money(table, is_all ? row->all_seeds->result->cost->mean : figures->cost);
    if (is_all)
        add_money(table, row->all_seeds->total_cost->mean);
    else
        table_cell(table, STYLE_NONE, NULL);
    table_cell(table, STYLE_NONE, has_restarts ? count_text(figures->restarts).text : NULL);
    add_time(table, has_restarts ? figures->mean_requeued_s : NULL);
    add_loss(table, figures->refused);
    add_loss(table, figures->timed_out);
    if (figures->unfinished->jobs->micro)
        add_loss(table, figures->unfinished);
    else
        table_cell(table, STYLE_NONE, NULL);
}

enum grouping { ALL_JOBS, BY_PRIORITY, BY_QUEUE, BY_PROJECT, GROUPINGS };

static size_t groups_of(const Row *row, enum grouping grouping, Figures *const **ret)
{
    const Wafer__Simulation__Recorded *recorded = row->recorded;
    Figures *const *const lists[] = { &recorded->all, recorded->priorities, recorded->queues,
                                      recorded->projects };
    const size_t counts[] = { 1, recorded->n_priorities, recorded->n_queues, recorded->n_projects };

    *ret = lists[grouping];
    return counts[grouping];
}

/* A table of groups is left out if it would only repeat that of all jobs. */
static void print_table(const struct command *command, const Wafer__Simulation *simulation,
                        enum grouping grouping)
{
    static const char *const titles[] = { "", "PRIORITY", "QUEUE", "PROJECT" };
    const struct column columns[] = {
        { "ALTERNATIVE", 0, 0, false }, { titles[grouping], 8, 0, false },
        { "JOBS", 0, 2, true },         { "WAIT", 0, 0, true },
        { "95TH", 0, 0, true },         { "UTIL", 0, 0, true },
        { "JOB-COST", 0, 3, true },     { "TOTAL", 0, 0, true },
        { "RESTARTS", 0, 4, true },     { "REQUEUED", 0, 1, true },
        { "REFUSED", 0, 0, true },      { "TIMED-OUT", 0, 0, true },
        { "UNFINISHED", 0, 0, true },
    };
    owned(table_free) struct table *table = table_new(columns, ELEMENTS(columns), &command->out);
    size_t rows = 0;

    for (size_t i = 0; i < simulation->n_items; i++) {
        Figures *const *items;
        size_t count = groups_of(simulation->items[i], grouping, &items);
        for (size_t n = 0; n < count; n++)
            add_figures(table, simulation->items[i], items[n]);
        rows += count;
    }
    if (grouping != ALL_JOBS && rows == simulation->n_items)
        return;
    if (grouping != ALL_JOBS || !command_has(command, FLAG_QUIET))
        output_line(command, "%s", "");
    table_omit_empty(table, 0, ELEMENTS(columns));
    table_print(table, !command_has(command, FLAG_NO_HEADER));
}

/* ---- the page ---- */

static const char *unit_note(const Wafer__Simulation__Trace *trace)
{
    if (!trace->unit)
        return "";
    return strcmp(trace->unit, "gpu") == 0 ? "; a system is one GPU" : "; a system is one node";
}

char *trace_page_describe_change(const Wafer__TraceChange *change)
{
    return text_format("%s %s: %s (%.1f%% of the system-hours); first at line %" PRIu64,
                       change->action, units_grouped(change->rows).text, change->cause,
                       change->hours_ppm / 1e4, change->line);
}

static void print_heading(const struct command *command, const Wafer__Simulation *simulation)
{
    const Wafer__Simulation__Trace *trace = simulation->trace;
    owned(free) char *seeds = simulation->seeds == 1
                                  ? text_copy("")
                                  : text_format(", means of %" PRIu32 " seeds", simulation->seeds);

    output_line(command, "%s: %s job%s in %s, %s system-hours%s, costs in %s%s", trace->file,
                units_grouped(trace->jobs).text, trace->jobs == 1 ? "" : "s",
                figure_seconds((double)trace->span_s).text, count_text(trace->system_hours).text,
                seeds, simulation->currency, unit_note(trace));
    for (size_t i = 0; i < trace->n_omissions; i++)
        output_line(command, "  skipped %s: %s; first at line %" PRIu64,
                    units_grouped(trace->omissions[i]->jobs).text, trace->omissions[i]->cause,
                    trace->omissions[i]->line);
    for (size_t i = 0; i < trace->n_changes; i++) {
        owned(free) char *text = trace_page_describe_change(trace->changes[i]);
        output_line(command, "  %s", text);
    }
    if (trace->recorded_wait_s)
        output_line(command, "  the recorded mean wait is %s",
                    units_seconds((trace->recorded_wait_s->micro + 500000) / 1000000).text);
    if (trace->without_limit)
        output_line(command,
                    "  %s without a time limit: the policy's default applies, or else the run time "
                    "is the estimate",
                    units_grouped(trace->without_limit).text);
    for (size_t i = 0; i < simulation->n_assumptions; i++)
        output_line(command, "%s", simulation->assumptions[i]);
}

static void print_record(const Row *row)
{
    const Figures *all = row->recorded->all;
    const struct {
        const Wafer__Decimal *value;
        unsigned digits;
    } fields[] = {
        { all->mean_wait_s, 1 },
        { all->wait_95_s, 1 },
        { row->recorded->utilisation, 4 },
        { row->all_seeds->result->cost->mean, 2 },
        { row->all_seeds->total_cost->mean, 2 },
        { all->refused->jobs, 2 },
        { all->refused->hours_share, 4 },
        { all->timed_out->jobs, 2 },
        { all->timed_out->hours_share, 4 },
        { all->unfinished->jobs, 2 },
        { all->unfinished->hours_share, 4 },
    };
    struct record record = { 0 };

    output_text(&record, row->label);
    for (size_t i = 0; i < ELEMENTS(fields); i++)
        output_text(&record, fields[i].value
                                 ? units_decimal(fields[i].value->micro, fields[i].digits).text
                                 : NULL);
    output_end(&record);
}

void trace_page_print(const struct command *command, const Wafer__Simulation *simulation)
{
    bool is_quiet = command_has(command, FLAG_QUIET);

    if (command->format == FORMAT_PLAIN) {
        for (size_t i = 0; i < simulation->n_items; i++)
            print_record(simulation->items[i]);
        return;
    }
    if (!is_quiet)
        print_heading(command, simulation);
    print_table(command, simulation, ALL_JOBS);
    for (enum grouping by = BY_PRIORITY; command->format == FORMAT_WIDE && by < GROUPINGS; by++)
        print_table(command, simulation, by);
    if (is_quiet)
        return;
    output_line(command, "%s", "");
    output_line(command, "Percentages in brackets are shares of the recorded system-hours. The "
                         "waits omit jobs that never started.");
    output_line(command, "The table compares alternatives on the same jobs. It does not forecast "
                         "future waits.");
}

void trace_page_print_losses(const struct command *command, const Wafer__Simulation *simulation)
{
    for (size_t i = 0; i < simulation->n_items; i++) {
        const Row *row = simulation->items[i];
        const Figures *all = row->recorded->all;
        if (all->refused->example)
            message_note(command, "%s: first refused: %s", row->label, all->refused->example);
        if (all->unfinished->example)
            message_note(command, "%s: first unfinished: %s", row->label, all->unfinished->example);
    }
}
