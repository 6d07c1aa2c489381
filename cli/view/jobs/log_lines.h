/* log_lines — the lines of a log by what they begin with: those that are not older than some time,
 * those of one stream, and each with its time as people read it.
 *
 * A line begins with its time and its stream; one that does not goes with the line before it. Lines
 * may come in pieces. */
#ifndef WAFERD_CLI_LOG_LINES_H
#define WAFERD_CLI_LOG_LINES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buffer.h"

#define LOG_TIME_BYTES 24                   /* 2026-12-01T13:11:15.909Z */
#define LOG_HEAD_BYTES (LOG_TIME_BYTES + 4) /* ... out */

struct log_lines {
    int64_t since_us;
    const char *stream;   /* out, err or ctl; NULL: all */
    char rank[16];        /* " [1]", as it follows the stream; empty: all */
    bool without_control; /* ... except ctl */
    bool with_times, utc; /* each line begins with its time as other verbs write it */
    struct buffer head;   /* of a line whose head has not come whole yet */
    bool in_line;         /* it has, or there is none */
    bool shows;           /* the line, and those without a time that follow */
    int64_t time_us;      /* of the line; 0: none had one yet */
};

/* Append to `ret` what is to be shown of `bytes`, which follow those of the last call. */
void log_lines_take(struct log_lines *lines, const uint8_t *bytes, size_t length,
                    struct buffer *ret);
void log_lines_done(struct log_lines *lines);

struct log_text {
    const uint8_t *bytes;
    size_t length;
    bool is_error;
};
/* What the program printed, from one whole line of the log with its newline. */
struct log_text log_line_text(const uint8_t *line, size_t length);

#endif
