/* git_state — the commit that a program is submitted from. */
#ifndef WAFERD_CLI_GIT_STATE_H
#define WAFERD_CLI_GIT_STATE_H

#include "job.pb-c.h"

/* NULL if the absolute path `directory` is not in a Git work tree, or git is not installed.
 * Untracked files do not make it dirty, as with `git describe --dirty`. */
Wafer__CodeSpec *git_state(const char *directory);

#endif
