/* runs — which jobs are runs of the same job. Pure.
 *
 * The *runs* of a job or task are its first submission, and the jobs that `wafer rerun` and
 * `wafer resume` have made from any of its runs. A rerun names the first submission in a label, and
 * a resumed job has `resumed_from`. A drill also has `resumed_from`, but it has another name.
 *
 * Anyone can set the label, so a caller links only the jobs of users whom it trusts. */
#ifndef WAFERD_CLI_RUNS_H
#define WAFERD_CLI_RUNS_H

#include <stdbool.h>

#include "api.pb-c.h"
#include "base/map.h"

/* Equal for all runs of one job or task. */
struct run_key {
    uint64_t origin; /* the job or array that was submitted first */
    uint64_t array;  /* the first array that had this task; 0 if it is not a task */
    uint32_t index;
};

struct run {
    Wafer__Job *job;
    struct run_key key;
    const struct run *later; /* the next run of the same job or task; NULL for the latest */
};

struct runs {
    struct run *items; /* newest first */
    size_t count;
    struct map by_id;
};

/* Make one run of each job. `jobs` may be in any order, and `ret` borrows its items. */
void runs_link(const Wafer__JobList *jobs, struct runs *ret);
const struct run *runs_find(const struct runs *runs, uint64_t id); /* or NULL */
void runs_done(struct runs *runs);
static inline void runs_donep(struct runs *runs)
{
    runs_done(runs);
}

/* The earlier job or array that runs_link() needs to find this job's key; 0 if there is none. */
uint64_t run_source(const Wafer__Job *job);
/* False if the job is certainly not a later run of a task. */
bool run_may_repeat_task(const Wafer__Job *job);

/* The ID that means the job, or its whole array. */
static inline uint64_t run_submission(const Wafer__Job *job)
{
    return job->has_array_id ? job->array_id : job->id;
}

bool run_has_checkpoint(const Wafer__Job *job);
bool run_has_failed(const Wafer__Job *job); /* it has ended without success */

/* These compare the job files of two runs. */
bool runs_have_same_arguments(const Wafer__JobSpec *a, const Wafer__JobSpec *b);
bool runs_have_same_environment(const Wafer__JobSpec *a, const Wafer__JobSpec *b);

#endif
