#include "spool/limits.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/memory.h"
#include "io/system.h"
#include "spool/attempt.h"
#include "spool/settings.h"

#define MIB (UINT64_C(1) << 20)
enum { CPU_PERIOD_US = 100000, TASKS_MAX = 4 << 20 };

/* cgroup.procs of the program. The kernel checks the rights of the guard, which opened it. */
static int entrance = -1;

static bool put(const char *directory, const char *name, const char *text)
{
    owned(free) char *path = text_format("%s/%s", directory, name);
    owned(fd_close) int fd = open(path, O_WRONLY | O_CLOEXEC);

    return fd >= 0 && write(fd, text, strlen(text)) >= 0;
}

static bool put_limit(const char *directory, const char *name, uint64_t value)
{
    owned(free) char *text = text_format("%" PRIu64, value);

    return !value || put(directory, name, text);
}

bool limits_are_supported(const char *cgroup)
{
    owned(free) char *controllers = cgroup ? text_of_file("%s/cgroup.controllers", cgroup) : NULL;

    return controllers && strstr(controllers, "memory") && strstr(controllers, "pids") &&
           strstr(controllers, "cpu ");
}

/* The host's memory, or the MemoryMax= of the slice if that is less. */
static uint64_t total_memory_bytes(const char *cgroup)
{
    owned(free) char *text = text_of_file("%s/../memory.max", cgroup);
    uint64_t slice = number_after(text, ""),
             host = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);

    return slice && slice < host ? slice : host;
}

static uint64_t share_bytes(const Wafer__RunLaunch *launch, struct amount amount,
                            uint64_t whole_bytes)
{
    uint64_t bytes = amount_bytes(amount, whole_bytes);

    if (!bytes || !launch->host_systems)
        return 0;
    bytes = bytes / launch->host_systems * launch->n_systems / MIB * MIB;
    return bytes ? bytes : MIB;
}

static int make_cgroups(struct attempt *attempt, struct diag *diag)
{
    struct limits *limits = &attempt->limits;
    owned(free) char *own = text_format("%s/supervisor", attempt->cgroup);
    owned(free) char *job = text_format("%s/job", attempt->cgroup);
    owned(free) char *processes = text_format("%s/cgroup.procs", job);

    if (mkdir(own, 0755) < 0 || mkdir(job, 0755) < 0 || chmod(job, 0755) < 0 ||
        !put(own, "cgroup.procs", "0") ||
        !put(attempt->cgroup, "cgroup.subtree_control", "+memory +pids +cpu") ||
        !put_limit(job, "memory.max", limits->memory_bytes) ||
        !put_limit(job, "pids.max", limits->tasks) ||
        !put_limit(job, "cpu.max", (uint64_t)attempt->launch->cpus * CPU_PERIOD_US) ||
        (entrance = open(processes, O_WRONLY | O_CLOEXEC)) < 0)
        return diag_fail(diag, -errno, "cannot set up the job's cgroup: %s", strerror(errno));
    if (limits->memory_bytes)
        put(job, "memory.swap.max", "0"); /* absent without swap accounting */
    limits->cgroup = TAKE(job);
    return 0;
}

/* Below the unit's TasksMax=, so that the supervisor can still start threads. */
static uint64_t task_limit(const struct attempt *attempt)
{
    owned(free) char *text = text_of_file("%s/pids.max", attempt->cgroup);
    uint64_t unit = number_after(text, ""), most = unit ? unit - unit / 10 : TASKS_MAX;
    uint64_t share = attempt->settings.tasks * attempt->launch->n_systems;

    return share < most ? share : most;
}

/* Files there count as the job's memory, end with it, and are safe from logind's RemoveIPC=. */
static bool make_shm_private(void)
{
    return unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) == 0 &&
           mount("tmpfs", "/dev/shm", "tmpfs", MS_NOSUID | MS_NODEV, "mode=1777") == 0;
}

static void limit_scratch(struct attempt *attempt, uint64_t free_bytes)
{
    struct amount amount = attempt->settings.scratch;
    struct limits *limits = &attempt->limits;
    uint64_t whole_bytes = free_bytes + attempt->launch->others_scratch_bytes;

    limits->scratch_bytes = share_bytes(attempt->launch, amount, whole_bytes);
    if (!amount.percent)
        return;
    limits->all_scratch_bytes = amount_bytes(amount, whole_bytes);
    limits->scratch_floor_bytes = whole_bytes - limits->all_scratch_bytes;
}

int limits_apply(struct attempt *attempt, const char *work, struct diag *diag)
{
    const struct host_settings *settings = &attempt->settings;
    const Wafer__RunLaunch *launch = attempt->launch;
    struct limits *limits = &attempt->limits;
    struct statvfs disk;

    if (statvfs(work, &disk) == 0 && disk.f_blocks)
        limit_scratch(attempt, disk_free_bytes(&disk));
    if (fstatvfs(attempt->spool[SPOOL_LOG], &disk) == 0 && disk.f_blocks)
        limits->log_bytes = share_bytes(launch, settings->logs, disk_free_bytes(&disk));
    if (settings->has_private_shm && geteuid() == 0 && !make_shm_private())
        return diag_fail(diag, -errno, "cannot mount a private /dev/shm: %s", strerror(errno));
    if (!limits_are_supported(attempt->cgroup))
        return 0;
    limits->memory_bytes =
        share_bytes(launch, settings->memory, total_memory_bytes(attempt->cgroup));
    /* Memory that the controller has allocated may exceed the share of the job's systems. */
    if (launch->memory_bytes && (!limits->memory_bytes || launch->start->has_memory_bytes ||
                                 launch->memory_bytes < limits->memory_bytes))
        limits->memory_bytes = launch->memory_bytes;
    limits->tasks = task_limit(attempt);
    return limits->memory_bytes || limits->tasks || launch->cpus ? make_cgroups(attempt, diag) : 0;
}

bool limits_enter(void)
{
    return entrance < 0 || write(entrance, "0", 1) == 1;
}
