/* policy — `wafer policy reload`. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "cli/client/connection.h"
#include "cli/client/jobs/targets.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/view/data_text.h"
#include "cli/view/output.h"
#include "model/bind/bind.h"
#include "model/limits.h"
#include "site.pb-c.h"

/* The client socket that a site file names. */
static int read_socket(const struct command *command, const char *path, char **ret)
{
    owned(free) char *text = memory_new(LIMIT_POLICY_FILE_BYTES + 1);
    owned(fclose) FILE *file = fopen(path, "re");
    size_t length = file ? fread(text, 1, LIMIT_POLICY_FILE_BYTES + 1, file) : 0;
    struct bind_errors errors = { .items = NULL };
    ProtobufCMessage *site = NULL;

    if (!file || ferror(file))
        return message_fail(command, EXIT_CONFIG, "%s cannot be read: %s", path, strerror(errno));
    if (bind_yaml(&wafer__site__descriptor, text, length, LIMIT_POLICY_FILE_BYTES, &site, NULL,
                  &errors) < 0) {
        message_bind(command, path, &errors);
        bind_errors_done(&errors);
        return EXIT_CONFIG;
    }
    *ret = text_copy(((Wafer__Site *)site)->socket);
    protobuf_c_message_free_unpacked(site, NULL);
    return 0;
}

static void print_lines(const struct command *command, const char *what, char *const *lines,
                        size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct record record = { 0 };
        if (command->format != FORMAT_PLAIN) {
            output_line(command, "%s: %s", what, lines[i]);
            continue;
        }
        output_text(&record, what);
        output_text(&record, lines[i]);
        output_end(&record);
    }
}

static int ask_to_reload(const struct command *command, bool ask_first, Wafer__Response **ret)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ReloadRequest body = WAFER__RELOAD_REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_RELOAD;
    request.reload = &body;
    body.has_ask_first = body.ask_first = ask_first;
    return connection_ask(command, &request, BODY_BIT(WAFER__RESPONSE__BODY_RELOAD), ret);
}

/* On a terminal, ask before a reload that deletes stored data. */
static int reload(const struct command *command, Wafer__Response **ret)
{
    int exit =
        ask_to_reload(command, targets_may_ask(command) && !command_has(command, FLAG_YES), ret);

    for (char *rest = exit ? NULL : (*ret)->warning, *line; (line = strsep(&rest, "\n")) && *line;)
        message_note(command, "warning: %s", line);
    const Wafer__DueData *due = exit ? NULL : (*ret)->reload->due;
    if (!due || !(due->jobs || due->truncated))
        return exit;
    owned(free) char *text = due_data_text(due);
    message_note(command, "warning: %s", text);
    if (!(*ret)->reload->needs_confirmation)
        return 0;
    if (!targets_ask(command, "and delete them"))
        return message_fail(command, 1, "nothing was reloaded");
    response_free(TAKE(*ret));
    return ask_to_reload(command, false, ret);
}

int run_policy_reload(const struct command *command)
{
    owned(response_free) Wafer__Response *response = NULL;
    owned(free) char *socket = NULL;
    struct command addressed = *command;
    int exit = output_check_document(command);

    if (!exit && command_has(command, FLAG_CONFIG)) {
        exit = read_socket(command, command->values[FLAG_CONFIG], &socket);
        addressed.socket_path = socket;
        addressed.ssh_host = NULL;
        addressed.server_count = 0;
    }
    if (!exit)
        exit = reload(&addressed, &response);
    if (exit || output_document(command, &response->reload->base) ||
        command_has(command, FLAG_QUIET))
        return exit;
    const Wafer__Reload *result = response->reload;
    print_lines(command, "applied", result->applied, result->n_applied);
    print_lines(command, "needs a restart", result->needs_restart, result->n_needs_restart);
    if (!result->n_applied && !result->n_needs_restart)
        message_note(command, "nothing has changed");
    return 0;
}
