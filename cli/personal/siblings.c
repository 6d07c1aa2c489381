#include "cli/personal/siblings.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/hint.h"
#include "base/memory.h"
#include "cli/options/message.h"
#include "cli/personal/controller.h"
#include "cli/personal/site_file.h"
#include "io/files.h"
#include "io/system.h"

enum { REPORTED_MAX = 5 };

static char *jobs_path(const struct personal *personal)
{
    return text_format("%s/unfinished", personal->state_dir);
}

void siblings_record_jobs(const struct personal *personal, int64_t unfinished)
{
    owned(free) char *path = jobs_path(personal), *text = text_format("%" PRId64 "\n", unfinished);

    if (unfinished < 0)
        unlink(path);
    else
        files_replace(AT_FDCWD, path, text, strlen(text), NULL);
}

static int write_adoption(const struct command *command, const struct personal *host,
                          const char *name)
{
    owned(free) char *path = text_format("%s/" PERSONAL_ADOPTED, host->config_dir);
    owned(free) char *text = text_format("%s\n", name);
    int r = files_make_parents(AT_FDCWD, path);

    if (r == 0)
        r = files_replace(AT_FDCWD, path, text, strlen(text), NULL);
    if (r < 0)
        return message_fail(command, EXIT_CANNOT_CREATE, "cannot write %s: %s", path, strerror(-r));
    return 0;
}

void siblings_keep(const struct command *command, const struct personal *personal)
{
    owned(free) char *name = personal_default_name();
    owned(personal_done) struct personal host = { NULL, NULL, NULL };

    if (strcmp(name, personal_name(personal)) == 0 || !personal_init_named(name, &host) ||
        access(host.config_dir, F_OK) == 0)
        return;
    if (write_adoption(command, &host, personal_name(personal)) == 0)
        message_note(command, "this host is now called %s; it keeps the controller '%s'", name,
                     personal_name(personal));
}

/* `wafer up` creates a controller before the user can adopt another, so that one must make way. */
static int stop_if_idle(const struct command *command, const struct personal *personal)
{
    owned(site_free) Wafer__Site *site = NULL;
    owned(fd_close) int lock = -1;
    int64_t unfinished = 0;
    int exit = site_file_read(command, personal, false, &site);

    if (exit || !site || !controller_await_restart(command, site) ||
        (exit = controller_lock(command, personal, &lock)))
        return exit;
    const struct command own = controller_command(command, site);
    owned(connection_close) struct connection *connection = NULL;
    if ((exit = connection_open(&own, &connection)) ||
        (exit = controller_count_jobs(connection, &unfinished)))
        return exit;
    if (unfinished > 0)
        return message_fail(command, EXIT_BUSY,
                            "the controller '%s' is running here, and has unfinished jobs" HINT
                            "stop it first with 'wafer down'",
                            personal_name(personal));
    if (!(exit = controller_stop(command, site)))
        siblings_record_jobs(personal, 0);
    return exit;
}

static int refuse_unknown(const struct command *command, const char *name)
{
    owned(strings_done) struct strings names = { NULL, 0 };
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;

    personal_list(&names);
    for (size_t i = 0; i < names.count; i++)
        buffer_format(&list, "%s%s", i ? ", " : "; it has ", names.items[i]);
    owned(free) char *text = buffer_text(&list);
    return message_fail(command, EXIT_USAGE, "your home directory has no controller '%s'%s", name,
                        text);
}

int siblings_adopt(const struct command *command, const char *name, struct personal *personal)
{
    owned(personal_done) struct personal other = { NULL, NULL, NULL }, host = { NULL, NULL, NULL };
    owned(free) char *host_name = personal_default_name();
    const char *chosen = getenv(PERSONAL_VARIABLE);
    int exit = 0;

    if (chosen && *chosen)
        return message_fail(command, EXIT_USAGE,
                            "--adopt has no effect while " PERSONAL_VARIABLE " is set" HINT
                            "change the variable instead");
    if (!personal_init_named(name, &other) || access(other.site_file, F_OK) < 0)
        return refuse_unknown(command, name);
    if (personal_lock_holder(other.state_dir) && !personal_runs_here(&other))
        return message_fail(command, EXIT_BUSY,
                            "the controller '%s' is running on another machine" HINT
                            "run 'wafer down' there first",
                            name);
    if (strcmp(name, personal_name(personal)) != 0)
        exit = stop_if_idle(command, personal);
    personal_init_named(host_name, &host);
    if (!exit && !(exit = write_adoption(command, &host, name)))
        personal_init_named(name, personal);
    return exit;
}

/* Returns whether it has printed a warning. */
static bool report_one(const struct command *command, const struct personal *other, bool is_new)
{
    owned(free) char *path = jobs_path(other), *count = text_of_file("%s", path);
    const char *name = personal_name(other);
    unsigned long unfinished = strtoul(count, NULL, 10);

    if (personal_runs_here(other)) {
        message_note(command,
                     "warning: your controller '%s' is also running on this machine, and may use "
                     "the same GPUs; to stop it, run: " PERSONAL_VARIABLE "=%s wafer down",
                     name, name);
        return true;
    }
    if (personal_lock_holder(other->state_dir) || (!is_new && !unfinished))
        return false;
    owned(free) char *jobs =
        !*count ? text_copy("may have unfinished jobs")
                : text_format("has %lu unfinished job%s", unfinished, unfinished == 1 ? "" : "s");
    message_note(command,
                 "warning: your controller '%s' is stopped and %s; if %s was this machine, "
                 "continue it with: wafer up --adopt %s",
                 name, jobs, name, name);
    return true;
}

void siblings_report(const struct command *command, const struct personal *personal, bool is_new)
{
    owned(strings_done) struct strings names = { NULL, 0 };
    size_t reported = 0;

    personal_list(&names);
    for (size_t i = 0; i < names.count; i++) {
        owned(personal_done) struct personal other = { NULL, NULL, NULL };
        if (strcmp(names.items[i], personal_name(personal)) == 0 ||
            !personal_init_named(names.items[i], &other))
            continue;
        if (reported == REPORTED_MAX) {
            message_note(command, "further controllers are beside %s", personal->config_dir);
            return;
        }
        reported += report_one(command, &other, is_new);
    }
}
