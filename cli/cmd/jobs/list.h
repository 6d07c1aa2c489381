/* list — the filters of `wafer ls`, for the commands that share them. */
#ifndef WAFERD_CLI_LIST_H
#define WAFERD_CLI_LIST_H

#include "cli/client/jobs/targets.h"

bool list_has_filter(const struct command *command);
/* Whether the only argument is a pattern, such as sweep*. */
bool list_has_pattern(const struct command *command);
/* As targets_read(), or the jobs that the command's filters select. With `with_ended`, --name,
 * --label and --since also select jobs that have ended; --name then omits replaced runs. */
int list_read_targets(const struct command *command, bool with_ended, struct targets *ret);
/* Likewise, but a filter also selects the jobs that are held for lost access. */
int list_read_hold_targets(const struct command *command, struct targets *ret);
/* For the commands that delete data. Every filter also selects ended jobs, or with `only_ended`
 * only those. There is no default job. */
int list_read_deletion_targets(const struct command *command, bool only_ended, struct targets *ret);

#endif
