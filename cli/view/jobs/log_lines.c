#include "cli/view/jobs/log_lines.h"

#include <string.h>

#include "base/timestamp.h"
#include "cli/text/units.h"

#define SECONDS_BYTES 19 /* 2026-12-01 13:11:15: what follows is the zone */

/* As units_time(), with the milliseconds that tell lines of one second apart, and `then`. */
static void append_time(const struct log_lines *lines, const char *then, struct buffer *ret)
{
    struct unit_text time = units_time(lines->time_us, lines->utc);

    if (lines->time_us)
        buffer_format(ret, "%.*s.%03u%s%s", SECONDS_BYTES, time.text,
                      (unsigned)(lines->time_us / 1000 % 1000), time.text + SECONDS_BYTES, then);
}

/* The head is whole, or its line has ended. */
static void judge(struct log_lines *lines, struct buffer *ret)
{
    const char *head = (const char *)buffer_data(&lines->head);
    size_t length = lines->head.length;
    char time[LOG_TIME_BYTES + 1] = "";
    struct diag diag;
    int64_t us;

    if (length >= LOG_TIME_BYTES)
        memcpy(time, head, LOG_TIME_BYTES);
    bool has_time = timestamp_parse(time, &us, &diag) == 0;
    if (has_time) {
        bool is_of_stream =
            !lines->stream ||
            (length >= LOG_HEAD_BYTES && strncmp(head + LOG_TIME_BYTES + 1, lines->stream, 3) == 0);
        is_of_stream &= !lines->without_control || length < LOG_HEAD_BYTES ||
                        strncmp(head + LOG_TIME_BYTES + 1, "ctl", 3) != 0;
        size_t rank_bytes = strlen(lines->rank);
        bool is_of_rank =
            !rank_bytes || (length == LOG_HEAD_BYTES + rank_bytes &&
                            memcmp(head + LOG_HEAD_BYTES, lines->rank, rank_bytes) == 0);
        lines->shows = us >= lines->since_us && is_of_stream && is_of_rank;
        lines->time_us = us;
    }
    if (lines->shows && lines->with_times)
        append_time(lines, has_time ? "" : " ", ret);
    size_t replaced = lines->with_times && has_time ? LOG_TIME_BYTES : 0;
    if (lines->shows)
        buffer_append(ret, head + replaced, length - replaced);
    buffer_clear(&lines->head);
    lines->in_line = true;
}

void log_lines_take(struct log_lines *lines, const uint8_t *bytes, size_t length,
                    struct buffer *ret)
{
    for (size_t i = 0; i < length;) {
        const uint8_t *newline = memchr(bytes + i, '\n', length - i);
        size_t end = newline ? (size_t)(newline - bytes) : length;

        if (!lines->in_line) {
            size_t missing = LOG_HEAD_BYTES + strlen(lines->rank) - lines->head.length;
            size_t taken = end - i < missing ? end - i : missing;
            buffer_append(&lines->head, bytes + i, taken);
            i += taken;
            if (taken < missing && !newline)
                return;
            judge(lines, ret);
        }
        if (newline)
            end++;
        if (lines->shows)
            buffer_append(ret, bytes + i, end - i);
        lines->in_line = !newline;
        i = end;
    }
}

void log_lines_done(struct log_lines *lines)
{
    buffer_done(&lines->head);
}

struct log_text log_line_text(const uint8_t *line, size_t length)
{
    bool has_head = length > LOG_HEAD_BYTES + 1 && line[LOG_TIME_BYTES - 1] == 'Z';
    bool is_error = has_head && memcmp(line + LOG_TIME_BYTES, " err ", 5) == 0;

    if (!is_error && !(has_head && memcmp(line + LOG_TIME_BYTES, " out ", 5) == 0))
        return (struct log_text){ line, length, false };
    const uint8_t *text = line + LOG_HEAD_BYTES + 1, *end = line + length;
    const uint8_t *space = *text == '[' ? memchr(text, ' ', (size_t)(end - text)) : NULL;
    if (space) { /* after the rank, which a modelled job does not have */
        end -= space[-1] == '+';
        text = space + 1;
    }
    return (struct log_text){ text, (size_t)(end - text), is_error };
}
