/* last_backup — lets a command that reads a job's result wait until that result is stored. */
#ifndef WAFERD_CLI_LAST_BACKUP_H
#define WAFERD_CLI_LAST_BACKUP_H

#include "cli/client/connection.h"

/* Returns 0 at once unless the job's program has succeeded and its last backup goes on. Returns an
 * exit status after a message if that backup stalls, or outlasts --timeout. */
int last_backup_await(const struct command *command, Wafer__Target *target);

#endif
