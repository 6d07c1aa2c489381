/* array_limit — stops an array after `max_fails` of its tasks have failed.
 *
 * A failure is a task that has ended as FAILED, TIMEOUT or LOST. Ended tasks leave memory, so the
 * array keeps their count. Applying a record updates it, and a snapshot has it as an item.
 * An array that sends mail as a whole keeps that count too, and whether a task has started, has
 * been requeued or has been held. */
#ifndef WAFERD_CORE_JOB_ARRAY_LIMIT_H
#define WAFERD_CORE_JOB_ARRAY_LIMIT_H

#include "core/state/state.h"

Wafer__ArrayFailures array_failures(const struct array *array);
/* The hash of the state and a snapshot omit such an item. */
bool array_failures_are_empty(const Wafer__ArrayFailures *state);
/* This keeps the hash of the state current, so an array that leaves memory needs an empty item. */
void array_set_failures(struct core *core, struct array *array, const Wafer__ArrayFailures *next);
/* Apply Record.array_event. `job` is the task, or NULL if it has left memory. */
void array_note_event(struct core *core, const struct job *job, Wafer__NotifySpec__Event event);
/* Whether a task that has never started waits, because the array would reach its limit if the
 * pending retries failed. Otherwise a typo would start further tasks during each back-off. */
bool array_limit_pauses(const struct job *job);
/* Add `sign` to the array's count of pending retries, if the job is one. */
void array_limit_count(struct core *core, const struct job *job, int sign);
/* A record has changed the job, whose state was `before`. */
void array_limit_note_change(struct core *core, const struct job *job, Wafer__Job__State before);
bool array_limit_is_reached(const struct job *job);
/* In each array that has reached its limit, cancel the tasks that have never started. In one that
 * pauses, take them from the scheduler. */
void array_limit_settle(struct core *core);

#endif
