/* comparison — finds out whether the checkpoints in place that a command shows have changed.
 *
 * The controller never sees their files, so the client compares those that are on its own machine.
 * It does so only for output that people read, and for a limited number of rows. */
#ifndef WAFERD_CLI_COMPARISON_H
#define WAFERD_CLI_COMPARISON_H

#include "cli/client/connection.h"

struct comparison { /* zeroed, apart from `command` */
    const struct command *command;
    struct connection *connection;
    unsigned count;
};

/* Set the detail to IN_PLACE_CHANGED if the save or the model has changed or is missing. */
void comparison_check(struct comparison *comparison, Wafer__Checkpoint *checkpoint);
/* The same for the newest checkpoint of one of the user's own jobs. */
void comparison_check_job(struct comparison *comparison, Wafer__Job *job);
void comparison_donep(struct comparison *comparison);

#endif
