/* quota_view — a scope with its limits and its use, as clients see it. */
#ifndef WAFERD_CORE_QUOTA_VIEW_H
#define WAFERD_CORE_QUOTA_VIEW_H

#include "core/usage/quota_scopes.h"
#include "view.pb-c.h"

/* The caller frees it. The scope need not have jobs. */
Wafer__Quota *view_quota(const struct core *core, const struct quota_scope *scope);
/* Set the limits of a queue, and those of a user, from their plain scopes. */
void view_queue_limits(const struct pool *pool, Wafer__Queue *ret);
void view_user_limits(const struct core *core, uid_t uid, Wafer__Whoami__Limits *ret);

#endif
