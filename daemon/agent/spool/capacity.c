#include "spool/capacity.h"

#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "io/system.h"

void capacity_limit(const char *cgroup, struct capacity *capacity)
{
    owned(free) char *path = text_copy(cgroup);

    for (char *end = path + strlen(path); end && end != path; end = strrchr(path, '/')) {
        *end = '\0';
        owned(free) char *memory = text_of_file("%s/memory.max", path);
        owned(free) char *cpu = text_of_file("%s/cpu.max", path); /* QUOTA PERIOD, or max PERIOD */
        uint64_t bytes = number_after(memory, "");
        uint64_t quota = number_after(cpu, ""), period = number_after(cpu, " ");
        if (bytes && bytes < capacity->memory_bytes)
            capacity->memory_bytes = bytes;
        if (quota && period && (quota + period - 1) / period < capacity->cpus)
            capacity->cpus = (uint32_t)((quota + period - 1) / period);
    }
}

static char *own_cgroup(void)
{
    owned(free) char *text = text_of_file("/proc/self/cgroup");
    const char *line = strstr(text, "0::/");

    return line ? text_format("/sys/fs/cgroup%.*s", (int)strcspn(line + 3, "\n"), line + 3) : NULL;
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
    owned(free) char *cgroup =
        unit ? text_copy_length(unit, (size_t)(strrchr(unit, '/') - unit)) : own_cgroup();

    if (cgroup)
        capacity_limit(cgroup, &capacity);
    return capacity;
}
