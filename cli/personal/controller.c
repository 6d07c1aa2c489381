#include "cli/personal/controller.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <libgen.h>
#include <signal.h>
#include <string.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/digest.h"
#include "base/duration.h"
#include "base/hint.h"
#include "base/memory.h"
#include "cli/client/listing.h"
#include "cli/options/message.h"
#include "cli/personal/kept_jobs.h"
#include "cli/personal/session.h"
#include "cli/personal/site_file.h"
#include "cli/personal/user_unit.h"
#include "gpu/vendor.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/process.h"
#include "io/system.h"
#include "model/limits.h"
#include "model/personal.h"
#include "net/client.h"

#define PATIENCE_US (5 * MINUTE_US)
#define START_US    HOUR_US /* after a restore, it first waits for the old leases */
#define HUNG_US     MINUTE_US
#define RESTART_US  (10 * SECOND_US)
#define SILENCE_US  (3 * SECOND_US)
enum { PAUSE_US = 3000, SLOW_PAUSE_US = 100000 };
enum { LOG_BYTES = 16 << 20, LOG_LINES = 3 };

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

int controller_locate(const struct command *command, struct personal *ret)
{
    const char *name = getenv(PERSONAL_VARIABLE);

    if (personal_init(ret))
        return 0;
    if (name && (*name == '.' || strchr(name, '/')))
        return message_fail(command, EXIT_CONFIG,
                            PERSONAL_VARIABLE " must not begin with '.' or contain '/'");
    return message_fail(command, EXIT_CONFIG, "HOME is not set to an absolute path");
}

int controller_lock(const struct command *command, const struct personal *personal, int *ret_fd)
{
    owned(free) char *path = text_format("%s/up.lock", personal->state_dir);
    int64_t began_us = boottime_us();
    int exit = prepare_directory(command, path);
    bool is_silent = true;

    if (exit)
        return exit;
    *ret_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    for (; *ret_fd < 0 || flock(*ret_fd, LOCK_EX | LOCK_NB) < 0; usleep(SLOW_PAUSE_US)) {
        if (errno != EWOULDBLOCK)
            return message_fail(command, EXIT_CANNOT_CREATE,
                                "cannot lock %s: %s" HINT "set XDG_STATE_HOME to a local directory",
                                path, strerror(errno));
        int64_t waited_us = boottime_us() - began_us;
        if (waited_us > (command->timeout_us ? command->timeout_us : START_US))
            return message_fail(command, EXIT_BUSY,
                                "another 'wafer up' or 'wafer down' has not finished");
        if (is_silent && waited_us > SILENCE_US) {
            is_silent = false;
            message_note(command, "waiting for another 'wafer up' or 'wafer down'");
        }
    }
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

pid_t controller_pid(const Wafer__Site *site)
{
    pid_t pid = personal_lock_holder(site->state_dir);

    return pid > 0 ? pid : 0;
}

/* The kernel still lists a socket under its path after the file is deleted. A controller that is
 * starting has not bound it yet. */
bool controller_has_lost_socket(const Wafer__Site *site)
{
    const char *const paths[] = { site->socket, site->agent_socket };
    owned(free) char *table = text_format("/proc/%d/net/unix", (int)controller_pid(site));
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;

    files_read_path(AT_FDCWD, table, LOG_BYTES, &bytes);
    owned(free) char *bound = buffer_text(&bytes);
    for (size_t i = 0; i < ELEMENTS(paths); i++) {
        owned(free) char *entry = text_format(" %s\n", paths[i]);
        if (strstr(bound, entry) && access(paths[i], F_OK) < 0)
            return true;
    }
    return false;
}

/* The controller copies the agents of these archives only once; see waferd-copy-agent. */
static void append_archives(struct buffer *text)
{
    struct stat status;
    glob_t found;

    if (glob("~/.local/share/waferd/waferd-*-linux-*.tar.gz", GLOB_TILDE, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++)
        if (stat(found.gl_pathv[i], &status) == 0)
            buffer_format(text, " %" PRId64, timespec_ns(status.st_ctim));
    globfree(&found);
}

/* Identifies the executable, the site file and the archives of other architectures. The state
 * directory keeps the text of the last start. Comparing times would miss a switch to a release that
 * was unpacked earlier. */
static char *describe_files(const struct personal *personal)
{
    owned(free) char *program = controller_executable();
    owned(buffer_done) struct buffer site = BUFFER_EMPTY;
    struct stat status = { .st_ino = 0 };

    stat(program, &status);
    files_read_path(AT_FDCWD, personal->site_file, LIMIT_POLICY_FILE_BYTES, &site);
    append_archives(&site);
    return text_format("%s %" PRIu64 " %" PRId64 " %016" PRIx64 "\n", program,
                       (uint64_t)status.st_ino, timespec_ns(status.st_ctim),
                       hash64(buffer_data(&site), site.length));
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

void controller_warn_of_logout(const struct command *command, const Wafer__Site *site)
{
    if (user_unit_ends_at_logout(controller_pid(site)))
        message_note(command, "warning: logging out stops the controller and its jobs; to prevent "
                              "that, run 'loginctl enable-linger'");
}

/* ---- start and stop ---- */

void controller_use_private_copy(const struct command *command, bool prunes, char **argv)
{
    owned(free) char *script = installed_path("waferd-private-copy", NULL, NULL);
    owned(buffer_done) struct buffer output = BUFFER_EMPTY;
    char *words[] = { script, prunes ? (char *)"--prune" : NULL, NULL };
    const struct process_options process = { .arguments = words, .input = PROCESS_DEV_NULL };

    if (!script)
        return;
    int status = process_run(&process, PATIENCE_US / 1000, LOG_BYTES, &output);
    owned(free) char *client = buffer_text(&output);
    if (status == 0)
        execv(client, argv);
    message_note(command, "warning: cannot copy Waferd's programs to your state directory, so "
                          "replacing or deleting this installation stops the queue");
}

static int try_socket(const Wafer__Site *site, int64_t timeout_us)
{
    struct client *client = NULL;
    struct diag diag;
    int r = client_connect(site->socket, "wafer", NULL, (int)(timeout_us / 1000), &client, &diag);

    client_free(client);
    return r;
}

const char *controller_obstacle(const Wafer__Site *site)
{
    int r = try_socket(site, HUNG_US / 2);

    return r == 0 ? NULL : r == -EPROTONOSUPPORT ? "is of another release" : "does not respond";
}

pid_t controller_await_restart(const struct command *command, const Wafer__Site *site)
{
    int64_t began_us = boottime_us();
    pid_t pid = controller_pid(site);
    bool is_silent = true;

    if (pid)
        return pid;
    while (boottime_us() - began_us < RESTART_US && user_unit_may_restart(site->state_dir) &&
           try_socket(site, SILENCE_US) != 0) {
        if (is_silent && boottime_us() - began_us > SILENCE_US) {
            is_silent = false;
            message_note(command, "waiting for systemd to restart the controller");
        }
        usleep(SLOW_PAUSE_US);
    }
    return controller_pid(site);
}

/* Wait until the controller listens. `child` is its process if this one has started it, else 0.
 * Returns an exit status, or -ESRCH without a message if `child` is 0 and the controller ends. */
static int await_socket(const struct command *command, const Wafer__Site *site, pid_t child)
{
    int64_t began_us = boottime_us(), closed_us = began_us; /* when it last did not listen */
    int64_t limit_us = command->timeout_us ? command->timeout_us : START_US;
    bool is_silent = true;

    while (child ? waitpid(child, NULL, WNOHANG) == 0 : controller_pid(site) != 0) {
        int r = try_socket(site, SILENCE_US), pid = (int)controller_pid(site);
        int64_t now_us = boottime_us();
        bool is_late = now_us - began_us > limit_us && now_us - began_us > SILENCE_US;
        if (r == 0)
            return 0;
        if (r != -ETIMEDOUT)
            closed_us = now_us;
        else if (is_late || now_us - closed_us > HUNG_US)
            return message_fail(command, EXIT_UNREACHABLE,
                                "the controller (process %d) does not respond" HINT
                                "run 'kill -9 %d' and then 'wafer up'; programs keep running",
                                pid, pid);
        if (is_late)
            break;
        if (is_silent && now_us - began_us > SILENCE_US) {
            is_silent = false;
            message_note(command, "waiting for the controller, which %s; see %s/waferd.log",
                         r == -ETIMEDOUT ? "does not respond" : "is still starting",
                         site->state_dir);
        }
        usleep(is_silent ? PAUSE_US : SLOW_PAUSE_US);
    }
    bool has_ended = !controller_pid(site);
    if (has_ended && !child)
        return -ESRCH;
    controller_print_log(command, site, "waferd.log");
    return message_fail(command, EXIT_UNREACHABLE, "the controller %s; see %s/waferd.log",
                        has_ended ? "did not start" : "has not started yet", site->state_dir);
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

static int start_process(const struct command *command, const struct personal *personal,
                         const Wafer__Site *site)
{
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
    owned(free) char *agent = session_link_agent(site);
    setenv("SSH_AUTH_SOCK", agent, true);
    session_record_groups(site);
    if (user_unit_is_preferred() && user_unit_start(site->state_dir, words, log_path))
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

#define CHECK_FAILED "the last check of the cluster has failed"

void controller_note_failed_check(const Wafer__Site *site)
{
    owned(free) char *record = text_format("%s/started", site->state_dir);

    files_replace(AT_FDCWD, record, CHECK_FAILED, strlen(CHECK_FAILED), NULL);
}

/* `before` and `now` are from describe_files(). NULL: the controller can keep running. */
static const char *restart_reason(const Wafer__Site *site, const char *before, const char *now)
{
    return strcmp(before, CHECK_FAILED) == 0  ? CHECK_FAILED
           : strcmp(before, now) != 0         ? "its files have changed"
           : controller_has_lost_socket(site) ? "its socket was deleted"
           : session_has_new_groups(site)     ? "your groups have changed"
                                              : NULL;
}

static int stop_because(const struct command *command, const struct personal *personal,
                        const Wafer__Site *site, const char *why)
{
    int exit = site_file_check(command, personal->site_file);

    if (exit)
        return exit;
    message_note(command, "restarting the controller, because %s", why);
    return controller_stop_for_restart(command, site);
}

int controller_start(const struct command *command, const struct personal *personal,
                     const Wafer__Site *site)
{
    owned(free) char *record = text_format("%s/started", site->state_dir);
    owned(free) char *before = text_of_file("%s", record), *now = describe_files(personal);

    /* The first controller may be ending, and the second is then its successor from systemd. */
    for (int count = 0; count < 2 && controller_await_restart(command, site); count++) {
        free(session_link_agent(site));
        const char *why = restart_reason(site, before, now);
        int exit =
            why ? stop_because(command, personal, site, why) : await_socket(command, site, 0);
        if (why && !exit)
            break;
        if (exit != -ESRCH)
            return exit;
    }
    files_make_parents(AT_FDCWD, record);
    files_replace(AT_FDCWD, record, now, strlen(now), &(struct replace_options){ .no_sync = true });
    return start_process(command, personal, site);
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
        if ((line = strstr(line, SLURM_JOB_LEFT)))
            message_note(command, "warning: %s", line);
}

int controller_stop(const struct command *command, const Wafer__Site *site)
{
    owned(free) char *log_path = text_format("%s/waferd.log", site->state_dir);
    owned(fd_close) int log = open(log_path, O_RDONLY | O_CLOEXEC);
    off_t logged = log < 0 ? 0 : lseek(log, 0, SEEK_END);
    int64_t began_us = boottime_us();
    pid_t signalled = 0;
    bool is_silent = true;

    for (pid_t pid; (pid = controller_await_restart(command, site)); signalled = pid) {
        if (pid != signalled) {
            kill(pid, SIGTERM);
            kill(pid, SIGCONT);
        }
        if (boottime_us() - began_us > PATIENCE_US)
            return message_fail(command, EXIT_BUSY,
                                "the controller (process %d) does not stop" HINT
                                "run 'kill -9 %d'; no job is lost",
                                (int)pid, (int)pid);
        if (is_silent && boottime_us() - began_us > SILENCE_US) {
            is_silent = false;
            message_note(command, "waiting for the controller to stop; see %s", log_path);
        }
        usleep(is_silent ? PAUSE_US : SLOW_PAUSE_US);
    }
    warn_of_slurm_jobs(command, log, logged);
    return 0;
}

int controller_stop_for_restart(const struct command *command, const Wafer__Site *site)
{
    owned(free) char *path = text_format("%s/spool/" KEPT_FAULTS_NAME, site->state_dir);

    files_replace(AT_FDCWD, path, "", 0, &(struct replace_options){ .no_sync = true });
    return controller_stop(command, site);
}

/* ---- systems and queues ---- */

int controller_count_jobs(struct connection *connection, int64_t *ret_unfinished)
{
    owned(response_free) Wafer__Response *list = NULL;
    int exit = connection_queues(connection, &list);

    *ret_unfinished = 0;
    for (size_t i = 0; !exit && i < list->queues->n_items; i++) {
        const Wafer__Queue *queue = list->queues->items[i];
        *ret_unfinished += (int64_t)(queue->pending + queue->held + queue->running);
    }
    return exit;
}

static int set_queues(struct connection *connection, bool stopped, const Wafer__Site *kept)
{
    owned(response_free) Wafer__Response *list = NULL;
    int exit = connection_queues(connection, &list);

    for (size_t i = 0; !exit && i < list->queues->n_items; i++) {
        const Wafer__Queue *queue = list->queues->items[i];
        owned(response_free) Wafer__Response *response = NULL;
        Wafer__Request request = WAFER__REQUEST__INIT;
        Wafer__QueueRequest body = WAFER__QUEUE_REQUEST__INIT;
        bool is_ours = queue->stopped && queue->reason && strcmp(queue->reason, DOWN_REASON) == 0;
        if (stopped ? queue->stopped || site_has_slurm_pool(kept, queue->name) : !is_ours)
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

int controller_stop_queues(struct connection *connection, const Wafer__Site *kept)
{
    return set_queues(connection, true, kept);
}

int controller_start_queues(struct connection *connection)
{
    return set_queues(connection, false, NULL);
}
