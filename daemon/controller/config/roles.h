/* roles — roles.yaml from its file to rules: names of users and groups become numbers here.
 *
 * Looked up when the file is read, so that nobody's request waits for a directory service. */
#ifndef WAFERD_ROLES_H
#define WAFERD_ROLES_H

#include "config/findings.h"
#include "policy/access.h"

/* `findings` names the file. *ret_file holds the numbers that names stood for,
 * too. -EINVAL  something is wrong with it; nothing is returned */
int roles_read(struct findings *findings, Wafer__Roles **ret_file);

#define ROLES_NOBODY UINT32_MAX /* the kernel gives it to nobody, as user or as group */

/* The number of a user of this machine, or ROLES_NOBODY if there is none and findings->leniency
 * allows that. Otherwise false, with a finding. */
bool roles_find_user(struct findings *findings, const char *field, const char *name, uid_t *ret);
bool roles_find_group(struct findings *findings, const char *field, const char *name, gid_t *ret);

#endif
