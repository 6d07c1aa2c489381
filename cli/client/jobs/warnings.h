/* warnings — prints the JOB_WARNING events of the jobs that a command waits for or fetches.
 *
 * Each text is printed on stderr, once for a job or an array. --quiet suppresses them, except in
 * Slurm's commands, which set that flag themselves. */
#ifndef WAFERD_CLI_WARNINGS_H
#define WAFERD_CLI_WARNINGS_H

#include "base/map.h"
#include "base/strings.h"
#include "cli/client/connection.h"

/* The caller sets the first two fields, and zeroes the others. */
struct warnings {
    const struct command *command;
    bool omits_job;                /* all jobs belong to one submission, so the lines name none */
    struct connection *connection; /* the caller's own carries streams */
    struct map printed;            /* a set of hashes */
    struct map counts;             /* job ID -> the warning_count that has been read */
};

void warnings_done(struct warnings *self);
static inline void warnings_donep(struct warnings *self)
{
    warnings_done(self);
}

/* Whether warnings_print() may print something for this view. */
bool warnings_are_due(const struct warnings *self, const Wafer__Job *job);
/* Print the job's new warnings. This asks the controller only if the view counts new ones. */
void warnings_print(struct warnings *self, const Wafer__Job *job);
/* Print a warning that the caller has read in the job's log. Requires `omits_job`. */
void warnings_print_logged(struct warnings *self, const char *text);

#endif
