#include "cli/cmd/sync/sync.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/digest.h"
#include "base/hint.h"
#include "base/memory.h"
#include "cli/client/submission.h"
#include "cli/cmd/sync/upload.h"
#include "cli/options/message.h"
#include "cli/personal/cluster_paths.h"
#include "cli/spec/preflight.h"
#include "io/files.h"
#include "io/process.h"
#include "io/system.h"
#include "model/file_index.h"
#include "model/message.h"
#include "model/program_resources.h"

#define NOT_SYNCED "its files were not synced" /* the reason of a cancellation */

const char *sync_pool_of(const Wafer__Site *site, const Wafer__JobSpec *spec)
{
    const char *own = spec->queue ?: site ? site->pools[0]->name : NULL;
    const char *other = spec->fallback ? spec->fallback->pool : NULL;

    return remote_pool_named(site, own) ? own : remote_pool_named(site, other) ? other : NULL;
}

static bool is_same(const char *a, const char *b)
{
    return a && b && strcmp(a, b) == 0;
}

static void replace(char **slot, const char *text)
{
    char *copy = text_copy(text);

    free(*slot);
    *slot = copy;
}

void sync_restore_source(const struct command *command, Wafer__JobSpec *spec)
{
    Wafer__Program *program = spec->program;
    Wafer__FallbackProgram *other = spec->fallback ? spec->fallback->program : NULL;
    const char *directory = sync_directory_of(spec) ?: command->values[FLAG_SYNC];

    if (!program || !directory)
        return;
    const char *source = program_variable(program, SYNC_SOURCE_VARIABLE);
    if (is_same(program->workdir, directory)) /* also after `#SBATCH --chdir=DIR` */
        replace(&program->workdir, source);
    if (other && (is_same(other->workdir, directory) || is_same(other->workdir, source)))
        free(TAKE(other->workdir));
}

/* ---- before the submission ---- */

static int check_source(const struct command *command, const char *source)
{
    owned(free) char *real = realpath(source, NULL), *home = realpath(getenv("HOME") ?: "", NULL);
    owned(free) char *rsync = executable_find(getenv("PATH") ?: "", "rsync");

    if (!real)
        return message_fail(command, EXIT_NO_INPUT,
                            "--sync: cannot open %s: %s" HINT
                            "with --sync, program.workdir and --chdir name the local project",
                            source, strerror(errno));
    if (!real[1] || (home && path_is_within(home, real)))
        return message_fail(command, EXIT_USAGE,
                            "--sync would copy your whole home directory" HINT
                            "submit from the project's directory");
    return rsync ? 0 : message_fail(command, EXIT_NO_INPUT, "--sync needs rsync on this machine");
}

/* The directory is neither encrypted nor erased with the job, and it changes after an approval. */
static int check_rules(const struct command *command, Wafer__JobSpec *spec)
{
    owned(response_free) Wafer__Response *response = NULL;
    int exit = preflight_ask_plan(command, spec, &response);

    if (exit)
        return exit;
    if (response->body_case != WAFER__RESPONSE__BODY_PLAN)
        return response->body_case == WAFER__RESPONSE__BODY_ERROR
                   ? message_refused(command, response->error)
                   : message_fail(command, EXIT_INTERNAL, "the controller returned no plan");
    const Wafer__DataPlan *plan = response->plan->data;
    const char *why = !plan                                                     ? NULL
                      : plan->label->level >= WAFER__LABEL__LEVEL__confidential ? "is classified"
                      : plan->confined                                          ? "is confined"
                      : plan->approvals_needed ? "needs an approval"
                                               : NULL;
    return why ? message_fail(command, EXIT_DATA,
                              "--sync: the job %s, so it cannot use a lasting directory" HINT
                              "use --snapshot",
                              why)
               : 0;
}

/* The path below the cluster's home, or an absolute one. The user's shell has expanded ~/DIR. */
static char *directory_of_flag(const char *given)
{
    const char *home = getenv("HOME");

    if (home && home[0] && home[1] && path_is_within(given, home))
        given += strlen(home) + strspn(given + strlen(home), "/");
    else if (path_is_within(given, "~"))
        given += 1 + strspn(given + 1, "/");
    while (strncmp(given, "./", 2) == 0)
        given += 2;
    size_t length = strlen(given);
    while (length > 0 && given[length - 1] == '/')
        length--;
    return text_copy_length(given, length);
}

static void warn_of_local_path(const struct command *command, const char *source,
                               const char *directory, const Wafer__JobSpec *spec)
{
    const Wafer__Program *program = spec->program;
    owned(buffer_done) struct buffer words = BUFFER_EMPTY;

    for (size_t i = 0; i < program->n_command + program->n_args; i++)
        buffer_format(&words, "%s ",
                      i < program->n_command ? program->command[i]
                                             : program->args[i - program->n_command]);
    buffer_format(&words, "%s %s ", program->script ?: "",
                  program_variable(program, "PYTHONPATH") ?: "");
    owned(free) char *text = buffer_text(&words);
    const char *found = strstr(text, source);
    if (found && strchr("/: \n", found[strlen(source)]) && !strstr(directory, source))
        message_note(command,
                     "warning: the command or PYTHONPATH names a path in %s, but the cluster has "
                     "these files in %s; use a relative path",
                     source, directory);
}

static void set_directories(Wafer__JobSpec *spec, bool is_for_fallback, const char *directory)
{
    Wafer__Program *program = spec->program;
    Wafer__FallbackSpec *fallback = spec->fallback;

    program_set_variable(program, SYNC_SOURCE_VARIABLE, text_copy(program->workdir));
    program_set_variable(program, SYNC_DIRECTORY_VARIABLE, text_copy(directory));
    /* The agent then uses the working directory. The cluster may have old code at our path. */
    program_set_variable(program, "SLURM_SUBMIT_DIR", NULL);
    const char *script = program_variable(program, "WAFER_BATCH_FILE");
    if (script && !is_for_fallback && path_is_within(script, program->workdir))
        program_set_variable(program, "WAFER_BATCH_FILE",
                             text_format("%s%s", directory, script + strlen(program->workdir)));
    if (fallback && !fallback->program)
        fallback->program = message_create(&wafer__fallback_program__descriptor);
    if (fallback && (is_for_fallback || !fallback->program->workdir))
        replace(&fallback->program->workdir, is_for_fallback ? directory : program->workdir);
    if (!is_for_fallback)
        replace(&program->workdir, directory);
}

static int log_in(struct sync *self, const struct command *command, const Wafer__Site *site,
                  const char *given, Wafer__JobSpec *spec)
{
    const char *pool = sync_pool_of(site, spec);

    if (!login_shell_open(&self->shell, remote_pool_named(site, pool)))
        return message_fail(command, EXIT_UNREACHABLE, "--sync: cannot log in to pool %s", pool);
    owned(free) char *directory =
        *given == '/' ? text_copy(given) : text_format("%s/%s", self->shell.home, given);
    if (!path_is_safe(given + (*given == '/')) || path_is_within(self->shell.home, directory))
        return message_fail(command, EXIT_USAGE,
                            "--sync needs a directory of the cluster for this project alone" HINT
                            "use a path without '..', such as projects/NAME or /scratch/NAME");
    warn_of_local_path(command, spec->program->workdir, directory, spec);
    set_directories(spec, spec->fallback && pool == spec->fallback->pool, directory);
    self->lock_path = cluster_paths_file(site, pool, directory);
    return 0;
}

int sync_prepare(struct sync *self, const struct command *command, Wafer__JobSpec *spec)
{
    const char *flag = command->values[FLAG_SYNC];
    owned(free) char *given = flag ? directory_of_flag(flag) : text_copy(sync_directory_of(spec));

    if (!given)
        return 0;
    owned(site_free) Wafer__Site *site = remote_pools_site(command);
    const char *problem = !spec->program || !spec->program->workdir
                              ? "--sync needs a program that is submitted here"
                          : spec->program->snapshot   ? "--sync cannot be used with --snapshot"
                          : !sync_pool_of(site, spec) ? "--sync needs a job for a cluster" HINT
                                                        "add --queue or --fallback with a pool of "
                                                        "'wafer up --slurm HOST'"
                                                      : NULL;
    if (problem && flag)
        return message_fail(command, EXIT_USAGE, "%s", problem);
    if (problem) { /* a rerun in another pool, or with --snapshot */
        program_set_variable(spec->program, SYNC_SOURCE_VARIABLE, NULL);
        program_set_variable(spec->program, SYNC_DIRECTORY_VARIABLE, NULL);
        return 0;
    }
    int exit = check_source(command, spec->program->workdir);
    if (!exit)
        exit = check_rules(command, spec);
    return exit ? exit : log_in(self, command, site, given, spec);
}

/* ---- after the submission ---- */

/* A child process cancels the job unless it gets a byte on `*ret_pipe`. It outlives any signal to
 * this process or its group. */
static pid_t start_guard(const struct command *command, Wafer__Target *target, int *ret_pipe)
{
    int ends[2];
    char byte;

    if (pipe2(ends, O_CLOEXEC) < 0)
        return -1;
    pid_t guard = fork();
    if (guard == 0) {
        setsid();
        dup2(ends[0], STDIN_FILENO);
        closefrom(STDERR_FILENO + 1);
        if (files_read_up_to(STDIN_FILENO, &byte, 1) != 1 &&
            submission_cancel(command, target, NOT_SYNCED) == 0)
            message_note(command, "cancelled job %" PRIu64 ", whose files were not synced",
                         target->job);
        _exit(0);
    }
    close(ends[0]);
    *ret_pipe = ends[1];
    return guard;
}

/* The submissions of a sweep take turns. */
static int lock(const char *path)
{
    files_make_parents(AT_FDCWD, path);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    if (fd >= 0)
        flock(fd, LOCK_EX);
    return fd;
}

int sync_send(struct sync *self, const struct command *command, struct connection **connection,
              const Wafer__JobSpec *spec, size_t count, Wafer__Response **response)
{
    Wafer__Target target = WAFER__TARGET__INIT;
    int to_guard = -1;

    if (!submission_is_held(*response, &target))
        return 0;
    pid_t guard = command_has(command, FLAG_KEY) ? -1 : start_guard(command, &target, &to_guard);
    int turn = lock(self->lock_path);
    int exit = sync_upload(command, *connection, &self->shell, spec, target.job, count);
    if (turn >= 0)
        close(turn);
    if (to_guard >= 0) {
        files_write_all(to_guard, "y", exit ? 0 : 1);
        close(to_guard);
    }
    if (guard > 0)
        process_wait(guard);
    else if (exit)
        message_note(command, "job %" PRIu64 " stays held; do not release it, but submit it again",
                     target.job);
    return exit ? exit
                : submission_release(command, *connection, &target, "its files are synced",
                                     SUBMISSION_ENDED, response);
}

int sync_check_resume(const struct command *command, struct connection *connection,
                      Wafer__Target *target)
{
    owned(site_free) Wafer__Site *site = remote_pools_site(command);
    owned(response_free) Wafer__Response *response = NULL;
    int exit = site ? connection_try_show(connection, target, &response) : 0;
    const Wafer__Job *job = !exit && response ? response->show->job : NULL;

    if (!job || !sync_directory_of(response->show->spec) || !is_same(job->detail, NOT_SYNCED))
        return exit;
    return message_fail(command, EXIT_DATA,
                        "job %" PRIu64 " cannot resume, because " NOT_SYNCED HINT
                        "use 'wafer rerun %" PRIu64 "'",
                        job->id, job->id);
}

void sync_done(struct sync *self)
{
    login_shell_done(&self->shell);
    free(self->lock_path);
}
