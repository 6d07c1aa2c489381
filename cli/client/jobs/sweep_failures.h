/* sweep_failures — groups the tasks of an array that have ended in the same way without success. */
#ifndef WAFERD_CLI_SWEEP_FAILURES_H
#define WAFERD_CLI_SWEEP_FAILURES_H

#include "base/map.h"
#include "cli/client/connection.h"

struct sweep_failures { /* zeroed: none */
    struct failure_group *groups;
    size_t count, capacity;
    struct map repeats; /* by ID: the tasks after the first few of their group */
};

/* Equal failures have the same state, detail and last line of standard error. A log that the caller
 * may not read gives no line. `ret` borrows the tasks. */
void sweep_failures_read(struct connection *connection, const Wafer__JobList *tasks,
                         struct sweep_failures *ret);
void sweep_failures_print(const struct command *command, const struct sweep_failures *failures);
void sweep_failures_done(struct sweep_failures *failures);

#endif
