#include "core/usage/rule_keys.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/date.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/timestamp.h"
#include "model/bind/bind_field.h"
#include "model/limits.h"

enum bound { BOUND_LEAST, BOUND_MOST, BOUND_WARN, BOUNDS };

struct reading {
    struct quota_rule *rule;
    const char *currency;
    struct bind_report report;
    bool is_set[MEASURES][RESOURCE_KINDS][BOUNDS];
};

static struct limit *set_bound(struct reading *reading, const char *key, enum measure measure,
                               enum resource resource, enum bound bound, int64_t amount)
{
    struct limit *limit = rule_limit_get(reading->rule, measure, resource);

    if (reading->is_set[measure][resource][bound])
        bind_refuse(&reading->report, key, "sets the same limit as %s.%s; remove one of them",
                    measure_key(measure), resource_key(resource));
    reading->is_set[measure][resource][bound] = true;
    *(bound == BOUND_LEAST  ? &limit->least
      : bound == BOUND_MOST ? &limit->most
                            : &limit->warn) = amount;
    return limit;
}

/* ---- periods ---- */

/* A date, or a timestamp at midnight UTC. Negative if the text is neither. */
static int64_t parse_day_us(const char *text)
{
    owned(free) char *midnight = text_format("%sT00:00:00Z", text);
    struct diag diag;
    int64_t us;

    if (timestamp_parse(midnight, &us, &diag) < 0 && timestamp_parse(text, &us, &diag) < 0)
        return -1;
    return us % DAY_US ? -1 : us;
}

static struct period read_period(struct reading *reading, const char *key,
                                 const Wafer__Duration *window, const char *since, uint32_t months)
{
    const struct bind_report *report = &reading->report;
    int64_t since_us = since ? parse_day_us(since) : 0, year, month, day;

    date_of_days(max_i64(since_us, 0) / DAY_US, &year, &month, &day);
    if (window && (window->us % DAY_US || window->us > (int64_t)ACCOUNT_DAYS * DAY_US))
        bind_refuse(report, key, "the window must be a whole number of days, at most %d",
                    ACCOUNT_DAYS);
    else if (since_us < 0)
        bind_refuse(
            report, key,
            "since must be a date such as 2026-10-01, not '%.40s'; usage is kept by UTC day",
            since);
    else if (months && window)
        bind_refuse(report, key, "set either window or per, not both");
    else if (months && day > 28)
        bind_refuse(report, key, "with per, since must be one of the first 28 days of a month");
    return (struct period){ .days = window ? (uint32_t)(window->us / DAY_US) : ACCOUNT_DAYS,
                            .months = months,
                            .since_us = since_us };
}

/* ---- measures ---- */

static struct limit *read_bound(struct reading *reading, const char *key, struct limit kind,
                                enum bound bound, const char *text)
{
    struct diag diag;
    int64_t amount = 0;

    if (limit_parse(&kind, text, reading->currency, &amount, &diag) < 0)
        bind_refuse(&reading->report, key, "%s", diag.text);
    return set_bound(reading, key, kind.measure, kind.resource, bound, amount);
}

/* "1..2", "1.." or "..2". Priorities may come in either order. */
static void read_range(struct reading *reading, const char *key, struct limit kind,
                       const char *text)
{
    const char *dots = strstr(text, ".."), *upper = dots + 2 + strspn(dots + 2, " ");
    size_t length = (size_t)(dots - text);

    while (length && text[length - 1] == ' ')
        length--;
    owned(free) char *lower = text_copy_length(text, length);
    bool is_priority = kind.resource == RESOURCE_PRIORITY;
    bool is_reversed = is_priority && (!length || !*upper || strcasecmp(lower, upper) > 0);
    if (length || !*upper)
        read_bound(reading, key, kind, is_reversed ? BOUND_MOST : BOUND_LEAST, lower);
    if (*upper)
        read_bound(reading, key, kind, is_reversed ? BOUND_LEAST : BOUND_MOST, upper);
}

/* Returns the number of amounts. `period` is NULL except for MEASURE_USED. */
static size_t read_amounts(struct reading *reading, const void *message, enum measure measure,
                           enum bound bound, const struct period *period)
{
    const ProtobufCMessage *amounts = message;
    size_t count = 0;

    for (unsigned i = 0; amounts && i < amounts->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &amounts->descriptor->fields[i];
        if (field->id > RESOURCE_KINDS || !field_is_set(amounts, field))
            continue;
        const char *text = *(const char *const *)field_element(amounts, field, 0);
        const struct limit kind = limit_open(measure, (enum resource)(field->id - 1));
        owned(free) char *key = text_format("%s.%s%s", measure_key(measure),
                                            bound == BOUND_WARN ? "warn." : "", field->name);
        if (measure == MEASURE_EACH && strstr(text, ".."))
            read_range(reading, key, kind, text);
        else
            read_bound(reading, key, kind, kind.resource == RESOURCE_PRIORITY ? BOUND_LEAST : bound,
                       text)
                ->period = period ? *period : kind.period;
        count++;
    }
    return count;
}

static void read_used(struct reading *reading, const Wafer__UsedAmounts *used)
{
    const struct period period =
        read_period(reading, "used", used->window, used->since, used->has_per ? used->per : 0);

    if (!used->window && !used->since && !used->has_per)
        bind_refuse(&reading->report, "used", "requires window, since or per");
    if (!(read_amounts(reading, used, MEASURE_USED, BOUND_MOST, &period) +
          read_amounts(reading, used->warn, MEASURE_USED, BOUND_WARN, &period)))
        bind_refuse(&reading->report, "used", "requires an amount, such as gpus: 1000");
}

/* ---- the keys that stand for one limit ---- */

static void read_hours(struct reading *reading, const Wafer__SystemHours *hours)
{
    int64_t most_us = min_i64(hours->max, (NO_LIMIT - 1) / HOUR_US) * HOUR_US;

    if (!hours->window && !hours->since)
        bind_refuse(&reading->report, "system_hours", "requires window, since or both");
    set_bound(reading, "system_hours", MEASURE_USED, RESOURCE_SYSTEMS, BOUND_MOST, most_us)
        ->period = read_period(reading, "system_hours", hours->window, hours->since, 0);
}

static void read_budget(struct reading *reading, const Wafer__Budget *budget)
{
    const struct period period = read_period(reading, "budget", budget->window, NULL, 0);
    const Wafer__Money *soft = budget->soft, *hard = budget->hard, *any = hard ?: soft;

    if (!any)
        bind_refuse(&reading->report, "budget", "requires soft, hard or both");
    else if (soft && hard && strcmp(soft->currency, hard->currency) != 0)
        bind_refuse(&reading->report, "budget", "soft and hard must use the same currency");
    else if (reading->currency && strcmp(any->currency, reading->currency) != 0)
        bind_refuse(&reading->report, NULL, "no pool is priced in %s", any->currency);
    if (soft)
        set_bound(reading, "budget", MEASURE_USED, RESOURCE_COST, BOUND_WARN, soft->micro)->period =
            period;
    if (hard)
        set_bound(reading, "budget", MEASURE_USED, RESOURCE_COST, BOUND_MOST, hard->micro)->period =
            period;
}

static void read_short_keys(struct reading *reading, const Wafer__QuotaRule *keys)
{
#define COUNT(key)         #key, keys->key, keys->has_##key
#define VALUE(key, member) #key, keys->key ? keys->key->member : 0, keys->key != NULL
    const struct {
        const char *key;
        int64_t amount;
        bool is_set;
        enum measure measure;
        enum resource resource;
        enum bound bound;
    } rows[] = {
        { COUNT(systems), MEASURE_HELD, RESOURCE_SYSTEMS, BOUND_MOST },
        { COUNT(running), MEASURE_HELD, RESOURCE_JOBS, BOUND_MOST },
        { COUNT(pending), MEASURE_WAITING, RESOURCE_JOBS, BOUND_MOST },
        { COUNT(submitted), MEASURE_ACTIVE, RESOURCE_JOBS, BOUND_MOST },
        { COUNT(array), MEASURE_EACH, RESOURCE_TASKS, BOUND_MOST },
        { COUNT(min_systems), MEASURE_EACH, RESOURCE_SYSTEMS, BOUND_LEAST },
        { COUNT(max_systems), MEASURE_EACH, RESOURCE_SYSTEMS, BOUND_MOST },
        { VALUE(min_limit, us), MEASURE_EACH, RESOURCE_TIME, BOUND_LEAST },
        { VALUE(max_limit, us), MEASURE_EACH, RESOURCE_TIME, BOUND_MOST },
        { VALUE(max_grace, us), MEASURE_EACH, RESOURCE_GRACE, BOUND_MOST },
        { VALUE(max_priority, value), MEASURE_EACH, RESOURCE_PRIORITY, BOUND_LEAST },
        { VALUE(storage, bytes), MEASURE_STORED, RESOURCE_STORAGE, BOUND_MOST },
    };
#undef COUNT
#undef VALUE

    for (size_t i = 0; i < ELEMENTS(rows); i++)
        if (rows[i].is_set)
            set_bound(reading, rows[i].key, rows[i].measure, rows[i].resource, rows[i].bound,
                      rows[i].amount);
    if (keys->system_hours)
        read_hours(reading, keys->system_hours);
    if (keys->budget)
        read_budget(reading, keys->budget);
}

static void read_defaults(struct reading *reading, const Wafer__QuotaRule *keys)
{
    static const Wafer__JobDefaults none = WAFER__JOB_DEFAULTS__INIT;
    const Wafer__JobDefaults *given = keys->default_ ?: &none;
    const Wafer__Duration *time = given->time ?: keys->default_limit;
    const Wafer__Priority *priority = given->priority ?: keys->default_priority;
    struct rule_defaults *defaults = &reading->rule->defaults;

    if (given->time && keys->default_limit)
        bind_refuse(&reading->report, "default_limit", "duplicates default.time");
    if (given->priority && keys->default_priority)
        bind_refuse(&reading->report, "default_priority", "duplicates default.priority");
    if (priority && priority->value <= PRIORITY_OPERATOR)
        bind_refuse(&reading->report, given->priority ? "default.priority" : "default_priority",
                    "p0 is reserved for operators, and cannot be a default");
    if (given->n_qos)
        defaults->qos = (struct strings){ given->qos, given->n_qos };
    if (time)
        defaults->limit_us = time->us;
    if (priority)
        defaults->priority = priority->value;
    if (given->has_cpus)
        defaults->cpus = given->cpus;
    if (given->memory)
        defaults->memory_bytes = given->memory->bytes;
}

static void read_selectors(struct quota_rule *rule, const Wafer__QuotaRule *keys)
{
    const Wafer__QuotaSelector *only = keys->only;

    if (keys->n_pools)
        rule->pools = (struct strings){ keys->pools, keys->n_pools };
    if (only)
        rule->only = (struct quota_only){ .pools = { only->pools, only->n_pools },
                                          .projects = { only->projects, only->n_projects },
                                          .qos = { only->qos, only->n_qos } };
    for (size_t i = 0; only && i < only->n_priorities; i++)
        rule->only.levels |= 1U << priority_level(only->priorities[i]->value);
}

void rule_keys_read(struct quota_rule *rule, const Wafer__QuotaRule *keys, const char *currency,
                    struct bind_errors *errors)
{
    struct reading reading = { .rule = rule, .currency = currency, .report.errors = errors };

    read_selectors(rule, keys);
    read_amounts(&reading, keys->each, MEASURE_EACH, BOUND_MOST, NULL);
    read_amounts(&reading, keys->each_hours, MEASURE_EACH_HOURS, BOUND_MOST, NULL);
    read_amounts(&reading, keys->waiting, MEASURE_WAITING, BOUND_MOST, NULL);
    read_amounts(&reading, keys->active, MEASURE_ACTIVE, BOUND_MOST, NULL);
    read_amounts(&reading, keys->held, MEASURE_HELD, BOUND_MOST, NULL);
    read_amounts(&reading, keys->held_hours, MEASURE_HELD_HOURS, BOUND_MOST, NULL);
    if (keys->used)
        read_used(&reading, keys->used);
    read_short_keys(&reading, keys);
    read_defaults(&reading, keys);
}
