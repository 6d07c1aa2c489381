/* cluster_paths — asks a cluster's login node about the paths that a job needs.
 *
 * This covers the Slurm pools that personal/remote_pools.h describes. Recent answers are kept in
 * the controller's state directory, so that a sweep logs in only once. */
#ifndef WAFERD_CLI_CLUSTER_PATHS_H
#define WAFERD_CLI_CLUSTER_PATHS_H

#include "cli/client/connection.h"
#include "site.pb-c.h"

/* If the job runs in place in such a pool, replace a leading ~ of program.workdir by the cluster's
 * home directory. Call it before the job file is completed. */
void cluster_paths_expand_home(const struct command *command, Wafer__JobSpec *spec);

/* Warn of each path that the job's pool or its fallback pool lacks, and of an earlier job's files
 * that its snapshot lacks. This waits for a few seconds at most. Call it after snapshot_pack(),
 * which completes the links. */
void cluster_paths_warn(const struct command *command, struct connection *connection,
                        const Wafer__JobSpec *spec);

/* The output of a script on the pool's login node, or NULL if it or ssh has failed. The caller
 * frees it. An answer is reused only briefly if it has CLUSTER_MISSING. */
#define CLUSTER_MISSING "waferd-missing="
char *cluster_paths_ask(const Wafer__Site *site, const char *pool, const char *script);

/* The name of a file in the state directory for this pool and subject. cluster_paths_warn() removes
 * such a file a day after its last change. The caller frees the name. */
char *cluster_paths_file(const Wafer__Site *site, const char *pool, const char *subject);

#endif
