/* data_states — the states of the datasets that a job's result has seen.
 *
 * UsedState.data_states has them in order: first those of the jobs that it derives from, then its
 * own. Consecutive attempts that find the same state share an entry. The list is bounded, but the
 * audit log has an entry for every attempt.
 *
 * 1. cli/spec/code/linked_data.c declares the datasets that a job's links and mounts lead into.
 * 2. Before the program starts, exec/files/data_check.c lists their files.
 * 3. This module records the result, and warns if model/files/data_state.c finds a change. */
#ifndef WAFERD_CORE_DATA_STATES_H
#define WAFERD_CORE_DATA_STATES_H

#include "core/state/state.h"

/* Give `start` the names and paths of the job's datasets. The caller frees the result, which holds
 * both arrays. */
char **data_states_describe_start(const struct core *core, const struct job *job,
                                  Wafer__StartJob *start);
/* Record the first report of the current attempt, and warn of changes. */
void data_states_reported(struct core *core, struct job *job, Wafer__DataState *const *reported,
                          size_t count);
/* Let `used` borrow the states that `parent` had seen when it wrote the checkpoint `origin`. If
 * that is NULL, it gets all. */
void data_states_inherit(Wafer__UsedState *used, const Wafer__JobState *parent,
                         const Wafer__CheckpointState *origin);

#endif
