#include "code/code_texts.h"

#include <assert.h>
#include <errno.h>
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
enum { FILES_MAX = 2000, ENTRIES_MAX = 10000 };

/* ---- the files ---- */

struct walk {
    const Wafer__Program *program;
    const char *home;
    int directory;
    size_t count;
    int64_t deadline_us;
    code_text_fn *each;
    void *userdata;
};

static char *read_text(const struct walk *walk, const char *path)
{
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;

    return files_read_path(walk->directory, path, WATCHED_FILE_BYTES, &bytes) < 0
               ? NULL
               : buffer_text(&bytes);
}

static int on_file(void *userdata, const char *path, char **ret_text)
{
    struct walk *walk = userdata;

    if (walk->count++ == FILES_MAX || boottime_us() > walk->deadline_us)
        return -E2BIG;
    *ret_text = read_text(walk, path);
    walk->each(walk->userdata, path, *ret_text);
    return 0;
}

static void on_absent(void *userdata, const char *path)
{
    const struct walk *walk = userdata;

    walk->each(walk->userdata, path, NULL);
}

static const char *variable(void *userdata, const char *name)
{
    const struct walk *walk = userdata;

    return program_variable(walk->program, name) ?: strcmp(name, "HOME") ? NULL : walk->home;
}

/* The code has the words `run` and `test`, but run.sh and test.py are programs of their own. */
static bool is_other_program(void *userdata, const char *path)
{
    owned(free) char *text = has_suffix(path, "py") ? read_text(userdata, path) : NULL;

    return !text || strstr(text, "__main__");
}

void code_each_text(const Wafer__JobSpec *spec, const char *directory, const char *home,
                    code_text_fn *each, void *userdata)
{
    static const struct code_search_ops ops = { .on_file = on_file,
                                                .variable = variable,
                                                .omits_guess = is_other_program,
                                                .on_absent = on_absent };
    owned(fd_close) int root = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    struct walk walk = { spec->program, home,
                         root,          .deadline_us = boottime_us() + SEARCH_US,
                         .each = each,  .userdata = userdata };

    if (root >= 0)
        code_search(&(struct code_query){ spec, root, .skips_comments = true,
                                          .finds_variable_files = true, .entries_max = ENTRIES_MAX,
                                          .ops = &ops, .userdata = &walk });
}

/* ---- a line ---- */

struct match {
    regex_t pattern;
    bool is_found;
};

static void match_lines(void *userdata, const char *, const char *text)
{
    struct match *match = userdata;
    owned(free) char *copy = match->is_found ? NULL : text_copy(text);

    for (char *rest = copy, *line; !match->is_found && (line = strsep(&rest, "\n"));)
        match->is_found =
            line[strspn(line, " \t")] != '#' && regexec(&match->pattern, line, 0, NULL, 0) == 0;
}

bool code_has_line(const Wafer__JobSpec *spec, const char *directory, const char *home,
                   const char *pattern)
{
    const Wafer__Program *program = spec->program;
    struct match match = {};
    int r = regcomp(&match.pattern, pattern, REG_EXTENDED | REG_NOSUB);

    assert(r == 0);
    match_lines(&match, NULL, program->script);
    for (size_t i = 0; i < program->n_command; i++)
        match_lines(&match, NULL, program->command[i]);
    for (size_t i = 0; i < program->n_args; i++)
        match_lines(&match, NULL, program->args[i]);
    if (!match.is_found)
        code_each_text(spec, directory, home, match_lines, &match);
    regfree(&match.pattern);
    return match.is_found;
}
