/* device_pools — the pools of `wafer up --mig` and `wafer up --amd-gpus`.
 *
 * The agent does not detect these devices. The site file gives each system its device with the
 * agent's option --env, so they have no health check and no samples. */
#ifndef WAFERD_CLI_DEVICE_POOLS_H
#define WAFERD_CLI_DEVICE_POOLS_H

#include "cli/options/command.h"
#include "site.pb-c.h"

#define MIG_POOL "mig"
#define AMD_POOL "amd"

/* Add the pools that the command asks for, or replace their devices. Devices are not taken from a
 * running controller, whose jobs may be using them. Returns 0, or an exit status after a message.
 */
int device_pools_update(const struct command *command, Wafer__Site *site, bool is_running,
                        bool *ret_changed);
/* Keep only the MIG instances whose UUIDs occur in `listing`. Returns whether any was removed. */
bool device_pools_keep_instances(Wafer__Site *site, const char *listing);
/* Whether the site's agent offers the pool as one of these. */
bool device_pools_has(const Wafer__Site *site, const char *pool);

#endif
