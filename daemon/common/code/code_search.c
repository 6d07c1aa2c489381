#include "code/code_search.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/keyword.h"
#include "base/map.h"
#include "base/memory.h"
#include "code/source_search.h"
#include "model/trainer/command_line.h"

#define SETTINGS_SUFFIXES "yaml yml toml ini cfg conf gin json"
#define INSTALLED         "*/@(site|dist)-packages/*"
#define OUTPUT_WORDS                                                                               \
    "?(*[-_.])@(o|out|output|save|dump|result?(s)|metrics|report|tee)?(?([-_])@(file|path|json|"   \
    "to))"
#define SEPARATORS " \t\r\"'`=,;:()[]{}<>|&$\\"
enum { PLACES_MAX = 64 };

struct search {
    const struct code_query *query;
    int directory;
    struct strings files; /* in the order in which they were found */
    struct map seen;      /* a set of inodes */
    struct map words;     /* of the command and the files, for source_search() */
    bool is_shell;        /* the text that is being scanned is a command line or a shell script */
    bool is_python;
    /* Directories that a script enters or keeps in a variable. Each ends with a slash. */
    char *places[PLACES_MAX];
    size_t place_count;
    struct map next_place; /* by lookup_key(): the first of `places` that has not been tried */
};

uint64_t code_inode_key(const struct stat *status)
{
    return (status->st_ino ^ (uint64_t)status->st_dev << 40) & INT64_MAX;
}

static bool is_new(struct search *search, const char *path, mode_t type)
{
    const struct code_query *query = search->query;
    struct stat status;

    if (fstatat(search->directory, path, &status, 0) < 0) {
        if (errno == ENOENT && type == S_IFREG && query->ops->on_absent)
            query->ops->on_absent(query->userdata, path);
        return false;
    }
    if ((status.st_mode & S_IFMT) != type || faccessat(search->directory, path, R_OK, 0) < 0 ||
        (type == S_IFREG && query->ops->omits && query->ops->omits(query->userdata, path, &status)))
        return false;
    uint64_t key = code_inode_key(&status);
    if (map_get(&search->seen, key))
        return false;
    map_put(&search->seen, key, search);
    return true;
}

/* `base` is empty or ends with a slash. */
static void add(struct search *search, const char *base, const char *name, const char *suffix)
{
    owned(free) char *path = text_format("%s%s%s", base, name, suffix);

    if (is_new(search, path, S_IFREG))
        strings_add(&search->files, TAKE(path));
}

static void add_file(struct search *search, const char *base, const char *name)
{
    add(search, base, name, "");
}

static void add_found(void *userdata, const char *path)
{
    struct search *search = userdata;
    const struct code_query *query = search->query;

    if (!query->ops->omits_guess || !query->ops->omits_guess(query->userdata, path))
        add(search, "", path, "");
}

/* Installed programs, which have absolute paths, are the site's responsibility. */
static void add_script(struct search *search, const char *base, const char *word)
{
    owned(free) char *path = text_format("%s%s", base, word);

    if (has_suffix(word, SOURCE_SUFFIXES) ||
        (word[0] != '/' && strchr(word, '/') && !strchr(basename(word), '.') &&
         faccessat(search->directory, path, X_OK, 0) == 0))
        add(search, "", path, "");
}

static bool is_json(const char *path)
{
    return fnmatch("*.json", path, 0) == 0;
}

/* Programs also write JSON, and it is hard to tell from their code which files those are. */
static void add_settings(struct search *search, const char *base, const char *word)
{
    owned(free) char *path = text_format("%s%s", base, word);
    struct stat status;

    if (!search->is_shell && fnmatch("/@(etc|usr)/*", path, FNM_EXTMATCH) == 0)
        return; /* the site's file, which may differ between hosts */
    if (!is_json(word) || (search->is_shell && fstatat(search->directory, path, &status, 0) == 0 &&
                           status.st_size <= SETTINGS_JSON_BYTES))
        add(search, "", path, "");
}

/* An output must not be recorded, because the next attempt would find it changed. */
static bool names_settings(const char *word, const char *previous)
{
    return has_suffix(word, SETTINGS_SUFFIXES) &&
           fnmatch(OUTPUT_WORDS, previous, FNM_EXTMATCH | FNM_CASEFOLD) != 0;
}

/* As in `set -a; source params.env`. */
static bool reads_variables(const struct search *search, const char *word, const char *previous)
{
    return search->query->finds_variable_files && search->is_shell &&
           keyword_in(previous, "source .") && fnmatch("?*.env", basename(word), 0) == 0;
}

/* Whether the word at `offset` follows the shell's > or precedes the mode "w" of open(). */
static bool is_written(const char *text, size_t offset)
{
    const char *after = text + offset + strcspn(text + offset, SEPARATORS);

    while (offset > 0 && strchr(" \t\"'${", text[offset - 1]))
        offset--;
    after += strspn(after, " \"',");
    return (offset > 0 && text[offset - 1] == '>') ||
           (after[0] == 'w' && after[1] && strchr("\"'b", after[1]));
}

/* In Python, only open() has the whole path. Before another word, a directory may be joined to it.
 */
static void note_output(const struct search *search, const char *text, size_t offset,
                        const char *word, const char *previous)
{
    const struct code_query *query = search->query;
    bool is_target = search->is_shell ? is_written(text, offset) ||
                                            (*previous == '-' && !names_settings(word, previous) &&
                                             names_settings(word, ""))
                                      : strcmp(previous, "open") == 0 && is_written(text, offset);

    if (is_target && query->ops->on_output)
        query->ops->on_output(query->userdata, word);
}

/* As in `OmegaConf.save(cfg, "used.yaml")`. An approval rather covers one file too many. */
static bool may_save(const struct search *search, const char *line)
{
    return !search->is_shell && search->query->ops->on_output &&
           (strstr(line, "save") || strstr(line, "dump") || strstr(line, "write"));
}

/* A script may read os.path.join(args.model_dir, "params.json"). */
static void note_parts(const struct search *search, const char *text, size_t offset,
                       const char *word, const char *previous, enum settings_use use)
{
    const struct code_search_ops *ops = search->query->ops;

    if (use == SETTINGS_NAMED && strcmp(previous, "open") == 0)
        use = SETTINGS_READ;
    if (ops->on_settings_name && search->is_python && has_suffix(word, SETTINGS_SUFFIXES))
        ops->on_settings_name(search->query->userdata, word,
                              is_written(text, offset) ? SETTINGS_WRITTEN : use);
    else if (ops->on_directory &&
             (search->is_shell ? *previous == '-' : strcmp(previous, "default") == 0))
        ops->on_directory(search->query->userdata, word);
}

static void add_place(struct search *search, const char *base, const char *word)
{
    owned(free) char *path = text_format("%s%s/", base, word);

    if (search->place_count < PLACES_MAX && fnmatch(INSTALLED, path, FNM_EXTMATCH) != 0 &&
        is_new(search, path, S_IFDIR))
        search->places[search->place_count++] = TAKE(path);
}

typedef void add_fn(struct search *search, const char *base, const char *word);

static uint64_t lookup_key(const struct search *search, const char *word, add_fn *adder)
{
    return (hash64(word, strlen(word)) + 2 * (uintptr_t)adder + search->is_shell) & INT64_MAX;
}

/* Scripts are not executed, so `word` may be relative to any directory that is known so far. */
static void add_everywhere(struct search *search, const char *base, const char *word, add_fn *adder)
{
    uint64_t key = lookup_key(search, word, adder);
    char **end = search->places + search->place_count;
    char **next = map_get(&search->next_place, key);
    uint64_t key_in_base = (key + hash64(base, strlen(base))) & INT64_MAX;

    if (!next)
        adder(search, "", word);
    if (*base && !map_get(&search->next_place, key_in_base)) {
        map_put(&search->next_place, key_in_base, end);
        adder(search, base, word);
    }
    for (char **place = next ? next : search->places; place < end; place++)
        adder(search, *place, word);
    map_put(&search->next_place, key, end);
}

/* `word` is a path, or the end of one. `before` is the character in front of it. */
static void add_path(struct search *search, const char *base, const char *word, char before,
                     const char *previous, add_fn *adder)
{
    const char *rest = strchrnul(word, '/');
    bool has_variable = before == '$' || before == '{' || word[0] == '~';

    if (!has_variable && rest != word) {
        add_everywhere(search, base, word, adder);
        return;
    }
    owned(free) char *relative = text_format(".%s", rest); /* as in $DIR/train.py */
    owned(free) char *name = text_copy_length(word, (size_t)(rest - word));
    const char *value =
        search->query->ops->variable(search->query->userdata, word[0] == '~' ? "HOME"
                                                              : has_variable ? name
                                                                             : previous);
    add_everywhere(search, base, relative, adder);
    if (!has_variable)
        adder(search, "", word);
    if (value && value[0] == '/') {
        owned(free) char *absolute = text_format("%s%s", value, rest);
        adder(search, "", absolute);
    }
}

/* The Python module a.b.c, and the packages above it. */
static void add_module(struct search *search, const char *base, const char *module)
{
    owned(free) char *copy = text_copy(module);
    owned(free) char *path = text_copy(base);

    for (char *rest = copy + (*copy == '.'), *part; (part = strsep(&rest, "."));) {
        owned(free) char *parent = TAKE(path);
        path = text_format("%s%s/", parent, *part ? part : "..");
        if (!*part)
            continue;
        add(search, parent, part, ".py");
        add(search, path, "__init__", ".py");
        add(search, path, "__main__", ".py");
    }
}

static bool is_assignment(const char *line)
{
    line += strspn(line, " \t");
    return line[strcspn(line, SEPARATORS)] == '=';
}

/* Some files are loaded although nothing names them. */
static void add_implied(struct search *search, const char *base, const char *word)
{
    if (keyword_in(word, "import -m")) /* an editable install usually points to src */
        source_search_add_words(&search->words, "__init__ __main__ src");
    if (search->is_shell && strcmp(word, "make") == 0)
        add_everywhere(search, base, "Makefile", add_file);
}

/* Most lines of Python have no string and no import. One within a long string may name a script. */
static bool may_name_file(const char *line)
{
    return strpbrk(line, "\"'/$") || strstr(line, "import") || strstr(line, ".py") ||
           strstr(line, ".sh") || strstr(line, "path");
}

/* As strsep() with SEPARATORS, which would build this table at each call. */
static char *next_word(char **rest)
{
    static bool ends_word[UCHAR_MAX + 1];
    char *word = *rest, *end = word;

    for (const char *each = SEPARATORS; !ends_word[0]; each++)
        ends_word[(unsigned char)*each] = true;
    if (!word)
        return NULL;
    while (!ends_word[(unsigned char)*end])
        end++;
    *rest = *end ? end + 1 : NULL;
    *end = '\0';
    return word;
}

#define QUOTES "\"\"\""

struct docstring {
    bool is_open;
    bool is_too_late; /* it may only begin a module, or follow a line such as "def main():" */
};

/* Call this for each line of Python that is no comment. */
static bool is_in_docstring(struct docstring *docstring, const char *line)
{
    const char *start = line + strspn(line, " \t\r"), *end = start + strlen(start);
    bool opens = !docstring->is_open && !docstring->is_too_late && strncmp(start, QUOTES, 3) == 0;

    if (opens || docstring->is_open) {
        docstring->is_open = !strstr(start + (opens ? 3 : 0), QUOTES);
        docstring->is_too_late = true;
        return true;
    }
    while (end > start && strchr(" \t\r", end[-1]))
        end--;
    if (end > start)
        docstring->is_too_late = end[-1] != ':';
    return false;
}

/* Add the scripts and settings that `text` names, and the modules that it imports. `previous` is
 * the word before the text. */
static void scan(struct search *search, const char *base, const char *previous, const char *text)
{
    owned(free) char *copy = text_copy(text);
    const char *package = "";
    bool imports = false, continues = false;
    struct docstring docstring = {};

    for (char *lines = copy, *line; (line = strsep(&lines, "\n"));) {
        if (!imports || !continues) {
            imports = false;
            package = "";
        }
        if (search->query->skips_comments &&
            (line[strspn(line, " \t")] == '#' ||
             (search->is_python && is_in_docstring(&docstring, line))))
            continue;
        source_search_add_words(&search->words, line);
        continues = (strpbrk(line, "(\\") || imports) && !strchr(line, ')');
        if (search->is_python && !imports && !may_name_file(line))
            continue;
        bool names_places = is_assignment(line), saves = may_save(search, line);
        enum settings_use use = saves                    ? SETTINGS_WRITTEN
                                : strstr(line, "--conf") ? SETTINGS_READ
                                                         : SETTINGS_NAMED;
        for (const char *word; (word = next_word(&line));) {
            if (!*word)
                continue;
            if (strcmp(previous, "from") == 0)
                package = word;
            if (imports || strcmp(previous, "-m") == 0) {
                owned(free) char *module =
                    text_format("%s%s%s", package, package[strspn(package, ".")] ? "." : "", word);
                add_everywhere(search, base, module, add_module);
            }
            char before = *(word > copy ? text + (word - copy) - 1 : " ");
            bool is_variable = before == '$' || before == '{';
            if (names_places &&
                (search->is_shell || is_variable || strchr("\"'}", before) || strchr(word, '/')))
                add_path(search, base, word, before, previous, add_place);
            if (is_variable || strpbrk(word, "/~") || has_suffix(word, SOURCE_SUFFIXES))
                add_path(search, base, word, before, previous, add_script);
            if (names_settings(word, previous) && !saves &&
                !is_written(text, (size_t)(word - copy)))
                add_path(search, base, word, before, previous, add_settings);
            if (reads_variables(search, word, previous))
                add_path(search, base, word, before, previous, add_file);
            if (has_suffix(word, SETTINGS_SUFFIXES " env " SOURCE_SUFFIXES))
                note_output(search, text, (size_t)(word - copy), word, previous);
            note_parts(search, text, (size_t)(word - copy), word, previous, use);
            add_implied(search, base, word);
            names_places |=
                keyword_in(word, "cd pushd export --chdir -D sys.path.insert sys.path.append");
            imports |= strcmp(word, "import") == 0;
            previous = word;
        }
    }
}

static void scan_command(struct search *search, char *const *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const char *previous = i > 0 ? words[i - 1] : "";
        /* An argument is also tried whole, because a file name may contain separators. */
        if (names_settings(words[i], previous))
            add_settings(search, "", words[i]);
        add_script(search, "", words[i]);
        scan(search, "", previous, words[i]);
    }
}

static void scan_environment(struct search *search, Wafer__KeyValue *const *variables, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        owned(free) char *line = text_format("%s=%s", variables[i]->key, variables[i]->value);
        /* PATH and its like are long lists of the site's directories. */
        if (keyword_in(variables[i]->key, "PATH LD_LIBRARY_PATH LIBRARY_PATH CPATH"))
            source_search_add_words(&search->words, line);
        else
            scan(search, "", "", line);
    }
}

static void scan_job(struct search *search, const Wafer__JobSpec *spec)
{
    const Wafer__Program *program = spec->program;
    const Wafer__FallbackSpec *fallback = spec->fallback;

    search->is_shell = true;
    scan_environment(search, program->env, program->n_env);
    scan_command(search, program->command, program->n_command);
    scan_command(search, program->args, program->n_args);
    scan_command(search, program->resume_args, program->n_resume_args);
    scan(search, "", "", program->script ? program->script : "");
    if (fallback)
        scan_command(search, fallback->convert, fallback->n_convert);
    if (fallback && fallback->program) {
        scan_environment(search, fallback->program->env, fallback->program->n_env);
        scan_command(search, fallback->program->command, fallback->program->n_command);
    }
}

/* The file that a shell or Python runs is code, whatever its name. */
static void add_interpreted(struct search *search, const Wafer__Program *program)
{
    owned(command_line_done) struct command_line line;

    command_line_parse(program, &line);
    if (program->n_command && line.statements[0].script)
        add(search, "", program->command[line.statements[0].script], "");
}

static int read_file(struct search *search, const char *path)
{
    owned(free) char *text = NULL;
    int r = search->query->ops->on_file(search->query->userdata, path, &text);

    if (r || !text)
        return r;
    owned(free) char *base = text_copy_length(path, (size_t)(basename(path) - path));
    search->is_shell = fnmatch(SHELL_FILES, basename(path), FNM_EXTMATCH) == 0;
    search->is_python = has_suffix(path, "py");
    scan(search, base, "", text);
    return 0;
}

int code_search(const struct code_query *query)
{
    const Wafer__Program *program = query->spec->program;
    struct search search = { .query = query, .directory = query->directory };
    int r = 0;

    for (size_t i = 0; i < query->known.count; i++) {
        is_new(&search, query->known.items[i], S_IFREG);
        strings_add(&search.files, text_copy(query->known.items[i]));
    }
    is_new(&search, ".", S_IFDIR);
    if (query->place)
        add_place(&search, "", query->place);
    if (program->n_command && strchr(program->command[0], '/') &&
        fnmatch("/@(usr|bin)/*", program->command[0], FNM_EXTMATCH) != 0)
        add(&search, "", program->command[0], "");
    add_interpreted(&search, program);
    scan_job(&search, query->spec);
    /* The list grows. Files that are named exactly come first, because callers have limits. */
    for (size_t i = 0; !r; i++) {
        if (i == search.files.count)
            source_search(query->directory, &search.words, query->entries_max, add_found, &search);
        if (i == search.files.count)
            break;
        r = read_file(&search, search.files.items[i]);
    }
    while (search.place_count > 0)
        free(search.places[--search.place_count]);
    strings_done(&search.files);
    map_done(&search.seen);
    map_done(&search.words);
    map_done(&search.next_place);
    return r;
}
