/* layout — the format strings of squeue and sinfo, and the cells of all tables.
 *
 * A job name is any text. Control characters and the table's delimiter are written as escapes such
 * as \n and \x7c, so that a name cannot add a row or a column. */
#ifndef WAFERD_CLI_SLURM_FORMAT_LAYOUT_H
#define WAFERD_CLI_SLURM_FORMAT_LAYOUT_H

#include <stdbool.h>

#include "base/buffer.h"
#include "base/diag.h"

enum { LAYOUT_WIDTH_MAX = 4096 };

struct layout_column {
    char letter;
    char *name;     /* in place of the letter */
    unsigned width; /* 0: that of the text */
    bool is_right;
    char *suffix;
};

struct layout { /* starts zeroed */
    char *prefix;
    struct layout_column *columns;
    size_t count;
    bool has_bars; /* "|" separates its columns */
};

/* "%.18i %j", and "JobID:.18,Name:" of the option --Format. -EINVAL */
int layout_parse(const char *format, struct layout *layout, struct diag *diag);
int layout_parse_names(const char *format, struct layout *layout, struct diag *diag);
void layout_done(struct layout *layout);
static inline void layout_donep(struct layout *layout)
{
    layout_done(layout);
}

/* Append the text of a column and what follows it. The last column ends the line. */
void layout_append(const struct layout *layout, size_t index, struct buffer *cell,
                   struct buffer *out);

/* `delimiter` may be NULL. */
void cell_escape(struct buffer *cell, const char *delimiter);
/* Append `cell`, padded or cut to `width`, and clear it. A cut cell ends in `mark`. */
void cell_append(struct buffer *cell, unsigned width, bool is_right, const char *mark,
                 struct buffer *out);
/* Write `out` to standard output, and clear it. */
void lines_flush(struct buffer *out);

#endif
