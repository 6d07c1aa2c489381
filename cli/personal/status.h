/* status — waits for the agents of a personal controller, and says which systems can run jobs.
 * An int result is 0, or an exit status after a message. */
#ifndef WAFERD_CLI_STATUS_H
#define WAFERD_CLI_STATUS_H

#include "cli/client/connection.h"
#include "site.pb-c.h"

struct status {
    Wafer__Response *systems, *queues;
};

void status_done(struct status *status);
static inline void status_donep(struct status *status)
{
    status_done(status);
}

/* Wait until the local agent is connected, and fail with the reason if it cannot be. The same holds
 * for the ssh host `added`, unless that is NULL. Other ssh hosts get a few seconds. */
int status_await(const struct command *command, const Wafer__Site *site, const char *added,
                 struct connection *connection, struct status *ret);

/* One line for each pool, and for each ssh host. */
void status_print(const struct command *command, const Wafer__Site *site,
                  const struct status *status);
/* Warn of each pool in which no job can start. */
void status_warn(const struct command *command, const Wafer__Site *site,
                 const struct status *status);
/* All zero if the controller does not tell. Waits a few seconds for a vault that is freeing space.
 */
Wafer__PersonalVault status_vault(struct connection *connection);
/* Say what the vault has freed since the controller started, and whether it is still full. */
void status_report_vault(const struct command *command, struct connection *connection);

bool system_is_connected(const Wafer__System *system);

#endif
