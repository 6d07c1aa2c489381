#include "cli/spec/launcher.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/strings.h"
#include "cli/options/message.h"
#include "cli/spec/own_container.h"
#include "model/message.h"
#include "model/program_resources.h"

#define SHELLS  "@(sh|bash|dash|zsh|ksh)"
#define PYTHONS "python*([0-9.])"
/* These run a command that follows their own arguments. */
#define WRAPPERS                                                                                   \
    "@(env|nice|nohup|time|timeout|stdbuf|numactl|taskset|uv|uvx|pixi|poetry|conda|mamba|"         \
    "micromamba|apptainer|singularity|docker|podman)"
/* The word after one of these is not a program, as in `conda run -n deepspeed`. */
#define TAKES_NAME       "@(--python|-p|--with|--from|--name|-n|cd|activate)"
#define SHELL_SEPARATORS " \t\n;&|()\\"

struct launcher {            /* all strings are patterns */
    const char *name;        /* of the executable, or of the module after `python -m` */
    const char *subcommand;  /* tells `trl sft` from `pip install trl`; may be NULL */
    const char *gpu_options; /* with one of these, it replaces CUDA_VISIBLE_DEVICES */
    bool is_front_end;       /* it must not get RANK, even in a job of one rank */
    bool has_no_ranks;       /* one process drives all systems */
};

static const struct launcher launchers[] = {
    { .name = "@(torchrun|torch.distributed.@(run|launch)|horovodrun|mpirun|mpiexec)" },
    { .name = "deepspeed?(.launcher.runner)",
      .gpu_options = "@(--num_gpus|--num_accelerators|--include|--exclude|-i|-e)" },
    { .name = "accelerate", .subcommand = "launch", .gpu_options = "--gpu[-_]ids" },
    { .name = "accelerate@(-|.commands.)launch", .gpu_options = "--gpu[-_]ids" },
    { .name = "trl",
      .subcommand = "@(sft|*po|kto|rloo|reward|distillation|vllm-serve)",
      .gpu_options = "--gpu[-_]ids",
      .is_front_end = true },
    { .name = "tune", .subcommand = "run", .is_front_end = true },
    { .name = "cszoo",
      .subcommand = "@(fit|validate?(_all)|*_eval|bigcode|checkpoint|data_preprocess)",
      .is_front_end = true,
      .has_no_ranks = true },
};

static bool is(const char *word, const char *pattern)
{
    return word && fnmatch(pattern, basename(word), FNM_EXTMATCH) == 0;
}

static const char *word_at(const struct strings *words, size_t i)
{
    return i < words->count ? words->items[i] : NULL;
}

static void add_words(struct strings *words, const char *text, const char *separators)
{
    owned(free) char *copy = text_copy(text);

    for (char *rest = copy, *word; (word = strsep(&rest, separators));)
        if (*word)
            strings_add(words, text_copy(word));
}

/* The words of the command. Those of a shell's command line count one by one. */
static void read_words(const Wafer__Program *program, struct strings *ret)
{
    for (size_t i = 0; i < program->n_command; i++) {
        bool is_line = i >= 2 && is(program->command[i - 2], SHELLS) &&
                       fnmatch("-*c", program->command[i - 1], 0) == 0;
        add_words(ret, program->command[i], is_line ? SHELL_SEPARATORS : "");
    }
}

static const struct launcher *launcher_at(const struct strings *words, size_t i)
{
    const char *next = word_at(words, i + 1);

    for (const struct launcher *each = launchers; each < launchers + ELEMENTS(launchers); each++) {
        if (!is(word_at(words, i), each->name))
            continue;
        if (!each->subcommand || is(next, each->subcommand))
            return each;
    }
    return NULL;
}

static bool may_be_program(const struct strings *words, size_t i)
{
    bool follows_time = i >= 2 && is(words->items[i - 2], "time"); /* its -p takes no value */
    bool is_name = i >= 1 && is(words->items[i - 1], TAKES_NAME) && !follows_time;

    return words->items[i][0] != '-' && !is_name;
}

/* The index of the word that says what runs: a launcher, a script or a Python module. Later words
 * are its arguments, such as `--strategy deepspeed`. 0 if a wrapper runs none of these. */
static size_t find_program(const struct strings *words)
{
    bool is_wrapped = is(word_at(words, 0), WRAPPERS) || is(word_at(words, 0), SHELLS);

    for (size_t i = 0; i < words->count && (i == 0 || is_wrapped); i++) {
        if (!may_be_program(words, i))
            continue;
        if (launcher_at(words, i) || is(words->items[i], "*.@(py|sh)"))
            return i;
        if (!is(words->items[i], PYTHONS))
            continue;
        while (is(word_at(words, ++i), "-*"))
            ;
        return i;
    }
    return 0;
}

/* Whether `word` is the option, with or without `=VALUE`. */
static bool is_option(const char *word, const char *pattern)
{
    owned(free) char *name = text_copy_length(word, strcspn(word, "="));

    return is(name, pattern);
}

/* Whether an unknown command takes a launcher's option for the number of ranks. After a Python
 * script, --num_processes often counts data loaders instead. */
static bool counts_ranks(const struct strings *words)
{
    bool is_in_script = false;

    for (size_t i = 0; i < words->count; i++) {
        const char *word = words->items[i];
        if (is_option(word, "--nproc[-_]per[-_]node"))
            return true;
        if (is_option(word, "--num[-_]processes") && !is_in_script)
            return true;
        is_in_script |= is(word, "*.py") || (is(word, PYTHONS) && may_be_program(words, i));
    }
    return false;
}

/* Such a command is written for one process per rank. */
static bool mentions_rank(const struct strings *words)
{
    for (size_t i = 0; i < words->count; i++)
        if (fnmatch("*$?({)?(LOCAL_)RANK*", words->items[i], FNM_EXTMATCH) == 0)
            return true;
    return false;
}

static bool runs_shell(const struct strings *words)
{
    size_t count = is(word_at(words, 0), WRAPPERS) ? words->count : 1;

    for (size_t i = 0; i < count && !is(word_at(words, i), PYTHONS); i++)
        if (is(word_at(words, i), SHELLS) || is(word_at(words, i), "*.sh"))
            return true;
    return false;
}

void launcher_choose_mode(const struct command *command, Wafer__JobSpec *spec)
{
    Wafer__Program *program = spec->program;
    const Wafer__FallbackProgram *other = spec->fallback ? spec->fallback->program : NULL;
    owned(strings_done) struct strings words = { NULL, 0 };
    uint64_t ranks = (uint64_t)(spec->systems ? spec->systems->count : 1) *
                     (program->ranks_per_system ? program->ranks_per_system : 1);

    read_words(program, &words);
    if (!words.items || program->has_launch || mentions_rank(&words))
        return;
    size_t index = find_program(&words);
    const struct launcher *launcher = launcher_at(&words, index);
    bool falls_back_to_ranks = other && other->ranks_per_system > 1 && !other->n_command;
    bool has_ranks = ranks > 1 || falls_back_to_ranks;
    bool starts_once =
        launcher ? has_ranks || launcher->is_front_end : has_ranks && counts_ranks(&words);
    bool is_plain = launcher && launcher->has_no_ranks;

    if (starts_once)
        SET(program, launch,
            is_plain ? WAFER__PROGRAM__LAUNCH__plain : WAFER__PROGRAM__LAUNCH__per_host);
    if (!has_ranks || command_has(command, FLAG_QUIET))
        return;
    if (starts_once)
        message_note(command, "%s %s, so it runs once on each host",
                     launcher ? basename(words.items[index]) : "the command",
                     is_plain ? "drives all of its systems" : "starts its own ranks");
    else if (ranks > 1 && runs_shell(&words))
        message_note(command,
                     "the shell runs %" PRIu64 " times, once for each rank; if it starts the ranks "
                     "itself or should run only once, add --launch plain",
                     ranks);
}

/* Returns true if it has warned. */
static bool warn_of_gpu_option(const struct command *command, const struct strings *words)
{
    size_t index = find_program(words);
    const struct launcher *launcher = launcher_at(words, index);

    if (!launcher || !launcher->gpu_options)
        return false;
    for (size_t i = index + 1; i < words->count && !is(words->items[i], "*.py"); i++) {
        const char *option = words->items[i], *equals = strchr(option, '=');
        const char *value = equals ? equals + 1 : word_at(words, i + 1);
        if (!is_option(option, launcher->gpu_options) || is(value, "@(all|*_VISIBLE_DEVICES*)"))
            continue;
        message_note(command,
                     "warning: with %.*s, %s ignores which GPUs the job holds and may use those of "
                     "another job; remove the option",
                     (int)strcspn(option, "="), option, basename(words->items[index]));
        return true;
    }
    return false;
}

static bool warn_of_line(const struct command *command, const Wafer__JobSpec *spec,
                         const struct strings *words)
{
    bool shares_hosts = !program_whole_nodes(spec);

    return own_container_warn(command, spec, words) ||
           (shares_hosts && warn_of_gpu_option(command, words));
}

void launcher_warn(const struct command *command, const Wafer__JobSpec *spec)
{
    const Wafer__Program *program = spec->program;
    owned(strings_done) struct strings words = { NULL, 0 }, lines = { NULL, 0 };

    read_words(program, &words);
    if (warn_of_line(command, spec, &words) || !program->script)
        return;
    owned(free) char *script = text_copy(program->script);
    for (char *joint = script; (joint = strstr(joint, "\\\n"));)
        joint[1] = ' ';
    add_words(&lines, script, "\n");
    for (size_t i = 0; i < lines.count; i++) {
        owned(strings_done) struct strings line = { NULL, 0 };
        *strchrnul(lines.items[i], '#') = '\0';
        strings_add(&line, text_copy("sh")); /* the launcher may follow other words */
        add_words(&line, lines.items[i], SHELL_SEPARATORS);
        if (warn_of_line(command, spec, &line))
            return;
    }
}
