/* launcher — keeps a command that starts its own ranks from running once for each rank. */
#ifndef WAFERD_CLI_LAUNCHER_H
#define WAFERD_CLI_LAUNCHER_H

#include "cli/options/command.h"
#include "job.pb-c.h"

/* Whether the job has more than one rank in its own pool or in its fallback pool. */
bool launcher_has_several_ranks(const Wafer__JobSpec *spec);
/* Whether the command is a known launcher, or has a launcher's option for the number of ranks. */
bool launcher_is_in_command(const Wafer__Program *program);
/* Whether the command's shell text, or a shell script that it runs, cannot work without RANK or
 * another variable of torchrun. This reads the scripts. */
bool launcher_is_needed(const Wafer__Program *program);
/* For a program without program.launch: start a known launcher once on each host, and add the
 * variables that it needs to program.env. Say so if another command than Python will run several
 * times. */
void launcher_choose_mode(const struct command *command, Wafer__JobSpec *spec);
/* For a launcher to which that gives no mode, because the job has one rank or the command uses
 * $RANK. A launcher that needs variables of its own gets no mode here either, so that a rerun with
 * several ranks adds them. */
void launcher_choose_remaining_mode(Wafer__Program *program);
/* Warn of a launcher's option that selects GPUs by their index on the host, and of a container
 * that the job starts itself. */
void launcher_warn(const struct command *command, const Wafer__JobSpec *spec);

#endif
