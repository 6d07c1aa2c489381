/* drawn_limits — the worlds whose site has QOS, billing weights, projects and random limits of
 * every measure and resource. tests/core/holders.h checks them. */
#ifndef WAFERD_TESTS_DST_DRAWN_LIMITS_H
#define WAFERD_TESTS_DST_DRAWN_LIMITS_H

#include "core/core.h"
#include "core/usage/quota_rules.h"

struct world;

enum { DRAWN_RULES_MAX = 12 };

bool drawn_limits_apply(const struct world *world);
/* NULL in other worlds. */
const Wafer__Scheduling *drawn_qos(const struct world *world);
void drawn_prices(const struct world *world, struct core_pool pools[static 2]);
/* Returns the number of rules. Those that could keep a job for ever are lifted once all is well. */
size_t drawn_rules(const struct world *world, struct quota_rule ret[static DRAWN_RULES_MAX]);

/* Give a job the requests and selectors that those rules are about. */
void drawn_add_requests(struct world *world, Wafer__JobSpec *spec);
/* An assignment for an update. The caller frees it. */
char *drawn_assignment(struct world *world);

/* The limit has rejected a request, or has kept a job pending. */
void drawn_note_binding(const struct limit *limit);
/* A measure and resource that has done neither in any world so far. False: there is none. */
bool drawn_find_idle(struct limit *ret);

#endif
