/* listing — all queues or all systems of the controller.
 *
 * Each function prints its own errors and returns an exit code, as those of connection.h do. */
#ifndef WAFERD_CLI_LISTING_H
#define WAFERD_CLI_LISTING_H

#include "cli/client/connection.h"

int connection_queues(struct connection *connection, Wafer__Response **ret);
int connection_systems(struct connection *connection, Wafer__Response **ret);

/* A role may allow submitting but not listing. */
enum listing_need {
    LISTING_REQUIRED,
    LISTING_OPTIONAL, /* if the controller refuses, `*ret` stays NULL and nothing is printed */
};

/* The same, on a connection of their own. */
int listing_queues(const struct command *command, enum listing_need need, Wafer__Response **ret);
int listing_systems(const struct command *command, enum listing_need need, Wafer__Response **ret);

/* The requests alone, for a caller that sends them in another way. Their bodies are shared. */
Wafer__Request listing_queues_request(void);
Wafer__Request listing_systems_request(void);

#endif
