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

/* A host's connections to the others. They stay open for as long as its process lives. */
struct peers {
    bool is_leader; /* this host runs the script */
    /* On the leader, those of the hosts that will report that they are ready. Another host has only
     * that of the leader, which becomes readable when the script has ended. */
    struct wire *wires;
    size_t count;
};

/* join.c: listen for tasks, and wait until all hosts of the job know each other. */
Wafer__Allocation *allocation_join(const Wafer__BatchLaunch *batch, int *ret_listener,
                                   struct peers *ret_peers);
/* Tell the leader that this host is set up, so that the script may start. */
void allocation_report_ready(const struct peers *peers);
/* On the leader, wait for those reports. The process exits if a host fails. */
void allocation_await_hosts(const struct peers *peers);

char *allocation_host_of(const char *address); /* without the port; the caller frees it */

#endif
