/* erasures — finds the jobs that derive from a dataset, and certifies its erasure.
 *
 * A survey is one pass over all jobs. It either answers a client, or gives the sweeper the jobs
 * that still have data. A survey of an erased dataset that finds no data left signs the
 * certificate. */
#ifndef WAFERD_API_DISPOSAL_ERASURES_H
#define WAFERD_API_DISPOSAL_ERASURES_H

#include "runtime/daemon.h"

struct erasures;

struct erasures *erasures_new(struct daemon *daemon);
void erasures_free(struct erasures *erasures);

void erasures_answer(struct erasures *erasures, const struct effect *effect);
/* Make every unfinished erasure due for another survey. */
void erasures_recheck(struct erasures *erasures);
bool erasures_are_due(const struct erasures *erasures);
/* Continue a survey, and begin those that are due if `may_begin`. True: call again soon. */
bool erasures_turn(struct erasures *erasures, bool may_begin);

#endif
