/* approval_snapshot — reads the code snapshot that an approval covers, and checks its digest.
 * An int result is 0, or an exit status after a message. */
#ifndef WAFERD_CLI_APPROVAL_SNAPSHOT_H
#define WAFERD_CLI_APPROVAL_SNAPSHOT_H

#include "cli/options/command.h"
#include "governance.pb-c.h"

/* NULL if the approval has none, or the caller may not read it. The others need one. */
const Wafer__CodeSnapshot *approval_snapshot(const Wafer__Approval *approval);
/* Fill in `snapshot_files`. */
int approval_snapshot_list(const struct command *command, Wafer__Approval *approval);
/* Create `directory` with the snapshot's files. A failure leaves nothing behind. */
int approval_snapshot_export(const struct command *command, const Wafer__Approval *approval,
                             const char *directory);

#endif
