#include "base/duration.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/keyword.h"
#include "base/memory.h"
#include "base/number.h"

static const struct {
    char letter;
    int64_t us;
} units[] = { { 'd', DAY_US }, { 'h', HOUR_US }, { 'm', MINUTE_US }, { 's', SECOND_US } };

/* From large to small. */
static const struct {
    const char *names;
    int64_t us;
} unit_names[] = {
    { "w wk wks week weeks", 7 * DAY_US },      { "d day days", DAY_US },
    { "h hr hrs hour hours", HOUR_US },         { "m min mins minute minutes", MINUTE_US },
    { "s sec secs second seconds", SECOND_US }, { "ms msec millisecond milliseconds", 1000 },
};

static int add(const struct number *number, int64_t unit_us, int64_t *sum_us)
{
    int64_t us;
    int r = number_times(number, (uint64_t)unit_us, NUMBER_EXACT, &us);

    if (r < 0)
        return r == -ERANGE ? r : -EINVAL;
    if (us > DURATION_MAX_US)
        return -ERANGE;
    *sum_us += us;
    return 0;
}

/* M:S, H:M:S, D-H, D-H:M or D-H:M:S. As in Slurm, a field may be short or oversized. */
static int parse_clock(const char *text, int64_t *sum_us)
{
    size_t unit = strchr(text, '-') ? 0 : strchr(text, ':') != strrchr(text, ':') ? 1 : 2;

    for (; unit < ELEMENTS(units); unit++) {
        struct number number;
        text = number_scan(text, NUMBER_PADDED, &number);
        int r = text ? add(&number, units[unit].us, sum_us) : -EINVAL;
        if (r < 0 || !*text)
            return r;
        if (*text++ != (unit == 0 ? '-' : ':'))
            break;
    }
    return -EINVAL;
}

/* 1h30m or "1 hour 30 minutes": each unit once, from large to small. */
static int parse_units(const char *text, int64_t *sum_us)
{
    for (size_t unit = 0; *text; unit++) {
        struct number number;

        text = number_scan(text, NUMBER_PADDED, &number);
        if (!text)
            return -EINVAL;
        text += strspn(text, " ");
        size_t length = strcspn(text, "0123456789., ");
        owned(free) char *word = text_copy_length(text, length);
        while (unit < ELEMENTS(unit_names) && !keyword_in(word, unit_names[unit].names))
            unit++;
        int r = unit < ELEMENTS(unit_names) ? add(&number, unit_names[unit].us, sum_us) : -EINVAL;
        if (r < 0)
            return r;
        text += length + strspn(text + length, ", ");
    }
    return 0;
}

static int refuse(const char *text, struct diag *diag)
{
    struct number number;
    int64_t days;
    const char *word = number_scan(text, NUMBER_PADDED, &number);

    if (word && !*word)
        return diag_fail(diag, -EINVAL, "%s needs a unit: %sm for minutes or %ss for seconds", text,
                         text, text);
    word = word ? word + strspn(word, " ") : "";
    bool is_year = keyword_in(word, "y yr yrs year years");
    if ((is_year || keyword_in(word, "mo mon month months")) &&
        number_times(&number, is_year ? 365 : 30, NUMBER_UP, &days) == 0)
        return diag_fail(diag, -EINVAL,
                         "\"%s\" has no fixed length; use days, such as %" PRId64 "d", text, days);
    if (keyword_means(text, "unlimited"))
        return diag_fail(diag, -EINVAL, "this duration cannot be unlimited");
    return diag_fail(diag, -EINVAL,
                     "\"%s\" is not a duration; use a form such as 90m, 1h30m or 1-00:00:00", text);
}

int duration_parse(const char *text, int64_t *ret_us, struct diag *diag)
{
    const char *mark = text + strspn(text, "0123456789");
    int64_t us = 0;
    int r = -EINVAL;

    if ((text[0] == '-' && isdigit((unsigned char)text[1])) || strcmp(text, "0") == 0)
        r = 0;
    else if (*mark == ':' || *mark == '-')
        r = parse_clock(text, &us);
    else if (strncmp(text, "PT", 2) == 0) /* ISO 8601 */
        r = parse_units(text + 2, &us);
    else if (*text)
        r = parse_units(text, &us);

    if (r == -EINVAL)
        return refuse(text, diag);
    if (r < 0 || us > DURATION_MAX_US)
        return diag_fail(diag, -ERANGE, "%s: longer than 36500 days", text);
    if (us == 0)
        return diag_fail(diag, -ERANGE, "%s: a duration must be greater than 0", text);
    if (strcmp(mark, "M") == 0 && us <= 12 * MINUTE_US) /* systemd reads M as months */
        return diag_fail(diag, -EINVAL,
                         "%s is ambiguous: write %" PRId64 "min for minutes or %" PRId64
                         "d for months",
                         text, us / MINUTE_US, us / MINUTE_US * 30);
    *ret_us = us;
    return 0;
}

/* Below a day, or with parts of a second: 1h30m, 1.5s */
static void format_units(uint64_t us, char *ret, size_t size)
{
    size_t length = 0;

    for (size_t i = 0; i + 1 < ELEMENTS(units); i++) {
        uint64_t unit_us = (uint64_t)units[i].us;
        if (us / unit_us)
            length += (size_t)snprintf(ret + length, size - length, "%" PRIu64 "%c", us / unit_us,
                                       units[i].letter);
        us %= unit_us;
    }
    if (!us && length)
        return;
    length += (size_t)snprintf(ret + length, size - length, "%" PRIu64 ".%06" PRIu64,
                               us / (uint64_t)SECOND_US, us % (uint64_t)SECOND_US);
    while (ret[length - 1] == '0')
        length--;
    if (ret[length - 1] == '.')
        length--;
    strcpy(ret + length, "s");
}

/* Whole seconds: 00:12:31, 1-00:00:00 */
static void format_clock(uint64_t s, char *ret, size_t size)
{
    int length = 0;

    if (s >= 86400)
        length = snprintf(ret, size, "%" PRIu64 "-", s / 86400);
    snprintf(ret + length, size - (size_t)length, "%02" PRIu64 ":%02" PRIu64 ":%02" PRIu64,
             s / 3600 % 24, s / 60 % 60, s % 60);
}

/* The size of `us`; a minus sign goes before it in `ret`. */
static uint64_t format_sign(int64_t us, char **ret, size_t *size)
{
    if (us >= 0)
        return (uint64_t)us;
    *(*ret)++ = '-';
    --*size;
    return -(uint64_t)us;
}

void duration_format(int64_t us, char ret[static DURATION_TEXT_SIZE])
{
    size_t size = DURATION_TEXT_SIZE;
    uint64_t length_us = format_sign(us, &ret, &size);

    if (length_us >= (uint64_t)DAY_US && us % SECOND_US == 0)
        format_clock(length_us / (uint64_t)SECOND_US, ret, size);
    else
        format_units(length_us, ret, size);
}

void duration_format_clock(int64_t us, char ret[static DURATION_TEXT_SIZE])
{
    size_t size = DURATION_TEXT_SIZE;
    uint64_t length_us = format_sign(us, &ret, &size);

    format_clock(length_us / (uint64_t)SECOND_US, ret, size);
}
