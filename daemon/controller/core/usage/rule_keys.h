/* rule_keys — the keys of a quota rule, as limits and defaults. */
#ifndef WAFERD_CORE_RULE_KEYS_H
#define WAFERD_CORE_RULE_KEYS_H

#include "core/usage/quota_rules.h"
#include "model/bind/bind.h"
#include "policy.pb-c.h"

/* Put the selectors, limits and defaults that `keys` sets into `rule`, which keeps the others and
 * borrows the lists of names. Money must be in `currency`, unless that is NULL. The field of an
 * error is a key of the rule. */
void rule_keys_read(struct quota_rule *rule, const Wafer__QuotaRule *keys, const char *currency,
                    struct bind_errors *errors);

#endif
