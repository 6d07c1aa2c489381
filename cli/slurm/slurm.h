/* slurm — Slurm's client commands, which are links to wafer. See wafer-slurm(1).
 *
 * Standard output has only what Slurm's command would print. A command returns 0, SLURM_DONE, or
 * another number after a message; the process then exits with 1, as Slurm's commands do. */
#ifndef WAFERD_CLI_SLURM_H
#define WAFERD_CLI_SLURM_H

#include <getopt.h>

#include "batch/batch_script.h"
#include "cli/options/command.h"

#define SLURM_DONE         (-1)             /* it has printed its help or its version */
#define SLURM_EXIT(status) (256 + (status)) /* exit with this status instead of 1 */

/* Ids of long options that have no letter start here. */
enum { OPTION_IGNORED = 256, OPTION_ME, OPTION_OWN };

/* Parse as getopt_long() does, and call `apply` for each option. An option's letter is its id.
 * Afterwards the operands start at argv[optind]. */
int slurm_parse(const struct command *command, int argc, char **argv, const struct option *options,
                int (*apply)(void *userdata, int id, const char *value), void *userdata);
int slurm_fail(const struct command *command, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

int sbatch_run(struct command *command, int argc, char **argv);
int srun_run(struct command *command, int argc, char **argv);
int squeue_run(struct command *command, int argc, char **argv);
int sacct_run(struct command *command, int argc, char **argv);
int sstat_run(struct command *command, int argc, char **argv);
int seff_run(struct command *command, int argc, char **argv);
int salloc_run(struct command *command, int argc, char **argv);
int sacctmgr_run(struct command *command, int argc, char **argv);
int scancel_run(struct command *command, int argc, char **argv);
int scontrol_run(struct command *command, int argc, char **argv);
int sinfo_run(struct command *command, int argc, char **argv);

#endif
