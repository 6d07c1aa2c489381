#include "cli/view/page.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "cli/text/text.h"
#include "cli/text/units.h"

#define INDENT   14 /* where values begin */
#define FOLD_MIN 20 /* cells; what has less is left to the terminal */

void page_fold(const struct screen *screen, const char *display, unsigned used, unsigned indent)
{
    unsigned width = screen->is_terminal ? screen_width(screen) : 0;

    while (width >= indent + FOLD_MIN && width > used) {
        size_t length = text_fold(display, width - used);
        if (!display[length + strspn(display + length, " ")])
            break;
        fprintf(screen->stream, "%.*s\n%*s", (int)length, display, (int)indent, "");
        display += length + strspn(display + length, " ");
        used = indent;
    }
    fprintf(screen->stream, "%s\n", display);
}

void page_field(const struct command *command, const char *name, const char *value)
{
    const struct screen *screen = &command->out;
    owned(free) char *shown = text_display(value && *value ? value : "-", screen->is_utf8);

    fprintf(screen->stream, "  %s%-11s%s ", screen_begin(screen, STYLE_FAINT), name,
            screen_end(screen, STYLE_FAINT));
    page_fold(screen, shown, INDENT, INDENT);
}

void page_advice(const struct command *command, const char *name, const char *text,
                 const char *does)
{
    owned(free) char *both = text_format("%s%s%s", text, does ? ": " : "", does ? does : "");
    unsigned width = command->out.is_terminal ? screen_width(&command->out) : 0;

    if (!does || !width || INDENT + text_width(both) <= width) {
        page_field(command, name, both);
        return;
    }
    page_format(command, name, "%s:", text);
    page_field(command, "", does);
}

void page_format(const struct command *command, const char *name, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    owned(free) char *value = text_vformat(format, arguments);
    va_end(arguments);
    page_field(command, name, value);
}

void page_time(const struct command *command, const char *name, const Wafer__Time *time)
{
    page_field(command, name, time ? units_time(time->us, command->utc).text : NULL);
}

void page_heading(const struct command *command, enum style style, const char *format, ...)
{
    const struct screen *screen = &command->out;
    va_list arguments;

    va_start(arguments, format);
    owned(free) char *text = text_vformat(format, arguments);
    va_end(arguments);
    owned(free) char *shown = text_display(text, screen->is_utf8);
    printf("%s%s%s\n", screen_begin(screen, style), shown, screen_end(screen, style));
}
