#include "cli/view/jobs/job_list.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/timestamp.h"
#include "cli/text/table.h"
#include "cli/text/units.h"
#include "cli/view/jobs/job_text.h"
#include "cli/view/jobs/list_order.h"
#include "cli/view/machine.h"
#include "cli/view/jobs/sweep_text.h"
#include "model/attempt_files.h"
#include "model/files/originals.h"
#include "model/job/job.h"
#include "model/bind/priority.h"

/* Where each column is shown. */
enum place { ALWAYS, ALL_USERS, WIDE };

static const struct {
    struct column column;
    enum place place;
} columns[] = {
    { { "JOBID", 0, 0, false }, ALWAYS },    { { "NAME", 8, 0, false }, ALWAYS },
    { { "USER", 4, 1, false }, ALL_USERS },  { { "PROJECT", 0, 0, false }, WIDE },
    { { "QUEUE", 5, 5, false }, ALWAYS },    { { "PRI", 0, 0, false }, WIDE },
    { { "SYS", 0, 0, true }, ALWAYS },       { { "STATE", 0, 0, false }, ALWAYS },
    { { "PHASE", 7, 3, false }, ALWAYS },    { { "ATTEMPT", 0, 0, true }, WIDE },
    { { "STEP/MAX", 0, 0, false }, ALWAYS }, { { "ELAPSED/LIMIT", 0, 2, false }, ALWAYS },
    { { "ENDS IN", 0, 0, false }, WIDE },    { { "CKPT", 0, 4, false }, ALWAYS },
    { { "SIZE", 0, 1, true }, ALWAYS },
    { { "SUBMITTED", 0, 0, false }, WIDE },  { { "STARTS BY", 0, 0, false }, WIDE },
    { { "ON", 0, 0, false }, WIDE },         { { "LOSS", 0, 0, true }, ALWAYS },
    { { "", 0, 1, true }, ALWAYS },          { { "", 0, 7, true }, ALWAYS },
    { { "", 0, 8, true }, ALWAYS },          { { "ARGUMENTS", 24, 1, false }, ALWAYS },
    { { "REASON", 9, 0, false }, ALWAYS },
};

/* The untitled columns show further metrics. The numbers count columns from the right. */
enum { METRIC_COLUMNS = 3, ARGUMENTS_FROM_END = 2, METRICS_FROM_END = 2 + METRIC_COLUMNS };

struct job_list {
    const struct command *command;
    struct column columns[ELEMENTS(columns)]; /* those that are shown */
    struct table *table;
    size_t column_count, count, states[JOB_STATES];
    struct strings metrics; /* the names of the untitled columns */
    const char *sorted_metric; /* or NULL */
    struct commands commands;
};

/* Lists of one's own jobs do without the user. */
static bool is_shown(const struct command *command, enum place place)
{
    bool is_wide = command->format == FORMAT_WIDE;

    return place == ALWAYS || is_wide ||
           (place == ALL_USERS &&
            (command_has(command, FLAG_ALL_USERS) || command_has(command, FLAG_OF_USERS)));
}

static size_t choose_columns(const struct command *command,
                             struct column ret[static ELEMENTS(columns)])
{
    size_t count = 0;

    for (size_t i = 0; i < ELEMENTS(columns); i++)
        if (is_shown(command, columns[i].place))
            ret[count++] = columns[i].column;
    return count;
}

static void add_time(struct table *table, const Wafer__Job *job)
{
    bool has_run = job->has_elapsed_s && job->elapsed_s > 0;

    table_join(table, STYLE_NONE, has_run ? units_seconds(job->elapsed_s).text : "-",
               job->has_limit_s ? "/" : "",
               job->has_limit_s ? units_seconds(job->limit_s).text : "", NULL);
}

static void add_checkpoint(struct table *table, const Wafer__Job *job, const Wafer__Time *now)
{
    const Wafer__Job__LastCheckpoint *checkpoint = job->checkpoint;

    if (checkpoint && checkpoint->in_place)
        table_cell(table, STYLE_NONE, in_place_state(checkpoint->in_place));
    else if (result_of_view(job).only_in_place)
        table_cell(table, STYLE_NONE, "skipped");
    else if (result_of_view(job).behind_link)
        table_cell(table, STYLE_NONE, "partial");
    else if (!checkpoint || !checkpoint->has_last_good_step)
        table_cell(table, STYLE_NONE, NULL);
    else if (checkpoint->has_verified && !checkpoint->verified)
        table_cell(table, STYLE_NONE, "unverified");
    else if (job_ended_unsaved(job))
        table_format(table, STYLE_NONE, "step %s", units_count(checkpoint->last_good_step).text);
    else if (now && checkpoint->at && job_state_has_systems(job->state))
        table_format(table, STYLE_NONE, "%s ago",
                     units_ago((now->us - checkpoint->at->us) / SECOND_US).text);
    else
        table_cell(table, STYLE_NONE, "verified");
}

static void add_system_count(struct table *table, const Wafer__Job *job)
{
    if (job->systems && job->systems->n_allocated)
        table_cell(table, STYLE_NONE, units_digits(job->systems->n_allocated).text);
    else if (job->systems && job->systems->has_requested)
        table_cell(table, STYLE_NONE, units_digits(job->systems->requested).text);
    else
        table_cell(table, STYLE_NONE, NULL);
}

static void add_priority(struct table *table, const Wafer__Job *job)
{
    char priority[PRIORITY_TEXT_SIZE];

    if (job->has_priority)
        priority_format(job->priority, priority);
    table_cell(table, STYLE_NONE, job->has_priority ? priority : NULL);
}

static void add_places(struct table *table, const Wafer__Job *job)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; job->systems && i < job->systems->n_allocated; i++)
        buffer_format(&text, "%s%s", i ? "," : "", job->systems->allocated[i]);
    owned(free) char *places = buffer_text(&text);
    table_cell(table, STYLE_NONE, places);
}

/* Give the metric a column, if it has none and one is free. The loss has its own. */
static void add_metric_column(struct job_list *list, const char *name)
{
    for (size_t i = 0; i < list->metrics.count; i++)
        if (metric_names_agree(list->metrics.items[i], name))
            return;
    if (list->metrics.count == METRIC_COLUMNS || metric_names_agree(name, "loss"))
        return;
    size_t i = list->metrics.count;
    strings_add_all(&list->metrics, name, NULL);
    list->columns[list->column_count - METRICS_FROM_END + i].title = list->metrics.items[i];
}

static void add_metric_cell(struct job_list *list, const Wafer__Job *job, const char *name)
{
    bool is_shown = name && !job_metric_is_repeated(job, name, list->sorted_metric);

    table_cell(list->table, STYLE_NONE, is_shown ? job_metric_text(job, name).text : NULL);
}

static void add_metric_columns(struct job_list *list, const Wafer__Job *job, bool of_evaluations)
{
    for (size_t i = 0; i < job->n_metrics && list->metrics.count < METRIC_COLUMNS; i++) {
        const char *name = job->metrics[i]->key;
        if (metric_is_evaluation(name) == of_evaluations &&
            !job_metric_is_repeated(job, name, list->sorted_metric))
            add_metric_column(list, name);
    }
}

static void add_metrics(struct job_list *list, const Wafer__Job *job)
{
    double value;

    if (list->sorted_metric && job_metric(job, list->sorted_metric, &value))
        add_metric_column(list, list->sorted_metric);
    add_metric_columns(list, job, true);
    add_metric_columns(list, job, false);
    add_metric_cell(list, job, "loss");
    for (size_t i = 0; i < METRIC_COLUMNS; i++)
        add_metric_cell(list, job, i < list->metrics.count ? list->metrics.items[i] : NULL);
}

/* The controller states a begin time in UTC. The table shows it in the user's zone. */
static char *remark_text(const Wafer__Job *job, bool utc)
{
    const Wafer__Job__WaitReason *reason = job->reason;
    bool has_begin = reason && reason->code == WAFER__JOB__REASON__BeginTime && reason->detail;
    const char *last_word = has_begin ? strrchr(reason->detail, ' ') : NULL;
    struct diag diag;
    int64_t us;

    if (!last_word || timestamp_parse(last_word + 1, &us, &diag) < 0)
        return job_remark_text(job);
    return text_format("%s: begins at %s", job_reason_name(reason->code), units_time(us, utc).text);
}

static void add_row(struct job_list *list, const Wafer__Job *job, const Wafer__Time *now)
{
    const struct command *command = list->command;
    struct table *table = list->table;
    owned(free) char *remark = remark_text(job, command->utc);
    bool is_wide = command->format == FORMAT_WIDE;

    table_cell(table, STYLE_NONE, job_id_text(job).text);
    table_cell(table, STYLE_NONE, job->name);
    if (is_shown(command, ALL_USERS))
        table_cell(table, STYLE_NONE, job->user);
    if (is_wide)
        table_cell(table, STYLE_NONE, job->project);
    if (job->second_queue)
        table_format(table, STYLE_NONE, "%s,%s", job->queue, job->second_queue);
    else
        table_cell(table, STYLE_NONE, job->queue);
    if (is_wide)
        add_priority(table, job);
    add_system_count(table, job);
    table_cell(table, job_style(job), job->has_state ? job_state_name(job->state) : NULL);
    table_cell(table, STYLE_NONE, job->has_phase ? job_phase_name(job->phase) : NULL);
    if (is_wide)
        table_format(table, STYLE_NONE, "%" PRIu32, job->attempt);
    table_cell(table, STYLE_NONE, job_step_text(job).text);
    add_time(table, job);
    if (is_wide)
        table_cell(table, STYLE_NONE,
                   job->progress && job->progress->has_eta_s
                       ? units_seconds(job->progress->eta_s).text
                       : NULL);
    add_checkpoint(table, job, now);
    table_cell(table, STYLE_NONE, job->has_stored_bytes ? units_bytes(job->stored_bytes).text : NULL);
    if (is_wide) {
        table_cell(table, STYLE_NONE,
                   job->submitted_at ? units_time(job->submitted_at->us, command->utc).text : NULL);
        const Wafer__Time *start = job->reason ? job->reason->est_start : NULL;
        table_cell(table, STYLE_NONE, start ? units_time(start->us, command->utc).text : NULL);
        add_places(table, job);
    }
    add_metrics(list, job);
    table_cell(table, STYLE_NONE, NULL); /* the arguments, which depend on the other rows */
    commands_add(&list->commands, job);
    table_cell(table, STYLE_NONE, remark);
}

static void add_state_counts(struct buffer *line, const struct job_list *list,
                             const char *separator)
{
    for (Wafer__Job__State state = 0; state < JOB_STATES; state++) {
        if (!list->states[state])
            continue;
        buffer_format(line, "%s%zu ", separator, list->states[state]);
        for (const char *name = job_state_name(state); *name; name++)
            buffer_format(line, "%c", tolower((unsigned char)*name));
    }
}

static void add_system_counts(struct buffer *line, const Wafer__SystemList *systems,
                              const char *separator)
{
    size_t busy = 0, drained = 0, down = 0;

    if (machine_is_listed(systems)) {
        buffer_append_text(line, separator);
        machine_append_pools(line, systems, separator, true);
        return;
    }
    for (size_t i = 0; i < systems->n_items; i++) {
        const Wafer__System *system = systems->items[i];
        busy += system->busy || system->has_job;
        drained += system->has_drained && system->drained;
        down += system->has_state && system->state != WAFER__SYSTEM__STATE__UP;
    }
    buffer_format(line, "%ssystems %zu/%zu busy", separator, busy, systems->n_items);
    if (drained)
        buffer_format(line, ", %zu drained", drained);
    if (down)
        buffer_format(line, ", %zu down", down);
}

static void print_summary(const struct job_list *list, uint64_t total,
                          const Wafer__SystemList *systems)
{
    const struct screen *out = &list->command->out;
    owned(buffer_done) struct buffer line = BUFFER_EMPTY;
    const char *separator = out->is_utf8 ? " · " : ", ";

    buffer_format(&line, "%zu of %" PRIu64 " shown", list->count, total);
    add_state_counts(&line, list, separator);
    if (systems)
        add_system_counts(&line, systems, separator);
    if (list->count < total)
        buffer_format(&line, "%s--limit shows more", separator);
    else if (!total && !command_has(list->command, FLAG_ALL) &&
             !command_has(list->command, FLAG_STATE))
        buffer_format(&line, "%s--all includes ended jobs", separator);
    if (!total && !command_has(list->command, FLAG_ALL_USERS) &&
        !command_has(list->command, FLAG_OF_USERS))
        buffer_format(&line, "%s--all-users includes other users", separator);
    owned(free) char *text = buffer_text(&line);
    printf("%s%s%s\n", screen_begin(out, STYLE_FAINT), text, screen_end(out, STYLE_FAINT));
}

struct job_list *job_list_new(const struct command *command)
{
    struct job_list *list = NEW(struct job_list);

    list->command = command;
    list->column_count = choose_columns(command, list->columns);
    list->table = table_new(list->columns, list->column_count, &command->out);
    if (command->format == FORMAT_WIDE) /* from LOSS to ARGUMENTS */
        table_omit_empty(list->table, list->column_count - METRICS_FROM_END - 1,
                         list->column_count - 1);
    else
        table_omit_empty(list->table, 0, list->column_count);
    const char *sort = command->values[FLAG_SORT];
    list->sorted_metric = sort ? list_order_metric(sort) : NULL;
    return list;
}

struct job_list *job_list_free(struct job_list *list)
{
    if (!list)
        return NULL;
    table_free(list->table);
    strings_done(&list->metrics);
    commands_done(&list->commands);
    free(list);
    return NULL;
}

void job_list_add(struct job_list *list, const Wafer__Job *job, const Wafer__Time *now)
{
    list->count++;
    if (job->has_state && job->state < JOB_STATES)
        list->states[job->state]++;
    add_row(list, job, now);
}

/* In a sweep, the arguments and the run time matter more than these columns. The reason stays
 * while jobs wait. */
static void favour_arguments(struct job_list *list)
{
    bool has_waiting =
        list->states[WAFER__JOB__STATE__PENDING] || list->states[WAFER__JOB__STATE__HELD];

    for (size_t i = 0; i < list->column_count; i++) {
        const char *title = list->columns[i].title;
        if (strcmp(title, "SYS") == 0 || (strcmp(title, "REASON") == 0 && !has_waiting))
            list->columns[i].drop = 3;
        for (size_t row = 0; strcmp(title, "PHASE") == 0 && row < list->count; row++)
            table_replace(list->table, row, i, NULL);
    }
}

void job_list_print_table(struct job_list *list)
{
    bool has_arguments = false;

    for (size_t i = 0; i < list->count; i++) {
        owned(free) char *arguments = commands_difference(&list->commands, i);
        table_replace(list->table, i, list->column_count - ARGUMENTS_FROM_END, arguments);
        has_arguments |= arguments && *arguments;
    }
    if (has_arguments && list->command->format != FORMAT_WIDE)
        favour_arguments(list);
    if (list->count)
        table_print(list->table, !command_has(list->command, FLAG_NO_HEADER));
}

void job_list_print(struct job_list *list, uint64_t total, const Wafer__SystemList *systems)
{
    job_list_print_table(list);
    print_summary(list, total, systems);
}

void job_list_print_all(const struct command *command, const Wafer__JobList *jobs,
                        const Wafer__SystemList *systems)
{
    owned(job_list_free) struct job_list *list = job_list_new(command);

    for (size_t i = 0; i < jobs->n_items; i++)
        job_list_add(list, jobs->items[i], jobs->generated_at);
    job_list_print(list, jobs->has_total ? jobs->total : jobs->n_items, systems);
}
