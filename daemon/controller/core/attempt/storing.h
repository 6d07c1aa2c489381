/* storing — jobs that have given up their systems while their last backup goes on.
 *
 * Such a job is still RUNNING, and `state.systems` still says which host has its attempt. But it
 * does not hold those systems: the scheduler, the quotas and the accounts ignore it, and no time or
 * cost limit applies to it. `system->storing` points to it instead of `system->job`.
 *
 * A system has at most one storing job. The next job that finishes there keeps the system until the
 * earlier backup has ended, so a slow vault delays new jobs and does not fill the host's disk.
 *
 * Giving up the systems changes no order. A job keeps them if other jobs wait for its end. A job
 * that begins to wait later keeps its place in the queue. Both rules end if the backup stalls. */
#ifndef WAFERD_CORE_ATTEMPT_STORING_H
#define WAFERD_CORE_ATTEMPT_STORING_H

#include "core/state/state.h"

bool job_is_storing(const struct job *job);
/* Whether the job has an attempt, and other jobs cannot use its systems. */
bool job_holds_systems(const struct job *job);
uint32_t job_held_count(const struct job *job);
/* `until_us`, or the time when the current attempt gave up its systems if that is earlier. */
int64_t job_held_until_us(const struct job *job, int64_t until_us);

/* Whether the job's attempt may give up its systems once its program has finished. */
bool storing_is_allowed(const struct core *core, const struct job *job);
/* The job's host repeats this report every second. */
void storing_reported(struct core *core, struct job *job, const Wafer__Progress *report);
/* 0 unless the job's program has succeeded, and the job ends with its backup. */
Wafer__Job__LastBackup job_last_backup(const struct core *core, const struct job *job);
/* Whether the job is storing, and its backup has not stalled. `job` may be NULL. */
bool storing_ends_soon(const struct core *core, const struct job *job);
/* For changes.c: the job is storing from now on, or no longer. */
void storing_follow(struct core *core, struct job *job, bool is_storing);

/* The storing job whose output directory the pending `job` would write to, or NULL. */
const struct job *storing_blocker(const struct core *core, const struct job *job);

/* Whether the system's host has any attempt on it, including one that is storing. */
bool system_has_attempt(const struct system *system);
/* The job that the system's view names. A drained system is not idle until its backup has ended,
 * because an operator may restart the host then. */
const struct job *system_shown_job(const struct system *system);
/* Like system_jobs() and system_foreach_job(), but they include the storing job. */
struct job **system_attempts(const struct system *system,
                             struct job *ret[static LIMIT_SHARERS + 2]);
#define system_foreach_attempt(system, each)                                                       \
    for (struct job * each##_all[LIMIT_SHARERS + 2],                                               \
         **each##_next = system_attempts(system, each##_all), *(each);                             \
         ((each) = *each##_next++);)

/* The job's output directory with its id and array index filled in, or NULL. Other variables stay,
 * because only the host knows them. The caller frees it. */
char *job_output_dir(const Wafer__JobSpec *spec, const Wafer__JobState *job);
/* A warning for a new job whose restart may be held, because another job of that user has the same
 * output directory; or NULL. The caller frees it. */
char *output_dir_sharing_warning(const struct core *core, const Wafer__JobSpec *spec, uint32_t uid);
/* Whether it is held because its output directory may have another run's save. */
bool job_is_held_for_saves(const struct job *job);
/* The same, and its program gets the resume point, so that `wafer release --save` helps. */
bool job_needs_chosen_save(const struct job *job);

#endif
