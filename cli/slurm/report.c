#include "cli/slurm/report.h"

#include <ctype.h>
#include <string.h>

#include "cli/slurm/format/layout.h"
#include "model/message.h"

void report_init(struct report *self, const struct command *command)
{
    *self = (struct report){ .field_of = field_of_sacct, .delimiter = "|" };
    selection_init(&self->jobs, command);
}

void report_done(struct report *self)
{
    selection_done(&self->jobs);
    free(self->columns);
}

static void add_column(struct report *self, const struct field *field, int width)
{
    self->columns = memory_resize(self->columns, self->column_count + 1, sizeof(*self->columns));
    self->columns[self->column_count++] =
        (struct report_column){ field, width ? width : field->width };
    if (field->flags & FIELD_DETAILS)
        SET(self->jobs.request, with_details, true);
}

int report_add_columns(struct report *self, const char *list)
{
    owned(free) char *copy = text_copy(list);

    for (char *rest = copy, *item, *end; (item = strsep(&rest, ", \t\n"));) {
        const char *name = strsep(&item, "%");
        bool is_all = strcasecmp(name, "all") == 0;
        const struct field *field = is_all ? field_after(NULL) : self->field_of(name);
        if (!*name && !item)
            continue;
        long width = item ? strtol(item, &end, 10) : 0;
        if (!field || (item && *end) || width < -LAYOUT_WIDTH_MAX || width > LAYOUT_WIDTH_MAX)
            return slurm_fail(self->jobs.command,
                              "Invalid field requested: \"%s%s%s\"; see sacct --helpformat", name,
                              item ? "%" : "", item ? item : "");
        for (; field; field = is_all ? field_after(field) : NULL)
            add_column(self, field, (int)width);
    }
    return 0;
}

static int read_unit(struct report *self, const char *text)
{
    self->unit = (char)toupper((unsigned char)*text);
    return self->unit && strchr(MEMORY_UNITS, self->unit)
               ? 0
               : slurm_fail(self->jobs.command, "--units: '%s' is not one of K, M, G, T and P",
                            text);
}

int report_apply(void *userdata, int id, const char *value)
{
    struct report *self = userdata;

    switch (id) {
    case 'o': return report_add_columns(self, value);
    case 'p':
    case 'P':
        self->is_parsable = true;
        self->ends_with_delimiter = id == 'p';
        break;
    case 'n': self->has_no_header = true; break;
    case OPTION_UNITS: return read_unit(self, value);
    case OPTION_NOCONVERT: self->unit = 'M'; break;
    case OPTION_DELIMITER: self->delimiter = value; break;
    default: break;
    }
    return 0;
}

static void append_cell(const struct report *self, size_t index, const char *mark,
                        struct buffer *cell, struct buffer *out)
{
    int width = self->columns[index].width;
    bool is_last = index + 1 == self->column_count;

    cell_escape(cell, self->is_parsable ? self->delimiter : NULL);
    cell_append(cell, self->is_parsable ? 0 : (unsigned)abs(width), width > 0, mark, out);
    if (!self->is_parsable || !is_last || self->ends_with_delimiter)
        buffer_append_text(out, self->is_parsable ? self->delimiter : " ");
    if (is_last) {
        buffer_append_text(out, "\n");
        lines_flush(out);
    }
}

void report_print_header(const struct report *self)
{
    owned(buffer_done) struct buffer cell = BUFFER_EMPTY, out = BUFFER_EMPTY;

    for (size_t i = 0; !self->has_no_header && i < self->column_count; i++) {
        buffer_append_text(&cell, self->columns[i].field->accounts);
        append_cell(self, i, "", &cell, &out);
    }
    for (size_t i = 0; !self->has_no_header && !self->is_parsable && i < self->column_count; i++) {
        while (cell.length < (size_t)abs(self->columns[i].width))
            buffer_append_text(&cell, "-");
        append_cell(self, i, "", &cell, &out);
    }
}

void report_print_row(const struct report *self, Wafer__JobRow *row, const char *step)
{
    owned(buffer_done) struct buffer cell = BUFFER_EMPTY, out = BUFFER_EMPTY;

    for (size_t i = 0; i < self->column_count; i++) {
        field_print(self->columns[i].field,
                    &(struct job_line){ &row, 1, AS_SACCT, self->unit, step }, &cell);
        append_cell(self, i, "+", &cell, &out);
    }
}
