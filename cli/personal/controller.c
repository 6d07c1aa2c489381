#include "cli/personal/controller.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <string.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/duration.h"
#include "base/hint.h"
#include "base/memory.h"
#include "base/strings.h"
#include "cli/options/message.h"
#include "cli/personal/site_file.h"
#include "cli/text/user.h"
#include "gpu/vendor.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/process.h"
#include "io/system.h"
#include "net/client.h"

#define PATIENCE_US (5 * MINUTE_US)
#define START_US    HOUR_US /* after a restore, it first waits for the old leases */
#define SILENCE_US  (3 * SECOND_US)
enum { PAUSE_US = 3000, SLOW_PAUSE_US = 100000 };
enum { ANSWER_MS = 60000, LOG_BYTES = 16 << 20, LOG_LINES = 3 };

/* Create the directory of `path`, and check that nobody else controls it. */
static int prepare_directory(const struct command *command, const char *path)
{
    owned(free) char *copy = text_copy(path);
    const char *directory = dirname(copy);
    struct stat status;

    files_make_parents(AT_FDCWD, path);
    if (stat(directory, &status) < 0)
        return message_fail(command, EXIT_CANNOT_CREATE, "cannot create %s: %s", directory,
                            strerror(errno));
    if (status.st_uid != geteuid() || status.st_mode & (S_IWGRP | S_IWOTH))
        return message_fail(command, EXIT_CANNOT_CREATE,
                            "%s must belong to you, and others must not be able to write to it",
                            directory);
    return 0;
}

int controller_lock(const struct command *command, const struct personal *personal, int *ret_fd)
{
    owned(free) char *path = text_format("%s/up.lock", personal->state_dir);
    int exit = prepare_directory(command, path);

    if (exit)
        return exit;
    *ret_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (*ret_fd < 0 || flock(*ret_fd, LOCK_EX) < 0)
        return message_fail(command, EXIT_CANNOT_CREATE,
                            "cannot lock %s: %s" HINT "set XDG_STATE_HOME to a local directory",
                            path, strerror(errno));
    return 0;
}

struct command controller_command(const struct command *command, const Wafer__Site *site)
{
    struct command own = *command;

    own.settings.items[SETTING_SERVER].value = NULL;
    own.socket_path = site->socket;
    own.ssh_host = NULL;
    own.server_count = 0;
    return own;
}

/* The controller holds a lock on this file, and writes it when it starts. */
static char *lock_path(const Wafer__Site *site)
{
    return text_format("%s/lock", site->state_dir);
}

pid_t controller_pid(const Wafer__Site *site)
{
    owned(free) char *path = lock_path(site);
    owned(fd_close) int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct flock holder = { .l_type = F_WRLCK, .l_whence = SEEK_SET };

    if (fd < 0 || fcntl(fd, F_GETLK, &holder) < 0 || holder.l_type == F_UNLCK)
        return 0;
    return holder.l_pid > 0 ? holder.l_pid : 0;
}

static int64_t changed_ns(const char *path)
{
    struct stat status;

    return stat(path, &status) == 0 ? timespec_ns(status.st_ctim) : 0;
}

bool controller_is_outdated(const struct personal *personal, const Wafer__Site *site)
{
    owned(free) char *lock = lock_path(site), *program = controller_executable();

    return changed_ns(personal->site_file) > changed_ns(lock) ||
           changed_ns(program) > changed_ns(lock);
}

void controller_print_log(const struct command *command, const Wafer__Site *site, const char *name)
{
    owned(free) char *path = text_format("%s/%s", site->state_dir, name);
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;

    files_read_path(AT_FDCWD, path, (size_t)2 * LOG_BYTES, &bytes);
    owned(free) char *text = buffer_text(&bytes);
    char *rest = text + strlen(text);
    for (int lines = 0; rest > text && (rest[-1] != '\n' || ++lines <= LOG_LINES);)
        rest--;
    for (char *line; (line = strsep(&rest, "\n")) && *line;)
        message_fail(command, EXIT_UNREACHABLE, "%s: %s", name, line);
}

/* ---- systemd ---- */

/* Whether the command succeeds, and prints `wanted`. */
static bool prints(char *const *words, const char *wanted)
{
    owned(buffer_done) struct buffer output = BUFFER_EMPTY;
    const struct process_options process = { .arguments = words,
                                             .input = PROCESS_DEV_NULL,
                                             .errors = PROCESS_DEV_NULL };
    int status = process_run(&process, ANSWER_MS, LOG_BYTES, &output);
    owned(free) char *text = buffer_text(&output);

    return status == 0 && strstr(text, wanted);
}

static bool user_lingers(void)
{
    owned(free) char *path = text_format("/var/lib/systemd/linger/%s", user_name(geteuid()));

    return access(path, F_OK) == 0;
}

static bool ends_at_logout(pid_t pid)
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

void controller_warn_of_logout(const struct command *command, const Wafer__Site *site)
{
    if (ends_at_logout(controller_pid(site)))
        message_note(command, "warning: logging out stops the controller and its jobs; to prevent "
                              "that, run 'loginctl enable-linger'");
}

/* A user manager ends at logout unless the user lingers. Then a detached process may last longer.
 */
static bool prefers_unit(void)
{
    const char *runtime = getenv("XDG_RUNTIME_DIR");
    owned(free) char *manager = text_format("%s/systemd/private", runtime ? runtime : "/-");

    return access(manager, F_OK) == 0 && (user_lingers() || ends_at_logout(getpid()));
}

/* The unit is transient, so hosts that share the home directory do not get it. Its processes
 * outlive a crash of the controller. When systemd stops the unit, the jobs save first. */
static bool start_unit(char *const *controller, const char *log_path)
{
    static const char *const passed[] = { "PATH=",          "HOME=",           "XDG_",
                                          "SSH_AUTH_SOCK=", "KRB5CCNAME=",     "SLURM_CONF=",
                                          "WAFER_RUN_",     "LD_LIBRARY_PATH=" };
    owned(strings_done) struct strings words = { NULL, 0 };
    owned(free) char *client = installed_path("wafer", NULL, BINDIR "/wafer");

    strings_add_all(&words, "systemd-run", "--user", "--quiet", "--collect",
                    "--description=Waferd personal controller", "-p", "KillMode=process", "-p",
                    "Restart=on-abnormal", "-p", "TimeoutStopSec=10min", "-p",
                    "ExecStop=/bin/sh -c 'test -z \"$$MAINPID\" || exec \"$$W_CLIENT\" down --yes'",
                    NULL);
    strings_add(&words, text_format("--unit=waferd-%d", (int)getpid()));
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

/* ---- start and stop ---- */

static bool listens(const Wafer__Site *site)
{
    struct client *client = NULL;
    struct diag diag;
    int r = client_connect(site->socket, "wafer", NULL, ANSWER_MS, &client, &diag);

    client_free(client);
    return r == 0 || r == -ETIMEDOUT;
}

/* `child` is the controller's process if this one has started it, else 0. */
static int await_socket(const struct command *command, const Wafer__Site *site, pid_t child)
{
    int64_t began_us = boottime_us(), waited_us = 0;
    bool is_silent = true;

    for (; waited_us < START_US; waited_us = boottime_us() - began_us) {
        if (child ? waitpid(child, NULL, WNOHANG) != 0 : !controller_pid(site))
            break;
        if (listens(site))
            return 0;
        if (is_silent && waited_us > SILENCE_US) {
            is_silent = false;
            message_note(command,
                         "the controller is still starting, which takes minutes after a restore; "
                         "see %s/waferd.log",
                         site->state_dir);
        }
        usleep(is_silent ? PAUSE_US : SLOW_PAUSE_US);
    }
    controller_print_log(command, site, "waferd.log");
    return message_fail(command, EXIT_UNREACHABLE,
                        "the controller did not start; see %s/waferd.log", site->state_dir);
}

static int open_log(const char *path)
{
    owned(free) char *old = text_format("%s.old", path);
    struct stat status;

    if (stat(path, &status) == 0 && status.st_size > LOG_BYTES)
        rename(path, old);
    return open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
}

/* The agent searches only the standard directories, but the site file lists the GPUs that the
 * nvidia-smi in the user's PATH found. */
static void export_gpu_tool(void)
{
    const char *path = getenv("PATH");
    owned(free) char *found = path ? executable_find(path, gpu_vendor.tool) : NULL;

    if (found && found[0] == '/')
        setenv(GPU_TOOL_SETTING, found, false);
}

int controller_start(const struct command *command, const struct personal *personal,
                     const Wafer__Site *site)
{
    if (controller_pid(site))
        return await_socket(command, site, 0);
    owned(free) char *program = controller_executable();
    owned(free) char *log_path = text_format("%s/waferd.log", site->state_dir);
    char *words[] = { program, (char *)"--config", personal->site_file, NULL };
    int exit = prepare_directory(command, log_path);

    if (exit || (exit = prepare_directory(command, site->socket)))
        return exit;
    owned(fd_close) int log = open_log(log_path);
    if (log < 0 || chdir("/") < 0)
        return message_fail(command, EXIT_CANNOT_CREATE, "cannot write %s: %s", log_path,
                            strerror(errno));
    setenv("WAFER_RUN_LOGS", "1T", false); /* with a limit, logs count towards the quota */
    export_gpu_tool();
    if (prefers_unit() && start_unit(words, log_path))
        return 0;
    pid_t pid = process_start(&(struct process_options){ .arguments = words,
                                                         .input = PROCESS_DEV_NULL,
                                                         .output = log,
                                                         .errors = log,
                                                         .group = PROCESS_OWN_SESSION });
    if (pid < 0)
        return message_fail(command, EXIT_INTERNAL, "cannot run %s: %s", program, strerror(-pid));
    return await_socket(command, site, pid);
}

/* Print what the controller has logged, from `offset` on, about Slurm jobs that it has left. */
static void warn_of_slurm_jobs(const struct command *command, int log, off_t offset)
{
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;

    if (log < 0 || lseek(log, offset, SEEK_SET) < 0)
        return;
    files_read_rest(log, LOG_BYTES, &bytes);
    owned(free) char *text = buffer_text(&bytes);
    for (char *rest = text, *line; (line = strsep(&rest, "\n"));)
        if ((line = strstr(line, "Slurm may still have")))
            message_note(command, "warning: %s", line);
}

int controller_stop(const struct command *command, const Wafer__Site *site)
{
    owned(free) char *log_path = text_format("%s/waferd.log", site->state_dir);
    owned(fd_close) int log = open(log_path, O_RDONLY | O_CLOEXEC);
    off_t logged = log < 0 ? 0 : lseek(log, 0, SEEK_END);
    int64_t deadline_us = boottime_us() + PATIENCE_US;
    pid_t pid = controller_pid(site);

    if (pid)
        kill(pid, SIGTERM);
    for (; controller_pid(site); usleep(PAUSE_US))
        if (boottime_us() > deadline_us)
            return message_fail(command, EXIT_BUSY, "the controller (process %d) does not stop",
                                (int)pid);
    warn_of_slurm_jobs(command, log, logged);
    return 0;
}

/* ---- queues ---- */

int controller_queues(struct connection *connection, Wafer__Response **ret)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__QueueListRequest body = WAFER__QUEUE_LIST_REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_QUEUE_LIST;
    request.queue_list = &body;
    return connection_call(connection, &request, BIT(WAFER__RESPONSE__BODY_QUEUES), ret);
}

int controller_set_queues(struct connection *connection, bool stopped)
{
    owned(response_free) Wafer__Response *list = NULL;
    int exit = controller_queues(connection, &list);

    for (size_t i = 0; !exit && i < list->queues->n_items; i++) {
        const Wafer__Queue *queue = list->queues->items[i];
        owned(response_free) Wafer__Response *response = NULL;
        Wafer__Request request = WAFER__REQUEST__INIT;
        Wafer__QueueRequest body = WAFER__QUEUE_REQUEST__INIT;
        bool is_ours = queue->stopped && queue->reason && strcmp(queue->reason, DOWN_REASON) == 0;
        if (stopped ? queue->stopped : !is_ours)
            continue;
        body.name = queue->name;
        body.stopped = stopped;
        body.reason = stopped ? (char *)DOWN_REASON : NULL;
        request.body_case = WAFER__REQUEST__BODY_QUEUE;
        request.queue = &body;
        exit = connection_call(connection, &request, BIT(WAFER__RESPONSE__BODY_QUEUES), &response);
    }
    return exit;
}
