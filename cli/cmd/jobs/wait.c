#include "base/cleanup.h"
#include "base/map.h"
#include "cli/client/jobs/sweep.h"
#include "cli/client/jobs/vault_outputs.h"
#include "cli/client/jobs/watch.h"
#include "cli/cmd/jobs/list.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/view/jobs/job_text.h"
#include "cli/view/noun.h"
#include "cli/view/output.h"
#include "model/job/job.h"
#include "model/message.h"

struct waiter {
    const struct command *command;
    Wafer__Job *first; /* the first view */
    bool has_program;  /* one of the ended jobs ran a program */
    bool has_rerun;    /* one of the jobs may repeat or resume a task of an array */
    struct map ids;    /* of the awaited jobs */
    int64_t oldest_us; /* the first submission among them */
};

static bool on_job(void *userdata, const Wafer__Job *before, const Wafer__Job *job)
{
    struct waiter *waiter = userdata;
    const struct command *command = waiter->command;

    if (!waiter->first)
        waiter->first = MESSAGE_COPY(job);
    waiter->has_rerun |= run_may_repeat_task(job);
    map_put(&waiter->ids, job->id, waiter);
    if (job->submitted_at && job->submitted_at->us < waiter->oldest_us)
        waiter->oldest_us = job->submitted_at->us;
    if (!job_state_is_terminal(job->state))
        return true;
    waiter->has_program |= job->n_command || job->n_images || job->use;
    if (!noun_print_item(command, &job_noun, &job->base, true) && !command_has(command, FLAG_QUIET))
        output_line(command, "job %s: %s", job_id_text(job).text, job_state_name(job->state));
    return output_flush();
}

/* A name also stands for the tasks of the first array that are still active beside its rerun. */
static int wait_for_earlier_tasks(struct watch watch, struct connection **connection,
                                  Wafer__Target *name)
{
    owned(response_free) Wafer__Response *response = NULL;
    owned(sweep_done) struct sweep sweep = { .tasks = NULL };
    const struct waiter *waiter = watch.userdata;
    int exit = connection_try_show(*connection, name, &response);

    if (exit || !response || (exit = sweep_read(*connection, name, response->show->job, &sweep)) ||
        !sweep.tasks)
        return exit;
    owned(targets_done) struct targets tasks = { .count = 0 };
    tasks.items = memory_new(sweep.tasks->n_items * sizeof(*tasks.items));
    for (size_t i = 0; i < sweep.tasks->n_items; i++) {
        const Wafer__Job *task = sweep.tasks->items[i];
        if (!job_state_is_terminal(task->state) && !map_get(&waiter->ids, task->id))
            tasks.items[tasks.count++] = target_of_job(task);
        else if (!exit && run_has_failed(task))
            exit = job_state_exit(task->state);
    }
    watch.targets = &tasks;
    int outcome = watch_jobs(&watch, connection);
    return exit && outcome < EXIT_WAIT_TIMEOUT ? exit : outcome;
}

/* --mine selects active jobs, so its exit status ignores a job that failed a moment earlier. */
static void note_earlier_failures(const struct waiter *waiter)
{
    enum { NAMED_MAX = 10 };
    Wafer__Job__State states[] = { WAFER__JOB__STATE__FAILED, WAFER__JOB__STATE__TIMEOUT,
                                   WAFER__JOB__STATE__LOST };
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ListRequest body = WAFER__LIST_REQUEST__INIT;

    SET(&body, ended, true);
    body.states = states;
    body.n_states = ELEMENTS(states);
    request.body_case = WAFER__REQUEST__BODY_LIST;
    request.list = &body;
    connection_try(waiter->command, &request, BIT(WAFER__RESPONSE__BODY_JOBS), &response);
    for (size_t i = 0, count = 0; response && i < response->jobs->n_items && count < NAMED_MAX; i++) {
        const Wafer__Job *job = response->jobs->items[i];
        if (map_get(&waiter->ids, job->id) || !job->ended_at || job->ended_at->us < waiter->oldest_us)
            continue;
        message_note(waiter->command, "warning: job %s (%s) is %s, but was not among the awaited jobs",
                     job_id_text(job).text, job->name, job_state_name(job->state));
        count++;
    }
}

int run_wait(const struct command *command)
{
    owned(targets_done) struct targets targets = { .count = 0 };
    owned(connection_close) struct connection *connection = NULL;
    int exit = noun_check_columns(command, &job_noun);

    if (!exit)
        exit = list_read_targets(command, true, &targets);
    if (!exit)
        exit = connection_open(command, &connection);
    if (exit)
        return exit;
    /* In `wafer wait $id`, an empty variable would otherwise go unnoticed. */
    if (!command->target_count && !list_has_filter(command))
        message_note(command, "no job was given; waiting for your newest job, %s",
                     targets.words.items[0]);

    struct waiter waiter = { .command = command, .oldest_us = INT64_MAX };
    struct watch watch = {
        .command = command,
        .targets = &targets,
        .whole_arrays = true,
        .any = command_has(command, FLAG_ANY),
        .as_program = command_has(command, FLAG_PROPAGATE_EXIT),
        .deadline_us = watch_deadline_us(command),
        .on_job = on_job,
        .userdata = &waiter,
    };
    exit = watch_jobs(&watch, &connection);
    for (size_t i = 0; waiter.has_rerun && !watch.any && exit < EXIT_WAIT_TIMEOUT && i < targets.count; i++) {
        int outcome = targets.items[i].name ? wait_for_earlier_tasks(watch, &connection, &targets.items[i]) : 0;
        exit = exit && outcome < EXIT_WAIT_TIMEOUT ? exit : outcome;
    }
    if (exit < EXIT_WAIT_TIMEOUT && targets.count == 1 && waiter.first && !watch.any) {
        /* A name can stand for tasks that were not waited for, because only others ran again. */
        int failed = sweep_note(command, connection, &targets.items[0], waiter.first);
        exit = exit ? exit : failed;
    }
    if (exit < EXIT_WAIT_TIMEOUT && waiter.has_program && !watch.any && command_is_for_people(command))
        vault_outputs_note(command, connection, waiter.first,
                           targets.count == 1 && target_is_array(&targets.items[0], waiter.first),
                           targets.count > 1);
    if (exit < EXIT_WAIT_TIMEOUT && command_has(command, FLAG_MINE) && !watch.any)
        note_earlier_failures(&waiter);
    map_done(&waiter.ids);
    wafer__job__free_unpacked(waiter.first, NULL);
    return exit;
}
