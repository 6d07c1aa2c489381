#include "cli/client/jobs/sweep_failures.h"

#include <ctype.h>
#include <string.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "cli/client/jobs/runs.h"
#include "cli/client/jobs/targets.h"
#include "cli/view/jobs/job_text.h"
#include "cli/view/jobs/log_lines.h"
#include "cli/view/page.h"
#include "model/job/job.h"
#include "model/message.h"

enum { GROUPS_MAX = 8, NAMED_MAX = 3, LOGS_MAX = 200, TAIL_LINES = 20, LINE_BYTES = 300 };

struct failure_group {
    const Wafer__Job *named[NAMED_MAX];
    size_t count;
    char *error; /* may be empty */
};

static bool has_word(struct log_text text)
{
    for (size_t i = 0; i < text.length; i++)
        if (isalnum(text.bytes[i]))
            return true;
    return false;
}

static char *last_error_line(struct connection *connection, const Wafer__Job *task)
{
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    struct log_lines lines = { .stream = "err" };
    struct log_text last = { .bytes = (const uint8_t *)"" };
    Wafer__Target target = target_of_job(task);
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__LogsRequest body = WAFER__LOGS_REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_LOGS;
    request.logs = &body;
    body.target = &target;
    SET(&body, tail, TAIL_LINES);
    for (bool has_more = !connection_send(connection, &request); has_more;) {
        owned(response_free) Wafer__Response *response = NULL;
        has_more = !connection_answer(connection, &response) && response->more;
        if (response && response->body_case == WAFER__RESPONSE__BODY_LOG)
            log_lines_take(&lines, response->log->text.data, response->log->text.len, &bytes);
    }
    log_lines_done(&lines);
    owned(free) char *log = buffer_text(&bytes);
    for (const char *line = log, *end; (end = strchr(line, '\n')); line = end + 1) {
        struct log_text text = log_line_text((const uint8_t *)line, (size_t)(end + 1 - line));
        last = has_word(text) ? text : last;
    }
    const char *text = (const char *)last.bytes;
    return utf8_escape(text, min_u64(strcspn(text, "\r\n"), LINE_BYTES));
}

static bool belongs_to(const struct failure_group *group, const Wafer__Job *task, const char *error)
{
    const Wafer__Job *first = group->named[0];

    return first->state == task->state && strcmp(first->detail ?: "", task->detail ?: "") == 0 &&
           strcmp(group->error, error) == 0;
}

static void add_task(struct sweep_failures *self, Wafer__Job *task, const char *error)
{
    size_t at = 0;

    while (at < self->count && !belongs_to(&self->groups[at], task, error))
        at++;
    if (at == GROUPS_MAX)
        return;
    if (at == self->count) {
        ARRAY_RESERVE(self->groups, self->count, self->capacity);
        self->groups[self->count++] = (struct failure_group){ .error = text_copy(error) };
    }
    struct failure_group *group = &self->groups[at];
    if (group->count < NAMED_MAX)
        group->named[group->count] = task;
    else
        map_put(&self->repeats, task->id, task);
    group->count++;
}

void sweep_failures_read(struct connection *connection, const Wafer__JobList *tasks,
                         struct sweep_failures *ret)
{
    size_t logs = 0;

    for (size_t i = 0; tasks && i < tasks->n_items && !connection_is_broken(connection); i++) {
        Wafer__Job *task = tasks->items[i];
        if (!run_has_failed(task))
            continue;
        bool reads_log = task->cause == WAFER__CAUSE__PROGRAM && logs++ < LOGS_MAX;
        owned(free) char *error = reads_log ? last_error_line(connection, task) : NULL;
        add_task(ret, task, error ?: "");
    }
}

void sweep_failures_print(const struct command *command, const struct sweep_failures *failures)
{
    for (size_t i = 0; i < failures->count; i++) {
        const struct failure_group *group = &failures->groups[i];
        owned(free) char *label = text_copy(job_state_name(group->named[0]->state));
        owned(buffer_done) struct buffer line = BUFFER_EMPTY;
        for (char *each = label; *each; each++)
            *each = (char)tolower((unsigned char)*each);
        for (size_t j = 0; j < group->count && j < NAMED_MAX; j++)
            buffer_format(&line, "%s%s", j ? " " : "", job_id_text(group->named[j]).text);
        if (group->count > NAMED_MAX)
            buffer_format(&line, " and %zu more", group->count - NAMED_MAX);
        if (group->named[0]->detail)
            buffer_format(&line, ": %s", group->named[0]->detail);
        owned(free) char *text = buffer_text(&line);
        page_field(command, label, text);
        if (*group->error)
            page_field(command, "", group->error);
    }
}

void sweep_failures_done(struct sweep_failures *failures)
{
    for (size_t i = 0; i < failures->count; i++)
        free(failures->groups[i].error);
    free(failures->groups);
    map_done(&failures->repeats);
}
