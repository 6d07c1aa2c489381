#include "main/dev.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/decimal.h"
#include "base/memory.h"
#include "config.h"
#include "io/process.h"
#include "io/system.h"
#include "log/log.h"
#include "model/personal.h"
#include "net/address.h"
#include "runtime/daemon.h"
#include "services/pools/agents.h"

/* Before wafersim is started again, and twice as long each time that it did not register. */
#define RESTART_US     UINT64_C(500000)
#define RESTART_MAX_US UINT64_C(8000000)
#define ADOPT_US       UINT64_C(10000000) /* what is alive tries to connect at least every second */
#define END_MS         3000               /* for wafersim to end when asked to */
#define WATCH_US       UINT64_C(250000)   /* between checks of wafersim, without a pidfd */
#define END_STEP_MS    10
#define TIMER_SLACK_US 1000

extern char **environ;

struct dev {
    struct daemon *daemon;
    char *program, *pid_path, *log_path;
    char **arguments; /* NULL ends them */
    size_t argument_count;
    pid_t pid; /* 0: it does not run */
    uint64_t start_ticks;
    int pidfd; /* -1: the kernel has none, as that of RHEL 8 */
    uint64_t restart_us;
    sd_event_source *exit, *timer;
};

/* ---- places ---- */

int dev_prepare(const char *dir, struct diag *diag)
{
    owned(free) char *socket = text_format("%s/waferd.sock", dir);
    struct sockaddr_un address;
    struct stat st;
    int r = address_unix(socket, &address, diag); /* before anything is made */

    if (r < 0)
        return r;
    if (mkdir(dir, 0700) < 0 && errno != EEXIST)
        return diag_fail(diag, -errno, "%s cannot be created: %s", dir, strerror(errno));
    if (stat(dir, &st) < 0)
        return diag_fail(diag, -errno, "%s: %s", dir, strerror(errno));
    if (!S_ISDIR(st.st_mode))
        return diag_fail(diag, -ENOTDIR, "%s is not a directory", dir);
    if (st.st_uid != geteuid() || st.st_mode & (S_IWGRP | S_IWOTH))
        return diag_fail(
            diag, -EACCES,
            "%s must be owned by uid %u and not writable by others: choose a new directory", dir,
            (unsigned)geteuid());
    return 0;
}

int dev_find_platforms(char **ret, struct diag *diag)
{
    owned(free) char *own = executable_directory();
    char *places[] = {
        text_format("%s/policies/platforms", own), /* in a build tree */
        text_format("%s/../share/waferd/platforms", own),
        text_copy(PKGDATADIR "/platforms"),
    };
    char *found = NULL;

    for (size_t i = 0; i < ELEMENTS(places) && !found; i++)
        if (access(places[i], R_OK | X_OK) == 0)
            found = TAKE(places[i]);
    if (!found)
        diag_fail(diag, -ENOENT, "no platform files found in %s, %s or %s", places[0], places[1],
                  places[2]);
    for (size_t i = 0; i < ELEMENTS(places); i++)
        free(places[i]);
    *ret = found;
    return found ? 0 : -ENOENT;
}

static int find_program(char **ret, struct diag *diag)
{
    owned(free) char *own = executable_directory();
    owned(free) char *beside = text_format("%s/wafersim", own);

    if (access(beside, X_OK) == 0)
        *ret = TAKE(beside);
    else if (access(SBINDIR "/wafersim", X_OK) == 0)
        *ret = text_copy(SBINDIR "/wafersim");
    else
        return diag_fail(diag, -ENOENT, "wafersim was not found at %s or %s", beside,
                         SBINDIR "/wafersim");
    return 0;
}

/* ---- which process it is ---- */

struct process_facts {
    uint64_t start_ticks; /* since boot; with the pid, it identifies a process. 0: unknown */
    bool is_zombie;
};

static struct process_facts read_process(pid_t pid)
{
    owned(free) char *text = text_of_file("/proc/%d/stat", (int)pid);
    const char *rest = strrchr(text, ')'); /* a program's name may hold anything */
    uint64_t start = 0;
    int threads = 0;
    char state = 0;

    if (rest)
        sscanf(rest,
               ") %c %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s "
               "%d %*s %" SCNu64,
               &state, &threads, &start);
    return (struct process_facts){ start, state == 'Z' && threads <= 1 };
}

static bool has_ended(const struct dev *dev)
{
    const struct process_facts facts = read_process(dev->pid);

    if (!facts.start_ticks) /* or we have no descriptor left to read it with */
        return kill(dev->pid, 0) < 0;
    return facts.is_zombie || (dev->start_ticks && facts.start_ticks != dev->start_ticks);
}

static void send_signal(const struct dev *dev, int signal)
{
    if (dev->pidfd >= 0)
        syscall(SYS_pidfd_send_signal, dev->pidfd, signal, NULL, 0);
    else if (!has_ended(dev)) /* its pid may belong to another process by now */
        kill(dev->pid, signal);
}

/* "PID START DEVICE INODE VERSION". The device and inode are of the file itself, so that a controller
 * on a copy of the directory leaves the original's agent alone. An older file has no version. */
static pid_t recorded_process(const char *pid_path)
{
    /* Whatever has that name: opening it must not wait, as for the writer of a pipe. */
    owned(fd_close) int fd = open(pid_path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    owned(fclose) FILE *file = fd < 0 ? NULL : fdopen(fd, "r");
    int pid;
    uint64_t start, device, inode;
    struct stat st;

    if (file)
        fd_take(&fd);
    if (!file || fstat(fileno(file), &st) < 0 ||
        fscanf(file, "%d %" SCNu64 " %" SCNu64 " %" SCNu64, &pid, &start, &device, &inode) != 4 ||
        pid <= 0 || start == 0 || device != st.st_dev || inode != st.st_ino)
        return 0;
    return read_process(pid).start_ticks == start ? pid : 0;
}

static void record_process(const struct dev *dev)
{
    int fd = open(dev->pid_path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK,
                  0600);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "w");
    struct stat st;

    if (!file || fstat(fd, &st) < 0 ||
        fprintf(file, "%d %" PRIu64 " %" PRIu64 " %" PRIu64 " " PACKAGE_VERSION "\n", (int)dev->pid,
                dev->start_ticks, (uint64_t)st.st_dev, (uint64_t)st.st_ino) < 0)
        log_warning("%s cannot be written: %s; a restart will not find wafersim", dev->pid_path,
                    strerror(errno));
    if (file)
        fclose(file);
}

static char *pid_path_of(const char *dir)
{
    return text_format("%s/wafersim.pid", dir);
}

bool dev_systems_are_alive(const char *dir)
{
    owned(free) char *path = pid_path_of(dir);

    return recorded_process(path) > 0;
}

/* ---- start and end ---- */

static void set_timer(struct dev *dev, uint64_t after_us)
{
    sd_event_source_set_time_relative(dev->timer, after_us);
    sd_event_source_set_enabled(dev->timer, SD_EVENT_ONESHOT);
}

static void forget_process(struct dev *dev)
{
    dev->exit = sd_event_source_disable_unref(dev->exit);
    fd_closep(&dev->pidfd);
    dev->pid = 0;
    unlink(dev->pid_path);
}

static void report_end(pid_t pid)
{
    int status;

    /* One that an earlier run started is not our child: how it ended is not told. */
    if (waitpid(pid, &status, WNOHANG) != pid)
        log_warning("wafersim (process %d) has exited", (int)pid);
    else if (WIFSIGNALED(status))
        log_warning("wafersim (process %d) was killed by signal %d", (int)pid, WTERMSIG(status));
    else
        log_warning("wafersim (process %d) has exited with status %d", (int)pid,
                    WEXITSTATUS(status));
}

static void on_end(struct dev *dev)
{
    report_end(dev->pid);
    forget_process(dev);
    if (agents_registered(dev->daemon->agents) == 0)
        daemon_agents_gone(dev->daemon);
    set_timer(dev, dev->restart_us);
    dev->restart_us *= 2; /* until it registers */
    if (dev->restart_us > RESTART_MAX_US)
        dev->restart_us = RESTART_MAX_US;
}

static int on_pidfd(sd_event_source *source, int fd, uint32_t events, void *userdata)
{
    on_end(userdata);
    return 0;
}

static int on_watch_timer(sd_event_source *source, uint64_t usec, void *userdata)
{
    if (has_ended(userdata)) {
        on_end(userdata);
        return 0;
    }
    sd_event_source_set_time_relative(source, WATCH_US);
    return sd_event_source_set_enabled(source, SD_EVENT_ONESHOT);
}

/* The process may be that of an earlier controller, so SIGCHLD would not report its end. */
static int watch_process(struct dev *dev, pid_t pid)
{
    sd_event *event = dev->daemon->event;

    dev->pid = pid;
    dev->pidfd = (int)syscall(SYS_pidfd_open, pid, 0); /* glibc has wrappers only from 2.36 */
    dev->start_ticks = read_process(pid).start_ticks;
    if (dev->pidfd >= 0)
        return sd_event_add_io(event, &dev->exit, dev->pidfd, EPOLLIN, on_pidfd, dev);
    return sd_event_add_time_relative(event, &dev->exit, CLOCK_MONOTONIC, WATCH_US, TIMER_SLACK_US,
                                      on_watch_timer, dev);
}

/* Our environment, but for what the service manager meant for us alone. The caller frees it; its
 * texts are borrowed. */
static char **environment_of_child(void)
{
    static const char *const ours[] = { "NOTIFY_SOCKET=", "WATCHDOG_USEC=", "WATCHDOG_PID=" };
    size_t count = 0, kept = 0;

    while (environ[count])
        count++;
    char **copy = memory_resize(NULL, count + 1, sizeof(*copy));
    for (size_t i = 0; i < count; i++) {
        bool is_ours = false;
        for (size_t j = 0; j < ELEMENTS(ours); j++)
            is_ours |= strncmp(environ[i], ours[j], strlen(ours[j])) == 0;
        if (!is_ours)
            copy[kept++] = environ[i];
    }
    copy[kept] = NULL;
    return copy;
}

static pid_t spawn(const struct dev *dev)
{
    owned(free) char **environment = environment_of_child();
    /* The agent has its own log, because it may outlive the reader of our standard error. */
    owned(fd_close) int log =
        open(dev->log_path, O_WRONLY | O_CREAT | O_APPEND | O_NONBLOCK | O_CLOEXEC, 0600);

    if (log < 0)
        return -errno;
    return process_start(&(struct process_options){
        .arguments = dev->arguments,
        .path = dev->program,
        .environment = environment,
        .input = PROCESS_DEV_NULL,
        .output = log,
        .errors = log,
        .group = PROCESS_OWN_SESSION,
    });
}

static void start(struct dev *dev)
{
    pid_t pid = spawn(dev);
    int r = pid < 0 ? pid : watch_process(dev, pid);

    if (r < 0) {
        log_error("%s cannot be started: %s", dev->program, strerror(-r));
        set_timer(dev, RESTART_MAX_US);
        return;
    }
    record_process(dev);
    log_notice("wafersim is process %d; its messages go to %s", (int)pid, dev->log_path);
}

static int on_timer(sd_event_source *source, uint64_t usec, void *userdata)
{
    struct dev *dev = userdata;

    if (!dev->pid) {
        start(dev);
    } else if (agents_registered(dev->daemon->agents) == 0) {
        log_warning("wafersim (process %d) from an earlier run did not connect: terminating it",
                    (int)dev->pid);
        send_signal(dev, SIGKILL);
    }
    return 0;
}

void dev_registered(struct dev *dev)
{
    dev->restart_us = RESTART_US;
}

static void add_argument(struct dev *dev, char *text)
{
    dev->arguments =
        memory_resize(dev->arguments, dev->argument_count + 2, sizeof(*dev->arguments));
    dev->arguments[dev->argument_count++] = text;
    dev->arguments[dev->argument_count] = NULL;
}

static void add_option(struct dev *dev, const char *name, char *value)
{
    add_argument(dev, text_copy(name));
    add_argument(dev, value);
}

/* As the pages show them: s1, s2 ... are wafers. */
static char *pool_option(const struct options_pool *pool)
{
    const char *prefix = options_pool_prefix(pool->name);

    return text_format("%s=%s:%" PRIu32 "%s%s", pool->name, pool->platform, pool->count,
                       prefix ? ":" : "", prefix ?: "");
}

static void add_arguments(struct dev *dev, const struct options *options)
{
    const struct settings *settings = dev->daemon->settings;
    char factor[DECIMAL_TEXT_SIZE];

    add_argument(dev, text_copy("wafersim"));
    add_option(dev, "--socket", text_copy(settings->agent_socket));
    add_option(dev, "--vault", text_copy(settings->vault_dir));
    add_option(dev, "--platforms", text_copy(settings->platforms_dir));
    add_option(dev, "--spool", text_format("%s/spool", settings->state_dir));
    add_option(dev, "--linger", text_copy("30s"));
    if (settings->site) {
        add_option(dev, "--host", text_copy(LOCAL_HOST));
        for (size_t i = 0; i < settings->site->n_agent_options; i++)
            add_argument(dev, text_copy(settings->site->agent_options[i]));
        return;
    }
    add_option(dev, "--host", text_copy("dev"));
    add_option(dev, "--seed", text_format("%" PRIu64, options->seed));
    decimal_format(options->fault_micro, factor);
    add_option(dev, "--faults", text_copy(factor));
    for (size_t i = 0; i < options->pool_count; i++)
        add_option(dev, "--pool", pool_option(&options->pools[i]));
}

/* Whether the process has the options that we would give it. What precedes them does not count: in
 * the portable archive, that is the dynamic loader with options of its own. */
static bool is_as_wanted(const struct dev *dev, pid_t pid)
{
    owned(free) char *path = text_format("/proc/%d/cmdline", (int)pid);
    owned(fclose) FILE *file = fopen(path, "re");
    owned(free) char *argument = NULL;
    size_t count = 1, size = 0;

    while (file && getdelim(&argument, &size, '\0', file) > 0) {
        if (count < dev->argument_count && strcmp(argument, dev->arguments[count]) == 0)
            count++;
        else if (count > 1)
            return false;
    }
    return count == dev->argument_count;
}

/* An agent of another release may be too old to get a job. */
static bool is_of_this_release(const struct dev *dev)
{
    owned(free) char *text = text_of_file("%s", dev->pid_path);
    char version[32];

    return sscanf(text, "%*s %*s %*s %*s %31s", version) == 1 && strcmp(version, PACKAGE_VERSION) == 0;
}

/* Returns whether the process has ended within END_MS. */
static bool end_with(const struct dev *dev, int signal)
{
    struct pollfd ended = { .fd = dev->pidfd, .events = POLLIN }; /* poll() ignores -1 */

    send_signal(dev, signal);
    for (int waited_ms = 0; waited_ms < END_MS; waited_ms += END_STEP_MS)
        if (poll(&ended, 1, END_STEP_MS) > 0 || has_ended(dev))
            return true;
    return false;
}

static void end_process(struct dev *dev)
{
    if (!end_with(dev, SIGTERM))
        end_with(dev, SIGKILL);
    waitpid(dev->pid, NULL, WNOHANG);
    forget_process(dev);
}

static int begin(struct dev *dev, struct diag *diag)
{
    int r = sd_event_add_time_relative(dev->daemon->event, &dev->timer, CLOCK_MONOTONIC, ADOPT_US,
                                       TIMER_SLACK_US, on_timer, dev);
    if (r < 0)
        return diag_fail(diag, r, "cannot set a timer: %s", strerror(-r));
    pid_t pid = recorded_process(dev->pid_path);
    if (pid > 0 && watch_process(dev, pid) >= 0) {
        if (is_of_this_release(dev) && is_as_wanted(dev, pid)) {
            log_notice("wafersim from an earlier run is still running (process %d)", (int)pid);
            return 0;
        }
        log_notice("wafersim from an earlier run (process %d) has different options or another "
                   "version: terminating it",
                   (int)pid);
        end_process(dev);
    }
    forget_process(dev);
    sd_event_source_set_enabled(dev->timer, SD_EVENT_OFF);
    start(dev);
    return 0;
}

int dev_new(struct daemon *daemon, const struct options *options, struct dev **ret,
            struct diag *diag)
{
    struct dev *dev = NEW(struct dev);

    dev->daemon = daemon;
    dev->pidfd = -1;
    dev->restart_us = RESTART_US;
    dev->pid_path = pid_path_of(daemon->settings->state_dir);
    dev->log_path = text_format("%s/wafersim.log", daemon->settings->state_dir);
    add_arguments(dev, options);
    int r = find_program(&dev->program, diag);
    if (r >= 0)
        r = begin(dev, diag);
    if (r < 0) {
        dev_free(dev);
        return r;
    }
    *ret = dev;
    return 0;
}

struct dev *dev_free(struct dev *dev)
{
    if (!dev)
        return NULL;
    if (dev->pid)
        end_process(dev);
    sd_event_source_disable_unref(dev->timer);
    for (size_t i = 0; i < dev->argument_count; i++)
        free(dev->arguments[i]);
    free(dev->arguments);
    free(dev->program);
    free(dev->pid_path);
    free(dev->log_path);
    free(dev);
    return NULL;
}
