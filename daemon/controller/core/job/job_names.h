/* job_names — finds the jobs in memory by their names.
 *
 * A job has the `name` of its job file, which never changes. A batch job may also have a *given
 * name*, which Slurm's commands show; see batch_given_name(). */
#ifndef WAFERD_CORE_JOB_NAMES_H
#define WAFERD_CORE_JOB_NAMES_H

#include "core/state/state.h"

typedef void job_names_fn(void *userdata, struct job *job);

/* Jobs are added in the order of their IDs. */
void job_names_add(struct core *core, struct job *job);
void job_names_remove(struct core *core, const struct job *job);
/* The job is about to get this job file. */
void job_names_change(struct core *core, struct job *job, const struct spec *spec);
void job_names_free(struct core *core);

/* The user's newest job with that name, or NULL. */
struct job *job_names_newest(const struct core *core, uid_t uid, const char *name);
/* The number of the user's active jobs and arrays with that name, apart from the job or array
 * `except`. It stops at LIMIT_NAMESAKES. */
uint32_t job_names_count(const struct core *core, uid_t uid, const char *name, uint64_t except);

/* Both visit the jobs of all users, in no order. This one takes a pattern of list_name_matches().
 */
void job_names_match(const struct core *core, const char *pattern, job_names_fn *each,
                     void *userdata);
/* The jobs with that name or given name. */
void job_names_walk(const struct core *core, const char *name, job_names_fn *each, void *userdata);

#endif
