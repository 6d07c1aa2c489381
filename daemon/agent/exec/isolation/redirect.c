#include "exec/isolation/redirect.h"

#include <errno.h>
#include <string.h>
#include <sysexits.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/strings.h"
#include "io/private_mount.h"
#include "io/system.h"
#include "model/file_index.h"
#include "model/pilot.h"
#include "spool/processes.h"

#define ADVICE       "pass ${" OUTPUT_DIR_VARIABLE "} to the program as its output directory"
#define CANNOT_MOUNT "cannot keep this drill or pilot run out of %s: %s; " PRIVATE_MOUNT_REMEDY

bool redirect_is_needed(const struct attempt *attempt)
{
    const Wafer__JobSpec *spec = attempt->spec;

    for (size_t i = 0; i < spec->program->n_env; i++)
        if (strcmp(spec->program->env[i]->key, PILOT_SEED_VARIABLE) == 0)
            return true;
    return spec->fallback && spec->fallback->drill;
}

int redirect_prepare(struct attempt *attempt, struct diag *diag)
{
    const char *users = TAKE(attempt->output_dir);
    owned(free) char *directory = getcwd(NULL, 0);

    if (!private_mount_is_needed(attempt->spec->program))
        return 0;
    if (!directory || path_is_within(directory, users))
        return diag_fail(diag, -EINVAL,
                         "a drill or pilot run would write to the working directory; " ADVICE);
    int r = private_mount_check_for_job();
    if (r < 0)
        return diag_fail(diag, -EINVAL, CANNOT_MOUNT, "the output directory", strerror(-r));
    attempt->hidden_dir = users;
    return 0;
}

void redirect_add_prefix(const struct attempt *attempt, struct strings *arguments)
{
    owned(free) char *own = executable_directory(), *self = text_format("%s/wafer-run", own);
    const char *const words[] = { self, REDIRECT_OPTION, attempt->checkpoint_dir,
                                  attempt->hidden_dir };

    for (size_t i = 0; attempt->hidden_dir && i < ELEMENTS(words); i++)
        strings_add(arguments, text_copy(words[i]));
}

int redirect_main(char **arguments)
{
    int r = private_mount(arguments[0], arguments[1]);

    if (r < 0) {
        fprintf(stderr, "wafer-run: " CANNOT_MOUNT "\n", arguments[1], strerror(-r));
        return EX_OSERR;
    }
    execvp(arguments[2], arguments + 2);
    fprintf(stderr, "wafer-run: cannot execute %s: %s\n", arguments[2], strerror(errno));
    return EX_OSERR;
}
