/* siblings — the other personal controllers in the user's home directory.
 *
 * A sibling belongs to another machine that shares the home, or to this machine under an earlier
 * host name. Only the user can tell which, unless the sibling is running here.
 * An int result is 0, or an exit status after a message. */
#ifndef WAFERD_CLI_SIBLINGS_H
#define WAFERD_CLI_SIBLINGS_H

#include "cli/options/command.h"
#include "cli/options/personal.h"

/* Make this host name stand for the controller `name`, and point `personal` to it. */
int siblings_adopt(const struct command *command, const char *name, struct personal *personal);
/* If `personal` was found running under an earlier host name, keep using it after it stops. */
void siblings_keep(const struct command *command, const struct personal *personal);

/* Name the siblings that run on this machine, and the stopped ones that may have unfinished jobs.
 * If `personal` is new, name all stopped ones. */
void siblings_report(const struct command *command, const struct personal *personal, bool is_new);

/* Only its own process can read a controller's jobs, so `wafer down` records their number.
 * -1: the controller runs, so the number is unknown. */
void siblings_record_jobs(const struct personal *personal, int64_t unfinished);

#endif
