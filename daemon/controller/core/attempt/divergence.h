/* divergence — what becomes of a job whose training went wrong, and whose fault it was.
 *
 * DIVERGED: the loss did not come back. The job goes back to what was saved 100 steps before it was
 * first off, or earlier, and leaves out the batches from there to where it ended. Retention keeps
 * something from then; where that is gone the job is held, and does not begin anew by itself. Its
 * systems are checked: of one or two none can be compared with others.
 *
 * NAN_LOSS: the job goes back to its newest checkpoint and runs the same steps again, elsewhere if
 * it can. No number at that step on another system either: it is the data, or the code, and the job
 * has failed. If it gets past it, or a step has no number that had one before, it was the system,
 * which goes into quarantine.
 *
 * GRADIENT_OUTLIER: the system that it names likewise, and the job runs these steps again.
 *
 * A job goes back `divergence.max` times to before the same place; then it is held until somebody
 * lets it go on. With a checkpoint to go back to from beyond all of them it is another place, and
 * what was the fault of a system does not count. All of it is in JobState.divergence; nothing here
 * forgets a checkpoint. */
#ifndef WAFERD_CORE_DIVERGENCE_H
#define WAFERD_CORE_DIVERGENCE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "agent.pb-c.h"
#include "record.pb-c.h"

struct core;
struct ending;
struct job;

/* A spike begins before it shows: PaLM went back some 100 steps before it, and left out 200 to 500
 * batches. */
enum { DIVERGENCE_STEPS = 100 };

static inline void divergence_freep(Wafer__DivergenceState **state)
{
    wafer__divergence_state__free_unpacked(*state, NULL);
}

void divergence_doubt_systems(struct core *core, const struct job *job);

/* What follows from an attempt that ended so; `ending` has `trouble`. */
struct divergence_verdict {
    Wafer__Job__State state;            /* PENDING, HELD or FAILED */
    Wafer__DivergenceState *divergence; /* of the job from then on; the caller frees */
    char *text;                         /* what will be done about it; likewise; NULL: nothing */
    bool is_spent;                      /* nothing but `divergence.max` holds it */
};
struct divergence_verdict divergence_judge(struct core *core, struct job *job,
                                           const struct ending *ending);

/* The job is at this step. It may not have been looked at: nothing was wrong with those before. */
void divergence_passed(struct core *core, struct job *job, uint64_t step);

/* The job goes on from `step`: copy with that said of its last rollback, or NULL: there is nothing
 * to say. The caller frees, as of the next three. */
Wafer__DivergenceState *divergence_resumed(const Wafer__JobState *job, uint64_t step);
/* Somebody lets it go on: it may go back as often as at first. */
Wafer__DivergenceState *divergence_forgiven(const Wafer__JobState *job);
/* The same of one who wants it to go back to `step`; that is in the lineage, too. */
Wafer__DivergenceState *divergence_wanted(const struct core *core, const struct job *job,
                                          uint64_t step, uid_t uid);
/* Of a new job that goes on from where this one ended. */
Wafer__DivergenceState *divergence_inherited(const Wafer__JobState *ended);

/* What its next attempt leaves out, beside what the job itself says; borrowed. The array is the
 * caller's. */
Wafer__BatchWindow **divergence_windows(const Wafer__JobState *job, size_t *ret_count);

#endif
