/* `wafer pilot import` and `wafer baseline import`. wafer-baseline reads the runs, and the
 * controller stores them. */
#include <string.h>

#include "base/buffer.h"
#include "base/decimal.h"
#include "base/hint.h"
#include "base/memory.h"
#include "cli/client/helper.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/pilot/pilot.h"
#include "cli/view/reports/pilot_page.h"
#include "evaluation/verdict.h"
#include "model/message.h"

enum { IGNORED_SHOWN = 10 };

static void baseline_free(Wafer__Baseline *runs)
{
    wafer__baseline__free_unpacked(runs, NULL);
}
OWNED_DEFINE(baseline_free, Wafer__Baseline *);

/* Add the runs of a file or an MLflow experiment to *runs, which may be NULL. */
static int read_runs(const struct command *command, const Wafer__Pilot *pilot, const char *source,
                     Wafer__Baseline **runs)
{
    struct flag_values maps = command_values(command, FLAG_MAP);
    const char *experiment = command->values[FLAG_MLFLOW],
               *filter = command->values[FLAG_RUN_FILTER];
    owned(buffer_done) struct buffer lines = BUFFER_EMPTY;
    char target[DECIMAL_TEXT_SIZE];
    ProtobufCMessage *answer;

    for (size_t i = 0; i < maps.count; i++)
        buffer_format(&lines, "%s\n", maps.items[i]);
    decimal_format(pilot->spec->quality->target->micro, target);
    owned(free) char *map = buffer_text(&lines);
    const char *const arguments[] = { experiment ? "mlflow" : "csv",
                                      source,
                                      filter ? filter : "",
                                      pilot->spec->budget->currency,
                                      pilot_metric_name(pilot->spec->quality),
                                      target,
                                      pilot_quality_sign(pilot->spec->quality) < 0 ? "above"
                                                                                   : "below",
                                      map,
                                      NULL };
    int exit =
        helper_run(command, "wafer-baseline", arguments, &wafer__baseline__descriptor, &answer);
    if (exit)
        return exit;
    Wafer__Baseline *more = (Wafer__Baseline *)answer, *all = *runs;
    if (!all) {
        *runs = more;
        return 0;
    }
    for (size_t i = 0; i < more->n_runs; i++)
        MESSAGE_APPEND(all, runs, MESSAGE_COPY(more->runs[i]));
    for (size_t i = 0; i < more->n_ignored; i++)
        MESSAGE_APPEND(all, ignored, text_copy(more->ignored[i]));
    for (size_t i = 0; i < more->n_notes; i++)
        MESSAGE_APPEND(all, notes, text_copy(more->notes[i]));
    owned(free) char *first = all->source;
    all->source = text_format("%s, %s", first, more->source);
    wafer__baseline__free_unpacked(more, NULL);
    return 0;
}

/* A file that is named twice would count its runs twice. */
static int read_files(const struct command *command, const Wafer__Pilot *pilot,
                      Wafer__Baseline **runs)
{
    int exit = 0;

    for (size_t i = 1; !exit && i < command->target_count; i++) {
        owned(free) char *path = realpath(command->targets[i], NULL);
        for (size_t j = 1; path && j < i; j++) {
            owned(free) char *earlier = realpath(command->targets[j], NULL);
            if (earlier && strcmp(path, earlier) == 0)
                return message_fail(command, EXIT_USAGE, "'%s' and '%s' are the same file",
                                    command->targets[j], command->targets[i]);
        }
        exit = read_runs(command, pilot, command->targets[i], runs);
    }
    return exit;
}

static int check(const struct command *command, const Wafer__Pilot *pilot,
                 const Wafer__Baseline *baseline)
{
    struct bind_errors errors = { .count = 0 };
    size_t untimed = 0;

    for (size_t i = 0; i < baseline->n_notes && i < IGNORED_SHOWN; i++)
        message_note(command, "%s", baseline->notes[i]);
    for (size_t i = 0; i < baseline->n_ignored && i < IGNORED_SHOWN; i++)
        message_note(command, "ignored %s", baseline->ignored[i]);
    if (baseline->n_ignored > IGNORED_SHOWN)
        message_note(command, "ignored %zu more", baseline->n_ignored - IGNORED_SHOWN);
    pilot_baseline_check(&(struct bind_report){ .errors = &errors }, baseline);
    int exit = errors.count ? message_bind(command, baseline->source, &errors) : 0;
    bind_errors_done(&errors);
    for (size_t i = 0; i < baseline->n_runs; i++) {
        const Wafer__BaselineRun *run = baseline->runs[i];
        untimed += !run->failed && !run->has_drill && !run->has_time_to_target_s &&
                   !run->has_duration_s && !run->has_step_latency_ms &&
                   !(run->has_tokens_per_s && pilot->setting->has_tokens_per_step);
    }
    if (!exit && untimed)
        message_note(command,
                     "warning: the pilot cannot pass, because %zu runs have no time_to_target_s, "
                     "duration_s or step_latency_ms",
                     untimed);
    return exit;
}

/* Invalid runs can still be replaced now, but not after the first run. */
static void warn_if_invalid(const struct command *command, const Wafer__Pilot *pilot)
{
    owned(pilot_report_free) Wafer__PilotReport *report = pilot_report_new(pilot);

    pilot_report_finish(report);
    for (size_t i = 0; report->verdict == VERDICT(INVALID) && i < report->n_reasons; i++)
        message_note(command, "warning: the verdict will be INVALID. %s", report->reasons[i]);
}

static int store(struct connection **connection, Wafer__Pilot *pilot, bool is_candidate)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__PilotImportRequest body = WAFER__PILOT_IMPORT_REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_PILOT_IMPORT;
    request.pilot_import = &body;
    body.name = pilot->name;
    Wafer__Baseline runs = *(is_candidate ? pilot->imported_candidate : pilot->imported);
    runs.n_notes = 0;
    body.baseline = &runs;
    body.has_candidate = body.candidate = is_candidate;
    return connection_call_again(connection, &request, PILOTS, &response);
}

int run_baseline_import(const struct command *command)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(response_free) Wafer__Response *response = NULL;
    bool from_mlflow = command_has(command, FLAG_MLFLOW),
         stores = !command_has(command, FLAG_DRY_RUN);
    Wafer__PilotRun__Kind arm = RUN_KIND(baseline);

    if (strcmp(command->verb->group, "pilot") == 0 && !command_has(command, FLAG_ARM))
        return message_fail(command, EXIT_USAGE, "specify --arm candidate or --arm baseline");
    if (from_mlflow == (command->target_count >= 2))
        return message_fail(command, EXIT_USAGE,
                            "specify a pilot, and either files or --mlflow EXPERIMENT");
    if (!from_mlflow && command_has(command, FLAG_RUN_FILTER))
        return message_fail(command, EXIT_USAGE, "--filter requires --mlflow");
    int exit = noun_check_columns(command, &pilot_noun);
    if (!exit)
        exit = pilot_read_arm(command, &arm);
    if (!exit)
        exit = pilot_fetch(command, &connection, &response);
    if (exit)
        return exit;
    Wafer__Pilot *pilot = response->pilots->items[0];
    if (!pilot_trains(pilot->spec))
        return message_fail(command, EXIT_DATA,
                            "pilot %s compares only serving, so it takes no runs" HINT
                            "use 'wafer serve bench --pilot'",
                            pilot->name);
    bool is_candidate = arm == RUN_KIND(candidate);
    Wafer__Baseline **runs = is_candidate ? &pilot->imported_candidate : &pilot->imported;
    owned(baseline_free) Wafer__Baseline *earlier = TAKE(*runs); /* from this copy only */
    exit = from_mlflow ? read_runs(command, pilot, command->values[FLAG_MLFLOW], runs)
                       : read_files(command, pilot, runs);
    if (exit || !*runs)
        return exit;
    pilot->jobs_planned = pilot_job_count(pilot);
    exit = check(command, pilot, *runs);
    if (!exit && stores)
        exit = store(&connection, pilot, is_candidate);
    if (exit)
        return exit;
    if (earlier)
        message_note(command,
                     "warning: this import %s the %zu row%s of the %s from %s; to add rows, give "
                     "the earlier files too",
                     stores ? "replaced" : "would replace", earlier->n_runs,
                     earlier->n_runs == 1 ? "" : "s", pilot_kind_name(arm), earlier->source);
    warn_if_invalid(command, pilot);
    if (command_is_for_people(command) && !command_has(command, FLAG_QUIET))
        baseline_page_print(command, *runs);
    if (stores || !command_is_for_people(command))
        pilot_print_result(command, pilot,
                           is_candidate ? "candidate imported" : "baseline imported",
                           pilot_next_verb(pilot));
    return 0;
}
