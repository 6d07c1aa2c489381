/* nodes — the partitions and nodes that sinfo and scontrol show: Waferd's queues and systems. */
#ifndef WAFERD_CLI_SLURM_NODES_H
#define WAFERD_CLI_SLURM_NODES_H

#include "base/buffer.h"
#include "cli/slurm/selection.h"

struct partitions { /* starts zeroed */
    Wafer__Response *response;
    Wafer__Queue **items;
    size_t count;
    const char *usual; /* the name of the default */
};

/* Returns 0, or 1 after a message, as the two functions that print. */
int partitions_read(struct selection *selection, struct partitions *ret);
static inline void partitions_donep(struct partitions *partitions)
{
    response_free(partitions->response);
}

bool node_is_in(const struct node *node, const Wafer__Queue *partition);

/* A node's state and size. Where Waferd does not know the CPUs and memory, both are 1, as in Slurm
 * for a node whose size is not configured. TorchX then requests no memory. */
struct node_status {
    const char *state, *short_state; /* as sinfo spells them */
    bool is_down, is_drained, is_used;
    const char *reason;       /* NULL: the node takes jobs */
    const Wafer__Time *since; /* of the reason; may be NULL */
    uint32_t cpus, cpus_allocated, gpus, gpus_allocated;
    uint32_t gpus_foreign; /* not allocated, but filled by a process that is not a job */
    int64_t memory_mib, memory_allocated_mib;
    const char *hostname;
    const struct node *node;     /* NULL in a line without nodes */
    const Wafer__HostLoad *load; /* NULL: unknown */
};

/* With a `partition`, only its systems count for the GPUs and for whether the node takes jobs. */
struct node_status node_status(const struct selection *selection,
                               const struct partitions *partitions, const struct node *node,
                               const Wafer__Queue *partition);
/* The models of the node's GPUs, as --constraint takes them. */
void node_format_features(const struct node_status *status, struct buffer *out);
void node_format_load(const struct node_status *status, struct buffer *out);
void node_format_free_memory(const struct node_status *status, struct buffer *out);

/* Print `scontrol show partition` and `show node`. `name` and `list` may be NULL. */
int nodes_print_partitions(struct selection *selection, const char *name, bool is_one_line);
int nodes_print(struct selection *selection, const char *list, bool is_one_line);

#endif
