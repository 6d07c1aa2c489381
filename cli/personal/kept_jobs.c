#include "cli/personal/kept_jobs.h"

#include <string.h>

#include "base/duration.h"
#include "base/memory.h"
#include "batch/start_alone.h"
#include "cli/client/list_pages.h"
#include "cli/options/message.h"
#include "cli/view/jobs/job_text.h"

#define WAIT_US (30 * SECOND_US)
#define POLL_US (SECOND_US / 4)

bool site_has_slurm_pool(const Wafer__Site *site, const char *name)
{
    for (size_t i = 0; site && name && i < site->n_pools; i++)
        if (strcmp(site->pools[i]->name, name) == 0)
            return site->pools[i]->slurm != NULL;
    return false;
}

static int compare_ids(const void *left, const void *right)
{
    const Wafer__Job *a = *(void *const *)left, *b = *(void *const *)right;

    return (a->id > b->id) - (a->id < b->id);
}

static int list_unfinished(struct connection *connection, Wafer__JobList *ret)
{
    const Wafer__ListRequest body = WAFER__LIST_REQUEST__INIT;
    int exit = list_pages_all(connection, &body, ret);

    if (ret->n_items)
        qsort(ret->items, ret->n_items, sizeof(void *), compare_ids);
    return exit;
}

/* Why the job gets a warning, or NULL. */
static const char *reason_of(const Wafer__Job *job)
{
    return job->needs_controller ?: job->keeps_nodes;
}

static bool has_reason(const Wafer__Job *job, const char *reason)
{
    return reason_of(job) && strcmp(reason_of(job), reason) == 0;
}

static bool is_submitting(const Wafer__JobList *jobs)
{
    for (size_t i = 0; i < jobs->n_items; i++)
        if (has_reason(jobs->items[i], NOT_YET_IN_SLURM))
            return true;
    return false;
}

/* Consecutive tasks of an array share a line if they have the same reason. */
static bool shares_line(const Wafer__Job *job, const Wafer__Job *next)
{
    bool is_next_task =
        job->has_array_id && next->array_id == job->array_id && next->id == job->id + 1;

    return is_next_task && has_reason(next, reason_of(job));
}

static size_t warn(const struct command *command, const Wafer__JobList *jobs)
{
    struct command loud = *command;
    size_t count = 0;

    loud.values[FLAG_QUIET] = NULL;
    for (size_t i = 0; i < jobs->n_items; i++) {
        const Wafer__Job *first = jobs->items[i];
        if (!reason_of(first))
            continue;
        while (i + 1 < jobs->n_items && shares_line(jobs->items[i], jobs->items[i + 1]))
            i++;
        const Wafer__Job *last = jobs->items[i];
        owned(free) char *subject =
            last == first ? text_format("job %s", job_id_text(first).text)
                          : text_format("each job from %s to %s", job_id_text(first).text,
                                        job_id_text(last).text);
        message_note(&loud, "warning: %s (%s) %s, because %s", subject, first->name ?: "-",
                     first->needs_controller
                         ? "cannot go on without the controller"
                         : "may keep its nodes after its end until the controller returns",
                     reason_of(first));
        if (first->needs_controller)
            count += last->id - first->id + 1;
    }
    return count;
}

int kept_jobs_warn(const struct command *command, struct connection *connection, size_t *ret_count)
{
    int64_t until_us = connection_now_us() + WAIT_US;

    for (bool is_first = true;; is_first = false) {
        owned(job_items_free) Wafer__JobList *jobs = job_items_new();
        int exit = list_unfinished(connection, jobs);
        if (exit)
            return exit;
        if (!is_submitting(jobs) || connection_now_us() > until_us) {
            *ret_count = warn(command, jobs);
            return 0;
        }
        if (is_first)
            message_note(command, "waiting until Slurm has the new jobs");
        connection_pause(connection, POLL_US);
    }
}
