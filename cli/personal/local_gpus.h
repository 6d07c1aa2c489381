/* local_gpus — the pool of this host's GPUs in a personal site. */
#ifndef WAFERD_CLI_LOCAL_GPUS_H
#define WAFERD_CLI_LOCAL_GPUS_H

#include "cli/client/connection.h"
#include "site.pb-c.h"

/* Add the pool if the site has none and the host has GPUs, and limit it to those that the caller's
 * CUDA_VISIBLE_DEVICES names. The limit is not changed while the controller runs, because jobs may
 * be using the other GPUs. Returns 0, or an exit status after a message. */
int local_gpus_update(const struct command *command, Wafer__Site *site, bool is_running,
                      bool *ret_changed);
/* Remove the systems of the GPUs that the site no longer offers. Returns true if there were any. */
bool local_gpus_remove_unused(struct connection *connection, const Wafer__Site *site,
                              const Wafer__SystemList *systems);
/* Print which GPUs are offered, and warn if MIG is on. */
void local_gpus_print(const struct command *command, const Wafer__Site *site,
                      const Wafer__SystemList *systems);

#endif
