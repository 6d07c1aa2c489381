#include "step/entrypoint.h"

#include <assert.h>
#include <err.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/buffer.h"
#include "base/memory.h"
#include "io/system.h"
#include "spool/gate.h"
#include "step/commands.h"
#include "step/enter.h"
#include "step/variables.h"

#define IMAGE_WORKDIR "WAFER_IMAGE_WORKDIR"

static bool matches(const char *pattern, const char *text)
{
    return fnmatch(pattern, text, FNM_EXTMATCH) == 0;
}

/* The job does not run in the WORKDIR, so a script that the image names there needs its path. */
static void add_image_words(struct strings *command, const char *workdir, char **words,
                            size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char *path = text_format("%s/%s", workdir, words[i]);
        bool is_script = matches("@(./*|[!/]*.@(py|sh))", words[i]) && access(path, F_OK) == 0;
        strings_add(command, is_script ? path : words[i]);
    }
}

/* A file that exists but cannot be executed is an error of its own. */
static bool is_in_image(const char *name)
{
    return strchr(name, '/') ? access(name, F_OK) == 0
                             : executable_find(variable_text("PATH"), name) != NULL;
}

/* Whether this is `sh -c TEXT WORD...`, and TEXT reads none of the words. Docker writes the shell
 * form of ENTRYPOINT and CMD like that. */
static bool drops_arguments(const struct strings *command)
{
    size_t at = 1;

    while (at < command->count && !matches("-*([a-z])c", command->items[at]))
        at++;
    return matches("?(*/)?(ba|da|a|z)sh", command->items[0]) && at + 2 < command->count &&
           !matches("*$?({)[@*0-9]*", command->items[at + 1]);
}

static void warn_of_entrypoint(const Wafer__Container *container, const char *first)
{
    struct buffer text = BUFFER_EMPTY;

    buffer_format(&text,
                  "the image has no command '%.60s', so the job's words are the arguments of its "
                  "ENTRYPOINT:",
                  first);
    for (size_t i = 0; i < container->n_entrypoint; i++)
        buffer_format(&text, " %s", container->entrypoint[i]);
    CONTAINER_CALL(NULL, .warning = buffer_text(&text));
}

/* The WORKDIR itself must not be in PYTHONPATH, where its sources would hide an installed package.
 * This module puts it last in Python's path, and runs the sitecustomize that it hides. */
static const char site_customization[] =
    "import os, sys\n"
    "sys.path[:] = [each for each in sys.path if each != os.path.dirname(__file__)]\n"
    "others = [os.path.join(each, 'sitecustomize.py') for each in sys.path]\n"
    "sys.path.extend(filter(None, [os.environ.get('" IMAGE_WORKDIR "')]))\n"
    "for path in list(filter(os.path.exists, others))[:1]:\n"
    "    exec(open(path, 'rb').read(), {'__file__': path, '__name__': __name__})\n";

/* Under Docker, `python -m` finds its module in the WORKDIR. */
static void add_workdir_for_module(const struct strings *command, const char *workdir)
{
    const char *path = variable_text("PYTHONPATH");
    struct buffer line = BUFFER_EMPTY;

    for (size_t i = 0; i < command->count; i++)
        buffer_format(&line, " %s", command->items[i]);
    if (!matches("*[ /]python*([0-9.])*( -+([a-zA-Z])) -*([a-zA-Z])m *", buffer_text(&line)))
        return;
    const Wafer__ImageHost *host = CONTAINER_CALL(NULL, .find = NULL)->host;
    if (!host)
        errx(EXIT_FAILURE, "cannot reach the job's supervisor");
    char *directory = text_format("%s/python-workdir", host->attempt_dir);
    char *file = text_format("%s/sitecustomize.py", directory);
    enter_write_module(file, site_customization);
    setenv(IMAGE_WORKDIR, *workdir ? workdir : "/", true);
    variables_set("PYTHONPATH", "%s%s%s", path, *path ? ":" : "", directory);
}

[[noreturn]] static void reject_image(const char *reason)
{
    gate_leave();
    errx(CANNOT_EXECUTE, "%s; give the job a command", reason);
}

struct strings entrypoint_command(const Wafer__Container *container, char **words, bool uses_cmd)
{
    struct strings given = { NULL, 0 }, command = { NULL, 0 };

    while (words[given.count])
        strings_add(&given, words[given.count]);
    assert(uses_cmd || words[0]);
    if (!uses_cmd && (!container->n_entrypoint || is_in_image(words[0])))
        return given;
    add_image_words(&command, container->workdir, container->entrypoint, container->n_entrypoint);
    add_image_words(&command, container->workdir, container->cmd, uses_cmd ? container->n_cmd : 0);
    if (!command.count)
        reject_image("the image has no ENTRYPOINT or CMD");
    size_t own_count = command.count;
    for (size_t i = 0; i < given.count; i++)
        strings_add(&command, words[i]);
    bool drops_words = given.count && drops_arguments(&command);
    if (uses_cmd && drops_words)
        reject_image("the image's shell command would ignore program.resume_args");
    if (!uses_cmd && !drops_words)
        warn_of_entrypoint(container, words[0]);
    if (!drops_words)
        add_workdir_for_module(&(struct strings){ command.items, own_count }, container->workdir);
    return drops_words ? given : command;
}
