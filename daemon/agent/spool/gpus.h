/* gpus — the GPUs of a job's systems. */
#ifndef WAFERD_SPOOL_GPUS_H
#define WAFERD_SPOOL_GPUS_H

#include "run.pb-c.h"

/* The loss of a GPU renumbers those after it. Name the systems' GPUs by index if `text`, the output
 * of a query that begins with the UUID, confirms every index, and otherwise by UUID. */
void gpus_name(const char *text, const Wafer__RunLaunch *launch);

/* The device list of `count` systems from `first` on; may be empty. The caller frees it. */
char *gpus_visible(const Wafer__RunLaunch *launch, size_t first, size_t count);

#endif
