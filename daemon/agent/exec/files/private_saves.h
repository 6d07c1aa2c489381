/* private_saves — the saves that an adapter makes for itself, which the program never sees.
 *
 * They are in PRIVATE_SAVES below the attempt's `node_dir`, and so in no scan of the job's tree.
 * A save's *name* is PRIVATE_SAVES/CALL/step-N. adapters/facts.py describes its contents. */
#ifndef WAFERD_EXEC_FILES_PRIVATE_SAVES_H
#define WAFERD_EXEC_FILES_PRIVATE_SAVES_H

#include "exec/files/job_files.h"

/* Whether the job's adapter makes private saves, and the job has not turned them off. */
bool private_saves_are_wanted(const struct attempt *attempt);
/* Why this host has no place for them, or 0. */
Wafer__RestartForecast__Unsaved private_saves_obstacle(const struct attempt *attempt);
char *private_saves_directory(const struct attempt *attempt); /* absolute; the caller frees it */

#endif
