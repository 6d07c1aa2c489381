/* stop_request — a signal that asks an attached command to cancel its job.
 *
 * SIGINT is one. For srun and salloc, so are SIGTERM and SIGHUP. Signals within a second count as
 * one: timeout(1) sends two, and Slurm's users press Ctrl-C twice. A later one ends the process. */
#ifndef WAFERD_CLI_STOP_REQUEST_H
#define WAFERD_CLI_STOP_REQUEST_H

#include "cli/options/command.h"

/* Call this before the job can exist. A repeated call keeps a request that has been made. */
void stop_request_catch(const struct command *command);
bool stop_request_is_made(void);
/* The job has been cancelled, so the next signal ends the process. */
void stop_request_settle(void);

#endif
