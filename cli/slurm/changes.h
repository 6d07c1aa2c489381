/* changes — the commands of scontrol that change jobs. They return 0, or 1 after a message. */
#ifndef WAFERD_CLI_SLURM_CHANGES_H
#define WAFERD_CLI_SLURM_CHANGES_H

#include "cli/slurm/selection.h"

/* `verb` is hold, uhold, release, requeue or requeuehold. */
int changes_apply(struct selection *jobs, const char *verb, char **ids);
/* `words` are KEY=VALUE, and one of them is JobId. */
int changes_update(struct selection *jobs, char **words);

#endif
