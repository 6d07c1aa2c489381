#include "cli/options/slurm_time.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/timestamp.h"

static bool parse_offset(const char *text, time_t now, time_t *ret)
{
    static const struct {
        const char *name;
        time_t seconds;
    } units[] = { { "seconds", 1 },
                  { "minutes", 60 },
                  { "hours", 3600 },
                  { "days", 86400 },
                  { "weeks", 604800 } };
    char *unit;

    *ret = now;
    if (!*text || !strchr("+-", *text) || !isdigit((unsigned char)text[1]))
        return !*text;
    long count = strtol(text, &unit, 10);
    for (size_t i = 0; count > -INT32_MAX && count < INT32_MAX && i < ELEMENTS(units); i++)
        if (strncasecmp(units[i].name, unit, strlen(unit)) == 0) {
            *ret = now + count * units[i].seconds;
            return *ret >= 0;
        }
    return false;
}

static bool matches(const char *text, const char *const *forms, struct tm *time)
{
    for (; *forms; forms++) {
        struct tm parsed = *time;
        const char *end = strptime(text, *forms, &parsed);
        if (end && !*end) {
            *time = parsed;
            return true;
        }
    }
    return false;
}

static const char *clock_of_word(const char *text)
{
    static const char *const words[][2] = { { "midnight", "0:00" },
                                            { "elevenses", "11:00" },
                                            { "noon", "12:00" },
                                            { "fika", "15:00" },
                                            { "teatime", "16:00" } };

    for (size_t i = 0; i < ELEMENTS(words); i++)
        if (strcasecmp(text, words[i][0]) == 0)
            return words[i][1];
    return text;
}

/* The rest of `text`, if it begins or ends with the word `day`; otherwise NULL. The caller frees
 * it.
 */
static char *without_day(const char *text, const char *day)
{
    size_t length = strlen(day), rest = strlen(text) - length;

    if (strlen(text) < length)
        return NULL;
    if (strncasecmp(text, day, length) == 0)
        return text_copy(text + length + (rest > 1 && strchr(" -", text[length])));
    if (strcasecmp(text + rest, day) == 0)
        return text_copy_length(text, rest - (rest > 1 && strchr(" -", text[rest - 1])));
    return NULL;
}

static bool parse_calendar(const char *text, time_t now, enum time_direction direction, time_t *ret)
{
    static const char *const clocks[] = { "%H:%M",       "%H:%M:%S", "%I:%M %p",
                                          "%I:%M:%S %p", "%I %p",    NULL };
    static const char *const dates[] = { "%Y-%m-%d",
                                         "%Y-%m-%dT%H:%M",
                                         "%Y-%m-%dT%H:%M:%S",
                                         "%Y-%m-%d %H:%M",
                                         "%Y-%m-%d %H:%M:%S",
                                         "%m/%d",
                                         "%m/%d/%y",
                                         "%m/%d-%H:%M",
                                         "%m/%d-%H:%M:%S",
                                         "%m/%d/%y-%H:%M",
                                         "%m/%d/%y-%H:%M:%S",
                                         "%m.%d",
                                         "%m.%d.%y",
                                         "%m%d",
                                         "%m%d%y",
                                         NULL };
    struct tm time;

    localtime_r(&now, &time);
    time.tm_hour = time.tm_min = time.tm_sec = 0;
    owned(free) char *tomorrow = without_day(text, "tomorrow"), *today = without_day(text, "today");
    const char *clock = tomorrow ? tomorrow : today ? today : text;
    bool is_clock = matches(clock_of_word(clock), clocks, &time);
    if (!is_clock && (clock == text ? !matches(text, dates, &time) : *clock != '\0'))
        return false;
    time.tm_isdst = -1;
    struct tm same_day = time;
    *ret = mktime(&same_day);
    if (same_day.tm_mday != time.tm_mday) /* such as February 30 */
        return false;
    if (tomorrow || (is_clock && !today && direction == TIME_FUTURE && *ret < now)) {
        time.tm_mday++;
        *ret = mktime(&time);
    }
    return true;
}

bool slurm_time_parse(const char *text, enum time_direction direction, int64_t *ret_us)
{
    time_t now = time(NULL), seconds;
    bool is_valid = strncasecmp(text, "now", 3) == 0
                        ? parse_offset(text + 3, now, &seconds)
                        : parse_calendar(text, now, direction, &seconds);

    if (!is_valid || seconds > INT64_MAX / SECOND_US)
        return false;
    *ret_us = seconds * SECOND_US;
    return true;
}

char *slurm_time_resolve(const char *text)
{
    char result[TIMESTAMP_TEXT_SIZE];
    int64_t us;

    if (!slurm_time_parse(text, TIME_FUTURE, &us))
        return NULL;
    timestamp_format(us, result);
    return text_copy(result);
}

char *slurm_time_resolve_in_zone(const char *text, const char *zone)
{
    owned(free) char *own_zone = text_copy(getenv("TZ"));
    char clock[TIMESTAMP_TEXT_SIZE], offset[sizeof("+hhmm")] = "";
    struct tm local;
    int64_t us;

    if (zone)
        setenv("TZ", zone, 1);
    tzset();
    bool is_valid = slurm_time_parse(text, TIME_FUTURE, &us) &&
                    localtime_r(&(time_t){ us / SECOND_US }, &local) &&
                    strftime(clock, sizeof(clock), "%FT%T", &local) &&
                    strftime(offset, sizeof(offset), "%z", &local);
    if (own_zone)
        setenv("TZ", own_zone, 1);
    else
        unsetenv("TZ");
    tzset();
    if (!is_valid)
        return NULL;
    return zone ? text_copy(clock) : text_format("%s%.3s:%s", clock, offset, offset + 3);
}
