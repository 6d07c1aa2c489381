/* cluster — `wafer up --slurm`: makes a pool of a Slurm cluster, and checks it with one job.
 * An int result is 0, or an exit status after a message. */
#ifndef WAFERD_CLI_CLUSTER_H
#define WAFERD_CLI_CLUSTER_H

#include "cli/client/connection.h"
#include "site.pb-c.h"

/* With --slurm, ask the cluster for its partitions, and add or replace the site's Slurm pool.
 * `*ret_pool` borrows it. */
int cluster_add(const struct command *command, Wafer__Site *site, const Wafer__Pool **ret_pool);
/* With --native but without --slurm, make the site's Slurm pool native. Sets `*ret_changed` if it
 * was not. */
int cluster_make_native(const struct command *command, Wafer__Site *site, bool *ret_changed);
/* Run one short job in that pool. A job that is still queued at --timeout is no error. */
int cluster_check(const struct command *command, struct connection *connection,
                  const Wafer__Pool *config);

#endif
