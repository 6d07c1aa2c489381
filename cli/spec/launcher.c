#include "cli/spec/launcher.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/strings.h"
#include "cli/options/message.h"
#include "model/message.h"

#define SHELLS    "@(sh|bash|dash|zsh|ksh)"
#define PYTHONS   "python*([0-9.])"
#define LAUNCHERS "@(torchrun|deepspeed|accelerate-launch|horovodrun|mpirun|mpiexec)"
#define MODULES                                                                                    \
    "@(torch.distributed.@(run|launch)|accelerate.commands.launch|deepspeed.launcher.runner)"
/* These run a command that follows their own arguments. */
#define WRAPPERS                                                                                   \
    "@(env|nice|nohup|time|timeout|stdbuf|numactl|taskset|uv|pixi|poetry|conda|mamba|micromamba|"  \
    "apptainer|singularity)"

static bool is(const char *word, const char *pattern)
{
    return word && fnmatch(pattern, basename(word), FNM_EXTMATCH) == 0;
}

static const char *word_at(const struct strings *words, size_t i)
{
    return i < words->count ? words->items[i] : NULL;
}

/* The words of the command. Those of a shell's command line count one by one. */
static void read_words(const Wafer__Program *program, struct strings *ret)
{
    for (size_t i = 0; i < program->n_command; i++) {
        owned(free) char *text = text_copy(program->command[i]);
        bool is_line = i >= 2 && is(program->command[i - 2], SHELLS) &&
                       fnmatch("-*c", program->command[i - 1], 0) == 0;
        for (char *rest = text, *word; (word = strsep(&rest, is_line ? " \t\n;&|()" : ""));)
            if (*word)
                strings_add(ret, text_copy(word));
    }
}

/* The search ends at the first program that is no wrapper, or at Python, whose script may take
 * `--strategy deepspeed`. */
static const char *find_launcher(const struct strings *words)
{
    size_t count =
        is(word_at(words, 0), WRAPPERS) || is(word_at(words, 0), SHELLS) ? words->count : 1;

    for (size_t i = 0; i < count; i++) {
        const char *word = word_at(words, i), *next = word_at(words, i + 1);
        if (is(word, LAUNCHERS) || (is(word, "accelerate") && is(next, "launch")))
            return basename(word);
        if (is(word, "*.@(py|sh)"))
            break;
        if (!is(word, PYTHONS))
            continue;
        while (is(word_at(words, ++i), "-!(m)"))
            ;
        next = word_at(words, i + 1);
        return is(word_at(words, i), "-m") && is(next, MODULES) ? next : NULL;
    }
    return NULL;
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
    if (program->has_launch || mentions_rank(&words) ||
        (ranks < 2 && !(other && other->ranks_per_system > 1 && !other->n_command)))
        return;
    const char *launcher = find_launcher(&words);
    bool is_quiet = command_has(command, FLAG_QUIET);
    if (launcher)
        SET(program, launch, WAFER__PROGRAM__LAUNCH__per_host);
    if (launcher && !is_quiet)
        message_note(command, "%s starts its own ranks, so it runs once on each host", launcher);
    else if (!is_quiet && ranks > 1 && runs_shell(&words))
        message_note(command,
                     "the shell runs %" PRIu64 " times, once for each rank; if it starts the ranks "
                     "itself or should run only once, add --launch plain",
                     ranks);
}
