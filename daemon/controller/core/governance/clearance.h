/* clearance — what the core knows about the rights of a job's owner between requests.
 *
 * Roles depend on groups; owner_groups.h has those. For classified or registered data, the newest
 * lookup that found the account decides. For other data, the groups of a login count too. */
#ifndef WAFERD_GOVERNANCE_CLEARANCE_H
#define WAFERD_GOVERNANCE_CLEARANCE_H

#include "core/state/state.h"

struct parent;

/* Whether the job is active, and its data is classified or registered. */
bool clearance_applies(const struct core *core, const struct job *job);
/* The user's rights to such data. Until a lookup has found the account, they follow from the user's
 * logins and the missing groups. False while the groups are unknown. */
bool owner_rights(const struct core *core, uid_t uid, struct rights *ret);
bool owner_is_deleted(const struct core *core, uid_t uid);
/* Whether the roles have been loaded since the user's groups were looked up. */
bool owner_groups_are_outdated(const struct core *core, uid_t uid);
/* The rights that the user would have at time `us` as a member of every group. */
void owner_possible_rights(const struct core *core, uid_t uid, int64_t us, struct rights *ret);
/* The rights that follow from the newest lookup, without presumed groups. */
void owner_newest_rights(const struct core *core, uid_t uid, struct rights *ret);
/* Whether a lookup since the last review of the jobs has found the user's account. A uid that never
 * had an account counts as found, without groups. */
bool owner_is_confirmed(const struct core *core, uid_t uid);
/* Whether such a lookup has not found an account that the user once had. */
bool owner_was_missed(const struct core *core, uid_t uid);
/* The rights for a new job on classified or registered data. A presumed group counts only if the
 * roles name it and a login has it. False if no lookup has found the account. */
bool owner_entry_rights(const struct core *core, uid_t uid, struct rights *ret);
/* Whether these rights let an active job stay in its project, which may be NULL. */
bool rights_keep_project(const struct rights *rights, const char *project);

/* Whether the owner has lost the right to submit the job at time `us`, under the current roles.
 * A login can have groups that the user database lacks. Unless the newest lookup decides, only a
 * right that the core has once seen can be lost, or one whose bindings have all ended. Sets
 * `*ret_is_member` if it sees the right. */
bool membership_is_lost(const struct core *core, const struct job *job, int64_t us,
                        bool *ret_is_member);
/* Whether that right follows from the user database alone, and so can be checked after a restart.
 */
bool membership_is_listed(const struct core *core, uid_t uid, const char *project);
/* The same two questions, about the right to read the checkpoint of a job's parent. */
bool reading_is_lost(const struct core *core, const struct job *job, const struct parent *parent,
                     bool *ret_is_reader);
bool reading_is_listed(const struct core *core, uid_t uid, const struct parent *parent);

/* Replace its groups with the current ones, if known. False: the account was deleted. */
bool clearance_update_groups(const struct core *core, struct subject *subject);

#endif
