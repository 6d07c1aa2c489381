/* allocation — a job that srun or salloc submits, and that ends with that command. */
#ifndef WAFERD_CLI_SLURM_ALLOCATION_H
#define WAFERD_CLI_SLURM_ALLOCATION_H

#include "cli/options/command.h"
#include "import/import.h"

struct allocation {
    const char *name;      /* unless an option gives one */
    char **words;          /* the command that runs once, on the job's first node */
    const char *immediate; /* seconds that it may wait, "" for one; NULL: no limit */
    bool has_terminal;
    bool is_announced; /* print its start and its end, as salloc does */
    bool is_detached;  /* return once it runs, and leave it running */
};

/* `notes` has the job's options. Returns as a command of slurm.h does. */
int allocation_run(struct command *command, const struct allocation *job,
                   struct import_notes *notes);

#endif
