#include "exec/process/tasks.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/memory.h"
#include "gpu/devices.h"
#include "io/system.h"
#include "model/message.h"
#include "model/program_resources.h"
#include "net/channel.h"
#include "spool/gpus.h"
#include "spool/processes.h"
#include "step.pb-c.h"

static char *batch_directory; /* of the batch script, once it has started */
static bool is_native;        /* its script uses the real Slurm */

static void add_step_command(struct strings *arguments, const char *mode)
{
    owned(free) char *own = executable_directory();

    strings_add(arguments, text_format("%s/wafer-step", own));
    strings_add(arguments, text_copy(mode));
}

void tasks_wrap_image(struct strings *arguments, bool uses_cmd)
{
    add_step_command(arguments, uses_cmd ? "enter-cmd" : "enter");
}

void tasks_add_server(struct strings *arguments)
{
    add_step_command(arguments, "exec");
    if (batch_directory)
        strings_add(arguments, text_copy(batch_directory));
}

/* Our end, and that of rank 0. wafer-step reads RunOrders from it. */
static int *step_channel(void)
{
    static int pair[2] = { -1, -1 };

    if (pair[1] < 0)
        socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair);
    return pair;
}

int tasks_wrap_interactive(struct strings *arguments)
{
    add_step_command(arguments, "attach");
    return step_channel()[1];
}

int tasks_batch_input(void)
{
    return step_channel()[1];
}

void tasks_attach(int client)
{
    Wafer__RunOrder order = WAFER__RUN_ORDER__INIT;

    channel_send(step_channel()[0], &order.base, &client, 1);
    if (!batch_directory) /* whose wafer-step needs further orders */
        close(fd_take(step_channel()));
}

bool tasks_has_batch(void)
{
    return batch_directory;
}

static bool ends_job_early(Wafer__Cause cause)
{
    return cause == WAFER__CAUSE__CANCELLED || cause == WAFER__CAUSE__STOP_COST ||
           cause == WAFER__CAUSE__STOP_METRIC || cause == WAFER__CAUSE__STOP_STALLED ||
           cause == WAFER__CAUSE__FINISHED;
}

/* The real Slurm has warned a native script before its time limit. */
void tasks_stop_batch(const Wafer__StopJob *stop)
{
    static Wafer__RunOrder__BatchStop sent;
    Wafer__RunOrder order = WAFER__RUN_ORDER__INIT;
    bool is_warned = is_native && stop->cause == WAFER__CAUSE__TIME_LIMIT && !stop->before_warning;

    SET(&order, batch_stop,
        stop->requeues_script || is_warned || ends_job_early(stop->cause)
            ? WAFER__RUN_ORDER__BATCH_STOP__terminate
            : WAFER__RUN_ORDER__BATCH_STOP__interrupt);
    if (stop->grace_us > 0)
        SET(&order, batch_grace_us, stop->grace_us);
    if (!batch_directory || order.batch_stop <= sent)
        return;
    sent = order.batch_stop;
    channel_send(step_channel()[0], &order.base, NULL, 0);
}

void tasks_signal(const struct ranks *ranks, Wafer__SignalJob *signal)
{
    Wafer__RunOrder order = WAFER__RUN_ORDER__INIT;

    order.signal = signal;
    if (batch_directory)
        channel_send(step_channel()[0], &order.base, NULL, 0);
    else if (signal->to == WAFER__BATCH__TARGET__all)
        processes_signal_descendants((int)signal->signal);
    else
        for (uint32_t i = 0; i < ranks->count; i++)
            if (ranks->items[i].pid > 0 && process_read(ranks->items[i].pid).parent == getpid())
                kill(ranks->items[i].pid, (int)signal->signal);
}

/* wafer-step takes each system for a node. In a copy of the launch, let the first of every `size`
 * systems stand for all of them. NULL: they are not on one host. */
static Wafer__RunLaunch *with_nodes_of(const Wafer__RunLaunch *launch, uint32_t size)
{
    if (launch->n_systems % size)
        return NULL;
    Wafer__RunLaunch *copy = MESSAGE_COPY(launch);
    for (size_t i = 0; size > 1 && i < launch->n_systems; i++) {
        Wafer__RunLaunch__System *system = copy->systems[i];
        if (i % size) {
            protobuf_c_message_free_unpacked(&system->base, NULL);
            free(copy->start->systems[i]);
            continue;
        }
        for (size_t j = 0; j < system->n_env; j++)
            if (devices_is_variable(system->env[j]->key)) {
                free(system->env[j]->value);
                system->env[j]->value = gpus_join(launch, system->env[j]->key, i, size);
            }
        copy->systems[i / size] = system;
        copy->start->systems[i / size] = copy->start->systems[i];
    }
    copy->n_systems = copy->start->n_systems = launch->n_systems / size;
    if (copy->start->gang) {
        copy->start->gang->first_system /= size;
        copy->start->gang->system_count /= size;
    }
    return copy;
}

int tasks_wrap_batch(const struct attempt *attempt, unsigned port, struct strings *arguments,
                     struct diag *diag)
{
    owned(free) char *directory = text_format("%s/batch-XXXXXX", attempt->scratch_dir);
    owned(free) char *path = mkdtemp(directory) ? text_format("%s/launch", directory) : NULL;
    owned(fd_close) int fd =
        path ? open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600) : -1;
    Wafer__BatchLaunch batch = WAFER__BATCH_LAUNCH__INIT;

    batch.launch = with_nodes_of(attempt->launch, program_systems_per_node(attempt->spec->program));
    if (!batch.launch)
        return diag_fail(diag, -EAGAIN, "the GPUs of one node are on different hosts");
    for (Wafer__StartJob *start = batch.launch->start; start->n_owner_files > 0;) /* secrets */
        wafer__owner_file__free_unpacked(start->owner_files[--start->n_owner_files], NULL);
    batch.options = attempt->spec->program->batch;
    batch.port = port;
    int r = fd < 0 ? -errno : spool_append(fd, &batch.base);
    wafer__run_launch__free_unpacked(batch.launch, NULL);
    if (r < 0)
        return diag_fail(diag, -EAGAIN, "cannot write to %s: %s", directory, strerror(-r));
    add_step_command(arguments, "batch");
    is_native = attempt->launch->native_dir;
    free(batch_directory);
    batch_directory = text_copy(directory);
    strings_add(arguments, TAKE(directory));
    return 0;
}

/* srun numbers its steps by appending one byte to this file. */
uint32_t tasks_step_count(void)
{
    owned(free) char *path = batch_directory ? text_format("%s/steps", batch_directory) : NULL;
    struct stat file;

    return path && stat(path, &file) == 0 ? (uint32_t)file.st_size : 0;
}
