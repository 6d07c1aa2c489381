#include "step/stop.h"

#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/later.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "batch/batch_script.h"
#include "io/clock.h"
#include "spool/attempt.h"
#include "step/native.h"

#define LIMIT_CHECK_US (35 * SECOND_US) /* slurmctld checks the time limits every 30 s */

enum reach { TO_SCRIPT, TO_TASKS, TO_PROGRAMS, TO_ALL };

static bool is_server(const struct job_processes *job, pid_t pid)
{
    for (size_t i = 0; i < job->server_count; i++)
        if (job->servers[i] == pid)
            return true;
    return false;
}

/* The real srun does not pass SIGTERM on, but kills its tasks at once. So Slurm signals them, and
 * srun only counts as signalled, which makes the job wait for it. Slurm takes SIGKILL for a request
 * to cancel the job. */
static void deliver_through_slurm(const struct job_processes *job, struct delivery *delivery)
{
    bool has_steps = false;

    for (size_t i = 0; delivery->signal != SIGKILL && i < delivery->count; i++)
        if (native_is_srun(delivery->processes[i].pid))
            delivery->is_signalled[i] = has_steps = true;
    if (has_steps)
        native_signal_steps(job->native_dir, delivery->signal);
}

/* Slurm's SIGTERM reaches only the script, whose trap may ask its trainer for a save, as in
 * `trap 'kill -USR1 $!; wait' TERM; train & wait`. */
static void leave_background_to_trap(const struct job_processes *job, struct delivery *delivery)
{
    for (size_t i = 0; i < delivery->count; i++)
        if (delivery->processes[i].pid == job->script && process_is_shell(job->script) &&
            signal_is_in(delivery->processes[i].caught, SIGTERM))
            delivery_delay_background(delivery, i);
}

static void deliver(const struct job_processes *job, int signal, enum reach reach,
                    struct delivery *ret)
{
    /* Otherwise the script could start something that the list would lack. */
    bool pauses = job->script && reach >= TO_PROGRAMS && signal != SIGSTOP;

    if (pauses)
        kill(job->script, SIGSTOP);
    delivery_begin(ret, signal, reach != TO_SCRIPT);
    if (job->native_dir && reach != TO_SCRIPT)
        deliver_through_slurm(job, ret);
    if (ret == &job->delivery && job->delayed_us)
        leave_background_to_trap(job, ret);
    for (size_t i = 0; i < ret->count; i++) {
        bool is_script = ret->processes[i].pid == job->script;
        bool is_task = is_server(job, ret->processes[i].parent);
        if (reach == TO_ALL ? !is_server(job, ret->processes[i].pid)
                            : reach == TO_SCRIPT && is_script)
            delivery_send(ret, i);
        else if (reach != TO_SCRIPT && (is_task || (is_script && reach == TO_PROGRAMS)))
            delivery_send_to_programs(ret, i);
    }
    if (pauses)
        kill(job->script, SIGCONT);
}

static int stop_signal(const Wafer__Program *program)
{
    static const int signals[] = {
        [WAFER__PROGRAM__SIGNAL__SIGTERM] = SIGTERM, [WAFER__PROGRAM__SIGNAL__SIGINT] = SIGINT,
        [WAFER__PROGRAM__SIGNAL__SIGHUP] = SIGHUP,   [WAFER__PROGRAM__SIGNAL__SIGUSR1] = SIGUSR1,
        [WAFER__PROGRAM__SIGNAL__SIGUSR2] = SIGUSR2,
    };

    return program->stop_signal < ELEMENTS(signals) ? signals[program->stop_signal] : SIGTERM;
}

/* SIGTERM tells a server to wait for the programs of its task, which may outlive their shell. Its
 * value is the signal for a task that the server has yet to start. */
static void begin_stage(struct job_processes *job, int signal, enum reach reach)
{
    for (size_t i = 0; i < job->server_count; i++)
        sigqueue(job->servers[i], SIGTERM,
                 (union sigval){ .sival_int = reach == TO_SCRIPT ? 0 : signal });
    delivery_done(&job->delivery);
    deliver(job, signal, reach, &job->delivery);
}

/* A job that may want to save keeps its workers and filters. */
static void terminate(struct job_processes *job, bool is_interruption)
{
    const Wafer__Program *program = job->spec->program;
    bool may_save = is_interruption || !batch_stops_as_in_slurm(job->spec);
    int signal = batch_has_warning(job->spec) ? SIGTERM : stop_signal(program);
    int64_t now_us = boottime_us(), kill_us = job->kill_us ?: now_us + BATCH_KILL_WAIT_US;

    job->stage = STOP_TERMINATED;
    if (job->native_dir && signal == SIGTERM && !program->signal_all)
        job->delayed_us = now_us + (kill_us - now_us) / 2;
    native_note_stop(job->native_dir);
    begin_stage(job, signal, may_save && !program->signal_all ? TO_PROGRAMS : TO_ALL);
}

/* A second signal could interrupt the save that Slurm's has started. A program that Slurm has not
 * signalled gets SIGTERM from stop_advance() if it outlives the script. sbatch would kill it.
 * squeue shows the end before the signal arrives, so stop_advance() may have to repeat this. */
static void follow_slurm(struct job_processes *job)
{
    enum native_reach reach = native_term_reach(job->native_dir);

    if (reach == NATIVE_TO_NONE) {
        job->stage = STOP_ORDERED;
        return;
    }
    job->stage = STOP_TERMINATED;
    delivery_done(&job->delivery);
    delivery_begin(&job->delivery, SIGTERM, true);
    for (size_t i = 0; i < job->delivery.count; i++) {
        pid_t pid = job->delivery.processes[i].pid;
        bool is_in_group = reach == NATIVE_TO_GROUP && getpgid(pid) == job->group;
        bool is_reached = reach == NATIVE_TO_ALL || is_in_group || pid == job->script;
        job->delivery.is_signalled[i] = is_reached || native_is_srun(pid);
    }
}

/* Slurm has sent the signal of --signal, and its SIGTERM is due. Waferd's own would reach other
 * processes than under sbatch, so it follows only if Slurm's does not come, as with OverTimeLimit.
 */
static void leave_limit_to_slurm(struct job_processes *job)
{
    int64_t grace_us = attempt_grace_us(&(struct attempt){ .spec = (Wafer__JobSpec *)job->spec });
    /* The script keeps its time to save before the supervisor's SIGKILL. */
    int64_t spare_us = batch_kill_delay_us(job->spec, grace_us) - BATCH_KILL_WAIT_US;

    job->stage = STOP_WARNED;
    job->terminate_us = boottime_us() + min_i64(LIMIT_CHECK_US, spare_us);
}

static bool has_children(void)
{
    return waitid(P_ALL, 0, &(siginfo_t){ 0 }, WEXITED | WNOHANG | WNOWAIT) == 0;
}

void stop_on_exit(struct job_processes *job)
{
    if (job->stage == STOP_NONE && has_children() && native_is_ending(job->native_dir))
        job->stage = STOP_EXPECTED;
}

void stop_read_signals(struct job_processes *job, int signals)
{
    bool is_continued = false, is_terminated = false;
    struct signalfd_siginfo info;

    while (signals_next(signals, &info)) {
        if ((pid_t)info.ssi_pid == getppid()) /* the supervisor sends both signals too */
            continue;
        is_continued |= info.ssi_signo == SIGCONT;
        is_terminated |= info.ssi_signo == SIGTERM;
    }
    if (is_continued && !is_terminated)
        shell_pause_begin(&job->pause, job->script);
    shell_pause_advance(&job->pause, job->script, is_terminated);
}

static enum reach reach_of(Wafer__Batch__Target target)
{
    return target == WAFER__BATCH__TARGET__script  ? TO_SCRIPT
           : target == WAFER__BATCH__TARGET__steps ? TO_TASKS
                                                   : TO_ALL;
}

void stop_on_order(struct job_processes *job, const Wafer__RunOrder *order)
{
    const Wafer__CheckpointSpec *saves = job->spec->checkpoint;
    bool is_interruption = order->batch_stop == WAFER__RUN_ORDER__BATCH_STOP__interrupt;

    if (order->signal) {
        struct delivery delivery;
        deliver(job, (int)order->signal->signal, reach_of(order->signal->to), &delivery);
        delivery_done(&delivery);
    }
    if (!order->has_batch_stop || job->stage == STOP_ORDERED || job->stage == STOP_TERMINATED)
        return;
    if (order->has_batch_grace_us)
        job->kill_us = later_us(boottime_us(), order->batch_grace_us);
    if (job->stage == STOP_EXPECTED || native_is_ending(job->native_dir)) {
        follow_slurm(job);
        return;
    }
    if (native_is_out_of_time(job->native_dir)) {
        leave_limit_to_slurm(job);
        return;
    }
    if (!is_interruption || !batch_has_warning(job->spec)) {
        terminate(job, is_interruption);
        return;
    }
    job->stage = STOP_WARNED;
    job->terminate_us = saves && saves->grace ? boottime_us() + saves->grace->us : INT64_MAX;
    begin_stage(job, stop_signal(job->spec->program), reach_of(job->spec->program->batch->signal));
}

bool stop_advance(struct job_processes *job, bool has_script_exited)
{
    struct delivery *delivery = &job->delivery;

    if (job->stage == STOP_ORDERED)
        follow_slurm(job);
    if (job->stage == STOP_WARNED && (has_script_exited || boottime_us() >= job->terminate_us)) {
        if (native_is_ending(job->native_dir))
            follow_slurm(job);
        else
            terminate(job, false);
    }
    if (job->delayed_us && (has_script_exited || boottime_us() >= job->delayed_us)) {
        job->delayed_us = 0;
        delivery_end_delay(delivery);
    }
    bool is_alive = (job->stage == STOP_EXPECTED || job->stage == STOP_ORDERED) && has_children();
    for (size_t i = 0; job->stage == STOP_TERMINATED && i < delivery->count; i++) {
        pid_t pid = delivery->processes[i].pid, parent = process_read(pid).parent;
        bool is_orphan = parent == getpid() && !is_server(job, pid);
        /* The workers of a program that has ended serve nobody. */
        if (is_orphan && !delivery->is_signalled[i] && !delivery_spares(delivery, i, getpid()))
            delivery_send_to_programs(delivery, i);
        is_alive |= delivery->is_signalled[i] && parent > 0;
    }
    return is_alive;
}
