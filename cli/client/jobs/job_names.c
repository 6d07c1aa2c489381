#include "cli/client/jobs/job_names.h"

#include <inttypes.h>
#include <string.h>

#include "base/hint.h"
#include "base/map.h"
#include "base/memory.h"
#include "cli/client/jobs/runs.h"
#include "cli/client/list_pages.h"
#include "cli/options/message.h"
#include "model/job/job.h"
#include "model/limits.h"
#include "model/message.h"

bool job_names_is_pattern(const char *text)
{
    return strchr(text, '*');
}

static int list_named(struct connection *connection, const char *pattern, Wafer__JobList *ret)
{
    Wafer__ListRequest body = WAFER__LIST_REQUEST__INIT;

    SET(&body, ended, true);
    body.name = (char *)pattern;
    return list_pages_all(connection, &body, ret);
}

int job_names_select(const struct command *command, const char *pattern, Wafer__JobList *ret)
{
    owned(connection_close) struct connection *connection = NULL;
    int exit = connection_open(command, &connection);

    if (!exit)
        exit = list_named(connection, pattern, ret);
    if (!exit && !ret->n_items)
        exit = message_fail(command, EXIT_NOTHING_MATCHED, "no job of yours matches '%s'", pattern);
    return exit;
}

/* How this command would take all jobs of the name. */
static char *advice(const struct command *command, const char *name)
{
    if (verb_has(command->verb, FLAG_NAMED))
        return text_format("use --name %s for all of them", name);
    if (command_has(command, FLAG_AFTER) || command->verb->traits & VERB_TAKES_PATTERNS)
        return text_format("write '%s*' for all of them", name);
    return text_format("'wafer ls --name %s' lists them", name);
}

void job_names_warn_of_shown(const struct command *command, const char *name,
                             const Wafer__ShowResponse *show)
{
    uint32_t others = show->namesakes;

    if (!others)
        return;
    owned(free) char *text = advice(command, name);
    message_note(command,
                 "warning: '%s' means only its newest job, %" PRIu64 ", but %s%" PRIu32
                 " more with that name %s active; %s",
                 name, run_submission(show->job), others == LIMIT_NAMESAKES ? "at least " : "",
                 others, others == 1 ? "is" : "are", text);
}

int job_names_warn(const struct command *command, struct connection **connection, const char *name)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Target target = WAFER__TARGET__INIT;
    int exit = *connection ? 0 : connection_open(command, connection);

    target.name = (char *)name;
    if (!exit)
        exit = connection_try_show(*connection, &target, &response);
    if (response)
        job_names_warn_of_shown(command, name, response->show);
    return exit;
}

/* The IDs of the jobs and arrays that need no second fetch: those in `fetched`, and those with a
 * failure that a fetched job has repeated or resumed. The caller releases the set. */
static struct map covered_ids(const Wafer__JobList *all, const Wafer__JobList *fetched)
{
    owned(runs_done) struct runs runs = { .count = 0 };
    struct map covered = MAP_EMPTY, origins = MAP_EMPTY;

    runs_link(all, &runs);
    for (size_t i = 0; i < fetched->n_items; i++) {
        Wafer__Job *job = fetched->items[i];
        const struct run *run = runs_find(&runs, job->id);
        map_put(&covered, run_submission(job), job);
        map_put(&origins, run ? run->key.origin : job->id, job);
    }
    for (size_t i = 0; i < runs.count; i++) {
        Wafer__Job *job = runs.items[i].job;
        if (map_get(&origins, runs.items[i].key.origin) && run_has_failed(job))
            map_put(&covered, run_submission(job), job);
    }
    map_done(&origins);
    return covered;
}

int job_names_warn_of_earlier(const struct command *command, struct connection *connection,
                              const Wafer__Job *meant, const Wafer__JobList *fetched)
{
    enum { IDS_SHOWN = 5 };
    owned(job_items_free) Wafer__JobList *all = job_items_new();
    owned(buffer_done) struct buffer ids = BUFFER_EMPTY;
    uint64_t previous = 0;
    size_t count = 0;
    int exit = list_named(connection, meant->name, all);
    struct map covered = covered_ids(all, fetched);

    for (size_t i = 0; i < all->n_items; i++) {
        const Wafer__Job *job = all->items[i];
        uint64_t id = run_submission(job);
        if (map_get(&covered, id) || id == previous || !job->attempt ||
            !job_state_is_terminal(job->state))
            continue;
        previous = id;
        if (++count <= IDS_SHOWN)
            buffer_format(&ids, "%s%" PRIu64, count > 1 ? " " : "", id);
    }
    map_done(&covered);
    owned(free) char *text = buffer_text(&ids);
    if (count)
        message_note(command,
                     "warning: '%s' means only its newest job, %" PRIu64
                     ", but %zu earlier job%s that name; for %s results, run: wafer fetch %s",
                     meant->name, run_submission(meant), count, count == 1 ? " has" : "s have",
                     count == 1          ? "its"
                     : count > IDS_SHOWN ? "the latest of their"
                                         : "their",
                     text);
    return exit;
}
