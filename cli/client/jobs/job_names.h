/* job_names — names that several of the user's jobs have.
 *
 * A *name* means the newest job or array with that name. A *pattern*, such as sweep*, means all of
 * them. Functions return 0, or an exit code after a message. */
#ifndef WAFERD_CLI_JOB_NAMES_H
#define WAFERD_CLI_JOB_NAMES_H

#include "api.pb-c.h"
#include "cli/client/connection.h"

bool job_names_is_pattern(const char *text);

/* The user's jobs and tasks that match, active or ended, newest first. It is an error if there is
 * none. `ret` is an empty list. */
int job_names_select(const struct command *command, const char *pattern, Wafer__JobList *ret);

/* Warn if active jobs have this name besides the one that it means. `*connection` is opened
 * if it is NULL. */
int job_names_warn(const struct command *command, struct connection **connection, const char *name);
/* The same, if the caller has already asked for the job by that name. */
void job_names_warn_of_shown(const struct command *command, const char *name,
                             const Wafer__ShowResponse *show);

/* Warn that a fetch of `meant` by its name leaves out other ended jobs with that name. `fetched`
 * has the jobs that the name selects, such as the latest run of each task. */
int job_names_warn_of_earlier(const struct command *command, struct connection *connection,
                              const Wafer__Job *meant, const Wafer__JobList *fetched);

#endif
