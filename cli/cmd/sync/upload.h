/* upload — makes a directory on the cluster hold the project's current files. */
#ifndef WAFERD_CLI_SYNC_UPLOAD_H
#define WAFERD_CLI_SYNC_UPLOAD_H

#include "cli/client/connection.h"
#include "cli/cmd/sync/shell.h"

/* For the `count` jobs of `spec` from the ID `first`, which are held. This closes the shell.
 * Returns 0, or an exit status after a message. */
int sync_upload(const struct command *command, struct connection *connection,
                struct login_shell *shell, const Wafer__JobSpec *spec, uint64_t first,
                size_t count);

#endif
