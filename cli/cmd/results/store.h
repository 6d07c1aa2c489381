/* store — finds the copies that `wafer ckpt store` has made. */
#ifndef WAFERD_CLI_STORE_H
#define WAFERD_CLI_STORE_H

#include "cli/client/connection.h"

/* Whether one of `jobs` has a copy of this checkpoint in the vault. */
bool store_has_copy(struct connection *connection, const Wafer__JobList *jobs,
                    const Wafer__Checkpoint *checkpoint);

#endif
