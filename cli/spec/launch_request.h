/* launch_request — decides whether the command of `wafer run` starts once, or once for each rank.
 *
 * A job asks for ranks with --launch, --ranks-per-system or --systems, with a framework that trains
 * on several ranks, or with a launcher. Any other command runs once, and may have only one GPU. */
#ifndef WAFERD_CLI_LAUNCH_REQUEST_H
#define WAFERD_CLI_LAUNCH_REQUEST_H

#include "cli/options/command.h"
#include "job.pb-c.h"

/* Whether --launch or --set gives program.launch. */
bool launch_request_names_mode(const struct command *command);
/* Whether launch_request_resolve() decides the mode. It does for `wafer run` without --pty, and for
 * a repeated job that had the default mode. This removes that mode, so call it before a framework
 * fills in its own. */
bool launch_request_begin(const struct command *command, Wafer__Program *program);
/* Set program.launch, unless a framework has. Returns an exit status. */
int launch_request_resolve(const struct command *command, Wafer__JobSpec *spec);

#endif
