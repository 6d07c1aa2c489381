/* quota_file — the `quotas` of scheduling.yaml as rules, and the checks of those rules. */
#ifndef WAFERD_QUOTA_FILE_H
#define WAFERD_QUOTA_FILE_H

#include "config/findings.h"
#include "core/core.h"
#include "policy.pb-c.h"

/* Names of users become numbers here; those of queues must be of `pools`, unless that is NULL.
 * Errors are in the findings. The caller frees ret->items; the names in them are the file's. */
void quota_file_read(struct findings *findings, const Wafer__Scheduling *file,
                     const struct core_pool *pools, size_t pool_count, struct quota_rules *ret);

#endif
