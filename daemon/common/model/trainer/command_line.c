#include "model/trainer/command_line.h"

#include <fnmatch.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/variable_use.h"

#define SHELLS  "@(sh|bash|dash|ash|zsh|ksh)"
#define PYTHONS "python*([0-9.])?([dmt])"
/* These run a command that follows their own arguments. */
#define WRAPPERS                                                                                   \
    "@(env|nice|nohup|time|timeout|stdbuf|numactl|taskset|uv|uvx|pixi|poetry|conda|mamba|"         \
    "micromamba|apptainer|singularity|docker|podman)"
/* The word after one of these is not a program, as in `conda run -n deepspeed`. */
#define TAKES_NAME "@(--python|-p|--with|--from|--name|-n|cd|activate|install|source)"
/* These only print their arguments. */
#define PRINTERS "@(echo|printf)"
enum { DEPTH_MAX = 4 }; /* of shell text within shell text */

#define ACCELERATE_HOSTS "--@(num[-_]machines|multi[-_]gpu|config[-_]file|accelerate_config)"
#define NODE_VARIABLES   "NNODES=${WAFER_HOSTS} NPROC_PER_NODE=${WAFER_LOCAL_RANKS}"

static const struct launcher launchers[] = {
    { .name = "@(torchrun|torch.distributed.@(run|launch))" },
    { .name = "@(horovodrun|mpirun|mpiexec)" }, /* spool/mpi.c warns of these on several hosts */
    { .name = "deepspeed?(.launcher.runner)",
      .gpu_options = "@(--num_gpus|--num_accelerators|--include|--exclude|-i|-e)",
      .host_options = "@(--hostfile|-H|--no_ssh|--num_nodes)",
      .learns_hosts = LEARNS_HOSTS_NEVER },
    { .name = "accelerate",
      .subcommand = "launch",
      .gpu_options = "--gpu[-_]ids",
      .host_options = ACCELERATE_HOSTS,
      .learns_hosts = LEARNS_HOSTS_WITH_SEVERAL_RANKS },
    { .name = "accelerate@(-|.commands.)launch",
      .gpu_options = "--gpu[-_]ids",
      .host_options = ACCELERATE_HOSTS,
      .learns_hosts = LEARNS_HOSTS_WITH_SEVERAL_RANKS },
    { .name = "trl",
      .subcommand = "@(sft|*po|kto|rloo|reward|distillation|vllm-serve)",
      .gpu_options = "--gpu[-_]ids",
      .host_options = ACCELERATE_HOSTS,
      .learns_hosts = LEARNS_HOSTS_WITH_SEVERAL_RANKS,
      .is_front_end = true },
    { .name = "axolotl",
      .subcommand = "@(train|evaluate)",
      .unless = "?(--launcher=)python",
      /* With one GPU, Accelerate passes these on. With several, torchrun replaces them. */
      .variables = "RANK=${WAFER_HOST_RANK} WORLD_SIZE=${WAFER_HOSTS} LOCAL_RANK=0" },
    { .name = "@(llamafactory-cli|lmf)",
      .subcommand = "train",
      .variables = NODE_VARIABLES " FORCE_TORCHRUN=1" },
    { .name = "swift", .subcommand = "@(pt|sft|rlhf|infer)", .variables = NODE_VARIABLES },
    { .name = "tune",
      .subcommand = "run",
      .host_options = "--rdzv[-_]endpoint",
      .learns_hosts = LEARNS_HOSTS_NEVER,
      .is_front_end = true },
    { .name = "cszoo",
      .subcommand = "@(fit|validate?(_all)|*_eval|bigcode|checkpoint|data_preprocess)",
      .is_front_end = true,
      .has_no_ranks = true },
};

/* ---- words ---- */

bool command_word_is(const char *word, const char *pattern)
{
    return word && fnmatch(pattern, basename(word), FNM_EXTMATCH) == 0;
}

bool command_word_is_option(const char *word, const char *pattern)
{
    owned(free) char *name = text_copy_length(word, strcspn(word, "="));

    return command_word_is(name, pattern);
}

static bool has_word(const struct strings *words, size_t i, const char *pattern)
{
    return i < words->count && command_word_is(words->items[i], pattern);
}

static struct strings copy_words(char *const *words, size_t count)
{
    struct strings copy = { NULL, 0 };

    for (size_t i = 0; i < count; i++)
        strings_add(&copy, text_copy(words[i]));
    return copy;
}

/* ---- one statement ---- */

/* The index of the first operand of the shell at `shell`, which may be the end of the words.
 * In `bash -euo pipefail -c TEXT`, -o takes a value, and -c makes the operand shell text. */
static size_t find_operand(const struct strings *words, size_t shell, bool *ret_is_text)
{
    size_t i = shell + 1;

    *ret_is_text = false;
    while (i < words->count && (words->items[i][0] == '-' || words->items[i][0] == '+')) {
        const char *option = words->items[i++];
        if (strcmp(option, "-") == 0 || strcmp(option, "--") == 0)
            break;
        if (option[1] == '-') {
            i += command_word_is(option, "@(--rcfile|--init-file)");
            continue;
        }
        for (const char *letter = option; *letter; letter++) {
            i += *letter == 'o' || *letter == 'O';
            *ret_is_text |= *letter == 'c';
        }
    }
    return i < words->count ? i : words->count;
}

/* The index of the shell text among the words, or 0. Any command may start the shell. */
static size_t find_text(const struct strings *words)
{
    for (size_t i = 0; i < words->count; i++) {
        bool is_text = false;
        size_t operand = has_word(words, i, SHELLS) ? find_operand(words, i, &is_text) : 0;
        if (is_text && operand < words->count)
            return operand;
    }
    return 0;
}

/* Whether a word after the one at `program` matches `pattern`, which may be NULL. */
static bool has_argument(const struct strings *words, size_t program, const char *pattern,
                         bool (*matches)(const char *word, const char *pattern))
{
    for (size_t i = program + 1; pattern && i < words->count; i++)
        if (matches(words->items[i], pattern))
            return true;
    return false;
}

static const struct launcher *launcher_at(const struct strings *words, size_t i)
{
    for (const struct launcher *each = launchers; each < launchers + ELEMENTS(launchers); each++)
        if (has_word(words, i, each->name) &&
            (!each->subcommand || has_word(words, i + 1, each->subcommand)) &&
            !has_argument(words, i, each->unless, command_word_is))
            return each;
    return NULL;
}

static bool may_be_program(const struct strings *words, size_t i)
{
    bool follows_time = i >= 2 && has_word(words, i - 2, "time"); /* its -p takes no value */
    bool is_name = i >= 1 && has_word(words, i - 1, TAKES_NAME) && !follows_time;
    bool is_sourced = i == 1 && strcmp(words->items[0], ".") == 0;

    return words->items[i][0] != '-' && !is_name && !is_sourced;
}

/* Look for the program among the first `count` words. Later words are its arguments, such as
 * `--strategy deepspeed`. */
static void find_program(struct statement *self, size_t count)
{
    const struct strings *words = &self->words;

    for (size_t i = 0; i < count; i++) {
        size_t operand = 0;
        bool is_text = false, is_python = has_word(words, i, PYTHONS);

        if (!may_be_program(words, i))
            continue;
        if (has_word(words, i, SHELLS))
            operand = find_operand(words, i, &is_text);
        if (is_python)
            for (operand = i + 1; has_word(words, operand, "-*");)
                operand++;
        if (!self->script && !is_text && operand < words->count)
            self->script = operand;
        if (!is_python && !launcher_at(words, i) && !has_word(words, i, "*.@(py|sh)"))
            continue;
        if (is_python && operand >= words->count)
            return;
        self->program = is_python ? operand : i;
        self->has_program = true;
        self->launcher = launcher_at(words, self->program);
        return;
    }
}

static bool is_wrapped(const struct strings *words)
{
    return has_word(words, 0, WRAPPERS) || has_word(words, 0, SHELLS);
}

static bool runs_shell(const struct strings *words)
{
    size_t count = is_wrapped(words) ? words->count : 1;

    for (size_t i = 0; i < count && !has_word(words, i, PYTHONS); i++)
        if (has_word(words, i, SHELLS) || has_word(words, i, "*.sh"))
            return true;
    return false;
}

/* After a Python script, --num_processes often counts data loaders instead. */
static bool counts_ranks(const struct strings *words)
{
    bool is_in_script = false;

    for (size_t i = 0; i < words->count; i++) {
        if (command_word_is_option(words->items[i], "--nproc[-_]per[-_]node"))
            return true;
        if (command_word_is_option(words->items[i], "--num[-_]processes") && !is_in_script)
            return true;
        is_in_script |=
            has_word(words, i, "*.py") || (has_word(words, i, PYTHONS) && may_be_program(words, i));
    }
    return false;
}

/* ---- shell text ---- */

/* The length of the word at the start of shell text. A quote ends with its line at the latest, so
 * that an apostrophe in a here-document does not hide the rest of a script. */
static size_t word_length(const char *text)
{
    size_t length = 0;

    for (char quote = '\0'; text[length] && text[length] != '\n'; length++) {
        char next = text[length];
        bool is_redirection = length > 0 && text[length - 1] == '>'; /* as in 2>&1 */

        if (!quote && strchr(" \t;&|()`", next) && !(is_redirection && next == '&'))
            break;
        if (next == '\\' && quote != '\'' && text[length + 1] == '\n')
            break;
        if (next == '\\' && quote != '\'' && text[length + 1])
            length++;
        else if (next == quote)
            quote = '\0';
        else if (!quote && (next == '\'' || next == '"'))
            quote = next;
    }
    return length;
}

static bool has_launcher(const struct command_line *line)
{
    for (size_t i = 0; i < line->count; i++)
        if (line->statements[i].launcher)
            return true;
    return false;
}

/* Remove the quotes around a word of shell text. The caller frees the result. */
static char *unquoted(const char *word)
{
    size_t length = strlen(word), first = *word == '\'' || *word == '"';
    size_t last = first && length > 1 && word[length - 1] == *word;

    return text_copy_length(word + first, length - first - last);
}

static void add_text(struct command_line *line, const char *text, int depth);

/* Add the statements of LAUNCHER="torchrun ...", "$(torchrun ...)" or `eval "torchrun ..."`. Other
 * quoted text is more likely a name or a message than a command, and is left out. */
static void add_quoted_launcher(struct command_line *line, const char *word, bool is_evaluated,
                                int depth)
{
    const char *quote = strpbrk(word, "'\"");
    owned(command_line_done) struct command_line quoted = { .count = 0 };

    if (!quote || depth >= DEPTH_MAX ||
        !(is_evaluated || (quote > word && quote[-1] == '=' && *word != '-') ||
          strstr(quote, "$(")))
        return;
    owned(free) char *text = unquoted(quote);
    add_text(&quoted, text, depth + 1);
    if (command_line_counts_ranks(&quoted) || has_launcher(&quoted))
        add_text(line, text, depth + 1);
}

/* Add a statement, and then those of its shell text. This takes the words. In shell text, any
 * command may be a wrapper, such as `exec`, `srun` or a function. */
static void add_statement(struct command_line *line, struct strings *taken, int depth)
{
    struct statement added = { .words = *taken };
    const struct strings words = *taken;

    *taken = (struct strings){ NULL, 0 };
    if (!words.count)
        return;
    size_t text = find_text(&words);
    if (!has_word(&words, 0, PRINTERS))
        find_program(&added, depth == 0 && !is_wrapped(&words) ? 1 : text ?: words.count);
    added.text = depth < DEPTH_MAX ? text : 0;
    line->statements = memory_resize(line->statements, line->count + 1, sizeof(added));
    line->statements[line->count++] = added;
    for (size_t i = 0; depth > 0 && i < (added.text ?: words.count); i++)
        add_quoted_launcher(line, words.items[i], has_word(&words, 0, "eval"), depth);
    if (!added.text)
        return;
    owned(free) char *inner =
        depth > 0 ? unquoted(words.items[text]) : text_copy(words.items[text]);
    add_text(line, inner, depth + 1);
    /* The text may run the words after it, with "$@". */
    struct strings rest = copy_words(words.items + text + 1, words.count - text - 1);
    add_statement(line, &rest, depth + 1);
}

static void add_text(struct command_line *line, const char *text, int depth)
{
    struct strings words = { NULL, 0 };

    while (*text) {
        size_t length = *text == '#' ? 0 : word_length(text);

        if (length > 0)
            strings_add(&words, text_copy_length(text, length));
        else if (*text == '#')
            length = strcspn(text, "\n");
        else if (*text == '\\') /* the statement continues in the next line */
            length = 2;
        else if (*text != ' ' && *text != '\t')
            add_statement(line, &words, depth);
        text += length ?: 1;
    }
    add_statement(line, &words, depth);
}

/* ---- the whole command ---- */

void command_line_parse(const Wafer__Program *program, struct command_line *ret)
{
    struct strings words = copy_words(program->command, program->n_command);
    size_t text = find_text(&words);
    bool starts_others = program->script || is_wrapped(&words);

    *ret = (struct command_line){
        .shell_text = text ? program->command[text] : program->script,
        .text_index = text,
        .runs_shell = runs_shell(&words),
    };
    add_statement(ret, &words, 0);
    if (program->script)
        add_text(ret, program->script, 1);
    for (size_t i = 0; i < ret->count && (i == 0 || starts_others) && !ret->main; i++)
        if (ret->statements[i].has_program)
            ret->main = &ret->statements[i];
}

void command_line_done(struct command_line *line)
{
    for (size_t i = 0; i < line->count; i++)
        strings_done(&line->statements[i].words);
    free(line->statements);
    *line = (struct command_line){ .count = 0 };
}

bool command_line_counts_ranks(const struct command_line *line)
{
    for (size_t i = 0; i < line->count; i++)
        if (counts_ranks(&line->statements[i].words))
            return true;
    return false;
}

static bool learns_hosts(const struct statement *statement, uint32_t host_ranks)
{
    const struct launcher *launcher = statement->launcher;

    return launcher->learns_hosts == LEARNS_HOSTS_ALWAYS ||
           (launcher->learns_hosts == LEARNS_HOSTS_WITH_SEVERAL_RANKS && host_ranks > 1) ||
           has_argument(&statement->words, statement->program, launcher->host_options,
                        command_word_is_option);
}

char *command_line_hosts_refusal(const Wafer__Program *program, uint32_t host_ranks)
{
    owned(command_line_done) struct command_line line = { .count = 0 };

    /* A batch script runs on the first host only. */
    if (program->launch == WAFER__PROGRAM__LAUNCH__per_rank || program->batch)
        return NULL;
    command_line_parse(program, &line);
    for (size_t i = 0; i < line.count; i++) {
        const struct statement *each = &line.statements[i];
        if (each->launcher && !learns_hosts(each, host_ranks))
            return text_format("%s does not learn the job's hosts, so each host would run a "
                               "separate training; run the script or module with python, so that "
                               "Waferd starts its ranks, or give the launcher its hosts",
                               basename(each->words.items[each->program]));
    }
    return NULL;
}

/* Whether the word has $NAME, or ${NAME} with any modifier. */
static bool expands(const char *word, const char *name)
{
    for (; (word = strchr(word, '$')); word++)
        if (variable_use_is(variable_use_at(word), name))
            return true;
    return false;
}

static bool statement_passes(const struct statement *statement, const char *name)
{
    const struct strings *words = &statement->words;
    bool only_prints = false;

    for (size_t i = 0; i < words->count; i++) {
        const char *word = words->items[i], *redirection = strchr(word, '>');
        bool is_target = i > 0 && has_word(words, i - 1, "*>");
        const char *used = !only_prints || is_target ? word : redirection;

        /* Shell text has its own statements. */
        if (used && (i == 0 || i != statement->text) && expands(used, name))
            return true;
        only_prints |= has_word(words, i, PRINTERS);
    }
    return false;
}

bool command_line_passes(const Wafer__Program *program, const char *name)
{
    owned(command_line_done) struct command_line line;
    bool passes = false;

    command_line_parse(program, &line);
    for (size_t i = 0; i < line.count; i++)
        passes |= statement_passes(&line.statements[i], name);
    for (size_t i = 0; i < program->n_env; i++)
        passes |= expands(program->env[i]->value, name);
    return passes;
}
