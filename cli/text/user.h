/* user — names of the people behind user ids: what the controller has said, or else what this
 * machine's account database says. */
#ifndef WAFERD_CLI_USER_H
#define WAFERD_CLI_USER_H

#include <stdbool.h>
#include <sys/types.h>

#include "view.pb-c.h"

/* The name, or the number as a text. Valid until the next call for another user. */
const char *user_name(uid_t uid);

/* The same for a group; the caller frees. */
char *user_group_name(gid_t gid);

/* What the controller's host calls a user or group; NULL: its number. */
void user_remember(bool is_group, uint32_t id, const char *name);
bool user_is_remembered(bool is_group, uint32_t id);

/* Is that group the caller's own, as many systems give each user one? */
bool user_is_alone_in(gid_t gid);

/* Fill `user` of a job from its uid. */
void user_fill(Wafer__Job *job);

void user_fill_quota(Wafer__Quota *quota); /* likewise; of a user */

/* The names of the groups that the controller saw, the primary one first. */
void user_fill_groups(Wafer__Whoami *who);

/* All groups of an account on this host. The caller frees. */
gid_t *user_groups(const char *name, gid_t primary, size_t *ret_count);

/* Whether a new login of the caller would get that group. True if that is not known. */
bool user_account_has_group(gid_t group);

#endif
