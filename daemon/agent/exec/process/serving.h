/* serving — runs the program of a service's replica under wafer-replica. */
#ifndef WAFERD_EXEC_PROCESS_SERVING_H
#define WAFERD_EXEC_PROCESS_SERVING_H

#include "exec/environment/environment.h"

/* Add the wrapper to the command, if the job is a replica. */
void serving_wrap(const struct attempt *attempt, struct strings *arguments);
/* NULL until the replica has been ready. Borrowed until the next call. */
Wafer__ReplicaEndpoint *serving_endpoint(const struct attempt *attempt);

#endif
