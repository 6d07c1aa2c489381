/* aliases — the flags and commands of Slurm and kubectl, mapped to ours. */
#ifndef WAFERD_CLI_OPTIONS_ALIASES_H
#define WAFERD_CLI_OPTIONS_ALIASES_H

#include "cli/options/command.h"

struct flag_alias {
    const char *spellings; /* separated by spaces, with their dashes */
    enum flag_id flag;     /* the alias applies to commands that have this flag */
    const char *advice;    /* NULL: it means `flag`; otherwise it is an error with this hint */
};

/* `spelling` is like "--time" or "-t". Returns NULL if this command has no such alias. */
const struct flag_alias *alias_find_flag(const struct verb *verb, const char *spelling);

/* Our command line for another tool's command, without "wafer"; or NULL. */
const char *alias_find_command(const char *name);
/* Other tools use this command both to stop a job and to forget one. */
bool alias_is_removal(const char *name);

#endif
