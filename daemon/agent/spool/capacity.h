/* capacity — the CPUs and memory that the programs of a host may use together. */
#ifndef WAFERD_SPOOL_CAPACITY_H
#define WAFERD_SPOOL_CAPACITY_H

#include <stdint.h>

struct capacity {
    uint32_t cpus;
    uint64_t memory_bytes;
};

/* Lower `capacity` to the limits of the cgroup directory `cgroup`, of version 1 or 2, and of all
 * its ancestors. */
void capacity_limit(const char *cgroup, struct capacity *capacity);
/* The same for each cgroup in `table`, the text of /proc/PID/cgroup. They are below `mount`. */
void capacity_limit_by_table(const char *table, const char *mount, struct capacity *capacity);
/* Lower it to the Slurm allocation that the environment describes, if there is one. */
void capacity_limit_by_slurm(struct capacity *capacity);
/* What the CPU affinity and the cgroups of this process allow. `unit` is the cgroup of a systemd
 * unit that programs do not share, so only its ancestors count; or NULL. */
struct capacity capacity_detect(const char *unit);

#endif
