#include "cli/slurm/allocation.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/number.h"
#include "cli/client/jobs/attach.h"
#include "cli/client/stop_request.h"
#include "cli/client/submission.h"
#include "cli/cmd/submit/submit.h"
#include "cli/slurm/sbatch.h"
#include "cli/slurm/slurm.h"
#include "io/system.h"
#include "model/job/job.h"
#include "model/program_resources.h"

enum { POLL_MS = 200 };

/* The command line of scancel, which a signal handler can start without allocating memory. */
static char *client_path, job_text[24];

static void forward_signal(int signal)
{
    char *const words[] = { (char *)"scancel", (char *)(signal == SIGUSR1 ? "-sUSR1" : "-sUSR2"),
                            job_text, NULL };
    int saved = errno;

    if (_Fork() == 0) {
        execv(client_path, words);
        _exit(EXIT_FAILURE);
    }
    errno = saved;
}

/* As Slurm's srun does, pass SIGUSR1 and SIGUSR2 to the tasks. */
static void forward_user_signals(uint64_t id)
{
    const struct sigaction forward = { .sa_handler = forward_signal, .sa_flags = SA_RESTART };
    owned(free) char *directory = executable_directory();

    client_path = text_format("%s/wafer", directory);
    snprintf(job_text, sizeof(job_text), "%" PRIu64, id);
    sigaction(SIGUSR1, &forward, NULL);
    sigaction(SIGUSR2, &forward, NULL);
}

static void announce(const struct command *command, const struct sbatch_call *call,
                     const char *before, uint64_t id, const char *after)
{
    if (!call->is_quiet)
        fprintf(stderr, "%s: %s %" PRIu64 "%s\n", command->slurm_name, before, id, after);
}

/* Wait until the job runs. It is cancelled after `limit_us`, or on Ctrl-C. */
static int await_start(const struct command *command, struct connection *connection,
                       Wafer__Target *target, int64_t limit_us)
{
    int64_t began_us = connection_now_us();

    for (;; poll(NULL, 0, POLL_MS)) {
        owned(response_free) Wafer__Response *response = NULL;
        if (connection_show(connection, target, &response))
            return EXIT_FAILURE;
        Wafer__Job__State state = response->show->job->state;
        bool waits = state == WAFER__JOB__STATE__PENDING || state == WAFER__JOB__STATE__HELD;
        bool is_interrupted = stop_request_is_made();
        if (is_interrupted || (waits && connection_now_us() - began_us >= limit_us)) {
            submission_cancel(command, target, NULL);
            return slurm_fail(command, "Unable to allocate resources: %s",
                              is_interrupted ? "interrupted" : "Requested nodes are busy");
        }
        if (!waits && state != WAFER__JOB__STATE__STARTING)
            return 0;
    }
}

static int follow(struct command *command, struct connection **connection, Wafer__Target *target)
{
    command->values[FLAG_PROPAGATE_EXIT] = "";
    command->values[FLAG_QUIET] = "";
    int exit =
        attach_jobs(command, connection, &(struct targets){ .items = target, .count = 1 }, false);
    return SLURM_EXIT(exit);
}

static int run_job(struct command *command, const struct allocation *self,
                   const struct sbatch_call *call, Wafer__JobSpec *spec)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(response_free) Wafer__Response *response = NULL;
    uint64_t limit_s = self->immediate ? 1 : UINT32_MAX;
    Wafer__Job *job;

    if (spec->array || spec->program->batch->input)
        return slurm_fail(command, "--%s is not supported; use sbatch",
                          spec->array ? "array" : "input");
    if (self->immediate && *self->immediate &&
        number_parse_whole(self->immediate, UINT32_MAX, &limit_s) < 0)
        return slurm_fail(command, "--immediate: '%s' is not a number of seconds", self->immediate);
    if (!command->out.is_terminal && !self->has_terminal)
        program_set_variable(spec->program, EXACT_OUTPUT_VARIABLE, text_copy("1"));
    command->is_bound_to_job = true;
    if (submit_send(command, spec, &connection, &response, &job))
        return slurm_fail(command, "Unable to allocate resources");
    Wafer__Target target = target_of_job(job);
    stop_request_catch(command);
    signal(SIGPIPE, SIG_IGN);
    forward_user_signals(job->id);
    if (call->is_verbose)
        announce(command, call, "jobid", job->id, ": submitted");
    if (job->state == WAFER__JOB__STATE__PENDING || job->state == WAFER__JOB__STATE__HELD) {
        if (self->is_announced)
            announce(command, call, "Pending job allocation", job->id, "");
        announce(command, call, "job", job->id, " queued and waiting for resources");
    }
    if ((self->immediate || self->is_detached) &&
        await_start(command, connection, &target, (int64_t)limit_s * SECOND_US))
        return EXIT_FAILURE;
    if (self->is_detached) {
        announce(command, call, "Granted job allocation", job->id, "");
        return 0;
    }
    int exit = follow(command, &connection, &target);
    if (self->is_announced)
        announce(command, call, "Relinquishing job allocation", job->id, "");
    return exit;
}

/* `entry` is NAME or NAME=VALUE, and may be followed by a comma. */
static bool has_unusual_name(const char *entry)
{
    while (isalnum((unsigned char)*entry) || *entry == '_')
        entry++;
    return !strchr("=,", *entry);
}

/* dash drops the variables whose names are not identifiers, such as A.B and exported functions.
 * bash passes them on, but not every host has it. */
static bool needs_bash(const struct sbatch_call *call)
{
    char *const *options = call->options.items;
    bool is_needed = false;

    for (char **each = environ; *each; each++)
        is_needed |= has_unusual_name(*each);
    for (size_t i = 0; i < call->options.count; i += 2)
        for (const char *at = strcmp(options[i], "--export") == 0 ? options[i + 1] : NULL; at;
             at = strchr(at, ','))
            is_needed |= has_unusual_name(at += *at == ',');
    return is_needed && access("/bin/bash", X_OK) == 0;
}

int allocation_run(struct command *command, const struct allocation *job,
                   struct import_notes *notes)
{
    struct script script = { .name = job->name, .path = "-", .arguments = job->words };
    const struct sbatch_call *call = &notes->sbatch;
    Wafer__JobSpec *spec = NULL;
    struct stat input;

    if (call->wrapped)
        return slurm_fail(command, "--wrap is not supported; use sbatch");
    /* With -p, bash reads no startup file. */
    buffer_format(&script.text, "#!%s\n" ALLOCATION_LINE,
                  needs_bash(call) ? "/bin/bash -p" : "/bin/sh");
    if (job->is_announced && !call->is_quiet)
        buffer_append_text(&script.text,
                           "echo \"salloc: Granted job allocation $SLURM_JOB_ID\" >&2\n");
    buffer_append_text(&script.text, "exec \"$@\"\n");
    if (job->has_terminal)
        command->values[FLAG_PTY] = "";
    else if (!job->is_detached && fstat(STDIN_FILENO, &input) == 0 && !S_ISCHR(input.st_mode))
        command->values[FLAG_STDIN] = "";
    int exit = sbatch_describe(command, &script, notes, &spec);
    if (!exit)
        exit = call->only_tests ? sbatch_test(command, spec) : run_job(command, job, call, spec);
    wafer__job_spec__free_unpacked(spec, NULL);
    buffer_done(&script.text);
    return exit;
}
