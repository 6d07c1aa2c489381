/* report — of jobs, what `wafer report` and `wafer show --attempts` tell. */
#ifndef WAFERD_CLI_REPORT_H
#define WAFERD_CLI_REPORT_H

#include "api.pb-c.h"
#include "cli/options/command.h"

struct connection;

/* Ask for one; the caller frees. Returns an exit code. */
int report_ask(struct connection *connection, Wafer__Target *target, Wafer__JobReport **ret);

/* A row for each attempt of the targets; for scripts the same documents as `wafer report`. */
int report_attempts(const struct command *command);

#endif
