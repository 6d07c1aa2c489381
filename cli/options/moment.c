#include "cli/options/moment.h"

#include <string.h>
#include <time.h>

#include "base/duration.h"
#include "base/hint.h"
#include "base/memory.h"
#include "base/timestamp.h"
#include "cli/options/message.h"

/* A date, or a date and a time without a zone. False too where the clock was put forward over it.
 */
static bool parse_local(const char *text, bool utc, int64_t *ret_us)
{
    static const char *const forms[] = { "%Y-%m-%d", "%Y-%m-%d %H:%M", "%Y-%m-%d %H:%M:%S",
                                         "%Y-%m-%dT%H:%M", "%Y-%m-%dT%H:%M:%S" };

    for (size_t i = 0; i < ELEMENTS(forms); i++) {
        struct tm tm = { .tm_isdst = -1 };
        const char *end = strptime(text, forms[i], &tm);
        if (!end || *end)
            continue;
        int hour = tm.tm_hour, minute = tm.tm_min;
        time_t seconds = utc ? timegm(&tm) : mktime(&tm);
        *ret_us = (int64_t)seconds * SECOND_US;
        return tm.tm_hour == hour && tm.tm_min == minute;
    }
    return false;
}

/* YYYY-MM, which would otherwise be Slurm's DAYS-HOURS. It gives the first or the last second. */
static bool parse_month(const char *text, bool utc, bool wants_end, int64_t *ret_us)
{
    struct tm tm = { .tm_mday = 1, .tm_isdst = -1 };
    const char *end = strptime(text, "%Y-%m", &tm);

    if (!end || *end)
        return false;
    tm.tm_mon += wants_end;
    *ret_us = ((int64_t)(utc ? timegm(&tm) : mktime(&tm)) - wants_end) * SECOND_US;
    return true;
}

int moment_read(const struct command *command, struct moment *ret)
{
    return moment_read_flag(command, FLAG_SINCE, command->utc, ret);
}

int moment_read_flag(const struct command *command, enum flag_id flag, bool utc, struct moment *ret)
{
    const char *text = command->values[flag];
    struct diag diag;

    *ret = (struct moment){ .is_given = text != NULL };
    if (!text || timestamp_parse(text, &ret->us, &diag) == 0 ||
        parse_local(text, utc, &ret->us))
        return 0;
    bool has_year = strspn(text, "0123456789") == 4 && text[4] == '-';
    if (has_year && parse_month(text, utc, flag == FLAG_LAST_DAY, &ret->us))
        return 0;
    ret->is_ago = !has_year && duration_parse(text, &ret->us, &diag) == 0;
    if (ret->is_ago)
        return 0;
    return message_fail(command, EXIT_USAGE,
                        "--%s: invalid time '%s'" HINT
                        "use 2026-01, 2026-01-15, 2026-01-15T08:00:00Z, or 2h for two hours ago",
                        flags[flag].name, text);
}

bool moment_is_before(const struct moment *moment, const Wafer__Time *time, const Wafer__Time *now)
{
    int64_t since_us = moment->us;

    if (!moment->is_given)
        return true;
    if (moment->is_ago)
        since_us = (now ? now->us : 0) - moment->us;
    return time && time->us >= since_us;
}
