/* stop_loss — which steps a job would keep if Waferd stopped its attempt now. */
#ifndef WAFERD_CORE_FALLBACK_STOP_LOSS_H
#define WAFERD_CORE_FALLBACK_STOP_LOSS_H

#include "core/state/state.h"

/* A save whose backup has only begun counts, because a stop lets that backup finish. */
uint64_t stop_loss_saved_step(const struct job *job);
/* Whether the job saves at a stop. */
bool stop_loss_can_save(const struct job *job);
/* Whether the running job has steps beyond that save, and cannot save them at a stop. */
bool stop_loss_needs_save(const struct job *job);
/* The step from which the job's next attempt would continue. */
uint64_t stop_loss_kept_step(const struct job *job);

#endif
