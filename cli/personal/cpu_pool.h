/* cpu_pool — the pool `cpu` of a personal site. */
#ifndef WAFERD_CLI_PERSONAL_CPU_POOL_H
#define WAFERD_CLI_PERSONAL_CPU_POOL_H

#include "cli/options/command.h"
#include "cli/options/personal.h"
#include "site.pb-c.h"

/* Add the pool and the agent's option for it. */
void cpu_pool_append(Wafer__Site *site);
/* Add it to the file of an older site, whose scripts keep their default queue. This
 * happens once, so that the owner can remove the pool again. Returns an exit status. */
int cpu_pool_upgrade(const struct command *command, const struct personal *personal,
                     Wafer__Site **site);

#endif
