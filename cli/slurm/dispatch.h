/* dispatch — runs the Slurm command whose name wafer was called by. */
#ifndef WAFERD_CLI_SLURM_DISPATCH_H
#define WAFERD_CLI_SLURM_DISPATCH_H

#include <stdbool.h>

bool slurm_is_command(const char *path);
int slurm_main(int argc, char **argv);

#endif
