/* cluster_variables — the variables of a job that do not reach a pool of personal/remote_pools.h.
 *
 * batch/sent_variables.h says which those are. */
#ifndef WAFERD_CLI_CLUSTER_VARIABLES_H
#define WAFERD_CLI_CLUSTER_VARIABLES_H

#include "cli/options/command.h"
#include "job.pb-c.h"

/* Let the controller send the new job's secrets and variables to those pools. If the job may run in
 * one, fail if its code reads a setting that it would lack there. Otherwise `*ret_note` lists the
 * variables that stay here, or is left NULL; the caller frees it. Returns an exit status. */
int cluster_variables_check(const struct command *command, Wafer__JobSpec *spec, char **ret_note);

#endif
