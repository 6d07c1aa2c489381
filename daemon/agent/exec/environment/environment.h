/* environment — the variables and arguments of each rank.
 *
 * A job inherits nothing from the agent. In rising precedence, it gets defaults, program.env_file
 * or the submitter's environment, program.env, its secrets, the variables of its systems, and the
 * variables that describe the job.
 */
#ifndef WAFERD_EXEC_ENVIRONMENT_ENVIRONMENT_H
#define WAFERD_EXEC_ENVIRONMENT_ENVIRONMENT_H

#include "base/diag.h"
#include "base/strings.h"
#include "spool/attempt.h"

/* Read each secret from the owner's private file of that name. A replica's new key and the
 * exported values that look like credentials follow them in `ret`, so that they are masked too. */
int secrets_read(const struct attempt *attempt, struct strings *ret, struct diag *diag);
/* The NAME=VALUE entries of program.env_file, or else of the submitter's environment. The latter is
 * optional: if it is left out, the result is 0, and `diag` has a sentence for the user. Otherwise
 * a success leaves `diag` empty. `diag` may be NULL. */
int exports_read(const struct attempt *attempt, struct strings *ret, struct diag *diag);

struct process_role {
    Wafer__Program__Launch launch; /* selects the variables for distributed training */
    uint32_t rank;                 /* on this host */
};

/* Also expands the job's variables in `words`. */
void environment_make(const struct attempt *attempt, const struct start_facts *facts,
                      const struct strings *exported, struct process_role role,
                      struct strings *words, struct strings *ret_variables);
const char *environment_get(const struct strings *variables, const char *name); /* or NULL */
/* Replace the job's variables in a path. The caller frees the result. */
char *environment_expand(const struct attempt *attempt, const char *text);
/* A variable of program.env or of the submitter's environment, or NULL. The caller frees it. */
char *environment_submitted(const struct attempt *attempt, const char *name);
/* The value in the agent's Slurm step. NULL if it is unset, or outside a Slurm pool. */
const char *environment_of_step(const struct attempt *attempt, const char *name);
/* For start_facts.has_own_mlflow_run. This reads the code in the current directory. */
bool environment_code_chooses_mlflow_run(const struct attempt *attempt);

#endif
