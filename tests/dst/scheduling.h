/* scheduling — the invariants I29 to I31, checked around each step of the core. */
#ifndef WAFERD_TESTS_DST_SCHEDULING_H
#define WAFERD_TESTS_DST_SCHEDULING_H

#include "core/core.h"

/* Of an owner's request to update a running job. All zero for other inputs. */
struct commitments {
    uint64_t job, head; /* the job, and the first pending job of its pool */
    int64_t end_us, head_start_us;
};

struct audit {
    const struct core *core;
    struct quota_rules quotas; /* a rule that names a party is for a queue */
    struct commitments before;
    bool
        has_recalled_job; /* a running job has a second place; unchanged by a step without effect */
    char *failure;        /* the first violation, or NULL */
};

void audit_before(struct audit *audit, const struct input *input);
void audit_after(struct audit *audit, const struct input *input, const struct records *records);

#endif
