/* advances — the Slurm jobs of pending jobs that wait for other Slurm jobs; see
 * core/slurm/advance.h.
 *
 * Such an allocation has no slot until the core grants the job. Its agent cannot connect before
 * then, so it starts from its order file, if the outcomes of its parents allow that. */
#ifndef WAFERD_SERVICES_ADVANCES_H
#define WAFERD_SERVICES_ADVANCES_H

#include "services/pools/slurm_slots.h"

/* Create an allocation for each job of core_advances(). `may_exist`: an earlier process may have
 * submitted it. */
void advances_collect(struct slurm_pools *pools, bool may_exist);
/* Note which waiting jobs a user has cancelled on the cluster. Call this before the core hears of
 * any end, because it may then withdraw such a job and submit it again. */
void advances_note_cancellations(struct slurm_pools *pools);
/* Submit, withdraw or give up the Slurm job of a pending job, and report to the core. */
void advance_tick(struct allocation *allocation);
/* Whether the core no longer wants the Slurm job that was submitted for a pending job. */
bool advance_is_leaving(const struct allocation *allocation);
/* A slot takes the allocation over. */
void advance_adopt(struct allocation *allocation);
/* Find the allocation for a StartJob that the core has sent for an order file. Returns NULL if the
 * StartJob is outdated. */
struct allocation *advance_of_start(struct slurm_pools *pools, const Wafer__StartJob *start,
                                    struct hosted_attempt *ret);
/* Add the job's open dependencies to its order file. */
void advance_complete_order(const struct allocation *allocation, Wafer__SlurmOrder *order);
/* If Slurm's submit limit has refused this runnable job, withdraw a job that was submitted in
 * advance to make room. */
void advances_give_way(struct allocation *allocation);
/* Why the job cannot go on without the controller, or NULL. The caller frees it. */
char *allocation_needs_controller(const struct allocation *allocation);

#endif
