/* Starting a supervisor. */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/strings.h"
#include "engine/report/effects.h"
#include "gpu/vendor.h"
#include "host/programs/state.h"
#include "host/setup/platforms.h"
#include "io/clock.h"
#include "io/process.h"
#include "io/system.h"
#include "log/log.h"
#include "model/message.h"
#include "model/program_resources.h"
#include "model/trainer/adapt.h"
#include "net/channel.h"
#include "spool/processes.h"
#include "spool/settings.h"
#include "spool/spool.h"

#define LOCK_WAIT_US  (5 * SECOND_US)
#define LOCK_PAUSE_US 20000

int programs_make_directory(int parent, const char *name, mode_t mode)
{
    if (mkdirat(parent, name, mode) == 0) {
        if (fchmodat(parent, name, mode, 0) < 0) /* whatever the umask */
            return -1;
    } else if (errno != EEXIST) {
        return -1;
    }
    return openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/* A killed agent keeps the lock until its threads have ended and a child that it was starting has
 * reached exec(). Its successor therefore waits briefly. */
static bool lock_spool(int directory, const char *path)
{
    const int64_t deadline_us = monotonic_us() + LOCK_WAIT_US;

    for (bool is_first = true; flock(directory, LOCK_EX | LOCK_NB) < 0; is_first = false) {
        if (errno != EWOULDBLOCK || monotonic_us() > deadline_us)
            return false;
        if (is_first)
            log_notice("waiting for another agent to release the spool %s", path);
        usleep(LOCK_PAUSE_US);
    }
    return true;
}

int launch_open_spool(struct programs *programs, struct diag *diag)
{
    const char *path = programs->config->spool;
    owned(fd_close) int spool = programs_make_directory(AT_FDCWD, path, SPOOL_MODE);
    owned(fd_close) int work = spool < 0 ? -1 : programs_make_directory(spool, "work", 0711);

    if (work < 0 || (programs->directory = programs_make_directory(spool, "attempts", 0700)) < 0 ||
        (programs->kept = programs_make_directory(spool, "kept", 0700)) < 0 ||
        (programs->code.directory = programs_make_directory(spool, "code", 0700)) < 0 ||
        (programs->lease = openat(spool, "lease", O_RDWR | O_CREAT | O_CLOEXEC, 0600)) < 0)
        return diag_fail(diag, -errno, "cannot use the spool %s: %s", path, strerror(errno));
    if (!lock_spool(programs->directory, path))
        return diag_fail(diag, -EBUSY, "another agent is using the spool %s", path);
    return 0;
}

static const struct host_system *find_system(const struct programs_config *config, const char *name)
{
    size_t i = 0;

    while (i + 1 < config->system_count && strcmp(config->systems[i].name, name) != 0)
        i++;
    return &config->systems[i];
}

static void add_variable(Wafer__RunLaunch__System *system, const char *name, char *value)
{
    Wafer__KeyValue *variable = MESSAGE_NEW(Wafer__KeyValue, key_value);

    variable->key = text_copy(name);
    variable->value = value;
    MESSAGE_APPEND(system, env, variable);
}

static bool has_variable(const Wafer__RunLaunch__System *system, const char *name)
{
    for (size_t i = 0; i < system->n_env; i++)
        if (strcmp(system->env[i]->key, name) == 0)
            return true;
    return false;
}

/* What the `setup` command of a Slurm pool has left. See controller/slurm/script.c. */
static void add_setup_entries(Wafer__RunLaunch__System *system)
{
    for (unsigned number = 1;; number++) {
        owned(free) char *carrier = text_format(SETUP_ENTRY_PREFIX "%u", number);
        owned(free) char *name = text_copy(getenv(carrier));
        char *value = name;
        strsep(&value, "=");
        if (!value)
            return;
        if (!has_variable(system, name))
            add_variable(system, name, text_copy(value));
    }
}

/* A variable of the system itself replaces that of its pool. */
static Wafer__RunLaunch__System *describe_system(const struct programs_config *config,
                                                 const char *pool, const char *name)
{
    Wafer__RunLaunch__System *system = MESSAGE_NEW(Wafer__RunLaunch__System, run_launch__system);
    const char *const targets[] = { name, pool };

    /* A drain would outlast a temporary agent. Slurm checks its own nodes. */
    SET(system, gpu_server, find_system(config, name)->is_gpu_server && !config->is_temporary);
    const Wafer__Gpu *gpu = find_system(config, name)->gpu;
    if (gpu) {
        system->gpu = MESSAGE_COPY(gpu);
        add_variable(system, gpu_vendor.variable, text_format("%u", gpu->index));
        add_variable(system, gpu_vendor.order_variable, text_copy(gpu_vendor.order_value));
    }
    if (find_system(config, name)->is_cpu)
        add_variable(system, gpu_vendor.variable, text_copy(""));
    for (size_t t = 0; t < ELEMENTS(targets); t++)
        for (size_t i = config->variable_count; i-- > 0;) {
            const struct system_variable *each = &config->variables[i];
            if (strcmp(each->target, targets[t]) == 0 && !has_variable(system, each->variable.key))
                MESSAGE_APPEND(system, env, MESSAGE_COPY(&each->variable));
        }
    if (config->is_temporary)
        add_setup_entries(system);
    return system;
}

/* In a Slurm pool, the program gets the environment of the agent's step, which has the variables of
 * Slurm's plugins and TaskProlog. SLURM_NTASKS and the like would describe the agents, unless
 * the only agent runs in the batch step for a script that uses the real Slurm. */
static void inherit_step_environment(Wafer__RunLaunch *launch)
{
    static const char own[] =
        "@(W_*|WAFER_*|SSH_*|WATCHDOG_*|LISTEN_*|@(NOTIFY_SOCKET|"
        "JOURNAL_STREAM|INVOCATION_ID|CREDENTIALS_DIRECTORY|PWD|OLDPWD|SHLVL|_)=*)";
    const char *of_agent =
        launch->native_dir
            ? "SLURM_@(JOB_NAME|SUBMIT_DIR)=*"
            : "@(SLURM!(_TMPDIR=*|_JOB_QOS=*)|SRUN_*|SBATCH_*|PMI_*|PMIX_*|ENVIRONMENT=*)";

    for (char **variable = environ; getenv("WAFER_PASS_ENV") && *variable; variable++)
        if (strchr(*variable, '=') && fnmatch(own, *variable, FNM_EXTMATCH) != 0 &&
            fnmatch(of_agent, *variable, FNM_EXTMATCH) != 0)
            MESSAGE_APPEND(launch, inherited, text_copy(*variable));
}

static void describe_resources(const struct programs_config *config, const Wafer__Program *program,
                               Wafer__RunLaunch *launch)
{
    const Wafer__StartJob *start = launch->start;
    uint32_t others = 0; /* a pool of CPUs does not shrink the shares of the other systems */

    for (size_t i = 0; i < config->system_count; i++)
        others += !config->systems[i].is_cpu;
    SET(launch, host_systems, others > launch->n_systems ? others : (uint32_t)launch->n_systems);
    SET(launch, in_cpu_pool, find_system(config, start->systems[0])->is_cpu);
    SET(launch, memory_bytes, program_memory_bytes(program, (uint32_t)launch->n_systems));
    SET(launch, cpus, program_cpus(program, (uint32_t)launch->n_systems));
    if (start->has_memory_bytes && start->memory_bytes < launch->memory_bytes)
        launch->memory_bytes = start->memory_bytes;
    if (start->has_cpus && start->cpus < launch->cpus)
        launch->cpus = start->cpus;
    if (find_system(config, launch->start->systems[0])->is_gpu_server)
        SET(launch, host_gpus, (uint32_t)config->facts->n_gpus);
    for (size_t i = 0; i < config->system_count; i++)
        if (config->systems[i].gpu && config->systems[i].gpu->has_node)
            SET(launch, assigns_gpus, true);
}

/* A framework's patterns are certain. They extend those of an exact format, and replace others. */
static void add_framework_patterns(const Wafer__Framework *rules, Wafer__RunLaunch *launch)
{
    if (!rules || !rules->n_progress)
        return;
    if (!launch->format) {
        launch->format = message_create(&wafer__checkpoint_format__descriptor);
        launch->format->apiversion = text_copy(rules->apiversion);
        launch->format->kind = text_copy("CheckpointFormat");
        launch->format->name = text_copy(rules->name);
    }
    Wafer__CheckpointFormat *format = launch->format;
    while (!format->exact_progress && format->n_progress > 0)
        wafer__progress_pattern__free_unpacked(format->progress[--format->n_progress], NULL);
    for (size_t i = 0; i < rules->n_progress; i++)
        MESSAGE_APPEND(format, progress, MESSAGE_COPY(rules->progress[i]));
    SET(format, exact_progress, true);
}

static int read_spec(const struct programs_config *config, Wafer__RunLaunch *launch,
                     struct diag *diag)
{
    Wafer__JobSpec *spec =
        wafer__job_spec__unpack(NULL, launch->start->spec.len, launch->start->spec.data);
    owned(buffer_done) struct buffer errors = BUFFER_EMPTY;
    int r = 0;

    program_adapt(spec, launch->pool);
    describe_resources(config, spec->program, launch);
    inherit_step_environment(launch);
    launch->has_ranks_per_system = true;
    launch->ranks_per_system =
        spec->program->ranks_per_system ? spec->program->ranks_per_system : 1;
    if (spec->checkpoint && spec->checkpoint->has_format) {
        const ProtobufCEnumValue *format = protobuf_c_enum_descriptor_get_value(
            &wafer__checkpoint_spec__format__descriptor, (int)spec->checkpoint->format);
        r = checkpoint_format_read(config->platforms, format ? format->name : "unknown",
                                   &launch->format, &errors);
    }
    const Wafer__Framework *rules = spec->program->framework_rules;
    bool has_own_format =
        rules && rules->has_format && spec->checkpoint && spec->checkpoint->format != rules->format;
    if (!has_own_format)
        add_framework_patterns(rules, launch);
    wafer__job_spec__free_unpacked(spec, NULL);
    owned(free) char *text = buffer_text(&errors);
    return r < 0 ? diag_fail(diag, r, "%.*s", (int)strcspn(text, "\n"), text) : 0;
}

int launch_describe(struct hosted *attempt, struct diag *diag)
{
    const struct programs_config *config = attempt->programs->config;
    Wafer__RunLaunch *launch = attempt->launch;
    uint64_t random[2];

    if (getrandom(random, sizeof(random), 0) != sizeof(random))
        return diag_fail(diag, -EIO, "cannot get random bytes: %s", strerror(errno));
    launch->token = text_format("@wafer-%016" PRIx64 "%016" PRIx64, random[0], random[1]);
    /* A supervisor of the previous release needs these two. */
    launch->has_pieces = launch->pieces = true;
    launch->has_serves_initial = launch->serves_initial = true;
    launch->has_in_slurm = launch->in_slurm = attempt->programs->config->is_temporary;
    const char *run_dir = config->is_temporary ? getenv("W_RUN") : NULL; /* see slurm/script.c */
    launch->run_dir = run_dir && *run_dir ? text_copy(run_dir) : NULL;
    launch->native_dir = config->is_temporary ? text_copy(getenv("W_NATIVE")) : NULL;
    launch->continued_by = text_copy(attempt->programs->continued_by);
    if (config->is_temporary)
        limit_plan(attempt->programs, launch);
    launch->has_lacks_run_dir = launch->lacks_run_dir = run_dir && !*run_dir;
    SET(launch, excludes_owner, launch->start->confinement && config->facts->excludes_owner);
    launch->gpu_sample =
        attempt->programs->sample ? text_copy(attempt->programs->sample->gpu_sample) : NULL;
    launch->first_port = config->first_port;
    launch->last_port = config->last_port;
    launch->n_systems = launch->start->n_systems;
    launch->systems = memory_new(launch->n_systems * sizeof(Wafer__RunLaunch__System *));
    for (size_t i = 0; i < launch->n_systems; i++)
        launch->systems[i] = describe_system(config, launch->pool, launch->start->systems[i]);
    gpu_use_on_launch(attempt);
    checkpoint_formats_read(config->platforms, &attempt->programs->formats, launch);
    return read_spec(config, launch, diag);
}

static char *executable_path(void)
{
    return installed_path("wafer-run", NULL, HELPERDIR "/wafer-run");
}

/* Returns a channel to the new process, or a negative errno. */
static int spawn(const struct programs_config *config, bool is_launcher)
{
    owned(free) char *executable = executable_path();
    owned(fd_close) int spool = programs_make_directory(AT_FDCWD, config->spool, SPOOL_MODE);
    owned(free) char *absolute = spool < 0 ? NULL : realpath(config->spool, NULL);
    owned(free) char *work = absolute ? text_format("%s/work", absolute) : NULL;
    owned(strings_done) struct strings settings = { NEW(char *), 0 };
    char *arguments[] = { (char *)"wafer-run", work, NULL };
    int pair[2];

    if (!work || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0)
        return -errno;
    owned(fd_close) int ours = pair[0], theirs = pair[1];
    for (char **variable = environ; *variable; variable++)
        if (strncmp(*variable, SETTINGS_PREFIX, strlen(SETTINGS_PREFIX)) == 0 ||
            /* For owner_find(), and for the libraries of the GPU driver. */
            fnmatch("@(HOME|USER|LD_LIBRARY_PATH)=*", *variable, FNM_EXTMATCH) == 0)
            strings_add(&settings, text_copy(*variable));
    if (is_launcher)
        strings_add(&settings, text_copy(LAUNCHER_VARIABLE "=1"));
    signal(SIGCHLD, SIG_IGN); /* the spool says how a supervisor ended */
    pid_t pid = process_start(&(struct process_options){
        .arguments = arguments,
        .path = executable,
        .environment = settings.items,
        .input = theirs,
        .group = PROCESS_OWN_SESSION,
    });
    return pid < 0 ? pid : fd_take(&ours);
}

/* ---- the launcher ---- */

void launcher_stop(struct launcher *launcher)
{
    fd_closep(&launcher->channel);
    free(launcher->path);
    *launcher = (struct launcher){ .channel = -1 };
}

/* The small buffer keeps the descriptors in transit below the kernel's limit for a user. */
static void launcher_start(struct launcher *launcher, const struct programs_config *config)
{
    const struct timeval patience = { .tv_sec = 1 };
    const int buffer_bytes = 8 << 10;

    launcher_stop(launcher);
    launcher->path = executable_path();
    stat(launcher->path, &launcher->executable);
    launcher->channel = spawn(config, true);
    setsockopt(launcher->channel, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
    setsockopt(launcher->channel, SOL_SOCKET, SO_SNDBUF, &buffer_bytes, sizeof(buffer_bytes));
}

static bool launcher_is_current(const struct launcher *launcher)
{
    struct stat now;

    return launcher->channel >= 0 && stat(launcher->path, &now) == 0 &&
           now.st_ino == launcher->executable.st_ino &&
           timespec_ns(now.st_ctim) == timespec_ns(launcher->executable.st_ctim);
}

/* False: the caller starts wafer-run itself, because the launcher is not ready. */
static bool launcher_take(struct programs *programs, const Wafer__RunOrder *order,
                          const int fds[SPOOL_FILES])
{
    struct launcher *launcher = &programs->launcher;
    char byte;

    if (programs->config->run_socket || !programs->is_in_burst)
        return false;
    if (!launcher_is_current(launcher))
        launcher_start(launcher, programs->config);
    if (!launcher->is_ready)
        launcher->is_ready = recv(launcher->channel, &byte, 1, MSG_DONTWAIT) > 0;
    if (launcher->is_ready && channel_send(launcher->channel, &order->base, fds, SPOOL_FILES) < 0)
        launcher_stop(launcher);
    return launcher->is_ready;
}

/* ---- starting wafer-run ---- */

/* Start wafer-run with these files. Returns the channel, or a negative errno. */
static int hand_over(const struct programs_config *config, bool is_monitor,
                     const Wafer__RunOrder *order, const int fds[SPOOL_FILES])
{
    owned(free) char *socket_path =
        config->run_socket ? text_format("%s%s", config->run_socket, is_monitor ? ".monitor" : "")
                           : NULL;
    owned(fd_close) int channel =
        socket_path ? channel_connect(socket_path, SOCK_NONBLOCK) : spawn(config, false);
    int r = channel < 0 ? channel : channel_send(channel, &order->base, fds, SPOOL_FILES);

    return r < 0 ? r : fd_take(&channel);
}

/* Start wafer-run for something other than an attempt. The files are in memory, because the disk
 * may be full. */
static int launch_errand(const struct programs_config *config, Wafer__RunLaunch launch,
                         Wafer__StartJob start, int *ret_result)
{
    owned(fd_close) int order = memfd_create("launch", MFD_CLOEXEC);
    owned(fd_close) int result = memfd_create("state", MFD_CLOEXEC);
    Wafer__Fence fence = WAFER__FENCE__INIT;
    int fds[SPOOL_FILES];

    for (int i = 0; i < SPOOL_FILES; i++)
        fds[i] = i == SPOOL_STATE ? result : order;
    start.fence = &fence;
    start.has_uid = true;
    launch.start = &start;
    launch.token = launch.pool = (char *)"";
    int r = spool_append(order, &launch.base);
    if (r == 0)
        r = hand_over(config, launch.monitor, &(Wafer__RunOrder)WAFER__RUN_ORDER__INIT, fds);
    *ret_result = r < 0 ? -1 : fd_take(&result);
    return r;
}

int launch_discard(struct programs *programs, uint64_t job, uid_t uid, int *ret_result)
{
    Wafer__RunLaunch launch = WAFER__RUN_LAUNCH__INIT;
    Wafer__StartJob start = WAFER__START_JOB__INIT;

    start.job = job;
    start.uid = uid;
    SET(&launch, discard, true);
    return launch_errand(programs->config, launch, start, ret_result);
}

int launch_code_discard(struct programs *programs, uid_t uid, uint64_t *versions, size_t count,
                        int *ret_result)
{
    Wafer__RunLaunch launch = WAFER__RUN_LAUNCH__INIT;
    Wafer__StartJob start = WAFER__START_JOB__INIT;

    start.uid = uid;
    SET(&launch, discard, true);
    launch.discarded_code = versions;
    launch.n_discarded_code = count;
    return launch_errand(programs->config, launch, start, ret_result);
}

int launch_code_check(struct programs *programs, uint64_t job, uid_t uid, int *ret_result)
{
    Wafer__RunLaunch launch = WAFER__RUN_LAUNCH__INIT;
    Wafer__StartJob start = WAFER__START_JOB__INIT;

    start.job = job;
    start.uid = uid;
    SET(&launch, checks_code, true);
    return launch_errand(programs->config, launch, start, ret_result);
}

int launch_monitor(const struct programs_config *config, bool with_systems)
{
    Wafer__RunLaunch *launch = MESSAGE_NEW(Wafer__RunLaunch, run_launch);
    owned(fd_close) int result = -1;

    launch->start = MESSAGE_NEW(Wafer__StartJob, start_job);
    SET(launch, monitor, true);
    for (size_t i = 0; with_systems && i < config->system_count; i++) {
        const struct host_system *system = &config->systems[i];
        MESSAGE_APPEND(launch->start, systems, text_copy(system->name));
        MESSAGE_APPEND(launch, systems, describe_system(config, system->pool, system->name));
    }
    int channel = launch_errand(config, *launch, *launch->start, &result);
    wafer__run_launch__free_unpacked(launch, NULL);
    return channel;
}

int launch_supervisor(struct hosted *attempt, struct diag *diag)
{
    struct programs *programs = attempt->programs;
    const char *socket_path = programs->config->run_socket;
    owned(fd_close) int launch = -1, state = -1, listener = -1;
    Wafer__StartJob *start = attempt->launch->start;
    Wafer__RunOrder order = WAFER__RUN_ORDER__INIT;

    if (programs->config->is_temporary) { /* the launch record outlasts the attempt there */
        order.owner_files = start->owner_files;
        order.n_owner_files = start->n_owner_files;
    }
    start->n_owner_files -= order.n_owner_files;
    int r = hosted_create_directory(attempt, &launch, &state, &listener);
    start->n_owner_files += order.n_owner_files;
    if (r < 0)
        return diag_fail(diag, r, "cannot write to the spool %s: %s", programs->config->spool,
                         strerror(-r));
    const int fds[SPOOL_FILES] = { [SPOOL_LAUNCH] = launch,
                                   [SPOOL_LOG] = attempt->log,
                                   [SPOOL_STATE] = state,
                                   [SPOOL_SOCKET] = listener,
                                   [SPOOL_LEASE] = programs->lease };
    if (launcher_take(programs, &order, fds))
        return 0;
    owned(fd_close) int channel = hand_over(programs->config, false, &order, fds);
    r = channel;
    if (r < 0)
        return diag_fail(diag, r, "cannot start a supervisor through %s: %s",
                         socket_path ? socket_path : "wafer-run", strerror(-r));
    return 0;
}
