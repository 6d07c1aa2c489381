#include "cli/cmd/submit/submit.h"

#include <errno.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "cli/client/jobs/attach.h"
#include "cli/client/connection.h"
#include "cli/client/jobs/follow.h"
#include "cli/client/jobs/redirection.h"
#include "cli/client/stop_request.h"
#include "cli/client/submission.h"
#include "cli/client/jobs/sweep.h"
#include "cli/client/jobs/vault_outputs.h"
#include "cli/cmd/sync/sync.h"
#include "cli/options/message.h"
#include "cli/options/personal.h"
#include "cli/options/run.h"
#include "cli/personal/cluster_paths.h"
#include "cli/personal/cluster_variables.h"
#include "cli/personal/session.h"
#include "cli/personal/slurm_start.h"
#include "cli/spec/resources/batch_spec.h"
#include "cli/spec/launch_request.h"
#include "cli/spec/launcher.h"
#include "cli/spec/code/linked_data.h"
#include "cli/spec/code/needed_paths.h"
#include "cli/spec/preflight.h"
#include "cli/spec/private_env.h"
#include "cli/spec/private_env_cleanup.h"
#include "cli/spec/program_spec.h"
#include "cli/spec/code/snapshot.h"
#include "cli/spec/spec.h"
#include "cli/text/user.h"
#include "cli/view/jobs/job_text.h"
#include "cli/view/noun.h"
#include "cli/view/output.h"
#include "gpu/devices.h"
#include "model/job/job.h"
#include "model/known_key.h"
#include "model/limits.h"
#include "model/message.h"
#include "model/job/program.h"
#include "model/program_resources.h"
#include "model/trainer/default_launch.h"

/* An array is one submission of many jobs, whose ids rise from the first. */
static size_t count_jobs(const Wafer__JobSpec *spec)
{
    return spec->array ? job_array_indices(spec->array, NULL) : 1;
}

/* Whether the command stays until the job has ended. */
static bool waits(const struct command *command)
{
    return command_has(command, FLAG_FOLLOW_JOB) || command_has(command, FLAG_WAIT) ||
           (command_runs_program(command) && !command_has(command, FLAG_DETACH));
}

/* Whether standard output is the program's. With -o json and the like it describes the job. */
static bool is_attached(const struct command *command)
{
    return command_runs_program(command) && !command_has(command, FLAG_DETACH) &&
           (command_is_for_people(command) || !command_has(command, FLAG_OUTPUT));
}

/* A file or a pipe gets the program's bytes. A request with --key must be the same each time. */
static bool needs_exact_output(const struct command *command)
{
    return command_runs_program(command) && !command_has(command, FLAG_PTY) &&
           (command_has(command, FLAG_KEY) || (is_attached(command) && !command->out.is_terminal));
}

static void print_sentence(const struct command *command, const Wafer__Job *job, size_t count)
{
    uint64_t id = job->has_array_id ? job->array_id : job->id;
    const char *name = job->name ? job->name : "-";

    if (count > 1)
        output_line(command, "submitted jobs %" PRIu64 " to %" PRIu64 " %s", id, id + count - 1,
                    name);
    else
        output_line(command, "submitted job %" PRIu64 " %s", id, name);
    if (command->out.is_terminal && command->err.is_terminal &&
        !command_has(command, FLAG_FOLLOW_JOB) && !command_has(command, FLAG_WAIT))
        fprintf(stderr,
                "next: wafer show %" PRIu64 " | wafer logs -f %" PRIu64 " | wafer cancel %" PRIu64
                "\n",
                id, id, id);
}

/* All that is shown of it is its id, and perhaps its name. */
static bool is_brief(const struct command *command)
{
    return command->format == FORMAT_TABLE || command->format == FORMAT_NAME;
}

static void print_submitted(const struct command *command, Wafer__Job *job, size_t count)
{
    bool goes_on = waits(command);

    if (!is_brief(command))
        user_fill(job); /* a directory service may be asked for that */
    if (command->format == FORMAT_NAME || command_has(command, FLAG_PARSABLE) ||
        (command_has(command, FLAG_QUIET) && !command_is_json(command)))
        printf("%" PRIu64 "\n", job->has_array_id ? job->array_id : job->id);
    else if (!noun_print_item(command, &job_noun, &job->base, goes_on))
        print_sentence(command, job, count);
    output_flush();
}

static int follow_submitted(const struct command *command, struct connection **connection,
                            const Wafer__Job *job, const Wafer__JobSpec *spec)
{
    const Wafer__Program *program = spec->program;
    bool has_ranks = program && program->launch == WAFER__PROGRAM__LAUNCH__per_rank &&
                     (program->ranks_per_system > 1 || (spec->systems && spec->systems->count > 1));
    size_t count = count_jobs(spec);
    struct targets targets = { .count = count };

    targets.items = memory_new(count * sizeof(*targets.items));
    for (size_t i = 0; i < count; i++) {
        wafer__target__init(&targets.items[i]);
        targets.items[i].has_job = true;
        targets.items[i].job = job->id;
        if (job->has_array_id)
            targets.items[i] = target_of_element(job, (uint32_t)i);
    }
    int exit = is_attached(command) ? attach_jobs(command, connection, &targets, has_ranks)
                                    : follow_jobs(command, connection, &targets,
                                                  command_has(command, FLAG_FOLLOW_JOB));
    free(targets.items);
    if (count > 1 && exit != EXIT_WAIT_TIMEOUT && exit != EXIT_INTERRUPTED &&
        exit != EXIT_BROKEN_PIPE && !connection_is_broken(*connection) &&
        (exit || !command_has(command, FLAG_QUIET))) {
        Wafer__Target array = WAFER__TARGET__INIT;
        Wafer__Job first = *job;
        first.array_size = (uint32_t)count; /* a brief reply omits it */
        SET(&array, job, job->array_id);
        sweep_note(command, *connection, &array, &first);
    }
    if (exit < EXIT_WAIT_TIMEOUT && program_outputs_are_private(spec))
        vault_outputs_note(command, *connection, job, count > 1, false);
    return exit;
}

/* What the job will lack or ignore, although the controller accepts it. */
/* A site starts each job with the primary group of its owner's account. */
static void warn_of_changed_group(const struct command *command)
{
    const struct passwd *account = getpwuid(geteuid());

    if (!account || account->pw_gid == getegid())
        return;
    owned(free) char *group = user_group_name(getegid());
    message_note(command,
                 "warning: a job does not take the group %s from sg or newgrp; to give its files "
                 "that group, run 'chmod g+s' on a directory of the group",
                 group);
}

static void warn_of_program(const struct command *command, struct connection *connection,
                            const Wafer__JobSpec *spec)
{
    owned(personal_done) struct personal personal = { NULL, NULL, NULL };

    if (command->address->level == LEVEL_PERSONAL && personal_init(&personal))
        session_warn_of_groups(command, personal.state_dir);
    else
        warn_of_changed_group(command);
    vault_outputs_warn_of_dependency(command, connection, spec);
    vault_outputs_warn_of_chain(command, spec);
    bool shares_hosts = !program_whole_nodes(spec);
    launcher_warn(command, spec);
    if (is_attached(command)) /* it prints the job's own warnings */
        return;
    const char *assigned = NULL;
    for (const char *const *name = device_selectors; shares_hosts && *name; name++)
        assigned = devices_are_overridden(spec->program, *name, "") ? *name : assigned;
    if (assigned)
        message_note(command,
                     "warning: the command sets %s itself, so it may use the GPU of another job; "
                     "remove the assignment",
                     assigned);
    for (size_t i = 0; i < spec->program->n_env; i++)
        if (devices_is_variable(spec->program->env[i]->key))
            message_note(command,
                         "warning: a job that is given GPUs ignores your %s; request them with "
                         "--gpus",
                         spec->program->env[i]->key);
}

/* If the key is in use, its job may be one that was stored without program.launch. */
static int call_with_any_launch(const struct command *command, struct connection **connection,
                                Wafer__Request *request, const char *expected,
                                Wafer__Response **response)
{
    Wafer__JobSpec *spec = request->submit->spec;
    bool has_chosen = command_has(command, FLAG_KEY) && command_runs_program(command) &&
                      spec->program->has_launch && !launch_request_names_mode(command);
    int exit = connection_call_expecting(connection, request, RESPONSE_HAS_JOBS,
                                         has_chosen ? "E_KEY" : expected, response);

    if (exit || !has_chosen || (*response)->body_case != WAFER__RESPONSE__BODY_ERROR)
        return exit;
    response_free(TAKE(*response));
    Wafer__JobSpec *without = request->submit->spec = MESSAGE_COPY(spec);
    default_launch_forget(without->program);
    UNSET(without->program, launch);
    exit = connection_call_expecting(connection, request, RESPONSE_HAS_JOBS, expected, response);
    request->submit->spec = spec;
    wafer__job_spec__free_unpacked(without, NULL);
    return exit;
}

/* If the key is in use, its job may differ only in the variables of another shell. */
static int call_submit(const struct command *command, struct connection **connection,
                       Wafer__Request *request, const char *expected, Wafer__Response **response)
{
    Wafer__Program *program = request->submit->spec->program;
    owned(free) char *earlier = private_env_of_key(command, program);
    int exit =
        call_with_any_launch(command, connection, request, earlier ? "E_KEY" : expected, response);

    if (!exit && (*response)->body_case != WAFER__RESPONSE__BODY_ERROR) {
        private_env_record_key(command, program);
    } else if (!exit && earlier) {
        response_free(TAKE(*response));
        free(program->env_file);
        program->env_file = TAKE(earlier);
        exit = call_with_any_launch(command, connection, request, expected, response);
    }
    return exit;
}

/* For the key of a job that has ended, the controller returns only the ID. */
static void describe_ended_job(const struct command *command, struct connection *connection,
                               Wafer__Job **job)
{
    owned(response_free) Wafer__Response *shown = NULL;
    Wafer__Target target = WAFER__TARGET__INIT;

    SET(&target, job, (*job)->id);
    if (connection_try_show(connection, &target, &shown) || !shown ||
        shown->show->job->id != target.job)
        return;
    wafer__job__free_unpacked(*job, NULL);
    *job = TAKE(shown->show->job);
    owned(free) char *note = known_key_note((*job)->id, (*job)->has_array_id, (*job)->state);
    message_note(command, "%s", note);
}

/* After a refusal with the code `expected`, which may be NULL, it returns 0 and sets no job. */
static int send_spec(const struct command *command, Wafer__JobSpec *spec, const char *expected,
                     struct connection **connection, Wafer__Response **response,
                     Wafer__Job **ret_job)
{
    char key[SUBMISSION_KEY_SIZE];
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SubmitRequest body = WAFER__SUBMIT_REQUEST__INIT;
    Wafer__Job **jobs;
    owned(buffer_done) struct buffer code = BUFFER_EMPTY;
    owned(sync_done) struct sync sync = { .lock_path = NULL };
    bool has_snapshot = spec->program && spec->program->snapshot;

    program_spec_add_shell_state(command, spec);
    submission_key(key);
    body.spec = spec;
    body.key = command_has(command, FLAG_KEY) ? (char *)command->values[FLAG_KEY] : key;
    /* Only the full view has the job's class, which slurm_start_warn() reads. */
    body.has_brief = body.brief = is_brief(command) && !spec->data && !spec->resume;
    request.body_case = WAFER__REQUEST__BODY_SUBMIT;
    request.submit = &body;

    int exit = preflight_run(command, spec);
    if (!exit)
        exit = program_spec_store_secrets(command, spec);
    owned(free) char *kept_variables = NULL;
    if (!exit)
        exit = cluster_variables_check(command, spec, &kept_variables);
    if (!exit)
        exit = sync_prepare(&sync, command, spec);
    bool has_sync = sync_directory_of(spec);
    body.has_hold = body.hold = command_has(command, FLAG_HOLD) || has_snapshot || has_sync;
    if (!exit && has_snapshot)
        exit = snapshot_pack(command, spec, &code);
    if (!exit)
        exit = connection_open(command, connection);
    bool knows_paths = !exit && spec->program && !command->ssh_host;
    Wafer__NeededPaths *paths = body.paths = knows_paths ? needed_paths_find(spec) : NULL;
    if (!exit && (command->is_bound_to_job || is_attached(command)))
        stop_request_catch(command);
    if (!exit)
        exit = call_submit(command, connection, &request, expected, response);
    wafer__needed_paths__free_unpacked(paths, NULL);
    if (!exit && (*response)->body_case == WAFER__RESPONSE__BODY_ERROR)
        return 0;
    if (!exit)
        batch_spec_note_mail(command, (*response)->mail_note);
    if (!exit && has_snapshot)
        exit = snapshot_send(command, connection, &code, SUBMISSION_ENDED, response);
    if (!exit && has_sync)
        exit = sync_send(&sync, command, connection, spec, count_jobs(spec), response);
    if (exit)
        return exit;
    if (response_jobs(*response, &jobs) == 0) {
        message_fail(command, EXIT_INTERNAL, "the controller returned no job");
        return EXIT_INTERNAL;
    }

    if ((*response)->warning)
        message_note(command, "warning: %s", (*response)->warning);
    /* The client gives an exclusive script a fallback to CPUs that the user has not asked for. */
    bool has_implied_fallback = program_whole_nodes(spec) && !command_has(command, FLAG_FALLBACK);
    if ((*response)->note && !has_implied_fallback && !command_has(command, FLAG_QUIET))
        message_note(command, "%s", (*response)->note);
    if (kept_variables)
        message_note(command, "%s", kept_variables);
    const Wafer__Job__WaitReason *reason = jobs[0]->reason;
    if (reason && reason->code == WAFER__JOB__REASON__NeverFits)
        message_note(command, "warning: the job cannot start as submitted: %s", reason->detail);
    if (spec->program)
        warn_of_program(command, *connection, spec);
    cluster_paths_warn(command, *connection, spec);
    /* `wafer run` must follow its job at once, because Ctrl-C cancels it. */
    bool awaits_slurm = !waits(command) || !command_runs_program(command);
    slurm_start_warn(command, awaits_slurm ? *connection : NULL, spec, jobs[0]);
    if (awaits_slurm)
        exit = slurm_start_await(command, *connection, jobs[0], !spec->fallback);
    if (command_has(command, FLAG_KEY) && !jobs[0]->name && !jobs[0]->has_state)
        describe_ended_job(command, *connection, &jobs[0]);
    *ret_job = jobs[0];
    private_env_clean(command, *connection);
    return exit;
}

/* A key may belong to a job that was submitted before its links and mounts declared datasets. */
int submit_send(const struct command *command, Wafer__JobSpec *spec, struct connection **connection,
                Wafer__Response **response, Wafer__Job **ret_job)
{
    Wafer__JobSpec *given = command_has(command, FLAG_KEY) ? MESSAGE_COPY(spec) : NULL;
    int exit = linked_data_declare(command, spec);
    const char *expected = given && !message_is_equal(&given->base, &spec->base) ? "E_KEY" : NULL;

    if (!exit)
        exit = send_spec(command, spec, expected, connection, response, ret_job);
    if (!exit && (*response)->body_case == WAFER__RESPONSE__BODY_ERROR) {
        response_free(TAKE(*response));
        *connection = connection_close(*connection);
        exit = send_spec(command, given, NULL, connection, response, ret_job);
        if (!exit)
            message_note(command,
                         "warning: job %" PRIu64 " already has this key, and its links and mounts "
                         "declare no dataset",
                         (*ret_job)->id);
    }
    wafer__job_spec__free_unpacked(given, NULL);
    return exit;
}

static int submit_spec(const struct command *command, Wafer__JobSpec *spec)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Job *job;
    int exit = submit_send(command, spec, &connection, &response, &job);

    if (exit)
        return exit;
    if (!is_attached(command))
        print_submitted(command, job, count_jobs(spec));
    else if (!command_has(command, FLAG_QUIET))
        message_note(command, "submitted job %" PRIu64, job->id);
    struct command follower = *command;
    if (command_has(command, FLAG_PARSABLE)) { /* standard output has only the ID */
        follower.format = FORMAT_TABLE;
        follower.values[FLAG_QUIET] = "";
    }
    if (waits(command))
        exit = follow_submitted(&follower, &connection, job, spec);
    else if (program_outputs_are_private(spec) && command_is_for_people(command) &&
             !command_has(command, FLAG_QUIET))
        vault_outputs_announce(command, connection, job);
    return exit;
}

void submit_adjust_workdir(const struct command *command, Wafer__JobSpec *spec)
{
    sync_restore_source(command, spec);
    cluster_paths_expand_home(command, spec);
}

int run_submit(const struct command *command)
{
    Wafer__JobSpec *spec = NULL;
    int exit = noun_check_columns(command, &job_noun);

    if (!exit && !is_attached(command) &&
        (command_has(command, FLAG_STDIN) || command_has(command, FLAG_PTY)))
        return message_fail(command, EXIT_USAGE,
                            "--stdin and --pty cannot be used with --detach or --output");
    if (!exit && command_has(command, FLAG_PARSABLE) &&
        (command_has(command, FLAG_OUTPUT) || command_has(command, FLAG_JSON)))
        return message_fail(command, EXIT_USAGE, "--parsable cannot be used with another output format");
    if (!exit && command_has(command, FLAG_PLAN))
        return run_plan(command);
    if (!exit && command_runs_program(command))
        exit = redirection_check_input(command, false);
    if (!exit)
        exit = spec_read_adjusted(command, submit_adjust_workdir, &spec);
    if (exit)
        return exit;
    if (spec->program && needs_exact_output(command))
        program_set_variable(spec->program, EXACT_OUTPUT_VARIABLE, text_copy("1"));
    program_spec_store_environment(command, spec);
    exit = submit_spec(command, spec);
    wafer__job_spec__free_unpacked(spec, NULL);
    return exit;
}
