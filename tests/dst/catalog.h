/* catalog — datasets, zones and approvals in a third of the worlds, and their invariant.
 *
 * Pool gpu is outside and accepts up to internal data. Confidential data needs one approver. Only
 * root may classify and approve, so a classification is never lowered. */
#ifndef WAFERD_TESTS_DST_CATALOG_H
#define WAFERD_TESTS_DST_CATALOG_H

#include "world.h"

bool catalog_is_used(const struct world *world);
void catalog_set_rules(const struct world *world, struct core *core);
void catalog_add_input(struct world *world, Wafer__JobSpec *spec);
void catalog_make_request(struct world *world, Wafer__Request *request);

/* The job's class, worked out from the journal without the core's lineage. */
Wafer__Label__Level catalog_level(const struct world *world, const struct ledger_job *job);
/* I23, after a step: no job runs where its label forbids, or without its approval. */
void catalog_check(struct world *world, const struct records *records);

#endif
