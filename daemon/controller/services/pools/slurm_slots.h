/* The state that slurm_pools.c and slurm_slots.c share. Times are monotonic. */
#ifndef WAFERD_SERVICES_SLURM_SLOTS_H
#define WAFERD_SERVICES_SLURM_SLOTS_H

#include "base/list.h"
#include "model/personal.h"
#include "runtime/daemon.h"
#include "services/pools/job_plan.h"
#include "services/pools/orders.h"
#include "services/pools/run_dirs.h"
#include "services/pools/script_reviews.h"
#include "services/pools/slurm_pools.h"
#include "slurm/batch.h"

struct slurm_pools {
    struct daemon *daemon;
    uint8_t seed[TLS_SEED_BYTES];
    struct slurm_pool *pools;
    struct slot *slots;
    size_t pool_count, slot_count;
    struct list allocations;
    sd_event_source *timer;
};

struct slurm_pool {
    struct slurm_pools *all;
    Wafer__Pool *config;
    struct pool_traits traits;
    struct slurm_transport *transport;
    int64_t outage_us; /* how long programs run while the relay is down; 0: there is no relay */
    int64_t probe_us;  /* when the next probe is due */
    struct run_dirs run_dirs;
    struct script_reviews script_reviews;
    struct inbox_copier *copier; /* NULL: its jobs have no inboxes */
    bool has_old_outcomes;       /* ended Slurm jobs may have left outcome files to remove */
    bool was_healthy;            /* its transport, in the last round */
    bool has_logged_fault;       /* since its transport last had none */
    uint64_t claimed_until;      /* the end of its block of job ids; see job_ids.c */
    int64_t claim_us;            /* when the next block may be claimed */
};

struct allocation { /* one Slurm job: one attempt, or several if Slurm requeues it */
    struct list link;
    struct slurm_batch batch;
    struct slurm_pool *pool;
    struct orders orders;
    uint64_t job;
    char key[TLS_KEY_SIZE]; /* of its agents */
    size_t slot_count;
    bool continues; /* the program keeps running without the controller */

    /* See advances.h. */
    uint32_t advance;           /* its AdvanceState.number; 0: it was created for a grant */
    bool is_in_advance;         /* the job is still pending in Waferd, and has no slot */
    bool is_cancelled;          /* by a user, with scancel */
    uint64_t leaving_mark;      /* pipeline_mark() when the core gave the Slurm job up; or 0 */
    bool must_withdraw;         /* withdraw it, to make room under Slurm's submit limit */
    char *needs_controller;     /* why the job needs the controller, while is_in_advance */
    unsigned answered_refusals; /* the value of batch.limit_refusals that was last handled */
    bool expects_room;          /* another job is leaving Slurm to make room for this one */

    uint64_t epoch; /* of the attempt that the rest describes */
    char *leader_address;
    bool is_expiring; /* its program was stopped ahead of Slurm's time limit */
    bool has_saved;
    bool has_leader_ended;
    int64_t leader_end_us; /* in cluster time, once the core has been told; otherwise 0 */
};

struct slot {
    struct slurm_pool *pool;
    char *name;
    bool is_registered;
    bool is_opening_outbox; /* the script runs, perhaps for an earlier use */
    struct slot_use {
        struct allocation *allocation; /* NULL: the slot is free */
        Wafer__Fence fence;
        bool is_leader;
        uint64_t agent; /* its link; 0: not connected */
        char *boot_id, *address;
        bool may_run;    /* an agent may have received the start */
        bool is_started; /* as the agent reports; until then, the start is repeated */
        bool is_withdrawing, is_withdrawn; /* see core/slurm/withdrawal.h */
        int64_t contact_us;
        int64_t cut_off_us;     /* when the relay was last seen to be down */
        Wafer__Cause stop;      /* as the core has ordered */
        Wafer__AttemptEnd *end; /* from the agent */
        int64_t end_us;
        bool is_ended;      /* the core has been told */
        int64_t courier_us; /* when a courier was last started (slurm/outbox.h); 0: never */
        bool has_empty_outbox;
    } use;
};

struct allocation *allocation_find(const struct slurm_pools *pools, uint64_t job,
                                   uint64_t first_epoch, uint32_t advance); /* or NULL */
/* Find or create the allocation of the attempt. */
struct allocation *allocation_of(struct slurm_pool *pool, const struct hosted_attempt *attempt);
/* The name of the agent of a job that was submitted before it had a slot, or NULL. */
static inline const char *allocation_alias(const struct allocation *allocation)
{
    const struct slurm_agents *agents = &allocation->batch.agents;

    return allocation->advance && agents->plan.has_one_agent ? agents->hosts : NULL;
}
/* Claim the next job ids on the cluster's account if that is due, or skip to free ones. */
void job_ids_tick(struct slurm_pool *pool, int64_t now_us);
/* Run the next round of work now. */
void slurm_pools_wake(struct slurm_pools *pools);

/* Continue the attempt that an earlier controller process left on this slot. */
void slot_recover(struct slot *slot);
/* Send a heartbeat, and report the end of the attempt once it is certain. */
void slot_advance(struct slot *slot);
void slot_clear(struct slot *slot);

#endif
