#include <stdint.h>
#include <stdlib.h>
#include <time.h>

#include "base/decimal.h"
#include "base/duration.h"
#include "base/random.h"
#include "base/size.h"
#include "base/timestamp.h"
#include "cli/text/units.h"
#include "tap.h"

/* ck_assert_str_eq() would keep a pointer into the returned struct beyond its lifetime. */
#define assert_text(call, expected)                                                                \
    do {                                                                                           \
        auto result = (call);                                                                      \
        ck_assert_str_eq(result.text, expected);                                                   \
    } while (0)

static const struct {
    uint64_t count;
    const char *text, *grouped, *digits;
} counts[] = {
    { 0, "0", "0", "0" },
    { 999, "999", "999", "999" },
    { 1000, "1k", "1,000", "1000" },
    { 3100, "3.1k", "3,100", "3100" },
    { 9999, "9.9k", "9,999", "9999" }, /* never more than there is */
    { 41999, "41k", "41,999", "41999" },
    { 999999, "999k", "999,999", "999999" },
    { 1234567, "1.2M", "1,234,567", "1234567" },
    { UINT64_MAX, "18E", "18,446,744,073,709,551,615", "18446744073709551615" },
};

START_TEST(counts_are_short_and_never_rounded_up)
{
    assert_text(units_count(counts[_i].count), counts[_i].text);
    assert_text(units_grouped(counts[_i].count), counts[_i].grouped);
    assert_text(units_digits(counts[_i].count), counts[_i].digits);
}
END_TEST

static const struct {
    int64_t seconds;
    const char *clock, *ago;
} durations[] = {
    { 0, "00:00:00", "0s" },
    { 59, "00:00:59", "59s" },
    { 35467, "09:51:07", "9h" },
    { 86400, "1-00:00:00", "1d" },
    { 125, "00:02:05", "2m" },
    { -5, "00:00:00", "0s" },              /* a clock that was set back */
    { INT64_MAX, "36500-00:00:00", NULL }, /* no overflow */
};

START_TEST(durations_read_as_a_clock_and_as_an_age)
{
    assert_text(units_seconds(durations[_i].seconds), durations[_i].clock);
    if (durations[_i].ago)
        assert_text(units_ago(durations[_i].seconds), durations[_i].ago);
}
END_TEST

START_TEST(sizes_and_decimals)
{
    assert_text(units_bytes(0), "0 B");
    assert_text(units_bytes(1023), "1023 B");
    assert_text(units_bytes(INT64_C(28991029248)), "27.0 GiB");
    assert_text(units_bytes(INT64_MAX), "8.0 EiB");
    assert_text(units_decimal(2412345, 4), "2.4123");
    assert_text(units_decimal(-500000, 1), "-0.5");
}
END_TEST

START_TEST(times_carry_their_offset)
{
    int64_t us = INT64_C(1768467600) * 1000000; /* 2026-01-15T09:00:00Z */

    setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    tzset();
    assert_text(units_time(us, true), "2026-01-15 09:00:00Z");
    assert_text(units_time(us, false), "2026-01-15 10:00:00+01:00");
    setenv("TZ", "IST-5:30", 1);
    tzset();
    assert_text(units_time(us, false), "2026-01-15 14:30:00+05:30");
}
END_TEST

START_TEST(every_printed_value_is_valid_input)
{
    struct random random;

    random_init(&random, 1);
    for (int i = 0; i < 5000; i++) {
        int64_t value = 1 + (int64_t)random_below(&random, UINT64_C(1) << i % 63), back;
        int64_t seconds = 1 + value % 3000000000, us = seconds * SECOND_US;
        char money[MONEY_TEXT_SIZE], currency[CURRENCY_TEXT_SIZE];
        uint64_t count;

        ck_assert(duration_parse(units_seconds(seconds).text, &back, NULL) == 0 && back == us);
        ck_assert(timestamp_parse(units_time(us, i % 2).text, &back, NULL) == 0 && back == us);
        ck_assert(count_parse(units_grouped((uint64_t)value).text, &count, NULL) == 0 &&
                  count == (uint64_t)value);
        ck_assert(decimal_parse(units_decimal(seconds, 6).text, &back, NULL) == 0 &&
                  back == seconds);
        money_format(value, "EUR", money);
        ck_assert(money_parse(money, &back, currency, NULL) == 0 && back == value);
        /* These are rounded when printed. */
        ck_assert(duration_parse(units_ago(seconds).text, &back, NULL) == 0 && back <= us &&
                  back > us / 2);
        ck_assert(count_parse(units_count((uint64_t)value).text, &count, NULL) == 0 &&
                  (uint64_t)value - count <= count / 10);
        ck_assert(size_parse_exact(units_bytes(value).text, &back, NULL) == 0 &&
                  llabs(back - value) <= value / 19);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("units");
    TCase *tcase = tcase_create("units");

    tcase_add_loop_test(tcase, counts_are_short_and_never_rounded_up, 0,
                        sizeof(counts) / sizeof(counts[0]));
    tcase_add_loop_test(tcase, durations_read_as_a_clock_and_as_an_age, 0,
                        sizeof(durations) / sizeof(durations[0]));
    tcase_add_test(tcase, sizes_and_decimals);
    tcase_add_test(tcase, times_carry_their_offset);
    tcase_add_test(tcase, every_printed_value_is_valid_input);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
