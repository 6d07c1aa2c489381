#include "base/cleanup.h"
#include "cli/client/sweep.h"
#include "cli/client/vault_outputs.h"
#include "cli/client/watch.h"
#include "cli/cmd/list.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/view/job_text.h"
#include "cli/view/noun.h"
#include "cli/view/output.h"
#include "model/job.h"
#include "model/message.h"

struct waiter {
    const struct command *command;
    Wafer__Job *first; /* the first view */
    bool has_program;  /* one of the ended jobs ran a program */
};

static bool on_job(void *userdata, const Wafer__Job *before, const Wafer__Job *job)
{
    struct waiter *waiter = userdata;
    const struct command *command = waiter->command;

    if (!waiter->first)
        waiter->first = MESSAGE_COPY(job);
    if (!job_state_is_terminal(job->state))
        return true;
    waiter->has_program |= job->n_command || job->n_images || job->use;
    if (!noun_print_item(command, &job_noun, &job->base, true) && !command_has(command, FLAG_QUIET))
        output_line(command, "job %s: %s", job_id_text(job).text, job_state_name(job->state));
    return output_flush();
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

    struct waiter waiter = { .command = command };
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
    if (exit < EXIT_WAIT_TIMEOUT && targets.count == 1 && waiter.first && !watch.any) {
        /* A name can stand for tasks that were not waited for, because only others ran again. */
        int failed = sweep_note(command, connection, &targets.items[0], waiter.first);
        exit = exit ? exit : failed;
    }
    if (exit < EXIT_WAIT_TIMEOUT && waiter.has_program && !watch.any && command_is_for_people(command))
        vault_outputs_note(command, connection, waiter.first,
                           targets.count == 1 && target_is_array(&targets.items[0], waiter.first),
                           targets.count > 1);
    wafer__job__free_unpacked(waiter.first, NULL);
    return exit;
}
