#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/hint.h"
#include "base/memory.h"
#include "base/number.h"
#include "cli/client/connection.h"
#include "cli/client/jobs/sweep.h"
#include "cli/client/jobs/watch.h"
#include "cli/options/message.h"
#include "cli/options/moment.h"
#include "cli/options/run.h"
#include "cli/text/text.h"
#include "cli/view/jobs/job_text.h"
#include "cli/view/jobs/log_lines.h"
#include "cli/view/output.h"

static bool wants_last_attempt(const struct command *command)
{
    return strcmp(command->values[FLAG_ATTEMPT] ?: "", "last") == 0;
}

static int read_attempt(const struct command *command, Wafer__Target *target)
{
    const char *text = command->values[FLAG_ATTEMPT];
    uint64_t attempt;

    if (!text)
        return 0;
    if (strcmp(text, "all") == 0 || wants_last_attempt(command)) {
        target->has_attempt = false;
        return 0;
    }
    if (number_parse_whole(text, UINT32_MAX, &attempt) < 0 || attempt == 0)
        return message_fail(command, EXIT_USAGE,
                            "--attempt: invalid attempt '%s'" HINT "use 1, 2, ..., last or all",
                            text);
    target->has_attempt = true;
    target->attempt = (uint32_t)attempt;
    return 0;
}

struct log_reader {
    const struct command *command;
    Wafer__LogsRequest *body;
    struct text_filter filter;
    struct log_lines lines; /* --since, --stream, --timestamps */
    uint64_t tail;          /* lines */
    int64_t deadline_us;    /* of what is followed */
    bool keeps;             /* what is printed is kept instead: only its end counts */
    struct buffer kept;
    struct buffer line; /* for --bare: not yet complete */
};

/* Where the last `lines` of a text begin. */
static size_t end_of_text(const uint8_t *text, size_t length, uint64_t lines)
{
    size_t i = length;

    if (i && text[i - 1] == '\n')
        i--; /* it ends the last one */
    for (; i > 0; i--)
        if (text[i - 1] == '\n' && --lines == 0)
            break;
    return i;
}

static void keep_end(struct log_reader *reader, const uint8_t *bytes, size_t count)
{
    struct buffer *kept = &reader->kept;

    buffer_append(kept, bytes, count);
    if (reader->tail)
        buffer_take(kept, end_of_text(buffer_data(kept), kept->length, reader->tail));
    else
        buffer_clear(kept);
}

static void write_text(struct log_reader *reader, struct log_text text)
{
    const struct command *command = reader->command;
    const struct screen *screen = text.is_error ? &command->err : &command->out;
    owned(free) char *shown =
        screen->is_terminal && !command_has(command, FLAG_RAW)
            ? text_filter(&reader->filter, text.bytes, text.length, screen->is_utf8, &text.length)
            : NULL;

    if (text.is_error)
        fflush(stdout);
    fwrite(shown ? (uint8_t *)shown : text.bytes, 1, text.length, text.is_error ? stderr : stdout);
}

static void print_bare(struct log_reader *reader, const uint8_t *bytes, size_t count)
{
    struct buffer *line = &reader->line;

    buffer_append(line, bytes, count);
    for (uint8_t *end; line->length && (end = memchr(buffer_data(line), '\n', line->length));) {
        size_t length = (size_t)(end + 1 - buffer_data(line));
        struct log_text text = log_line_text(buffer_data(line), length);
        text.is_error &= !reader->lines.stream;
        write_text(reader, text);
        buffer_take(line, length);
    }
}

static void print_bytes(struct log_reader *reader, const uint8_t *bytes, size_t count)
{
    if (reader->keeps)
        keep_end(reader, bytes, count);
    else if (command_has(reader->command, FLAG_BARE))
        print_bare(reader, bytes, count);
    else
        write_text(reader, (struct log_text){ bytes, count, false });
}

static bool selects_lines(const struct log_reader *reader)
{
    return reader->lines.stream || *reader->lines.rank || reader->lines.without_control;
}

static void print_text(struct log_reader *reader, const Wafer__LogChunk *chunk)
{
    owned(buffer_done) struct buffer newer = BUFFER_EMPTY;

    if (!command_has(reader->command, FLAG_SINCE) && !selects_lines(reader) &&
        !command_has(reader->command, FLAG_TIMESTAMPS)) {
        print_bytes(reader, chunk->text.data, chunk->text.len);
        return;
    }
    log_lines_take(&reader->lines, chunk->text.data, chunk->text.len, &newer);
    print_bytes(reader, buffer_data(&newer), newer.length);
}

/* Two hours ago are two of the cluster, which any list tells the time of. */
static int read_since(const struct command *command, struct connection *connection, int64_t *ret_us)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ListRequest body = WAFER__LIST_REQUEST__INIT;
    struct moment since;
    int exit = moment_read(command, &since);

    *ret_us = since.us;
    if (exit || !since.is_ago)
        return exit;
    body.has_limit = true;
    request.body_case = WAFER__REQUEST__BODY_LIST;
    request.list = &body;
    exit = connection_call(connection, &request, BIT(WAFER__RESPONSE__BODY_JOBS), &response);
    if (!exit)
        *ret_us = (response->jobs->generated_at ? response->jobs->generated_at->us : 0) - since.us;
    return exit;
}

static void print_chunk(struct log_reader *reader, const Wafer__LogChunk *chunk)
{
    if (chunk->has_missed_bytes && chunk->missed_bytes)
        message_note(reader->command,
                     "%" PRIu64 " bytes were missed: the output was read too slowly",
                     chunk->missed_bytes);
    if (!chunk->has_text || !chunk->text.len)
        return;
    print_text(reader, chunk);
    /* Where a stream that begins again goes on. */
    reader->body->has_from_attempt = reader->body->has_from_offset = chunk->has_offset;
    reader->body->from_attempt = chunk->attempt;
    reader->body->from_offset = chunk->offset + chunk->text.len;
}

static int ask(const struct log_reader *reader, struct connection *connection)
{
    Wafer__Request request = WAFER__REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_LOGS;
    request.logs = reader->body;
    return connection_send(connection, &request);
}

static int tell_deadline(const struct log_reader *reader)
{
    return message_fail(reader->command, EXIT_WAIT_TIMEOUT,
                        reader->body->follow ? "--timeout expired: the job continues"
                                             : "no new output within --timeout");
}

/* A controller that starts again while it is followed is waited for; what came before is not
 * repeated. */
static int ask_again(const struct log_reader *reader, struct connection **connection)
{
    enum next next =
        reader->body->follow ? connection_reopen(connection, reader->deadline_us) : NEXT_GONE;

    if (next == NEXT_DEADLINE)
        return tell_deadline(reader);
    return next == NEXT_GONE ? connection_gone(*connection) : ask(reader, *connection);
}

/* Until the stream ends. */
static int print_stream(struct log_reader *reader, struct connection **connection)
{
    const struct command *command = reader->command;
    int exit = ask(reader, *connection);

    for (bool more = true; more && !exit;) {
        owned(response_free) Wafer__Response *response = NULL;
        /* Who reads what is there may take his time, as in a pager: only the controller may not. */
        int64_t deadline_us =
            reader->body->follow ? reader->deadline_us : watch_deadline_us(command);
        enum next next = connection_next(*connection, deadline_us, &response);

        if (next == NEXT_GONE) {
            exit = ask_again(reader, connection);
            continue;
        }
        if (next == NEXT_DEADLINE)
            return tell_deadline(reader);
        if (response->body_case == WAFER__RESPONSE__BODY_ERROR)
            return message_refused(command, response->error);
        if (response->body_case == WAFER__RESPONSE__BODY_LOG)
            print_chunk(reader, response->log);
        if (!output_flush())
            return 0;
        more = response->has_more && response->more;
    }
    return exit;
}

/* The last lines of one stream are not those of the log: it is read to its end, and then followed
 * from there. */
static int print_tail(struct log_reader *reader, struct connection **connection)
{
    bool follows = reader->body->follow;

    reader->body->has_tail = false;
    reader->body->follow = false;
    reader->keeps = true;
    int exit = print_stream(reader, connection);
    reader->keeps = false;
    print_bytes(reader, buffer_data(&reader->kept), reader->kept.length);
    buffer_done(&reader->kept);
    reader->body->follow = follows;
    return exit || !follows ? exit : print_stream(reader, connection);
}

static int read_stream(const struct command *command, const char **ret)
{
    static const char *const streams[] = { "out", "err", "ctl" };
    const char *text = *ret = command->values[FLAG_STREAM];

    for (size_t i = 0; text && i < ELEMENTS(streams); i++)
        if (strcmp(text, streams[i]) == 0)
            return 0;
    return text ? message_fail(command, EXIT_USAGE,
                               "--stream: unknown stream '%s'" HINT "use out, err or ctl", text)
                : 0;
}

/* NULL, without a message, for a role that may read a log but not show its job. */
static Wafer__Response *find_job(struct connection *connection, Wafer__Target *target)
{
    Wafer__Response *response = NULL;

    return connection_try_show(connection, target, &response) ? NULL : response;
}

/* The log of an array is that of one task, so say how the others are doing. */
static int note_array(const struct command *command, struct connection *connection,
                      const Wafer__Target *given, const Wafer__Job *job)
{
    if (target_is_array(given, job) && !command_has(command, FLAG_QUIET))
        message_note(command, "this is the log of task %s only; --all prints every task",
                     job_id_text(job).text);
    return sweep_note(command, connection, given, job);
}

/* The log of `job` alone, with the attempt that the command asks for. */
static Wafer__Target log_target(const struct command *command, const Wafer__Target *given,
                                const Wafer__Job *job)
{
    Wafer__Target target = target_of_job(job);

    target.attempt = wants_last_attempt(command) ? job->attempt : given->attempt;
    target.has_attempt = wants_last_attempt(command) ? job->attempt > 0 : given->has_attempt;
    return target;
}

/* `reader` is a copy, so that each log begins with the same settings. */
static int print_log(struct log_reader reader, struct connection **connection, Wafer__Target target)
{
    Wafer__LogsRequest body = *reader.body;

    body.target = &target;
    reader.body = &body;
    int exit = selects_lines(&reader) && body.has_tail ? print_tail(&reader, connection)
                                                       : print_stream(&reader, connection);
    log_lines_done(&reader.lines);
    buffer_done(&reader.line);
    return exit;
}

/* Print the tasks in the order of their indices. A refusal for one does not stop the others. */
static int print_tasks(const struct log_reader *reader, struct connection **connection,
                       const Wafer__Target *given, const struct sweep *sweep)
{
    const struct command *command = reader->command;
    owned(free) char *summary = sweep_summary(sweep);
    int exit = 0;

    for (size_t i = 0; i < sweep->tasks->n_items; i++) {
        const Wafer__Job *task = sweep->tasks->items[i];
        message_note(command, "output of task %s:", job_id_text(task).text);
        int failed = print_log(*reader, connection, log_target(command, given, task));
        exit = exit ?: failed;
        if (failed == EXIT_WAIT_TIMEOUT || connection_is_broken(*connection) || !output_flush())
            return exit;
    }
    message_note(command, "%s", summary);
    return exit;
}

int run_logs(const struct command *command)
{
    owned(connection_close) struct connection *connection = NULL;
    Wafer__LogsRequest body = WAFER__LOGS_REQUEST__INIT;
    struct log_reader reader = { .command = command, .body = &body };
    owned(response_free) Wafer__Response *found = NULL;
    owned(sweep_done) struct sweep sweep = { .tasks = NULL };
    bool wants_all = command_has(command, FLAG_ALL_TASKS);
    Wafer__Target target;
    uint64_t rank = 0;
    int exit = 0;

    if (command_has(command, FLAG_OUTPUT) && !command_is_for_people(command) &&
        command->format != FORMAT_PLAIN)
        return message_fail(command, EXIT_USAGE,
                            "logs are available only as text" HINT "omit '-o %s'",
                            command->values[FLAG_OUTPUT]);
    reader.lines.without_control = command_has(command, FLAG_BARE);
    if (reader.lines.without_control && command_has(command, FLAG_TIMESTAMPS))
        return message_fail(command, EXIT_USAGE, "--bare cannot be used with --timestamps");
    if (wants_all && command_has(command, FLAG_FOLLOW))
        return message_fail(command, EXIT_USAGE,
                            "--all cannot be used with --follow" HINT "run 'wafer wait' first");
    exit = target_read(command, command->targets[0], &target);
    if (!exit)
        exit = read_attempt(command, &target);
    if (!exit)
        exit = command_number(command, FLAG_TAIL, INT64_MAX, &body.tail);
    if (!exit)
        exit = read_stream(command, &reader.lines.stream);
    if (!exit)
        exit = command_number(command, FLAG_RANK, UINT32_MAX, &rank);
    if (command_has(command, FLAG_RANK))
        snprintf(reader.lines.rank, sizeof(reader.lines.rank), " [%u]", (unsigned)rank);
    if (!exit)
        exit = connection_open(command, &connection);
    if (!exit)
        exit = read_since(command, connection, &reader.lines.since_us);
    if (!exit && (command_has(command, FLAG_FOLLOW) || wants_all || wants_last_attempt(command)))
        exit = connection_show(connection, &target, &found);
    if (!exit && wants_all)
        exit = sweep_read(connection, &target, found->show->job, &sweep);
    if (exit)
        return exit;

    Wafer__Target given = target;
    if (found) /* a name may come to mean another job while this one is followed */
        target = log_target(command, &given, found->show->job);
    reader.deadline_us = watch_deadline_us(command);
    reader.tail = body.tail;
    reader.lines.shows = !command_has(command, FLAG_SINCE) && !selects_lines(&reader);
    reader.lines.with_times = command_has(command, FLAG_TIMESTAMPS);
    reader.lines.utc = command->utc;
    body.has_follow = body.follow = command_has(command, FLAG_FOLLOW);
    body.has_tail = command_has(command, FLAG_TAIL);
    if (sweep.tasks)
        return print_tasks(&reader, &connection, &given, &sweep);
    exit = print_log(reader, &connection, target);
    if (exit || !output_flush())
        return exit;
    /* Only now, so that a user without permission leaves one refusal in the audit log. */
    if (!found && !(found = find_job(connection, &given)))
        return 0;
    /* One attempt of several has no outcome of its own. */
    bool has_outcome = command_has(command, FLAG_FOLLOW) && !target.has_attempt;
    if (has_outcome)
        exit = watch_outcome(command, &connection, &target);
    int failed =
        exit < EXIT_WAIT_TIMEOUT ? note_array(command, connection, &given, found->show->job) : 0;
    return exit || !has_outcome ? exit : failed;
}
