#include "cli/client/jobs/sweep.h"

#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "cli/client/jobs/run_history.h"
#include "cli/client/jobs/targets.h"
#include "cli/client/list_pages.h"
#include "cli/options/message.h"
#include "cli/view/jobs/job_list.h"
#include "cli/view/jobs/job_text.h"
#include "cli/view/jobs/sweep_text.h"
#include "cli/view/page.h"
#include "model/job/job.h"
#include "model/job/outputs.h"
#include "model/job/program.h"
#include "model/message.h"

enum { NAMED_MAX = 8, ROWS_MAX = 50 };

/* The jobs with IDs from `first` to below `before`, newest first. With `name`, only the user's own
 * jobs of that name. */
static int list_range(struct connection *connection, uint64_t first, uint64_t before,
                      const char *name, Wafer__JobList *ret)
{
    Wafer__ListRequest filter = WAFER__LIST_REQUEST__INIT;

    SET(&filter, all_users, !name);
    filter.name = (char *)name;
    return list_pages_range(connection, &filter, first, before, ret);
}

static int compare_indices(const void *a, const void *b)
{
    uint32_t left = (*(Wafer__Job *const *)a)->array_index;
    uint32_t right = (*(Wafer__Job *const *)b)->array_index;

    return (left > right) - (left < right);
}

/* Copy the latest run of each task of `array`. A resumed task gets its index, which the controller
 * omits. The sweep has the ID of the oldest array in `jobs` that has such a task. */
static void take_latest_runs(struct sweep *sweep, uint64_t array, const Wafer__JobList *jobs)
{
    owned(runs_done) struct runs runs = { .count = 0 };

    runs_link(jobs, &runs);
    for (size_t i = 0; i < runs.count; i++) {
        const struct run *run = &runs.items[i];
        if (run->key.array == array && run->job->has_array_id)
            sweep->id = run->job->array_id;
        if (run->key.array != array || run->later)
            continue;
        Wafer__Job *task = MESSAGE_COPY(run->job);
        task->array_index = run->key.index;
        MESSAGE_APPEND(sweep->tasks, items, task);
    }
    if (sweep->tasks->n_items)
        qsort(sweep->tasks->items, sweep->tasks->n_items, sizeof(Wafer__Job *), compare_indices);
}

static void take_own_tasks(struct sweep *sweep, Wafer__JobList *jobs)
{
    for (size_t i = jobs->n_items; i-- > 0;)
        if (jobs->items[i]->array_id == sweep->id)
            MESSAGE_APPEND(sweep->tasks, items, TAKE(jobs->items[i]));
}

int sweep_read(struct connection *connection, const Wafer__Target *target, const Wafer__Job *job,
               struct sweep *ret)
{
    owned(job_items_free) Wafer__JobList *jobs = job_items_new();
    struct run_key key = { .array = 0 };
    int exit =
        target->name && run_may_repeat_task(job) ? run_history_key(connection, job, &key) : 0;

    if (exit || !(key.array || target_is_array(target, job)))
        return exit;
    *ret = (struct sweep){ .id = job->array_id, .tasks = job_items_new() };
    if (key.array) {
        exit = list_range(connection, key.array, INT64_MAX, job->name, jobs);
        take_latest_runs(ret, key.array, jobs);
    } else {
        exit = list_range(connection, job->array_id, job->array_id + job->array_size, NULL, jobs);
        take_own_tasks(ret, jobs);
    }
    if (exit || !ret->tasks->n_items)
        sweep_done(ret);
    return exit;
}

int sweep_read_unresumed(struct connection *connection, const Wafer__Job *job, struct sweep *ret)
{
    owned(job_items_free) Wafer__JobList *jobs = job_items_new();
    owned(runs_done) struct runs runs = { .count = 0 };

    if (!job->has_array_id)
        return 0;
    int exit = list_range(connection, job->array_id, INT64_MAX, NULL, jobs);
    if (exit)
        return exit;
    runs_link(jobs, &runs);
    *ret = (struct sweep){ .id = job->array_id, .tasks = job_items_new() };
    for (size_t i = runs.count; i-- > 0;) {
        const Wafer__Job *task = runs.items[i].job;
        if (task->array_id == ret->id && run_has_failed(task) && !runs.items[i].later)
            MESSAGE_APPEND(ret->tasks, items, MESSAGE_COPY(task));
    }
    return 0;
}

void sweep_done(struct sweep *sweep)
{
    job_items_free(TAKE(sweep->tasks));
    strings_done(&sweep->warnings);
    sweep_failures_done(&sweep->failures);
}

static void add_warning(struct sweep *sweep, const Wafer__Job *task, const char *text)
{
    for (size_t i = 0; i < sweep->warnings.count; i++)
        if (strcmp(strchr(sweep->warnings.items[i], ' ') + 1, text) == 0)
            return;
    if (sweep->warnings.count < NAMED_MAX)
        strings_add(&sweep->warnings, text_format("%s: %s", job_id_text(task).text, text));
}

void sweep_read_warnings(struct connection *connection, struct sweep *sweep)
{
    for (size_t i = 0; sweep->tasks && i < sweep->tasks->n_items && i < ROWS_MAX; i++) {
        owned(response_free) Wafer__Response *response = NULL;
        const Wafer__Job *task = sweep->tasks->items[i];
        Wafer__Target target = target_of_job(task);
        Wafer__Request request = WAFER__REQUEST__INIT;
        Wafer__EventsRequest body = WAFER__EVENTS_REQUEST__INIT;
        body.target = &target;
        request.body_case = WAFER__REQUEST__BODY_EVENTS;
        request.events = &body;
        if (connection_send(connection, &request) || connection_answer(connection, &response) ||
            response->body_case != WAFER__RESPONSE__BODY_EVENTS)
            return;
        for (size_t j = 0; j < response->events->n_items; j++) {
            const Wafer__Event *event = response->events->items[j];
            if (strcmp(event->kind, "JOB_WARNING") == 0 && event->text)
                add_warning(sweep, task, event->text);
        }
    }
}

Wafer__Job *sweep_representative(const struct sweep *sweep)
{
    Wafer__Job *failed = NULL;

    for (size_t i = 0; i < sweep->tasks->n_items; i++) {
        Wafer__Job *task = sweep->tasks->items[i];
        if (!job_state_is_terminal(task->state))
            return task;
        if (!failed && run_has_failed(task))
            failed = task;
    }
    return failed ? failed : sweep->tasks->items[0];
}

char *sweep_summary(const struct sweep *sweep)
{
    const Wafer__JobList *tasks = sweep->tasks;
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    const char *separator = ":";

    buffer_format(&text, "array %" PRIu64 " %s", sweep->id, tasks->items[0]->name);
    for (Wafer__Job__State state = 0; state < JOB_STATES; state++) {
        owned(buffer_done) struct buffer ids = BUFFER_EMPTY;
        size_t count = 0;
        for (size_t i = 0; i < tasks->n_items; i++)
            if (tasks->items[i]->state == state && ++count <= NAMED_MAX &&
                run_has_failed(tasks->items[i]))
                buffer_format(&ids, " %s%s", count == 1 ? "(" : "",
                              job_id_text(tasks->items[i]).text);
        if (!count)
            continue;
        buffer_format(&text, "%s %zu ", separator, count);
        for (const char *name = job_state_name(state); *name; name++)
            buffer_format(&text, "%c", tolower((unsigned char)*name));
        if (ids.length)
            buffer_format(&text, "%.*s%s)", (int)ids.length, buffer_data(&ids),
                          count > NAMED_MAX ? " ..." : "");
        separator = ",";
    }
    return buffer_text(&text);
}

const Wafer__Job *sweep_substitute(const struct command *command, const Wafer__Target *target,
                                   const struct sweep *sweep, const Wafer__Job *job)
{
    bool is_given_id = target->has_job && command->target_count > 0;

    if (!sweep->tasks || (is_given_id && !command_is_for_people(command)))
        return NULL;
    const Wafer__Job *task = sweep_representative(sweep);
    return job->state == WAFER__JOB__STATE__SUCCEEDED && task->state != job->state ? task : NULL;
}

void sweep_attach_summary(const struct sweep *sweep, Wafer__Job *job)
{
    if (!sweep->tasks)
        return;
    Wafer__Job__ArraySummary *summary = message_create(&wafer__job__array_summary__descriptor);
    summary->failed_jobs = memory_new(sweep->tasks->n_items * sizeof(*summary->failed_jobs));
    summary->jobs = memory_new(sweep->tasks->n_items * sizeof(*summary->jobs));
    summary->has_active = summary->has_succeeded = summary->has_failed = true;
    SET(summary, state, sweep_representative(sweep)->state);
    for (size_t i = 0; i < sweep->tasks->n_items; i++) {
        const Wafer__Job *task = sweep->tasks->items[i];
        summary->jobs[summary->n_jobs++] = task->id;
        if (!job_state_is_terminal(task->state))
            summary->active++;
        else if (run_has_failed(task))
            summary->failed_jobs[summary->n_failed_jobs++] = task->id;
        else
            summary->succeeded++;
    }
    summary->failed = (uint32_t)summary->n_failed_jobs;
    job->array_summary = summary;
}

int sweep_note(const struct command *command, struct connection *connection,
               const Wafer__Target *target, const Wafer__Job *job)
{
    owned(sweep_done) struct sweep sweep = { .tasks = NULL };

    if (sweep_read(connection, target, job, &sweep) || !sweep.tasks)
        return 0;
    owned(free) char *summary = sweep_summary(&sweep);
    message_note(command, "%s", summary);
    for (size_t i = 0; i < sweep.tasks->n_items; i++)
        if (run_has_failed(sweep.tasks->items[i]))
            return job_state_exit(sweep.tasks->items[i]->state);
    return 0;
}

void sweep_print_heading(const struct command *command, const struct sweep *sweep)
{
    owned(free) char *summary = sweep_summary(sweep);

    page_heading(command, run_has_failed(sweep_representative(sweep)) ? STYLE_BAD : STYLE_NONE,
                 "%s", summary);
}

/* The best finite value, among the tasks that have not failed. */
static const Wafer__Job *find_best(const Wafer__JobList *tasks, const char *metric, bool is_highest)
{
    const Wafer__Job *best = NULL;
    double best_value = 0, value;

    for (size_t i = 0; i < tasks->n_items; i++)
        if (!run_has_failed(tasks->items[i]) && job_metric(tasks->items[i], metric, &value) &&
            isfinite(value) && (!best || (is_highest ? value > best_value : value < best_value))) {
            best = tasks->items[i];
            best_value = value;
        }
    return best;
}

/* By --sort, or else the job's quality metric, or else the lower loss. */
static void print_best(const struct command *command, const Wafer__JobList *tasks,
                       const struct list_order *order, const Wafer__QualitySpec *quality)
{
    const char *metric = find_best(tasks, "eval_loss", false) ? "eval_loss" : "loss";
    bool is_highest = quality && quality->direction == WAFER__QUALITY_SPEC__DIRECTION__above;

    if (order->metric) {
        metric = order->metric;
        is_highest = order->descends;
    } else if (quality && quality->metric && find_best(tasks, quality->metric, false)) {
        metric = quality->metric;
    }
    const Wafer__Job *best = find_best(tasks, metric, is_highest);
    if (!best)
        return;
    page_format(command, "best", "%s, with %s %s", job_id_text(best).text,
                order->metric ? metric : job_metric_printed_name(best, metric),
                job_metric_text(best, metric).text);
    owned(buffer_done) struct buffer words = BUFFER_EMPTY;
    for (size_t i = 0; i < best->n_command; i++)
        buffer_format(&words, "%s%s", i ? " " : "", best->command[i]);
    owned(free) char *line = buffer_text(&words);
    if (*line)
        page_field(command, "", line);
}

static void print_vault_outputs(const struct command *command, const struct sweep *sweep)
{
    const Wafer__JobList *tasks = sweep->tasks;
    const Wafer__Job *first_missing = NULL;
    size_t missing = 0;

    for (size_t i = 0; i < tasks->n_items; i++)
        if (job_ended_without_backup(tasks->items[i]) && ++missing == 1)
            first_missing = tasks->items[i];
    if (first_missing)
        page_format(command, "outputs",
                    "%zu of %zu tasks ended without a verified backup; see: wafer show %s", missing,
                    tasks->n_items, job_id_text(first_missing).text);
    if (missing < tasks->n_items)
        page_format(command, missing ? "" : "outputs",
                    "to copy those that the vault has, run: wafer fetch %" PRIu64, sweep->id);
}

static void print_tasks(const struct command *command, const struct sweep *sweep)
{
    owned(job_list_free) struct job_list *list = job_list_new(command);
    const Wafer__JobList *tasks = sweep->tasks;
    size_t shown = 0;

    for (size_t i = 0; i < tasks->n_items; i++) {
        bool fits = shown < ROWS_MAX && !map_get(&sweep->failures.repeats, tasks->items[i]->id);
        if (fits || command->format == FORMAT_WIDE) {
            job_list_add(list, tasks->items[i], NULL);
            shown++;
        }
    }
    job_list_print_table(list);
    if (shown < tasks->n_items)
        printf("%zu of %zu tasks shown; -o wide shows all\n", shown, tasks->n_items);
}

int sweep_print(const struct command *command, const struct sweep *sweep,
                const Wafer__JobSpec *spec)
{
    Wafer__JobList *tasks = sweep->tasks;
    struct list_order order = { .is_given = false };
    int exit = list_order_read(command, &wafer__job__descriptor, &order);

    if (!exit)
        exit = list_order_check(command, &order, tasks);
    if (!exit) {
        sweep_print_heading(command, sweep);
        list_order_sort(&order, (ProtobufCMessage **)tasks->items, tasks->n_items);
        print_best(command, tasks, &order, spec ? spec->quality : NULL);
        if (program_outputs_are_private(spec))
            print_vault_outputs(command, sweep);
        for (size_t i = 0; i < sweep->warnings.count; i++)
            page_field(command, "warning", sweep->warnings.items[i]);
        sweep_failures_print(command, &sweep->failures);
        print_tasks(command, sweep);
    }
    list_order_done(&order);
    return exit;
}
