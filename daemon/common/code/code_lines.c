#include "code/code_lines.h"

#include <assert.h>
#include <fcntl.h>
#include <regex.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "code/code_search.h"
#include "code/code_watch.h"
#include "code/source_search.h"
#include "io/clock.h"
#include "io/files.h"
#include "model/program_resources.h"

#define SEARCH_US (5 * SECOND_US)
enum { ENTRIES_MAX = 2000 };
enum { FOUND = 1, GIVEN_UP };

struct search {
    const Wafer__Program *program;
    const char *home;
    int directory;
    regex_t pattern;
    int64_t deadline_us;
};

static bool has_line(const struct search *search, const char *text)
{
    owned(free) char *copy = text_copy(text);

    for (char *rest = copy, *line; (line = strsep(&rest, "\n"));)
        if (line[strspn(line, " \t")] != '#' && regexec(&search->pattern, line, 0, NULL, 0) == 0)
            return true;
    return false;
}

static char *read_text(const struct search *search, const char *path)
{
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;

    return files_read_path(search->directory, path, WATCHED_FILE_BYTES, &bytes) < 0
               ? NULL
               : buffer_text(&bytes);
}

static int on_file(void *userdata, const char *path, char **ret_text)
{
    const struct search *search = userdata;

    if (boottime_us() > search->deadline_us)
        return GIVEN_UP;
    *ret_text = read_text(search, path);
    return has_line(search, *ret_text) ? FOUND : 0;
}

static const char *variable(void *userdata, const char *name)
{
    const struct search *search = userdata;

    return program_variable(search->program, name) ?: strcmp(name, "HOME") ? NULL : search->home;
}

/* The code has the words `run` and `test`, but run.sh and test.py are programs of their own. */
static bool is_other_program(void *userdata, const char *path)
{
    owned(free) char *text = has_suffix(path, "py") ? read_text(userdata, path) : NULL;

    return !text || strstr(text, "__main__");
}

bool code_has_line(const Wafer__JobSpec *spec, const char *workdir, const char *home,
                   const char *pattern)
{
    static const struct code_search_ops ops = { .on_file = on_file,
                                                .variable = variable,
                                                .omits_guess = is_other_program };
    const Wafer__Program *program = spec->program;
    owned(fd_close) int directory = open(workdir, O_PATH | O_CLOEXEC);
    struct search search = { program, home, directory, .deadline_us = boottime_us() + SEARCH_US };
    int r = regcomp(&search.pattern, pattern, REG_EXTENDED | REG_NOSUB);

    assert(r == 0);
    bool found = has_line(&search, program->script);
    for (size_t i = 0; i < program->n_command; i++)
        found |= has_line(&search, program->command[i]);
    for (size_t i = 0; i < program->n_args; i++)
        found |= has_line(&search, program->args[i]);
    found = found || code_search(&(struct code_query){ .spec = spec,
                                                       .directory = directory,
                                                       .skips_comments = true,
                                                       .entries_max = ENTRIES_MAX,
                                                       .ops = &ops,
                                                       .userdata = &search }) == FOUND;
    regfree(&search.pattern);
    return found;
}
