#include "cli/client/list_watch.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "cli/client/list_pages.h"
#include "cli/options/message.h"
#include "cli/text/user.h"
#include "cli/view/jobs/job_list.h"
#include "cli/view/jobs/job_text.h"
#include "cli/view/output.h"
#include "cli/view/jobs/progress.h"
#include "model/job/job.h"
#include "model/job/list_filter.h"

#define DEFAULT_INTERVAL_US (2 * SECOND_US)

struct list_watcher {
    const struct command *command;
    Wafer__ListRequest *asked;
    const struct job_filter *filter;
    Wafer__Time now;     /* when the list began: for --since */
    Wafer__JobList list; /* what is shown; the items are ours */
    size_t capacity;
    bool is_screen;   /* drawn again, not told line by line */
    uint64_t omitted; /* matching jobs that the first response had no room for */
    bool is_dirty;
    bool began_again; /* the next list is all there is */
    int64_t interval_us, next_draw_us;
};

static size_t find(const struct list_watcher *watcher, uint64_t id)
{
    size_t i = 0;

    while (i < watcher->list.n_items && watcher->list.items[i]->id != id)
        i++;
    return i;
}

static void tell(const struct list_watcher *watcher, const Wafer__Job *before,
                 const Wafer__Job *job)
{
    const struct command *command = watcher->command;

    if (!watcher->is_screen && !noun_print_item(command, &job_noun, &job->base, true)) {
        owned(free) char *changes = progress_changes(before, job, true);
        for (char *line = changes, *rest = changes; (line = strsep(&rest, "\n"));)
            if (*line)
                output_line(command, "%s", line);
    }
}

static void tell_removed(const struct list_watcher *watcher, uint64_t id)
{
    if (!command_is_json(watcher->command))
        return;
    Wafer__Removal removal = WAFER__REMOVAL__INIT;

    removal.event = (char *)"removed";
    removal.has_id = true;
    removal.id = id;
    output_json_line(&removal.base);
}

static void remove_job(struct list_watcher *watcher, uint64_t id)
{
    size_t i = find(watcher, id);

    if (i == watcher->list.n_items)
        return;
    tell_removed(watcher, id);
    wafer__job__free_unpacked(watcher->list.items[i], NULL);
    watcher->list.n_items--;
    memmove(&watcher->list.items[i], &watcher->list.items[i + 1],
            (watcher->list.n_items - i) * sizeof(*watcher->list.items));
    watcher->is_dirty = true;
}

/* Takes the job. */
static void take_job(struct list_watcher *watcher, Wafer__Job *job)
{
    size_t i = find(watcher, job->id);
    bool is_known = i < watcher->list.n_items;

    if (!is_known && !list_matches_rest(watcher->asked, job, watcher->now.us)) {
        wafer__job__free_unpacked(job, NULL);
        return;
    }
    user_fill(job);
    tell(watcher, is_known ? watcher->list.items[i] : NULL, job);
    if (is_known) {
        wafer__job__free_unpacked(watcher->list.items[i], NULL);
    } else {
        ARRAY_RESERVE(watcher->list.items, watcher->list.n_items, watcher->capacity);
        watcher->list.n_items++;
    }
    watcher->list.items[i] = job;
    watcher->is_dirty = true;
    /* A list of live jobs loses those that end. */
    if (job_state_is_terminal(job->state) && !watcher->asked->ended)
        remove_job(watcher, job->id);
}

/* What is not among these has ended while nobody could tell. */
static void remove_others(struct list_watcher *watcher, Wafer__Job *const *jobs, size_t count)
{
    for (size_t i = watcher->list.n_items; i-- > 0;) {
        uint64_t id = watcher->list.items[i]->id;
        size_t j = 0;

        while (j < count && jobs[j]->id != id)
            j++;
        if (j == count)
            remove_job(watcher, id);
    }
}

static void take_response(struct list_watcher *watcher, Wafer__Response *response)
{
    Wafer__Job **jobs;
    size_t count = response_jobs(response, &jobs);

    if (watcher->began_again)
        remove_others(watcher, jobs, count);
    watcher->began_again = false;
    if (!watcher->now.us && response->body_case == WAFER__RESPONSE__BODY_JOBS &&
        response->jobs->generated_at)
        watcher->now.us = response->jobs->generated_at->us;
    for (size_t i = 0; i < count; i++) {
        Wafer__Job *job = jobs[i];
        jobs[i] = NULL;
        take_job(watcher, job);
    }
    if (response->body_case == WAFER__RESPONSE__BODY_JOBS) {
        if (response->jobs->has_total)
            watcher->omitted = response->jobs->truncated ? response->jobs->total - count : 0;
        if (response->jobs->truncated && !watcher->is_screen)
            noun_tell_rest(watcher->command, count, response->jobs->total);
        response->jobs->n_items = 0; /* taken */
        watcher->is_dirty = true;    /* that there are none is news too */
    }
    if (response->body_case == WAFER__RESPONSE__BODY_REMOVED)
        for (size_t i = 0; i < response->removed->n_ids; i++)
            remove_job(watcher, response->removed->ids[i]);
    if (response->has_missed && response->missed && !watcher->is_screen)
        message_note(watcher->command, "%llu changes were missed: the output was read too slowly",
                     (unsigned long long)response->missed);
}

static void draw(struct list_watcher *watcher)
{
    Wafer__JobList shown = watcher->list;

    if (!watcher->is_screen || !watcher->is_dirty)
        return;
    screen_clear(&watcher->command->out);
    job_filter_sort(watcher->filter, shown.items, shown.n_items);
    shown.has_total = true;
    shown.total = shown.n_items + watcher->omitted;
    if (shown.n_items > watcher->filter->limit)
        shown.n_items = watcher->filter->limit;
    if (!noun_print_list(watcher->command, &job_noun, &shown.base))
        job_list_print_all(watcher->command, &shown, NULL);
    watcher->is_dirty = false;
    watcher->next_draw_us = connection_now_us() + watcher->interval_us;
}

static int ask(struct connection *connection, const Wafer__Request *request)
{
    Wafer__ListRequest adapted = list_pages_adapt(connection, request->list);
    Wafer__Request sent = *request;

    sent.list = &adapted;
    return connection_send(connection, &sent);
}

static int begin_again(struct list_watcher *watcher, struct connection **connection,
                       Wafer__Request *request)
{
    if (connection_reopen(connection, -1) == NEXT_GONE)
        return connection_gone(*connection);
    watcher->began_again = true;
    return ask(*connection, request);
}

static int watch(struct list_watcher *watcher, struct connection **connection,
                 Wafer__Request *request)
{
    int exit = ask(*connection, request);

    while (!exit && output_flush()) {
        owned(response_free) Wafer__Response *response = NULL;
        int64_t deadline_us = watcher->is_screen && watcher->is_dirty ? watcher->next_draw_us : -1;
        enum next next = connection_next(*connection, deadline_us, &response);

        if (next == NEXT_DEADLINE) {
            draw(watcher);
        } else if (next == NEXT_GONE) {
            exit = begin_again(watcher, connection, request);
        } else if (response->body_case == WAFER__RESPONSE__BODY_ERROR) {
            return message_refused(watcher->command, response->error);
        } else {
            take_response(watcher, response);
            if (!response->has_more || !response->more)
                break;
            /* Only a new list says what has ended among the changes that nobody took. */
            if (watcher->is_screen && response->has_missed && response->missed)
                exit = begin_again(watcher, connection, request);
        }
    }
    draw(watcher);
    return exit;
}

int list_watch_interval(const struct command *command, int64_t *ret_us)
{
    const char *text = command->values[FLAG_WATCH];

    *ret_us = DEFAULT_INTERVAL_US;
    return text && *text ? command_duration(command, FLAG_WATCH, ret_us) : 0;
}

bool list_is_drawn(const struct command *command)
{
    return command->out.is_terminal &&
           (command_is_for_people(command) || command->format == FORMAT_COLUMNS);
}

int list_watch(const struct command *command, const struct job_filter *filter,
               struct connection **connection, Wafer__Request *request, int64_t interval_us)
{
    struct list_watcher watcher = {
        .command = command,
        .asked = request->list,
        .filter = filter,
        .now = WAFER__TIME__INIT,
        .list = WAFER__JOB_LIST__INIT,
        .is_screen = list_is_drawn(command),
        .interval_us = interval_us,
    };

    request->list->has_watch = request->list->watch = true;
    int exit = watch(&watcher, connection, request);
    for (size_t i = 0; i < watcher.list.n_items; i++)
        wafer__job__free_unpacked(watcher.list.items[i], NULL);
    free(watcher.list.items);
    return exit;
}
