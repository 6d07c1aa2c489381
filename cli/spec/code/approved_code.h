/* approved_code — records a program's files in code.files, so that its approval covers them. */
#ifndef WAFERD_CMD_APPROVED_CODE_H
#define WAFERD_CMD_APPROVED_CODE_H

#include "cli/options/command.h"
#include "job.pb-c.h"

/* The job must have `program` and `code`. Returns an exit status. */
int approved_code_record(const struct command *command, Wafer__JobSpec *spec);

#endif
