/* controller — what the parts of the controller's process share: controller.c, site.c, recovery.c
 * and facts.c. */
#ifndef WAFERD_TESTS_DST_CONTROLLER_H
#define WAFERD_TESTS_DST_CONTROLLER_H

#include "world.h"

/* ---- site.c ---- */

struct core *site_core(const struct world *world);
/* Those of now: some are lifted once all is well. */
struct quota_rules site_quotas(const struct world *world);
/* The pools and rules of now. It borrows `pools`. */
struct holders_site site_for_holders(const struct world *world, struct core_pool pools[static 2]);
/* Of data that its second pool takes, as bits; 0: all. */
unsigned site_gpu_classes(const struct world *world);
void site_set_rules(const struct world *world, struct core *core);

/* ---- controller.c ---- */

void controller_check_hash(struct world *world, const struct core *core, const uint64_t *wanted,
                           const char *what);
void controller_note(struct world *world, struct ledger *ledger, const Wafer__Record *record);
/* Tell `holders` of a record. Returns NULL, or the rule that it breaks. */
const char *controller_note_holders(struct world *world, const Wafer__Record *record);
void controller_check_usage(struct world *world);
/* So many records are durable from now on. */
void controller_keep(struct world *world, size_t count);
/* Write down, check and carry out what a step gave. */
void controller_follow(struct world *world, struct records *records, struct effects *effects);
/* What a worker was to do in the vault; `tell`: the controller lives to hear of it. */
void controller_work_done(struct world *world, struct effect *effect, bool tell);

/* ---- recovery.c ---- */

void controller_forget_snapshot(struct snapshot *snapshot);

#endif
