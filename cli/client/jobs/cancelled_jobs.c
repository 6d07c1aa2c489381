#include "cli/client/jobs/cancelled_jobs.h"

#include <inttypes.h>
#include <string.h>

#include "base/buffer.h"
#include "base/memory.h"
#include "cli/client/jobs/runs.h"
#include "cli/client/list_pages.h"
#include "cli/options/message.h"

/* `causes` has the IDs of jobs and of their arrays. */
static bool was_cancelled_by(const Wafer__Job *job, const struct map *causes)
{
    for (size_t i = 0; job->cause == WAFER__CAUSE__DEPENDENCY_NEVER_SATISFIED && i < job->n_after;
         i++)
        if (job->after[i]->status == WAFER__JOB__AFTER__STATUS__NEVER &&
            map_get(causes, job->after[i]->job))
            return true;
    return false;
}

static void add_cause(struct map *causes, Wafer__Job *job)
{
    const uint64_t ids[] = { job->id, run_submission(job) };

    for (size_t i = 0; i < ELEMENTS(ids); i++)
        if (!map_get(causes, ids[i]))
            map_put(causes, ids[i], job);
}

/* The oldest job from `first` on that one of `causes` has cancelled, or 0. */
static int find_first_cancelled(struct connection *connection, const struct map *causes,
                                uint64_t first, uint64_t *ret)
{
    owned(job_items_free) Wafer__JobList *jobs = job_items_new();
    Wafer__ListRequest filter = WAFER__LIST_REQUEST__INIT;

    filter.states = &(Wafer__Job__State){ WAFER__JOB__STATE__CANCELLED };
    filter.n_states = 1;
    int exit = list_pages_range(connection, &filter, first, INT64_MAX, jobs);
    *ret = 0;
    for (size_t i = 0; i < jobs->n_items; i++)
        if (was_cancelled_by(jobs->items[i], causes))
            *ret = jobs->items[i]->id;
    return exit;
}

int cancelled_jobs_note(const struct command *command, struct connection *connection,
                        const Wafer__JobList *failed)
{
    owned(job_items_free) Wafer__JobList *jobs = job_items_new();
    owned(runs_done) struct runs runs = { .count = 0 };
    struct map causes = MAP_EMPTY;
    owned(buffer_done) struct buffer ids = BUFFER_EMPTY, names = BUFFER_EMPTY;
    Wafer__ListRequest filter = WAFER__LIST_REQUEST__INIT;
    uint64_t first = INT64_MAX, previous = 0;

    for (size_t i = 0; i < failed->n_items; i++) {
        add_cause(&causes, failed->items[i]);
        first = failed->items[i]->id < first ? failed->items[i]->id : first;
    }
    int exit = find_first_cancelled(connection, &causes, first, &first);
    if (!exit && first)
        exit = list_pages_range(connection, &filter, first, INT64_MAX, jobs);
    runs_link(jobs, &runs);
    for (size_t i = runs.count; i-- > 0;) {
        Wafer__Job *job = runs.items[i].job;
        uint64_t id = run_submission(job);
        if (!was_cancelled_by(job, &causes))
            continue;
        add_cause(&causes, job);
        if (id == previous || runs.items[i].later)
            continue;
        buffer_format(&ids, "%s%" PRIu64, previous ? " " : "", id);
        buffer_format(&names, "%s%" PRIu64 " (%s)", previous ? ", " : "", id, job->name);
        previous = id;
    }
    map_done(&causes);
    owned(free) char *arguments = buffer_text(&ids), *list = buffer_text(&names);
    if (!exit && previous)
        message_note(command,
                     "the earlier failure cancelled %s; to repeat %s in order, run: wafer rerun %s",
                     list, strchr(arguments, ' ') ? "them" : "it", arguments);
    return exit;
}
