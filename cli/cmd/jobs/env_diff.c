#include "cli/cmd/jobs/env_diff.h"

#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "cli/options/message.h"
#include "cli/spec/private_env.h"
#include "cli/spec/private_env_cleanup.h"
#include "import/dotenv.h"
#include "io/files.h"
#include "model/limits.h"
#include "model/program_resources.h"

struct side { /* one job */
    uint64_t id;
    const Wafer__Program *program;
    const char *path; /* of its variables, or NULL */
    bool is_own;      /* the job has named its files, so another user's client does not follow it */
    struct stored_variables stored;
    void *userdata;
};

static void side_donep(struct side *side)
{
    stored_variables_done(&side->stored);
}

static struct side side_of(const struct command *command, const Wafer__ShowResponse *show,
                           void *userdata)
{
    static const Wafer__Program none = WAFER__PROGRAM__INIT;
    const Wafer__Program *program = show->spec->program ?: &none;

    return (struct side){ show->job->id, program, private_env_stored_path(program),
                          .is_own = show->job->uid == getuid() && !command->ssh_host,
                          .userdata = userdata };
}

static bool has_secret(const struct side *side, const char *name)
{
    for (size_t i = 0; i < side->program->n_secrets; i++)
        if (strcmp(side->program->secrets[i], name) == 0)
            return true;
    return false;
}

/* The name of a submission's directory is a hash of its secrets, so it can stand for them. */
static void add_secrets(const struct side *side, const struct side *other, env_diff_add *add)
{
    const char *directory = side->program->secrets_dir ?: "";
    bool is_shared = strcmp(directory, other->program->secrets_dir ?: "") == 0;

    for (size_t i = 0; i < side->program->n_secrets; i++) {
        const char *name = side->program->secrets[i];
        owned(free) char *path = text_format("%s/%s", directory, name);
        owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
        bool is_read = side->is_own && !is_shared &&
                       files_read_path(AT_FDCWD, path, LIMIT_SECRET_BYTES, &bytes) == 0;
        owned(free) char *value = buffer_text(&bytes);
        add(side->userdata, name, is_read ? value : path, true);
    }
}

static bool is_in_job_file(const struct side *side, const char *name)
{
    return program_variable(side->program, name) || has_secret(side, name);
}

static const char *stored_value(const struct side *side, const char *name)
{
    return dotenv_value(&side->stored.named, name) ?: dotenv_value(&side->stored.shell, name);
}

/* `logins` gets the names of the variables that differ, but only describe the login. */
static void add_variables(const struct side *side, const struct side *other,
                          const struct strings *entries, env_diff_add *add, struct strings *logins)
{
    for (size_t i = 0; i < entries->count; i++) {
        owned(free) char *name =
            text_copy_length(entries->items[i], strcspn(entries->items[i], "="));
        const char *value = entries->items[i] + strlen(name) + 1,
                   *theirs = stored_value(other, name);
        bool is_replaced = value != stored_value(side, name) || is_in_job_file(side, name);
        if (is_replaced || strcmp(name, COMMAND_PATH_VARIABLE) == 0)
            continue;
        bool is_named = entries == &side->stored.named || is_in_job_file(other, name) ||
                        dotenv_value(&other->stored.named, name);
        if (!is_named && theirs && strcmp(value, theirs) == 0)
            continue;
        if (is_named || !private_env_describes_login(name, value))
            add(side->userdata, name, value, has_secret(other, name));
        else if (!theirs || side->id < other->id)
            strings_add(logins, TAKE(name));
    }
}

static void note_logins(const struct command *command, const struct strings *logins)
{
    owned(buffer_done) struct buffer names = BUFFER_EMPTY;

    for (size_t i = 0; i < logins->count; i++)
        buffer_format(&names, " %s", logins->items[i]);
    owned(free) char *text = buffer_text(&names);
    if (*text)
        message_note(command, "variables that describe the login are not counted:%s", text);
}

static bool read_stored(const struct command *command, struct side *side)
{
    if (!side->path || (side->is_own && private_env_read_stored(side->program, &side->stored)))
        return true;
    message_note(command,
                 "the stored variables of job %" PRIu64 " cannot be read, so the names of those "
                 "that differ are unknown",
                 side->id);
    return false;
}

void env_diff_collect(const struct command *command, const Wafer__ShowResponse *shows[2],
                      env_diff_add *add, void *userdata[2])
{
    owned(side_done) struct side a = side_of(command, shows[0], userdata[0]);
    owned(side_done) struct side b = side_of(command, shows[1], userdata[1]);
    owned(strings_done) struct strings logins = {};
    const struct side *sides[] = { &a, &b };

    add_secrets(&a, &b, add);
    add_secrets(&b, &a, add);
    for (size_t i = 0; i < 2 && a.id != b.id; i++)
        if (sides[i]->path && !strstr(sides[i]->path, SUBMITTED))
            message_note(command, "job %" PRIu64 " may have read an earlier version of %s",
                         sides[i]->id, sides[i]->path);
    bool is_shared = strcmp(a.path ?: "", b.path ?: "") == 0;
    /* A shared file has values that only one job may have replaced. */
    if (is_shared && a.is_own && b.is_own && private_env_read_stored(a.program, &a.stored))
        private_env_read_stored(b.program, &b.stored);
    bool is_known = is_shared || (read_stored(command, &a) && read_stored(command, &b));
    for (size_t i = 0; i < 2; i++)
        if (is_known) {
            add_variables(sides[i], sides[!i], &sides[i]->stored.shell, add, &logins);
            add_variables(sides[i], sides[!i], &sides[i]->stored.named, add, &logins);
        } else if (sides[i]->path) {
            add(sides[i]->userdata, NULL, sides[i]->path, false);
        }
    note_logins(command, &logins);
}
