#include "code/code_watch.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/duration.h"
#include "base/keyword.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "code/code_search.h"
#include "code/source_search.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/python.h"
#include "model/file_index.h"
#include "model/program_resources.h"
#include "model/trainer/command_line.h"

#define SEARCH_US (5 * SECOND_US)
#define INSTALLED "*/@(site-packages|dist-packages|.waferd)/*"
#define OUTPUT_NAMES                                                                               \
    "*@(result|metric|log|state|stats|status|history|cache|progress|score|summary|pred)*.json"
#define SETTINGS_NAMES "*@(param|conf|cfg|setting|option)*"
/* Transformers and Lightning write these beside a model. */
#define SAVED_BY_LIBRARIES "@(config.json|*_config.json|hparams.yaml)"
enum { STAMP_DIGITS = 16, NAMES_SHOWN = 4, ENTRIES_MAX = 2000, PARTS_MAX = 16 };

static const char *without_dots(const char *path)
{
    while (strncmp(path, "./", 2) == 0)
        path += 1 + strspn(path + 1, "/");
    return path;
}

/* Never 0. */
static uint64_t path_key(const char *path)
{
    return (hash64(path, strlen(path)) & INT64_MAX & ~STAMP_CONTENTS) | UINT64_C(1) << 62;
}

uint64_t code_contents_hash(const void *bytes, size_t length)
{
    return length ? hash64(bytes, length) : 0;
}

static uint64_t contents_hash(const struct buffer *contents)
{
    return code_contents_hash(buffer_data(contents), contents->length) & STAMP_CONTENTS;
}

static char *absolute(const struct code_watch *watch, const char *path)
{
    return *path == '/' ? text_copy(path) : text_format("%s/%s", watch->workdir, path);
}

static uint64_t version_of(const char *path)
{
    struct stat status;

    if (stat(path, &status) < 0 || !S_ISREG(status.st_mode))
        return 0;
    const int64_t facts[] = { (int64_t)status.st_ino, status.st_size, status.st_ctim.tv_sec,
                              status.st_ctim.tv_nsec };
    return hash64(facts, sizeof(facts)) | 1;
}

bool code_stamp_matches(uint64_t stamp, const char *path)
{
    owned(buffer_done) struct buffer contents = BUFFER_EMPTY;

    return version_of(path) &&
           files_read_path(AT_FDCWD, path, WATCHED_FILE_BYTES, &contents) == 0 &&
           contents_hash(&contents) == (stamp & STAMP_CONTENTS);
}

static struct watched_file *find(const struct code_watch *watch, uint64_t key)
{
    for (size_t i = 0; i < watch->count; i++)
        if ((watch->files[i].expected & ~STAMP_CONTENTS) == key)
            return &watch->files[i];
    return NULL;
}

static struct watched_file *append(struct code_watch *watch, struct watched_file file)
{
    ARRAY_RESERVE(watch->files, watch->count, watch->capacity);
    watch->bytes += file.contents.length;
    watch->files[watch->count] = file;
    return &watch->files[watch->count++];
}

/* NULL if the file is unreadable, too large, or no text. */
static struct watched_file *add_file(struct code_watch *watch, const char *path)
{
    owned(free) char *whole = absolute(watch, path);
    struct watched_file file = { .version = version_of(whole), .is_new = true };

    if (!file.version || files_read_path(AT_FDCWD, whole, WATCHED_FILE_BYTES, &file.contents) < 0 ||
        (file.contents.length && memchr(buffer_data(&file.contents), 0, file.contents.length))) {
        buffer_done(&file.contents);
        return NULL;
    }
    file.path = text_copy(path);
    file.hash = code_contents_hash(buffer_data(&file.contents), file.contents.length);
    file.stamp = file.expected = path_key(path) | (file.hash & STAMP_CONTENTS);
    return append(watch, file);
}

/* `real` is absolute, and has no links. */
static bool is_of_project(const struct code_watch *watch, const char *real)
{
    struct stat status;

    if (fnmatch(INSTALLED, real, FNM_EXTMATCH) == 0)
        return false;
    if (path_is_within(real, watch->workdir))
        return !is_in_python_environment(watch->workdir, real);
    return stat(real, &status) == 0 && status.st_uid == geteuid() &&
           fnmatch("/@(usr|etc|opt|bin)/*", real, FNM_EXTMATCH) != 0 &&
           !is_in_python_environment("", real);
}

static void keep_if(struct code_watch *watch,
                    bool (*keeps)(const struct watched_file *file, const void *userdata),
                    const void *userdata)
{
    size_t kept = 0;

    for (size_t i = 0; i < watch->count; i++) {
        struct watched_file *file = &watch->files[i];
        if (keeps(file, userdata)) {
            watch->files[kept++] = *file;
        } else {
            free(file->path);
            buffer_done(&file->contents);
        }
    }
    watch->count = kept;
}

/* ---- the search ---- */

struct search {
    struct code_watch *watch;
    const struct code_project *project;
    struct map earlier; /* stamps, by path_key() */
    struct map outputs; /* a set of path_key() */
    struct strings excluded, datasets;
    struct strings paths;              /* of the settings that Python reads */
    struct strings names, directories; /* the parts of paths that the code may join */
    struct map saved;                  /* a set: the path_key() of those names that it may write */
    bool has_python, imports_by_name;  /* of the files so far */
    int64_t deadline_us;
};

static void on_output(void *userdata, const char *path)
{
    struct search *search = userdata;

    map_put(&search->outputs, path_key(without_dots(path)), search);
}

static bool edits_in_place(const struct strings *words)
{
    for (size_t i = 1; keyword_in(words->items[0], "sed perl yq") && i < words->count; i++)
        if (fnmatch("@(-*([a-zE])i*|--in?(-)place*)", words->items[i], FNM_EXTMATCH) == 0)
            return true;
    return strcmp(words->items[0], "tee") == 0;
}

/* A script may prepare its settings, as with `sed -i s/SEED/3/ run.yaml`. */
static void note_rewritten_files(struct search *search, const Wafer__Program *program)
{
    owned(command_line_done) struct command_line line;

    command_line_parse(program, &line);
    for (size_t i = 0; i < line.count; i++) {
        const struct strings *words = &line.statements[i].words;
        size_t first = edits_in_place(words)                             ? 1
                       : keyword_in(words->items[0], "cp mv ln install") ? words->count - 1
                                                                         : words->count;
        for (size_t j = first; j < words->count; j++) {
            const char *word = words->items[j] + strspn(words->items[j], "\"'");
            owned(free) char *path = text_copy_length(word, strcspn(word, "\"'"));
            on_output(search, path);
        }
    }
}

static bool is_within_any(const struct strings *directories, const char *real)
{
    for (size_t i = 0; i < directories->count; i++)
        if (path_is_within(real, directories->items[i]))
            return true;
    return false;
}

static bool is_excluded(const struct search *search, const char *real)
{
    return is_within_any(&search->excluded, real) || is_within_any(&search->datasets, real) ||
           fnmatch(OUTPUT_NAMES, basename(real), FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

static bool may_import_by_name(const char *text)
{
    static const char *const signs[] = { "importlib", "__import__", "runpy",         "pydoc",
                                         "_target_",  "class_path", "custom_imports" };

    for (size_t i = 0; i < ELEMENTS(signs); i++)
        if (strstr(text, signs[i]))
            return true;
    return false;
}

static struct watched_file *watch_file(struct search *search, const char *path)
{
    struct watched_file *file =
        find(search->watch, path_key(path)) ? NULL : add_file(search->watch, path);
    const uint64_t *earlier = map_get(&search->earlier, path_key(path));

    if (!file)
        return NULL;
    file->expected = earlier ? *earlier : file->stamp;
    file->is_new = !earlier;
    for (size_t i = 0; i < search->project->known.count; i++)
        file->is_imported |= strcmp(search->project->known.items[i], path) == 0;
    return file;
}

static int on_file(void *userdata, const char *given, char **ret_text)
{
    struct search *search = userdata;
    struct code_watch *watch = search->watch;
    const char *path = without_dots(given);
    owned(free) char *whole = absolute(watch, path), *real = realpath(whole, NULL);

    watch->is_partial |= watch->count >= search->project->files_max ||
                         watch->bytes > WATCHED_BYTES || boottime_us() > search->deadline_us;
    if (watch->is_partial)
        return 1;
    const struct watched_file *file =
        real && is_of_project(watch, real) && !is_excluded(search, real) ? watch_file(search, path)
                                                                         : NULL;
    if (!file)
        return 0;
    *ret_text = file->contents.length ? text_copy_length((const char *)buffer_data(&file->contents),
                                                         file->contents.length)
                                      : NULL;
    search->has_python |= has_suffix(path, "py");
    search->imports_by_name |= *ret_text && may_import_by_name(*ret_text);
    if (*ret_text && fnmatch(SHELL_FILES, basename(path), FNM_EXTMATCH) == 0) {
        Wafer__Program script = WAFER__PROGRAM__INIT;
        script.script = *ret_text;
        note_rewritten_files(search, &script);
    }
    return 0;
}

/* An absolute path may exist on only some hosts. */
static void on_absent(void *userdata, const char *given)
{
    struct search *search = userdata;
    const char *path = without_dots(given);
    const uint64_t *earlier = *path == '/' ? NULL : map_get(&search->earlier, path_key(path));

    if (earlier && !find(search->watch, path_key(path)))
        append(search->watch,
               (struct watched_file){ .path = text_copy(path), .expected = *earlier });
}

static const char *variable(void *userdata, const char *name)
{
    const struct search *search = userdata;

    return search->project->variable(search->project->userdata, name);
}

/* Nothing imports test.py or scripts/plot.py, although the code has those words. The search
 * has followed each plain import, but an installed program may load any module. */
static bool is_other_program(void *userdata, const char *path)
{
    const struct search *search = userdata;
    owned(free) char *whole = absolute(search->watch, path);
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    if (fnmatch("?(@(scripts|tools|tests|bin)/)*([!/]).py", path, FNM_EXTMATCH) != 0 ||
        !version_of(whole))
        return false;
    if (search->has_python && !search->imports_by_name)
        return true;
    files_read_path(AT_FDCWD, whole, WATCHED_FILE_BYTES, &text);
    return text.length && memmem(buffer_data(&text), text.length, "__main__", strlen("__main__"));
}

static void add_part(struct strings *parts, const char *part)
{
    for (size_t i = 0; i < parts->count; i++)
        if (strcmp(parts->items[i], part) == 0)
            return;
    if (parts->count < PARTS_MAX)
        strings_add(parts, text_copy(part));
}

static void on_settings_name(void *userdata, const char *path, enum settings_use use)
{
    struct search *search = userdata;
    const char *name = basename(path);

    if (use == SETTINGS_WRITTEN) {
        map_put(&search->saved, path_key(name), search);
        return;
    }
    if (fnmatch(SETTINGS_NAMES, name, FNM_EXTMATCH | FNM_CASEFOLD) == 0 &&
        fnmatch(SAVED_BY_LIBRARIES, name, FNM_EXTMATCH) != 0)
        add_part(&search->names, name);
    if (use != SETTINGS_READ && fnmatch(SETTINGS_NAMES, path, FNM_EXTMATCH | FNM_CASEFOLD) != 0)
        return;
    owned(free) char *whole = absolute(search->watch, path), *real = realpath(whole, NULL);
    if (real && !is_excluded(search, real))
        add_part(&search->paths, path);
}

static void on_directory(void *userdata, const char *path)
{
    struct search *search = userdata;
    owned(free) char *whole = absolute(search->watch, path), *inside = text_format("%s/.", whole);

    if (*path != '/' && access(inside, F_OK) == 0)
        add_part(&search->directories, without_dots(path));
}

/* Such a file may be in the output directory, so it counts only if no code writes that name. */
static void add_unwritten_settings(struct search *search, const char *path)
{
    owned(free) char *whole = absolute(search->watch, path), *real = realpath(whole, NULL);
    struct stat status;

    if (real && stat(real, &status) == 0 && status.st_size <= SETTINGS_JSON_BYTES &&
        !map_get(&search->saved, path_key(basename(path))) && is_of_project(search->watch, real) &&
        !is_within_any(&search->datasets, real) &&
        search->watch->count < search->project->files_max)
        watch_file(search, without_dots(path));
}

static void add_python_settings(struct search *search)
{
    for (size_t i = 0; i < search->paths.count; i++)
        add_unwritten_settings(search, search->paths.items[i]);
    add_part(&search->directories, ".");
    for (size_t i = 0; i < search->names.count; i++)
        for (size_t j = 0; j < search->directories.count; j++) {
            owned(free) char *path =
                text_format("%s/%s", search->directories.items[j], search->names.items[i]);
            add_unwritten_settings(search, path);
        }
}

/* A directory above the code, as with --output-dir ., excludes nothing. */
static void resolve_directories(const struct code_watch *watch, const struct strings *given,
                                struct strings *ret)
{
    for (size_t i = 0; i < given->count; i++) {
        owned(free) char *real = realpath(given->items[i], NULL);
        if (real && !path_is_within(watch->workdir, real))
            strings_add(ret, TAKE(real));
    }
}

static bool is_no_output(const struct watched_file *file, const void *outputs)
{
    return !map_get(outputs, file->expected & ~STAMP_CONTENTS);
}

void code_watch_begin(struct code_watch *watch, const struct code_project *project)
{
    static const struct code_search_ops ops = {
        .on_file = on_file,
        .variable = variable,
        .omits_guess = is_other_program,
        .on_absent = on_absent,
        .on_settings_name = on_settings_name,
        .on_directory = on_directory,
        .on_output = on_output,
    };
    struct search search = { watch, project, .deadline_us = boottime_us() + SEARCH_US };
    owned(fd_close) int directory = open(project->workdir, O_PATH | O_CLOEXEC);

    *watch = (struct code_watch){ .workdir = realpath(project->workdir, NULL) };
    if (!watch->workdir)
        return;
    for (size_t i = 0; i < project->earlier_count; i++)
        map_put(&search.earlier, project->earlier[i] & INT64_MAX & ~STAMP_CONTENTS,
                (void *)&project->earlier[i]);
    resolve_directories(watch, &project->excluded, &search.excluded);
    resolve_directories(watch, &project->datasets, &search.datasets);
    /* A batch job runs its stored copy of the script. */
    const char *script = program_variable(project->spec->program, "WAFER_BATCH_FILE");
    char *stored = script && project->spec->program->script ? realpath(script, NULL) : NULL;
    if (stored)
        strings_add(&search.excluded, stored);
    note_rewritten_files(&search, project->spec->program);
    code_search(&(struct code_query){ .spec = project->spec,
                                      .skips_comments = true,
                                      .finds_variable_files = true,
                                      .directory = directory,
                                      .known = project->known,
                                      .entries_max = ENTRIES_MAX,
                                      .ops = &ops,
                                      .userdata = &search });
    add_python_settings(&search);
    keep_if(watch, is_no_output, &search.outputs);
    map_done(&search.earlier);
    map_done(&search.outputs);
    map_done(&search.saved);
    strings_done(&search.excluded);
    strings_done(&search.names);
    strings_done(&search.paths);
    strings_done(&search.datasets);
    strings_done(&search.directories);
}

/* ---- the watch ---- */

static bool is_kept_never(const struct watched_file *, const void *)
{
    return false;
}

void code_watch_done(struct code_watch *watch)
{
    keep_if(watch, is_kept_never, NULL);
    free(watch->files);
    free(watch->workdir);
    *watch = (struct code_watch){};
}

const struct watched_file *code_watch_add(struct code_watch *watch, const char *path)
{
    owned(free) char *real = watch->workdir ? realpath(path, NULL) : NULL;

    if (!real || watch->count >= WATCHED_FILES_MAX || !is_of_project(watch, real))
        return NULL;
    const char *name = path_is_within(real, watch->workdir)
                           ? without_dots(real + strlen(watch->workdir) + 1)
                           : real;
    struct watched_file *file = find(watch, path_key(name)) ? NULL : add_file(watch, name);
    if (file)
        file->is_imported = true;
    return file;
}

static bool is_old(const struct watched_file *file, const void *)
{
    return !file->is_new;
}

void code_watch_drop_new(struct code_watch *watch)
{
    keep_if(watch, is_old, NULL);
}

static bool exists(const struct watched_file *file, const void *)
{
    return file->stamp;
}

void code_watch_accept(struct code_watch *watch)
{
    keep_if(watch, exists, NULL);
    for (size_t i = 0; i < watch->count; i++)
        watch->files[i].expected = watch->files[i].stamp;
}

bool code_watch_refresh(struct code_watch *watch)
{
    bool has_changed = false;

    for (size_t i = 0; i < watch->count; i++) {
        struct watched_file *file = &watch->files[i];
        owned(free) char *path = absolute(watch, file->path);
        owned(buffer_done) struct buffer contents = BUFFER_EMPTY;
        uint64_t version = version_of(path), stamp = 0;
        if (version == file->version)
            continue;
        if (version && files_read_path(AT_FDCWD, path, WATCHED_FILE_BYTES, &contents) == 0)
            stamp = (file->expected & ~STAMP_CONTENTS) | contents_hash(&contents);
        has_changed |= stamp != file->stamp;
        file->version = version;
        file->stamp = stamp;
    }
    return has_changed;
}

char *code_watch_edited_names(const struct code_watch *watch)
{
    owned(buffer_done) struct buffer names = BUFFER_EMPTY;
    size_t count = 0;

    for (size_t i = 0; i < watch->count; i++) {
        const struct watched_file *file = &watch->files[i];
        if (!watched_file_is_edited(file) || count++ >= NAMES_SHOWN)
            continue;
        owned(free) char *name = utf8_escape(file->path, strnlen(file->path, 100));
        buffer_format(&names, "%s%s", count > 1 ? ", " : "", name);
    }
    if (count > NAMES_SHOWN)
        buffer_format(&names, " and %zu more", count - NAMES_SHOWN);
    return count ? buffer_text(&names) : NULL;
}

char *code_watch_format(const struct code_watch *watch)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < watch->count; i++)
        buffer_format(&text, "%016" PRIx64, watch->files[i].expected);
    return buffer_text(&text);
}

uint64_t *code_stamps_parse(const char *text, size_t *ret_count)
{
    size_t count = strlen(text) / STAMP_DIGITS;
    uint64_t *stamps = memory_new((count + 1) * sizeof(*stamps));

    for (size_t i = 0; i < count; i++) {
        owned(free) char *digits = text_copy_length(text + i * STAMP_DIGITS, STAMP_DIGITS);
        stamps[i] = strtoull(digits, NULL, 16);
    }
    *ret_count = count;
    return stamps;
}
