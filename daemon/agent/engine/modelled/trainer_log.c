#include "engine/modelled/trainer_log.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/date.h"
#include "base/duration.h"

#define LINE_BYTES 1024

static char *add_digits(char *place, unsigned value, unsigned count, char then)
{
    for (unsigned i = count; i-- > 0; value /= 10)
        place[i] = (char)('0' + value % 10);
    place[count] = then;
    return place + count + 1;
}

/* By hand: a null job logs ten lines, and printf would be half of its cost. */
static void add_head(struct buffer *buffer, enum trainer_stream stream, int64_t now_us)
{
    static const char names[][6] = {
        [TRAINER_OUT] = " out ", [TRAINER_ERR] = " err ", [TRAINER_CTL] = " ctl "
    };
    int64_t days = now_us / DAY_US, rest_us = now_us % DAY_US, year, month, day;

    if (rest_us < 0) {
        rest_us += DAY_US;
        days--;
    }
    date_of_days(days, &year, &month, &day);
    unsigned ms = (unsigned)(rest_us / 1000), s = ms / 1000;
    char *begin = (char *)buffer_reserve(buffer, 32), *place = begin;
    place = add_digits(place, (unsigned)(year % 10000), 4, '-');
    place = add_digits(place, (unsigned)month, 2, '-');
    place = add_digits(place, (unsigned)day, 2, 'T');
    place = add_digits(place, s / 3600, 2, ':');
    place = add_digits(place, s / 60 % 60, 2, ':');
    place = add_digits(place, s % 60, 2, '.');
    place = add_digits(place, ms % 1000, 3, 'Z');
    memcpy(place, names[stream], 5);
    buffer_grow(buffer, (size_t)(place + 5 - begin));
}

void trainer_log_line(struct trainer_log *log, enum trainer_stream stream, int64_t now_us,
                      const char *format, ...)
{
    va_list arguments;

    if (log->is_off)
        return;
    add_head(&log->text, stream, now_us);
    char *words = (char *)buffer_reserve(&log->text, LINE_BYTES);
    va_start(arguments, format);
    int written = vsnprintf(words, LINE_BYTES, format, arguments);
    va_end(arguments);
    size_t length = written < LINE_BYTES ? (size_t)written : LINE_BYTES - 1;
    for (char *p = words; p < words + length; p++)
        if ((unsigned char)*p < ' ' || *p == 0x7f)
            *p = '?'; /* a line is one line, whatever a name or an error holds */
    words[length] = '\n';
    buffer_grow(&log->text, length + 1);
}

static char *add_text(char *place, const char *text)
{
    return stpcpy(place, text);
}

static char *add_number(char *place, uint64_t value)
{
    char digits[20];
    unsigned count = 0;

    do
        digits[count++] = (char)('0' + value % 10);
    while (value /= 10);
    while (count > 0)
        *place++ = digits[--count];
    return place;
}

/* `scale`: ten to the power of `decimals`. */
static char *add_decimal(char *place, double value, unsigned decimals, unsigned scale, char then)
{
    double scaled = value * scale + 0.5;

    if (!(scaled >= 0 && scaled < 1e18)) /* or it is none */
        return place + sprintf(place, "%.*f%c", (int)decimals, value, then);
    uint64_t units = (uint64_t)scaled;
    place = add_number(place, units / scale);
    *place++ = '.';
    return add_digits(place, (unsigned)(units % scale), decimals, then);
}

/* By hand, too: most lines of a log are such. */
void trainer_log_step(struct trainer_log *log, int64_t now_us, const struct trainer_step *step)
{
    if (log->is_off)
        return;
    add_head(&log->text, TRAINER_OUT, now_us);
    char *begin = (char *)buffer_reserve(&log->text, LINE_BYTES), *place = begin;
    place = add_text(place, "| Train Device=");
    place = add_text(place, step->device);
    place = add_text(place, ", Step=");
    place = add_number(place, step->step);
    place = add_text(place, ", Loss=");
    place = add_decimal(place, step->loss, 5, 100000, ',');
    place = add_text(place, " Rate=");
    place = add_decimal(place, step->rate, 2, 100, ' ');
    place = add_text(place, "samples/sec, GlobalRate=");
    place = add_decimal(place, step->global_rate, 2, 100, ' ');
    place = add_text(place, "samples/sec\n");
    buffer_grow(&log->text, (size_t)(place - begin));
}

size_t trainer_log_chunk(const char *text, size_t length, size_t limit)
{
    if (length <= limit)
        return length;
    const char *end = memrchr(text, '\n', limit);
    if (!end)
        end = memchr(text, '\n', length);
    return end ? (size_t)(end - text) + 1 : length;
}
