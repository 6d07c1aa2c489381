#include "exec/process/command.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "exec/files/submitted.h"
#include "exec/isolation/redirect.h"
#include "exec/process/serving.h"
#include "exec/process/tasks.h"
#include "io/system.h"
#include "model/image/image.h"

static int write_script(const char *path, const char *script, struct diag *diag)
{
    owned(fd_close) int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0700);

    if (fd < 0 || dprintf(fd, "%s%s", strncmp(script, "#!", 2) ? "#!/bin/sh\n" : "", script) < 0 ||
        close(fd_take(&fd)) < 0) /* NFS reports a quota only here */
        return diag_fail(diag, -EAGAIN, "cannot write %s: %s", path, strerror(errno));
    return 0;
}

/* An activated environment puts its directory first in PATH. */
static int not_in_path(const char *name, const char *search, struct diag *diag)
{
    owned(free) char *first = text_copy_length(search, strcspn(search, ":"));

    if (*first == '/' && access(first, F_OK) < 0)
        return diag_fail(diag, -ENOENT, "cannot execute %s: %s (this host has no %s; PATH is %s)",
                         name, strerror(ENOENT), first, search);
    return diag_fail(diag, -ENOENT, "cannot execute %s: %s (PATH is %s)", name, strerror(ENOENT),
                     search);
}

/* The outermost wrapper comes first. */
static int add_wrappers(const struct command_request *request, struct command *command,
                        struct diag *diag)
{
    const struct attempt *attempt = request->attempt;
    const Wafer__Program *program = attempt->spec->program;

    if (!image_of_job(attempt->spec, false)) /* a container has that mount already */
        redirect_add_prefix(attempt, &command->arguments);
    if (request->purpose != COMMAND_RANK)
        return 0;
    int r = program->batch
                ? tasks_wrap_batch(attempt, request->facts->port, &command->arguments, diag)
                : 0;
    if (r < 0)
        return r;
    if (program->interactive && attempt->first_rank + request->rank == 0)
        command->input = tasks_wrap_interactive(&command->arguments);
    else if (program->batch)
        command->input = tasks_batch_input();
    else if (attempt->gateway_socket)
        command->input = attempt->gateway_socket;
    serving_wrap(attempt, &command->arguments);
    return 0;
}

static void add_words(struct strings *list, char *const *words, size_t count)
{
    for (size_t i = 0; i < count; i++)
        strings_add(list, text_copy(words[i]));
}

bool command_is_left_to_first_host(const struct attempt *attempt)
{
    const Wafer__Program *program = attempt->spec->program;
    const Wafer__Framework *framework = program->framework_rules;

    if (attempt->first_rank == 0 || program->batch || !framework)
        return false;
    return framework->launch == WAFER__PROGRAM__LAUNCH__plain &&
           program->launch == framework->launch;
}

static int add_program(const struct command_request *request, struct strings *words,
                       struct diag *diag)
{
    const Wafer__Program *program = request->attempt->spec->program;
    int r = 0;

    if (command_is_left_to_first_host(request->attempt)) {
        strings_add_all(words, "/bin/sh", "-c", "echo 'the client runs only on the first host'",
                        NULL);
        return 0;
    }
    if (program->script) {
        char *script = text_format("%s/script", request->attempt->scratch_dir);
        r = request->rank == 0 ? write_script(script, program->script, diag) : 0;
        strings_add(words, script);
    }
    add_words(words, program->command, program->n_command);
    if (program->script)
        add_words(words, program->args, program->n_args);
    if (request->facts->has_resume_args)
        add_words(words, program->resume_args, program->n_resume_args);
    return r;
}

static int find_executable(struct command *command, struct diag *diag)
{
    const char *name = command->arguments.items[0];
    const char *search = environment_get(&command->variables, "PATH");

    command->path = strchr(name, '/') ? text_copy(name) : executable_find(search, name);
    return command->path ? 0 : not_in_path(name, search, diag);
}

int command_build(const struct command_request *request, struct command *ret, struct diag *diag)
{
    const Wafer__JobSpec *spec = request->attempt->spec;
    struct process_role role = { spec->program->launch, request->rank };
    owned(strings_done) struct strings words = { NULL, 0 };
    int r = 0;

    *ret = (struct command){ .input = -1 };
    switch (request->purpose) {
    case COMMAND_RANK: r = add_program(request, &words, diag); break;
    case COMMAND_TASK:
        if (!image_of_job(spec, false))
            tasks_add_server(&words);
        break;
    case COMMAND_CONVERTER:
        add_words(&words, spec->fallback->convert, spec->fallback->n_convert);
        role.launch = WAFER__PROGRAM__LAUNCH__per_host;
        break;
    }
    if (r == 0)
        r = add_wrappers(request, ret, diag);
    if (r < 0)
        return r;
    bool uses_cmd = request->purpose == COMMAND_RANK && !spec->program->n_command &&
                    !spec->program->script && !command_is_left_to_first_host(request->attempt);
    if (image_of_job(spec, false))
        tasks_wrap_image(&ret->arguments, uses_cmd);
    ret->wrapper_count = ret->arguments.count;
    environment_make(request->attempt, request->facts, request->exported, role, &words,
                     &ret->variables);
    submitted_redirect(request->attempt, &words, &ret->variables);
    add_words(&ret->arguments, words.items, words.count);
    return find_executable(ret, diag);
}

void command_donep(struct command *command)
{
    free(command->path);
    strings_donep(&command->arguments);
    strings_donep(&command->variables);
}
