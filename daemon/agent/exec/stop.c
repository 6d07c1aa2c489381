#include "exec/stop.h"

#include <signal.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"

#define SHELL_PATIENCE_US (3 * SECOND_US) /* its own trap may forward the signal */

static bool has_signal(uint64_t set, int signal)
{
    return set >> (signal - 1) & 1;
}

static void send_to(struct stop *stop, size_t i, bool is_rank)
{
    stop->is_signalled[i] = true;
    stop->has_handler |= !is_rank && has_signal(stop->processes[i].caught, stop->signal);
    stop->has_victim |= !is_rank && !has_signal(stop->processes[i].caught, stop->signal);
    kill(stop->processes[i].pid, stop->signal);
}

void stop_prepare(struct stop *stop)
{
    free(TAKE(stop->processes));
    free(stop->is_signalled);
    stop->count = processes_list_descendants(&stop->processes);
    stop->is_signalled = memory_new(stop->count + 1);
}

void stop_begin(struct stop *stop, const struct ranks *ranks, int signal, bool to_all)
{
    stop->signal = signal;
    stop->sent_us = boottime_us();
    for (size_t i = 0; i < stop->count; i++) {
        bool is_rank = false;
        for (uint32_t j = 0; j < ranks->count; j++)
            is_rank |= ranks->items[j].pid == stop->processes[i].pid;
        if (is_rank || to_all)
            send_to(stop, i, is_rank);
    }
}

static bool reads_pipe(pid_t pid)
{
    owned(free) char *path = text_format("/proc/%d/fd/0", (int)pid);
    struct stat status;

    return stat(path, &status) == 0 && S_ISFIFO(status.st_mode);
}

static bool is_due(const struct stop *stop, const struct process *parent,
                   const struct process *child, int64_t kill_us)
{
    bool catches = has_signal(child->caught, stop->signal);
    /* A shell runs its trap only when its command has ended. That command may be writing a save. */
    bool blocks_trap = boottime_us() > (stop->sent_us + kill_us) / 2;

    if (!catches && reads_pipe(child->pid))
        return false;
    if (child->parent == getpid()) /* its wrapper has died */
        return true;
    /* A shell ignores SIGQUIT in what it runs in the background. */
    return child->parent == parent->pid && process_is_shell(parent->pid) &&
           !has_signal(child->ignored, SIGQUIT) &&
           (catches || blocks_trap || process_is_shell(child->pid)) &&
           boottime_us() - stop->sent_us > SHELL_PATIENCE_US;
}

bool stop_pass_on(struct stop *stop, int64_t kill_us)
{
    bool is_alive = false;

    for (size_t i = 0; i < stop->count; i++) {
        if (!stop->is_signalled[i])
            continue;
        struct process now = process_read(stop->processes[i].pid);
        is_alive |= now.parent == stop->processes[i].parent || now.parent == getpid();
        for (size_t j = i + 1; j < stop->count; j++) {
            if (stop->is_signalled[j] || stop->processes[j].parent != stop->processes[i].pid)
                continue;
            now = process_read(stop->processes[j].pid);
            if (is_due(stop, &stop->processes[i], &now, kill_us))
                send_to(stop, j, false);
        }
    }
    return is_alive;
}
