#include "exec/isolation/redirect.h"

#include <errno.h>
#include <string.h>
#include <sysexits.h>

#include "base/cleanup.h"
#include "base/keyword.h"
#include "base/memory.h"
#include "base/strings.h"
#include "io/private_mount.h"
#include "io/system.h"
#include "io/write_ban.h"
#include "model/file_index.h"
#include "model/image/image.h"
#include "model/pilot/pilot.h"
#include "model/trainer/command_line.h"
#include "spool/gate.h"
#include "spool/processes.h"

#define ADVICE       "pass ${" OUTPUT_DIR_VARIABLE "} to the program as its output directory"
#define CANNOT_MOUNT "cannot keep this drill or pilot run out of %s: %s; " PRIVATE_MOUNT_REMEDY
#define READ_ONLY    "read-only"
#define OVERLAY      "overlay"
#define BAN          "ban"
#define USE_SNAPSHOT "submit the job with --snapshot and a relative output directory"

bool redirect_is_needed(const struct attempt *attempt)
{
    const Wafer__JobSpec *spec = attempt->spec;

    for (size_t i = 0; i < spec->program->n_env; i++)
        if (strcmp(spec->program->env[i]->key, PILOT_SEED_VARIABLE) == 0)
            return true;
    return spec->fallback && spec->fallback->drill;
}

/* A snapshot is the drill's own copy, and a confined job cannot write to the user's files. */
static bool shares_workdir_with_its_job(const struct attempt *attempt, const char *workdir)
{
    const Wafer__JobSpec *spec = attempt->spec;

    return spec->fallback && spec->fallback->drill && !spec->program->snapshot &&
           !attempt->launch->start->confinement && workdir && workdir[1];
}

int redirect_prepare(struct attempt *attempt, struct diag *diag)
{
    const char *users = TAKE(attempt->output_dir);
    owned(free) char *workdir = getcwd(NULL, 0);
    bool has_workdir = users && (!workdir || path_is_within(workdir, users));
    bool is_passed = command_line_passes(attempt->spec->program, OUTPUT_DIR_VARIABLE);

    if (has_workdir && !is_passed)
        return diag_fail(diag, -EINVAL,
                         "a drill or pilot run would write to the working directory; " ADVICE);
    if (!is_passed)
        attempt->hidden_dir = users;
    else if (has_workdir && !attempt->spec->program->snapshot)
        attempt->overlaid_dir = users;
    else
        attempt->read_only_dir = users;
    if (!attempt->overlaid_dir && shares_workdir_with_its_job(attempt, workdir))
        attempt->overlaid_dir = TAKE(workdir);
    /* A container makes its own mounts. */
    bool needs_protection =
        (attempt->read_only_dir || attempt->overlaid_dir) && !image_of_job(attempt->spec, false);
    int r = attempt->hidden_dir || needs_protection ? private_mount_check_for_job() : 0;
    attempt->lacks_mounts = r < 0;
    if (r < 0 && attempt->hidden_dir)
        return diag_fail(diag, -EINVAL, CANNOT_MOUNT, "the output directory", strerror(-r));
    if (r < 0 && !write_ban_is_possible())
        return diag_fail(diag, -EINVAL,
                         "cannot keep this drill or pilot run out of your files, because this host "
                         "has neither user namespaces (%s) nor Landlock; " USE_SNAPSHOT,
                         strerror(-r));
    return 0;
}

void redirect_add_prefix(const struct attempt *attempt, struct strings *arguments)
{
    owned(free) char *own = executable_directory(), *self = text_format("%s/wafer-run", own);

    if (attempt->overlaid_dir)
        strings_add_all(arguments, self, REDIRECT_OPTION, attempt->lacks_mounts ? BAN : OVERLAY,
                        attempt->overlaid_dir, attempt->scratch_dir, attempt->temporary_dir, NULL);
    if (attempt->hidden_dir)
        strings_add_all(arguments, self, REDIRECT_OPTION, attempt->checkpoint_dir,
                        attempt->hidden_dir, NULL);
    if (attempt->read_only_dir)
        strings_add_all(arguments, self, REDIRECT_OPTION, attempt->lacks_mounts ? BAN : READ_ONLY,
                        attempt->read_only_dir, attempt->scratch_dir, attempt->temporary_dir, NULL);
}

/* The job's own directories may be within the user's, as with `--output-dir ~`. */
static int protect(const char *method, const char *users, const char *scratch_dir,
                   const char *temporary_dir)
{
    const char *const own[] = { scratch_dir, temporary_dir };
    owned(strings_done) struct strings writable = { NULL, 0 };
    owned(free) char *workdir = getcwd(NULL, 0);

    for (size_t i = 0; i < ELEMENTS(own); i++) {
        owned(free) char *path = realpath(own[i], NULL);
        if (path && path_is_within(path, users))
            strings_add(&writable, TAKE(path));
    }
    if (strcmp(method, BAN) == 0) {
        fprintf(stderr,
                "wafer-run: %s is read-only in this drill or pilot run, because this host forbids "
                "mounts; if the program must write there, " USE_SNAPSHOT "\n",
                users);
        return write_ban_apply(users, &writable);
    }
    if (strcmp(method, READ_ONLY) == 0)
        return private_mount_read_only(users, &writable);
    int r = private_mount_overlay(users, &writable);
    if (r < 0) {
        fprintf(stderr,
                "wafer-run: %s is read-only in this drill or pilot run, because it has no overlay: "
                "%s\n",
                users, strerror(-r));
        r = private_mount_read_only(users, &writable);
    }
    return r == 0 && chdir(workdir ?: users) < 0 ? -errno : r;
}

int redirect_main(char **arguments)
{
    bool protects =
        keyword_in(arguments[0], OVERLAY " " READ_ONLY " " BAN) && arguments[3] && arguments[4];
    char **command = arguments + (protects ? 4 : 2);
    int r = protects ? protect(arguments[0], arguments[1], arguments[2], arguments[3])
                     : private_mount(arguments[0], arguments[1]);

    if (r < 0) {
        fprintf(stderr, "wafer-run: " CANNOT_MOUNT "\n", arguments[1], strerror(-r));
        return EX_OSERR;
    }
    gate_pass();
    execvp(command[0], command);
    gate_report_error(errno);
    fprintf(stderr, "wafer-run: cannot execute %s: %s\n", command[0], strerror(errno));
    return EX_OSERR;
}
