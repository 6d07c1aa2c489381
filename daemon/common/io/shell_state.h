/* shell_state — the umask, soft limits and TMPDIR that a job gets from the shell that submits it.
 *
 * They travel as variables, as in Slurm:
 *
 *     WAFER_UMASK=0027  WAFER_LIMITS=core=0,nofile=1024,stack=unlimited  WAFER_TMPDIR=/scratch
 *
 * Limits that the user has not asked for end with `captured=1`. */
#ifndef WAFERD_IO_SHELL_STATE_H
#define WAFERD_IO_SHELL_STATE_H

#include <stdbool.h>

#include "base/strings.h"

#define UMASK_VARIABLE  "WAFER_UMASK"
#define LIMITS_VARIABLE "WAFER_LIMITS"
#define TMPDIR_VARIABLE "WAFER_TMPDIR"
/* An older job lacks it, and expects a private directory below that one. */
#define KEEPS_TMPDIR_VARIABLE "WAFER_KEEPS_TMPDIR"

/* Add this process's state, as NAME=VALUE. */
void shell_state_read(struct strings *ret);
/* Give each name without a value, as in "stack,core=0", this process's limit. The caller frees. */
char *shell_state_fill_limits(const char *text);

/* These ignore NULL, and whatever they cannot parse. The owner keeps all permissions. */
void shell_state_set_umask(const char *text);
/* Each is capped at the hard limit. With `keeps_higher`, captured limits only raise the present
 * ones. It allocates nothing, so it is safe after a fork. */
void shell_state_set_limits(const char *text, bool keeps_higher);

#endif
