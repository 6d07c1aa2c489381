/* redirect — keeps drills and pilot runs out of the user's output directory.
 *
 * They use their private directory instead. A command that passes ${WAFER_OUTPUT_DIR} to its
 * program gets that path. The program may still write to the user's directory, so that is
 * *read-only*. For any other command it is *hidden*: the private directory is mounted over it.
 *
 * A drill's working directory is *overlaid*, and so is an output directory that contains a working
 * directory. The program writes to an overlay in memory, or finds the directory read-only if it can
 * have no overlay.
 *
 * On a host that forbids mounts, io/write_ban.h makes a directory read-only, and none can be
 * hidden. A run that cannot have its protection is refused. A container has no overlay. */
#ifndef WAFERD_EXEC_ISOLATION_REDIRECT_H
#define WAFERD_EXEC_ISOLATION_REDIRECT_H

#include "spool/attempt.h"

#define REDIRECT_OPTION "--redirect"

bool redirect_is_needed(const struct attempt *attempt);
/* Call this in the working directory. It clears `output_dir`, and may set `hidden_dir`,
 * `read_only_dir`, `overlaid_dir` and `lacks_mounts`. */
int redirect_prepare(struct attempt *attempt, struct diag *diag);
/* Add the words that come before the command, if any. */
void redirect_add_prefix(const struct attempt *attempt, struct strings *arguments);
/* wafer-run --redirect PRIVATE HIDDEN COMMAND...
 * wafer-run --redirect read-only|overlay|ban DIRECTORY SCRATCH TMPDIR COMMAND...
 * Returns only on failure. */
int redirect_main(char **arguments);

#endif
