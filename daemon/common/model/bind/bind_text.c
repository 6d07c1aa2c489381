#include "model/bind/bind_text.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/decimal.h"
#include "base/duration.h"
#include "base/keyword.h"
#include "base/memory.h"
#include "base/size.h"
#include "base/timestamp.h"
#include "http.pb-c.h"
#include "job.pb-c.h"
#include "model/bind/label.h"
#include "model/limits.h"
#include "model/bind/priority.h"
#include "model/relative_time.h"
#include "site.pb-c.h"
#include "value.pb-c.h"

static int parse_duration(const char *text, ProtobufCMessage *ret, struct diag *diag)
{
    return duration_parse(text, &((Wafer__Duration *)ret)->us, diag);
}

static bool format_duration(const ProtobufCMessage *message, struct buffer *ret)
{
    char text[DURATION_TEXT_SIZE];

    duration_format(((const Wafer__Duration *)message)->us, text);
    buffer_append_text(ret, text);
    return true;
}

static int parse_limit(const char *text, ProtobufCMessage *ret, struct diag *diag)
{
    int64_t *us = &((Wafer__Limit *)ret)->us;

    if (!keyword_means(text, "unlimited"))
        return duration_parse(text, us, diag);
    *us = 0;
    return 0;
}

static bool format_limit(const ProtobufCMessage *message, struct buffer *ret)
{
    int64_t us = ((const Wafer__Limit *)message)->us;
    char text[DURATION_TEXT_SIZE] = "unlimited";

    if (us)
        duration_format(us, text);
    buffer_append_text(ret, text);
    return true;
}

static int parse_size(const char *text, ProtobufCMessage *ret, struct diag *diag)
{
    return size_parse(text, &((Wafer__Size *)ret)->bytes, diag);
}

static bool format_size(const ProtobufCMessage *message, struct buffer *ret)
{
    char text[SIZE_TEXT_SIZE];

    size_format(((const Wafer__Size *)message)->bytes, text);
    buffer_append_text(ret, text);
    return true;
}

static int parse_time(const char *text, ProtobufCMessage *ret, struct diag *diag)
{
    return timestamp_parse(text, &((Wafer__Time *)ret)->us, diag);
}

static bool format_time(const ProtobufCMessage *message, struct buffer *ret)
{
    char text[TIMESTAMP_TEXT_SIZE];

    timestamp_format(((const Wafer__Time *)message)->us, text);
    buffer_append_text(ret, text);
    return true;
}

/* What follows "now". As in Slurm, an offset without a unit is in seconds. */
static int parse_relative_time(const char *text, Wafer__ZonedTime *time, struct diag *diag)
{
    time->zone = text_copy(RELATIVE_ZONE);
    text += strspn(text, " ");
    if (!*text)
        return 0;
    if (*text != '+')
        return diag_fail(diag, -EINVAL,
                         "a relative time has the form now+DURATION, such as now+1hour");
    text += 1 + strspn(text + 1, " ");
    owned(free) char *offset =
        text_format("%s%s", text, text[strspn(text, "0123456789")] ? "" : "s");
    return duration_parse(offset, &time->us, diag);
}

/* "2026-02-01T08:00 Europe/Berlin": a zone's name begins with a letter. */
static int parse_zoned_time(const char *text, ProtobufCMessage *ret, struct diag *diag)
{
    Wafer__ZonedTime *time = (Wafer__ZonedTime *)ret;
    const char *space = strrchr(text, ' ');
    int64_t local_s;
    struct diag other;

    if (strncasecmp(text, "now", 3) == 0)
        return parse_relative_time(text + 3, time, diag);
    if (timestamp_parse_local(text, &local_s, &other) == 0)
        return diag_fail(diag, -EINVAL,
                         "\"%s\" has no time zone; append Z, an offset such as +01:00, or a name "
                         "such as Europe/Berlin",
                         text);
    if (!space || !isalpha((unsigned char)space[1]) || keyword_in(space + 1, "Z " RELATIVE_ZONE))
        return timestamp_parse(text, &time->us, diag);
    owned(free) char *local = text_copy_length(text, (size_t)(space - text));
    int r = timestamp_parse_local(local, &local_s, diag);
    if (r < 0)
        return r;
    time->us = local_s * SECOND_US;
    time->zone = text_copy(space + 1);
    return 0;
}

static bool format_zoned_time(const ProtobufCMessage *message, struct buffer *ret)
{
    const Wafer__ZonedTime *time = (const Wafer__ZonedTime *)message;
    char text[TIMESTAMP_TEXT_SIZE];

    if (time_is_relative(time)) {
        duration_format(time->us, text);
        buffer_format(ret, "now%s%s", time->us ? "+" : "", time->us ? text : "");
        return true;
    }
    timestamp_format(time->us, text);
    if (time->zone) /* without the Z */
        buffer_format(ret, "%.*s %s", (int)strlen(text) - 1, text, time->zone);
    else
        buffer_append_text(ret, text);
    return true;
}

static int parse_money(const char *text, ProtobufCMessage *ret, struct diag *diag)
{
    Wafer__Money *money = (Wafer__Money *)ret;
    char currency[CURRENCY_TEXT_SIZE];
    int r = money_parse(text, &money->micro, currency, diag);

    if (r < 0)
        return r;
    money->currency = text_copy(currency);
    return 0;
}

static bool format_money(const ProtobufCMessage *message, struct buffer *ret)
{
    const Wafer__Money *money = (const Wafer__Money *)message;
    char text[MONEY_TEXT_SIZE];

    money_format(money->micro, money->currency, text);
    buffer_append_text(ret, text);
    if (strlen(money->currency) >=
        CURRENCY_TEXT_SIZE) /* not ours: bind_check() must see all of it */
        buffer_append_text(ret, money->currency + CURRENCY_TEXT_SIZE - 1);
    return true;
}

static int parse_count(const char *text, ProtobufCMessage *ret, struct diag *diag)
{
    return count_parse(text, &((Wafer__Count *)ret)->value, diag);
}

static bool format_count(const ProtobufCMessage *message, struct buffer *ret)
{
    char text[DECIMAL_TEXT_SIZE];

    count_format(((const Wafer__Count *)message)->value, text);
    buffer_append_text(ret, text);
    return true;
}

static int parse_decimal(const char *text, ProtobufCMessage *ret, struct diag *diag)
{
    return decimal_parse(text, &((Wafer__Decimal *)ret)->micro, diag);
}

static bool format_decimal(const ProtobufCMessage *message, struct buffer *ret)
{
    const Wafer__Decimal *decimal = (const Wafer__Decimal *)message;
    char text[DECIMAL_TEXT_SIZE];

    if (decimal->has_exact && isfinite(decimal->exact)) {
        owned(free) char *digits = text_format("%.15g", decimal->exact);
        int whole = (int)strcspn(digits, ".e"); /* YAML 1.1 reads 3e-07 as text */
        buffer_format(ret, "%.*s%s%s", whole, digits, digits[whole] == 'e' ? ".0" : "",
                      digits + whole);
        return true;
    }
    decimal_format(decimal->micro, text);
    buffer_append_text(ret, text);
    return true;
}

static int parse_priority(const char *text, ProtobufCMessage *ret, struct diag *diag)
{
    return priority_parse(text, &((Wafer__Priority *)ret)->value, diag);
}

static bool format_priority(const ProtobufCMessage *message, struct buffer *ret)
{
    char text[PRIORITY_TEXT_SIZE];

    priority_format(((const Wafer__Priority *)message)->value, text);
    buffer_append_text(ret, text);
    return true;
}

static int parse_label(const char *text, ProtobufCMessage *ret, struct diag *diag)
{
    return label_parse(text, (Wafer__Label *)ret, diag);
}

static bool format_label(const ProtobufCMessage *message, struct buffer *ret)
{
    label_format((const Wafer__Label *)message, ret);
    return true;
}

static int parse_cadence(const char *text, ProtobufCMessage *ret, struct diag *diag)
{
    Wafer__Cadence *cadence = (Wafer__Cadence *)ret;
    int64_t us;

    if (keyword_equal(text, "auto")) {
        cadence->has_auto_ = true;
        cadence->auto_ = true;
        return 0;
    }
    const char *unit = strcasestr(text, "step");
    if (unit && unit > text && keyword_in(unit, "step steps")) {
        owned(free) char *count = text_copy_length(text, (size_t)(unit - text) - (unit[-1] == ' '));
        cadence->steps = NEW(Wafer__Count);
        wafer__count__init(cadence->steps);
        return count_parse(count, &cadence->steps->value, diag);
    }
    int r = duration_parse(text, &us, diag);
    if (r < 0)
        return r;
    cadence->time = NEW(Wafer__Duration);
    wafer__duration__init(cadence->time);
    cadence->time->us = us;
    return 0;
}

static bool format_cadence(const ProtobufCMessage *message, struct buffer *ret)
{
    const Wafer__Cadence *cadence = (const Wafer__Cadence *)message;
    bool is_auto = cadence->has_auto_ && cadence->auto_;

    if (cadence->steps || cadence->has_auto_ != is_auto || is_auto == !!cadence->time)
        return false;
    if (is_auto)
        buffer_append_text(ret, "auto");
    else
        format_duration(&cadence->time->base, ret);
    return true;
}

static int parse_http(const char *text, ProtobufCMessage *ret, struct diag *diag)
{
    ((Wafer__HttpSettings *)ret)->listen = text_copy(text);
    return 0;
}

static bool format_http(const ProtobufCMessage *message, struct buffer *ret)
{
    return false;
}

static int parse_price(const char *text, ProtobufCMessage *ret, struct diag *diag)
{
    Wafer__Price *price = (Wafer__Price *)ret;

    price->systems = NEW(Wafer__Money);
    wafer__money__init(price->systems);
    return parse_money(text, &price->systems->base, diag);
}

static bool format_price(const ProtobufCMessage *message, struct buffer *ret)
{
    const Wafer__Price *price = (const Wafer__Price *)message;

    return price->systems && !price->nodes && !price->gpus && !price->cpus && !price->memory &&
           format_money(&price->systems->base, ret);
}

static const struct bind_text texts[] = {
    { &wafer__duration__descriptor, "a duration like 90m", .parse = parse_duration,
      .format = format_duration },
    { &wafer__limit__descriptor, "a duration like 90m", .parse = parse_limit,
      .format = format_limit },
    { &wafer__size__descriptor, "a size like 1.5T", .parse = parse_size, .format = format_size },
    { &wafer__time__descriptor, "a time like 2026-02-01T08:00:00+01:00", .parse = parse_time,
      .format = format_time },
    { &wafer__zoned_time__descriptor,
      "a time like 2026-02-01T08:00:00+01:00 or 2026-02-01T08:00 Europe/Berlin",
      .parse = parse_zoned_time, .format = format_zoned_time },
    { &wafer__money__descriptor, "an amount like 900.00 EUR", .parse = parse_money,
      .format = format_money },
    { &wafer__count__descriptor, "a count like 24334 or 26.3e9", .is_number = true,
      .parse = parse_count, .format = format_count },
    { &wafer__decimal__descriptor, "a number like 2.30", .is_number = true, .parse = parse_decimal,
      .format = format_decimal },
    { &wafer__priority__descriptor, "a priority like p2", .parse = parse_priority,
      .format = format_priority },
    { &wafer__label__descriptor, "a label like internal+personal", .parse = parse_label,
      .format = format_label },
    { &wafer__cadence__descriptor, "auto, a duration, or {steps, time}", .or_mapping = true,
      .parse = parse_cadence, .format = format_cadence },
    { &wafer__http_settings__descriptor, "ADDRESS:PORT, or {listen, ...}", .or_mapping = true,
      .parse = parse_http, .format = format_http },
    { &wafer__price__descriptor, "an amount like 900.00 EUR, or {gpus, cpus, memory}",
      .or_mapping = true, .parse = parse_price, .format = format_price },
};

const struct bind_text *bind_text_find(const ProtobufCMessageDescriptor *type)
{
    for (size_t i = 0; i < ELEMENTS(texts); i++)
        if (texts[i].type == type)
            return &texts[i];
    return NULL;
}

size_t bind_text_limit(const ProtobufCMessageDescriptor *type, const char *key)
{
    static const struct {
        const ProtobufCMessageDescriptor *type;
        const char *key;
        size_t limit;
    } limits[] = {
        { &wafer__program__descriptor, "script", LIMIT_SCRIPT_BYTES },
        { &wafer__code_file__descriptor, "text", LIMIT_SCRIPT_BYTES },
        { &wafer__program__descriptor, "env", LIMIT_ENV_VALUE_BYTES },
    };

    for (size_t i = 0; i < ELEMENTS(limits); i++)
        if (limits[i].type == type && strcmp(limits[i].key, key) == 0)
            return limits[i].limit;
    return LIMIT_STRING_BYTES;
}
