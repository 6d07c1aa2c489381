#include "step/signals.h"
#include "step/enter.h"

#include <err.h>
#include <errno.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "io/clock.h"
#include "spool/gate.h"

#define PAUSE_US (2 * SECOND_US) /* no SIGTERM follows the SIGCONT of `scontrol resume` */

int signals_open(void)
{
    return signals_open_with(0);
}

int signals_open_with(int extra)
{
    static const int wanted[] = { SIGCHLD, SIGPIPE, SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGUSR2 };
    sigset_t set;

    sigemptyset(&set);
    for (size_t i = 0; i < ELEMENTS(wanted); i++)
        sigaddset(&set, wanted[i]);
    if (extra)
        sigaddset(&set, extra);
    sigprocmask(SIG_BLOCK, &set, NULL);
    int fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
    if (fd < 0)
        err(EXIT_FAILURE, "cannot receive signals");
    return fd;
}

bool signals_next(int fd, struct signalfd_siginfo *ret)
{
    while (read(fd, ret, sizeof(*ret)) > 0)
        if (ret->ssi_signo != SIGCHLD && ret->ssi_signo != SIGPIPE)
            return true;
    return false;
}

int signals_read(int fd, bool *ret_is_direct)
{
    struct signalfd_siginfo info;

    if (!signals_next(fd, &info))
        return 0;
    if (ret_is_direct)
        *ret_is_direct = info.ssi_code == SI_QUEUE;
    return (int)info.ssi_signo;
}

void signals_execute(char **command)
{
    sigset_t none;

    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    execvp(command[0], command);
    gate_report_error(errno);
    err(errno, "cannot execute %s%s", command[0], enter_unused_settings(false));
}

void delivery_begin(struct delivery *delivery, int signal, bool is_direct)
{
    *delivery = (struct delivery){ .signal = signal, .is_direct = is_direct };
    delivery->count = processes_list_descendants(&delivery->processes);
    delivery->is_signalled = memory_new(delivery->count + 1);
    delivery->delays = memory_new((delivery->count + 1) * sizeof(*delivery->delays));
}

void delivery_done(struct delivery *delivery)
{
    free(delivery->processes);
    free(delivery->is_signalled);
    free(delivery->delays);
    *delivery = (struct delivery){ .count = 0 };
}

void delivery_send(struct delivery *delivery, size_t index)
{
    pid_t pid = delivery->processes[index].pid;

    if (delivery->is_signalled[index] || (delivery->signal != SIGKILL && process_serves_fuse(pid)))
        return;
    delivery->is_signalled[index] = true;
    if (delivery->delays[index] != DELAY_NONE)
        delivery->delays[index] = DELAY_PENDING;
    else if (!delivery->is_direct || sigqueue(pid, delivery->signal, (union sigval){ 0 }) < 0)
        kill(pid, delivery->signal);
}

/* A shell starts `command &` with SIGINT and SIGQUIT ignored. The command may then catch one of
 * them, as Lightning does. bash itself always ignores SIGQUIT. */
static bool is_in_background(const struct process *process)
{
    return signal_is_in(process->ignored, SIGINT) ||
           (signal_is_in(process->ignored, SIGQUIT) && !process_is_shell(process->pid));
}

/* A shell must get the signal with any program that reacts to it, or it would start its next
 * command. */
static bool would_only_die(const struct delivery *delivery, size_t index)
{
    const struct process *process = &delivery->processes[index];
    bool is_shell = process_is_shell(process->pid);

    for (size_t i = index + 1; is_shell && i < delivery->count; i++)
        if (delivery->processes[i].parent == process->pid && !would_only_die(delivery, i))
            return false;
    return !signal_is_in(process->caught, delivery->signal);
}

static void delay_with_children(struct delivery *delivery, size_t index)
{
    if (!would_only_die(delivery, index))
        return;
    delivery->delays[index] = DELAY_IF_CHOSEN;
    for (size_t i = index + 1; i < delivery->count; i++)
        if (delivery->processes[i].parent == delivery->processes[index].pid)
            delay_with_children(delivery, i);
}

void delivery_delay_background(struct delivery *delivery, size_t shell)
{
    for (size_t i = shell + 1; i < delivery->count; i++)
        if (delivery->processes[i].parent == delivery->processes[shell].pid &&
            is_in_background(&delivery->processes[i]))
            delay_with_children(delivery, i);
}

void delivery_end_delay(struct delivery *delivery)
{
    for (size_t i = 0; i < delivery->count; i++) {
        bool is_pending = delivery->delays[i] == DELAY_PENDING;
        delivery->delays[i] = DELAY_NONE;
        if (!is_pending || process_read(delivery->processes[i].pid).parent <= 0)
            continue;
        delivery->is_signalled[i] = false;
        delivery_send(delivery, i);
    }
}

/* The inode of the pipe that is its standard input, or 0. */
static ino_t input_pipe(pid_t pid)
{
    owned(free) char *path = text_format("/proc/%d/fd/0", pid);
    struct stat status;

    return stat(path, &status) == 0 && S_ISFIFO(status.st_mode) ? status.st_ino : 0;
}

bool delivery_spares(const struct delivery *delivery, size_t index, pid_t parent)
{
    const struct process *process = &delivery->processes[index];
    ino_t input = input_pipe(process->pid);

    return input && input != input_pipe(parent) && !signal_is_in(process->caught, delivery->signal);
}

/* The children are chosen while the shell is alive. It gets the signal before them, so that it does
 * not start its next command when one of them ends. */
void delivery_send_to_programs(struct delivery *delivery, size_t index)
{
    pid_t pid = delivery->processes[index].pid;
    owned(free) bool *is_chosen = memory_new(delivery->count);
    bool is_shell = process_is_shell(pid);

    for (size_t i = index + 1; is_shell && i < delivery->count; i++)
        is_chosen[i] = delivery->processes[i].parent == pid && !delivery_spares(delivery, i, pid);
    delivery_send(delivery, index);
    for (size_t i = index + 1; i < delivery->count; i++)
        if (is_chosen[i])
            delivery_send_to_programs(delivery, i);
}

void signals_send_to_programs(pid_t pid, int signal)
{
    struct delivery delivery;

    if (!process_is_shell(pid)) {
        kill(pid, signal);
        return;
    }
    kill(pid, SIGSTOP); /* so that it starts nothing that the list would lack */
    delivery_begin(&delivery, signal, false);
    for (size_t i = 0; i < delivery.count; i++)
        if (delivery.processes[i].pid == pid)
            delivery_send_to_programs(&delivery, i);
    delivery_done(&delivery);
    kill(pid, SIGCONT);
}

bool shell_pause_begin(struct shell_pause *pause, pid_t script)
{
    if (!script || !process_is_shell(script))
        return false;
    kill(script, SIGSTOP);
    pause->until_us = boottime_us() + PAUSE_US;
    return true;
}

void shell_pause_advance(struct shell_pause *pause, pid_t script, bool has_signal)
{
    if (!pause->until_us || (!has_signal && boottime_us() < pause->until_us))
        return;
    if (script)
        kill(script, SIGCONT);
    pause->until_us = 0;
}

int signals_exit_like(int status)
{
    sigset_t set;

    if (WIFEXITED(status))
        return WEXITSTATUS(status);
    prctl(PR_SET_DUMPABLE, 0);
    sigemptyset(&set);
    sigaddset(&set, WTERMSIG(status));
    sigprocmask(SIG_UNBLOCK, &set, NULL);
    raise(WTERMSIG(status));
    return 128 + WTERMSIG(status);
}
