/* submission — a request that makes a job carries a key: sent twice, it makes one job. */
#ifndef WAFERD_CLI_SUBMISSION_H
#define WAFERD_CLI_SUBMISSION_H

#include "cli/client/connection.h"

#define SUBMISSION_KEY_SIZE 33

/* The refusal for a job that ends while its files are being sent, for example because a dependency
 * has failed. The job was submitted nevertheless. */
#define SUBMISSION_ENDED "E_ENDED"

/* A new one that nobody can guess. */
void submission_key(char ret[static SUBMISSION_KEY_SIZE]);

/* Before a drill or pilot run of `spec`, which may be NULL: warn if it needs a private mount that
 * this machine forbids. The job's host may differ, so this refuses nothing. */
void submission_check_mount(const struct command *command, const Wafer__JobSpec *spec);

/* Whether the job of `response` is held and has never run, so that it still waits for its files.
 * With --key, an earlier command may have sent them. Sets `ret` to the job or its array. */
bool submission_is_held(Wafer__Response *response, Wafer__Target *ret);
/* Release such a job unless --hold was given, and replace `*response`, which has the job. After a
 * refusal with the code `expected`, which may be NULL, it returns 0 and keeps `*response`. */
int submission_release(const struct command *command, struct connection *connection,
                       Wafer__Target *target, const char *reason, const char *expected,
                       Wafer__Response **response);

/* Cancel what this command has submitted, over a new connection. `reason` may be NULL. */
int submission_cancel(const struct command *command, Wafer__Target *target, const char *reason);

#endif
