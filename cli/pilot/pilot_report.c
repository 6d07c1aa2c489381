/* `wafer pilot report`: collect the attempts and metrics of each job, and evaluate them. */
#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "base/hint.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/pilot/pilot.h"
#include "cli/view/output.h"
#include "cli/view/reports/pilot_page.h"
#include "evaluation/measure.h"
#include "evaluation/verdict.h"
#include "model/files/data_state.h"
#include "model/message.h"

static void seen_freep(Wafer__Provenance__Dataset **seen)
{
    protobuf_c_message_free_unpacked(&(*seen)->base, NULL);
}

/* Add the states that the run has seen itself to `seen`, which only serves as a list. */
static void add_states(const Wafer__JobReport *run, Wafer__Provenance__Dataset *seen)
{
    for (size_t i = 0; run->provenance && i < run->provenance->n_datasets; i++) {
        const Wafer__Provenance__Dataset *dataset = run->provenance->datasets[i];
        for (size_t n = 0; n < dataset->n_states; n++)
            if (dataset->states[n]->job == run->job->id)
                MESSAGE_APPEND(seen, states, MESSAGE_COPY(dataset->states[n]));
    }
}

/* The first two states of the dataset that have this relation. */
static bool find_pair(const Wafer__Provenance__Dataset *seen, const char *dataset,
                      enum data_relation relation, const Wafer__DataState *ret[2])
{
    for (size_t later = 1; later < seen->n_states; later++)
        for (size_t i = 0; i < later && strcmp(seen->states[later]->dataset, dataset) == 0; i++)
            if (data_states_compare(seen->states[i], seen->states[later]) == relation) {
                ret[0] = seen->states[i];
                ret[1] = seen->states[later];
                return true;
            }
    return false;
}

static void warn_of_data(const Wafer__Provenance__Dataset *seen, Wafer__PilotReport *report)
{
    for (size_t i = 0; i < seen->n_states; i++) {
        const char *dataset = seen->states[i]->dataset;
        const Wafer__DataState *pair[2];
        size_t first = 0;
        while (strcmp(seen->states[first]->dataset, dataset) != 0)
            first++;
        if (first == i && find_pair(seen, dataset, DATA_CHANGED, pair))
            MESSAGE_APPEND(report, warnings,
                           text_format("Dataset %s differs between attempt %" PRIu32
                                       " of job %" PRIu64 " and attempt %" PRIu32 " of job %" PRIu64
                                       ", so the runs may not be comparable.",
                                       dataset, pair[0]->last_attempt, pair[0]->job,
                                       pair[1]->first_attempt, pair[1]->job));
        else if (first == i && find_pair(seen, dataset, DATA_SAME_SIZE, pair))
            MESSAGE_APPEND(report, warnings,
                           text_format("Dataset %s has as many files and bytes in pool %s as in "
                                       "pool %s. Names and times are not compared between pools.",
                                       dataset, pair[0]->pool ?: "n/a", pair[1]->pool ?: "n/a"));
    }
}

static int add_job(struct connection *connection, const Wafer__PilotRun *run,
                   Wafer__PilotReport *report, size_t *deleted, Wafer__Provenance__Dataset *seen)
{
    owned(response_free) Wafer__Response *attempts = NULL;
    owned(response_free) Wafer__Response *metrics = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ReportRequest of_attempts = WAFER__REPORT_REQUEST__INIT;
    Wafer__SeriesRequest of_metrics = WAFER__SERIES_REQUEST__INIT;
    Wafer__Target target = WAFER__TARGET__INIT;

    target.has_job = true;
    target.job = run->job;
    of_attempts.target = of_metrics.target = &target;
    request.body_case = WAFER__REQUEST__BODY_REPORT;
    request.report = &of_attempts;
    int exit = connection_call(connection, &request, BIT(WAFER__RESPONSE__BODY_REPORT), &attempts);
    request.body_case = WAFER__REQUEST__BODY_SERIES;
    request.series = &of_metrics;
    if (!exit)
        exit =
            connection_call(connection, &request, BODY_BIT(WAFER__RESPONSE__BODY_SERIES), &metrics);
    if (exit)
        return exit;
    *deleted += metrics->warning != NULL;
    add_states(attempts->report, seen);
    MESSAGE_APPEND(report, runs,
                   measure_job(report->pilot, run, attempts->report, metrics->series));
    return 0;
}

int run_pilot_report(const struct command *command)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(response_free) Wafer__Response *response = NULL;
    const char *format = command->values[FLAG_PILOT_FORMAT];
    bool is_json = format && strcasecmp(format, "json") == 0;
    struct document document = { .command = command,
                                 .is_html = format && strcasecmp(format, "html") == 0 };

    if (format && !is_json && !document.is_html && strcasecmp(format, "table") != 0)
        return message_fail(command, EXIT_USAGE,
                            "--format: unknown format '%s'" HINT "use table, json or html", format);
    int exit = output_check_document(command);
    if (!exit)
        exit = pilot_fetch(command, &connection, &response);
    if (exit)
        return exit;
    owned(pilot_report_free) Wafer__PilotReport *report =
        pilot_report_new(response->pilots->items[0]);
    report->generated_at = TAKE(response->pilots->generated_at);
    size_t deleted = 0;
    owned(seen_free) Wafer__Provenance__Dataset *seen =
        message_create(&wafer__provenance__dataset__descriptor);
    for (size_t i = 0; !exit && i < report->pilot->n_runs; i++)
        exit = add_job(connection, report->pilot->runs[i], report, &deleted, seen);
    if (exit)
        return exit;
    pilot_report_finish(report);
    warn_of_data(seen, report);
    if (deleted)
        pilot_report_note_deleted(report, deleted);
    if (is_json)
        output_json(&report->base);
    else if (!format && command->format == FORMAT_PLAIN)
        pilot_page_print_plain(report);
    else if (format || !output_document(command, &report->base))
        pilot_page_print(&document, report);
    return 0;
}
