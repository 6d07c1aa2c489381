/* srun inside a batch job: one connection for each task, straight to the host of its node. */
#include "step/srun.h"

#include <err.h>
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/duration.h"
#include "base/keyword.h"
#include "base/number.h"
#include "gpu/devices.h"
#include "io/files.h"
#include "io/shell_state.h"
#include "model/limits.h"
#include "model/message.h"
#include "spool/spool.h"
#include "step/allocation.h"
#include "step/commands.h"
#include "step/enter.h"
#include "step/signals.h"
#include "step/terminal.h"
#include "step/variables.h"
#include "step/wire.h"

struct remote_task {
    struct wire wire;           /* its fd is -1 once the task has ended */
    uint32_t rank, node, local; /* `node` counts within the step */
    unsigned unacknowledged;
    int input; /* STDIN_FILENO, which it may share, a file of its own, or -1 at the end */
    int files[2];
    struct buffer lines[2]; /* not yet complete */
};

struct srun {
    struct srun_options options;
    const Wafer__Allocation *allocation;
    struct step step;
    struct remote_task *tasks;
    uint32_t alive;
    int exit;
    int64_t terminate_us, kill_us; /* INT64_MAX: never */
};

/* ---- starting ---- */

static bool is_listed(const char *list, const char *name)
{
    owned(free) char *all = text_format(",%s,", list), *bare = text_format(",%s,", name),
                     *set = text_format(",%s=", name);

    return strcasestr(all, ",ALL,") || strstr(all, bare) || strstr(all, set);
}

/* What the script has not changed is sent by name, because paths and devices differ between nodes.
 */
static void add_environment(const struct srun *self, Wafer__TaskFrame__Start *start)
{
    for (char **each = environ; *each; each++) {
        owned(free) char *name = text_copy_length(*each, strcspn(*each, "="));
        bool is_slurm = strncmp(name, "SLURM", 5) == 0, is_unchanged = false;
        bool is_of_node = !is_slurm || keyword_in(name, "SLURM_JOB_GPUS SLURM_TMPDIR");
        uint64_t hash = hash64(*each, strlen(*each));
        for (size_t i = 0; i < self->allocation->n_env; i++)
            is_unchanged |= self->allocation->env[i] == hash;
        if (is_unchanged && start->container && enter_drops(start->container, name))
            continue;
        if (!self->options.export || is_slurm || strncmp(name, "WAFER_", 6) == 0 ||
            devices_is_variable(name) || is_listed(self->options.export, name))
            MESSAGE_APPEND(start, env, is_unchanged && is_of_node ? TAKE(name) : text_copy(*each));
    }
    /* Otherwise each task would compute a result alone, and exit with 0. The first variable makes
     * MPI_Init fail in Open MPI, and the second in MPICH. */
    if (srun_asks_for_pmi(&self->options, self->step.task_count)) {
        MESSAGE_APPEND(start, env, text_copy("OMPI_MCA_pml=srun_has_no_PMI"));
        MESSAGE_APPEND(start, env, text_copy("PMI_PORT=srun_has_no_PMI"));
    }
}

static void describe_step(const struct srun *self)
{
    const struct step *step = &self->step;
    owned(free) char *exported = text_copy(self->options.export);

    for (char *rest = exported, *value; (value = strsep(&rest, ","));) {
        const char *name = strsep(&value, "=");
        if (value)
            setenv(name, value, true);
    }
    unsetenv("SLURM_TASK_PID");
    unsetenv("SLURM_STEP_GPUS");
    variables_set("SLURM_STEP_ID SLURM_STEPID", "%u", step->id);
    variables_set("SLURM_STEP_NUM_TASKS", "%u", step->task_count);
    variables_set("SLURM_STEP_NUM_NODES", "%u", step->node_count);
    if (!self->options.keeps_job_size) {
        variables_set("SLURM_NTASKS SLURM_NPROCS", "%u", step->task_count);
        variables_set("SLURM_NNODES", "%u", step->node_count);
    }
    variables_set_names("SLURM_STEP_NODELIST", step->nodes, step->node_count);
    variables_set_counts("SLURM_TASKS_PER_NODE SLURM_STEP_TASKS_PER_NODE", step->nodes,
                         step->node_count, 0);
    owned(free) char *first = allocation_host_of(self->allocation->nodes[0]->address);
    variables_set("SLURM_LAUNCH_NODE_IPADDR SLURM_SRUN_COMM_HOST", "%s", first);
    if (self->options.tasks_per_node)
        variables_set("SLURM_NTASKS_PER_NODE", "%u", self->options.tasks_per_node);
    if (self->options.cpus_per_task)
        variables_set("SLURM_CPUS_PER_TASK", "%u", self->options.cpus_per_task);
}

static void describe_task(const struct srun *self, const struct remote_task *task)
{
    owned(buffer_done) struct buffer ranks = BUFFER_EMPTY;
    uint32_t gpus = self->step.nodes[task->node]->gpus;
    uint64_t bound_gpus = 0; /* the step's GPUs on this node, if each task has its own */

    for (uint32_t i = 0; i < self->step.task_count; i++) {
        if (self->tasks[i].node != task->node)
            continue;
        buffer_format(&ranks, "%s%u", ranks.length ? "," : "", i);
        bound_gpus += self->options.shares_gpus ? 0 : self->options.gpus_per_task;
    }
    owned(free) char *text = buffer_text(&ranks);
    setenv("SLURM_GTIDS", text, true);
    variables_set("SLURM_PROCID", "%u", task->rank);
    variables_set("SLURM_LOCALID", "%u", task->local);
    variables_set("SLURM_NODEID", "%u", task->node);
    setenv("SLURMD_NODENAME", self->step.nodes[task->node]->name, true);
    if (gpus)
        variables_set("SLURM_GPUS_ON_NODE", "%u",
                      bound_gpus && bound_gpus < gpus ? (uint32_t)bound_gpus : gpus);
}

/* Steps that run at the same time get different GPUs, as they get different CPUs. */
static void choose_gpus(const struct srun *self, const struct remote_task *task,
                        Wafer__TaskFrame__Start *start)
{
    const struct srun_options *options = &self->options;
    uint32_t slot = self->step.first_slots[task->node];

    if (options->tasks_per_gpu && !options->shares_gpus) {
        SET(start, gpu_count, 1);
        SET(start, first_gpu, (slot + task->local) / options->tasks_per_gpu);
    } else if (options->gpus_per_task && !options->shares_gpus) {
        SET(start, gpu_count, options->gpus_per_task);
        SET(start, first_gpu, (slot + task->local) * start->gpu_count);
    } else if (self->step.node_count > 0) {
        SET(start, gpu_count,
            options->gpus_per_node ? options->gpus_per_node
                                   : options->gpus / self->step.node_count);
        SET(start, first_gpu, slot / self->step.nodes[task->node]->tasks * start->gpu_count);
    }
    if (!start->gpu_count)
        SET(start, gpu_count, self->step.nodes[task->node]->gpus);
}

/* Relative to the job's directory if it is inside, because a snapshot's path differs between hosts.
 */
static char *task_directory(const struct srun *self)
{
    owned(free) char *path = getcwd(NULL, 0);
    size_t length = strlen(self->allocation->directory);

    if (!path)
        err(EXIT_FAILURE, "error: cannot find the working directory");
    if (strncmp(path, self->allocation->directory, length) == 0 && strchr("/", path[length]))
        return text_format(".%s", path + length);
    return TAKE(path);
}

/* --input is all, none, the number of the one task that reads, or a pattern of file names. */
static int open_input(const struct srun *self, const struct remote_task *task)
{
    const char *input = self->options.has_terminal ? "0" : self->options.input;
    uint64_t rank;

    if (!input || strcasecmp(input, "all") == 0)
        return STDIN_FILENO;
    if (number_parse_whole(input, self->step.task_count - 1, &rank) == 0)
        return rank == task->rank ? STDIN_FILENO : -1;
    return strcasecmp(input, "none") == 0 ? -1 : pattern_open_input(input);
}

/* --output and --error are a pattern of file names, or the number of the one task that prints. */
static int open_output(const struct srun *self, const struct remote_task *task, int stream)
{
    const char *pattern = self->options.patterns[stream];
    uint64_t rank;

    if (number_parse_whole(pattern, self->step.task_count - 1, &rank) == 0)
        return rank == task->rank ? STDOUT_FILENO + stream : pattern_open("/dev/null", true);
    return pattern_open(pattern, self->options.appends);
}

/* No bytes mean the end of the input. */
static void send_input(struct remote_task *task, uint8_t *bytes, ssize_t count)
{
    WIRE_SEND(&task->wire, .has_data = true, .data = { count > 0 ? (size_t)count : 0, bytes });
    task->unacknowledged++;
    if (count <= 0)
        task->input = -1;
}

static void start_task(struct srun *self, struct remote_task *task)
{
    const Wafer__Allocation__Node *node = self->step.nodes[task->node];
    const struct srun_options *options = &self->options;
    Wafer__TaskFrame__Start *start = message_create(&wafer__task_frame__start__descriptor);
    struct diag diag;

    describe_task(self, task);
    task->input = open_input(self, task);
    task->files[0] = options->patterns[0] ? open_output(self, task, 0) : STDOUT_FILENO;
    task->files[1] = options->patterns[1]   ? open_output(self, task, 1)
                     : options->patterns[0] ? task->files[0]
                                            : STDERR_FILENO;
    if (task->files[0] < 0 || task->files[1] < 0)
        exit(EXIT_FAILURE);
    if (wire_connect(&task->wire, node->address, self->allocation->key, &diag) < 0)
        errx(EXIT_FAILURE, "error: node %s: %s", node->name, diag.text);
    for (size_t i = 0; i < options->word_count; i++)
        MESSAGE_APPEND(start, command, text_copy(options->command[i]));
    start->directory = task_directory(self);
    SET(start, node, node->index);
    start->container = options->container ? MESSAGE_COPY(options->container) : NULL;
    add_environment(self, start);
    choose_gpus(self, task, start);
    Wafer__TaskFrame size = WAFER__TASK_FRAME__INIT;
    if (options->has_terminal && task->rank == 0) {
        SET(start, terminal, true);
        terminal_read_size(&size);
    }
    WIRE_SEND(&task->wire, .start = start, .has_rows = size.has_rows, .rows = size.rows,
              .has_columns = size.has_columns, .columns = size.columns);
    if (task->input < 0)
        send_input(task, NULL, 0);
    protobuf_c_message_free_unpacked(&start->base, NULL);
    self->alive++;
}

static void start_tasks(struct srun *self)
{
    const struct step *step = &self->step;

    self->tasks = memory_new(step->task_count * sizeof(*self->tasks));
    for (uint32_t node = 0, next = 0; node < step->node_count; node++)
        for (uint32_t local = 0; local < step->nodes[node]->tasks; local++) {
            uint32_t rank = self->options.is_cyclic ? local * step->node_count + node : next++;
            self->tasks[rank] = (struct remote_task){ .rank = rank, .node = node, .local = local };
        }
    describe_step(self);
    if (self->options.container)
        srun_pyxis_describe(self->options.container, step);
    for (uint32_t node = 0; self->options.is_verbose && node < step->node_count; node++)
        warnx("launching StepId=%s.%u on host %s, %u tasks", variable_text("SLURM_JOB_ID"),
              step->id, step->nodes[node]->name, step->nodes[node]->tasks);
    for (uint32_t i = 0; i < step->task_count; i++)
        start_task(self, &self->tasks[i]);
}

/* ---- running ---- */

static void signal_tasks(struct srun *self, int signal)
{
    for (uint32_t i = 0; signal && i < self->step.task_count; i++)
        WIRE_SEND(&self->tasks[i].wire, .has_signal = true, .signal = (uint32_t)signal);
}

/* Whole lines, so that those of different tasks do not mix. A progress bar's redraw is a line. */
static void print_lines(const struct srun *self, struct remote_task *task, int stream, bool is_last)
{
    owned(buffer_done) struct buffer out = BUFFER_EMPTY;
    struct buffer *lines = &task->lines[stream];
    bool labels = self->options.labels;
    bool takes_all = is_last || (self->options.is_unbuffered && !labels) || lines->length > 1 << 20;

    while (lines->length > 0) {
        const uint8_t *text = buffer_data(lines), *end = memchr(text, '\n', lines->length);
        end = end ? end : memrchr(text, '\r', lines->length);
        if (!end && !takes_all)
            break;
        size_t length = end ? (size_t)(end - text) + 1 : lines->length;
        if (labels)
            buffer_format(&out, "%*u: ", snprintf(NULL, 0, "%u", self->step.task_count - 1),
                          task->rank);
        buffer_append(&out, text, length);
        buffer_append(&out, "\n", labels && !end);
        buffer_take(lines, length);
    }
    if (files_write_all(task->files[stream], buffer_data(&out), out.length) == -EPIPE)
        exit(128 + SIGPIPE);
}

/* `frame` is NULL if the connection was lost. */
static void on_task_ended(struct srun *self, struct remote_task *task,
                          const Wafer__TaskFrame *frame)
{
    const char *node = self->step.nodes[task->node]->name;
    int status = frame ? frame->status : SIGKILL;
    int code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);

    print_lines(self, task, 0, true);
    print_lines(self, task, 1, true);
    close(fd_take(&task->wire.fd));
    self->alive--;
    if (task->rank == 0)
        terminal_restore();
    if (WIFSIGNALED(status))
        warnx("error: %s: task %u: %s", node, task->rank,
              frame ? strsignal(WTERMSIG(status)) : "the connection was lost");
    else if (code)
        warnx("error: %s: task %u: Exited with exit code %d", node, task->rank, code);
    self->exit = code > self->exit ? code : self->exit;
    if (self->kill_us == INT64_MAX && (!frame || (code && self->options.kills_on_bad_exit)))
        self->terminate_us = 0;
    else if (self->kill_us == INT64_MAX && self->options.wait_s)
        self->kill_us = boottime_us() + self->options.wait_s * SECOND_US;
}

static void on_frame(struct srun *self, struct remote_task *task)
{
    owned(task_frame_free) Wafer__TaskFrame *frame = wire_receive(&task->wire);

    if (!frame || frame->has_status) {
        on_task_ended(self, task, frame);
    } else if (frame->ack) {
        task->unacknowledged--;
    } else if (frame->data.len) {
        buffer_append(&task->lines[frame->is_stderr], frame->data.data, frame->data.len);
        print_lines(self, task, frame->is_stderr, false);
        WIRE_SEND(&task->wire, .has_ack = true, .ack = true);
    }
}

/* Standard input goes to all tasks that share it. */
static void forward_input(struct srun *self, int fd)
{
    uint8_t bytes[TASK_DATA_BYTES];
    ssize_t count = read(fd, bytes, sizeof(bytes));

    for (uint32_t i = 0; i < self->step.task_count; i++)
        if (self->tasks[i].input == fd)
            send_input(&self->tasks[i], bytes, count);
}

static void forward_terminal_size(struct srun *self)
{
    Wafer__TaskFrame size = WAFER__TASK_FRAME__INIT;

    if (self->options.has_terminal && terminal_read_size(&size))
        WIRE_SEND(&self->tasks[0].wire, .has_rows = true, .rows = size.rows, .has_columns = true,
                  .columns = size.columns);
}

static void turn(struct srun *self, int signals)
{
    uint32_t count = self->step.task_count;
    owned(free) struct pollfd *fds = memory_new((count + 2) * sizeof(*fds));
    bool has_reader = false, may_read = true;

    for (uint32_t i = 0; i < count; i++) {
        struct remote_task *task = &self->tasks[i];
        fds[i] = (struct pollfd){ .fd = task->wire.fd, .events = POLLIN };
        while (task->wire.fd >= 0 && task->input > STDIN_FILENO &&
               task->unacknowledged < TASK_WINDOW)
            forward_input(self, task->input);
        if (task->wire.fd >= 0 && task->input == STDIN_FILENO) {
            has_reader = true;
            may_read &= task->unacknowledged < TASK_WINDOW;
        }
    }
    fds[count] =
        (struct pollfd){ .fd = has_reader && may_read ? STDIN_FILENO : -1, .events = POLLIN };
    fds[count + 1] = (struct pollfd){ .fd = signals, .events = POLLIN };
    poll(fds, count + 2, 1000);
    for (uint32_t i = 0; i < count; i++)
        if (fds[i].revents)
            on_frame(self, &self->tasks[i]);
    if (fds[count].revents)
        forward_input(self, STDIN_FILENO);
    forward_terminal_size(self);
    bool is_direct = false;
    int signal = signals_read(signals, &is_direct);
    signal_tasks(self, is_direct ? 0 : signal);
    if (boottime_us() >= self->terminate_us) {
        signal_tasks(self, SIGTERM);
        self->terminate_us = INT64_MAX;
        self->kill_us = boottime_us() + BATCH_KILL_WAIT_US;
    } else if (boottime_us() >= self->kill_us) {
        signal_tasks(self, SIGKILL);
    }
}

/* The tasks get the script's umask and limits, as in Slurm. srun needs a socket for each task. */
static void pass_shell_state(void)
{
    static struct strings state;

    shell_state_read(&state);
    for (size_t i = 0; i < state.count; i++)
        putenv(state.items[i]);
    shell_state_set_limits("nofile=unlimited", false);
}

int srun_main(int argc, char **argv)
{
    static struct srun self = { .terminate_us = INT64_MAX, .kill_us = INT64_MAX };

    enter_report_refusal(true);
    srun_parse(argc, argv, &self.options);
    self.options.container = srun_pyxis_complete(self.options.container);
    pass_shell_state();
    if (self.options.has_terminal && !isatty(STDIN_FILENO)) {
        warnx("warning: --pty has no effect, because standard input is not a terminal");
        self.options.has_terminal = false;
    }
    self.options.is_unbuffered |= self.options.has_terminal;
    if (self.options.directory && chdir(self.options.directory) < 0)
        err(EXIT_FAILURE, "error: cannot enter %s", self.options.directory);
    self.allocation = allocation_read_file("allocation", &wafer__allocation__descriptor);
    srun_place(&self.options, self.allocation, &self.step);
    srun_warn_of_mpi(&self.options, self.step.task_count);
    int signals = signals_open();
    start_tasks(&self);
    /* Even a direct signal has missed the tasks, if it came before they existed. */
    for (int signal; (signal = signals_read(signals, NULL));)
        signal_tasks(&self, signal);
    enter_report_refusal(false);
    if (self.options.has_terminal)
        terminal_make_raw();
    if (self.options.limit_us)
        self.terminate_us = boottime_us() + self.options.limit_us;
    while (self.alive > 0)
        turn(&self, signals);
    return self.exit;
}
