/* What the files that begin and end attempts share. */
#ifndef WAFERD_CORE_ATTEMPTS_INSIDE_H
#define WAFERD_CORE_ATTEMPTS_INSIDE_H

#include "core/attempt/attempts.h"
#include "core/fallback/fallback.h"

void attempt_record_end(struct core *core, Wafer__RecordKind kind, const Wafer__JobState *next,
                        const char *text, const uid_t *uid, Wafer__AttemptState *attempt);
void attempt_record_job(struct core *core, Wafer__RecordKind kind, const Wafer__JobState *next,
                        const char *text, const uid_t *uid);
/* As attempt_grant(), for the next attempt in the same Slurm job; see slurm_requeue.h. */
void attempt_regrant(struct core *core, struct job *job, struct system *const *systems,
                     size_t count, int64_t granted_us);
/* How the job ends if this cause is what ended its attempt; -1: it does not, it tries again. */
int attempt_final_state(const struct core *core, const struct job *job, Wafer__Cause cause);
/* It was killed, and is still there: without power nothing goes on. Its systems are down then,
 * until their host says otherwise. */
void attempt_power_off(struct core *core, struct job *job);
/* It was over before the time came for which we stopped it: nobody had told us yet. */
bool attempt_was_over(const struct core *core, const struct job *job, int64_t ended_us);

/* These record the end of an attempt. The first uses no retry, but earlier failures still count. */
void attempt_requeue(struct core *core, const struct job *job, Wafer__JobState *next,
                     const char *text, Wafer__AttemptState *attempt);
void attempt_fall_back(struct core *core, struct job *job, Wafer__JobState *next,
                       const struct pool *pool, enum leaving why, const char *text,
                       Wafer__AttemptState *attempt);

#endif
