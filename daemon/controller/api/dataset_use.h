/* dataset_use — who has used a dataset, from the active jobs and the history. */
#ifndef WAFERD_API_DATASET_USE_H
#define WAFERD_API_DATASET_USE_H

#include "core/core.h"

struct daemon;

/* Add the users and copies to the response for `wafer data show`, and send it. */
void dataset_use_answer(struct daemon *daemon, const struct effect *effect);

/* Answer `wafer audit ls DATASET` with the events of the jobs that derive from it. */
void dataset_events_answer(struct daemon *daemon, const struct effect *effect);

#endif
