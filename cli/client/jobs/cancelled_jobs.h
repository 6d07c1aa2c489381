/* cancelled_jobs — the jobs that a failure has cancelled, for the user who repeats the failed job.
 */
#ifndef WAFERD_CLI_CANCELLED_JOBS_H
#define WAFERD_CLI_CANCELLED_JOBS_H

#include "cli/client/connection.h"

/* Name the caller's jobs that were cancelled because `failed` did not succeed, directly or through
 * other jobs, and that have no later run. Print the command that repeats them. Returns 0, or an
 * exit status after a message. */
int cancelled_jobs_note(const struct command *command, struct connection *connection,
                        const Wafer__JobList *failed);

#endif
