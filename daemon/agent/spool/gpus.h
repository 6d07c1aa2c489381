/* gpus — the GPUs of a job's systems. */
#ifndef WAFERD_SPOOL_GPUS_H
#define WAFERD_SPOOL_GPUS_H

#include <stdbool.h>

#include "run.pb-c.h"
#include "spool/settings.h"

/* Whether more of the GPU's memory is in use than `limit` allows. The default is a tenth, but at
 * least 2 GiB, so that a desktop does not count. */
bool gpus_is_full(const Wafer__Gpu *gpu, struct amount limit);

/* The loss of a GPU renumbers those after it. Name the systems' GPUs by index if `text`, the output
 * of a query that begins with the UUID, confirms every index, and otherwise by UUID. */
void gpus_name(const char *text, const Wafer__RunLaunch *launch);

/* The values of the device variable `name` of `count` systems from `first` on, as one list. It may
 * be empty. The caller frees it. */
char *gpus_join(const Wafer__RunLaunch *launch, const char *name, size_t first, size_t count);
/* The same for the variable of the GPUs that Waferd detects. */
char *gpus_visible(const Wafer__RunLaunch *launch, size_t first, size_t count);

#endif
