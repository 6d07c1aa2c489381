/* slurm_pools — pools with `backend: slurm`.
 *
 * The core sees such a pool as a fabric of hosts with one system each, called slots. This service
 * answers for the slots. Each attempt becomes one Slurm job, which starts an ordinary agent on each
 * node. The service relays between that agent and the core, and reports the end of the attempt if
 * the agent cannot. The agent runs as the job's owner, so its key is valid for that attempt only.
 */
#ifndef WAFERD_SERVICES_SLURM_POOLS_H
#define WAFERD_SERVICES_SLURM_POOLS_H

#include "agent.pb-c.h"
#include "remote/tls.h"

#define SLURM_FIRST_LINK (UINT64_C(1) << 62) /* the core's links to slots */

struct daemon;
struct slurm_pools;

/* `*ret` stays NULL if the site has no such pool. */
int slurm_pools_new(struct daemon *daemon, struct slurm_pools **ret, struct diag *diag);
struct slurm_pools *slurm_pools_free(struct slurm_pools *pools); /* always NULL */

/* Whether a cluster that answers still has a Slurm job to cancel. `pools` may be NULL. */
bool slurm_pools_are_cancelling(const struct slurm_pools *pools);

/* The job's run directory in the pool `name`, unless it is known to be gone; see run_dirs.h. The
 * caller frees it. `pools` may be NULL. */
char *slurm_pools_remaining_dir(struct slurm_pools *pools, const char *name, uint64_t job);
/* The run directory of an ended job, if the login node has kept it because the vault may lack some
 * of its files. Otherwise NULL. The caller frees it. `pools` may be NULL. */
char *slurm_pools_kept_dir(const struct slurm_pools *pools, uint64_t job);

/* Give the agent of a job that was submitted in advance the name of its slot. Returns false if it
 * has none yet, and must connect again. `pools` may be NULL. */
bool slurm_pools_name_peer(struct slurm_pools *pools, struct tls_peer *peer);
/* The job that this peer is an agent of, or 0. `pools` may be NULL. */
uint64_t slurm_pools_job_of(struct slurm_pools *pools, const struct tls_peer *peer);

/* `link` is the agent's own. False: the agent has no work here and is to be dismissed. */
bool slurm_pools_from_agent(struct slurm_pools *pools, uint64_t link, const struct tls_peer *peer,
                            const Wafer__ToController *message);
void slurm_pools_agent_closed(struct slurm_pools *pools, uint64_t link);
/* Each beat may be the last, so it says when an agent in Slurm must stop its program by itself. */
void slurm_pools_complete_beat(struct slurm_pools *pools, uint64_t link, Wafer__Beat *beat);

/* `link` is a slot's. Without a message, the core has dropped that link. */
void slurm_pools_from_core(struct slurm_pools *pools, uint64_t link, const Wafer__ToAgent *message);

#endif
