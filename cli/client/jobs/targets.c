#include "cli/client/jobs/targets.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/hint.h"
#include "base/memory.h"
#include "cli/client/connection.h"
#include "cli/client/jobs/job_names.h"
#include "cli/client/jobs/runs.h"
#include "cli/options/message.h"
#include "model/job/job.h"
#include "model/message.h"

#define TARGETS_MAX 100000

static int parse(const struct command *command, struct connection **connection, const char *text,
                 Wafer__Target *ret)
{
    wafer__target__init(ret);
    if (job_target_parse(text, ret) < 0)
        return message_fail(
            command, EXIT_USAGE,
            "invalid job ID '%s'" HINT "use an ID such as 7, 7_3 or 7.2, or a job name", text);
    /* To cancel 7.2 would cancel 7, whichever attempt runs. */
    if (ret->has_attempt && !verb_takes(command->verb, FLAG_ATTEMPT))
        return message_fail(command, EXIT_USAGE,
                            "'%s' is an attempt, which only 'wafer logs' accepts; specify the job",
                            text);
    return ret->name ? job_names_warn(command, connection, ret->name) : 0;
}

/* ---- words ---------------------------------------------------------------------------------- */

static void add_word(struct words *words, const char *text, size_t length)
{
    ARRAY_RESERVE(words->items, words->count, words->capacity);
    words->items[words->count++] = text_copy_length(text, length);
}

static int read_input(const struct command *command, struct words *words)
{
    owned(free) char *line = NULL;
    size_t size = 0;

    while (getline(&line, &size, stdin) >= 0) {
        const char *word = line + strspn(line, " \t\r\n");
        size_t length = strcspn(word, " \t\r\n");

        if (words->count >= TARGETS_MAX)
            return message_fail(command, EXIT_USAGE,
                                "more than %d arguments" HINT "split them over several commands",
                                TARGETS_MAX);
        if (length)
            add_word(words, word, length);
    }
    return ferror(stdin) ? message_fail(command, EXIT_IO, "cannot read standard input") : 0;
}

int words_read(const struct command *command, const char *what, struct words *ret)
{
    int exit = 0;

    *ret = (struct words){ .count = 0 };
    for (size_t i = 0; i < command->target_count && !exit; i++) {
        const char *text = command->targets[i];
        if (strcmp(text, "-") == 0)
            exit = read_input(command, ret);
        else
            add_word(ret, text, strlen(text));
    }
    if (!exit && ret->count == 0)
        exit = message_fail(command, EXIT_NOTHING_MATCHED, "standard input contains no %s", what);
    if (exit)
        words_done(ret);
    return exit;
}

void words_done(struct words *words)
{
    for (size_t i = 0; i < words->count; i++)
        free(words->items[i]);
    free(words->items);
    *words = (struct words){ .count = 0 };
}

/* ---- targets -------------------------------------------------------------------------------- */

/* The user's newest job. If that is a task, the word names its array. */
static int read_newest(const struct command *command, struct words *ret)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ListRequest body = WAFER__LIST_REQUEST__INIT;
    Wafer__Target named;

    SET(&body, ended, true);
    SET(&body, before, INT64_MAX);
    SET(&body, limit, 1);
    request.body_case = WAFER__REQUEST__BODY_LIST;
    request.list = &body;
    int exit = connection_ask(command, &request, BIT(WAFER__RESPONSE__BODY_JOBS), &response);
    if (exit)
        return exit;
    if (!response->jobs->n_items)
        return message_fail(command, EXIT_NOTHING_MATCHED, "you have no jobs");
    const Wafer__Job *job = response->jobs->items[0];
    bool by_name = job->has_array_id && job_target_parse(job->name, &named) == 0 && named.name;
    owned(free) char *word = by_name ? text_copy(job->name)
                                     : text_format("%" PRIu64, job->has_array_id ? job->array_id : job->id);
    add_word(ret, word, strlen(word));
    return 0;
}

int checkpoint_reference_resolve(const struct command *command, char **text)
{
    owned(response_free) Wafer__Response *response = NULL;
    owned(free) char *name = *text ? text_copy_length(*text, strcspn(*text, "@:")) : NULL;
    owned(connection_close) struct connection *connection = NULL;
    Wafer__Target target;

    if (!name || job_target_parse(name, &target) < 0)
        return 0;
    bool is_task = target.has_index && !target.has_attempt;
    if (!target.name && !is_task)
        return 0;
    int exit = connection_open(command, &connection);
    if (exit || (exit = connection_show(connection, &target, &response)))
        return exit;
    job_names_warn_of_shown(command, name, response->show);
    const Wafer__Job *job = response->show->job;
    owned(free) char *given = TAKE(*text);
    *text =
        text_format("%" PRIu64 "%s", is_task ? job->id : run_submission(job), given + strlen(name));
    return 0;
}

int target_read(const struct command *command, const char *text, Wafer__Target *ret)
{
    static struct words words;
    owned(connection_close) struct connection *connection = NULL;

    if (text && strcmp(text, "-") != 0)
        return parse(command, &connection, text, ret);
    int exit = text ? words_read(command, "job", &words) : read_newest(command, &words);
    if (!exit && words.count > 1)
        exit = message_fail(command, EXIT_USAGE,
                            "standard input contains %zu jobs, but this command accepts only one",
                            words.count);
    return exit ? exit : parse(command, &connection, words.items[0], ret);
}

int checkpoint_target_read(const struct command *command, const char *text,
                           Wafer__CheckpointTarget *ret)
{
    owned(free) char *resolved = text_copy(text);
    uint64_t epoch;
    int exit = strchr(text, '@') ? checkpoint_reference_resolve(command, &resolved) : 0;

    wafer__checkpoint_target__init(ret);
    if (exit)
        return exit;
    if (checkpoint_target_parse(resolved, &ret->job, &ret->step, &epoch) < 0)
        return message_fail(command, EXIT_USAGE,
                            "invalid checkpoint '%s'" HINT
                            "use JOB@STEP, such as 7@3000; 'wafer ckpt ls' lists checkpoints",
                            text);
    ret->has_step = true;
    ret->has_epoch = epoch > 0;
    ret->epoch = epoch;
    return 0;
}

int targets_read(const struct command *command, struct targets *ret)
{
    owned(connection_close) struct connection *connection = NULL;

    *ret = (struct targets){ .count = 0 };
    int exit = command->target_count ? words_read(command, "job", &ret->words)
                                     : read_newest(command, &ret->words);

    ret->count = ret->words.count;
    ret->items = memory_new(ret->count * sizeof(*ret->items) + 1);
    for (size_t i = 0; i < ret->count && !exit; i++)
        exit = parse(command, &connection, ret->words.items[i], &ret->items[i]);
    if (exit)
        targets_done(ret);
    return exit;
}

void targets_done(struct targets *targets)
{
    words_done(&targets->words);
    free(targets->items);
    *targets = (struct targets){ .count = 0 };
}

bool target_is_array(const Wafer__Target *target, const Wafer__Job *job)
{
    return !target->has_index && job->has_array_id && job->array_size > 1 &&
           (!target->has_job || target->job == job->array_id);
}

Wafer__Target target_of_job(const Wafer__Job *job)
{
    Wafer__Target target = WAFER__TARGET__INIT;

    if (job->has_array_id)
        return target_of_element(job, (uint32_t)(job->id - job->array_id));
    target.has_job = true;
    target.job = job->id;
    return target;
}

Wafer__Target target_of_element(const Wafer__Job *job, uint32_t number)
{
    Wafer__Target target = WAFER__TARGET__INIT;

    target.has_job = true;
    target.job = job->array_id + number;
    /* The id of the first is that of the array too: its index says which is meant. */
    target.has_index = number == 0;
    target.index = job->has_array_first ? job->array_first
                                        : job->array_index - (uint32_t)(job->id - job->array_id);
    return target;
}

bool targets_may_ask(const struct command *command)
{
    return !command_has(command, FLAG_NO_INPUT) && isatty(STDIN_FILENO) && command->err.is_terminal;
}

bool targets_ask(const struct command *command, const char *what)
{
    char answer[16];

    fflush(stdout);
    fprintf(stderr, "wafer: %s %s? [y/N] ", command->verb->name, what);
    return fgets(answer, sizeof(answer), stdin) && (answer[0] == 'y' || answer[0] == 'Y');
}

int targets_confirm(const struct command *command, size_t count)
{
    if (count < 2 || command_has(command, FLAG_YES) || command_has(command, FLAG_DRY_RUN))
        return 0;
    if (!targets_may_ask(command))
        return message_fail(command, EXIT_USAGE,
                            "this affects %zu jobs" HINT "add --yes to confirm", count);
    owned(free) char *what = text_format("%zu jobs", count);
    if (targets_ask(command, what))
        return 0;
    return message_fail(command, EXIT_INTERRUPTED, "nothing was changed");
}
