/* doctor — what waferd-doctor found, which has what it takes to look; it needs no controller. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "cli/client/helper.h"
#include "cli/personal/status.h"
#include "cli/probe/probe.h"
#include "cli/options/message.h"
#include "cli/options/personal.h"
#include "cli/options/run.h"
#include "cli/view/output.h"
#include "model/message.h"
#include "view.pb-c.h"

static void doctor_arguments(const struct command *command, const char *arguments[static 8])
{
    size_t count = 0;

    if (command->target_count) {
        arguments[count++] = "--dev";
        arguments[count++] = command->targets[0];
    }
    if (command_has(command, FLAG_CONFIG)) {
        arguments[count++] = "--config";
        arguments[count++] = command->values[FLAG_CONFIG];
    }
    if (command_has(command, FLAG_BACKUP)) {
        arguments[count++] = "--backup";
        arguments[count++] = command->values[FLAG_BACKUP];
    }
    if (command_has(command, FLAG_RESTORE)) {
        arguments[count++] = "--restore";
        arguments[count++] = command->values[FLAG_RESTORE];
    }
    if (command_has(command, FLAG_ACCEPT_LOSS))
        arguments[count++] = "--accept-loss";
    if (command_has(command, FLAG_CONFIRM_CLOCK))
        arguments[count++] = "--confirm-clock";
    arguments[count] = NULL;
}

static const char *verdict_name(const Wafer__Finding *finding)
{
    static const char *const names[] = { "ok", "warn", "fail" };

    return (size_t)finding->verdict < ELEMENTS(names) ? names[finding->verdict] : "fail";
}

static void print_lines(const struct command *command, const Wafer__Doctor *doctor)
{
    static const enum style styles[] = { STYLE_GOOD, STYLE_ACTIVE, STYLE_BAD };
    const struct screen *screen = &command->out;

    for (size_t i = 0; i < doctor->n_items; i++) {
        const Wafer__Finding *finding = doctor->items[i];
        enum style style =
            (size_t)finding->verdict < ELEMENTS(styles) ? styles[finding->verdict] : STYLE_BAD;
        owned(free) char *line =
            text_format("%-8s %s%s%s", finding->check, finding->text, finding->remedy ? ": " : "",
                        finding->remedy ? finding->remedy : "");

        printf("%s%-4s%s ", screen_begin(screen, style), verdict_name(finding),
               screen_end(screen, style));
        output_line(command, "%s", line);
    }
}

static void print_plain(const Wafer__Doctor *doctor)
{
    for (size_t i = 0; i < doctor->n_items; i++) {
        const Wafer__Finding *finding = doctor->items[i];
        struct record record = { 0 };

        output_text(&record, verdict_name(finding));
        output_text(&record, finding->check);
        output_text(&record, finding->text);
        output_text(&record, finding->remedy);
        output_end(&record);
    }
}

/* Only the running controller knows whether a personal vault can free anything more. */
static void check_personal_vault(const struct command *command, Wafer__Doctor *doctor)
{
    owned(connection_close) struct connection *connection = NULL;
    bool is_running = false;

    for (size_t i = 0; i < doctor->n_items; i++)
        is_running |= strcmp(doctor->items[i]->check, "service") == 0 &&
                      doctor->items[i]->verdict == WAFER__FINDING__VERDICT__OK;
    if (!is_running || connection_open(command, &connection) || !status_vault(connection).is_full)
        return;
    Wafer__Finding *finding = message_create(&wafer__finding__descriptor);
    finding->check = text_copy("vault");
    finding->verdict = WAFER__FINDING__VERDICT__WARN;
    finding->text = text_copy("it is over its limit, so backups are skipped");
    finding->remedy = text_copy("see STORAGE in wafer-up(1)");
    MESSAGE_APPEND(doctor, items, finding);
}

static int examine_site(const struct command *command, Wafer__Doctor **ret)
{
    ProtobufCMessage *answer = NULL;

    if (command->target_count && command_has(command, FLAG_CONFIG))
        return message_fail(command, EXIT_USAGE,
                            "specify either a directory or --config, not both");
    if (command_has(command, FLAG_BACKUP) && command_has(command, FLAG_ACCEPT_LOSS))
        return message_fail(command, EXIT_USAGE, "--backup cannot be combined with --accept-loss");
    if (command_has(command, FLAG_RESTORE) &&
        (command_has(command, FLAG_BACKUP) || command_has(command, FLAG_ACCEPT_LOSS)))
        return message_fail(command, EXIT_USAGE,
                            "--restore cannot be combined with --backup or --accept-loss");
    if (command_has(command, FLAG_CONFIRM_CLOCK) &&
        (command_has(command, FLAG_BACKUP) || command_has(command, FLAG_RESTORE) ||
         command_has(command, FLAG_ACCEPT_LOSS)))
        return message_fail(
            command, EXIT_USAGE,
            "--confirm-clock cannot be combined with --backup, --restore or --accept-loss");
    const char *arguments[8];
    owned(personal_done) struct personal personal = { NULL, NULL, NULL };
    struct command chosen = *command;
    if (command->address->level == LEVEL_PERSONAL && !command->target_count &&
        !command_has(command, FLAG_CONFIG) && personal_init(&personal))
        chosen.values[FLAG_CONFIG] = personal.site_file;
    doctor_arguments(&chosen, arguments);
    int exit = helper_run(command, "waferd-doctor", arguments, &wafer__doctor__descriptor, &answer);
    *ret = (Wafer__Doctor *)answer;
    if (!exit && *ret && personal.site_file)
        check_personal_vault(command, *ret);
    return exit;
}

static int examine_pools(const struct command *command, Wafer__Doctor **ret)
{
    if (command_has(command, FLAG_CONFIG) || command_has(command, FLAG_BACKUP) ||
        command_has(command, FLAG_RESTORE) || command_has(command, FLAG_ACCEPT_LOSS))
        return message_fail(command, EXIT_USAGE,
                            "--probe cannot be combined with --config, --backup, --restore or "
                            "--accept-loss");
    return probe_pools(command, command->target_count ? command->targets[0] : NULL, ret);
}

int run_doctor(const struct command *command)
{
    const char *stage = getenv(PROBE_STAGE);
    bool is_probe = command_has(command, FLAG_PROBE);
    Wafer__Doctor *doctor = NULL;

    if (is_probe && stage)
        return probe_host(stage);
    int exit = output_check_document(command);
    if (!exit)
        exit = is_probe ? examine_pools(command, &doctor) : examine_site(command, &doctor);
    if (exit || !doctor)
        return exit;
    if (command->format == FORMAT_PLAIN)
        print_plain(doctor);
    else if (!output_document(command, &doctor->base) && !command_has(command, FLAG_QUIET))
        print_lines(command, doctor);
    exit = doctor->healthy ? 0 : 1;
    wafer__doctor__free_unpacked(doctor, NULL);
    return exit;
}
