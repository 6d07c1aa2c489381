#include "cli/spec/launcher.h"

#include <assert.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <regex.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "cli/options/message.h"
#include "cli/spec/own_container.h"
#include "io/files.h"
#include "model/message.h"
#include "model/program_resources.h"
#include "model/trainer/command_line.h"
#include "model/trainer/fallback_size.h"

enum { SCRIPT_BYTES = 1 << 16, SCRIPTS_MAX = 32 };

/* Such a command is written for one process per rank. */
static bool mentions_rank(const Wafer__Program *program)
{
    for (size_t i = 0; i < program->n_command; i++)
        if (fnmatch("*$?({)?(LOCAL_)RANK*", program->command[i], FNM_EXTMATCH) == 0)
            return true;
    return false;
}

/* The word of a statement that may be a shell script, as in `bash run` or `exec ./run`. */
static const char *script_word(const struct statement *statement)
{
    for (char *const *word = statement->words.items; !statement->has_program && *word; word++)
        if (strncmp(*word, "./", 2) == 0 || command_word_is(*word, "*.?(ba)sh"))
            return *word;
    return statement->words.items[statement->script ?: statement->program];
}

/* The text of the shell script that a statement runs, or NULL. */
static char *read_script(const struct statement *statement)
{
    const char *path = script_word(statement);
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    struct stat status;

    if (stat(path, &status) < 0 || !S_ISREG(status.st_mode) || status.st_size > SCRIPT_BYTES ||
        files_read_path(AT_FDCWD, path, SCRIPT_BYTES, &bytes) < 0)
        return NULL;
    owned(free) char *text = buffer_text(&bytes);
    owned(free) char *first_line = text_copy_length(text, strcspn(text, "\n"));
    bool is_shell = command_word_is(path, "*.?(ba)sh") ||
                    fnmatch("#!*[/ ]?(ba|da|z)sh?( *)", first_line, FNM_EXTMATCH) == 0;
    return is_shell ? TAKE(text) : NULL;
}

/* Each @ of the extended regular expression `pattern` stands for `name`. */
static bool has_match(const char *text, const char *pattern, const char *name)
{
    owned(buffer_done) struct buffer expression = BUFFER_EMPTY;
    regex_t compiled;

    for (; *pattern; pattern++)
        buffer_append(&expression, *pattern == '@' ? name : pattern,
                      *pattern == '@' ? strlen(name) : 1);
    owned(free) char *whole = buffer_text(&expression);
    int r = regcomp(&compiled, whole, REG_EXTENDED | REG_NOSUB | REG_NEWLINE);
    assert(r == 0);
    r = regexec(&compiled, text, 0, NULL, 0);
    regfree(&compiled);
    return r == 0;
}

/* A script that sets or tests a variable, or gives it a default, also works without it. */
static bool needs_ranks(const char *text)
{
    static const char *const names[] = { "RANK", "LOCAL_RANK", "WORLD_SIZE", "MASTER_ADDR",
                                         "MASTER_PORT" };

    for (size_t i = 0; i < ELEMENTS(names); i++)
        if (strstr(text, names[i]) && has_match(text, "^[^#]*[$][{]?@\\>", names[i]) &&
            !has_match(text, "(^|[ \t;(])@(=| in )|[{]@:?[-=+]|-[nz] \"?[$][{]?@\\>", names[i]))
            return true;
    return false;
}

/* Append the program's shell text, and that of the shell scripts that it runs in turn. */
static void append_shell_texts(const Wafer__Program *program, unsigned *scripts_left,
                               struct buffer *texts)
{
    owned(command_line_done) struct command_line line;

    command_line_parse(program, &line);
    buffer_format(texts, "%s\n", line.shell_text ?: "");
    for (size_t i = 0; i < line.count && *scripts_left; i++) {
        owned(free) char *text = read_script(&line.statements[i]);
        Wafer__Program script = WAFER__PROGRAM__INIT;
        if (!text)
            continue;
        script.script = text;
        --*scripts_left;
        append_shell_texts(&script, scripts_left, texts);
    }
}

bool launcher_is_needed(const Wafer__Program *program)
{
    owned(buffer_done) struct buffer texts = BUFFER_EMPTY;
    unsigned scripts_left = SCRIPTS_MAX;

    append_shell_texts(program, &scripts_left, &texts);
    owned(free) char *all = buffer_text(&texts);
    return needs_ranks(all);
}

static const char *program_name(const struct statement *statement)
{
    return basename(statement->words.items[statement->program]);
}

static uint64_t count_ranks(const Wafer__JobSpec *spec)
{
    return (uint64_t)(spec->systems ? spec->systems->count : 1) *
           (spec->program->ranks_per_system ?: 1);
}

static bool fallback_has_ranks(const Wafer__JobSpec *spec)
{
    const Wafer__FallbackSpec *fallback = spec->fallback;

    return fallback && (fallback->gpus > 1 || (fallback->systems && fallback->systems->count > 1) ||
                        (fallback->program && fallback->program->ranks_per_system > 1));
}

bool launcher_has_several_ranks(const Wafer__JobSpec *spec)
{
    return count_ranks(spec) > 1 || fallback_has_ranks(spec);
}

bool launcher_is_in_command(const Wafer__Program *program)
{
    owned(command_line_done) struct command_line line;

    command_line_parse(program, &line);
    return (line.main && line.main->launcher) || command_line_counts_ranks(&line);
}

/* The user's own values stay. */
static void set_variables(Wafer__Program *program, const struct launcher *launcher)
{
    owned(free) char *words = text_copy(launcher->variables);

    for (char *rest = words, *value; (value = strsep(&rest, " "));) {
        const char *name = strsep(&value, "=");
        if (!program_variable(program, name) && !getenv(name))
            program_set_variable(program, name, text_copy(value));
    }
}

void launcher_choose_mode(const struct command *command, Wafer__JobSpec *spec)
{
    Wafer__Program *program = spec->program;
    const Wafer__FallbackProgram *other = spec->fallback ? spec->fallback->program : NULL;
    owned(command_line_done) struct command_line line;
    uint64_t ranks = count_ranks(spec);

    command_line_parse(program, &line);
    if (!program->n_command || program->has_launch || mentions_rank(program))
        return;
    const struct launcher *launcher = line.main ? line.main->launcher : NULL;
    bool falls_back_to_ranks = fallback_has_ranks(spec) && !(other && other->n_command);
    bool has_ranks = ranks > 1 || falls_back_to_ranks;
    bool starts_once = launcher ? has_ranks || launcher->is_front_end
                                : has_ranks && command_line_counts_ranks(&line);
    bool is_plain = launcher && launcher->has_no_ranks;

    if (starts_once)
        SET(program, launch,
            is_plain ? WAFER__PROGRAM__LAUNCH__plain : WAFER__PROGRAM__LAUNCH__per_host);
    if (starts_once && launcher)
        set_variables(program, launcher);
    if (!has_ranks || command_has(command, FLAG_QUIET))
        return;
    if (starts_once && !launcher)
        message_note(command, "the command seems to start its own ranks, so it runs once on each "
                              "host; if it does not, add --launch per_rank");
    else if (starts_once)
        message_note(command, "%s %s, so it runs once on each host", program_name(line.main),
                     is_plain ? "drives all of its systems" : "starts its own ranks");
    else if (ranks > 1 && line.runs_shell)
        message_note(command,
                     "the shell runs %" PRIu64 " times, once for each rank; if it starts the ranks "
                     "itself or should run only once, add --launch plain",
                     ranks);
    else if (ranks > 1 && !line.main) /* a Python script or module usually expects its rank */
        message_note(command,
                     "the command runs %" PRIu64 " times, once for each rank; if it starts the "
                     "ranks itself, add --launch per_host",
                     ranks);
}

void launcher_choose_remaining_mode(Wafer__Program *program)
{
    owned(command_line_done) struct command_line line;

    command_line_parse(program, &line);
    if (mentions_rank(program))
        SET(program, launch, WAFER__PROGRAM__LAUNCH__per_rank);
    else if (line.main && line.main->launcher && !line.main->launcher->variables)
        SET(program, launch, WAFER__PROGRAM__LAUNCH__per_host);
}

/* Returns true if it has warned. */
static bool warn_of_gpu_option(const struct command *command, const struct statement *statement)
{
    const struct launcher *launcher = statement->launcher;
    char *const *words = statement->words.items; /* NULL follows the last */

    if (!launcher || !launcher->gpu_options)
        return false;
    for (size_t i = statement->program + 1; words[i] && !command_word_is(words[i], "*.py"); i++) {
        const char *option = words[i], *equals = strchr(option, '=');
        const char *value = equals ? equals + 1 : words[i + 1];
        if (!command_word_is_option(option, launcher->gpu_options) ||
            command_word_is(value, "@(all|*_VISIBLE_DEVICES*)"))
            continue;
        message_note(command,
                     "warning: with %.*s, %s ignores which GPUs the job holds and may use those of "
                     "another job; remove the option",
                     (int)strcspn(option, "="), option, program_name(statement));
        return true;
    }
    return false;
}

/* Warn if --nproc-per-node starts several ranks in a job of the default size. Returns true after a
 * warning. */
static bool warn_of_rank_count(const struct command *command, const struct statement *statement)
{
    for (char *const *word = statement->words.items; *word; word++) {
        const char *equals = strchr(*word, '='), *value = equals ? equals + 1 : word[1];
        if (!value || !command_word_is_option(*word, "--nproc[-_]per[-_]node") ||
            command_word_is(value, "?([\"'])@(1|auto|[cg]pu|*@(WAFER|SLURM)_*)?([\"'])"))
            continue;
        message_note(command,
                     "warning: the command starts %.40s ranks, but the job requests one system; if "
                     "each rank needs a GPU, add --gpus with that number",
                     value);
        return true;
    }
    return false;
}

static bool warn_of_gpus(const struct command *command, const Wafer__JobSpec *spec,
                         const struct statement *statement)
{
    bool has_size = spec->systems || spec->program->ranks_per_system || spec->program->script ||
                    command_has(command, FLAG_GPUS);

    if (program_whole_nodes(spec))
        return false;
    return warn_of_gpu_option(command, statement) ||
           (!has_size && warn_of_rank_count(command, statement));
}

/* Apply warn_of_gpus() to the shell script that a statement runs, as in `bash run.sh`. */
static bool warn_of_script(const struct command *command, const Wafer__JobSpec *spec,
                           const struct statement *statement)
{
    owned(free) char *text = read_script(statement);
    Wafer__Program program = WAFER__PROGRAM__INIT;

    if (!text)
        return false;
    owned(command_line_done) struct command_line line;
    program.script = text;
    command_line_parse(&program, &line);
    for (size_t i = 0; i < line.count; i++)
        if (warn_of_gpus(command, spec, &line.statements[i]))
            return true;
    return false;
}

/* Whether the fallback has its own size, but runs a command that fixes the number of ranks. */
static bool keeps_rank_count(const Wafer__JobSpec *spec, const struct command_line *line)
{
    const Wafer__FallbackProgram *other = spec->fallback ? spec->fallback->program : NULL;

    for (size_t i = 0; i < spec->program->n_command; i++)
        if (strstr(spec->program->command[i], "WAFER_LOCAL_RANKS"))
            return false;
    return fallback_has_own_size(spec) && !(other && other->n_command) &&
           command_line_counts_ranks(line);
}

void launcher_warn(const struct command *command, const Wafer__JobSpec *spec)
{
    owned(command_line_done) struct command_line line;

    command_line_parse(spec->program, &line);
    if (keeps_rank_count(spec, &line))
        message_note(command,
                     "warning: the command sets its own number of ranks, which the size of "
                     "the fallback does not change; remove that option, or use "
                     "${WAFER_LOCAL_RANKS} as its value");
    for (size_t i = 0; i < line.count; i++) {
        const struct statement *statement = &line.statements[i];
        bool has_quotes = i > 0 || spec->program->script;
        if (own_container_warn(command, spec, &statement->words, has_quotes) ||
            warn_of_gpus(command, spec, statement) || warn_of_script(command, spec, statement))
            return;
    }
}
