/* replaced_runs — finds the failed jobs that a rerun or a resumed job has replaced.
 * runs.h defines the runs of a job. */
#ifndef WAFERD_CLI_REPLACED_RUNS_H
#define WAFERD_CLI_REPLACED_RUNS_H

#include "api.pb-c.h"
#include "cli/options/command.h"

/* Which later run replaces a failed one. A run with other variables never does if it was submitted
 * before the failure, as in a sweep with `wafer rerun --env`. */
enum replacement {
    BY_SAME_ARGUMENTS, /* a run with other arguments is another experiment */
    BY_ANY_RUN,
};

/* Remove each failed run from `jobs` that a later run in `jobs` replaces, and print a note for it.
 * `jobs` is newest first. The removed runs are appended to `ret_omitted`, unless that is NULL.
 * Returns 0, or an exit status after a message. */
int replaced_runs_omit(const struct command *command, enum replacement replacement,
                       Wafer__JobList *jobs, Wafer__JobList *ret_omitted);

#endif
