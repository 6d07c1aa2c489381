#include "cli/options/message.h"

#include <inttypes.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/hint.h"
#include "base/memory.h"
#include "cli/text/text.h"

/* What scripts match on when the controller gave no code of its own. */
static const struct {
    int exit;
    const char *code;
} codes[] = {
    { EXIT_WAIT_TIMEOUT, "E_TIMEOUT" },
    { EXIT_USAGE, "E_USAGE" },
    { EXIT_DATA, "E_FIELD" },
    { EXIT_NO_INPUT, "E_NO_INPUT" },
    { EXIT_UNREACHABLE, "E_UNREACHABLE" },
    { EXIT_INTERNAL, "E_INTERNAL" },
    { EXIT_IO, "E_IO" },
    { EXIT_PROTOCOL, "E_PROTOCOL" },
    { EXIT_DENIED, "E_DENIED" },
    { EXIT_CONFIG, "E_CONFIG" },
};

static const char *code_of(int exit)
{
    for (size_t i = 0; i < ELEMENTS(codes); i++)
        if (codes[i].exit == exit)
            return codes[i].code;
    return "E_OTHER";
}

static void print_json(const Wafer__ErrorItem *item, FILE *stream)
{
    owned(free) char *text = bind_json_text(&item->base, false);

    fprintf(stream, "%s\n", text);
}

static void print_line(const struct command *command, const char *text)
{
    char room[64];
    const char *name = command_name(command, room, sizeof(room));
    owned(free) char *shown = text_display(text, command->err.is_utf8);

    fflush(stdout); /* so that what was printed before stands before */
    if (command->slurm_name)
        fprintf(command->err.stream, "%s: %s\n", command->slurm_name, shown);
    else
        fprintf(command->err.stream, "wafer: %s%s%s\n", name, *name ? ": " : "", shown);
}

int message_fail(const struct command *command, int exit, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    owned(free) char *text = text_vformat(format, arguments);
    va_end(arguments);
    const char *hint = hint_split(text);
    if (command_is_json(command)) {
        Wafer__ErrorItem item = WAFER__ERROR_ITEM__INIT;
        item.schema = (char *)"wafer.error/v1";
        item.code = (char *)code_of(exit);
        item.exit = (uint32_t)exit;
        item.message = text;
        item.hint = (char *)hint;
        print_json(&item, command->err.stream);
    } else {
        owned(free) char *line = hint_join(text, hint);
        print_line(command, line);
    }
    return exit;
}

static char *data_reasons;

void message_explain_data_refusals(const char *reason)
{
    owned(free) char *before = data_reasons;

    data_reasons = text_format("%s; %s", before ?: "", reason);
}

int message_refused(const struct command *command, const Wafer__Error *error)
{
    bool is_of_data = strcmp(error->code, "E_CLASS") == 0 || strcmp(error->code, "E_DENIED") == 0;
    owned(free) char *reason =
        text_format("%s%s", error->message, is_of_data && data_reasons ? data_reasons : "");
    int exit = error->exit >= 1 && error->exit <= 125 ? (int)error->exit : EXIT_INTERNAL;
    owned(free) char *event = error->has_event ? text_format("%" PRIu64, error->event) : NULL;

    if (command_is_json(command)) {
        Wafer__ErrorItem item = WAFER__ERROR_ITEM__INIT;
        item.schema = (char *)"wafer.error/v1";
        item.code = error->code;
        item.exit = (uint32_t)exit;
        item.message = reason;
        item.field = error->field;
        item.hint = error->hint;
        item.request_id = event;
        print_json(&item, command->err.stream);
        return exit;
    }
    owned(free) char *message = hint_join(reason, error->hint);
    /* "resume: resume: nothing to do" says it twice. */
    bool has_field = error->field && *error->field &&
                     !(command->verb && strcmp(error->field, command->verb->name) == 0);
    bool has_event = event && exit == EXIT_INTERNAL; /* for whoever is to look into it */
    owned(free) char *text =
        text_format("%s%s%s%s%s%s", has_field ? error->field : "", has_field ? ": " : "", message,
                    has_event ? " (event " : "", has_event ? event : "", has_event ? ")" : "");
    print_line(command, text);
    return exit;
}

static void print_bind_json(const struct command *command, const char *file,
                            const struct bind_error *error)
{
    Wafer__ErrorItem item = WAFER__ERROR_ITEM__INIT;
    owned(free) char *text = text_copy(error->text);

    item.schema = (char *)"wafer.error/v1";
    item.code = (char *)code_of(EXIT_DATA);
    item.exit = EXIT_DATA;
    item.hint = hint_split(text);
    item.message = text;
    item.file = (char *)file;
    item.has_line = error->line > 0;
    item.line = error->line;
    item.field = error->field;
    print_json(&item, command->err.stream);
}

int message_bind(const struct command *command, const char *file, const struct bind_errors *errors)
{
    for (size_t i = 0; i < errors->count; i++) {
        if (command_is_json(command)) {
            print_bind_json(command, file, &errors->items[i]);
            continue;
        }
        owned(free) char *text = bind_error_format(&errors->items[i], file);
        print_line(command, text);
    }
    if (errors->cut)
        message_note(command, "too many errors: only the first %zu are shown", errors->count);
    return EXIT_DATA;
}

bool message_shows_alerts(const struct command *command)
{
    return !command_has(command, FLAG_QUIET) || (!command->slurm_name && isatty(STDERR_FILENO));
}

void message_insist(const struct command *command, const char *text)
{
    print_line(command, text);
}

void message_alert(const struct command *command, const char *text)
{
    if (message_shows_alerts(command))
        print_line(command, text);
}

void message_note(const struct command *command, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    owned(free) char *text = text_vformat(format, arguments);
    va_end(arguments);
    if (strncmp(text, "warning: ", strlen("warning: ")) == 0)
        message_alert(command, text);
    else if (!command_has(command, FLAG_QUIET))
        print_line(command, text);
}
