/* job_csv — a list of jobs for a spreadsheet, with a column for each argument and each metric. */
#ifndef WAFERD_CLI_JOB_CSV_H
#define WAFERD_CLI_JOB_CSV_H

#include "cli/options/command.h"
#include "view.pb-c.h"

void job_csv_print(const struct command *command, const Wafer__JobList *jobs);

#endif
