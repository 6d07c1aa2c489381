/* retention — which checkpoints of a job stay, and why. */
#ifndef WAFERD_CORE_RETENTION_H
#define WAFERD_CORE_RETENTION_H

#include "core/state/state.h"

enum retention {
    RETAINED_NOT, /* it may go */
    RETAINED_UNSETTLED,
    RETAINED_IN_PLACE,
    RETAINED_NEWEST,
    RETAINED_PINNED,
    RETAINED_LEGAL_HOLD,
    RETAINED_ATTEMPT,
    RETAINED_NEXT,
    RETAINED_ORIGIN,
    RETAINED_BEFORE,
    RETAINED_HIGHEST,
    RETAINED_START, /* see restarts.h */
    RETAINED_LAST, /* from here on the rules of the job: checkpoint.keep */
    RETAINED_EVERY,
    RETAINED_BEST,
};

/* Of `count` checkpoints of `job` by rising steps, why each stays. Its rules speak of verified
 * ones only: what else may go here is damaged, or was never complete. */
void retention_decide(const struct core *core, const Wafer__JobState *job,
                      const struct job_terms *terms, Wafer__CheckpointState *const *states,
                      size_t count, enum retention *ret);
/* The same when the user wants all deleted: only what is pinned or needed by an active job stays.
 */
enum retention retention_needed(const struct core *core, const Wafer__CheckpointState *state);
/* The same, but also for one that is being written or deleted. */
enum retention retention_hold(const struct core *core, const Wafer__CheckpointState *state);
/* In words; NULL when it may go. */
char *retention_text(enum retention why, const struct job_terms *terms);
/* Copies of the verified ones that go when `good` is verified too. Free each, and the array. */
Wafer__CheckpointState **retention_drops(const struct core *core, struct checkpoint *good,
                                         size_t *ret_count);
/* The job is about to succeed, with `next` as its state: delete the kept starts that no other rule
 * retains. */
void retention_drop_starts(struct core *core, struct job *job, const Wafer__JobState *next);

#endif
