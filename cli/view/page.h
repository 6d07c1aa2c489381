/* page — everything about one thing: a name and a value on each line. */
#ifndef WAFERD_CLI_PAGE_H
#define WAFERD_CLI_PAGE_H

#include "cli/options/command.h"
#include "view.pb-c.h"

/* Values may hold anything: they are made safe to show. An empty value is '-'. One that is longer
 * than a line of the terminal goes on below itself; elsewhere a value is one line. */
void page_field(const struct command *command, const char *name, const char *value);
void page_format(const struct command *command, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void page_time(const struct command *command, const char *name, const Wafer__Time *time);

/* What could be done, and the command that does it (or NULL), which is not taken apart. */
void page_advice(const struct command *command, const char *name, const char *text,
                 const char *does);

/* The rest of a line of which `used` cells are taken, from text_display(); what follows on further
 * lines is indented by `indent`. */
void page_fold(const struct screen *screen, const char *display, unsigned used, unsigned indent);

/* A heading line; may hold anything too. */
void page_heading(const struct command *command, enum style style, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
