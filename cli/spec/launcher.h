/* launcher — keeps a command that starts its own ranks from running once for each rank. */
#ifndef WAFERD_CLI_LAUNCHER_H
#define WAFERD_CLI_LAUNCHER_H

#include "cli/options/command.h"
#include "job.pb-c.h"

/* For a program without program.launch: start a known launcher once on each host, and add the
 * variables that it needs to program.env. Say so if another command than Python will run several
 * times. */
void launcher_choose_mode(const struct command *command, Wafer__JobSpec *spec);
/* Warn of a launcher's option that selects GPUs by their index on the host, and of a container
 * that the job starts itself. */
void launcher_warn(const struct command *command, const Wafer__JobSpec *spec);

#endif
