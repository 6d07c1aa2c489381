#include "cli/personal/user_unit.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/memory.h"
#include "base/strings.h"
#include "cli/text/user.h"
#include "io/files.h"
#include "io/process.h"
#include "io/system.h"

enum { ANSWER_MS = 60000, OUTPUT_BYTES = 1 << 20 };

/* Whether the command succeeds, and prints `wanted`. */
static bool prints(char *const *words, const char *wanted)
{
    owned(buffer_done) struct buffer output = BUFFER_EMPTY;
    const struct process_options process = { .arguments = words,
                                             .input = PROCESS_DEV_NULL,
                                             .errors = PROCESS_DEV_NULL };
    int status = process_run(&process, ANSWER_MS, OUTPUT_BYTES, &output);
    owned(free) char *text = buffer_text(&output);

    return status == 0 && strstr(text, wanted);
}

static bool user_lingers(void)
{
    owned(free) char *path = text_format("/var/lib/systemd/linger/%s", user_name(geteuid()));

    return access(path, F_OK) == 0;
}

bool user_unit_ends_at_logout(pid_t pid)
{
    owned(free) char *cgroup = text_of_file("/proc/%d/cgroup", (int)pid);
    owned(strings_done) struct strings words = { NULL, 0 };

    if (strstr(cgroup, "/user@"))
        return !user_lingers();
    strings_add_all(&words, "busctl", "get-property", "org.freedesktop.login1",
                    "/org/freedesktop/login1", "org.freedesktop.login1.Manager",
                    "KillUserProcesses", NULL);
    return strstr(cgroup, "/session-") && prints(words.items, "true");
}

static bool has_manager(void)
{
    const char *runtime = getenv("XDG_RUNTIME_DIR");
    owned(free) char *manager = text_format("%s/systemd/private", runtime ? runtime : "/-");

    return access(manager, F_OK) == 0;
}

/* A user manager ends at logout unless the user lingers. Then a detached process may last longer.
 * A unit would leave a surrounding Slurm allocation, with its limits and its end. */
bool user_unit_is_preferred(void)
{
    return !getenv("SLURM_CPUS_ON_NODE") && has_manager() &&
           (user_lingers() || user_unit_ends_at_logout(getpid()));
}

/* A user may have several controllers. The first ten digits of a unit's number identify the state
 * directory, and `rest` follows them. */
static char *unit_name(const char *state_dir, const char *rest)
{
    return text_format("waferd-%010" PRIu32 "%s", (uint32_t)hash64(state_dir, strlen(state_dir)),
                       rest);
}

/* The unit is transient, so hosts that share the home directory do not get it. Its processes
 * outlive a crash of the controller. When systemd stops the unit, the jobs save first. */
bool user_unit_start(const char *state_dir, char *const *controller, const char *log_path)
{
    static const char *const passed[] = {
        "PATH=",       "HOME=",           "XDG_",       "SSH_AUTH_SOCK=",
        "KRB5CCNAME=", "SLURM_CONF=",     "WAFER_RUN_", "LD_LIBRARY_PATH=",
        "WAFER_UP_",   "WAFER_CA_BUNDLE="
    };
    owned(strings_done) struct strings words = { NULL, 0 };
    owned(free) char *client = installed_path("wafer", NULL, BINDIR "/wafer");
    owned(free) char *pid = text_format("%d", (int)getpid()), *name = unit_name(state_dir, pid);

    strings_add_all(&words, "systemd-run", "--user", "--quiet", "--collect",
                    "--description=Waferd personal controller", "-p", "KillMode=process", "-p",
                    "Restart=on-abnormal", "-p", "TimeoutStopSec=10min", "-p",
                    "ExecStop=/bin/sh -c 'test -z \"$$MAINPID\" || exec \"$$W_CLIENT\" down --yes'",
                    NULL);
    strings_add(&words, text_format("--unit=%s", name));
    strings_add(&words, text_format("--setenv=W_CLIENT=%s", client));
    strings_add(&words, text_format("--property=StandardOutput=append:%s", log_path));
    for (char **variable = environ; *variable; variable++)
        for (size_t i = 0; i < ELEMENTS(passed); i++)
            if (strncmp(*variable, passed[i], strlen(passed[i])) == 0)
                strings_add(&words, text_format("--setenv=%s", *variable));
    strings_add_all(&words, "--service-type=notify", "--", controller[0], controller[1],
                    controller[2], NULL);
    return prints(words.items, "");
}

/* A crashed unit is also "deactivating" for a moment. systemd sets MAINPID for the `wafer down` of
 * ExecStop, which must not wait for its own unit. */
bool user_unit_may_restart(const char *state_dir)
{
    owned(free) char *pattern = unit_name(state_dir, "*");
    owned(strings_done) struct strings words = { NULL, 0 };

    strings_add_all(&words, "systemctl", "--user", "list-units", "--plain", "--no-legend", "--full",
                    "--state=active,activating,deactivating", pattern, NULL);
    return has_manager() && !getenv("MAINPID") && prints(words.items, ".service");
}
