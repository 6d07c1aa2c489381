#include "spool/capacity.h"

#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/number.h"
#include "io/system.h"

/* 0: the file is missing, or says "max" or "-1". */
static uint64_t read_limit(const char *directory, const char *name)
{
    owned(free) char *text = text_of_file("%s/%s", directory, name);

    return *text == '-' ? 0 : number_after(text, "");
}

/* In these two, 0 means no limit. */
static void limit_memory(uint64_t bytes, struct capacity *capacity)
{
    if (bytes && bytes < capacity->memory_bytes)
        capacity->memory_bytes = bytes;
}

static void limit_cpus(uint64_t quota, uint64_t period, struct capacity *capacity)
{
    if (quota && period && (quota - 1) / period < capacity->cpus)
        capacity->cpus = (uint32_t)((quota - 1) / period + 1);
}

void capacity_limit(const char *cgroup, struct capacity *capacity)
{
    owned(free) char *path = text_copy(cgroup);

    for (char *end = path + strlen(path); end && end != path; end = strrchr(path, '/')) {
        *end = '\0';
        owned(free) char *cpu = text_of_file("%s/cpu.max", path); /* QUOTA PERIOD, or max PERIOD */
        limit_cpus(number_after(cpu, ""), number_after(cpu, " "), capacity);
        limit_memory(read_limit(path, "memory.max"), capacity);
        limit_cpus(read_limit(path, "cpu.cfs_quota_us"), read_limit(path, "cpu.cfs_period_us"),
                   capacity);
        limit_memory(read_limit(path, "memory.limit_in_bytes"), capacity);
    }
}

/* A line is ID:CONTROLLERS:PATH, without controllers for version 2. A container may have only its
 * own cgroup, at the mount point, which capacity_limit() then reads as an ancestor of PATH. */
void capacity_limit_by_table(const char *table, const char *mount, struct capacity *capacity)
{
    owned(free) char *copy = text_copy(table);

    for (char *rest = copy, *path; (path = strsep(&rest, "\n"));) {
        strsep(&path, ":");
        char *controllers = strsep(&path, ":");
        for (const char *name; path && (name = strsep(&controllers, ","));) {
            owned(free) char *cgroup = text_format("%s/%s%s", mount, name, path);
            if (!*name || strcmp(name, "cpu") == 0 || strcmp(name, "memory") == 0)
                capacity_limit(cgroup, capacity);
        }
    }
}

static uint64_t number_of(const char *variable)
{
    const char *text = getenv(variable);
    uint64_t number = 0;

    return text && number_parse_whole(text, UINT32_MAX, &number) == 0 ? number : 0;
}

/* Slurm sets SLURM_CPUS_ON_NODE only on an allocated node, and not in the shell of salloc. */
void capacity_limit_by_slurm(struct capacity *capacity)
{
    uint64_t cpus = number_of("SLURM_CPUS_ON_NODE"), mebibytes = number_of("SLURM_MEM_PER_NODE");

    if (!cpus)
        return;
    if (!mebibytes)
        mebibytes = cpus * number_of("SLURM_MEM_PER_CPU");
    if (!mebibytes)
        mebibytes = number_of("SLURM_GPUS_ON_NODE") * number_of("SLURM_MEM_PER_GPU");
    limit_cpus(cpus, 1, capacity);
    limit_memory(mebibytes > UINT32_MAX ? 0 : mebibytes << 20, capacity);
}

struct capacity capacity_detect(const char *unit)
{
    cpu_set_t set;
    struct capacity capacity = {
        .cpus = (uint32_t)(sched_getaffinity(0, sizeof(set), &set) == 0
                               ? CPU_COUNT(&set)
                               : sysconf(_SC_NPROCESSORS_ONLN)),
        .memory_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE),
    };
    owned(free) char *table = text_of_file("/proc/self/cgroup");
    owned(free) char *parent =
        unit ? text_copy_length(unit, (size_t)(strrchr(unit, '/') - unit)) : NULL;

    if (parent)
        capacity_limit(parent, &capacity);
    else
        capacity_limit_by_table(table, "/sys/fs/cgroup", &capacity);
    return capacity;
}
