/* services — inference services, and the registered models that they may name.
 *
 * A replica is an ordinary program job. A revision is the template of such jobs. A replica is ready
 * while its server works and the gateway routes requests to it. It drains its own connections when
 * it is stopped. */
#ifndef WAFERD_CORE_SERVICES_H
#define WAFERD_CORE_SERVICES_H

#include "core/core.h"

struct job;
struct service;

struct services {
    struct service **items;
    size_t count, capacity;
    Wafer__ModelVersion **models;
    size_t model_count, model_capacity;
    /* live */
    struct map endpoints; /* job -> struct endpoint */
    const char *url;
    char *gateway_error;
    uint64_t routed_sequence;
    int64_t due_us; /* when a replica must next make way for a reservation */
};

/* For records and snapshots. Either may be NULL. */
void services_apply(struct core *core, const Wafer__ServiceState *state,
                    const Wafer__ModelVersion *model);
Wafer__ServiceState *service_state(const struct service *service);
void services_free(struct core *core);

/* Record that this user may call the replicas, before a token for the service is created. An
 * erasure certificate names these users. */
void service_note_caller(struct core *core, const char *name, uid_t uid);

/* Start, stop and restart replicas. */
void services_settle(struct core *core);
bool replica_is_leaving(const struct job *job); /* it is stopping, and will not run again */

bool job_is_replica(const struct core *core, const struct job *job);
/* Whether another replica of the job's service is out of service for its return from the fallback
 * pool. */
bool replica_has_returning_peer(const struct core *core, const struct job *job);
/* Record that the job is a replica. If its systems have a reservation, its current attempt may
 * overrun: it runs into the windows until its replacement is ready. */
void replica_mark(struct core *core, const struct job *job);
bool replica_may_overrun(const struct job *job);
/* The service with a stored revision that began with this job, or NULL. Later replicas of that
 * revision need the job's approval and snapshot. */
const char *service_of_first_replica(const struct core *core, uint64_t job);
/* The lowest id above `after` among the later replicas of that revision, or 0. */
uint64_t replica_after(const struct core *core, uint64_t first, uint64_t after);
/* NULL if the job is not a replica. The caller frees it. */
Wafer__ReplicaLaunch *replica_launch(const struct core *core, const struct job *job);
void replica_reported(struct core *core, const struct job *job, const Wafer__ReplicaEndpoint *at);
bool replica_was_ready(const struct core *core, const struct job *job); /* in this attempt */
/* Every record passes here, so that a failed revision can say why. */
void services_note_end(struct core *core, const Wafer__Record *record);

#endif
