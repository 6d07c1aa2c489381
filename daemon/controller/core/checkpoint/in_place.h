/* in_place — checkpoints that are only in the user's directory.
 *
 * Such a checkpoint has `in_place` set, because its backup failed, was skipped or was freed. Its
 * `state` goes on to DELETED while the rest of that backup is removed, but its record stays. The
 * controller never sees its files: the host or the client that uses it compares them. */
#ifndef WAFERD_CORE_CHECKPOINT_IN_PLACE_H
#define WAFERD_CORE_CHECKPOINT_IN_PLACE_H

#include "core/state/state.h"

/* Whether a job may start from it. */
static inline bool checkpoint_is_usable(const Wafer__CheckpointState *state)
{
    return state->state == WAFER__CHECKPOINT__STATE__VERIFIED || state->in_place;
}

/* What the job continues from, if that is in place. Otherwise NULL. */
const Wafer__CheckpointState *in_place_to_resume(const struct job *job);
/* The checkpoint of resume.init_from, if it is in place and the job has stored no checkpoint. */
const Wafer__CheckpointState *in_place_initial(const struct job *job);
/* The host that has the job's save in place, or else its base model. NULL: there is none. */
const char *in_place_host(const struct job *job);
/* Add those two checkpoints to the job's start order, which borrows from `room`. */
void in_place_describe_start(const struct job *job, Wafer__InPlaceStart *room,
                             Wafer__StartJob *start);

/* `newest` has become usable. End the records that it replaces, and all but the last few. */
void in_place_trim(struct core *core, const struct checkpoint *newest);

/* The text of a refusal to pin, register or serve it. The caller frees it. */
char *in_place_refusal(const Wafer__CheckpointState *state);

#endif
