#include "cli/slurm/format/layout.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/utf8.h"

enum { NAMED_WIDTH = 20 };

/* [.][WIDTH]. Returns what follows it, or NULL. */
static const char *read_width(const char *text, struct layout_column *column)
{
    column->is_right = *text == '.';
    text += column->is_right;
    size_t digits = strspn(text, "0123456789");
    unsigned long width = digits ? strtoul(text, NULL, 10) : 0;
    column->width = (unsigned)width;
    return width <= LAYOUT_WIDTH_MAX ? text + digits : NULL;
}

static char *read_literal(const char **rest)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (const char *c; *(c = *rest) && (c[0] != '%' || c[1] == '%'); *rest += 1 + (*c == '%'))
        buffer_append(&text, c, 1);
    return buffer_text(&text);
}

static void add_column(struct layout *layout, struct layout_column column)
{
    layout->columns = memory_resize(layout->columns, layout->count + 1, sizeof(column));
    layout->columns[layout->count++] = column;
    layout->has_bars |= strchr(column.suffix, '|') != NULL;
}

int layout_parse(const char *format, struct layout *layout, struct diag *diag)
{
    const char *rest = format;

    layout->prefix = read_literal(&rest);
    while (*rest) {
        struct layout_column column = { .name = NULL };
        rest = read_width(rest + 1 + (rest[1] == '-'), &column);
        if (!rest || !*rest)
            return diag_fail(diag, -EINVAL, "Invalid format specification: %.200s", format);
        if (strncmp(rest - 1, "%all", 4) == 0)
            return diag_fail(diag, -EINVAL, "%%all must be the whole format");
        column.letter = *rest++;
        column.suffix = read_literal(&rest);
        add_column(layout, column);
    }
    return layout->count ? 0 : diag_fail(diag, -EINVAL, "the format '%.200s' has no field", format);
}

int layout_parse_names(const char *format, struct layout *layout, struct diag *diag)
{
    owned(free) char *copy = text_copy(format);

    layout->prefix = text_copy("");
    for (char *rest = copy, *item; (item = strsep(&rest, ","));) {
        struct layout_column column = { .width = NAMED_WIDTH };
        const char *name = strsep(&item, ":"), *suffix = item ? read_width(item, &column) : "";
        if (!suffix)
            return diag_fail(diag, -EINVAL, "Invalid format specification: %.200s", format);
        if (!*name)
            continue;
        column.name = text_copy(name);
        column.suffix = text_copy(suffix);
        add_column(layout, column);
    }
    return layout->count ? 0 : diag_fail(diag, -EINVAL, "the format '%.200s' has no field", format);
}

void layout_done(struct layout *layout)
{
    for (size_t i = 0; i < layout->count; i++) {
        free(layout->columns[i].name);
        free(layout->columns[i].suffix);
    }
    free(layout->columns);
    free(layout->prefix);
    *layout = (struct layout){ .count = 0 };
}

void layout_append(const struct layout *layout, size_t index, struct buffer *cell,
                   struct buffer *out)
{
    const struct layout_column *column = &layout->columns[index];

    if (index == 0)
        buffer_append_text(out, layout->prefix);
    cell_escape(cell, layout->has_bars ? "|" : NULL);
    cell_append(cell, column->width, column->is_right, "", out);
    buffer_append_text(out, column->suffix);
    if (index + 1 == layout->count)
        buffer_append_text(out, "\n");
}

static bool is_plain(const struct buffer *cell, const char *delimiter)
{
    const uint8_t *bytes = buffer_data(cell);

    for (size_t i = 0; i < cell->length; i++)
        if (bytes[i] < ' ' || bytes[i] > '~' || (delimiter && bytes[i] == (uint8_t)*delimiter))
            return false;
    return true;
}

void cell_escape(struct buffer *cell, const char *delimiter)
{
    if (is_plain(cell, delimiter))
        return;
    owned(free) char *text = utf8_escape((const char *)buffer_data(cell), cell->length);
    size_t length = delimiter ? strlen(delimiter) : 0;
    buffer_clear(cell);
    for (const char *c = text; *c; c++)
        if (length && strncmp(c, delimiter, length) == 0)
            buffer_format(cell, "\\x%02x", (unsigned char)*c);
        else
            buffer_append(cell, c, 1);
}

static void pad(size_t count, struct buffer *out)
{
    if (count) {
        memset(buffer_reserve(out, count), ' ', count);
        buffer_grow(out, count);
    }
}

void cell_append(struct buffer *cell, unsigned width, bool is_right, const char *mark,
                 struct buffer *out)
{
    if (width && cell->length > width) {
        buffer_append(cell, "", 1);
        cell->length = utf8_cut((const char *)buffer_data(cell), width - strlen(mark));
        buffer_append_text(cell, mark);
    }
    size_t spaces = width ? width - cell->length : 0;
    pad(is_right ? spaces : 0, out);
    buffer_append(out, buffer_data(cell), cell->length);
    pad(is_right ? 0 : spaces, out);
    buffer_clear(cell);
}

void lines_flush(struct buffer *out)
{
    fwrite(buffer_data(out), 1, out->length, stdout);
    buffer_clear(out);
}
