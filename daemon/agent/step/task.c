#include "step/task.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pty.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "base/duration.h"
#include "base/memory.h"
#include "io/files.h"
#include "io/python.h"
#include "io/shell_state.h"
#include "io/system.h"
#include "model/limits.h"
#include "remote/tcp.h"
#include "spool/gate.h"
#include "spool/spool.h"
#include "step/enter.h"
#include "step/signals.h"
#include "step/variables.h"

#define LEFTOVER_US SECOND_US /* for processes such as tee, after the task has exited */

struct task {
    struct wire *wire; /* its fd is -1 once the client has gone */
    bool is_main, has_terminal, is_signalled, has_all_input;
    pid_t pid;
    int status;
    int64_t exited_us;
    int input, outputs[2]; /* -1: closed */
    struct buffer unwritten;
    unsigned acks_owed, unacknowledged;
};

/* A variable without a value keeps the one that it has on this node. */
static void set_step_environment(const Wafer__TaskFrame__Start *start,
                                 const Wafer__RunLaunch *launch)
{
    variables_set_node(launch, start->node);
    variables_select_gpus(launch, start->first_gpu, start->gpu_count);
    variables_list_gpus("SLURM_STEP_GPUS", launch);
    owned(free) char *gpus = text_copy(getenv("SLURM_STEP_GPUS"));
    for (size_t i = 0; i < start->n_env; i++)
        if (!strchr(start->env[i], '=') && getenv(start->env[i]))
            start->env[i] = text_format("%s=%s", start->env[i], variable_text(start->env[i]));
    clearenv();
    if (gpus)
        setenv("SLURM_STEP_GPUS", gpus, true);
    variables_set("SLURM_TASK_PID", "%d", getpid());
}

/* As in Slurm, a step's command is searched in PATH, and then in the working directory. */
static char *locate_command(char *name)
{
    if (strchr(name, '/'))
        return name;
    owned(free) char *found = executable_find(getenv("PATH") ?: "/bin:/usr/bin", name);
    return found ? name : executable_find(".", name) ?: name;
}

__attribute__((noreturn)) static void become_task(const Wafer__TaskFrame__Start *start,
                                                  char **command, const Wafer__RunLaunch *launch)
{
    const char *hook = variables_import_hook();
    owned(free) char *submitted_path = text_copy(variable_text("PYTHONPATH"));
    owned(free) char *adapter = hook ? text_format("%s/" ADAPTER_DIRECTORY, hook) : NULL;

    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (launch)
        set_step_environment(start, launch);
    unsetenv(UMASK_VARIABLE); /* only those of srun apply */
    unsetenv(LIMITS_VARIABLE);
    for (size_t i = 0; i < start->n_env; i++)
        putenv(start->env[i]);
    shell_state_set_umask(getenv(UMASK_VARIABLE));
    shell_state_set_limits(getenv(LIMITS_VARIABLE), false);
    if (start->directory && chdir(start->directory) < 0) {
        gate_leave();
        err(EXIT_FAILURE, "cannot enter %s", start->directory);
    }
    if (start->container)
        enter_step(start->container, submitted_path);
    /* The script's PYTHONPATH has the hook of the first node. A container needs it for an adapter.
     */
    if (!start->container || (adapter && access(adapter, F_OK) == 0))
        variables_add_import_hook(hook);
    if (!command) {
        command = memory_new((start->n_command + 1) * sizeof(char *));
        memcpy(command, start->command, start->n_command * sizeof(char *));
    }
    if (launch)
        command[0] = locate_command(command[0]);
    gate_pass();
    signals_execute(command);
}

static struct winsize size_of(const Wafer__TaskFrame *frame)
{
    return (struct winsize){ .ws_row = (uint16_t)frame->rows, .ws_col = (uint16_t)frame->columns };
}

static pid_t fork_with_terminal(struct task *task, struct winsize size)
{
    pid_t pid = forkpty(&task->input, NULL, NULL, &size);

    task->outputs[0] = pid > 0 ? dup(task->input) : -1;
    task->outputs[1] = -1;
    return pid;
}

static pid_t fork_with_pipes(struct task *task)
{
    int *ours[] = { &task->input, &task->outputs[0], &task->outputs[1] }, pipes[3][2];

    for (int i = 0; i < 3; i++)
        if (pipe2(pipes[i], O_CLOEXEC) < 0)
            return -1;
    pid_t pid = fork();
    for (int i = 0; i < 3; i++) {
        if (pid == 0)
            dup2(pipes[i][i > 0], i);
        close(pipes[i][i > 0]);
        *ours[i] = pipes[i][i == 0];
    }
    if (pid >= 0)
        setpgid(pid, pid); /* in both processes, so that neither has to wait */
    return pid;
}

static void signal_task(struct task *task, int signal)
{
    task->is_signalled = signal != SIGKILL;
    if (signal == SIGKILL)
        kill(-task->pid, SIGKILL);
    else if (!task->exited_us)
        signals_send_to_programs(task->pid, signal);
    if (task->has_terminal && signal == SIGTERM && !task->exited_us && process_is_shell(task->pid))
        kill(task->pid, SIGHUP); /* an interactive shell ignores SIGTERM */
}

/* A main process that has all of its input no longer needs the client. */
static void on_client_gone(struct task *task)
{
    close(fd_take(&task->wire->fd));
    task->unacknowledged = 0;
    if (task->is_main && task->has_all_input && !task->has_terminal)
        return;
    kill(-task->pid, task->is_main || task->has_terminal ? SIGHUP : SIGKILL);
    task->has_all_input = true;
}

static void on_frame(struct task *task)
{
    owned(task_frame_free) Wafer__TaskFrame *frame = wire_receive(task->wire);

    if (!frame || (frame->data.len && ++task->acks_owed > TASK_WINDOW)) {
        on_client_gone(task);
        return;
    }
    struct winsize size = size_of(frame);
    task->unacknowledged -= frame->ack && task->unacknowledged;
    if (frame->data.len)
        buffer_append(&task->unwritten, frame->data.data, frame->data.len);
    task->has_all_input |= frame->has_data && !frame->data.len;
    if (task->has_terminal && frame->has_data && !frame->data.len)
        buffer_append_text(&task->unwritten, "\004"); /* Ctrl-D */
    if (frame->has_rows)
        ioctl(task->input, TIOCSWINSZ, &size);
    if (frame->signal)
        signal_task(task, (int)frame->signal);
}

static void write_input(struct task *task)
{
    if (task->unwritten.length > 0) {
        ssize_t count = write(task->input, buffer_data(&task->unwritten), task->unwritten.length);
        if (count >= 0 || errno != EAGAIN)
            buffer_take(&task->unwritten, count < 0 ? task->unwritten.length : (size_t)count);
    }
    if (task->unwritten.length > 0)
        return;
    for (; task->acks_owed > 0; task->acks_owed--)
        WIRE_SEND(task->wire, .has_ack = true, .ack = true);
    if (task->has_all_input && !task->has_terminal && task->input >= 0)
        close(fd_take(&task->input));
}

static void read_output(struct task *task, int stream)
{
    uint8_t bytes[TASK_DATA_BYTES];
    ssize_t count = read(task->outputs[stream], bytes, sizeof(bytes));

    if (count == 0 || (count < 0 && errno != EAGAIN))
        close(fd_take(&task->outputs[stream]));
    if (count <= 0)
        return;
    if (task->is_main)
        files_write_all(STDOUT_FILENO + stream, bytes, (size_t)count);
    if (task->wire->fd < 0 || (task->is_main && !task->has_terminal))
        return;
    WIRE_SEND(task->wire, .has_data = true, .data = { (size_t)count, bytes },
              .has_is_stderr = stream, .is_stderr = stream);
    task->unacknowledged++;
}

/* Returns false when the task has exited and its output has been read. After a stop signal, the
 * programs of a shell may outlive it while they save. */
static bool turn(struct task *task, int signals)
{
    bool may_send = task->unacknowledged < TASK_WINDOW;
    struct pollfd fds[] = { { may_send ? task->outputs[0] : -1, POLLIN, 0 },
                            { may_send ? task->outputs[1] : -1, POLLIN, 0 },
                            { task->wire->fd, POLLIN, 0 },
                            { task->unwritten.length ? task->input : -1, POLLOUT, 0 },
                            { signals, POLLIN, 0 } };
    bool is_overdue =
        task->exited_us && !task->is_signalled && boottime_us() > task->exited_us + LEFTOVER_US;

    if (is_overdue)
        kill(-task->pid, SIGKILL);
    if (poll(fds, ELEMENTS(fds), task->exited_us ? 100 : -1) == 0 && is_overdue && may_send)
        return false;
    for (int stream = 0; stream < 2; stream++)
        if (fds[stream].revents)
            read_output(task, stream);
    if (fds[2].revents)
        on_frame(task);
    write_input(task);
    int signal = signals_read(signals, NULL);
    task->is_signalled |= signal != 0; /* step/stop.c signals the tasks of srun itself */
    if (signal && task->is_main)
        signal_task(task, signal);
    if (!task->exited_us && waitpid(task->pid, &task->status, WNOHANG) > 0)
        task->exited_us = boottime_us();
    return !task->exited_us || task->outputs[0] >= 0 || task->outputs[1] >= 0;
}

/* A stop that began before the fork has not found the task; see begin_stage() in step/stop.c. */
static void pass_early_stop(struct task *task, int signals)
{
    struct signalfd_siginfo info;

    while (signals_next(signals, &info)) {
        task->is_signalled = true;
        if (info.ssi_code == SI_QUEUE && info.ssi_int)
            signal_task(task, info.ssi_int);
    }
}

int task_serve(struct wire *wire, char **main_command, const Wafer__RunLaunch *launch)
{
    owned(task_frame_free) Wafer__TaskFrame *first = wire_receive(wire);
    int signals = signals_open();

    if (!first || !first->start || (!main_command && !first->start->n_command)) {
        gate_leave(); /* the client has gone, and would not attach to another attempt */
        return W_EXITCODE(EXIT_FAILURE, 0);
    }
    tcp_set_timeout(wire->fd, 0);
    struct task task = { .wire = wire,
                         .is_main = main_command,
                         .has_terminal = first->start->terminal };
    task.pid =
        task.has_terminal ? fork_with_terminal(&task, size_of(first)) : fork_with_pipes(&task);
    if (task.pid < 0)
        err(EXIT_FAILURE, "cannot start a task");
    if (task.pid == 0)
        become_task(first->start, main_command, launch);
    fcntl(task.input, F_SETFL, O_NONBLOCK);
    if (!task.is_main)
        pass_early_stop(&task, signals);
    while (turn(&task, signals))
        continue;
    if (launch && !task.is_signalled) /* as Slurm does at the end of a step */
        kill(-task.pid, SIGKILL);
    WIRE_SEND(wire, .has_status = true, .status = task.status);
    /* Closing with unread frames would reset the connection, and lose the end of the output. */
    tcp_set_timeout(wire->fd, task.is_main ? 5 : 0);
    for (Wafer__TaskFrame *late; (late = wire_receive(wire));)
        task_frame_free(late);
    buffer_done(&task.unwritten);
    return task.status;
}
