#include "exec/process/stop.h"

#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "io/files.h"

#define SHELL_PATIENCE_US (3 * SECOND_US) /* its own trap may forward the signal */

enum { COMMAND_LINE_BYTES = 8 << 20 };

struct stop_process {
    struct process before;       /* its state when the stop began */
    struct stop_process *parent; /* NULL: the supervisor */
    bool leads_to_handler;       /* it or one of its descendants catches the signal */
    bool is_left_to_timeout;     /* timeout(1) sends it the signal */
    bool is_shell;
    bool is_signalled;
};

static bool has_signal(uint64_t set, int signal)
{
    return set >> (signal - 1) & 1;
}

static bool catches(const struct stop *stop, const struct process *process)
{
    return has_signal(process->caught, stop->signal);
}

static void send_to(struct stop *stop, struct stop_process *process, bool is_rank)
{
    /* Any other orphan may be a data loader, whose handler says nothing about the last save. */
    const struct stop_process *parent = process->parent;
    bool may_be_trainer = parent ? parent->is_shell || parent->is_signalled : !is_rank;

    if (!is_rank && process_serves_fuse(process->before.pid))
        return;
    process->is_signalled = true;
    stop->has_handler |= may_be_trainer && catches(stop, &process->before);
    stop->has_victim |= may_be_trainer && !catches(stop, &process->before);
    if (!process->is_left_to_timeout)
        kill(process->before.pid, stop->signal);
}

void stop_prepare(struct stop *stop)
{
    owned(free) struct process *all = NULL;

    free(stop->processes);
    stop->count = processes_list_descendants(&all);
    stop->processes = memory_new((stop->count + 1) * sizeof(*stop->processes));
    for (size_t i = 0; i < stop->count; i++) {
        stop->processes[i].before = all[i];
        stop->processes[i].is_shell = process_is_shell(all[i].pid);
        for (size_t j = 0; j < i; j++)
            if (all[j].pid == all[i].parent)
                stop->processes[i].parent = &stop->processes[j];
    }
}

/* Without --foreground, timeout(1) forwards a signal to its whole process group. */
static bool signals_its_group(pid_t pid)
{
    owned(free) char *path = text_format("/proc/%d/cmdline", (int)pid);
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;

    files_read_path(AT_FDCWD, path, COMMAND_LINE_BYTES, &bytes);
    size_t length = bytes.length;
    owned(free) char *words = buffer_text(&bytes);
    if (strcmp(basename(words), "timeout") != 0)
        return false;
    for (const char *word = words; word < words + length; word += strlen(word) + 1)
        if (strcmp(word, "--foreground") == 0 || strcmp(word, "-f") == 0)
            return false;
    return true;
}

/* A second signal could interrupt the save that the first one has started. */
static void leave_to_timeout(struct stop *stop, struct stop_process *process)
{
    const struct stop_process *leader = process->parent;
    pid_t group = getpgid(process->before.pid);

    while (leader && leader->before.pid != group)
        leader = leader->parent;
    if (!leader || !catches(stop, &leader->before) || !signals_its_group(group))
        return;
    process->is_left_to_timeout = true;
    /* A trainer below a shell may save and exit before stop_pass_on() sees it. */
    if (catches(stop, &process->before) && process->parent->is_shell)
        stop->has_handler = true;
}

void stop_begin(struct stop *stop, const struct ranks *ranks, int signal, bool to_all)
{
    stop->signal = signal;
    stop->reaches_daemons = ranks->waits_for_background;
    stop->sent_us = boottime_us();
    for (size_t i = stop->count; i-- > 0;) {
        struct stop_process *process = &stop->processes[i];
        process->leads_to_handler |= catches(stop, &process->before);
        if (process->parent)
            process->parent->leads_to_handler |= process->leads_to_handler;
        leave_to_timeout(stop, process);
    }
    for (size_t i = 0; i < stop->count; i++) {
        bool is_rank = false;
        for (uint32_t j = 0; j < ranks->count; j++)
            is_rank |= ranks->items[j].pid == stop->processes[i].before.pid;
        if (is_rank || to_all)
            send_to(stop, &stop->processes[i], is_rank);
    }
}

static bool reads_pipe(pid_t pid)
{
    owned(free) char *path = text_format("/proc/%d/fd/0", (int)pid);
    struct stat status;

    return stat(path, &status) == 0 && S_ISFIFO(status.st_mode);
}

/* Whether this is a shell that has survived the signal. A wrapper such as `uv run` forwards the
 * signal unseen, so a shell with a trap is assumed to have it. A shell with its own process group
 * is not: a launcher such as torchrun signals that whole group. */
static bool is_waiting_shell(const struct stop *stop, const struct stop_process *process)
{
    pid_t pid = process->before.pid;
    bool may_have_signal = catches(stop, &process->before) && getpgid(pid) != pid;

    return (process->is_signalled || may_have_signal) && process_is_shell(pid);
}

static bool is_due(const struct stop *stop, const struct stop_process *process,
                   const struct process *now, int64_t kill_us)
{
    bool may_save = process->leads_to_handler || catches(stop, now);

    if (!process->parent && !stop->reaches_daemons) /* it had left its parent before the stop */
        return false;
    if (!may_save && reads_pipe(now->pid)) /* a filter such as tee */
        return false;
    if (!process->parent || now->parent == getpid()) /* its wrapper has ended */
        return true;
    if (boottime_us() - stop->sent_us <= SHELL_PATIENCE_US ||
        !is_waiting_shell(stop, process->parent))
        return false;
    if (has_signal(now->ignored, SIGQUIT)) /* the shell runs it in the background */
        return false;
    /* A shell runs its trap only when its command has ended. That command may be writing a save. */
    bool blocks_trap = boottime_us() > (stop->sent_us + kill_us) / 2;
    return may_save || blocks_trap || process_is_shell(now->pid);
}

bool stop_pass_on(struct stop *stop, int64_t kill_us)
{
    bool is_alive = false;

    for (size_t i = 0; stop->signal && i < stop->count; i++) {
        struct stop_process *process = &stop->processes[i];
        struct process now = process_read(process->before.pid);
        bool exists = now.parent == process->before.parent || now.parent == getpid();
        if (exists && !process->is_signalled && is_due(stop, process, &now, kill_us))
            send_to(stop, process, false);
        is_alive |= exists && process->is_signalled;
    }
    return is_alive;
}
