/* processes — find and signal the processes of an attempt through /proc.
 *
 * Both halves of wafer-run are subreapers, so a process of the job stays their descendant even
 * after setsid() or the exit of its parent. */
#ifndef WAFERD_SPOOL_PROCESSES_H
#define WAFERD_SPOOL_PROCESSES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct process {
    pid_t pid, parent;                 /* parent -1: it is gone */
    uint64_t caught, ignored, pending; /* signals; bit 0 is signal 1 */
    bool is_busy;                      /* it runs, or waits for a CPU or a disk */
};

struct family {
    pid_t *pids; /* this process comes first */
    size_t count, capacity;
};

struct process process_read(pid_t pid);
bool process_is_shell(pid_t pid);
bool process_is_python(pid_t pid);
bool process_is_tee(pid_t pid);
/* Whether it is a helper such as squashfuse, which a saving program may still need. */
bool process_serves_fuse(pid_t pid);
/* Parents come before their children. The caller frees the array. */
size_t processes_list_descendants(struct process **ret);
/* For a search that repeats: unlike that list, it does not read every process of the host. It can
 * miss a process whose sibling exits meanwhile. The caller frees `pids`. */
struct family processes_find_family(void);
void processes_signal_descendants(int signal);

/* Kill and reap all descendants. False if some are left after `patience_us`. */
bool processes_kill_descendants(int64_t patience_us);

/* Signal each process whose initial environment holds `variable` (NAME=VALUE); returns how many. */
size_t processes_signal_marked(const char *variable, int signal);

/* This process's cgroup v2 directory, which the caller frees, or NULL. */
char *cgroup_own(void);
bool cgroup_is_populated(const char *cgroup);

/* How many processes the OOM killer has ended in `cgroup`; on the whole host if that is NULL or has
 * no memory controller. */
uint64_t processes_oom_kills(const char *cgroup);

#endif
