#include "cli/spec/private_env.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <string.h>
#include <sys/random.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/hint.h"
#include "base/memory.h"
#include "batch/sent_variables.h"
#include "cli/options/message.h"
#include "cli/spec/dotenv_files.h"
#include "cli/spec/private_env_cleanup.h"
#include "gpu/devices.h"
#include "import/dotenv.h"
#include "io/files.h"
#include "io/shell_state.h"
#include "io/system.h"
#include "model/job/program.h"
#include "model/limits.h"
#include "model/program_resources.h"

/* A file with this suffix keeps what --export names beside ALL, for private_env_restore(). */
#define NAMED_SUFFIX ".named"
/* An empty file with this suffix, beside a job's secret, says that --dotenv gave the value. */
#define DOTENV_SUFFIX ".dotenv"

/* These describe the submitting shell, host or job, so ALL leaves them out. */
static const char *const local_variables[] = {
    "_",           "PWD",        "OLDPWD",           "SHLVL",
    "HOSTNAME",    "TMPDIR",     "XDG_RUNTIME_DIR",  "WAFER_*",
    "SLURM_*",     "RANK",       "LOCAL_RANK",       "GROUP_RANK",
    "NODE_RANK",   "WORLD_SIZE", "LOCAL_WORLD_SIZE", "MASTER_ADDR",
    "MASTER_PORT", "PET_*",      "TORCHELASTIC_*",
};

/* These settings of Slurm's commands are the user's choice, and describe no job. SLURM_JWT, a
 * credential, must never be among them. */
static const char *const slurm_settings[] = { "SLURM_KILL_BAD_EXIT", "SLURM_LABELIO",
                                              "SLURM_MPI_TYPE", "SLURM_TIME_FORMAT" };

/* Atomically, with mode 0600. Without `replace`, an existing file stays as it is. */
static int write_private(const struct command *command, const char *path, const void *bytes,
                         size_t length, bool replace)
{
    if (!replace && access(path, F_OK) == 0)
        return 0;
    files_make_parents(AT_FDCWD, path);
    int r = files_replace(AT_FDCWD, path, bytes, length,
                          &(struct replace_options){ .keep_existing = !replace });
    if (r < 0 && r != -EEXIST)
        return message_fail(command, EXIT_CANNOT_CREATE, "cannot write %s: %s", path, strerror(-r));
    return 0;
}

/* The path enters the journal. Without the key, it would let a reader test guesses of a value. */
static int path_for(const struct command *command, const char *directory, const char *prefix,
                    const struct buffer *values, char **ret)
{
    owned(free) char *key_path = text_format("%s" SUBMITTED "key", directory);
    owned(buffer_done) struct buffer keyed = BUFFER_EMPTY;
    uint8_t key[DIGEST_BYTES];
    char name[DIGEST_HEX_SIZE];
    struct digest digest;

    if (getrandom(key, sizeof(key), 0) != sizeof(key))
        return message_fail(command, EXIT_CANNOT_CREATE, "cannot get random bytes: %s",
                            strerror(errno));
    int exit = write_private(command, key_path, key, sizeof(key), false);
    if (exit)
        return exit;
    int r = files_read_path(AT_FDCWD, key_path, LIMIT_SECRET_BYTES, &keyed);
    if (r < 0)
        return message_fail(command, EXIT_NO_INPUT, "cannot read %s: %s", key_path, strerror(-r));
    buffer_append(&keyed, buffer_data(values), values->length);
    digest_of(buffer_data(&keyed), keyed.length, &digest);
    digest_hex(&digest, name);
    *ret = text_format("%s" SUBMITTED "%s%.32s", directory, prefix, name);
    return 0;
}

/* Write a file of variables, or else renew its time, which private_env_clean() reads. */
static int write_variables(const struct command *command, const char *path,
                           const struct buffer *entries)
{
    owned(buffer_done) struct buffer old = BUFFER_EMPTY;

    if (files_read_path(AT_FDCWD, path, PROGRAM_ENV_FILE_BYTES, &old) == 0 &&
        old.length == entries->length &&
        (!old.length || memcmp(buffer_data(&old), buffer_data(entries), old.length) == 0) &&
        utimensat(AT_FDCWD, path, NULL, 0) == 0)
        return 0;
    return write_private(command, path, buffer_data(entries), entries->length, true);
}

static void add_entry(struct buffer *entries, const char *name, const char *value)
{
    buffer_format(entries, "%s=", name);
    buffer_append(entries, value, strlen(value) + 1);
}

static bool is_named_by(const struct command *command, enum flag_id flag, const char *name)
{
    struct flag_values given = command_values(command, flag);

    for (size_t i = 0; i < given.count; i++)
        if (strcspn(given.items[i], "=") == strlen(name) &&
            strncmp(given.items[i], name, strlen(name)) == 0)
            return true;
    return false;
}

/* The secrets of one submission. */
struct secrets {
    const struct command *command;
    const char *directory;        /* of the saved secrets */
    bool is_writable;             /* otherwise the job reads the saved secrets themselves */
    const struct strings *dotenv; /* the variables of --dotenv */
    const char *earlier;          /* the directory of the job whose variables are kept, or NULL */
    struct buffer entries;
    struct strings marks; /* the names of the files with DOTENV_SUFFIX */
};

/* The value from --dotenv, or NULL. A rerun keeps the variables of the earlier job's files, and so
 * it keeps their secrets. The caller frees the result. */
static char *secret_from_dotenv(const struct secrets *self, const char *name)
{
    const char *value = dotenv_value(self->dotenv, name);

    if (value && *value) /* a template has empty values */
        return text_copy(value);
    if (!self->earlier || is_named_by(self->command, FLAG_SECRET, name))
        return NULL;
    owned(free) char *path = text_format("%s/%s", self->earlier, name);
    owned(free) char *mark = text_format("%s" DOTENV_SUFFIX, path);
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    if (access(mark, F_OK) < 0 || files_read_path(AT_FDCWD, path, LIMIT_SECRET_BYTES, &bytes) < 0)
        return NULL;
    message_note(self->command,
                 "secret %s keeps its value from the earlier --dotenv; to change it, add --dotenv "
                 "FILE or --secret %s",
                 name, name);
    return buffer_text(&bytes);
}

/* A value from the environment is also saved for later submissions that lack it. */
static int add_saved_secret(struct secrets *self, const char *name)
{
    const struct command *command = self->command;
    owned(free) char *path = text_format("%s/%s", self->directory, name);
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    int r = files_read_path(AT_FDCWD, path, LIMIT_SECRET_BYTES, &bytes);
    owned(free) char *stored = buffer_text(&bytes);
    const char *value = getenv(name);

    if ((!value || !*value) && r < 0)
        return message_fail(command, EXIT_NO_INPUT,
                            "secret %s: cannot read %s: %s" HINT "export %s, or create that file",
                            name, path, strerror(-r), name);
    value = value && *value ? value : stored;
    add_entry(&self->entries, name, value);
    if (strcmp(value, stored) == 0)
        return 0;
    int exit = write_private(command, path, value, strlen(value), true);
    if (!exit)
        message_note(command, "saved the value of %s in %s, which only you can read", name, path);
    return exit;
}

/* A value that only --dotenv has is for this job alone. */
static int add_secret(struct secrets *self, const char *name)
{
    owned(free) char *value = secret_from_dotenv(self, name);

    if (!value || strcmp(value, getenv(name) ?: "") == 0)
        return add_saved_secret(self, name);
    if (!self->is_writable)
        return message_fail(self->command, EXIT_CANNOT_CREATE,
                            "secret %s cannot get its value from --dotenv, because you cannot "
                            "write to %s" HINT
                            "remove it from the file, or set another program.secrets_dir",
                            name, self->directory);
    if (strlen(value) > LIMIT_SECRET_BYTES)
        return message_fail(self->command, EXIT_DATA, "secret %s exceeds the limit of %d KiB", name,
                            LIMIT_SECRET_BYTES >> 10);
    add_entry(&self->entries, name, value);
    strings_add(&self->marks, text_format("%s" DOTENV_SUFFIX, name));
    return 0;
}

/* Write the job's own copy of its secrets, and point program.secrets_dir at it. */
static int write_secrets(const struct secrets *self, Wafer__Program *program)
{
    char *directory = NULL;
    int exit = path_for(self->command, self->directory, "", &self->entries, &directory);

    if (exit)
        return exit;
    free(program->secrets_dir);
    program->secrets_dir = directory;
    const char *entry = (const char *)buffer_data(&self->entries);
    for (size_t i = 0; !exit && i < program->n_secrets; i++, entry += strlen(entry) + 1) {
        owned(free) char *path = text_format("%s/%s", directory, program->secrets[i]);
        const char *value = entry + strlen(program->secrets[i]) + 1;
        exit = write_private(self->command, path, value, strlen(value), true);
    }
    for (size_t i = 0; !exit && i < self->marks.count; i++) {
        owned(free) char *path = text_format("%s/%s", directory, self->marks.items[i]);
        exit = write_private(self->command, path, "", 0, false);
    }
    return exit;
}

int private_env_store_secrets(const struct command *command, Wafer__Program *program)
{
    if (program->n_secrets == 0)
        return 0;
    owned(free) char *given = text_copy(program->secrets_dir);
    char *copy = strstr(program->secrets_dir, SUBMITTED); /* from `wafer show --spec` */
    if (copy)
        *copy = '\0';
    struct secrets self = {
        .command = command,
        .directory = program->secrets_dir,
        .is_writable = access(program->secrets_dir, W_OK) == 0 || errno == ENOENT,
        .earlier = copy && program->env_file ? given : NULL,
    };
    int exit = dotenv_files_read(command, &self.dotenv);
    for (size_t i = 0; !exit && i < program->n_secrets; i++)
        exit = add_secret(&self, program->secrets[i]);
    /* No submission can replace the files of a read-only directory. */
    if (!exit && self.is_writable)
        exit = write_secrets(&self, program);
    buffer_done(&self.entries);
    strings_done(&self.marks);
    return exit;
}

bool private_env_matches(const char *name, const char *const *patterns, size_t count)
{
    /* fnmatch() is slow in a UTF-8 locale, and would take most of the time of a submission. */
    for (size_t i = 0; i < count; i++)
        if ((*patterns[i] == '*' || *patterns[i] == *name) && fnmatch(patterns[i], name, 0) == 0)
            return true;
    return false;
}

/* A request with --key must be the same from every shell, so it has the umask and limits here.
 * A variable of --env is omitted, so that a rerun does not take its value for the shell's. */
static void add_all(const struct command *command, struct buffer *entries)
{
    owned(strings_done) struct strings state = { NULL, 0 };

    if (command_has(command, FLAG_KEY))
        shell_state_read(&state);
    for (size_t i = 0; i < state.count; i++)
        buffer_append(entries, state.items[i], strlen(state.items[i]) + 1);
    for (char **variable = environ; *variable; variable++) {
        owned(free) char *name = text_copy_length(*variable, strcspn(*variable, "="));
        bool is_local = strcmp(name, "MLFLOW_RUN_ID") == 0 && getenv("WAFER_JOB_ID");
        /* Inside a job, the devices are that job's, and not the user's choice. */
        is_local |= (getenv("WAFER_JOB_ID") || getenv("SLURM_JOB_ID")) && devices_is_variable(name);
        is_local |= private_env_matches(name, local_variables, ELEMENTS(local_variables)) &&
                    !private_env_matches(name, slurm_settings, ELEMENTS(slurm_settings));
        if (!is_local && !is_named_by(command, FLAG_ENV, name) && *name && strchr(*variable, '='))
            buffer_append(entries, *variable, strlen(*variable) + 1);
    }
}

/* A shell cannot set a name such as A.B or a-b, but the environment can hold it. */
static bool is_passable(const char *name)
{
    owned(free) char *plain = text_copy(name);

    for (char *c = plain; *c && (c = strpbrk(c + 1, ".-"));)
        *c = '_';
    return env_name_is_valid(name) || env_name_is_valid(plain);
}

/* Every login has these, so a job's log does not name them when it lacks them. */
static bool is_from_login(const char *name)
{
    static const char *const patterns[] = { "HOME",  "USER",    "LOGNAME", "SHELL", "MAIL",
                                            "TERM*", "*COLOR*", "COLUMNS", "LINES", "DISPLAY",
                                            "SSH_*", "XDG_*",   "DBUS_*",  "LESS*", "LC_*",
                                            "TMUX*", "MOTD_*" };

    return private_env_matches(name, patterns, ELEMENTS(patterns)) || !env_name_is_valid(name);
}

/* Either rule alone would also pass over a setting: COLOR_JITTER, or CONDA_DEFAULT_ENV. */
bool private_env_describes_login(const char *name, const char *value)
{
    return is_from_login(name) && variable_fate(name, value) == VARIABLE_LOCAL;
}

/* The names in `entries` that the job file does not set, or NULL. */
static char *unrecorded_names(const struct buffer *entries, const Wafer__Program *program,
                              size_t most_bytes)
{
    const char *first = (const char *)buffer_data(entries);
    owned(buffer_done) struct buffer names = BUFFER_EMPTY;

    for (const char *entry = first; entry < first + entries->length; entry += strlen(entry) + 1) {
        owned(free) char *name = text_copy_length(entry, strcspn(entry, "="));
        bool is_set = program_variable(program, name);
        for (size_t i = 0; i < program->n_secrets; i++)
            is_set |= strcmp(program->secrets[i], name) == 0;
        if (is_set || is_from_login(name))
            continue;
        bool fits = names.length + strlen(name) < most_bytes;
        buffer_format(&names, "%s%s", names.length ? " " : "", fits ? name : "...");
        if (!fits)
            break;
    }
    return names.length ? buffer_text(&names) : NULL;
}

char *private_env_unrecorded(const struct command *command, const Wafer__Program *program)
{
    owned(buffer_done) struct buffer entries = BUFFER_EMPTY;

    add_all(command, &entries);
    return unrecorded_names(&entries, program, SIZE_MAX);
}

static void add_command_path(const Wafer__Program *program, struct buffer *entries)
{
    const char *search = program_variable(program, "PATH");

    if (!search || !program->n_command || strchr(program->command[0], '/'))
        return;
    owned(free) char *found = executable_find(search, program->command[0]);
    if (found && *found == '/')
        add_entry(entries, COMMAND_PATH_VARIABLE, found);
}

void private_env_store_environment(const struct command *command, const char *directory,
                                   Wafer__Program *program)
{
    enum { NAMES_BYTES = 340 };
    owned(buffer_done) struct buffer entries = BUFFER_EMPTY, request = BUFFER_EMPTY;
    owned(free) char *parent = text_format("%s" SUBMITTED, directory), *stem = NULL;
    owned(free) char *prefix = private_env_prefix(command), *path = NULL;
    const char *key = command->values[FLAG_KEY];

    if (program->env_file || program_variable(program, ENVIRONMENT_FILE_VARIABLE))
        return;
    add_all(command, &entries);
    owned(free) char *names = unrecorded_names(&entries, program, NAMES_BYTES);
    add_command_path(program, &entries);
    /* A request with --key must be the same from every shell. */
    buffer_format(&request, "%s\n%s\n%s", key ? key : "", command->socket_path, program->workdir);
    files_make_parents(AT_FDCWD, parent);
    bool is_large = entries.length > PROGRAM_ENV_FILE_BYTES;
    if (!is_large && access(parent, W_OK) == 0 &&
        !path_for(command, directory, prefix, key ? &request : &entries, &stem))
        path = text_format("%s.env", stem);
    if (!path || write_variables(command, path, &entries)) {
        message_note(command,
                     "warning: the job gets only PATH and the settings of common frameworks, "
                     "because %s%s",
                     is_large ? "your environment exceeds 1 MiB" : "you cannot write to ",
                     is_large ? "" : parent);
        return;
    }
    program_set_variable(program, ENVIRONMENT_NAMES_VARIABLE,
                         key ? text_copy("those of your shell") : TAKE(names));
    program_set_variable(program, ENVIRONMENT_FILE_VARIABLE, TAKE(path));
}

/* program.env takes precedence in the job, and may hold a copy of the caller's own value. */
static void remove_variable(Wafer__Program *program, const char *name)
{
    for (size_t i = program->n_env; i-- > 0;)
        if (strcmp(program->env[i]->key, name) == 0) {
            wafer__key_value__free_unpacked(program->env[i], NULL);
            program->env[i] = program->env[--program->n_env];
        }
}

/* An empty entry precedes them; see batch/sent_variables.h. */
static void add_named(struct buffer *entries, const struct buffer *named)
{
    if (named->length == 0)
        return;
    buffer_append(entries, "", 1);
    buffer_append(entries, buffer_data(named), named->length);
}

static int add_dotenv(const struct command *command, Wafer__Program *program, struct buffer *named)
{
    const struct strings *variables;
    int exit = dotenv_files_read(command, &variables);

    for (size_t i = 0; !exit && i < variables->count; i++) {
        const char *entry = variables->items[i];
        owned(free) char *name = text_copy_length(entry, strcspn(entry, "="));
        if (!is_named_by(command, FLAG_ENV, name))
            remove_variable(program, name);
        buffer_append(named, entry, strlen(entry) + 1);
    }
    return exit;
}

int private_env_check_format(const struct command *command, const char *path)
{
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;

    if (files_read_path(AT_FDCWD, path, PROGRAM_ENV_FILE_BYTES, &bytes) < 0 || !bytes.length ||
        !memchr(buffer_data(&bytes), '\n', bytes.length) ||
        memchr(buffer_data(&bytes), '\0', bytes.length))
        return 0;
    return message_fail(command, EXIT_DATA,
                        "program.env_file needs NUL after each entry, so all of %s would become "
                        "one variable" HINT "read a .env file with --dotenv",
                        path);
}

/* Write the file for program.env_file. `entries` has the shell's variables, and gets the named. */
static int store_variables(const struct command *command, const char *directory,
                           struct buffer *entries, const struct buffer *named,
                           Wafer__Program *program)
{
    owned(free) char *path = NULL;

    /* A service or a pilot starts jobs at any time, so its file is never deleted. */
    bool is_deleted_later = entries->length > 0 && !command->verb->group;
    owned(free) char *prefix = is_deleted_later ? private_env_prefix(command) : text_copy("");
    add_named(entries, named);
    if (entries->length == 0)
        return 0;
    if (entries->length > PROGRAM_ENV_FILE_BYTES)
        return message_fail(command, EXIT_DATA,
                            "--export: the variables exceed the limit of 1 MiB");
    int exit = path_for(command, directory, prefix, entries, &path);
    if (exit)
        return exit;
    free(program->env_file);
    program->env_file = text_format("%s.env", path);
    owned(free) char *named_path = text_format("%s" NAMED_SUFFIX, program->env_file);
    if (is_deleted_later && named->length > 0)
        exit = write_variables(command, named_path, named);
    return exit ? exit : write_variables(command, program->env_file, entries);
}

int private_env_store_exports(const struct command *command, const char *directory,
                              const char *list, Wafer__Program *program)
{
    owned(buffer_done) struct buffer entries = BUFFER_EMPTY, named = BUFFER_EMPTY;
    owned(free) char *words = text_copy(list);
    int exit = add_dotenv(command, program, &named);

    if (exit)
        return exit;
    for (char *rest = strcasecmp(list, "NONE") == 0 ? NULL : words, *value;
         (value = strsep(&rest, ","));) {
        const char *name = strsep(&value, "=");
        if (!*name && !value && !rest && name != words) /* Slurm allows a trailing comma */
            break;
        if (!is_passable(name) || (!value && strcasecmp(name, "NONE") == 0))
            return message_fail(command, EXIT_USAGE,
                                "--export: use NONE, or a list of ALL, NAME and NAME=VALUE");
        if (value)
            remove_variable(program, name);
        if (!value && strcasecmp(name, "ALL") == 0)
            add_all(command, &entries);
        else if (value || (value = getenv(name)))
            add_entry(&named, name, value);
        else
            message_note(command, "warning: --export: %s is not set", name);
    }
    return store_variables(command, directory, &entries, &named, program);
}

const char *private_env_stored_path(const Wafer__Program *program)
{
    return program->env_file ?: program_variable(program, ENVIRONMENT_FILE_VARIABLE);
}

bool private_env_read_stored(const Wafer__Program *program, struct stored_variables *ret)
{
    owned(buffer_done) struct buffer file = BUFFER_EMPTY;
    struct strings *part = &ret->shell;

    if (!private_env_stored_path(program) ||
        files_read_path(AT_FDCWD, private_env_stored_path(program), PROGRAM_ENV_FILE_BYTES, &file) <
            0)
        return false;
    size_t length = file.length;
    owned(free) char *entries = buffer_text(&file);
    for (const char *entry = entries; entry < entries + length; entry += strlen(entry) + 1)
        if (!*entry)
            part = &ret->named;
        else if (strchr(entry, '='))
            strings_add(part, text_copy(entry));
    return true;
}

void stored_variables_done(struct stored_variables *variables)
{
    strings_done(&variables->shell);
    strings_done(&variables->named);
}

/* COMMAND_PATH_VARIABLE would be wrong if a file sets PATH. */
static void add_unless_replaced(struct buffer *entries, const struct strings *stored,
                                const struct strings *dotenv)
{
    for (size_t i = 0; i < stored->count; i++) {
        const char *entry = stored->items[i];
        owned(free) char *name = text_copy_length(entry, strcspn(entry, "="));
        if (!dotenv_value(dotenv, name) && strcmp(name, COMMAND_PATH_VARIABLE) != 0)
            buffer_append(entries, entry, strlen(entry) + 1);
    }
}

int private_env_add_dotenv(const struct command *command, const char *directory,
                           Wafer__Program *program)
{
    owned(stored_variables_done) struct stored_variables stored = { .shell.count = 0 };
    owned(buffer_done) struct buffer entries = BUFFER_EMPTY, named = BUFFER_EMPTY;
    const struct strings *dotenv;
    int exit = dotenv_files_read(command, &dotenv) ?: private_env_restore(command, program);

    if (exit)
        return exit;
    if (!private_env_read_stored(program, &stored))
        return message_fail(command, EXIT_NO_INPUT,
                            "cannot read the job's stored environment %s" HINT
                            "add --export ALL to use that of this shell",
                            private_env_stored_path(program));
    add_unless_replaced(&entries, &stored.shell, dotenv);
    add_unless_replaced(&named, &stored.named, dotenv);
    private_env_forget(program);
    return add_dotenv(command, program, &named)
               ?: store_variables(command, directory, &entries, &named, program);
}

void private_env_forget(Wafer__Program *program)
{
    program_set_variable(program, ENVIRONMENT_FILE_VARIABLE, NULL);
    program_set_variable(program, ENVIRONMENT_NAMES_VARIABLE, NULL);
    free(TAKE(program->env_file));
}

/* The file that has the program.env_file of the job with this --key and these named variables.
 * NULL unless the command combines --key, --dotenv and the whole environment. */
static char *key_record_path(const struct command *command, const Wafer__Program *program)
{
    const char *end = program && program->env_file ? strstr(program->env_file, SUBMITTED) : NULL;

    if (!end || !command_has(command, FLAG_KEY) || !command_has(command, FLAG_DOTENV))
        return NULL;
    owned(free) char *directory =
        text_copy_length(program->env_file, (size_t)(end - program->env_file));
    owned(free) char *named_path = text_format("%s" NAMED_SUFFIX, program->env_file);
    owned(free) char *prefix = private_env_prefix(command), *stem = NULL;
    owned(buffer_done) struct buffer request = BUFFER_EMPTY;
    if (!strstr(end, prefix)) /* the file has only named variables */
        return NULL;
    int r = files_read_path(AT_FDCWD, named_path, PROGRAM_ENV_FILE_BYTES, &request);
    buffer_append_text(&request, command->values[FLAG_KEY]);
    if ((r < 0 && r != -ENOENT) || path_for(command, directory, prefix, &request, &stem))
        return NULL;
    return text_format("%s.key", stem);
}

void private_env_record_key(const struct command *command, const Wafer__Program *program)
{
    owned(free) char *path = key_record_path(command, program);

    if (path)
        files_replace(AT_FDCWD, path, program->env_file, strlen(program->env_file), NULL);
}

char *private_env_of_key(const struct command *command, const Wafer__Program *program)
{
    owned(free) char *path = key_record_path(command, program);
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    return path && files_read_path(AT_FDCWD, path, PATH_MAX, &text) == 0 ? buffer_text(&text)
                                                                         : NULL;
}

int private_env_restore(const struct command *command, const Wafer__Program *program)
{
    const char *path = private_env_stored_path(program);
    owned(buffer_done) struct buffer entries = BUFFER_EMPTY;

    if (command->ssh_host || !path || !private_env_is_deleted(command, path))
        return 0;
    if (strcasecmp(command->values[FLAG_EXPORT] ?: "", "ALL") != 0)
        return message_fail(command, EXIT_NO_INPUT,
                            "the job's stored environment has been deleted, which happens a week "
                            "after its end" HINT
                            "set the variables that it needs in this shell, and add --export ALL");
    owned(free) char *named_path = text_format("%s" NAMED_SUFFIX, path);
    owned(buffer_done) struct buffer named = BUFFER_EMPTY;
    add_all(command, &entries);
    if (files_read_path(AT_FDCWD, named_path, PROGRAM_ENV_FILE_BYTES, &named) == 0)
        add_named(&entries, &named);
    return write_variables(command, path, &entries);
}
