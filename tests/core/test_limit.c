#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/random.h"
#include "core/usage/rule_keys.h"
#include "tap.h"

/* Returns the text of the first error, or "". The rule borrows nothing. */
static const char *read_rule(const char *text, struct quota_rule *ret)
{
    static char error[300];
    struct bind_errors errors = {};
    ProtobufCMessage *keys = NULL;

    *ret = (struct quota_rule){};
    if (bind_yaml(&wafer__quota_rule__descriptor, text, strlen(text), 999, &keys, NULL, &errors) ==
        0)
        rule_keys_read(ret, (Wafer__QuotaRule *)keys, "EUR", &errors);
    snprintf(error, sizeof(error), "%s%s%s", errors.count ? errors.items[0].field ?: "" : "",
             errors.count ? ": " : "", errors.count ? errors.items[0].text : "");
    bind_errors_done(&errors);
    protobuf_c_message_free_unpacked(keys, NULL);
    return error;
}

static const char *const same_rules[][2] = {
    { "{systems: 4, running: 2}", "{held: {jobs: 2, systems: 4}}" },
    { "{pending: 4, submitted: 9}", "{waiting: {jobs: 4}, active: {jobs: 9}}" },
    { "{min_systems: 2, max_systems: 8}", "{each: {systems: 2..8}}" },
    { "{min_systems: 2}", "{each: {systems: 2..}}" },
    { "{max_systems: 2}", "{each: {systems: ..2}}" },
    { "{min_limit: 1h, max_limit: 2d}", "{each: {time: 1h .. 2-00:00:00}}" },
    { "{array: 9, max_grace: 5m, max_priority: p2}",
      "{each: {tasks: 9, grace: 5m, priority: p2}}" },
    { "{each: {priority: p1..p2}}", "{each: {priority: P2..p1}}" },
    { "{system_hours: {max: 5, window: 7d}}", "{used: {systems: 5, window: 7d}}" },
    { "{system_hours: {max: 5, since: 2026-10-01}}", "{used: {systems: 5, since: 2026-10-01}}" },
    { "{budget: {soft: 8 EUR, hard: 9 EUR, window: 7d}}",
      "{used: {cost: 9 EUR, warn: {cost: 8 EUR}, window: 7d}}" },
    { "{held: {memory: 1T, cpus: 1e3}}", "{held: {Memory: 1024GiB, CPUs: '1000'}}" },
};

START_TEST(two_spellings_give_the_same_limits)
{
    struct quota_rule one, other;

    ck_assert_str_eq(read_rule(same_rules[_i][0], &one), "");
    ck_assert_str_eq(read_rule(same_rules[_i][1], &other), "");
    ck_assert_uint_gt(one.limit_count, 0);
    ck_assert_uint_eq(one.limit_count, other.limit_count);
    ck_assert_mem_eq(one.limits, other.limits, one.limit_count * sizeof(*one.limits));
}
END_TEST

static const char *const bad_rules[][2] = {
    { "{held: {cpus: 1.5}}", "held.cpus: '1.5' is not a whole number of CPUs" },
    { "{held: {cpus: -1}}", "from 0 to 1000000000" },
    { "{held: {cpus: 2e9}}", "from 0 to 1000000000" },
    { "{held: {cpus: 1..2}}", "not a whole number" },
    { "{held: {memory: 512}}", "held.memory" },
    { "{held: {mem: 1G}}", "did you mean memory?" },
    { "{held: {time: 1h}}", "held.time: unknown key" },
    { "{held: {cost: 5 USD}}", "no pool is priced in USD" },
    { "{each: {nodes: ..}}", "each.nodes" },
    { "{each_hours: {nodes: lots}}", "not a number of node-hours" },
    { "{used: {gpus: 5}}", "requires window, since or per" },
    { "{used: {per: year}}", "requires an amount" },
    { "{used: {gpus: 5, per: year, window: 7d}}", "either window or per" },
    { "{used: {gpus: 5, per: month, since: 2026-01-31}}", "first 28 days" },
    { "{used: {gpus: 5, window: 36h}}", "whole number of days" },
    { "{systems: 1, held: {systems: 2}}", "systems: sets the same limit as held.systems" },
    { "{default_limit: 1h, default: {time: 2h}}", "duplicates default.time" },
    { "{default_priority: p1, default: {priority: p1}}", "duplicates default.priority" },
    { "{default: {priority: p0}}", "reserved for operators" },
};

START_TEST(an_invalid_rule_names_its_cause)
{
    struct quota_rule rule;
    const char *error = read_rule(bad_rules[_i][0], &rule);

    ck_assert_msg(strstr(error, bad_rules[_i][1]), "%s: %s", bad_rules[_i][0], error);
}
END_TEST

START_TEST(any_amount_is_read_or_rejected)
{
    static const char *const keys[] = { "cost", "cpus", "memory", "time", "priority", "tasks" };
    static const char *const parts[] = { "",  ".", "..", " ", "0", "9", "99999999999", "e",
                                         "-", "G", "h",  "p", "1", "T", " EUR" };
    struct random random;
    size_t accepted = 0;

    random_init(&random, 3);
    for (int i = 0; i < 20000; i++) {
        const char *drawn[4];
        struct quota_rule rule;
        char text[200];
        for (size_t n = 0; n < ELEMENTS(drawn); n++)
            drawn[n] = parts[random_below(&random, ELEMENTS(parts))];
        snprintf(text, sizeof(text), "{%s: {%s: '%s%s%s%s'}}", i % 2 ? "each" : "held_hours",
                 keys[random_below(&random, ELEMENTS(keys))], drawn[0], drawn[1], drawn[2],
                 drawn[3]);
        if (*read_rule(text, &rule))
            continue;
        accepted++;
        ck_assert_msg(rule.limit_count == 1 && rule.limits->least >= 0 && rule.limits->most >= 0 &&
                          *limit_amount_text(rule.limits, rule.limits->most).text,
                      "%s", text);
    }
    ck_assert_uint_gt(accepted, 100);
}
END_TEST

static const struct {
    const char *period, *today, *begin, *renewal;
} periods[] = {
    { "per: year", "2026-12-31", "2026-01-01", "2027-01-01" },
    { "per: year", "2027-01-01", "2027-01-01", "2028-01-01" },
    { "per: year", "2028-12-31", "2028-01-01", "2029-01-01" }, /* 366 days */
    { "per: quarter", "2027-03-31", "2027-01-01", "2027-04-01" },
    { "per: quarter", "2027-10-01", "2027-10-01", "2028-01-01" },
    { "per: month", "2028-02-29", "2028-02-01", "2028-03-01" },
    { "per: year, since: 2020-07-01", "2027-06-30", "2026-07-01", "2027-07-01" },
    { "per: year, since: 2030-07-01", "2027-07-01", "2027-07-01", "2028-07-01" },
    { "per: quarter, since: 2026-11-15", "2027-02-14", "2026-11-15", "2027-02-15" },
    { "per: month, since: 2026-11-15", "2027-01-09", "2026-12-15", "2027-01-15" },
    { "window: 7d", "2027-01-09", "2027-01-03", "1970-01-01" },
    { "window: 7d, since: 2027-01-05", "2027-01-09", "2027-01-05", "1970-01-01" },
    { "window: 7d, since: 2027-02-01", "2027-01-09", "2027-01-03", "2027-02-01" },
};

START_TEST(a_period_begins_and_renews_by_the_calendar)
{
    owned(free) char *text = text_format("{used: {gpus: 1, %s}}", periods[_i].period);
    owned(free) char *today = text_format("{used: {gpus: 1, since: %s}}", periods[_i].today);
    struct quota_rule rule, clock;

    ck_assert_str_eq(read_rule(text, &rule), "");
    ck_assert_str_eq(read_rule(today, &clock), "");
    for (int64_t into_us = 0; into_us < DAY_US; into_us += DAY_US - 1) {
        int64_t now_us = clock.limits->period.since_us + into_us;
        owned(free) char *begin = period_date_text(period_begin_us(&rule.limits->period, now_us));
        owned(free) char *renewal =
            period_date_text(period_renewal_us(&rule.limits->period, now_us));
        ck_assert_str_eq(begin, periods[_i].begin);
        ck_assert_str_eq(renewal, periods[_i].renewal);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("limit");
    TCase *tcase = tcase_create("limit");

    tcase_add_loop_test(tcase, two_spellings_give_the_same_limits, 0, ELEMENTS(same_rules));
    tcase_add_loop_test(tcase, an_invalid_rule_names_its_cause, 0, ELEMENTS(bad_rules));
    tcase_add_test(tcase, any_amount_is_read_or_rejected);
    tcase_add_loop_test(tcase, a_period_begins_and_renews_by_the_calendar, 0, ELEMENTS(periods));
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
