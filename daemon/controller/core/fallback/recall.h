/* recall — when a job gives up an attempt in its fallback pool, in order to return.
 *
 * There are two reasons: fallback.return_after, and a time limit that the job fits only at home
 * (pace.h). A *recalled* job goes on running, and has a second place in its own queue. At that
 * place's turn, waiters.c claims the systems and stops the job. A pending job that cannot return by
 * the rules of two_pools.h is recalled in the same way. */
#ifndef WAFERD_CORE_FALLBACK_RECALL_H
#define WAFERD_CORE_FALLBACK_RECALL_H

#include "core/fallback/pace.h"
#include "core/fallback/two_pools.h"

struct recall_verdict {
    enum {
        RECALL_FORBIDDEN,      /* by `obstacle` */
        RECALL_NO_REASON,      /* `fit` gives none, and return_after does not apply */
        RECALL_AFTER_RECOVERY, /* home has not been healthy for return_after */
        RECALL_ONCE_RESUMABLE, /* its program could not continue after a stop */
        RECALL_AT_SAVE,        /* a stop would lose steps */
        RECALL_AT_TURN,
        RECALL_NOW, /* the job stops, and waits at home */
    } when;
    enum obstacle obstacle;
    struct fit fit;
    int64_t recovers_us; /* when return_after has passed; INT64_MAX: home is not healthy */
};

/* For an active job in its fallback pool. */
struct recall_verdict recall_judge(const struct core *core, const struct job *job);

/* When to call recall_review(); INT64_MAX: never. */
int64_t recall_next_us(const struct core *core, const struct job *job);
/* Give the job its second place, take that away, or stop the job. */
void recall_review(struct core *core, struct job *job);

/* Whether the last review has recalled the job, or the job is already stopping for its return. */
bool job_is_recalled(const struct core *core, const struct job *job);
bool job_stops_to_return(const struct job *job);
/* The job's second place has had its turn. Returns whether the job is now stopping. */
bool recall_at_turn(struct core *core, struct job *job);

#endif
