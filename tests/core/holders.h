/* holders — what each job requests, holds and has used, by the records alone: what quotas must
 * keep.
 *
 * It follows waferd.policies(5), and shares no code with the core's demands, classes and counters.
 * It computes the demand of modelled jobs and of simple programs. A batch script counts as one job
 * until a grant records its demand. */
#ifndef WAFERD_TESTS_CORE_HOLDERS_H
#define WAFERD_TESTS_CORE_HOLDERS_H

#include <stddef.h>
#include <stdint.h>

#include "core/core.h"
#include "core/usage/quotas.h"
#include "record.pb-c.h"

struct holder;
struct span;

/* What the site's files say now. */
struct holders_site {
    const struct core_pool *pools;
    size_t pool_count;
    struct quota_rules rules;
    const Wafer__Scheduling *policy; /* only its QOS count; may be NULL */
};

struct holders {
    struct holder *items; /* by the number of the job */
    size_t count;
    struct span *spans; /* past usage */
    size_t span_count, span_capacity;
    bool lacks_usage;              /* records were lost, or times were corrected */
    Wafer__QuotaState **overrides; /* of `wafer quota set` */
    size_t override_count, override_capacity;
    char failure[200];
};

void holders_done(struct holders *holders);
/* NULL, or which rule the record breaks. */
const char *holders_add(struct holders *holders, const Wafer__Record *record,
                        const struct holders_site *site);
/* The site's files have changed, so the present jobs need not meet them. */
void holders_note_new_site(struct holders *holders);
/* A record of the job is lost. */
void holders_skip(struct holders *holders, uint64_t job);
/* NULL, or how the core's usage differs, by resource, pool, priority or QOS. */
const char *holders_check_usage(struct holders *holders, const struct holders_site *site,
                                const struct core *core);

#endif
