/* states — Slurm's words for the state of a job.
 *
 * Clients take a word that they do not know for a final state, or abort. So a job that may still
 * run is only ever PENDING or RUNNING. */
#ifndef WAFERD_CLI_SLURM_FORMAT_STATES_H
#define WAFERD_CLI_SLURM_FORMAT_STATES_H

#include <stdbool.h>

#include "api.pb-c.h"

enum slurm_state { /* in the order of their codes, by which squeue sorts */
                   SLURM_CANCELLED,
                   SLURM_COMPLETED,
                   SLURM_FAILED,
                   SLURM_NODE_FAIL,
                   SLURM_OUT_OF_MEMORY,
                   SLURM_PENDING,
                   SLURM_RUNNING,
                   SLURM_TIMEOUT,
                   SLURM_STATES,
};
#define SLURM_ACTIVE_STATES (1u << SLURM_PENDING | 1u << SLURM_RUNNING)

enum slurm_state slurm_state_of(const Wafer__JobRow *row);
unsigned slurm_states_of(Wafer__Job__State state); /* as bits, all that such a job may have */
const char *slurm_state_name(enum slurm_state state);
const char *slurm_state_code(enum slurm_state state);
/* A name, a code or "all", as bits. A state that only Slurm has gives none. */
bool slurm_states_parse(const char *text, unsigned *ret);
const char *slurm_reason_of(const Wafer__JobRow *row);
/* The priority class, counted as in Slurm: from 1 for p3 to 4 for p0, and 0 for a held job. */
unsigned slurm_priority_of(const Wafer__JobRow *row);
const char *slurm_qos_of(const Wafer__JobRow *row);

#endif
