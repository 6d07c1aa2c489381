/* origins — checkpoints of another job that a job starts from while it has none of its own.
 *
 * A job holds copies, newest first: `origin`, and with a resume that let us choose the older ones
 * that it may fall back on. Their jobs may be history; so a copy follows each record of its
 * checkpoint, and whatever a job holds is kept from deletion. */
#ifndef WAFERD_CORE_ORIGINS_H
#define WAFERD_CORE_ORIGINS_H

#include "core/state/state.h"

enum { ORIGINS_MAX = 8 }; /* each record of the job carries them */

struct origins { /* borrowed; newest first */
    Wafer__CheckpointState *states[ORIGINS_MAX];
    size_t count;
    bool weights_only;
};

/* Of an ended job: its own usable checkpoints, then what it may have started from itself. Only the
 * first may be in place. */
void origins_of(const struct core *core, const Wafer__JobState *ended,
                Wafer__CheckpointState *const *checkpoints, size_t count, struct origins *ret);
bool checkpoint_is_origin(const struct core *core, uint64_t number); /* of any job in memory */
/* NULL: the job has no such origin. */
const Wafer__CheckpointState *origin_numbered(const struct job *job, uint64_t number);
/* The newest that is stored and still good; NULL: none is. */
const Wafer__CheckpointState *origin_to_resume(const Wafer__JobState *job);
/* That one is read back again first. */
bool origin_is_awaited(const struct core *core, const struct job *job);
/* origin_base_model() for a job that resumes `ended`. NULL if it is no longer usable. */
const Wafer__CheckpointState *origin_inherited_base(const struct core *core, const Wafer__JobState *ended);
/* For changes.c: a job came (1) or left (-1); a checkpoint changed. */
void origins_count(struct core *core, const Wafer__JobState *state, int change);
void origins_follow(struct core *core, const Wafer__CheckpointState *next);

#endif
