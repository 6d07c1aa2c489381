#include "exec/isolation/helpers.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/diag.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/strings.h"
#include "base/utf8.h"
#include "gpu/vendor.h"
#include "io/files.h"
#include "io/process.h"
#include "net/address.h"
#include "spool/gpus.h"
#include "spool/spool.h"

enum { TEXT_BYTES = 1 << 20, PAUSE_MAX_US = 50000 };

/* As sd_notify(3) describes it. Loading libsystemd would double the start-up cost of a job. */
static void notify(const char *message)
{
    const char *path = getenv("NOTIFY_SOCKET");
    struct sockaddr_un address;

    if (!path || address_unix(path, &address, NULL) < 0)
        return;
    if (path[0] == '@')
        address.sun_path[0] = '\0';
    owned(fd_close) int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    sendto(fd, message, strlen(message), MSG_DONTWAIT, (struct sockaddr *)&address,
           (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path)));
}

void watchdog_feed(void)
{
    static int64_t fed_us;

    if (boottime_us() - fed_us < SECOND_US)
        return;
    fed_us = boottime_us();
    notify("WATCHDOG=1");
}

void watchdog_relax(void)
{
    if (getenv("WATCHDOG_USEC"))
        notify("WATCHDOG_USEC=600000000"); /* ten minutes */
}

void watchdog_restore(void)
{
    const char *period = getenv("WATCHDOG_USEC");
    owned(free) char *message = period ? text_format("WATCHDOG_USEC=%s", period) : NULL;

    if (message)
        notify(message);
}

pid_t helper_start(char *const *arguments, char *const *variables, int input, int output)
{
    owned(strings_done) struct strings environment = { NULL, 0 };

    strings_add_all(&environment,
                    "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", NULL);
    /* Only an agent without systemd has it. Some containers find the driver's libraries so. */
    if (getenv("LD_LIBRARY_PATH"))
        strings_add(&environment, text_format("LD_LIBRARY_PATH=%s", getenv("LD_LIBRARY_PATH")));
    while (variables && *variables)
        strings_add(&environment, text_copy(*variables++));
    return process_start(&(struct process_options){
        .arguments = arguments,
        .environment = environment.items,
        .input = input,
        .output = output,
        .errors = output,
        .group = PROCESS_OWN_SESSION,
    });
}

static bool await_exit(pid_t pid, int64_t timeout_us, int *ret_status)
{
    int64_t began_us = boottime_us();

    while (waitpid(pid, ret_status, WNOHANG) == 0) {
        int64_t waited_us = boottime_us() - began_us;
        if (waited_us > timeout_us)
            return false;
        watchdog_feed();
        usleep(1000 + (useconds_t)(waited_us / 8 < PAUSE_MAX_US ? waited_us / 8 : PAUSE_MAX_US));
    }
    return true;
}

static char *last_line(const char *text)
{
    size_t end = strlen(text);

    while (end > 0 && strchr(" \r\n", text[end - 1]))
        end--;
    const char *newline = memrchr(text, '\n', end), *line = newline ? newline + 1 : text;
    size_t length = (size_t)(text + end - line);
    return utf8_escape(line, length < 160 ? length : 160);
}

int helper_run(char *const *arguments, char *const *variables, int64_t timeout_us,
               char **ret_output, struct diag *diag)
{
    owned(fd_close) int output = memfd_create("output", MFD_CLOEXEC);
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    pid_t pid = output < 0 ? -errno : helper_start(arguments, variables, PROCESS_DEV_NULL, output);
    int status = -1;
    bool is_late = pid > 0 && !await_exit(pid, timeout_us, &status);

    if (is_late) {
        kill(-pid, SIGKILL);
        await_exit(pid, SECOND_US, &status); /* a broken driver can make it unkillable */
    }
    files_read_all(output, TEXT_BYTES, &bytes);
    owned(free) char *text = buffer_text(&bytes);
    owned(free) char *line = last_line(text);
    if (ret_output)
        *ret_output = TAKE(text);
    if (pid < 0)
        return diag_fail(diag, -EIO, "could not be started: %s", strerror(-pid));
    if (is_late)
        return diag_fail(diag, -ETIMEDOUT, "timed out after %" PRId64 " s", timeout_us / SECOND_US);
    if (WIFSIGNALED(status))
        return diag_fail(diag, -EIO, "was ended by signal %d", WTERMSIG(status));
    return status == 0 ? 0
                       : diag_fail(diag, -EIO, "exited with code %d%s%s", WEXITSTATUS(status),
                                   *line ? ": " : "", line);
}

/* As slurmd sets them for its Prolog and Epilog. */
static void add_slurm_job(struct strings *variables, const Wafer__RunLaunch *launch,
                          const char *user, const char *kind, const char *devices)
{
    strings_add(variables, text_format("SLURM_JOB_ID=%" PRIu64, launch->start->job));
    strings_add(variables, text_format("SLURM_JOBID=%" PRIu64, launch->start->job));
    strings_add(variables, text_format("SLURM_JOB_UID=%" PRIu32, launch->start->uid));
    strings_add(variables, text_format("SLURM_UID=%" PRIu32, launch->start->uid));
    strings_add(variables, text_format("SLURM_JOB_USER=%s", user));
    strings_add(variables, text_format("SLURM_JOB_PARTITION=%s", launch->pool));
    strings_add(variables, text_format("SLURM_SCRIPT_CONTEXT=%s_slurmd", kind));
    strings_add(variables, text_copy("SLURM_CLUSTER_NAME=waferd"));
    if (*devices)
        strings_add(variables, text_format("SLURM_JOB_GPUS=%s", devices));
}

int hook_run(const char *path, int64_t timeout_us, const Wafer__RunLaunch *launch, size_t first,
             size_t count, const char *user, const char *kind, struct diag *diag)
{
    owned(strings_done) struct strings variables = { NULL, 0 };
    owned(buffer_done) struct buffer names = BUFFER_EMPTY;
    owned(free) char *devices = gpus_visible(launch, first, count);
    char host[HOST_NAME_MAX + 1] = "";

    gethostname(host, sizeof(host) - 1);
    strings_add(&variables, text_format("SLURMD_NODENAME=%.*s", (int)strcspn(host, "."), host));
    for (size_t i = first; i < first + count; i++)
        buffer_format(&names, "%s%s", i == first ? "WAFER_SYSTEMS=" : ",",
                      launch->start->systems[i]);
    strings_add(&variables, buffer_text(&names));
    strings_add(&variables, text_format("%s=%s", gpu_vendor.variable, devices));
    strings_add(&variables,
                text_format("%s=%s", gpu_vendor.order_variable, gpu_vendor.order_value));
    if (user) {
        add_slurm_job(&variables, launch, user, kind, devices);
        strings_add(&variables, text_format("WAFER_JOB_ID=%" PRIu64, launch->start->job));
        strings_add(&variables, text_format("WAFER_JOB_UID=%" PRIu32, launch->start->uid));
        strings_add(&variables, text_format("WAFER_JOB_USER=%s", user));
        strings_add(&variables, text_format("WAFER_ATTEMPT=%" PRIu32, launch->start->attempt));
        strings_add(&variables, text_format("WAFER_POOL=%s", launch->pool));
    }
    return helper_run((char *[]){ (char *)path, NULL }, variables.items, timeout_us, NULL, diag);
}
