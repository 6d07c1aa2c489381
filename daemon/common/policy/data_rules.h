/* data_rules — what labels.yaml and approvals.yaml say about a label or a job.
 *
 * Either file may be NULL. Without zones there is one, `site`, which has all pools, receives
 * exports and accepts every label. A zone is identified by its position in the file. */
#ifndef WAFERD_POLICY_DATA_RULES_H
#define WAFERD_POLICY_DATA_RULES_H

#include <stdbool.h>
#include <sys/types.h>

#include "governance.pb-c.h"
#include "model/data/data_label.h"

#define ZONES_MAX 64
#define ZONE_NONE (-1) /* accepts nothing */

int zone_count(const Wafer__Labels *file);
const Wafer__Zone *zone_at(const Wafer__Labels *file, int zone);
int zone_named(const Wafer__Labels *file, const char *name);
int zone_of_pool(const Wafer__Labels *file, const char *pool);
int zone_of_exports(const Wafer__Labels *file);
/* All zones other than these, as bits. An empty list bars none. */
uint64_t zones_other_than(const Wafer__Labels *file, char *const *names, size_t count);
/* The strictest label that the zone accepts. */
struct data_label zone_ceiling(const Wafer__Zone *zone);
bool zone_accepts(const Wafer__Labels *file, int zone, struct data_label label);

/* What the rules of approvals.yaml select a job by. Either pool may be NULL. */
struct approval_case {
    struct data_label label;
    Wafer__JobSpec__RunClass run_class;
    const char *pool, *other_pool;
};

struct approval_terms {
    uint32_t approvers;  /* the highest number that a matching rule asks for */
    bool needs_snapshot; /* a matching rule requires a program to run from a snapshot */
};

struct approval_terms approval_terms_of(const Wafer__Approvals *file, struct approval_case job);
bool is_same_person(const Wafer__Approvals *file, uid_t a, uid_t b);
int64_t approval_decide_within_us(const Wafer__Approvals *file);
int64_t approval_valid_for_us(const Wafer__Approvals *file);

#endif
