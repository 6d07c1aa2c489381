/* resource_use — sums of measured use. A NULL `part` is ignored. */
#ifndef WAFERD_CORE_USAGE_RESOURCE_USE_H
#define WAFERD_CORE_USAGE_RESOURCE_USE_H

#include "view.pb-c.h"

void resource_use_add_attempt(Wafer__ResourceUse *sum, const Wafer__ResourceUse *part);
/* `sum` already covers `count` hosts of the same attempt. */
void resource_use_add_host(Wafer__ResourceUse *sum, uint64_t count, const Wafer__ResourceUse *part);

struct job;
/* Of all attempts, including the one that runs. NULL: nothing is measured. The caller frees it. */
Wafer__ResourceUse *resource_use_of_job(const struct job *job);

#endif
