/* commands — the programs within wafer-step. Each returns its exit status.
 *
 * Terms  A node is one system of a batch job. A step is one run of srun, and a task is one of its
 *        processes or the command of `wafer exec`.
 * Errors These are short-lived processes. They report an error with err(3) and free nothing. */
#ifndef WAFERD_STEP_COMMANDS_H
#define WAFERD_STEP_COMMANDS_H

#include <sys/types.h>

enum { CANNOT_EXECUTE = 127 };

/* Serve this host's tasks. The first host also runs `command`, which is the batch script. */
int batch_main(const char *directory, char **command);
/* Give this process the variables and commands that the script has, for `wafer exec`. */
void batch_enter(const char *directory);
/* Pass Slurm's signals to a native script until the child `shell` exits; see native.h. */
int proxy_main(const char *directory, pid_t shell);
int srun_main(int argc, char **argv);

#endif
