/* job_page — the screen of `wafer show`. */
#ifndef WAFERD_CLI_JOB_PAGE_H
#define WAFERD_CLI_JOB_PAGE_H

#include "api.pb-c.h"
#include "base/strings.h"
#include "cli/options/command.h"

/* `gpus`, unless it is NULL, names their model and host in place of the platform. `warnings` may be
 * NULL too. */
void job_page_print(const struct command *command, const Wafer__ShowResponse *show,
                    const char *gpus, const struct strings *warnings);
/* A line if the job has ended and no good checkpoint has its last step. */
void job_page_unsaved(const struct command *command, const char *name, const Wafer__Job *job);

/* What a restart of a running program would do, and the option that would help. */
void job_page_forecast(const struct command *command, const Wafer__Job *job);

/* The last lines that the failed rank of a program wrote to stderr. */
void job_page_stderr(const struct command *command, const Wafer__Job *job);

#endif
