/* node_offers — which hosts of a fabric a job takes, among those that have room for it.
 *
 * A batch script takes whole nodes, each on another host if it can. A job that must stay on one
 * host takes that. Any other job takes as few hosts as it can. Among equal hosts, the one that the
 * job dislikes least wins, and then the fullest, so that idle hosts stay whole. */
#ifndef WAFERD_SCHEDULER_NODE_OFFERS_H
#define WAFERD_SCHEDULER_NODE_OFFERS_H

#include "scheduler/lanes.h"

struct node_offer {
    size_t group;   /* the caller's number for the host */
    uint32_t room;  /* the systems that the job could have there */
    uint32_t idle;  /* all that are idle now */
    unsigned cost;  /* as lane_cost_fn returns it */
    uint32_t taken; /* the result; 0 at first */
};

/* Set `taken` of the offers. Returns false if they are not enough for the job. */
bool node_offers_accept(struct node_offer *offers, size_t count, const struct lane_demand *demand);

#endif
