/* capable — which agents can run a job (model/job/capability.h).
 *
 * Capabilities are not journaled. An agent announces them when it registers, and no job starts on
 * a host before that. named.h keeps a job away from the systems of agents that cannot run it. */
#ifndef WAFERD_CORE_CAPABLE_H
#define WAFERD_CORE_CAPABLE_H

#include "core/state/state.h"

void capable_register(struct core *core, struct host *host, const Wafer__Capabilities *announced);
/* Add what the system's agent lacks to what its pool lacks. */
void capable_count(const struct system *system);
/* The capabilities that the job needs and that some agent in its pool lacks. Usually 0. */
uint64_t capable_scarce(const struct core *core, const struct job *job);
/* Why the system's agent cannot run the job, or NULL if it can. The caller frees it. */
char *capable_refusal(const struct core *core, const struct job *job, const struct system *system);
/* A warning if the job needs an approval that would not let it start, because no agent in its pool
 * can run it. Otherwise NULL. The caller frees it. */
char *capable_warning(const struct core *core, const struct job *job);
/* The same for any job and its fallback pool. */
char *capable_fallback_warning(struct core *core, struct job *job);
/* Whether the host keeps the other processes of a confined job's owner out of its files. False if
 * that is not known, as for a Slurm node. */
bool capable_excludes_owner(const struct host *host);
/* The same for every host of the pool. False if it has none. */
bool capable_pool_excludes_owner(const struct core *core, const struct pool *pool);
/* Add the agent's version, its missing capabilities and the errors in its settings. */
void capable_describe(const struct host *agent, Wafer__System *view);

/* The machine's own name, or its agent's name until the agent has reported that. */
const char *system_hostname(const struct system *system);

/* Its name in Slurm's commands: that of the host, if the system is its only one or stands for one
 * of its GPUs or CPUs, and otherwise its own. If several agents report one hostname, each host has
 * its agent's name. */
const char *system_node_name(const struct core *core, const struct system *system);

#endif
