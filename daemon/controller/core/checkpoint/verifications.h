/* verifications — clients that wait for the result of `wafer checkpoint verify`. */
#ifndef WAFERD_CORE_CHECKPOINT_VERIFICATIONS_H
#define WAFERD_CORE_CHECKPOINT_VERIFICATIONS_H

#include "core/state/state.h"

/* Answer who waited for this verdict. */
void verifications_done(struct core *core, const struct input *input);
/* Somebody waits for a verdict on that checkpoint. */
bool verifications_has(const struct core *core, uint64_t number);
/* For changes.c: a checkpoint changed that somebody may wait for. */
void verifications_follow(struct core *core, const Wafer__CheckpointState *next);

#endif
