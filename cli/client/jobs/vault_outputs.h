/* vault_outputs — notes on outputs that are only in the vault, as those of a snapshot job are. */
#ifndef WAFERD_CLI_VAULT_OUTPUTS_H
#define WAFERD_CLI_VAULT_OUTPUTS_H

#include "cli/client/connection.h"

/* After the submission of such a job: say whether and how its outputs can be fetched. */
void vault_outputs_announce(const struct command *command, struct connection *connection,
                            const Wafer__Job *job);
/* After a wait: name `wafer fetch` if `job` has such outputs. `of_array`: its whole array was
 * awaited; `of_several`: other jobs were too. */
void vault_outputs_note(const struct command *command, struct connection *connection,
                        const Wafer__Job *job, bool of_array, bool of_several);
/* At submission: warn if the job waits for a snapshot job, whose outputs it will not see.
 * With --init-from, warn only if its command and script do not pass that path on. */
void vault_outputs_warn_of_dependency(const struct command *command, struct connection *connection,
                                      const Wafer__JobSpec *spec);
/* At submission: warn if a snapshot job may be part of a restart chain: an array that runs one task
 * at a time, or a singleton. */
void vault_outputs_warn_of_chain(const struct command *command, const Wafer__JobSpec *spec);
/* After `wafer ckpt export NAME DIR`: warn if that is only one task of an array, or if the output
 * directory has ended up inside a directory of its own name. */
void vault_outputs_warn_of_export(const struct command *command, struct connection *connection,
                                  const char *name, const char *directory);

#endif
