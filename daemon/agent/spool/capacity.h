/* capacity — the CPUs and memory that the programs of a host may use together. */
#ifndef WAFERD_SPOOL_CAPACITY_H
#define WAFERD_SPOOL_CAPACITY_H

#include <stdint.h>

struct capacity {
    uint32_t cpus;
    uint64_t memory_bytes;
};

/* Lower `capacity` to the cpu.max and memory.max of the cgroup v2 directory `cgroup` and of all its
 * ancestors. */
void capacity_limit(const char *cgroup, struct capacity *capacity);
/* What the CPU affinity and the cgroups of this process allow. `unit` is the cgroup of a systemd
 * unit that programs do not share, so only its ancestors count; or NULL. */
struct capacity capacity_detect(const char *unit);

#endif
