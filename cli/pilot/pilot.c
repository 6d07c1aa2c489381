/* `wafer pilot ls`, `status`, `run` and `close`. */
#include "cli/pilot/pilot.h"

#include <inttypes.h>
#include <string.h>

#include "base/duration.h"
#include "base/hint.h"
#include "base/memory.h"
#include "cli/client/jobs/warnings.h"
#include "cli/client/list_poll.h"
#include "cli/client/submission.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/spec/code/snapshot.h"
#include "cli/text/table.h"
#include "cli/text/units.h"
#include "cli/text/user.h"
#include "cli/view/output.h"
#include "cli/view/page.h"
#include "model/job/job.h"
#include "model/message.h"
#include "model/pilot/pilot.h"

enum { POLL_US = 250000 };

int pilot_fetch(const struct command *command, struct connection **connection,
                Wafer__Response **response)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__PilotListRequest body = WAFER__PILOT_LIST_REQUEST__INIT;
    int exit = *connection ? 0 : connection_open(command, connection);

    response_free(TAKE(*response));
    request.body_case = WAFER__REQUEST__BODY_PILOT_LIST;
    request.pilot_list = &body;
    body.name = (char *)command->targets[0];
    if (!exit)
        exit = connection_call_again(connection, &request, PILOTS, response);
    if (!exit && (*response)->pilots->n_items != 1)
        exit = message_fail(command, EXIT_PROTOCOL, "the controller's reply has no pilot");
    return exit;
}

int pilot_read_arm(const struct command *command, Wafer__PilotRun__Kind *arm)
{
    const char *name = command->values[FLAG_ARM];

    if (!name)
        return 0;
    *arm = strcasecmp(name, "candidate") == 0 ? RUN_KIND(candidate) : RUN_KIND(baseline);
    if (strcasecmp(name, pilot_kind_name(*arm)) != 0)
        return message_fail(command, EXIT_USAGE, "--arm must be candidate or baseline");
    return 0;
}

/* The first arm whose runs are still to be imported, or NULL. */
static const char *arm_to_import(const Wafer__Pilot *pilot)
{
    if (pilot->spec->candidate->platform && !pilot->imported_candidate)
        return "candidate";
    return pilot->spec->baseline->platform && !pilot->imported ? "baseline" : NULL;
}

/* The first arm of a pilot of only serving that is still to be measured, or NULL. */
static const char *arm_to_measure(const Wafer__Pilot *pilot)
{
    for (Wafer__PilotRun__Kind arm = RUN_KIND(candidate); arm <= RUN_KIND(baseline); arm++)
        if (!pilot_trains(pilot->spec) && !pilot_benchmark_counts(pilot, arm))
            return pilot_kind_name(arm);
    return NULL;
}

const char *pilot_next_verb(const Wafer__Pilot *pilot)
{
    if (!pilot_trains(pilot->spec))
        return arm_to_measure(pilot) ? "bench" : "report";
    if (arm_to_import(pilot))
        return "import";
    return pilot->n_runs < pilot_job_count(pilot) ? "run" : "report";
}

/* ---- output ---- */

static unsigned count_in(const Wafer__Pilot *pilot, Wafer__Job__State state)
{
    unsigned count = 0;

    for (size_t i = 0; i < pilot->n_runs; i++)
        count += pilot->runs[i]->state == state;
    return count;
}

static struct unit_text amount(const Wafer__Money *money)
{
    return money ? units_decimal(money->micro, 2) : (struct unit_text){ "n/a" };
}

static char *progress_text(const Wafer__Pilot *pilot)
{
    unsigned running = 0;

    for (size_t i = 0; i < pilot->n_runs; i++)
        running += job_state_has_systems(pilot->runs[i]->state);
    return text_format("%u of %u jobs ended, %u running; spent %s of %s %s", pilot->jobs_ended,
                       pilot->jobs_planned, running, amount(pilot->spent).text,
                       amount(pilot->spec->budget).text, pilot->spec->budget->currency);
}

static char *name_of(const ProtobufCMessage *item)
{
    return text_copy(((const Wafer__Pilot *)item)->name);
}

static void print_plain(const ProtobufCMessage *item)
{
    const Wafer__Pilot *pilot = (const Wafer__Pilot *)item;
    struct record record = { 0 };

    output_text(&record, pilot->name);
    output_text(&record, pilot_state_name(pilot->state));
    output_text(&record, user_name(pilot->uid));
    output_number(&record, true, pilot->jobs_ended);
    output_number(&record, true, pilot->jobs_planned);
    output_text(&record, amount(pilot->spent).text);
    output_text(&record, pilot->spec->budget->currency);
    output_end(&record);
}

const struct noun pilot_noun = {
    .item_schema = "wafer.pilot/v1",
    .list_schema = "wafer.pilot.list/v1",
    .type = &wafer__pilot__descriptor,
    .envelope = &wafer__pilot_item__descriptor,
    .name = name_of,
    .plain = print_plain,
};

static void print_table(const struct command *command, const ProtobufCMessage *message)
{
    static const struct column columns[] = {
        { "NAME", 12, 0, false },     { "STATE", 0, 0, false }, { "USER", 8, 2, false },
        { "JOBS ENDED", 0, 0, true }, { "SPENT", 0, 0, true },  { "BUDGET", 0, 0, true },
        { "END", 0, 1, false },
    };
    const Wafer__PilotList *list = (const Wafer__PilotList *)message;
    owned(table_free) struct table *table = table_new(columns, ELEMENTS(columns), &command->out);
    owned(free) char *count = noun_count(message, "pilot");

    for (size_t i = 0; i < list->n_items; i++) {
        const Wafer__Pilot *pilot = list->items[i];
        table_cell(table, STYLE_NONE, pilot->name);
        table_cell(table, STYLE_NONE, pilot_state_name(pilot->state));
        table_cell(table, STYLE_NONE, user_name(pilot->uid));
        table_format(table, STYLE_NONE, "%u/%u", pilot->jobs_ended, pilot->jobs_planned);
        table_cell(table, STYLE_NONE, amount(pilot->spent).text);
        table_format(table, STYLE_NONE, "%s %s", amount(pilot->spec->budget).text,
                     pilot->spec->budget->currency);
        table_format(table, STYLE_NONE, "%.10s",
                     units_time(pilot->spec->end->us, command->utc).text);
    }
    table_print(table, !command_has(command, FLAG_NO_HEADER));
    output_line(command, "%s", count);
}

static void print_arm(const struct command *command, const Wafer__Pilot *pilot,
                      Wafer__PilotRun__Kind kind, const Wafer__PilotArm *arm)
{
    const Wafer__Baseline *imported = pilot_imported(pilot, kind);
    const char *name = pilot_kind_name(kind);

    if (!pilot_trains(pilot->spec))
        page_format(command, name, "%s, %s", arm->pool,
                    pilot_benchmark_counts(pilot, kind) ? "measured" : "not measured yet");
    else if (imported)
        page_format(command, name, "%zu runs from %s", imported->n_runs, imported->source);
    else if (arm->platform)
        page_format(command, name, "%s, not imported yet", arm->platform);
    else
        page_format(command, name, "%u runs in pool %s", pilot->spec->runs, arm->pool);
}

static void print_page(const struct command *command, const Wafer__Pilot *pilot)
{
    static const struct column columns[] = {
        { "JOBID", 0, 0, true },
        { "KIND", 0, 0, false },
        { "SEED", 0, 0, true },
        { "STATE", 0, 0, false },
    };
    owned(table_free) struct table *table = table_new(columns, ELEMENTS(columns), &command->out);
    owned(free) char *progress = progress_text(pilot);
    const Wafer__PilotSpec *spec = pilot->spec;

    page_heading(command, STYLE_NONE, "pilot %s  %s", pilot->name, pilot_state_name(pilot->state));
    page_field(command, "question", spec->question);
    page_field(command, "owner", user_name(pilot->uid));
    print_arm(command, pilot, RUN_KIND(candidate), spec->candidate);
    print_arm(command, pilot, RUN_KIND(baseline), spec->baseline);
    if (pilot_trains(spec))
        page_field(command, "progress", progress);
    page_field(command, "end", units_time(spec->end->us, command->utc).text);
    if (pilot->reason)
        page_field(command, "reason", pilot->reason);
    for (size_t i = 0; i < pilot->n_runs; i++) {
        table_format(table, STYLE_NONE, "%" PRIu64, pilot->runs[i]->job);
        table_cell(table, STYLE_NONE, pilot_kind_name(pilot->runs[i]->kind));
        table_format(table, STYLE_NONE, "%" PRIu64, pilot->runs[i]->seed);
        table_cell(table, STYLE_NONE, job_state_name(pilot->runs[i]->state));
    }
    if (pilot->n_runs)
        table_print(table, !command_has(command, FLAG_NO_HEADER));
}

void pilot_print_result(const struct command *command, const Wafer__Pilot *pilot, const char *news,
                        const char *next_verb)
{
    const char *arm = strcmp(next_verb, "import") == 0 ? arm_to_import(pilot) : NULL;

    if (noun_print_item(command, &pilot_noun, &pilot->base, false) ||
        command_has(command, FLAG_QUIET))
        return;
    if (strcmp(next_verb, "bench") == 0)
        output_line(command, "pilot %s: %s; next: wafer serve bench URL --pilot %s --arm %s",
                    pilot->name, news, pilot->name, arm_to_measure(pilot));
    else
        output_line(command, "pilot %s: %s; next: wafer pilot %s %s%s%s", pilot->name, news,
                    next_verb, pilot->name, arm ? " FILE --arm " : "", arm ? arm : "");
}

/* ---- ls, status, close ---- */

int run_pilot_ls(const struct command *command)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__PilotListRequest body = WAFER__PILOT_LIST_REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_PILOT_LIST;
    request.pilot_list = &body;
    return list_poll(command, &pilot_noun, &request, PILOTS, print_table);
}

int run_pilot_status(const struct command *command)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(response_free) Wafer__Response *response = NULL;
    int exit = noun_check_columns(command, &pilot_noun);

    if (!exit)
        exit = pilot_fetch(command, &connection, &response);
    if (!exit && !noun_print_item(command, &pilot_noun, &response->pilots->items[0]->base, false))
        print_page(command, response->pilots->items[0]);
    return exit;
}

int run_pilot_close(const struct command *command)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__PilotCloseRequest body = WAFER__PILOT_CLOSE_REQUEST__INIT;
    int exit = noun_check_columns(command, &pilot_noun);

    request.body_case = WAFER__REQUEST__BODY_PILOT_CLOSE;
    request.pilot_close = &body;
    body.name = (char *)command->targets[0];
    body.reason = (char *)command->values[FLAG_REASON];
    body.has_cancel = body.cancel = command_has(command, FLAG_YES);
    if (!exit)
        exit = connection_ask(command, &request, PILOTS, &response);
    if (!exit && response->pilots->n_items)
        pilot_print_result(command, response->pilots->items[0], "closed", "report");
    return exit;
}

/* ---- run ---- */

static void note_approval(const struct command *command, struct connection *connection, uint64_t id)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Target target = WAFER__TARGET__INIT;

    SET(&target, job, id);
    if (id && connection_try_show(connection, &target, &response) == 0 && response &&
        response->show->job->n_approvals)
        message_note(command, "the runs wait for approval %s, which covers them all",
                     response->show->job->approvals[0]);
}

/* Record the code of all runs in the pilot's job, and pack its snapshot if it has one. */
static int read_code(const struct command *command, const Wafer__Pilot *pilot, struct buffer *ret)
{
    Wafer__JobSpec *job = pilot->spec->job;
    struct command quiet = *command; /* `pilot new` has printed the warnings */

    quiet.values[FLAG_QUIET] = "";
    int exit = pilot_preflight(&quiet, pilot->spec);
    return exit || !job->program->snapshot ? exit : snapshot_pack(command, job, ret);
}

/* The first run is held until its snapshot is stored. An interrupted upload is repeated. */
static int store_snapshot(const struct command *command, struct connection **connection,
                          const Wafer__Program *program, uint64_t id, const struct buffer *archive)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Target target = WAFER__TARGET__INIT;
    struct command repeatable = *command;

    SET(&target, job, id);
    int exit = connection_show(*connection, &target, &response);
    if (exit)
        return exit;
    const Wafer__JobSpec *first = response->show->spec;
    if (!first || strcmp(first->program->snapshot->digest, program->snapshot->digest) != 0)
        return message_fail(command, EXIT_DATA,
                            "%s has changed, and the pilot's snapshot was not stored" HINT
                            "close the pilot, and register a new one",
                            program->workdir);
    repeatable.values[FLAG_KEY] = ""; /* a failure does not cancel the run */
    owned(response_free) Wafer__Response *held = message_create(&wafer__response__descriptor);
    held->body_case = WAFER__RESPONSE__BODY_JOB;
    held->job = TAKE(response->show->job);
    return snapshot_send(&repeatable, connection, archive, NULL, &held);
}

static int launch(const struct command *command, struct connection **connection,
                  const Wafer__Pilot *pilot)
{
    owned(buffer_done) struct buffer archive = BUFFER_EMPTY;
    const Wafer__JobSpec *job = pilot->spec->job;
    const Wafer__Program *program = job ? job->program : NULL;
    bool lacks_snapshot = program && program->snapshot && pilot->n_runs == 1 &&
                          pilot->runs[0]->state == WAFER__JOB__STATE__HELD;
    bool is_first = program && !pilot->n_runs && pilot->jobs_planned;
    int exit = is_first || lacks_snapshot ? read_code(command, pilot, &archive) : 0;

    if (!exit && lacks_snapshot)
        exit = store_snapshot(command, connection, program, pilot->runs[0]->job, &archive);
    if (exit)
        return exit;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__PilotLaunchRequest body = WAFER__PILOT_LAUNCH_REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_PILOT_LAUNCH;
    request.pilot_launch = &body;
    body.name = pilot->name;
    if (pilot->n_runs < pilot->jobs_planned)
        submission_check_mount(command, pilot->spec->job);
    for (body.index = (uint32_t)pilot->n_runs; body.index < pilot->jobs_planned; body.index++) {
        owned(response_free) Wafer__Response *response = NULL;
        bool sends_code = is_first && body.index == 0;
        body.snapshot = sends_code ? program->snapshot : NULL;
        bool has_files = sends_code && job->code && job->code->n_files;
        body.code = has_files ? job->code : NULL;
        exit = connection_call_again(connection, &request, PILOTS | BIT(WAFER__RESPONSE__BODY_JOB),
                                     &response);
        bool is_job = !exit && response->body_case == WAFER__RESPONSE__BODY_JOB;
        if (!exit && sends_code && program->snapshot)
            exit = store_snapshot(
                command, connection, program,
                is_job ? response->job->id : response->pilots->items[0]->runs[0]->job, &archive);
        if (!exit && body.index == 0)
            note_approval(command, *connection, is_job ? response->job->id : 0);
        if (exit && body.index > 0 && pilot->state == WAFER__PILOT__STATE__OPEN)
            message_note(command,
                         "%u of %u jobs are submitted; run this command again to submit the rest",
                         body.index, pilot->jobs_planned);
        if (exit)
            return exit;
    }
    return 0;
}

static void tell_changes(const struct command *command, const Wafer__Pilot *before,
                         const Wafer__Pilot *pilot)
{
    for (size_t i = 0; i < before->n_runs && i < pilot->n_runs; i++) {
        const Wafer__PilotRun *run = pilot->runs[i];
        bool was_killed = run->has_killed_attempt && !before->runs[i]->has_killed_attempt;
        bool is_news = job_state_is_terminal(run->state) || run->state == WAFER__JOB__STATE__HELD;
        if (was_killed || (is_news && run->state != before->runs[i]->state))
            message_note(command, "[%u/%u] job %" PRIu64 " (%s, seed %" PRIu64 "): %s",
                         pilot->jobs_ended, pilot->jobs_planned, run->job,
                         pilot_kind_name(run->kind), run->seed,
                         is_news ? job_state_name(run->state) : "killed to test recovery");
    }
}

static void print_warnings(struct warnings *warnings, struct connection *connection,
                           const Wafer__Pilot *before, const Wafer__Pilot *pilot)
{
    for (size_t i = 0; i < before->n_runs && i < pilot->n_runs; i++) {
        owned(response_free) Wafer__Response *response = NULL;
        Wafer__Target target = WAFER__TARGET__INIT;
        target.has_job = true;
        target.job = pilot->runs[i]->job;
        if (pilot->runs[i]->state != before->runs[i]->state &&
            connection_try_show(connection, &target, &response) == 0 && response)
            warnings_print(warnings, response->show->job);
    }
}

/* Poll until all jobs have ended. *response is then the latest state. */
static int follow(const struct command *command, struct connection **connection,
                  Wafer__Response **response)
{
    owned(warnings_done) struct warnings warnings = { .command = command };
    int64_t start_us = connection_now_us(), next_note_us = start_us;

    for (;;) {
        const Wafer__Pilot *pilot = (*response)->pilots->items[0];
        int64_t now_us = connection_now_us();
        size_t active = pilot->n_runs - pilot->jobs_ended;
        if (active == 0)
            return 0;
        if (active == count_in(pilot, WAFER__JOB__STATE__HELD))
            return message_fail(command, EXIT_BUSY,
                                "all remaining jobs are held" HINT
                                "see 'wafer ls --label pilot=%s', then release or cancel them",
                                pilot->name);
        if (command->timeout_us && now_us - start_us >= command->timeout_us)
            return message_fail(command, EXIT_WAIT_TIMEOUT, "timed out; the pilot continues");
        if (now_us >= next_note_us) {
            owned(free) char *progress = progress_text(pilot);
            message_note(command, "%s", progress);
            next_note_us = now_us + 15 * SECOND_US + (now_us - start_us) / 10;
        }
        connection_pause(*connection, POLL_US);
        owned(response_free) Wafer__Response *before = TAKE(*response);
        int exit = pilot_fetch(command, connection, response);
        if (exit)
            return exit;
        print_warnings(&warnings, *connection, before->pilots->items[0],
                       (*response)->pilots->items[0]);
        tell_changes(command, before->pilots->items[0], (*response)->pilots->items[0]);
    }
}

int run_pilot_run(const struct command *command)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(response_free) Wafer__Response *response = NULL;
    bool waits = !command_has(command, FLAG_NO_WAIT);
    int exit = noun_check_columns(command, &pilot_noun);

    if (!exit)
        exit = pilot_fetch(command, &connection, &response);
    if (!exit)
        exit = launch(command, &connection, response->pilots->items[0]);
    if (!exit)
        exit = pilot_fetch(command, &connection, &response);
    if (!exit && waits) {
        message_note(command,
                     "all jobs are submitted; Ctrl-C stops waiting, and the pilot continues");
        exit = follow(command, &connection, &response);
    }
    if (exit)
        return exit;
    const Wafer__Pilot *pilot = response->pilots->items[0];
    owned(free) char *progress = progress_text(pilot);
    pilot_print_result(command, pilot, progress, waits ? "report" : "status");
    if (pilot->state != WAFER__PILOT__STATE__OPEN && count_in(pilot, WAFER__JOB__STATE__CANCELLED))
        return message_fail(command, job_state_exit(WAFER__JOB__STATE__CANCELLED),
                            "the pilot ended early: %s",
                            pilot->reason ? pilot->reason : "it was closed");
    return 0;
}
