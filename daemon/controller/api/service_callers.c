#include "api/service_callers.h"

#include <sysexits.h>

#include "api/session.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "model/message.h"
#include "model/view.h"
#include "runtime/clock_watch.h"
#include "store/history/caller_totals.h"

enum { DEFAULT_DAYS = 30 };

static int read_totals(struct daemon *daemon, const struct effect *effect,
                       Wafer__ServiceCallers *ret, struct diag *diag)
{
    owned(series_file_close) struct series_file *file = NULL;
    int r = series_file_open(daemon->settings->state_dir, &file, diag);

    if (r >= 0)
        r = caller_totals_read(file, effect->job, effect->uid, ret, diag);
    for (size_t i = 0; i < ret->n_callers; i++) {
        const Wafer__UserState *user = core_user(daemon->core, ret->callers[i]->uid);
        ret->callers[i]->user = user ? text_copy(user->name) : NULL;
    }
    return r;
}

void service_callers_answer(struct daemon *daemon, const struct effect *effect)
{
    const Wafer__ServiceCallersRequest *asked = effect->message->service_callers;
    int64_t today = clock_watch_date_us(daemon) / DAY_US, oldest = today + 1 - CALLER_DAYS;
    int64_t last = asked->until ? min_i64(asked->until->us / DAY_US, today) : today;
    int64_t first =
        max_i64(asked->since ? asked->since->us / DAY_US : last + 1 - DEFAULT_DAYS, oldest);
    Wafer__Response response = WAFER__RESPONSE__INIT;
    struct diag diag;

    if (first > last) {
        sessions_reply_error(
            daemon->sessions, effect->client, effect->request, "E_FIELD", EX_DATAERR,
            "the period must begin before it ends, and include one of the last 400 days");
        return;
    }
    Wafer__ServiceCallers *callers = message_create(&wafer__service_callers__descriptor);
    callers->schema = text_copy("wafer.service.callers/v1");
    callers->service = text_copy(asked->name);
    callers->since = view_time(first * DAY_US);
    callers->until = view_time((last + 1) * DAY_US);
    callers->all_users = effect->uid == ALL_CALLERS;
    response.id = effect->request;
    response.body_case = WAFER__RESPONSE__BODY_SERVICE_CALLERS;
    response.service_callers = callers;
    if (read_totals(daemon, effect, callers, &diag) < 0)
        sessions_reply_error(daemon->sessions, effect->client, effect->request, "E_IO", EX_IOERR,
                             diag.text);
    else
        sessions_reply(daemon->sessions, effect->client, &response);
    wafer__service_callers__free_unpacked(callers, NULL);
}
