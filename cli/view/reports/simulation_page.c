#include "cli/view/reports/simulation_page.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "cli/options/message.h"
#include "cli/text/table.h"
#include "cli/text/units.h"
#include "cli/view/output.h"
#include "cli/view/reports/trace_page.h"
#include "model/job/job.h"
#include "plan/figure.h"

typedef Wafer__Simulation__Alternative Row;
typedef Wafer__Simulation__Spread Spread;

/* How the numbers of a column are written. */
struct unit {
    double size;
    int decimals;
    const char *suffix;
};

struct report {
    const struct command *command;
    const Wafer__Simulation *simulation;
    struct unit time, money, count;
    const char *time_title;
    bool shows_wait;
};

static const struct unit share = { 1, 2, "" }, whole = { 1, 0, "" };

static double number(const Wafer__Decimal *decimal)
{
    return (double)decimal->micro / 1e6;
}

/* A single job has no queue, but may wait for a repair. */
static bool has_long_wait(const Wafer__Simulation__Result *result)
{
    return result->wait_s && number(result->wait_s->mean) > 0.01 * number(result->end_s->mean);
}

static void choose_units(struct report *report)
{
    double end_s = 0, cost = 0;

    report->shows_wait = report->simulation->jobs > 1;
    for (size_t i = 0; i < report->simulation->n_items; i++) {
        const Wafer__Simulation__AllSeeds *all = report->simulation->items[i]->all_seeds;
        end_s = fmax(end_s, number(all->result->end_s->mean));
        cost = fmax(cost, number(all->total_cost->mean));
        report->shows_wait |= has_long_wait(all->result);
    }
    report->count = (struct unit){ 1, report->simulation->seeds > 1 ? 1 : 0, "" };
    bool has_days = end_s >= 3 * 86400 || end_s <= 0;
    report->time_title = has_days ? "DAYS" : "HOURS";
    report->time = (struct unit){ has_days ? 86400 : 3600, end_s < 10 * 3600 ? 2 : 1, "" };
    report->money = cost >= 1e7   ? (struct unit){ 1e6, 1, "M" }
                    : cost >= 1e5 ? (struct unit){ 1e3, 0, "k" }
                                  : (struct unit){ 1, cost < 100 ? 2 : 0, "" };
}

/* A value that is small for its column gets more decimals, so that 300 is 0.30k and not 0k. */
static struct unit_text in_unit(const Wafer__Decimal *value, const struct unit *unit)
{
    double scaled = number(value) / unit->size;
    int decimals = unit->decimals;
    struct unit_text ret;

    while (unit->size > 1 && scaled >= 0.0005 && scaled * pow(10, decimals) < 10 && decimals < 3)
        decimals++;

    snprintf(ret.text, sizeof(ret.text), "%.*f%s", decimals, scaled, unit->suffix);
    return ret;
}

static void add_mean(struct table *table, const Spread *spread, const struct unit *unit,
                     bool is_best)
{
    if (spread)
        table_format(table, is_best ? STYLE_GOOD : STYLE_NONE, "%s%s", is_best ? "*" : "",
                     in_unit(spread->mean, unit).text);
    else
        table_cell(table, STYLE_NONE, NULL);
}

static void add_spread(const struct report *report, struct table *table, const Spread *spread,
                       const struct unit *unit, bool is_best)
{
    add_mean(table, spread, unit, is_best);
    if (spread && report->simulation->seeds > 1)
        table_format(table, STYLE_NONE, "%s-%s", in_unit(spread->p5, unit).text,
                     in_unit(spread->p95, unit).text);
    else
        table_cell(table, STYLE_NONE, NULL);
}

static void add_wait(const struct report *report, struct table *table,
                     const Wafer__Simulation__Result *result)
{
    int64_t wait_s = llround(number(result->wait_s->mean));

    table_cell(table, STYLE_NONE, report->shows_wait ? units_seconds(wait_s).text : NULL);
}

static void add_succeeded(const struct report *report, struct table *table,
                          const Wafer__Simulation__Result *result, uint64_t jobs)
{
    table_cell(table, STYLE_NONE,
               figure_share(result->succeeded_jobs, jobs * report->simulation->seeds).text);
}

static void print_table(const struct report *report, const struct table *table)
{
    if (!command_has(report->command, FLAG_QUIET))
        output_line(report->command, "%s", "");
    table_print(table, !command_has(report->command, FLAG_NO_HEADER));
}

/* ---- alternatives ---- */

static const Spread *end_of(const Row *row)
{
    return row->all_seeds->result->end_s;
}

static const Spread *total_of(const Row *row)
{
    return row->all_seeds->total_cost;
}

/* A job that fails early takes little time and money. A row is therefore not ranked if its share of
 * successful jobs is more than one percentage point below another's. */
static bool is_ranked(const Wafer__Simulation *simulation, const Row *row)
{
    uint64_t job_runs = (uint64_t)simulation->jobs * simulation->seeds;
    uint64_t own = row->all_seeds->result->succeeded_jobs;

    for (size_t i = 0; i < simulation->n_items; i++)
        if (100 * own + job_runs < 100 * simulation->items[i]->all_seeds->result->succeeded_jobs)
            return false;
    return own > 0;
}

/* Rows that print the same number, or differ by less than 0.1%, are equally good. */
static bool is_best(const Wafer__Simulation *simulation, const Row *row,
                    const Spread *(*of)(const Row *row), const struct unit *unit)
{
    bool beats_another = false;

    for (size_t i = 0; is_ranked(simulation, row) && i < simulation->n_items; i++) {
        if (!is_ranked(simulation, simulation->items[i])) {
            beats_another = true;
            continue;
        }
        const Wafer__Decimal *own = of(row)->mean, *other = of(simulation->items[i])->mean;
        if (strcmp(in_unit(own, unit).text, in_unit(other, unit).text) == 0 ||
            fabs(number(own) - number(other)) < 0.001 * number(own))
            continue;
        if (other->micro < own->micro)
            return false;
        beats_another = true;
    }
    return beats_another;
}

static void print_alternatives(const struct report *report)
{
    const Wafer__Simulation *simulation = report->simulation;
    const struct column columns[] = {
        { "ALTERNATIVE", 0, 0, false },
        { "SUCCESS", 0, 0, true },
        { report->time_title, 0, 0, true },
        { "5%-95%", 0, 0, true },
        { "JOB-COST", 0, 3, true },
        { "TOTAL", 0, 0, true },
        { "5%-95%", 0, 1, true },
        { "ETTR", 0, 2, true },
        { "RESTARTS", 0, 4, true },
        { "MOVES", 0, 5, true },
        { "WAIT", 0, 2, true },
    };
    owned(table_free) struct table *table =
        table_new(columns, ELEMENTS(columns), &report->command->out);

    for (size_t i = 0; i < simulation->n_items; i++) {
        const Row *row = simulation->items[i];
        const Wafer__Simulation__Result *result = row->all_seeds->result;
        table_cell(table, STYLE_NONE, row->label);
        add_succeeded(report, table, result, simulation->jobs);
        add_spread(report, table, end_of(row), &report->time,
                   is_best(simulation, row, end_of, &report->time));
        add_mean(table, result->cost, &report->money, false);
        add_spread(report, table, total_of(row), &report->money,
                   is_best(simulation, row, total_of, &report->money));
        add_mean(table, result->ettr, &share, false);
        add_mean(table, result->restarts, &report->count, false);
        add_mean(table, row->n_pools > 1 ? result->moves : NULL, &report->count, false);
        add_wait(report, table, result);
    }
    table_omit_empty(table, 3, ELEMENTS(columns));
    print_table(report, table);
}

/* ---- details ---- */

/* The column is left out if there is only one alternative. */
static void add_label(const struct report *report, struct table *table, const Row *row)
{
    table_cell(table, STYLE_NONE, report->simulation->n_items > 1 ? row->label : NULL);
}

static void print_idle(const struct report *report)
{
    static const struct column columns[] = {
        { "ALTERNATIVE", 0, 0, false }, { "POOL", 0, 0, false },     { "SYSTEMS", 0, 1, true },
        { "IDLE-HOURS", 0, 0, true },   { "IDLE-COST", 0, 0, true }, { "IN-TOTAL", 0, 0, false },
    };
    owned(table_free) struct table *table =
        table_new(columns, ELEMENTS(columns), &report->command->out);

    for (size_t i = 0; i < report->simulation->n_items; i++) {
        const Row *row = report->simulation->items[i];
        for (size_t n = 0; n < row->n_pools; n++) {
            const Wafer__Simulation__Pool *pool = row->all_seeds->pools[n];
            add_label(report, table, row);
            table_cell(table, STYLE_NONE, pool->name);
            table_format(table, STYLE_NONE, "%" PRIu32, pool->systems);
            add_mean(table, pool->idle_hours, &whole, false);
            add_mean(table, pool->idle_cost, &report->money, false);
            table_cell(table, STYLE_NONE, pool->in_total ? "yes" : "no, paid by use");
        }
    }
    table_omit_empty(table, 0, 1);
    print_table(report, table);
}

static void print_jobs(const struct report *report)
{
    const struct column columns[] = {
        { "ALTERNATIVE", 0, 0, false },
        { "JOB", 12, 0, false },
        { "TASKS", 0, 3, true },
        { "SUCCESS", 0, 0, true },
        { report->time_title, 0, 0, true },
        { "5%-95%", 0, 0, true },
        { "COST", 0, 0, true },
        { "5%-95%", 0, 1, true },
        { "ETTR", 0, 0, true },
        { "5%-95%", 0, 4, true },
        { "RESTARTS", 0, 2, true },
        { "5%-95%", 0, 5, true },
        { "WAIT", 0, 1, true },
    };
    owned(table_free) struct table *table =
        table_new(columns, ELEMENTS(columns), &report->command->out);

    for (size_t i = 0; i < report->simulation->n_items; i++) {
        const Row *row = report->simulation->items[i];
        bool has_sum = row->n_jobs > 1 && !row->recorded;
        for (size_t n = 0; n < row->n_jobs + has_sum; n++) {
            const Wafer__Simulation__Job *job = n < row->n_jobs ? row->all_seeds->jobs[n] : NULL;
            const Wafer__Simulation__Result *result = job ? job->result : row->all_seeds->result;
            uint32_t tasks = job ? job->tasks : report->simulation->jobs;
            add_label(report, table, row);
            table_cell(table, STYLE_NONE, job ? job->name : "(all)");
            table_format(table, STYLE_NONE, "%" PRIu32, tasks);
            add_succeeded(report, table, result, tasks);
            add_spread(report, table, result->end_s, &report->time, false);
            add_spread(report, table, result->cost, &report->money, false);
            add_spread(report, table, result->ettr, &share, false);
            add_spread(report, table, result->restarts, &report->count, false);
            add_wait(report, table, result);
        }
    }
    table_omit_empty(table, 0, ELEMENTS(columns));
    print_table(report, table);
}

static void print_attempts(const struct report *report, const Row *row)
{
    static const struct column columns[] = {
        { "ALTERNATIVE", 0, 0, false }, { "JOB", 0, 0, true },       { "NAME", 12, 3, false },
        { "ATTEMPT", 0, 2, true },      { "SYSTEMS", 12, 0, false }, { "START", 0, 0, true },
        { "END", 0, 0, true },          { "STEPS", 0, 1, false },    { "CAUSE", 20, 0, false },
    };
    owned(table_free) struct table *table =
        table_new(columns, ELEMENTS(columns), &report->command->out);

    for (size_t i = 0; i < row->n_attempts; i++) {
        const Wafer__Simulation__Attempt *attempt = row->attempts[i];
        add_label(report, table, row);
        table_format(table, STYLE_NONE, "%" PRIu64, attempt->job);
        table_cell(table, STYLE_NONE, attempt->name);
        table_format(table, STYLE_NONE, "%" PRIu32, attempt->attempt);
        table_cell(table, STYLE_NONE, attempt->systems);
        table_cell(table, STYLE_NONE, units_seconds(attempt->start_s).text);
        table_cell(table, STYLE_NONE, units_seconds(attempt->end_s).text);
        table_format(table, STYLE_NONE, "%" PRIu64 "-%" PRIu64, attempt->first_step,
                     attempt->last_step);
        table_format(table, STYLE_NONE, "%s%s%s",
                     attempt->has_cause ? cause_name(attempt->cause) : "still running",
                     attempt->detail ? ": " : "", attempt->detail ?: "");
    }
    table_omit_empty(table, 0, 1);
    print_table(report, table);
    if (row->attempts_omitted)
        output_line(report->command, "%" PRIu64 " later attempts are not listed",
                    row->attempts_omitted);
}

/* Empty unless the job has run out of retries. */
static char *retry_hint(const Wafer__Simulation__Unfinished *problem)
{
    if (strcmp(problem->reason, cause_name(WAFER__CAUSE__RETRY_LIMIT)) != 0)
        return text_copy("");
    uint64_t more = min_u64(max_u64(UINT64_C(10) * problem->retry_max, 100), UINT32_MAX);
    return text_format("; --set retry.max=%" PRIu64 " allows more retries", more);
}

static void print_unfinished(const struct command *command, const Wafer__Simulation *simulation,
                             const Row *row)
{
    uint64_t job_runs = (uint64_t)simulation->jobs * simulation->seeds;
    uint64_t unfinished = job_runs - row->all_seeds->result->succeeded_jobs;

    if (unfinished && simulation->jobs > 1)
        message_note(command, "%s: %s of %s jobs in %" PRIu32 " seed%s did not succeed", row->label,
                     units_grouped(unfinished).text, units_grouped(job_runs).text,
                     simulation->seeds, simulation->seeds == 1 ? "" : "s");
    for (size_t i = 0; i < row->n_unfinished; i++) {
        const Wafer__Simulation__Unfinished *problem = row->unfinished[i];
        owned(free) char *hint = retry_hint(problem);
        message_note(command,
                     "%s: %" PRIu32 " seed%s left a job %s (%s); in seed %" PRIu64 ", %s%s%s%s",
                     row->label, problem->seeds, problem->seeds == 1 ? "" : "s", problem->state,
                     problem->reason, problem->seed, problem->job, problem->detail ? ": " : "",
                     problem->detail ?: "", hint);
    }
}

/* ---- the whole ---- */

static void print_page(const struct report *report)
{
    const struct command *command = report->command;
    const Wafer__Simulation *simulation = report->simulation;
    owned(free) char *seeds =
        simulation->seeds == 1
            ? text_format("seed %" PRIu64, simulation->first_seed)
            : text_format("means of seeds %" PRIu64 " to %" PRIu64, simulation->first_seed,
                          simulation->first_seed + simulation->seeds - 1);

    output_line(command, "%" PRIu32 " job%s, %s, costs in %s", simulation->jobs,
                simulation->jobs == 1 ? "" : "s", seeds, simulation->currency);
    for (size_t i = 0; i < simulation->n_assumptions; i++)
        output_line(command, "%s", simulation->assumptions[i]);
    print_alternatives(report);
    print_idle(report);
    if (simulation->n_items == 1 || command->format == FORMAT_WIDE)
        print_jobs(report);
    for (size_t i = 0; i < simulation->n_items; i++)
        if (simulation->items[i]->n_attempts)
            print_attempts(report, simulation->items[i]);
    output_line(command, "%s", "");
    if (simulation->n_items > 1)
        output_line(command, "A * marks the lowest mean. To see whether a small lead is chance, "
                             "raise --seeds.");
    output_line(command, "The figures cover all seeds, and the ranges only faults. The shipped "
                         "prices and the wafers' fault rates are assumptions.");
    output_line(command, "Speeds are uncertain by a factor of two or more.");
    output_line(command, "'wafer plan --compare' uses the cost of ownership instead of these "
                         "prices; --price sets both.");
}

static void print_trace(const struct report *report, const struct command *loud)
{
    const struct command *command = report->command;
    bool has_files = report->simulation->jobs > 0;

    trace_page_print(command, report->simulation);
    if (has_files && command->format != FORMAT_PLAIN && !command_has(command, FLAG_QUIET))
        print_jobs(report);
    output_flush();
    trace_page_print_losses(loud, report->simulation);
}

static void print_record(const Wafer__Simulation *simulation, const Row *row)
{
    const Spread *spreads[] = { row->result->end_s, row->result->cost,     row->total_cost,
                                row->result->ettr,  row->result->restarts, row->result->moves,
                                row->result->wait_s };
    static const struct unit units[] = { { 1, 0, "" }, { 1, 2, "" }, { 1, 2, "" }, { 1, 4, "" },
                                         { 1, 0, "" }, { 1, 0, "" }, { 1, 0, "" } };
    struct record record = { 0 };

    output_text(&record, row->label);
    output_number(&record, true, row->result->finished);
    output_number(&record, true, simulation->seeds);
    for (size_t i = 0; i < ELEMENTS(spreads); i++) {
        output_text(&record, spreads[i] ? in_unit(spreads[i]->median, &units[i]).text : NULL);
        output_text(&record, spreads[i] ? in_unit(spreads[i]->p5, &units[i]).text : NULL);
        output_text(&record, spreads[i] ? in_unit(spreads[i]->p95, &units[i]).text : NULL);
    }
    output_end(&record);
}

void simulation_print(const struct command *command, const Wafer__Simulation *simulation)
{
    struct report report = { .command = command, .simulation = simulation };

    /* -q drops tables, but no warning: it may be the only sign of a misleading result. */
    struct command loud = *command;
    loud.values[FLAG_QUIET] = NULL;
    for (size_t i = 0; i < simulation->n_warnings; i++)
        message_note(&loud, "warning: %s", simulation->warnings[i]);
    choose_units(&report);
    if (simulation->trace)
        print_trace(&report, &loud);
    else if (command->format == FORMAT_PLAIN)
        for (size_t i = 0; i < simulation->n_items; i++)
            print_record(simulation, simulation->items[i]);
    else if (command_has(command, FLAG_QUIET))
        print_alternatives(&report);
    else
        print_page(&report);
    output_flush();
    for (size_t i = 0; i < simulation->n_items; i++)
        print_unfinished(&loud, simulation, simulation->items[i]);
}
