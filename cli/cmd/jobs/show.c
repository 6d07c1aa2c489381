#include <stdio.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "base/strings.h"
#include "cli/client/jobs/attach.h"
#include "cli/client/connection.h"
#include "cli/client/jobs/sweep.h"
#include "cli/client/jobs/targets.h"
#include "cli/cmd/in_place/comparison.h"
#include "cli/cmd/jobs/report.h"
#include "cli/client/jobs/warnings.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/text/user.h"
#include "cli/view/jobs/job_page.h"
#include "cli/view/noun.h"
#include "cli/view/output.h"
#include "gpu/vendor.h"
#include "model/bind/bind.h"
#include "model/job/job.h"
#include "model/message.h"

enum { GPU_PLACES_SHOWN = 4 };

struct shown {
    const struct command *command;
    Wafer__Response **responses; /* NULL: refused, and told */
    struct sweep *sweeps;
    char **gpus; /* for job_page_print() */
    size_t count;
    Wafer__Response *systems; /* NULL: not needed yet, or refused */
};

static int print_spec(const struct shown *shown, const Wafer__JobSpec *spec)
{
    if (!spec)
        return message_fail(shown->command, EXIT_DENIED,
                            "you do not have permission to read this job file");
    if (shown->command->format == FORMAT_NDJSON ||
        (shown->command->format == FORMAT_JSON && shown->count > 1)) {
        output_json_line(&spec->base);
    } else if (shown->command->format == FORMAT_JSON) {
        output_json(&spec->base);
    } else {
        owned(free) char *text = bind_yaml_text(&spec->base);
        printf("%s%s", shown->count > 1 ? "---\n" : "", text);
    }
    return 0;
}

static int print_specs(const struct shown *shown)
{
    int exit = 0;

    for (size_t i = 0; i < shown->count; i++) {
        int failed = shown->responses[i] ? print_spec(shown, shown->responses[i]->show->spec) : 0;
        exit = exit ? exit : failed;
    }
    return exit;
}

/* For scripts: one job is an item, several are a list. */
static bool print_formatted(const struct shown *shown)
{
    Wafer__JobList list = WAFER__JOB_LIST__INIT;
    bool is_printed = true;

    list.items = memory_new(shown->count * sizeof(*list.items));
    for (size_t i = 0; i < shown->count; i++)
        if (shown->responses[i])
            list.items[list.n_items++] = shown->responses[i]->show->job;
    if (list.n_items == 1 && shown->count == 1)
        is_printed = noun_print_item(shown->command, &job_noun, &list.items[0]->base, false);
    else if (list.n_items)
        is_printed = noun_print_list(shown->command, &job_noun, &list.base);
    free(list.schema);
    if (list.generated_at)
        wafer__time__free_unpacked(list.generated_at, NULL);
    free(list.items);
    return is_printed;
}

/* For example, "RTX 4090 on ws2". NULL if no system of the attempt reports a GPU model. */
static char *describe_gpus(const Wafer__Attempt *attempt, const Wafer__SystemList *list)
{
    owned(strings_done) struct strings places = { NULL, 0 };
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < list->n_items; i++) {
        const Wafer__System *system = list->items[i];
        size_t at = 0, seen = 0;
        while (at < attempt->n_systems && strcmp(attempt->systems[at], system->name) != 0)
            at++;
        if (at == attempt->n_systems || !system->host || !system->n_gpus || !system->gpus[0]->model)
            continue;
        const char *model = gpu_vendor.short_model(system->gpus[0]->model);
        owned(free) char *place =
            attempt->n_systems == 1 && system->n_gpus == 1
                ? text_format("%s on %s, GPU %u", model, system->host, system->gpus[0]->index)
                : text_format("%s on %s", model, system->host);
        while (seen < places.count && strcmp(places.items[seen], place) != 0)
            seen++;
        if (seen == places.count)
            strings_add(&places, TAKE(place));
    }
    for (size_t i = 0; i < places.count && i < GPU_PLACES_SHOWN; i++)
        buffer_format(&text, "%s%s", i ? ", " : "", places.items[i]);
    if (places.count > GPU_PLACES_SHOWN)
        buffer_format(&text, " and %zu more", places.count - GPU_PLACES_SHOWN);
    return places.count ? buffer_text(&text) : NULL;
}

static const Wafer__SystemList *read_systems(struct shown *shown)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SystemListRequest body = WAFER__SYSTEM_LIST_REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_SYSTEM_LIST;
    request.system_list = &body;
    if (!shown->systems)
        connection_try(shown->command, &request, BIT(WAFER__RESPONSE__BODY_SYSTEMS),
                       &shown->systems);
    return shown->systems ? shown->systems->systems : NULL;
}

/* Add the cost of the job's faults, and the GPUs of a program's last attempt, from its report. */
static void add_history(struct shown *shown, size_t i, struct connection *connection)
{
    const Wafer__ShowResponse *show = shown->responses[i]->show;
    Wafer__JobReport *report = NULL;
    Wafer__Target target = target_of_job(show->job);

    if (!show->job->attempt || report_ask(connection, &target, &report))
        return;
    show->job->faults = TAKE(report->faults);
    bool names_gpus = command_is_for_people(shown->command) && !shown->sweeps[i].tasks &&
                      show->spec && show->spec->program && report->n_attempts &&
                      (job_state_is_terminal(show->job->state) ||
                       (show->job->systems && show->job->systems->n_allocated));
    const Wafer__SystemList *systems = names_gpus ? read_systems(shown) : NULL;
    if (systems)
        shown->gpus[i] = describe_gpus(report->attempts[report->n_attempts - 1], systems);
    wafer__job_report__free_unpacked(report, NULL);
}

/* If the target is an array, read its tasks, and put the one that represents it in `show`. */
static int read_sweep(const struct command *command, struct connection *connection,
                      const Wafer__Target *target, Wafer__ShowResponse *show, struct sweep *ret)
{
    int exit = sweep_read(connection, target, show->job, ret);
    const Wafer__Job *task = sweep_substitute(command, target, ret, show->job);

    if (task) {
        wafer__job__free_unpacked(show->job, NULL);
        show->job = MESSAGE_COPY(task);
    }
    sweep_attach_summary(ret, show->job);
    if (command_is_for_people(command)) {
        sweep_read_warnings(connection, ret);
        sweep_failures_read(connection, ret->tasks, &ret->failures);
    }
    return exit;
}

static int print_pages(const struct shown *shown)
{
    owned(comparison_done) struct comparison comparison = { .command = shown->command };
    int exit = 0;

    for (size_t i = 0, printed = 0; i < shown->count; i++) {
        if (!shown->responses[i])
            continue;
        if (printed++)
            putchar('\n');
        comparison_check_job(&comparison, shown->responses[i]->show->job);
        const Wafer__ShowResponse *show = shown->responses[i]->show;
        const struct strings warnings = { show->job->warnings, show->job->n_warnings };
        if (!shown->sweeps[i].tasks)
            job_page_print(shown->command, show, shown->gpus[i], &warnings);
        else if (!exit)
            exit = sweep_print(shown->command, &shown->sweeps[i], show->spec);
    }
    return exit;
}

static int show_targets(struct shown *shown, const struct targets *targets,
                        struct connection *connection)
{
    int worst = 0;

    for (size_t i = 0; i < targets->count && !connection_is_broken(connection); i++) {
        Wafer__Target *target = &targets->items[i];
        int failed = connection_show(connection, target, &shown->responses[i]);
        if (!failed && !command_has(shown->command, FLAG_SPEC))
            failed = read_sweep(shown->command, connection, target, shown->responses[i]->show,
                                &shown->sweeps[i]);
        if (shown->responses[i])
            user_fill(shown->responses[i]->show->job);
        worst = worst ? worst : failed;
    }
    return worst;
}

int run_show(const struct command *command)
{
    owned(targets_done) struct targets targets = { .count = 0 };
    owned(connection_close) struct connection *connection = NULL;
    struct shown shown = { .command = command };

    if (command_has(command, FLAG_ATTEMPTS))
        return report_attempts(command);
    int exit = noun_check_columns(command, &job_noun), failed = 0;

    if (!exit)
        exit = targets_read(command, &targets);
    if (!exit)
        exit = connection_open(command, &connection);
    if (exit)
        return exit;

    shown.count = targets.count;
    shown.responses = memory_new(shown.count * sizeof(*shown.responses));
    shown.sweeps = memory_new(shown.count * sizeof(*shown.sweeps));
    shown.gpus = memory_new(shown.count * sizeof(*shown.gpus));
    exit = show_targets(&shown, &targets, connection);
    for (size_t i = 0; i < shown.count && !command_has(command, FLAG_SPEC); i++)
        if (shown.responses[i]) {
            add_history(&shown, i, connection);
            attach_stderr_tail(command, shown.responses[i]->show->job);
        }
    if (command_has(command, FLAG_SPEC))
        failed = print_specs(&shown);
    else if (!print_formatted(&shown))
        failed = print_pages(&shown);
    for (size_t i = 0; i < shown.count; i++)
        if (shown.responses[i])
            response_free(shown.responses[i]);
    for (size_t i = 0; i < shown.count; i++) {
        sweep_done(&shown.sweeps[i]);
        free(shown.gpus[i]);
    }
    response_free(shown.systems);
    free(shown.gpus);
    free(shown.sweeps);
    free(shown.responses);
    return exit ? exit : failed;
}
