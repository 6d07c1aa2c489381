/* local_gpus — the pool of this host's GPUs in a personal site. */
#ifndef WAFERD_CLI_LOCAL_GPUS_H
#define WAFERD_CLI_LOCAL_GPUS_H

#include "base/strings.h"
#include "cli/client/connection.h"
#include "site.pb-c.h"

/* Add the pool if the site has none and the host has GPUs, and limit it to those that the caller's
 * CUDA_VISIBLE_DEVICES names. The limit is not changed while the controller runs, because jobs may
 * be using the other GPUs. Also adds the pools of device_pools.h. Returns 0, or an exit status
 * after a message. */
int local_gpus_update(const struct command *command, Wafer__Site *site, bool is_running,
                      bool *ret_changed);
/* The pool of single GPUs with that name, which is added if it is missing. A new pool becomes the
 * default, unless a Slurm cluster or this host's NVIDIA GPUs are. `model` may be NULL. */
const Wafer__Pool *local_gpus_define_pool(Wafer__Site *site, const char *name, const char *model);
/* Append the UUIDs of the MIG instances that the caller's CUDA_VISIBLE_DEVICES allows, and stop
 * offering their GPUs as whole ones. Returns true if that changed the site. */
bool local_gpus_take_divided(Wafer__Site *site, struct strings *ret_instances);
/* Remove the systems of the GPUs that the site no longer offers. Returns true if there were any. */
bool local_gpus_remove_unused(struct connection *connection, const Wafer__Site *site,
                              const Wafer__SystemList *systems);
/* Print which GPUs are offered, and warn if MIG is on. */
void local_gpus_print(const struct command *command, const Wafer__Site *site,
                      const Wafer__SystemList *systems);

#endif
