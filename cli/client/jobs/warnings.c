#include "cli/client/jobs/warnings.h"

#include <string.h>

#include "base/digest.h"
#include "base/memory.h"
#include "base/strings.h"
#include "cli/client/jobs/targets.h"
#include "cli/options/message.h"
#include "cli/view/jobs/job_text.h"
#include "model/attempt_files.h"

enum { COMPARED_BYTES = 384 }; /* an event has only the beginning of a long line of the log */

void warnings_done(struct warnings *self)
{
    self->connection = connection_close(self->connection);
    map_done(&self->printed);
    map_done(&self->counts);
}

static bool is_quiet(const struct warnings *self)
{
    return !message_shows_alerts(self->command) && !self->command->slurm_name;
}

/* `job` is NULL with `omits_job`. */
static void print_once(struct warnings *self, const Wafer__Job *job, const char *text)
{
    uint64_t subject = !job ? 0 : job->has_array_id ? job->array_id : job->id;
    uint64_t key = (hash64(text, strnlen(text, COMPARED_BYTES)) >> 2) + subject;
    struct command loud = *self->command;

    if (is_quiet(self) || map_get(&self->printed, key))
        return;
    map_put(&self->printed, key, self);
    loud.values[FLAG_QUIET] = NULL;
    if (job)
        message_note(&loud, "warning: job %s: %s", job_id_text(job).text, text);
    else
        message_note(&loud, "warning: %s", text);
}

void warnings_print_logged(struct warnings *self, const char *text)
{
    print_once(self, NULL, text);
}

static uint32_t unread_count(const struct warnings *self, const Wafer__Job *job)
{
    uint32_t count = (uint32_t)(uintptr_t)map_get(&self->counts, job->id);

    return job->warning_count > count ? job->warning_count - count : 0;
}

/* Add the texts of at least the `wanted` newest warnings to `texts`, newest first. */
static int read_newest(struct warnings *self, const Wafer__Job *job, uint32_t wanted,
                       struct strings *texts)
{
    Wafer__Target target = target_of_job(job);
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__EventsRequest body = WAFER__EVENTS_REQUEST__INIT;
    int exit = self->connection ? 0 : connection_open(self->command, &self->connection);

    body.target = &target;
    request.body_case = WAFER__REQUEST__BODY_EVENTS;
    request.events = &body;
    while (!exit && texts->count < wanted) {
        owned(response_free) Wafer__Response *response = NULL;
        exit = connection_call_again(&self->connection, &request, BIT(WAFER__RESPONSE__BODY_EVENTS),
                                     &response);
        if (exit)
            break;
        const Wafer__EventList *page = response->events;
        for (size_t i = page->n_items; i-- > 0;)
            if (strcmp(page->items[i]->kind, "JOB_WARNING") == 0 && page->items[i]->text)
                strings_add(texts, text_copy(page->items[i]->text));
        if (!page->has_before)
            break;
        body.has_before = true;
        body.before = page->before;
    }
    if (exit)
        self->connection = connection_close(self->connection);
    return exit;
}

/* `wafer run` prints each pending reason itself. */
static bool is_held_for_person(const struct warnings *self, const Wafer__Job *job)
{
    return !self->omits_job && job->state == WAFER__JOB__STATE__HELD && job->reason &&
           job->reason->has_needs;
}

bool warnings_are_due(const struct warnings *self, const Wafer__Job *job)
{
    return !is_quiet(self) && (unread_count(self, job) > 0 || result_of_view(job).doubt ||
                               is_held_for_person(self, job));
}

void warnings_print(struct warnings *self, const Wafer__Job *job)
{
    owned(strings_done) struct strings texts = { .count = 0 };
    const Wafer__Job *named = self->omits_job ? NULL : job;
    const char *doubt = result_of_view(job).doubt;
    uint32_t unread = unread_count(self, job);

    if (!warnings_are_due(self, job))
        return;
    if (unread && read_newest(self, job, job->warning_count, &texts) == 0)
        map_put(&self->counts, job->id, (void *)(uintptr_t)job->warning_count);
    for (size_t i = texts.count; i-- > 0;)
        print_once(self, named, texts.items[i]);
    if (doubt) /* an attempt's warnings are limited, and an older record has no count */
        print_once(self, named, doubt);
    if (is_held_for_person(self, job) && !job->reason->path &&
        !command_has(self->command, FLAG_FAIL_ON_HOLD)) /* watch_jobs() reports those */
        print_once(self, job,
                   "it is held until a person acts; 'wafer explain' gives the reason. This command "
                   "waits until then, unlike 'wafer wait --fail-on-hold'");
}
