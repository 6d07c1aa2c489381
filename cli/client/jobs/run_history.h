/* run_history — reads the jobs that runs_link() needs from the controller.
 *
 * Each function returns 0, or an exit status after a message. */
#ifndef WAFERD_CLI_RUN_HISTORY_H
#define WAFERD_CLI_RUN_HISTORY_H

#include "cli/client/connection.h"
#include "cli/client/jobs/runs.h"

/* Append the job with this ID, which may be the first task of an array, unless it is unknown. */
int run_history_job(struct connection *connection, uint64_t id, Wafer__JobList *ret);

int run_history_key(struct connection *connection, const Wafer__Job *job, struct run_key *ret);

/* Append the runs with this origin that belong to the caller or to `owner`. */
int run_history_of_origin(struct connection *connection, uint64_t origin, uint32_t owner,
                          Wafer__JobList *ret);

/* The ID of the caller's newest job, or 0. */
int run_history_newest(struct connection *connection, uint64_t *ret);

#endif
