/* `wafer usage` adds up the daily accounts, so its time does not depend on the number of jobs. */
#include <string.h>
#include <sysexits.h>

#include "base/memory.h"
#include "base/timestamp.h"
#include "core/request/jobs/request_pilot.h"
#include "core/usage/accounts.h"

enum { DEFAULT_DAYS = 30, ROWS_MAX = 20000, ONE_MICRO = 1000000 };

/* A key that is not grouped by is "" or 0. */
struct row {
    const char *project, *pool, *currency;
    uid_t uid;
    unsigned level; /* of the priority */
    struct account_sum sum;
};

static int by_key(const void *a, const void *b)
{
    const struct row *left = a, *right = b;
    int order = strcmp(left->project, right->project);

    if (!order)
        order = (left->uid > right->uid) - (left->uid < right->uid);
    if (!order)
        order = strcmp(left->pool, right->pool);
    if (!order)
        order = (int)left->level - (int)right->level;
    return order ? order : strcmp(left->currency, right->currency);
}

static bool is_visible(const struct request *request, const struct account *account)
{
    const struct object object = { .owner = account->uid,
                                   .project = *account->project ? account->project : NULL };

    return rights_permit(request->rights, WAFER__ROLE__ACTION__show, &object);
}

static struct row row_of(const struct request *request, const struct account *account,
                         unsigned level, int64_t since_us, int64_t until_us)
{
    const Wafer__UsageRequest *asked = request->message->usage;
    const char *currency = request->core->pools[0].currency; /* all pools have the same one */
    const struct quota_only only = { .levels = asked->by_priority ? 1U << level : 0 };

    return (struct row){ .project = asked->by_project ? account->project : "",
                         .pool = asked->by_pool ? account->pool : "",
                         .currency = currency,
                         .uid = asked->by_user ? account->uid : 0,
                         .level = level,
                         .sum =
                             account_between(request->core, account, &only, since_us, until_us) };
}

/* Sort the rows and add up those with equal keys. Returns the new count. */
static size_t merge(struct row *rows, size_t count)
{
    size_t last = 0;

    if (!count)
        return 0;
    qsort(rows, count, sizeof(*rows), by_key);
    for (size_t i = 1; i < count; i++)
        if (by_key(&rows[last], &rows[i]) == 0) {
            rows[last].sum.system_us += rows[i].sum.system_us;
            rows[last].sum.cost_micro += rows[i].sum.cost_micro;
        } else {
            rows[++last] = rows[i];
        }
    return last + 1;
}

static Wafer__Usage *view_usage(const struct request *request, const struct row *row,
                                int64_t period_us)
{
    const Wafer__UsageRequest *asked = request->message->usage;
    Wafer__Usage *view = NEW(Wafer__Usage);
    __int128 capacity_us = 0;

    for (size_t i = 0; i < request->core->pool_count; i++)
        if (!asked->by_pool || strcmp(request->core->pools[i].name, row->pool) == 0)
            capacity_us += (__int128)period_us * (int64_t)request->core->pools[i].systems;
    wafer__usage__init(view);
    view->project = asked->by_project ? text_copy(row->project) : NULL;
    view->pool = asked->by_pool ? text_copy(row->pool) : NULL;
    view->priority = asked->by_priority ? text_format("p%u", row->level) : NULL;
    if (asked->by_user)
        SET(view, uid, row->uid);
    view->system_hours = view_decimal((int64_t)(row->sum.system_us * ONE_MICRO / (int64_t)HOUR_US));
    if (capacity_us > 0)
        view->utilisation = view_decimal((int64_t)(row->sum.system_us * ONE_MICRO / capacity_us));
    view->cost = view_decimal((int64_t)row->sum.cost_micro);
    view->currency = text_copy(row->currency);
    return view;
}

static int64_t day_start(int64_t us)
{
    return us < 0 ? 0 : us - us % DAY_US;
}

static void warn(Wafer__UsageList *list, char *text)
{
    list->warnings = memory_resize(list->warnings, list->n_warnings + 1, sizeof(char *));
    list->warnings[list->n_warnings++] = text;
}

/* The site had no capacity before its first start, so that time is not part of the period. */
static int64_t period_start(const struct request *request, int64_t since_us, int64_t until_us)
{
    const struct facts *facts = request->input->request.facts;
    int64_t start_us = facts ? facts->site_start_us : 0;

    return start_us > since_us && start_us < until_us ? start_us : since_us;
}

/* The start of the first day on which the pool ran a job, or INT64_MAX. */
static int64_t first_use(const struct core *core, const char *pool)
{
    int64_t first_us = INT64_MAX;
    size_t cursor = 0;

    for (const struct account *account; (account = map_next(&core->accounts, &cursor));)
        for (; account; account = account->next) {
            if (strcmp(account->pool, pool) != 0)
                continue;
            if (account->day_count && account->days[0].day * DAY_US < first_us)
                first_us = account->days[0].day * DAY_US;
            list_foreach (&account->holders, link) {
                const struct job *job = CONTAINER_OF(link, struct job, parked_link);
                if (job->state.granted_us < first_us)
                    first_us = day_start(job->state.granted_us);
            }
        }
    return first_us;
}

/* The state does not record when a pool was added, so a new pool looks like an idle one. */
static void warn_of_new_pools(const struct core *core, Wafer__UsageList *list)
{
    for (size_t i = 0; i < core->pool_count; i++) {
        int64_t first_us = first_use(core, core->pools[i].name);
        char day[TIMESTAMP_TEXT_SIZE];

        if (first_us >= list->until->us || first_us - list->since->us < DAY_US)
            continue;
        timestamp_format(first_us, day);
        warn(list, text_format("pool %s counts as idle before its first job; if it is new, "
                               "use --since %.10s",
                               core->pools[i].name, day));
    }
}

void on_usage(struct request *request)
{
    const Wafer__UsageRequest *asked = request->message->usage;
    struct core *core = request->core;
    int64_t today_us = day_start(core->now_us), oldest_us = today_us - (ACCOUNT_DAYS - 1) * DAY_US;
    int64_t last_us =
        asked->until && asked->until->us < today_us ? day_start(asked->until->us) : today_us;
    int64_t until_us = last_us == today_us ? core->now_us : last_us + DAY_US;
    int64_t wanted_us =
        day_start(asked->since ? asked->since->us : last_us - (DEFAULT_DAYS - 1) * DAY_US);
    int64_t since_us = wanted_us < oldest_us ? oldest_us : wanted_us;
    owned(free) struct row *rows = NULL;
    size_t count = 0, capacity = 0, cursor = 0;

    if (since_us > last_us) {
        answer_error(request, "E_FIELD", EX_DATAERR, NULL,
                     wanted_us > last_us ? text_copy("--since is after --until, or in the future")
                                         : text_format("usage is kept for %d days", ACCOUNT_DAYS));
        return;
    }
    for (const struct account *account; (account = map_next(&core->accounts, &cursor));)
        for (; account; account = account->next)
            for (unsigned level = 0; level < (asked->by_priority ? PRIORITY_LEVELS : 1); level++) {
                ARRAY_RESERVE(rows, count, capacity);
                rows[count] = row_of(request, account, level, since_us, until_us);
                count += rows[count].sum.system_us > 0 && is_visible(request, account);
            }
    count = merge(rows, count);

    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_USAGE);
    Wafer__UsageList *list = response->usage = NEW(Wafer__UsageList);
    size_t shown = count < ROWS_MAX ? count : ROWS_MAX;
    wafer__usage_list__init(list);
    LIST_BEGIN(list, "wafer.usage.list/v1", core->now_us, shown, count);
    list->since = view_time(period_start(request, since_us, until_us));
    list->until = view_time(until_us);
    for (size_t i = 0; i < shown; i++)
        list->items[i] = view_usage(request, &rows[i], until_us - list->since->us);
    if (since_us > wanted_us)
        warn(list, text_format("the period is limited to the last %d days", ACCOUNT_DAYS));
    if (shown < count)
        warn(list,
             text_format("only %zu of %zu rows are shown; group by fewer keys", shown, count));
    if (is_for_all(request))
        warn_of_new_pools(core, list);
    else
        warn(list, text_copy("the totals include only the jobs that you may see"));
    effect_reply(core, request->input, response);
}
