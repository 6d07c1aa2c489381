/* report — the tables of sacct, sstat and sacctmgr, and the options that shape them. */
#ifndef WAFERD_CLI_SLURM_REPORT_H
#define WAFERD_CLI_SLURM_REPORT_H

#include "cli/slurm/format/fields.h"
#include "cli/slurm/selection.h"
#include "cli/slurm/slurm.h"

/* A command's own option ids start at OPTION_AFTER_REPORT. */
enum { OPTION_DELIMITER = OPTION_OWN, OPTION_UNITS, OPTION_NOCONVERT, OPTION_AFTER_REPORT };

struct report_column {
    const struct field *field;
    int width; /* negative: aligned left */
};

struct report {
    struct selection jobs;
    /* Finds a field by its name; field_of_sacct() unless the command replaces it. */
    const struct field *(*field_of)(const char *name);
    struct report_column *columns;
    size_t column_count;
    const char *delimiter;
    char unit;
    bool is_parsable, ends_with_delimiter, has_no_header;
};

void report_init(struct report *self, const struct command *command);
void report_done(struct report *self);
static inline void report_donep(struct report *self)
{
    report_done(self);
}

/* These return 0, or 1 after a message. `list` is NAME[%WIDTH],... */
int report_add_columns(struct report *self, const char *list);
/* For slurm_parse(): -n, -o, -p, -P and the options above. It ignores any other. */
int report_apply(void *userdata, int id, const char *value);

void report_print_header(const struct report *self);
void report_print_row(const struct report *self, Wafer__JobRow *row, const char *step);

#endif
