#include "scheduler/node_offers.h"

static bool is_better_for_node(const struct node_offer *offer, const struct node_offer *best)
{
    if (offer->taken != best->taken)
        return offer->taken < best->taken;
    return offer->cost != best->cost ? offer->cost < best->cost : offer->idle < best->idle;
}

/* `left` systems are still needed. */
static bool is_better_for_part(const struct node_offer *offer, const struct node_offer *best,
                               uint32_t left)
{
    bool is_enough = offer->room >= left;

    if (is_enough != (best->room >= left))
        return is_enough;
    if (offer->cost != best->cost)
        return offer->cost < best->cost;
    return is_enough || offer->room == best->room ? offer->idle < best->idle
                                                  : offer->room > best->room;
}

bool node_offers_accept(struct node_offer *offers, size_t count, const struct lane_demand *demand)
{
    uint32_t unit = lane_demand_unit(demand);
    bool has_nodes = demand->one_host || demand->node_systems;

    for (uint32_t left = demand->systems; left;) {
        struct node_offer *best = NULL;
        for (struct node_offer *offer = offers; offer < offers + count; offer++)
            if (offer->room - offer->taken >= unit &&
                (!best || (has_nodes ? is_better_for_node(offer, best)
                                     : is_better_for_part(offer, best, left))))
                best = offer;
        if (!best)
            return false;
        uint32_t part = has_nodes ? unit : best->room < left ? best->room : left;
        best->taken += part;
        left -= part;
    }
    return true;
}
