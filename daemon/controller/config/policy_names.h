/* policy_names — the users and groups that the policy files name.
 *
 * Reading a file stores a number next to each name. These functions reach those numbers, so that
 * the controller can follow the user database without reading the files again. */
#ifndef WAFERD_CONFIG_POLICY_NAMES_H
#define WAFERD_CONFIG_POLICY_NAMES_H

#include "config/settings.h"

/* `number` is a uid or gid, or ROLES_NOBODY. It may be changed. */
typedef void policy_name_fn(void *userdata, bool is_group, const char *name, uint32_t *number);
void policy_names_each(struct settings *settings, policy_name_fn *each, void *userdata);

/* Give each name the number that the core has recorded for it, or only those that have none.
 * Returns whether a number has changed; the files must then be installed again. */
bool policy_names_recall(struct settings *settings, const struct core *core, bool only_missing);

/* A copy of a policy file without those numbers. The caller frees. */
ProtobufCMessage *policy_as_written(const ProtobufCMessage *file);

#endif
