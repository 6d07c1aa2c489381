/* remote_pools — a personal controller's Slurm pools behind ssh, which may share no file with this
 * machine. The client learns of them from the site file. */
#ifndef WAFERD_CLI_REMOTE_POOLS_H
#define WAFERD_CLI_REMOTE_POOLS_H

#include "cli/options/command.h"
#include "cli/options/personal.h"

/* The site of the command's controller, if that is the user's own and has such a pool. Otherwise
 * NULL. The caller frees it. */
Wafer__Site *remote_pools_site(const struct command *command);
/* NULL unless `name` is such a pool. Both arguments may be NULL. */
const Wafer__SlurmPool *remote_pool_named(const Wafer__Site *site, const char *name);

#endif
