/* env_diff — the variables of two jobs that their job files do not show; see spec/private_env.h. */
#ifndef WAFERD_CLI_ENV_DIFF_H
#define WAFERD_CLI_ENV_DIFF_H

#include "api.pb-c.h"
#include "cli/options/command.h"

/* `name` is NULL for a file whose variables are unknown; `value` is then its path. */
typedef void env_diff_add(void *userdata, const char *name, const char *value, bool is_secret);

/* Call `add`, with the userdata of the job, for each value that a comparison needs beside
 * program.env. Equal variables of the shell are omitted. Both jobs must have a spec. */
void env_diff_collect(const struct command *command, const Wafer__ShowResponse *shows[2],
                      env_diff_add *add, void *userdata[2]);

#endif
