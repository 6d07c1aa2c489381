#include "cli/client/jobs/replaced_runs.h"

#include "base/map.h"
#include "base/memory.h"
#include "cli/client/jobs/runs.h"
#include "cli/client/jobs/targets.h"
#include "cli/options/message.h"
#include "cli/view/jobs/job_text.h"
#include "model/job/job.h"
#include "model/message.h"

struct comparison {
    const struct command *command;
    struct connection *connection; /* opened when it is first needed */
    struct map shown;              /* a Wafer__Response for each job or array that was compared */
    int exit;
};

/* A list has only the beginning of each command, so the job file is needed. Returns NULL if the
 * caller cannot read it. */
static const Wafer__JobSpec *spec_of(struct comparison *self, const Wafer__Job *job)
{
    Wafer__Response *response = map_get(&self->shown, run_submission(job));
    Wafer__Target target = target_of_job(job);

    if (!self->exit && !self->connection)
        self->exit = connection_open(self->command, &self->connection);
    if (!self->exit && !response)
        self->exit = connection_try_show(self->connection, &target, &response);
    if (!response)
        return NULL;
    map_put(&self->shown, run_submission(job), response);
    return response->show->spec;
}

/* A run that was submitted before the failure is no repair of it. */
static bool precedes_failure(const Wafer__Job *later, const Wafer__Job *failed)
{
    return later->submitted_at && failed->ended_at &&
           later->submitted_at->us < failed->ended_at->us;
}

static bool replaces(struct comparison *self, enum replacement replacement, const Wafer__Job *later,
                     const Wafer__Job *failed)
{
    bool compares_arguments = replacement == BY_SAME_ARGUMENTS;
    bool compares_environment = precedes_failure(later, failed);

    if (later->uid != failed->uid) /* anyone can set the label of a rerun */
        return false;
    if (!compares_arguments && !compares_environment)
        return true;
    const Wafer__JobSpec *first = spec_of(self, failed), *second = spec_of(self, later);
    return first && second && (!compares_arguments || runs_have_same_arguments(first, second)) &&
           (!compares_environment || runs_have_same_environment(first, second));
}

static const Wafer__Job *find_replacement(struct comparison *self, enum replacement replacement,
                                          const struct run *failed)
{
    for (const struct run *later = failed->later; later; later = later->later)
        if (replaces(self, replacement, later->job, failed->job))
            return later->job;
    return NULL;
}

int replaced_runs_omit(const struct command *command, enum replacement replacement,
                       Wafer__JobList *jobs, Wafer__JobList *ret_omitted)
{
    owned(runs_done) struct runs runs = { .count = 0 };
    struct comparison self = { .command = command, .shown = MAP_EMPTY };
    size_t count = 0, cursor = 0;

    runs_link(jobs, &runs);
    for (size_t i = jobs->n_items; i-- > 0;) {
        const Wafer__Job *job = jobs->items[i];
        const struct run *run = runs_find(&runs, job->id);
        const Wafer__Job *later =
            run_has_failed(job) ? find_replacement(&self, replacement, run) : NULL;
        if (!later)
            continue;
        message_note(command, "job %s (%s, %s) is omitted, because job %s has replaced it",
                     job_id_text(job).text, job->name, job_state_name(job->state),
                     job_id_text(later).text);
        if (ret_omitted)
            MESSAGE_APPEND(ret_omitted, items, TAKE(jobs->items[i]));
        else
            wafer__job__free_unpacked(TAKE(jobs->items[i]), NULL);
    }
    for (size_t i = 0; i < jobs->n_items; i++)
        if (jobs->items[i])
            jobs->items[count++] = jobs->items[i];
    jobs->n_items = count;
    for (Wafer__Response *response; (response = map_next(&self.shown, &cursor));)
        response_free(response);
    map_done(&self.shown);
    connection_close(self.connection);
    return self.exit;
}
