#include "cli/client/jobs/vault_outputs.h"

#include <inttypes.h>
#include <string.h>

#include "base/memory.h"
#include "cli/client/jobs/runs.h"
#include "cli/client/jobs/sweep.h"
#include "cli/client/jobs/targets.h"
#include "cli/options/message.h"
#include "cli/view/jobs/job_text.h"
#include "model/job/job.h"
#include "model/job/program.h"
#include "model/trainer/command_line.h"

enum { DEPENDENCIES_CHECKED = 8 };
#define WITHOUT_SNAPSHOT                                                                           \
    "without --snapshot (on a cluster, use --sync DIR, or copy the code to a directory there and " \
    "add --set program.workdir=DIR)"

/* Returns whether there was a refusal to print. */
static bool note_refusal(const struct command *command, const Wafer__Response *response)
{
    const char *why = response ? response->show->export_refusal : NULL;

    if (why)
        message_note(command,
                     "the outputs stay in the vault and cannot be exported: %s; use them with "
                     "--init-from, or serve them",
                     why);
    return why != NULL;
}

void vault_outputs_announce(const struct command *command, struct connection *connection,
                            const Wafer__Job *job)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Target target = target_of_job(job);

    if (connection_try_show(connection, &target, &response) || !note_refusal(command, response))
        message_note(command, "the outputs stay in the vault until you run: wafer fetch %" PRIu64,
                     job->has_array_id ? job->array_id : job->id);
}

void vault_outputs_note(const struct command *command, struct connection *connection,
                        const Wafer__Job *job, bool of_array, bool of_several)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Target target = target_of_job(job);

    if (command_has(command, FLAG_QUIET) || connection_is_broken(connection) ||
        connection_try_show(connection, &target, &response) || !response)
        return;
    const Wafer__Job__LastCheckpoint *checkpoint = response->show->job->checkpoint;
    if (!program_outputs_are_private(response->show->spec) ||
        !(of_array || of_several || (checkpoint && checkpoint->has_last_good_step)))
        return;
    if (note_refusal(command, response))
        return;
    owned(free) char *id =
        of_array ? text_format("%" PRIu64, run_submission(job)) : text_copy(job_id_text(job).text);
    message_note(command, "to copy the outputs that the vault has, run: wafer fetch %s",
                 of_several ? "JOB..." : id);
}

void vault_outputs_warn_of_dependency(const struct command *command, struct connection *connection,
                                      const Wafer__JobSpec *spec)
{
    bool has_base_model = spec->resume && spec->resume->init_from;

    if (!spec->program ||
        (has_base_model && (command_line_passes(spec->program, "WAFER_INIT_FROM") ||
                            command_line_passes(spec->program, "WAFER_BASE_MODEL"))))
        return;
    for (size_t i = 0; i < spec->n_after && i < DEPENDENCIES_CHECKED; i++) {
        const Wafer__Dependency *after = spec->after[i];
        const char *name = after->afterok    ? after->afterok
                           : after->afterany ? after->afterany
                                             : after->aftercorr;
        owned(response_free) Wafer__Response *response = NULL;
        Wafer__Target target;
        if (!name || target_read(command, name, &target) ||
            connection_try_show(connection, &target, &response) || !response ||
            !program_outputs_are_private(response->show->spec))
            continue;
        message_note(command,
                     "warning: job %s runs in a snapshot, so this job will not find its outputs in "
                     "the working directory%s",
                     name, has_base_model ? ", and it does not seem to use $WAFER_INIT_FROM" : "");
        message_note(command,
                     "with --init-from %s, the program must read them from $WAFER_INIT_FROM; for "
                     "unchanged scripts, submit this job after 'wafer fetch %s', or submit "
                     "both " WITHOUT_SNAPSHOT,
                     name, name);
        return;
    }
}

void vault_outputs_warn_of_chain(const struct command *command, const Wafer__JobSpec *spec)
{
    const char *limit = spec->array ? strchr(spec->array, '%') : NULL;

    if (!spec->program || !spec->program->snapshot)
        return;
    for (size_t i = 0; i < spec->n_after; i++)
        if (spec->after[i]->singleton)
            message_note(command,
                         "warning: the job runs in its own copy of the snapshot, so it will not "
                         "find the outputs of earlier jobs of its name; if it needs them, submit "
                         "all of them " WITHOUT_SNAPSHOT);
    if (!limit || strtoul(limit + 1, NULL, 10) != 1 || job_array_indices(spec->array, NULL) < 2)
        return;
    message_note(command, "warning: each task runs in its own copy of the snapshot, so it will not "
                          "find the outputs of the task before it in the working directory");
    message_note(command,
                 "if each task continues the one before it, submit the array " WITHOUT_SNAPSHOT);
}

void vault_outputs_warn_of_export(const struct command *command, struct connection *connection,
                                  const char *name, const char *directory)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Target target;

    if (command_has(command, FLAG_QUIET) || strchr(name, '@') || strcmp(name, "-") == 0 ||
        target_read(command, name, &target) ||
        connection_try_show(connection, &target, &response) || !response)
        return;
    const Wafer__Job *job = response->show->job;
    const Wafer__JobSpec *spec = response->show->spec;
    owned(sweep_done) struct sweep sweep = { .tasks = NULL };
    bool is_sweep = target.name && sweep_read(connection, &target, job, &sweep) == 0 && sweep.tasks;
    uint32_t size = is_sweep ? (uint32_t)sweep.tasks->n_items : job->array_size;
    if ((is_sweep || target_is_array(&target, job)) && size > 1)
        message_note(command,
                     "warning: this is only task %" PRIu32 " of an array of %" PRIu32
                     "; 'wafer fetch %s' copies the outputs of all tasks",
                     job->array_index, size, name);
    if (!program_outputs_are_private(spec) || !job->output_dir)
        return;
    owned(free) char *outputs = realpath(job->output_dir, NULL), *given = realpath(directory, NULL);
    owned(free) char *workdir =
        spec->program->workdir ? realpath(spec->program->workdir, NULL) : NULL;
    if (outputs && given && workdir && strcmp(outputs, given) == 0 && strcmp(workdir, given) != 0)
        message_note(command,
                     "warning: a snapshot's paths start at its working directory, so the outputs "
                     "are in %s/%s; 'wafer fetch %s' puts them in %s",
                     directory, spec->checkpoint->output_dir, name, directory);
}
