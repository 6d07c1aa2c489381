#include "core/usage/limit.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/date.h"
#include "base/decimal.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/size.h"
#include "base/timestamp.h"
#include "model/bind/priority.h"
#include "model/limits.h"

#define MILLION INT64_C(1000000)
#define MIB     (INT64_C(1) << 20)
/* A count or a number of hours. Sums of these fit in 64 bits. */
#define AMOUNT_MAX INT64_C(1000000000)

static const struct {
    const char *key, *unit, *quantity, *hours;
} resources[RESOURCE_KINDS] = {
    [RESOURCE_COST] = { "cost", NULL, "cost per hour", NULL },
    [RESOURCE_SYSTEMS] = { "systems", "systems", "number of systems", "system-hours" },
    [RESOURCE_NODES] = { "nodes", "nodes", "number of nodes", "node-hours" },
    [RESOURCE_GPUS] = { "gpus", "GPUs", "number of GPUs", "GPU-hours" },
    [RESOURCE_CPUS] = { "cpus", "CPUs", "number of CPUs", "CPU-hours" },
    [RESOURCE_MEMORY] = { "memory", "of memory", "memory", "GiB-hours" },
    [RESOURCE_JOBS] = { "jobs", "jobs", "number of jobs", "job-hours" },
    [RESOURCE_TIME] = { "time", "", "time limit", NULL },
    [RESOURCE_GRACE] = { "grace", "", "grace period or --signal time", NULL },
    [RESOURCE_PRIORITY] = { "priority", "", "priority", NULL },
    [RESOURCE_TASKS] = { "tasks", "array tasks", "number of array tasks", NULL },
    [RESOURCE_STORAGE] = { "storage", "of storage", "storage", NULL },
};

const char *measure_key(enum measure measure)
{
    static const char *const keys[MEASURES] = {
        [MEASURE_STORED] = "storage", [MEASURE_USED] = "used",
        [MEASURE_HELD] = "held",      [MEASURE_HELD_HOURS] = "held_hours",
        [MEASURE_EACH] = "each",      [MEASURE_EACH_HOURS] = "each_hours",
        [MEASURE_ACTIVE] = "active",  [MEASURE_WAITING] = "waiting",
    };

    return keys[measure];
}

const char *resource_key(enum resource resource)
{
    return resources[resource].key;
}

/* ---- amounts ---- */

static bool is_of_hours(const struct limit *limit)
{
    return limit->measure == MEASURE_USED || limit->measure == MEASURE_HELD_HOURS ||
           limit->measure == MEASURE_EACH_HOURS;
}

static bool is_duration(const struct limit *limit)
{
    return limit->resource == RESOURCE_TIME || limit->resource == RESOURCE_GRACE;
}

/* How much one count, hour, GiB, second or unit of the currency is. */
static int64_t one_of(const struct limit *limit)
{
    if (limit->resource == RESOURCE_COST || is_duration(limit))
        return MILLION;
    if (is_of_hours(limit))
        return limit->measure == MEASURE_USED ? HOUR_US : MILLION;
    return limit->resource == RESOURCE_STORAGE  ? 1024 * MIB
           : limit->resource == RESOURCE_MEMORY ? 1024
                                                : 1;
}

int64_t limit_micro(const struct limit *limit, int64_t amount)
{
    __int128 micro = (__int128)amount * MILLION / one_of(limit);

    return micro < INT64_MAX ? (int64_t)micro : INT64_MAX;
}

static int parse_money(const char *text, const char *currency, int64_t *ret, struct diag *diag)
{
    char written[CURRENCY_TEXT_SIZE];
    int r = money_parse(text, ret, written, diag);

    if (r == 0 && currency && strcmp(written, currency) != 0)
        return diag_fail(diag, -EINVAL, "no pool is priced in %s", written);
    return r;
}

/* In millionths of a count, an hour or a GiB. */
static int parse_number(const struct limit *limit, const char *text, int64_t *ret,
                        struct diag *diag)
{
    bool may_have_fraction = is_of_hours(limit) && limit->measure != MEASURE_USED;
    int r = decimal_parse(text, ret, diag);

    if (r < 0 || *ret < 0 || *ret > AMOUNT_MAX * MILLION || (*ret % MILLION && !may_have_fraction))
        return diag_fail(diag, -EINVAL, "'%.40s' is not a %snumber of %s from 0 to %" PRId64, text,
                         may_have_fraction ? "" : "whole ", limit_unit_text(limit, "").text,
                         AMOUNT_MAX);
    return 0;
}

int limit_parse(const struct limit *limit, const char *text, const char *currency, int64_t *ret,
                struct diag *diag)
{
    bool is_size = limit->resource == RESOURCE_MEMORY;
    uint32_t priority = 0;
    int64_t value;

    if (limit->resource == RESOURCE_COST)
        return parse_money(text, currency, ret, diag);
    if (is_duration(limit))
        return duration_parse(text, ret, diag);
    if (limit->resource == RESOURCE_PRIORITY) {
        int r = priority_parse(text, &priority, diag);
        *ret = priority;
        return r;
    }
    int r = is_size ? size_parse(text, &value, diag) : parse_number(limit, text, &value, diag);
    if (r < 0)
        return r;
    if (is_size && value / (1024 * MIB) > AMOUNT_MAX)
        return diag_fail(diag, -ERANGE, "'%.40s' is more than %" PRId64 " GiB", text, AMOUNT_MAX);
    *ret = (int64_t)((__int128)value * one_of(limit) / (is_size ? 1024 * MIB : MILLION));
    return 0;
}

struct limit_text limit_amount_text(const struct limit *limit, int64_t amount)
{
    struct limit_text ret = { "0M" };
    int64_t micro = limit_micro(limit, amount);

    if (amount == NO_LIMIT) {
        snprintf(ret.text, sizeof(ret.text), "unlimited");
    } else if (is_duration(limit)) {
        duration_format(amount, ret.text);
    } else if (limit->resource == RESOURCE_PRIORITY) {
        priority_format((uint32_t)amount, ret.text);
    } else if (limit->resource == RESOURCE_COST || (is_of_hours(limit) && micro % MILLION)) {
        owned(free) char *text = hundredths_text(micro);
        snprintf(ret.text, sizeof(ret.text), "%s", text);
    } else if (is_of_hours(limit) || one_of(limit) == 1) {
        snprintf(ret.text, sizeof(ret.text), "%" PRId64, amount / one_of(limit));
    } else {
        int64_t mib = limit->resource == RESOURCE_STORAGE ? amount / MIB : amount;
        if (mib)
            size_format(mib * MIB, ret.text);
    }
    return ret;
}

struct limit_text limit_unit_text(const struct limit *limit, const char *currency)
{
    struct limit_text ret;

    if (limit->resource == RESOURCE_COST)
        snprintf(ret.text, sizeof(ret.text), "%s%s", currency,
                 is_of_hours(limit) ? "" : " per hour");
    else
        snprintf(ret.text, sizeof(ret.text), "%s",
                 is_of_hours(limit) ? resources[limit->resource].hours
                                    : resources[limit->resource].unit);
    return ret;
}

struct limit_text limit_quantity_text(const struct limit *limit, const char *currency)
{
    struct limit_text ret;

    if (limit->resource == RESOURCE_COST)
        snprintf(ret.text, sizeof(ret.text), "cost in %.32s",
                 limit_unit_text(limit, currency).text);
    else if (is_of_hours(limit))
        snprintf(ret.text, sizeof(ret.text), "number of %s", resources[limit->resource].hours);
    else
        snprintf(ret.text, sizeof(ret.text), "%s", resources[limit->resource].quantity);
    return ret;
}

/* ---- periods ---- */

/* The last renewal at or before `us`, or the one that is `more` renewals later. */
static int64_t calendar_us(const struct period *period, int64_t us, int64_t more)
{
    int64_t year, month, day, first_year, first_month, first_day, months = period->months;

    date_of_days(us / DAY_US, &year, &month, &day);
    date_of_days(period->since_us / DAY_US, &first_year, &first_month, &first_day);
    int64_t now = year * 12 + month - 1 - (day < first_day);
    int64_t at = now - (now - (first_month - 1)) % months + more * months;
    return date_to_days(at / 12, at % 12 + 1, first_day) * DAY_US;
}

int64_t period_begin_us(const struct period *period, int64_t us)
{
    int64_t begin_us = (us / DAY_US - period->days + 1) * DAY_US;
    int64_t since_us = period->months ? calendar_us(period, us, 0) : period->since_us;

    return (since_us || period->months) && since_us > begin_us && since_us <= us ? since_us
                                                                                 : begin_us;
}

int64_t period_renewal_us(const struct period *period, int64_t us)
{
    if (period->months)
        return calendar_us(period, us, 1);
    return period->since_us > us ? period->since_us : 0;
}

bool period_has_date(const struct period *period, int64_t us)
{
    return period->months || (period->since_us && period_begin_us(period, us) == period->since_us);
}

bool period_is_allocation(const struct period *period)
{
    return (period->since_us || period->months) && period->days == ACCOUNT_DAYS;
}

char *period_date_text(int64_t day_us)
{
    char text[TIMESTAMP_TEXT_SIZE];

    timestamp_format(day_us, text);
    return text_copy_length(text, strcspn(text, "T"));
}
