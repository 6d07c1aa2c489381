/* needed_paths — the paths that a program needs in order to start, and that exist at submission.
 *
 * If a host later lacks one, the job waits instead of failing; see exec/prepare/paths.c. A mistyped
 * path does not exist, so it is not listed. The list is no part of the job file, and therefore
 * changes neither an approval nor the meaning of --key. */
#ifndef WAFERD_CLI_NEEDED_PATHS_H
#define WAFERD_CLI_NEEDED_PATHS_H

#include "record.pb-c.h"

/* `spec` has a program. Returns NULL if no path is found. The caller frees the list. */
Wafer__NeededPaths *needed_paths_find(const Wafer__JobSpec *spec);

#endif
