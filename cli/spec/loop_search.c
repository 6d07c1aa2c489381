#include "cli/spec/loop_search.h"

#include <assert.h>
#include <fcntl.h>
#include <regex.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/strings.h"
#include "io/files.h"

#define SEPARATORS " \t\r\n\"';&|()\\"
/* `waferd.resumable(`, `from waferd import resumable`, or `import waferd as NAME` with a call. */
#define LOOP_PATTERN                                                                               \
    "waferd\\.resumable *\\(|from +waferd +import +(\\([^)]*|[^\n#]*)resumable|"                   \
    "import +waferd +as .*\\.resumable *\\("
enum { SCRIPT_BYTES_MAX = 1 << 20, SCRIPTS_MAX = 64 };

struct search {
    const char *directory;
    bool has_files;
    regex_t pattern;
    struct strings paths; /* of the scripts that were named so far */
};

static bool ends_with(const char *word, const char *end)
{
    return strlen(word) > strlen(end) && strcmp(word + strlen(word) - strlen(end), end) == 0;
}

/* Takes `name`. */
static void add_script(struct search *search, char *name)
{
    owned(free) char *own = name;
    owned(free) char *path =
        *own == '/' ? text_copy(own) : text_format("%s/%s", search->directory, own);
    struct stat status;

    if (search->has_files && search->paths.count < SCRIPTS_MAX && stat(path, &status) == 0 &&
        S_ISREG(status.st_mode) && status.st_size < SCRIPT_BYTES_MAX)
        strings_add(&search->paths, TAKE(path));
}

static void add_module(struct search *search, const char *module)
{
    owned(free) char *path = text_copy(module);

    for (char *dot = path; (dot = strchr(dot, '.'));)
        *dot = '/';
    add_script(search, text_format("%s.py", path));
    add_script(search, text_format("%s/__main__.py", path));
}

static void add_named_scripts(struct search *search, const char *shell_text)
{
    owned(free) char *words = text_copy(shell_text);
    const char *previous = "";

    for (char *rest = words, *word; (word = strsep(&rest, SEPARATORS));) {
        if (!*word)
            continue;
        if (strcmp(previous, "-m") == 0)
            add_module(search, word);
        else if (ends_with(word, ".py") || ends_with(word, ".sh"))
            add_script(search, text_copy(word));
        previous = word;
    }
}

static bool has_loop(struct search *search, const char *text, bool is_shell_text)
{
    if (is_shell_text)
        add_named_scripts(search, text);
    return strstr(text, "resumable") && regexec(&search->pattern, text, 0, NULL, 0) == 0;
}

bool loop_search(const Wafer__Program *program, bool has_files)
{
    struct search search = { .directory = program->workdir ?: ".", .has_files = has_files };
    owned(buffer_done) struct buffer command = BUFFER_EMPTY;
    int r = regcomp(&search.pattern, LOOP_PATTERN, REG_EXTENDED | REG_NOSUB);

    assert(r == 0);
    buffer_append_text(&command, program->script ?: "");
    for (size_t i = 0; i < program->n_command; i++)
        buffer_format(&command, " %s", program->command[i]);
    for (size_t i = 0; i < program->n_args; i++)
        buffer_format(&command, " %s", program->args[i]);
    owned(free) char *line = buffer_text(&command);
    bool is_found = has_loop(&search, line, true);
    for (size_t i = 0; !is_found && i < search.paths.count; i++) {
        owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
        files_read_path(AT_FDCWD, search.paths.items[i], SCRIPT_BYTES_MAX, &bytes);
        owned(free) char *text = buffer_text(&bytes);
        is_found = has_loop(&search, text, ends_with(search.paths.items[i], ".sh"));
    }
    regfree(&search.pattern);
    strings_done(&search.paths);
    return is_found;
}
