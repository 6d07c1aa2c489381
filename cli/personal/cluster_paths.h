/* cluster_paths — tests on a cluster's login node whether the paths that a job needs exist there.
 *
 * This covers the Slurm pools that personal/remote_pools.h describes. Recent answers are kept in
 * the controller's state directory, so that a sweep logs in only once. */
#ifndef WAFERD_CLI_CLUSTER_PATHS_H
#define WAFERD_CLI_CLUSTER_PATHS_H

#include "cli/options/command.h"
#include "job.pb-c.h"

/* Warn of each path that the job's pool or its fallback pool lacks. This waits for a few seconds at
 * most. Call it after snapshot_pack(), which completes the links. */
void cluster_paths_warn(const struct command *command, const Wafer__JobSpec *spec);

#endif
