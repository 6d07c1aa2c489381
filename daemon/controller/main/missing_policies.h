/* missing_policies — the rules of labels.yaml, approvals.yaml and retention.yaml outlast their
 * files. Only a file without rules ends them. */
#ifndef WAFERD_MAIN_MISSING_POLICIES_H
#define WAFERD_MAIN_MISSING_POLICIES_H

#include "config/settings.h"

/* Give `settings` the stored rules of each file that it lacks, and set its `missing_policies`. */
void missing_policies_restore(struct settings *settings, const struct core *core);
/* A line that names those files and the remedy, or NULL. The caller frees it. */
char *missing_policies_text(const struct settings *settings);

#endif
