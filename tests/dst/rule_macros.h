/* rule_macros — short ways to write and read the quota rules of a world. */
#ifndef WAFERD_TESTS_DST_RULE_MACROS_H
#define WAFERD_TESTS_DST_RULE_MACROS_H

#include "core/usage/quota_rules.h"

#define LIMIT_OF(rule, measure, resource) rule_limit(rule, MEASURE_##measure, RESOURCE_##resource)
#define MOST_OF(rule, measure, resource)  LIMIT_OF(rule, measure, resource).most
#define SET_LIMIT(rule, measure, resource)                                                         \
    rule_limit_get(rule, MEASURE_##measure, RESOURCE_##resource)

#endif
