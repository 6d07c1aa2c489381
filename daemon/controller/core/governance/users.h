/* users — the login account behind each `uid` field of the state.
 *
 * The system may give the uid of a deleted account to a new one, so a uid does not identify a
 * person. Each account therefore has three numbers:
 *
 *   uid    what the kernel and the policy files use
 *   id     what the state uses. It equals the uid for the first account with that uid, so the
 *          state of earlier releases needs no change. A later account uses its alias
 *   alias  a number above all real uids. The accounts have consecutive ones
 *
 * Clients see the uid of a current account, and the alias of a former one. Example: anna (1001)
 * leaves and ben gets 1001. Anna's jobs keep the id 1001, and clients see them under 4290000001.
 * Ben's jobs have the id 4290000002, and clients see them under 1001.
 *
 * An account keeps its id when roles.yaml gives it a new uid. An entry named "uid N" then takes the
 * old uid, so that nobody who uses that uid later gets the account's id.
 *
 * Root, the controller's own user and uids without a name have no entry: their id is their uid.
 * The functions for the shell are in core.h. */
#ifndef WAFERD_GOVERNANCE_USERS_H
#define WAFERD_GOVERNANCE_USERS_H

#include "core/state/state.h"

/* For records and snapshots. Both copy their argument. */
void user_change(struct core *core, const Wafer__UserState *next);
void policy_name_change(struct core *core, const Wafer__PolicyName *next);

void users_on_login(struct core *core, const struct login *login);
void users_on_policy_name(struct core *core, const Wafer__PolicyName *name);

/* Whether the account's uid now belongs to another person. */
bool user_is_replaced(const struct core *core, uid_t id);

/* "user anna", or "user 1001" if no name is recorded. The caller frees. */
char *user_text(const struct core *core, uid_t id);

void users_table_free(struct core *core);

#endif
