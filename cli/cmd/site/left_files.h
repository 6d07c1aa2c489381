/* left_files — the files without a backup that `wafer down --host` would leave on a workstation. */
#ifndef WAFERD_CLI_LEFT_FILES_H
#define WAFERD_CLI_LEFT_FILES_H

#include "cli/client/connection.h"
#include "site.pb-c.h"

/* Print a warning for each job that has such files, with a command that copies them. Unless
 * `host_may_stay`, that command must work after the removal. Returns 0 or an exit status. */
int left_files_warn(const struct command *command, struct connection *connection,
                    const Wafer__SshHost *host, bool host_may_stay, size_t *ret_job_count);

#endif
