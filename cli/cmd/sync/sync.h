/* sync — `--sync DIR`: a job runs in a lasting directory of a cluster, which gets the project's
 * current files at each submission.
 *
 * The job is submitted as held, so nothing is copied for a job that the controller refuses, and
 * nothing runs before its files are there. An int result is 0, or an exit status after a message.
 */
#ifndef WAFERD_CLI_SYNC_H
#define WAFERD_CLI_SYNC_H

#include "cli/client/connection.h"
#include "cli/cmd/sync/shell.h"
#include "cli/personal/remote_pools.h"

struct sync {
    struct login_shell shell; /* open if the job has --sync */
    char *lock_path;
};

/* The pool that --sync is for: the job's own, or else its fallback. NULL if neither is a cluster
 * behind ssh. `site` may be NULL. */
const char *sync_pool_of(const Wafer__Site *site, const Wafer__JobSpec *spec);

/* Call this before the job file is completed. The file of an earlier job with --sync, as from
 * `wafer rerun`, gets its local working directory back. */
void sync_restore_source(const struct command *command, Wafer__JobSpec *spec);
/* If the job has --sync, check it, log in, and give it the cluster's working directory. */
int sync_prepare(struct sync *sync, const struct command *command, Wafer__JobSpec *spec);
/* Copy the files for the `count` held jobs of `*response`. Then release them, unless --hold was
 * given, and replace `*response`. A failure cancels the jobs, and so does the end of this process.
 * With --key they stay held instead, so that the same command can complete them. */
int sync_send(struct sync *sync, const struct command *command, struct connection **connection,
              const Wafer__JobSpec *spec, size_t count, Wafer__Response **response);
/* Refuse to resume a job that sync_send() has cancelled, because it would run older files. */
int sync_check_resume(const struct command *command, struct connection *connection,
                      Wafer__Target *target);
void sync_done(struct sync *sync);
static inline void sync_donep(struct sync *sync)
{
    sync_done(sync);
}

#endif
