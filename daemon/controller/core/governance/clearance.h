/* clearance — whether the owner of a job with classified or registered data may still run it.
 *
 * Roles depend on groups, which the core cannot look up. It learns them from each submission, and
 * from the user database through core_set_groups(). */
#ifndef WAFERD_GOVERNANCE_CLEARANCE_H
#define WAFERD_GOVERNANCE_CLEARANCE_H

#include "core/state/state.h"

bool clearance_applies(const struct core *core, const struct job *job);
/* False while the owner's groups are unknown. True for any job of an account that was replaced. */
bool clearance_is_lost(const struct core *core, const struct job *job);
void clearance_note_caller(struct core *core, const struct subject *caller);
/* Replace its groups with the current ones, if known. False: the account was deleted. */
bool clearance_update_groups(const struct core *core, struct subject *subject);
void clearance_free(struct core *core);

#endif
