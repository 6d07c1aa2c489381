#include "cli/spec/framework_file.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/hint.h"
#include "base/keyword.h"
#include "base/memory.h"
#include "base/ssh_command.h"
#include "base/strings.h"
#include "cli/options/message.h"
#include "cli/spec/code/loop_search.h"
#include "cli/spec/launch_request.h"
#include "cli/spec/launcher.h"
#include "io/files.h"
#include "io/system.h"
#include "model/message.h"
#include "model/program_resources.h"
#include "model/trainer/command_line.h"
#include "model/trainer/framework.h"
#include "model/trainer/resuming.h"

enum { FILE_BYTES_MAX = 16 << 10 }; /* every job carries a copy */
enum { SCRIPT_BYTES_MAX = 256 << 10 };

/* ---- reading ---- */

static int is_yaml(const struct dirent *entry)
{
    return fnmatch("*.yaml", entry->d_name, FNM_PERIOD) == 0;
}

/* The frameworks are beside the platforms: in the source tree, or in an installation. */
static void list_installed(struct strings *ret_paths)
{
    owned(free) char *platforms =
        installed_path("policies/platforms", "../share/waferd/platforms", PKGDATADIR "/platforms");
    owned(free) char *directory = text_format("%s/../frameworks", platforms);
    owned(free) struct dirent **entries = NULL;
    int count = scandir(directory, &entries, is_yaml, alphasort);

    for (int i = 0; i < count; i++) {
        strings_add(ret_paths, text_format("%s/%s", directory, entries[i]->d_name));
        free(entries[i]);
    }
}

static int find_path(const struct command *command, const char *name, char **ret_path)
{
    owned(strings_done) struct strings paths = { NULL, 0 };
    owned(buffer_done) struct buffer names = BUFFER_EMPTY;

    if (strpbrk(name, "/.")) {
        *ret_path = text_copy(name);
        return 0;
    }
    list_installed(&paths);
    for (size_t i = 0; i < paths.count; i++) {
        const char *file = basename(paths.items[i]);
        owned(free) char *known = text_copy_length(file, strcspn(file, "."));
        if (keyword_equal(name, known)) {
            *ret_path = text_copy(paths.items[i]);
            return 0;
        }
        buffer_format(&names, "%s, ", known);
    }
    owned(free) char *list = buffer_text(&names);
    return message_fail(command, EXIT_USAGE,
                        "unknown framework '%.80s'" HINT
                        "use %sor the path of a file; see wafer-framework(5)",
                        name, list);
}

/* NULL if the file cannot be read; `errors` then says why. */
static Wafer__Framework *read_file(const char *path, struct bind_errors *errors)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    ProtobufCMessage *message = NULL;
    int r = files_read_path(AT_FDCWD, path, FILE_BYTES_MAX, &text);

    if (r < 0)
        bind_errors_add(errors, 0, 0, NULL, "cannot read the framework file: %s", strerror(-r));
    else
        bind_yaml(&wafer__framework__descriptor, (const char *)buffer_data(&text), text.length,
                  FILE_BYTES_MAX, &message, NULL, errors);
    return (Wafer__Framework *)message;
}

static int read_rules(const struct command *command, const char *name, Wafer__Framework **rules)
{
    struct bind_errors errors = { .count = 0 };
    struct diag diag;
    owned(free) char *path = NULL;
    int exit = find_path(command, name, &path);

    if (exit)
        return exit;
    *rules = read_file(path, &errors);
    if (*rules && framework_check(*rules, &diag) < 0)
        bind_errors_add(&errors, 0, 0, NULL, "%s", diag.text);
    exit = errors.count ? message_bind(command, path, &errors) : 0;
    bind_errors_done(&errors);
    return exit;
}

/* ---- filling in ---- */

/* Each word with a space after it. */
static char *joined(char *const *words, size_t count)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < count; i++)
        buffer_format(&text, "%s ", words[i]);
    return buffer_text(&text);
}

static void remove_leading(char **words, size_t *count, char *const *leading, size_t leading_count)
{
    for (size_t i = 0; i < leading_count; i++)
        if (i == *count || strcmp(words[i], leading[i]) != 0)
            return;
    for (size_t i = 0; i < leading_count; i++)
        free(words[i]);
    *count -= leading_count;
    for (size_t i = 0; i < *count; i++)
        words[i] = words[i + leading_count];
}

/* Undo fill(), for `wafer rerun --framework`. */
static void forget_rules(Wafer__Program *program, Wafer__CheckpointSpec *checkpoint)
{
    Wafer__Framework *rules = TAKE(program->framework_rules);

    if (rules->has_format && rules->format == checkpoint->format)
        UNSET(checkpoint, format);
    if (rules->has_launch && rules->launch == program->launch && !program->batch)
        UNSET(program, launch);
    remove_leading(checkpoint->saves, &checkpoint->n_saves, rules->saves, rules->n_saves);
    wafer__framework__free_unpacked(rules, NULL);
}

static int fill_output_dir(const struct command *command, Wafer__JobSpec *spec,
                           struct buffer *filled)
{
    const Wafer__Framework *rules = spec->program->framework_rules;
    const char *directory = framework_output_dir(spec->program);
    bool is_private = directory && strstr(directory, "WAFER_CKPT_DIR");

    if (spec->checkpoint->output_dir || spec->checkpoint->dir || is_private)
        return 0;
    if (!directory && framework_is_for_loops(rules)) /* its saves go to WAFER_CKPT_DIR */
        return 0;
    if (!directory || strstr(directory, "://") || strstr(directory, "WAFER_OUTPUT_DIR"))
        return message_fail(command, EXIT_USAGE,
                            "framework %s: the command has no %s with a local directory" HINT
                            "name the directory of the saves with --output-dir; an option inside a "
                            "script or a shell's text is not read",
                            rules->name,
                            rules->n_output_options ? rules->output_options[0] : "option");
    spec->checkpoint->output_dir = text_copy(directory);
    shell_add_word(filled, " --output-dir ", directory);
    return 0;
}

static const char *enum_name(const ProtobufCEnumDescriptor *type, unsigned value)
{
    return protobuf_c_enum_descriptor_get_value(type, (int)value)->name;
}

/* `filled` gets the flags that would have the same effect. */
static void fill(const struct command *command, Wafer__JobSpec *spec, struct buffer *filled)
{
    Wafer__Program *program = spec->program;
    Wafer__CheckpointSpec *checkpoint = spec->checkpoint;
    Wafer__Framework *rules = program->framework_rules;
    bool has_saves = checkpoint->n_saves > 0;
    bool has_resume_args = program->n_resume_args || command_has(command, FLAG_RESUME_ARGS);
    /* The job that `wafer rerun --framework` repeats may have this mode only for its --systems. */
    bool has_earlier_ranks = command->job_text && !launch_request_names_mode(command) &&
                             program->launch == WAFER__PROGRAM__LAUNCH__per_rank;

    if (rules->has_format && !checkpoint->has_format) {
        SET(checkpoint, format, rules->format);
        buffer_format(filled, " --checkpoint-format %s",
                      enum_name(&wafer__checkpoint_spec__format__descriptor, rules->format));
    }
    for (size_t i = 0; !has_saves && i < rules->n_saves; i++) {
        MESSAGE_APPEND(checkpoint, saves, text_copy(rules->saves[i]));
        shell_quote(filled, " --saves ", rules->saves[i]);
    }
    if (rules->has_launch && (!program->has_launch || has_earlier_ranks)) {
        SET(program, launch, rules->launch);
        buffer_format(filled, " --launch %s",
                      enum_name(&wafer__program__launch__descriptor, rules->launch));
    }
    while (has_resume_args && rules->n_resume_args) /* equal ones must still count as the user's */
        free(rules->resume_args[--rules->n_resume_args]);
    for (size_t i = 0; i < rules->n_resume_args; i++) {
        MESSAGE_APPEND(program, resume_args, text_copy(rules->resume_args[i]));
        buffer_format(filled, " %s%s%s", i ? "" : "--resume-args '", rules->resume_args[i],
                      i + 1 < rules->n_resume_args ? "" : "'");
    }
}

/* A shell passes appended words on only through "$@". */
static void warn_of_shell(const struct command *command, const Wafer__Program *program)
{
    bool has_adapter = framework_adapter(program) && framework_gave_resume_args(program);

    if (resuming_drops_arguments(program))
        message_note(command,
                     "%sthe resume arguments reach the trainer only if the shell passes them on "
                     "with \"$@\"%s",
                     has_adapter ? "" : "warning: ",
                     has_adapter ? "; the framework's adapter does not need them" : "");
}

static int apply_to_program(const struct command *command, Wafer__JobSpec *spec)
{
    Wafer__Program *program = spec->program;
    const Wafer__Framework *earlier = program->framework_rules;
    owned(buffer_done) struct buffer filled = BUFFER_EMPTY;
    bool is_named_again = command_has(command, FLAG_FRAMEWORK);

    if (earlier && (is_named_again || command_has(command, FLAG_RESUME_ARGS)))
        remove_leading(program->resume_args, &program->n_resume_args, earlier->resume_args,
                       earlier->n_resume_args);
    if (!program->framework || (earlier && !is_named_again))
        return 0;
    if (!spec->checkpoint)
        spec->checkpoint = message_create(&wafer__checkpoint_spec__descriptor);
    if (earlier)
        forget_rules(program, spec->checkpoint);
    int exit = read_rules(command, program->framework, &program->framework_rules);
    if (exit || (exit = fill_output_dir(command, spec, &filled)))
        return exit;
    fill(command, spec, &filled);
    owned(free) char *text = buffer_text(&filled);
    if (*text && !command_has(command, FLAG_QUIET))
        message_note(command, "framework %s adds%s", program->framework_rules->name, text);
    return 0;
}

/* Both pools back up one directory, so the second trainer must write there too. */
static int check_same_directory(const struct command *command, const Wafer__JobSpec *spec,
                                const Wafer__Program *second)
{
    const char *directory = framework_output_dir(second);
    const char *own = spec->checkpoint->output_dir ?: spec->checkpoint->dir;

    if (!directory || strchr(directory, '$') || (own && strchr(own, '$')))
        return 0;
    if (own && (*own == '.' || *own == '/' || strstr(directory, own) || strstr(own, directory)))
        return 0;
    return message_fail(command, EXIT_USAGE,
                        "fallback.program writes to %s, which would not be backed up" HINT
                        "give it the job's output directory, or one below that",
                        directory);
}

static int apply_to_fallback(const struct command *command, Wafer__JobSpec *spec)
{
    Wafer__FallbackProgram *other = spec->fallback ? spec->fallback->program : NULL;

    if (!other || !other->framework || other->framework_rules)
        return 0;
    int exit = read_rules(command, other->framework, &other->framework_rules);
    if (exit)
        return exit;
    if (!spec->checkpoint)
        spec->checkpoint = message_create(&wafer__checkpoint_spec__descriptor);
    const Wafer__Framework *rules = other->framework_rules;
    bool has_resume_args = other->n_resume_args > 0;
    for (size_t i = 0; !has_resume_args && i < rules->n_resume_args; i++)
        MESSAGE_APPEND(other, resume_args, text_copy(rules->resume_args[i]));
    for (size_t i = 0; i < rules->n_saves; i++) /* each pool must find the other's saves */
        MESSAGE_APPEND(spec->checkpoint, saves, text_copy(rules->saves[i]));
    if (!other->has_launch && rules->has_launch)
        SET(other, launch, rules->launch);

    Wafer__Program second = {
        .command = other->n_command ? other->command : spec->program->command,
        .n_command = other->n_command ?: spec->program->n_command,
        .ranks_per_system = other->ranks_per_system ?: spec->program->ranks_per_system,
        .framework_rules = other->framework_rules,
        .env = spec->program->env,
        .n_env = spec->program->n_env,
    };
    if (!other->has_launch)
        launcher_choose_mode(command,
                             &(Wafer__JobSpec){ .program = &second, .systems = spec->systems });
    spec->program->env = second.env; /* with the variables of its launcher */
    spec->program->n_env = second.n_env;
    if (second.has_launch)
        SET(other, launch, second.launch);
    return check_same_directory(command, spec, &second);
}

/* Give a job without a framework the adapter for waferd.resumable(), if its code has that call. */
static void choose_loop_adapter(const struct command *command, Wafer__JobSpec *spec)
{
    Wafer__Program *program = spec->program;
    bool has_files = !command->ssh_host || program->snapshot;
    enum loop_place place = program->framework ? LOOP_NOWHERE : loop_search(program, has_files);
    /* A failed import there would also turn off this adapter, after the loop has saved. */
    bool has_second_program = spec->fallback && spec->fallback->program;

    if (place != LOOP_NOWHERE)
        program->framework = text_copy("pytorch");
    if (place == LOOP_IN_IMPORT && !has_second_program)
        program_set_variable(program, LOOP_ADAPTER_VARIABLE, text_copy("optional"));
    else if (command_has(command, FLAG_FRAMEWORK)) /* also in a rerun */
        program_set_variable(program, LOOP_ADAPTER_VARIABLE, NULL);
}

int framework_file_apply(const struct command *command, Wafer__JobSpec *spec)
{
    choose_loop_adapter(command, spec);
    int exit = apply_to_program(command, spec);

    if (!exit)
        warn_of_shell(command, spec->program);
    return exit ? exit : apply_to_fallback(command, spec);
}

/* Whether shell text has ${PYTHONPATH:-VALUE} or ${PYTHONPATH:=VALUE}, with or without the colon.
 */
static bool has_python_path_default(const char *text)
{
    for (; text && (text = strstr(text, "${PYTHONPATH")); text++)
        if (fnmatch("${PYTHONPATH?(:)[-=]*([\"'])[!}\"']*", text, FNM_EXTMATCH) == 0)
            return true;
    return false;
}

/* The text of the command's own script: `FILE` or `sh FILE`. NULL if it is unreadable or large. */
static char *read_script(const Wafer__Program *program, const struct statement *command)
{
    const char *word = command->words.items[command->script];
    owned(free) char *path = *word == '/' || !program->workdir
                                 ? text_copy(word)
                                 : text_format("%s/%s", program->workdir, word);
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    struct stat status;

    if (stat(path, &status) < 0 || !S_ISREG(status.st_mode) ||
        files_read_path(AT_FDCWD, path, SCRIPT_BYTES_MAX, &text) < 0)
        return NULL;
    return buffer_text(&text);
}

void framework_file_keep_python_path(const struct command *command, Wafer__Program *program)
{
    const char *python_path = program_variable(program, "PYTHONPATH");
    owned(command_line_done) struct command_line line = { .count = 0 };

    /* A loop cannot save without its adapter, so it keeps that until an import fails. */
    if (!framework_may_omit_adapter(program) || framework_adapts_loops(program) ||
        program->has_adapter || (python_path && *python_path))
        return;
    command_line_parse(program, &line);
    owned(free) char *script = line.count && !line.shell_text && !command->ssh_host
                                   ? read_script(program, line.statements)
                                   : NULL;
    if (!has_python_path_default(line.shell_text ?: script))
        return;
    SET(program, adapter, false);
    message_note(
        command,
        "warning: the script has a default for PYTHONPATH, so the job runs without the adapter "
        "of its framework; to use the adapter, write PYTHONPATH=DIR:$PYTHONPATH");
}

/* ---- suggesting ---- */

void framework_file_suggest(const struct command *command, const Wafer__JobSpec *spec)
{
    const Wafer__Program *program = spec->program;
    owned(strings_done) struct strings paths = { NULL, 0 };
    owned(free) char *line = joined(program->command, program->n_command);
    bool can_resume = program->framework_rules || program->n_resume_args;
    bool matches = false;

    if (can_resume || program->n_command < 3 || command_has(command, FLAG_QUIET))
        return;
    list_installed(&paths);
    for (size_t i = 0; i < paths.count && !matches; i++) {
        struct bind_errors errors = { .count = 0 };
        Wafer__Framework *rules = read_file(paths.items[i], &errors);
        for (size_t j = 0; rules && j < rules->n_commands; j++)
            matches |= fnmatch(rules->commands[j], line, FNM_EXTMATCH) == 0;
        if (matches)
            message_note(command,
                         "this looks like a %s command; add --framework %s so that a restart "
                         "continues from its last save",
                         rules->name, rules->name);
        wafer__framework__free_unpacked(rules, NULL);
        bind_errors_done(&errors);
    }
}
