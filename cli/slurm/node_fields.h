/* node_fields — what sinfo can print of a group of nodes. */
#ifndef WAFERD_CLI_SLURM_NODE_FIELDS_H
#define WAFERD_CLI_SLURM_NODE_FIELDS_H

#include "cli/slurm/nodes.h"

struct node_counts {
    uint32_t allocated, idle, total;
};

struct node_line {
    const Wafer__Queue *queue;
    bool is_default;           /* the queue */
    struct node_status status; /* of the first node; its state is NULL if there is none */
    struct strings names;
    struct node_counts nodes, cpus;
};

struct node_field {
    int letter;        /* of sinfo -o; above 255 if it has none */
    const char *names; /* of sinfo -O, with spaces between them */
    const char *heading, *constant;
};

/* By `name`, or if that is NULL by `letter`. NULL: Slurm 22.05 has no such field. */
const struct node_field *node_field_find(char letter, const char *name);
void node_field_print(const struct node_field *field, const struct node_line *line,
                      struct buffer *out);

/* The most nodes of a job in the queue, or `unlimited`. The caller frees it. */
char *node_most_text(const Wafer__Queue *queue, const char *unlimited);

#endif
