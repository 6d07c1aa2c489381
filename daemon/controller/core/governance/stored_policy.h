/* stored_policy — the journal's copy of the access and data rules.
 *
 * The copy outlasts a policy file that vanishes, and lets the audit log say what a change did. */
#ifndef WAFERD_GOVERNANCE_STORED_POLICY_H
#define WAFERD_GOVERNANCE_STORED_POLICY_H

#include "core/state/state.h"

/* The result borrows from the core. */
Wafer__PolicySet policies_in_force(const struct core *core);
/* Add `settings` and the rules in force to `record`, and record it with what has changed. */
void stored_policy_record(struct core *core, Wafer__Record *record, const char *settings);
/* The name of a file that protected the job and has been missing since start-up, or NULL. */
const char *job_lost_policy(const struct core *core, const struct job *job);

#endif
