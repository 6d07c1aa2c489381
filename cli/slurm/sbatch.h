/* sbatch — submitting a script, which sbatch and srun share. */
#ifndef WAFERD_CLI_SLURM_SBATCH_H
#define WAFERD_CLI_SLURM_SBATCH_H

#include "base/buffer.h"
#include "cli/client/connection.h"
#include "import/import.h"

struct script {
    const char *name; /* of the job, unless an option gives one */
    const char *path; /* "-": it has no file */
    struct buffer text;
    char **arguments; /* up to a NULL */
};

/* `notes` has the options of the command line, and gets those of the script. These return 0, or an
 * exit status after a message. */
int sbatch_describe(struct command *command, const struct script *script,
                    struct import_notes *notes, Wafer__JobSpec **ret);
/* --test-only */
int sbatch_test(const struct command *command, Wafer__JobSpec *spec);
/* --help or --version. `own_options` are lines that follow the options of sbatch. */
int sbatch_print_help(const struct command *command, const struct sbatch_call *call,
                      const char *operands, const char *own_options);

#endif
