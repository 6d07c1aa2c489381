/* limits — an attempt's share of its host.
 *
 * systemd delegates the unit's cgroup. wafer-run moves into its child `supervisor` and puts the
 * program into `job`, so a program that exhausts its memory or processes cannot harm its
 * supervisor. The supervisor enforces the limits on files; see usage.h. */
#ifndef WAFERD_SPOOL_LIMITS_H
#define WAFERD_SPOOL_LIMITS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/diag.h"

struct attempt;

struct limits { /* 0: no limit */
    uint64_t memory_bytes, scratch_bytes, log_bytes, tasks;
    /* Under a percentage, `scratch_bytes` applies only once all jobs together use this much, which
     * leaves `scratch_floor_bytes` free. */
    uint64_t all_scratch_bytes, scratch_floor_bytes;
    const char *cgroup; /* of the program; NULL: it has none of its own */
};

bool limits_are_supported(const char *cgroup);
/* In the guard: set `attempt->limits`, and create the cgroups. `work` holds the scratch directory.
 */
int limits_apply(struct attempt *attempt, const char *work, struct diag *diag);
/* In each new process of the program, before exec. False with errno set on failure. */
bool limits_enter(void);

#endif
