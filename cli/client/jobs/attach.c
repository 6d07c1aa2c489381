#include "cli/client/jobs/attach.h"

#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/duration.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "cli/client/jobs/redirection.h"
#include "cli/client/jobs/watch.h"
#include "cli/client/stop_request.h"
#include "cli/client/submission.h"
#include "cli/client/task.h"
#include "cli/options/message.h"
#include "cli/text/text.h"
#include "cli/view/jobs/job_text.h"
#include "cli/view/jobs/log_lines.h"
#include "cli/view/output.h"
#include "model/job/job.h"

#define POLL_US (SECOND_US / 4) /* for Ctrl-C */
enum { TAIL_SEARCH_LINES = 2000, TAIL_LINES = 8, TAIL_LINE_BYTES = 400 };

struct attachment {
    const struct command *command;
    const struct targets *targets;
    bool with_ranks, is_cancelled, is_running, has_ended, has_attached;
    int64_t deadline_us;
    Wafer__LogsRequest logs;
    struct buffer text; /* an incomplete line */
    struct text_filter filter;
    struct warnings *warnings;
    int told_reason;
    bool is_in_line; /* of standard output, which `line_rank` began */
    unsigned long line_rank;
    struct output_changes changes; /* of the current job */
};

/* The length of the first line with its newline; 0 if it is incomplete. */
static size_t line_length(const struct buffer *text)
{
    const uint8_t *newline = memchr(buffer_data(text), '\n', text->length);

    return newline ? (size_t)(newline + 1 - buffer_data(text)) : 0;
}

static bool has_tag(const uint8_t *line, size_t length, const char *tag)
{
    return length > LOG_TIME_BYTES + strlen(tag) &&
           memcmp(line + LOG_TIME_BYTES, tag, strlen(tag)) == 0;
}

/* Where lines begin with their rank, two ranks never share one. */
static void end_ranked_line(struct attachment *self)
{
    if (self->with_ranks && self->is_in_line)
        putchar('\n');
    self->is_in_line = false;
}

/* A line of Waferd's own. A warning also comes as an event, and is printed only once. The first
 * start of a single process tells the user nothing new; a later one begins with "attempt". */
static void print_note(struct attachment *self, const uint8_t *line, size_t length)
{
    static const char prefix[] = "warning: ", first_start[] = "starting 1 process of ";
    owned(free) char *text = text_format("%.*s", (int)length, line);

    redirection_on_note(&self->changes, text);
    if (strncmp(text, prefix, strlen(prefix)) == 0)
        warnings_print_logged(self->warnings, text + strlen(prefix));
    else if (strncmp(text, first_start, strlen(first_start)) != 0)
        message_note(self->command, "%s", text);
}

static void print_line(struct attachment *self, const uint8_t *line, size_t length)
{
    const struct command *command = self->command;
    bool is_output = has_tag(line, length, " out [");
    const struct screen *screen = is_output ? &command->out : &command->err;
    size_t skipped = length > LOG_HEAD_BYTES + 1 ? LOG_HEAD_BYTES + 1 : 0;

    if (!is_output)
        fflush(stdout);
    if (!is_output && !has_tag(line, length, " err [")) {
        print_note(self, line + skipped, length - skipped - 1);
        return;
    }
    const uint8_t *space = memchr(line + skipped, ' ', length - skipped);
    if (space && is_output) {
        unsigned long rank = strtoul((const char *)line + skipped + 1, NULL, 10);
        if (rank != self->line_rank)
            end_ranked_line(self);
        if (self->with_ranks && !self->is_in_line)
            printf("[%lu] ", rank);
        self->line_rank = rank;
        redirection_on_output(&self->changes, self->logs.from_attempt);
        self->is_in_line = space[-1] == '+'; /* the newline is not the program's */
        length -= self->is_in_line;
    }
    if (space && (is_output || !self->with_ranks))
        skipped = (size_t)(space + 1 - line);
    length -= skipped;
    owned(free) char *shown = screen->is_terminal ? text_filter(&self->filter, line + skipped,
                                                                length, screen->is_utf8, &length)
                                                  : NULL;
    fwrite(shown ? (uint8_t *)shown : line + skipped, 1, length, is_output ? stdout : stderr);
}

static void on_chunk(struct attachment *self, const Wafer__LogChunk *chunk)
{
    if (chunk->missed_bytes)
        message_note(self->command, "%" PRIu64 " bytes of output are missing", chunk->missed_bytes);
    self->changes.is_cut |= chunk->missed_bytes > 0;
    if (!chunk->text.len)
        return;
    self->logs.has_from_attempt = self->logs.has_from_offset = true;
    self->logs.from_attempt = chunk->attempt;
    self->logs.from_offset = chunk->offset + chunk->text.len;
    buffer_append(&self->text, chunk->text.data, chunk->text.len);
    for (size_t length; (length = line_length(&self->text)); buffer_take(&self->text, length))
        print_line(self, buffer_data(&self->text), length);
}

/* Print new warnings, and say why there is no output. */
static void on_view(struct attachment *self, const Wafer__Job *job)
{
    int reason = job->reason ? (int)job->reason->code : -1;

    warnings_print(self->warnings, job);
    redirection_on_view(&self->changes, job);
    if (job->reason && reason != self->told_reason && !command_has(self->command, FLAG_QUIET))
        message_note(self->command, "job %s is %s (%s); see 'wafer explain %s'",
                     job_id_text(job).text, job_state_name(job->state),
                     job_reason_name(job->reason->code), job_id_text(job).text);
    self->told_reason = reason;
    self->is_running = job->state == WAFER__JOB__STATE__RUNNING;
    self->has_ended = job_state_is_terminal(job->state);
}

static int ask_for_logs(struct connection *connection, Wafer__LogsRequest *body)
{
    Wafer__Request request = WAFER__REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_LOGS;
    request.logs = body;
    return connection_send(connection, &request);
}

static int open_streams(struct attachment *self, struct connection *connection)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__WatchRequest body = WAFER__WATCH_REQUEST__INIT;

    body.target = self->logs.target;
    request.body_case = WAFER__REQUEST__BODY_WATCH;
    request.watch = &body;
    int exit = connection_send(connection, &request);
    return exit ? exit : ask_for_logs(connection, &self->logs);
}

static int cancel(struct attachment *self)
{
    Wafer__Target all = WAFER__TARGET__INIT;

    self->is_cancelled = true;
    all.has_job = true;
    all.job = self->targets->items[0].job; /* without an index, it means the whole array */
    int exit = submission_cancel(self->command, &all, NULL);
    stop_request_settle();
    if (!exit)
        message_note(self->command,
                     "cancelling job %" PRIu64 "; press Ctrl-C again to stop waiting", all.job);
    return exit;
}

/* In a second process, which ends with this one, because the output still comes from the log. */
static int forward_input(struct attachment *self)
{
    pid_t pid = fork();

    self->has_attached = true;
    if (pid != 0)
        return pid < 0 ? message_fail(self->command, EXIT_INTERNAL, "cannot create a process") : 0;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    signal(SIGINT, SIG_IGN);
    _exit(task_run(self->command, self->logs.target, NULL, 0));
}

/* Until both the log and the watch of one job have ended, or a hold ends the wait for it. */
static int copy_output(struct attachment *self, struct connection **connection)
{
    int exit = open_streams(self, *connection);

    for (int streams = 2; !exit && streams > 0;) {
        owned(response_free) Wafer__Response *response = NULL;
        enum next next = connection_next(*connection, connection_now_us() + POLL_US, &response);

        if (next == NEXT_GONE) {
            next = connection_reopen(connection, self->deadline_us);
            streams = 2;
            exit = next == NEXT_GONE       ? connection_gone(*connection)
                   : next == NEXT_RESPONSE ? open_streams(self, *connection)
                                           : 0;
        }
        if (self->deadline_us >= 0 && connection_now_us() >= self->deadline_us)
            return message_fail(self->command, EXIT_WAIT_TIMEOUT,
                                "--timeout has expired; the job is still active");
        if (!exit && stop_request_is_made() && !self->is_cancelled)
            exit = cancel(self);
        if (!response)
            continue;
        if (response->body_case == WAFER__RESPONSE__BODY_ERROR)
            return message_refused(self->command, response->error);
        if (response->body_case == WAFER__RESPONSE__BODY_LOG)
            on_chunk(self, response->log);
        if (response->body_case == WAFER__RESPONSE__BODY_JOB)
            on_view(self, response->job);
        if (!output_flush())
            return EXIT_BROKEN_PIPE;
        if (response->body_case == WAFER__RESPONSE__BODY_JOB &&
            watch_ends_at_hold(self->command, response->job)) {
            *connection = connection_close(*connection); /* this ends both streams */
            return connection_open(self->command, connection);
        }
        streams -= !response->more;
        if (self->is_running && command_has(self->command, FLAG_PTY)) {
            /* The terminal replaces the log. Without it, the program gets SIGHUP. */
            *connection = connection_close(*connection);
            task_run(self->command, self->logs.target, NULL, 0);
            return connection_open(self->command, connection);
        }
        if (!exit && self->is_running && !self->has_attached &&
            command_has(self->command, FLAG_STDIN))
            exit = forward_input(self);
    }
    return exit;
}

static bool on_ended(void *userdata, const Wafer__Job *before, const Wafer__Job *job)
{
    const struct command *command = userdata;
    const char *detail = job->detail ? job->detail : "";
    owned(free) char *text = utf8_escape(detail, strlen(detail));

    /* The summary of an array counts its successful tasks. */
    bool omits_success = command_has(command, FLAG_QUIET) || job->array_size > 1;
    if (job_state_is_terminal(job->state) &&
        (job->state != WAFER__JOB__STATE__SUCCEEDED || !omits_success))
        fprintf(stderr, "job %s: %s%s%s\n", job_id_text(job).text, job_state_name(job->state),
                *text ? ": " : "", text);
    return true;
}

static int name_task(const struct command *command, struct connection *connection,
                     Wafer__Target *target)
{
    owned(response_free) Wafer__Response *response = NULL;
    int exit = connection_show(connection, target, &response);

    output_flush();
    if (!exit)
        message_note(command, "output of task %s:", job_id_text(response->show->job).text);
    return exit;
}

int attach_jobs(const struct command *command, struct connection **connection,
                const struct targets *targets, bool with_ranks)
{
    owned(warnings_done) struct warnings warnings = { .command = command, .omits_job = true };
    struct attachment self = { .command = command,
                               .warnings = &warnings,
                               .targets = targets,
                               .with_ranks = with_ranks,
                               .deadline_us = watch_deadline_us(command) };
    const struct watch outcome = { .command = command,
                                   .targets = targets,
                                   .as_program = command_has(command, FLAG_PROPAGATE_EXIT),
                                   .deadline_us = -1,
                                   .on_job = on_ended,
                                   .warnings = &warnings,
                                   .userdata = (void *)command };
    int exit = 0, altered = 0;

    stop_request_catch(command);
    for (size_t i = 0; !exit && i < targets->count; i++) {
        wafer__logs_request__init(&self.logs);
        self.logs.target = &targets->items[i];
        self.logs.has_follow = self.logs.follow = true;
        self.told_reason = -1;
        self.changes = (struct output_changes){ .attempt = 0 };
        if (targets->count > 1 && !command_has(command, FLAG_QUIET))
            exit = name_task(command, *connection, self.logs.target);
        if (!exit)
            exit = copy_output(&self, connection);
        end_ranked_line(&self);
        if (!exit)
            altered = redirection_check_output(command, &self.changes) ?: altered;
    }
    buffer_done(&self.text);
    /* Such as after a closed output, or a refused stream. */
    if (exit && command->is_bound_to_job && !self.is_cancelled && !self.has_ended)
        submission_cancel(command, self.logs.target, NULL);
    if (exit)
        return exit;
    altered = redirection_check_input(command, true) ?: altered;
    return watch_jobs(&outcome, connection) ?: altered;
}

static void keep_stderr(struct buffer *text, Wafer__Job__Exit *exit)
{
    owned(free) char *tag = text_format(" err [%" PRIu32 "] ", exit->first_failure);
    size_t skipped = LOG_TIME_BYTES + strlen(tag);

    for (size_t length; (length = line_length(text)); buffer_take(text, length)) {
        if (!has_tag(buffer_data(text), length - 1, tag))
            continue;
        if (exit->n_stderr_tail == TAIL_LINES) {
            free(exit->stderr_tail[0]);
            memmove(exit->stderr_tail, exit->stderr_tail + 1,
                    --exit->n_stderr_tail * sizeof(char *));
        }
        size_t kept = length - 1 - skipped;
        exit->stderr_tail = memory_resize(exit->stderr_tail, TAIL_LINES, sizeof(char *));
        exit->stderr_tail[exit->n_stderr_tail++] = utf8_repair(
            (char *)buffer_data(text) + skipped, kept < TAIL_LINE_BYTES ? kept : TAIL_LINE_BYTES);
    }
}

void attach_stderr_tail(const struct command *command, Wafer__Job *job)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    Wafer__LogsRequest body = WAFER__LOGS_REQUEST__INIT;
    Wafer__Target target = target_of_job(job);

    /* Only the failure of a program's rank says whether memory ran out. */
    if (!job->exit || !job->exit->has_out_of_memory || connection_open(command, &connection))
        return;
    target.has_attempt = body.has_tail = true;
    target.attempt = job->attempt;
    body.target = &target;
    body.tail = TAIL_SEARCH_LINES;
    for (bool more = ask_for_logs(connection, &body) == 0; more;) {
        owned(response_free) Wafer__Response *response = NULL;
        if (connection_answer(connection, &response) ||
            response->body_case != WAFER__RESPONSE__BODY_LOG)
            return;
        if (response->log->text.len)
            buffer_append(&text, response->log->text.data, response->log->text.len);
        keep_stderr(&text, job->exit);
        more = response->more;
    }
}
