#include "exec/process/pipelines.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "io/clock.h"
#include "io/files.h"
#include "spool/processes.h"

#define FIRST_REST_US (SECOND_US / 10)
#define LONG_REST_US  MINUTE_US
enum { SCRIPT_BYTES = 1 << 20, INFO_EXIT = 1 << 3 };

struct exit_info { /* struct pidfd_info of Linux 6.15 */
    uint64_t mask, cgroup;
    uint32_t ids[11];
    int32_t status;
};
#define GET_INFO _IOWR(0xFF, 11, struct exit_info)

static struct stat stat_stream(pid_t pid, int fd)
{
    owned(free) char *path = text_format("/proc/%d/fd/%d", (int)pid, fd);
    struct stat status;

    return stat(path, &status) == 0 ? status : (struct stat){ .st_mode = 0 };
}

/* bash keeps its script open as descriptor 255, and dash and zsh as 10. */
static char *read_script(pid_t shell)
{
    static const char *const places[] = { "cmdline", "fd/255", "fd/10" };
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    struct stat status;

    for (size_t i = 0; i < ELEMENTS(places); i++) {
        owned(free) char *path = text_format("/proc/%d/%s", (int)shell, places[i]);
        if (stat(path, &status) == 0 && S_ISREG(status.st_mode))
            files_read_path(AT_FDCWD, path, SCRIPT_BYTES, &bytes);
    }
    size_t length = bytes.length;
    char *text = buffer_text(&bytes);
    for (char *end = text; (end = memchr(end, '\0', length - (size_t)(end - text)));)
        *end = '\n';
    return text;
}

static bool handles_status(pid_t shell)
{
    owned(free) char *script = read_script(shell);

    return strstr(script, "pipefail") || strstr(script, "PIPESTATUS");
}

/* Its author expects an error, as in `python plot.py | tee log || true`. */
static bool tolerates_error(pid_t shell)
{
    owned(free) char *script = read_script(shell);

    for (char *rest = script, *command; (command = strsep(&rest, "\n;"));)
        if (fnmatch("*|*tee *||*", command, 0) == 0)
            return true;
    return false;
}

/* A shell starts `command &` with SIGQUIT ignored. */
static bool is_command(const struct process *process)
{
    return !(process->ignored >> (SIGQUIT - 1) & 1) && process_is_python(process->pid) &&
           process_is_shell(process->parent);
}

static bool is_piped(const struct process *command)
{
    const struct stat output = stat_stream(command->pid, STDOUT_FILENO);

    return S_ISFIFO(output.st_mode) &&
           output.st_ino != stat_stream(command->parent, STDOUT_FILENO).st_ino &&
           !handles_status(command->parent);
}

/* The tee of `python train.py > >(tee log)` is not its sibling, and hides no status. */
static bool hides_error(const struct process *command, const struct process *all, size_t count)
{
    ino_t output = stat_stream(command->pid, STDOUT_FILENO).st_ino;

    for (size_t i = 0; i < count; i++)
        if (all[i].parent == command->parent && process_is_tee(all[i].pid) &&
            stat_stream(all[i].pid, STDIN_FILENO).st_ino == output)
            return !tolerates_error(command->parent);
    return false;
}

void pipelines_collect(struct pipelines *pipelines)
{
    for (size_t i = pipelines->count; i-- > 0;) {
        struct pollfd ended = { .fd = pipelines->items[i].pidfd, .events = POLLIN };
        struct exit_info info = { .mask = INFO_EXIT };
        if (poll(&ended, 1, 0) <= 0)
            continue;
        bool has_answer = ioctl(ended.fd, GET_INFO, &info) == 0;
        if (has_answer && !(info.mask & INFO_EXIT)) /* its shell has not reaped it yet */
            continue;
        int signal = has_answer && WIFSIGNALED(info.status) ? WTERMSIG(info.status) : 0;
        pipelines->has_kill |= signal == SIGKILL || signal == SIGTERM;
        if (has_answer && pipelines->items[i].hides_error && info.status != 0) {
            pipelines->has_error = true;
            pipelines->has_successor = false;
        }
        pipelines->ended_count++;
        pipelines->search_us = pipelines->rest_us = 0;
        close(ended.fd);
        pipelines->items[i] = pipelines->items[--pipelines->count];
    }
}

static void note_command(struct pipelines *pipelines)
{
    pipelines->has_successor = pipelines->has_error && pipelines->has_step;
    if (!pipelines->has_successor)
        pipelines->has_error = pipelines->has_step = false;
}

/* A search may come before the shell has started tee, so a later one looks again. */
static void add_piped(struct pipelines *pipelines, pid_t pid, bool is_hidden)
{
    for (size_t i = 0; i < pipelines->count; i++)
        if (pipelines->items[i].pid == pid) {
            pipelines->items[i].hides_error = is_hidden;
            return;
        }
    int fd = (int)syscall(SYS_pidfd_open, pid, 0);
    if (fd >= 0)
        pipelines->items[pipelines->count++] = (struct piped){ pid, fd, is_hidden };
}

static void search(struct pipelines *pipelines)
{
    const struct family family = processes_find_family();
    size_t count = family.count - 1;
    owned(free) struct process *all = memory_new(family.count * sizeof(*all));

    for (size_t i = 0; i < count; i++)
        all[i] = process_read(family.pids[i + 1]);
    free(family.pids);
    for (size_t i = 0; i < count && pipelines->count < PIPED_MAX; i++) {
        if (!is_command(&all[i]))
            continue;
        note_command(pipelines);
        if (is_piped(&all[i]))
            add_piped(pipelines, all[i].pid, hides_error(&all[i], all, count));
    }
    pipelines->rest_us = min_i64(max_i64(2 * pipelines->rest_us, FIRST_REST_US), LONG_REST_US);
    pipelines->search_us = boottime_us() + pipelines->rest_us;
}

void pipelines_watch(struct pipelines *pipelines, bool is_step)
{
    pipelines_collect(pipelines);
    bool is_known = pipelines->count && pipelines->items[0].hides_error;
    if (!is_known && boottime_us() >= pipelines->search_us)
        search(pipelines);
    pipelines->has_step |= is_step;
    if (is_step && pipelines->has_successor)
        pipelines->has_error = pipelines->has_successor = false;
}
