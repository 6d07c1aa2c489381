/* accounts — the user and group ids in a response, whose names only the controller's host knows. */
#ifndef WAFERD_CLI_ACCOUNTS_H
#define WAFERD_CLI_ACCOUNTS_H

#include <stdbool.h>

#include "api.pb-c.h"

/* A request for up to LIMIT_ACCOUNTS ids in `response` that were not looked up before; NULL: none.
 * Until accounts_remember() they are shown as numbers. The caller frees. */
Wafer__Accounts *accounts_unknown(const Wafer__Response *response);
/* Make user_name() and user_group_name() give these names. */
void accounts_remember(const Wafer__Accounts *accounts);

struct uid_list {
    uint32_t *items; /* the owner frees it */
    size_t count;
};

void uid_list_add(struct uid_list *list, uint32_t uid);
bool uid_list_has(const struct uid_list *list, uint32_t uid);

#endif
