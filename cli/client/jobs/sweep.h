/* sweep — all tasks of an array, and a summary of them.
 *
 * An array's ID means its own tasks. Its name means the latest run of each task, so it includes the
 * jobs that `wafer rerun` and `wafer resume` have made of them. */
#ifndef WAFERD_CLI_SWEEP_H
#define WAFERD_CLI_SWEEP_H

#include <stdio.h>

#include "base/strings.h"
#include "cli/client/connection.h"
#include "cli/client/jobs/runs.h"
#include "cli/client/jobs/sweep_failures.h"

struct sweep {
    uint64_t id;
    Wafer__JobList *tasks; /* NULL: the target is no array */
    struct strings warnings;
    struct sweep_failures failures; /* for sweep_print() */
};

/* `job` is the controller's answer for `target`. Returns an exit status. */
int sweep_read(struct connection *connection, const Wafer__Target *target, const Wafer__Job *job,
               struct sweep *ret);
/* The tasks of the job's array that ended without success, and that no later job has resumed or
 * repeated. The list may be empty. It is NULL if the job is not in an array. */
int sweep_read_unresumed(struct connection *connection, const Wafer__Job *job, struct sweep *ret);
/* For sweep_print(): each distinct warning of the first tasks. */
void sweep_read_warnings(struct connection *connection, struct sweep *sweep);
void sweep_done(struct sweep *sweep);
static inline void sweep_donep(struct sweep *sweep)
{
    sweep_done(sweep);
}

/* The task that stands for the array where only one fits: the first active one, or else the first
 * that has failed, or else the first. */
Wafer__Job *sweep_representative(const struct sweep *sweep);
/* "array 7 sw: 10 succeeded, 2 failed (7_3 7_5)". The caller frees it. */
char *sweep_summary(const struct sweep *sweep);
/* The task to describe instead of `job`, so that the array does not look successful; or NULL.
 * Output for scripts always describes the job whose numeric ID was given. */
const Wafer__Job *sweep_substitute(const struct command *command, const Wafer__Target *target,
                                   const struct sweep *sweep, const Wafer__Job *job);
/* Set the job's `array_summary` if the target is an array. */
void sweep_attach_summary(const struct sweep *sweep, Wafer__Job *job);
/* If the target is an array, print its summary on standard error. Returns the exit status of its
 * first failed task, or 0. */
int sweep_note(const struct command *command, struct connection *connection,
               const Wafer__Target *target, const Wafer__Job *job);
void sweep_print_heading(const struct command *command, const struct sweep *sweep);
/* The page of `wafer show`: the summary, the best task and a table. `spec` may be NULL. */
int sweep_print(const struct command *command, const struct sweep *sweep,
                const Wafer__JobSpec *spec);

#endif
