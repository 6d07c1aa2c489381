#include "cli/view/quota_text.h"

#include <inttypes.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/date.h"
#include "base/memory.h"
#include "model/bind/priority.h"
#include "model/limits.h"

char *quota_name_text(const Wafer__Quota *quota)
{
    const Wafer__QuotaSelector *only = quota->only;
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    buffer_append_text(&text, quota->name ? quota->name : "-");
    for (size_t i = 0; only && i < only->n_priorities; i++)
        buffer_format(&text, "%sp%u", i ? "/" : " at ", priority_level(only->priorities[i]->value));
    for (size_t i = 0; only && i < only->n_qos; i++)
        buffer_format(&text, "%s%s", i ? "/" : " in QOS ", only->qos[i]);
    for (size_t i = 0; only && i < only->n_projects; i++)
        buffer_format(&text, "%s%s", i ? "/" : " in project ", only->projects[i]);
    for (size_t i = 0; only && i < only->n_pools; i++)
        buffer_format(&text, "%s%s", i ? "/" : " in ", only->pools[i]);
    return buffer_text(&text);
}

char *quota_period_text(const Wafer__Quota *quota)
{
    int64_t days = quota->system_window_s / DAY_S;

    if (!quota->system_since)
        return text_format("in %" PRIi64 "d", days);
    return days == ACCOUNT_DAYS
               ? text_format("since %s", quota->system_since)
               : text_format("in %" PRIi64 "d since %s", days, quota->system_since);
}
