/* report — where the time of jobs went, for people (Markdown), programs (JSON) and sheets (CSV). */
#include <ctype.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/hint.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/timestamp.h"
#include "base/hostlist.h"
#include "cli/client/connection.h"
#include "cli/client/jobs/sweep.h"
#include "cli/client/jobs/targets.h"
#include "cli/cmd/jobs/report.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/text/table.h"
#include "cli/text/units.h"
#include "cli/text/user.h"
#include "cli/view/jobs/fault_cost.h"
#include "cli/view/jobs/job_text.h"
#include "cli/view/output.h"
#include "cli/view/jobs/sweep_text.h"
#include "model/job/job.h"
#include "model/message.h"
#include "model/data/provenance.h"

#define UNKNOWN "n/a" /* never 0 */

/* The causes of time, in order; `of` those above. */
static const struct cause {
    const char *title, *column;
    size_t has, value;
} causes[] = {
#define CAUSE(title, field)                                                                        \
    {                                                                                              \
        title, #field, offsetof(Wafer__TimeSplit, has_##field), offsetof(Wafer__TimeSplit, field)  \
    }
    CAUSE("held", held_s),
    CAUSE("in the queue", queue_s),
    CAUSE("back-off after failures", backoff_s),
    CAUSE("launch", launch_s),
    CAUSE("compile", compile_s),
    CAUSE("load", load_s),
    CAUSE("execute", execute_s),
    CAUSE("checkpoint", checkpoint_s),
    CAUSE("clean-up", cleanup_s),
    CAUSE("allocated, phase unknown", unknown_s),
    CAUSE("all", total_s),
    CAUSE("lost (repeated part of execute)", lost_s),
#undef CAUSE
};

static bool split_get(const Wafer__TimeSplit *split, const struct cause *cause, int64_t *ret_s)
{
    if (!split || !*(const protobuf_c_boolean *)((const char *)split + cause->has))
        return false;
    *ret_s = *(const int64_t *)((const char *)split + cause->value);
    return true;
}

static struct unit_text seconds_text(const Wafer__TimeSplit *split, const struct cause *cause,
                                     bool plain)
{
    struct unit_text ret = { UNKNOWN };
    int64_t seconds;

    if (split_get(split, cause, &seconds) && plain)
        snprintf(ret.text, sizeof(ret.text), "%" PRId64, seconds);
    else if (split_get(split, cause, &seconds))
        ret = units_seconds(seconds);
    return ret;
}

static struct unit_text count_text(bool has, uint64_t count)
{
    struct unit_text ret = { UNKNOWN };

    if (has)
        snprintf(ret.text, sizeof(ret.text), "%" PRIu64, count);
    return ret;
}

/* Many systems are shown as a host list, such as s[1-2000]. */
static char *systems_text(const Wafer__Attempt *attempt)
{
    enum { NAMES_MAX = 8 };
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    if (attempt->n_systems > NAMES_MAX)
        hostlist_format(attempt->systems, attempt->n_systems, &text);
    else
        for (size_t i = 0; i < attempt->n_systems; i++)
            buffer_format(&text, "%s%s", i ? " " : "", attempt->systems[i]);
    return buffer_text(&text);
}

static char *cost_text(const Wafer__Job__Cost *cost)
{
    if (!cost || !cost->amount)
        return text_copy(UNKNOWN);
    return text_format("%s%s %s", cost->estimated ? "about " : "", cost->amount,
                       cost->currency ? cost->currency : "");
}

static const char *end_text(const Wafer__Attempt *attempt)
{
    return !attempt->ended_at   ? "in progress"
           : attempt->has_cause ? cause_name(attempt->cause)
                                : UNKNOWN;
}

/* ---- Markdown ---- */

/* Escape what Markdown would read as markup. An underscore inside a word is not markup. */
static char *markdown_text(const char *text)
{
    owned(buffer_done) struct buffer escaped = BUFFER_EMPTY;

    for (const char *p = text; *p; p++) {
        bool is_inside = p > text && isalnum((unsigned char)p[-1]) && isalnum((unsigned char)p[1]);
        if (strchr("\\`*[]<>&|~#$", *p) || (*p == '_' && !is_inside))
            buffer_append_text(&escaped, "\\");
        buffer_append(&escaped, *p == '\n' ? " " : p, 1);
    }
    return buffer_text(&escaped);
}

/* Markdown omits a cause that took no time, or whose time is unknown. */
static bool is_shown(const Wafer__TimeSplit *split, const struct cause *cause)
{
    int64_t seconds;

    return cause->value == offsetof(Wafer__TimeSplit, total_s) ||
           (split_get(split, cause, &seconds) && seconds != 0);
}

static void print_times(const struct command *command, const Wafer__JobReport *report)
{
    output_line(command, "| time | |");
    output_line(command, "|:-----|--:|");
    for (size_t i = 0; i < ELEMENTS(causes); i++)
        if (is_shown(report->time, &causes[i]))
        output_line(command, "| %s | %s |", causes[i].title,
                    seconds_text(report->time, &causes[i], false).text);
}

static void print_attempts(const struct command *command, const Wafer__JobReport *report)
{
    owned(buffer_done) struct buffer head = BUFFER_EMPTY, rule = BUFFER_EMPTY;
    bool shown[ELEMENTS(causes)] = { false }, has_steps = false;

    for (size_t i = 0; i < report->n_attempts; i++) {
        has_steps |= report->attempts[i]->last_step > 0;
        for (size_t j = 0; j < ELEMENTS(causes); j++)
            shown[j] |= is_shown(report->attempts[i]->time, &causes[j]);
    }
    if (has_steps) {
        buffer_append_text(&head, " steps | steps lost |");
        buffer_append_text(&rule, "--:|--:|");
    }
    for (size_t i = 0; i < ELEMENTS(causes); i++) {
        if (!shown[i])
            continue;
        buffer_format(&head, " %.*s |", (int)strlen(causes[i].column) - 2, causes[i].column);
        buffer_append_text(&rule, "--:|");
    }
    owned(free) char *columns = buffer_text(&head), *lines = buffer_text(&rule);
    output_line(command, "| attempt | systems |%s cost | end |", columns);
    output_line(command, "|--:|:--|%s--:|:--|", lines);
    for (size_t i = 0; i < report->n_attempts; i++) {
        const Wafer__Attempt *attempt = report->attempts[i];
        owned(buffer_done) struct buffer line = BUFFER_EMPTY;
        owned(free) char *names = systems_text(attempt), *systems = markdown_text(names);
        owned(free) char *cost = cost_text(attempt->cost);

        buffer_format(&line, "| %s | %s |",
                      attempt->attempt ? count_text(true, attempt->attempt).text : "-", systems);
        if (has_steps)
            buffer_format(&line, " %s to %s | %s |",
                      count_text(attempt->has_first_step, attempt->first_step).text,
                      count_text(attempt->has_last_step, attempt->last_step).text,
                      count_text(attempt->has_steps_lost, attempt->steps_lost).text);
        for (size_t j = 0; j < ELEMENTS(causes); j++)
            if (shown[j])
            buffer_format(&line, " %s |", seconds_text(attempt->time, &causes[j], false).text);
        buffer_format(&line, " %s | %s |", cost, end_text(attempt));
        owned(free) char *text = buffer_text(&line);
        output_line(command, "%s", text);
    }
}

static void print_fact(void *userdata, const char *name, const char *text)
{
    owned(free) char *items = text_copy(text);

    for (char *rest = items, *item; (item = strsep(&rest, "\n"));) {
        owned(free) char *cell = markdown_text(item);
        output_line(userdata, "| %s | %s |", item == items ? name : "", cell);
    }
}

static void print_provenance(const struct command *command, const Wafer__Provenance *provenance)
{
    output_line(command, "%s", "");
    output_line(command, "| provenance | |");
    output_line(command, "|:--|:--|");
    provenance_describe(provenance, print_fact, (void *)command);
    if (provenance->mlflow_run)
        print_fact((void *)command, "mlflow_run", provenance->mlflow_run);
}

static void print_markdown(const struct command *command, const Wafer__JobReport *report)
{
    const Wafer__Job *job = report->job;
    owned(free) char *cost = cost_text(job->cost), *reason = job_why_text(job);
    owned(free) char *why = markdown_text(reason),
                     *name = markdown_text(job->name ? job->name : "-");
    owned(free) char *user = markdown_text(job->user ? job->user : "-");

    output_line(command, "# job %s %s: %s", job_id_text(job).text, name,
                job->has_state ? job_state_name(job->state) : "-");
    output_line(command, "%s", "");
    output_line(command, "- submitted %s by %s",
                job->submitted_at ? units_time(job->submitted_at->us, command->utc).text : UNKNOWN,
                user);
    if (job->ended_at)
        output_line(command, "- ended %s", units_time(job->ended_at->us, command->utc).text);
    if (*why)
        output_line(command, "- %s", why);
    if (job->progress && (job->progress->step || job->progress->max_steps))
        output_line(command, "- step %" PRIu64 " of %s, %s steps lost", job->progress->step,
                    count_text(job->progress->has_max_steps, job->progress->max_steps).text,
                    count_text(report->has_steps_lost, report->steps_lost).text);
    output_line(command, "- %zu attempt%s, cost %s", report->n_attempts,
                report->n_attempts == 1 ? "" : "s", cost);
    owned(free) char *use = job->use ? job_use_text(job->use) : NULL;
    if (use)
        output_line(command, "- used %s", use);
    if (job->cost && job->cost->center)
        output_line(command, "- cost center `%s`", job->cost->center);
    if (report->attempts_unknown)
        output_line(command,
                    "- %" PRIu32 " earlier attempts were not kept: their breakdown is unknown",
                    report->attempts_unknown);
    output_line(command, "%s", "");
    print_times(command, report);
    fault_cost_markdown(command, report->faults);
    if (report->provenance)
        print_provenance(command, report->provenance);
    if (!report->n_attempts)
        return;
    output_line(command, "%s", "");
    print_attempts(command, report);
}

/* One row for each task, whose reports begin at `reports`. */
static void print_array(const struct command *command, const struct sweep *sweep,
                        Wafer__JobReport *const *reports)
{
    owned(free) char *summary = sweep_summary(sweep), *heading = markdown_text(summary);
    bool has_loss = false;
    double loss;

    for (size_t i = 0; i < sweep->tasks->n_items; i++)
        has_loss |= job_metric(reports[i]->job, "loss", &loss);
    output_line(command, "# %s", heading);
    output_line(command, "%s", "");
    output_line(command, "| task | state | attempts | run time | cost |%s", has_loss ? " loss |" : "");
    output_line(command, "|:--|:--|--:|--:|--:|%s", has_loss ? "--:|" : "");
    for (size_t i = 0; i < sweep->tasks->n_items; i++) {
        const Wafer__Job *job = reports[i]->job;
        owned(free) char *cost = cost_text(job->cost);
        owned(free) char *last = text_format(" %s |", job_metric_text(job, "loss").text);
        output_line(command, "| %s | %s | %zu | %s | %s |%s", job_id_text(job).text,
                    job_state_name(job->state), reports[i]->n_attempts,
                    units_seconds(job->total_run_s).text, cost, has_loss ? last : "");
    }
}

/* ---- fields of a line: CSV, and plain ---- */

struct line {
    bool is_plain;
    struct record record;
};

static void put(struct line *line, const char *text)
{
    const char *value = text && *text ? text : UNKNOWN;

    (line->is_plain ? output_text : output_csv)(&line->record, value);
}

static void end_line(struct line *line)
{
    if (line->is_plain)
        output_end(&line->record);
    else
        fputs("\r\n", stdout);
    line->record.has_fields = false;
}

static void put_time(struct line *line, const Wafer__Time *time)
{
    char text[TIMESTAMP_TEXT_SIZE];

    if (time)
        timestamp_format(time->us, text);
    put(line, time ? text : NULL);
}

static void put_split(struct line *line, const Wafer__TimeSplit *split)
{
    for (size_t i = 0; i < ELEMENTS(causes); i++)
        put(line, seconds_text(split, &causes[i], true).text);
}

static void put_cost(struct line *line, const Wafer__Job__Cost *cost)
{
    put(line, cost ? cost->amount : NULL);
    put(line, cost ? cost->currency : NULL);
}

static void put_attempt(struct line *line, const Wafer__Job *job, const Wafer__Attempt *attempt)
{
    owned(free) char *systems = systems_text(attempt);

    put(line, job_id_text(job).text);
    put(line, job->name);
    put(line, count_text(attempt->has_attempt, attempt->attempt).text);
    put(line, attempt->pool);
    put(line, systems);
    put_time(line, attempt->granted_at);
    put_time(line, attempt->started_at);
    put_time(line, attempt->ended_at);
    put(line, attempt->has_cause ? cause_name(attempt->cause) : NULL);
    put(line, count_text(attempt->has_first_step, attempt->first_step).text);
    put(line, count_text(attempt->has_last_step, attempt->last_step).text);
    put(line, count_text(attempt->has_steps_lost, attempt->steps_lost).text);
    put_split(line, attempt->time);
    put_cost(line, attempt->cost);
    end_line(line);
}

static void put_all(struct line *line, const Wafer__JobReport *report)
{
    const Wafer__Job *job = report->job;

    put(line, job_id_text(job).text);
    put(line, job->name);
    put(line, "all");
    put(line, job->pool);
    put(line, NULL);
    put_time(line, job->submitted_at);
    put_time(line, job->started_at);
    put_time(line, job->ended_at);
    put(line, job->has_cause ? cause_name(job->cause) : NULL);
    put(line, NULL);
    put(line, count_text(job->progress && job->progress->has_step,
                         job->progress ? job->progress->step : 0)
                  .text);
    put(line, count_text(report->has_steps_lost, report->steps_lost).text);
    put_split(line, report->time);
    put_cost(line, job->cost);
    end_line(line);
}

static void print_lines(const Wafer__ReportList *list, bool is_plain)
{
    struct line line = { .is_plain = is_plain };

    for (size_t i = 0; i < list->n_items; i++) {
        const Wafer__JobReport *report = list->items[i];
        for (size_t j = 0; j < report->n_attempts; j++)
            put_attempt(&line, report->job, report->attempts[j]);
        put_all(&line, report);
    }
}

static void print_csv(const Wafer__ReportList *list)
{
    fputs("job,name,attempt,pool,systems,granted_at,started_at,ended_at,cause,first_step,last_step,"
          "steps_lost",
          stdout);
    for (size_t i = 0; i < ELEMENTS(causes); i++)
        printf(",%s", causes[i].column);
    fputs(",cost,currency\r\n", stdout);
    print_lines(list, false);
}

/* ---- a table of attempts, for show ---- */

static const struct column attempt_columns[] = {
    { "JOBID", 0, 0, false },   { "ATTEMPT", 0, 0, true },  { "POOL", 5, 3, false },
    { "SYSTEMS", 8, 2, false }, { "STARTED", 0, 1, false }, { "ELAPSED", 0, 4, true },
    { "STEPS", 0, 0, true },    { "LOST", 0, 0, true },     { "END", 21, 0, false },
};

/* This counts from the start, because a granted attempt may still wait in Slurm's queue. */
static int64_t elapsed_s(const Wafer__Attempt *attempt)
{
    const Wafer__TimeSplit *time = attempt->time;

    if (!attempt->started_at)
        return 0;
    if (attempt->ended_at)
        return (attempt->ended_at->us - attempt->started_at->us) / SECOND_US;
    return time ? time->total_s - time->held_s - time->queue_s - time->backoff_s - time->launch_s : 0;
}

static void add_attempt(struct table *table, const struct command *command,
                        const Wafer__JobReport *report, const Wafer__Attempt *attempt)
{
    owned(free) char *systems = systems_text(attempt);
    const Wafer__Time *started = attempt->started_at;
    bool has_detail = attempt->detail && *attempt->detail;

    table_cell(table, STYLE_NONE, job_id_text(report->job).text);
    table_cell(table, STYLE_NONE,
               attempt->attempt ? count_text(true, attempt->attempt).text : NULL);
    table_cell(table, STYLE_NONE, attempt->pool);
    table_cell(table, STYLE_NONE, systems);
    table_cell(table, STYLE_NONE, started ? units_time(started->us, command->utc).text : NULL);
    table_cell(table, STYLE_NONE, units_seconds(elapsed_s(attempt)).text);
    table_format(table, STYLE_NONE, "%s to %s",
                 count_text(attempt->has_first_step, attempt->first_step).text,
                 count_text(attempt->has_last_step, attempt->last_step).text);
    table_cell(table, STYLE_NONE, count_text(attempt->has_steps_lost, attempt->steps_lost).text);
    table_format(table, STYLE_NONE, "%s%s%s", end_text(attempt), has_detail ? ": " : "",
                 has_detail ? attempt->detail : "");
}

static void print_attempt_table(const struct command *command, const Wafer__ReportList *list)
{
    owned(table_free) struct table *table =
        table_new(attempt_columns, ELEMENTS(attempt_columns), &command->out);
    bool is_complete = true;

    for (size_t i = 0; i < list->n_items; i++) {
        const Wafer__JobReport *report = list->items[i];
        for (size_t j = 0; j < report->n_attempts; j++)
            add_attempt(table, command, report, report->attempts[j]);
        is_complete &= !report->attempts_unknown;
    }
    table_print(table, !command_has(command, FLAG_NO_HEADER));
    if (!is_complete)
        output_line(command, "%s", "earlier attempts were not kept");
}

/* ---- the verb ---- */

enum report_format {
    REPORT_MARKDOWN,
    REPORT_JSON,
    REPORT_CSV,
    REPORT_PLAIN,
    REPORT_ATTEMPTS, /* a table of them alone */
};

static enum report_format format_of(const struct command *command, enum report_format people)
{
    bool is_document = command_is_json(command) || command->format == FORMAT_YAML;

    return is_document ? REPORT_JSON : command->format == FORMAT_PLAIN ? REPORT_PLAIN : people;
}

static int read_format(const struct command *command, enum report_format *ret)
{
    const char *name = command->values[FLAG_FORMAT];

    *ret = format_of(command, REPORT_MARKDOWN);
    if (!name)
        return 0;
    if (strcasecmp(name, "md") == 0)
        *ret = REPORT_MARKDOWN;
    else if (strcasecmp(name, "json") == 0)
        *ret = REPORT_JSON;
    else if (strcasecmp(name, "csv") == 0)
        *ret = REPORT_CSV;
    else
        return message_fail(command, EXIT_USAGE,
                            "--format: unknown format '%s'" HINT "use md, json or csv", name);
    return 0;
}

/* `sweeps` has one item for each target. */
static void print_reports(const struct command *command, Wafer__ReportList *list, const struct sweep *sweeps,
                          enum report_format format)
{
    switch (format) {
    case REPORT_JSON:
        output_envelope("wafer.report/v1", &list->schema, &list->generated_at);
        list->has_total = list->has_truncated = true;
        list->total = list->n_items;
        if (!output_document(command, &list->base))
            output_json(&list->base);
        break;
    case REPORT_ATTEMPTS: print_attempt_table(command, list); break;
    case REPORT_CSV: print_csv(list); break;
    case REPORT_PLAIN: print_lines(list, true); break;
    case REPORT_MARKDOWN:
        for (size_t i = 0; i < list->n_items; sweeps++) {
            if (i)
                output_line(command, "%s", "");
            if (sweeps->tasks)
                print_array(command, sweeps, list->items + i);
            else
                print_markdown(command, list->items[i]);
            i += sweeps->tasks ? sweeps->tasks->n_items : 1;
        }
        break;
    }
}

int report_ask(struct connection *connection, Wafer__Target *target, Wafer__JobReport **ret)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ReportRequest body = WAFER__REPORT_REQUEST__INIT;

    body.target = target;
    request.body_case = WAFER__REQUEST__BODY_REPORT;
    request.report = &body;
    int exit = connection_call(connection, &request, BIT(WAFER__RESPONSE__BODY_REPORT), &response);
    if (exit)
        return exit;
    user_fill(response->report->job);
    *ret = TAKE(response->report);
    response->body_case = WAFER__RESPONSE__BODY__NOT_SET;
    return 0;
}

/* Append the report of the job, or those of an array's tasks. */
static int add_reports(struct connection *connection, Wafer__Target *target,
                       Wafer__ReportList *list, struct sweep *ret_sweep)
{
    Wafer__JobReport *report = NULL;
    int exit = report_ask(connection, target, &report);

    if (exit)
        return exit;
    exit = sweep_read(connection, target, report->job, ret_sweep);
    if (!ret_sweep->tasks) {
        MESSAGE_APPEND(list, items, report);
        return exit;
    }
    wafer__job_report__free_unpacked(report, NULL);
    for (size_t i = 0; !exit && i < ret_sweep->tasks->n_items; i++) {
        Wafer__Target task = target_of_job(ret_sweep->tasks->items[i]);
        if ((exit = report_ask(connection, &task, &report)))
            break;
        if (i == 0)
            sweep_attach_summary(ret_sweep, report->job);
        MESSAGE_APPEND(list, items, report);
    }
    return exit;
}

/* `wafer report 1 2 3` names two tasks of array 1 a second time. A sum must count each once. */
static void remove_repeats(Wafer__ReportList *list)
{
    struct map seen = MAP_EMPTY;
    size_t kept = 0;

    for (size_t i = 0; i < list->n_items; i++) {
        Wafer__JobReport *report = list->items[i];
        if (map_get(&seen, report->job->id)) {
            wafer__job_report__free_unpacked(report, NULL);
            continue;
        }
        map_put(&seen, report->job->id, report);
        list->items[kept++] = report;
    }
    list->n_items = kept;
    map_done(&seen);
}

static int report(const struct command *command, enum report_format format)
{
    owned(targets_done) struct targets targets = { .count = 0 };
    owned(connection_close) struct connection *connection = NULL;
    Wafer__ReportList *list = NEW(Wafer__ReportList);
    int exit = targets_read(command, &targets);

    wafer__report_list__init(list);
    if (!exit)
        exit = connection_open(command, &connection);
    owned(free) struct sweep *sweeps = memory_new((targets.count + 1) * sizeof(*sweeps));
    /* Stop at the first error, because a report that omits a job would be wrong. */
    for (size_t i = 0; i < targets.count && !exit; i++)
        exit = add_reports(connection, &targets.items[i], list, &sweeps[i]);
    if (format != REPORT_MARKDOWN) /* which has a section for each target */
        remove_repeats(list);
    if (!exit)
        print_reports(command, list, sweeps, format);
    for (size_t i = 0; i < targets.count; i++)
        sweep_done(&sweeps[i]);
    if (!list->schema)
        list->schema = text_copy("");
    wafer__report_list__free_unpacked(list, NULL);
    return exit;
}

int run_report(const struct command *command)
{
    enum report_format format;
    int exit = output_check_document(command);

    if (!exit)
        exit = read_format(command, &format);
    return exit ? exit : report(command, format);
}

int report_attempts(const struct command *command)
{
    int exit = output_check_document(command);

    return exit ? exit : report(command, format_of(command, REPORT_ATTEMPTS));
}
