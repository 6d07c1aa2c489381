/* allocation — the nodes of a batch job.
 *
 * On each host, the job has a private directory with the commands in `bin`, the files `launch` and
 * `allocation`, and the file `steps`, whose length counts steps and whose locks are CPUs in use. */
#ifndef WAFERD_STEP_ALLOCATION_H
#define WAFERD_STEP_ALLOCATION_H

#include "batch/batch_script.h"
#include "step.pb-c.h"
#include "task.pb-c.h"

int allocation_open_file(const char *name, int flags);
void *allocation_read_file(const char *name, const ProtobufCMessageDescriptor *type);

/* Set `tasks` of each node: in blocks of `per_node` if the tasks fit so, else evenly. */
void allocation_distribute(Wafer__Allocation__Node **nodes, size_t count, uint32_t tasks,
                           uint32_t per_node);

/* The CPUs that the job has requested there, or in an exclusive job the node's, if it has more. */
uint32_t allocation_node_cpus(const Wafer__Allocation__Node *node, uint32_t cpus_per_task);

/* "a[1-2],b" gives a1, a2 and b, followed by NULL. */
char **allocation_expand(const char *list);

/* join.c: listen for tasks, and wait until all hosts of the job know each other. `ret_leader`
 * becomes readable when the script has ended; it is -1 on the host that runs the script. */
Wafer__Allocation *allocation_join(const Wafer__BatchLaunch *batch, int *ret_listener,
                                   int *ret_leader);

char *allocation_host_of(const char *address); /* without the port; the caller frees it */

#endif
