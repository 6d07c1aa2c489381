#include "cli/spec/code/approved_code.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/digest.h"
#include "base/hint.h"
#include "base/keyword.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "cli/options/command.h"
#include "cli/options/message.h"
#include "cli/spec/code/snapshot.h"
#include "cli/spec/code/source_search.h"
#include "io/code_file.h"
#include "io/files.h"
#include "model/limits.h"
#include "model/message.h"
#include "model/trainer/command_line.h"

#define SETTINGS_FILES "*.@(yaml|yml|toml|ini|cfg|conf|gin|json)"
#define INSTALLED      "*/@(site|dist)-packages/*"
#define SHELL_FILES    "@(*.sh|*.bash|*.mk|!(*.*))"
#define OUTPUT_WORDS                                                                               \
    "?(*[-_.])@(o|out|output|save|dump|result?(s)|metrics|report|tee)?(?([-_])@(file|path|json|"   \
    "to))"
#define SEPARATORS " \t\r\"'`=,;:()[]{}<>|&$\\"
enum { PLACES_MAX = 64 };
enum { TEXT_BYTES = 512 << 10 }; /* of all files; the rest are recorded by digest */
enum { JSON_BYTES = 64 << 10 };  /* a larger JSON file is data */

struct search {
    Wafer__CodeSpec *code;
    const char *workdir;
    int directory;
    struct map seen;  /* a set of inodes */
    struct map words; /* of the command and the recorded files, for source_search() */
    bool has_snapshot;
    struct map packed; /* a set: the inodes of the snapshot's files */
    bool is_shell;     /* the text that is being scanned is a command line or a shell script */
    size_t text_bytes;
    size_t list_bytes; /* of the paths and digests of the files that were found */
    /* Directories that a script enters or keeps in a variable. Each ends with a slash. */
    char *places[PLACES_MAX];
    size_t place_count;
    struct map next_place; /* by lookup_key(): the first of `places` that has not been tried */
};

static uint64_t inode_key(const struct stat *status)
{
    return (status->st_ino ^ (uint64_t)status->st_dev << 40) & INT64_MAX;
}

static bool is_new(struct search *search, const char *path, mode_t type)
{
    struct stat status;

    if (fstatat(search->directory, path, &status, 0) < 0 || (status.st_mode & S_IFMT) != type ||
        faccessat(search->directory, path, R_OK, 0) < 0)
        return false;
    uint64_t key = inode_key(&status);
    /* The job's copy of the directory would lack this file, and no attempt would start. */
    if (type == S_IFREG && search->has_snapshot && path[0] != '/' && !map_get(&search->packed, key))
        return false;
    if (map_get(&search->seen, key))
        return false;
    map_put(&search->seen, key, search);
    return true;
}

/* `base` is empty or ends with a slash. */
static void add(struct search *search, const char *base, const char *name, const char *suffix)
{
    owned(free) char *path = text_format("%s%s%s", base, name, suffix);

    if (!is_new(search, path, S_IFREG))
        return;
    Wafer__CodeFile *file = message_create(&wafer__code_file__descriptor);
    search->list_bytes += strlen(path) + DIGEST_HEX_SIZE;
    file->path = TAKE(path);
    MESSAGE_APPEND(search->code, files, file);
}

static void add_file(struct search *search, const char *base, const char *name)
{
    add(search, base, name, "");
}

static void add_found(void *search, const char *path)
{
    add(search, "", path, "");
}

/* Installed programs, which have absolute paths, are the site's responsibility. */
static void add_script(struct search *search, const char *base, const char *word)
{
    owned(free) char *path = text_format("%s%s", base, word);

    if (fnmatch(SOURCE_FILES, word, FNM_EXTMATCH) == 0 ||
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
                           status.st_size <= JSON_BYTES))
        add(search, "", path, "");
}

/* An output must not be recorded, because the next attempt would find it changed. */
static bool names_settings(const char *word, const char *previous)
{
    return fnmatch(SETTINGS_FILES, word, FNM_EXTMATCH) == 0 &&
           fnmatch(OUTPUT_WORDS, previous, FNM_EXTMATCH | FNM_CASEFOLD) != 0;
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

    adder(search, "", word);
    if (*base)
        adder(search, base, word);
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
    const char *value = getenv(word[0] == '~' ? "HOME" : has_variable ? name : previous);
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

/* Add the scripts and settings that `text` names, and the modules that it imports. `previous` is
 * the word before the text. */
static void scan(struct search *search, const char *base, const char *previous, const char *text)
{
    owned(free) char *copy = text_copy(text);
    const char *package = "";
    bool imports = false, continues = false;

    source_search_add_words(&search->words, text);
    for (char *lines = copy, *line; (line = strsep(&lines, "\n"));) {
        if (!imports || !continues) {
            imports = false;
            package = "";
        }
        continues = (strpbrk(line, "(\\") || imports) && !strchr(line, ')');
        bool names_places = is_assignment(line);
        for (const char *word; (word = strsep(&line, SEPARATORS));) {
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
            if (names_places)
                add_path(search, base, word, before, previous, add_place);
            if (strpbrk(word, "./~") || before == '$' || before == '{') /* may be a path */
                add_path(search, base, word, before, previous, add_script);
            if (names_settings(word, previous) && !is_written(text, (size_t)(word - copy)))
                add_path(search, base, word, before, previous, add_settings);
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

static void list_snapshot(struct search *search, const char *workdir)
{
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;
    struct stat status;

    search->has_snapshot = true;
    snapshot_list_files(workdir, &list); /* snapshot_pack() reports a failure */
    buffer_append(&list, "\0", 2);
    for (const char *name = (const char *)buffer_data(&list); *name; name += strlen(name) + 1)
        if (fstatat(search->directory, name, &status, 0) == 0)
            map_put(&search->packed, inode_key(&status), search);
}

/* Outside the working directory, such a file may hold credentials or belong to a dataset. Its text
 * must not enter the journal, which an erasure does not reach. */
static bool may_be_data(const char *workdir, const char *path)
{
    owned(free) char *joined = text_format("%s/%s", path[0] == '/' ? "" : workdir, path);
    owned(free) char *file = realpath(joined, NULL), *root = realpath(workdir, NULL);

    return fnmatch("*.@(json|ini|cfg|conf)", path, FNM_EXTMATCH) == 0 &&
           !(file && root && strncmp(file, root, strlen(root)) == 0 && file[strlen(root)] == '/');
}

static int record(const struct command *command, struct search *search, Wafer__CodeFile *file)
{
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    char digest[DIGEST_HEX_SIZE];
    int r = code_file_digest(search->directory, file->path, digest);

    if (r < 0)
        return message_fail(command, EXIT_NO_INPUT, "code.files: cannot read %s: %s", file->path,
                            strerror(-r));
    free(file->digest);
    free(TAKE(file->text));
    file->digest = text_copy(digest);
    if (may_be_data(search->workdir, file->path) ||
        files_read_path(search->directory, file->path, TEXT_BYTES, &bytes) < 0)
        return 0;
    size_t length = bytes.length;
    owned(free) char *text = buffer_text(&bytes);
    owned(free) char *base =
        text_copy_length(file->path, (size_t)(basename(file->path) - file->path));
    if (strlen(text) != length)
        return 0;
    search->is_shell = fnmatch(SHELL_FILES, basename(file->path), FNM_EXTMATCH) == 0;
    scan(search, base, "", text);
    if (utf8_valid_length(text, length) == length && search->text_bytes + length <= TEXT_BYTES) {
        search->text_bytes += length;
        file->text = TAKE(text);
    }
    return 0;
}

/* Each file leads to others, so a search from a directory such as / would read most of the host's
 * sources. It ends once the controller would reject the request for its size. */
static int check_size(const struct command *command, const struct search *search)
{
    if (search->list_bytes + search->text_bytes <= LIMIT_REQUEST_BYTES)
        return 0;
    return message_fail(command, EXIT_DATA,
                        "code.files: the job's code leads to at least %zu files, which is more "
                        "than a job can record" HINT
                        "run it in a directory that holds only its project, instead of %s",
                        search->code->n_files, search->workdir);
}

int approved_code_record(const struct command *command, Wafer__JobSpec *spec)
{
    const Wafer__Program *program = spec->program;
    const char *workdir = program->workdir ? program->workdir : ".";
    owned(fd_close) int directory = open(workdir, O_PATH | O_CLOEXEC);
    struct search search = { .code = spec->code, .workdir = workdir, .directory = directory };
    int exit = 0;

    for (size_t i = 0; i < spec->code->n_files; i++)
        is_new(&search, spec->code->files[i]->path, S_IFREG);
    is_new(&search, ".", S_IFDIR);
    if (program->snapshot)
        list_snapshot(&search, workdir);
    owned(free) char *submit_directory = getcwd(NULL, 0);
    if (program->batch && !program->snapshot && submit_directory)
        add_place(&search, "", submit_directory);
    if (program->n_command && strchr(program->command[0], '/') &&
        fnmatch("/@(usr|bin)/*", program->command[0], FNM_EXTMATCH) != 0)
        add(&search, "", program->command[0], "");
    add_interpreted(&search, program);
    scan_job(&search, spec);
    /* The list grows. Files that are named exactly come first, because the text is limited. */
    for (size_t i = 0; !exit; i++) {
        if (i == spec->code->n_files)
            source_search(directory, &search.words, add_found, &search);
        if (i == spec->code->n_files)
            break;
        exit = check_size(command, &search);
        if (!exit)
            exit = record(command, &search, spec->code->files[i]);
    }
    while (search.place_count > 0)
        free(search.places[--search.place_count]);
    map_done(&search.seen);
    map_done(&search.words);
    map_done(&search.packed);
    map_done(&search.next_place);
    return exit;
}
