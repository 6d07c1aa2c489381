#include "exec/files/submitted.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "io/files.h"
#include "io/python.h"
#include "io/system.h"
#include "model/code_snapshot.h"
#include "model/program_resources.h"
#include "model/trainer/framework.h"

static const char import_hook[] =
#include <sitecustomize.inc> /* generated in the build directory */
    ;
static const char watch[] =
#include <watch.inc>
    ;

static void add_row(struct buffer *rows, const char *kind, const char *first, const char *second)
{
    buffer_append(rows, kind, strlen(kind) + 1);
    buffer_append(rows, first, strlen(first) + 1);
    buffer_append(rows, second, strlen(second) + 1);
}

static int write_file(const struct attempt *attempt, const char *name, const void *bytes,
                      size_t length, struct diag *diag)
{
    owned(free) char *path =
        text_format("%s/" IMPORT_HOOK_DIRECTORY "/%s", attempt->scratch_dir, name);

    files_make_parents(AT_FDCWD, path);
    int r =
        files_replace(AT_FDCWD, path, bytes, length, &(struct replace_options){ .no_sync = true });
    return r < 0 ? diag_fail(diag, r, "cannot write %s: %s", path, strerror(-r)) : 0;
}

static void describe_snapshot(const Wafer__Program *program, struct buffer *rows)
{
    const Wafer__CodeSnapshot *snapshot = program->snapshot;

    for (size_t i = 0; i < snapshot->n_python_path; i++)
        add_row(rows, "path", snapshot->python_path[i], "");
    /* An image's packages do not give way to those of the submitter's environment. */
    for (size_t i = 0; !program->image && i < snapshot->n_modules; i++)
        add_row(rows, "module", snapshot->modules[i]->key, snapshot->modules[i]->value);
    for (size_t i = 0; i < snapshot->n_originals; i++)
        add_row(rows, "original", snapshot->originals[i]->key, snapshot->originals[i]->value);
}

int submitted_prepare(const struct attempt *attempt, const struct file_index *files,
                      struct diag *diag)
{
    const Wafer__Program *program = attempt->spec->program;
    owned(free) char *job = text_format("%" PRIu64, attempt->launch->start->job);
    owned(buffer_done) struct buffer rows = BUFFER_EMPTY;
    bool has_python = false;

    index_foreach (files, file)
        has_python = has_python || fnmatch("*.py", file->path, 0) == 0;
    if (!has_python && !framework_adapter(program))
        return 0;
    add_row(&rows, job, program->workdir ?: "", has_python ? attempt->checkpoint_dir : "");
    if (has_python)
        describe_snapshot(program, &rows);
    int r = write_file(attempt, "paths", buffer_data(&rows), rows.length, diag);
    if (r == 0 && has_python)
        r = write_file(attempt, "waferd_watch.py", watch, strlen(watch), diag);
    return r ?: write_file(attempt, "sitecustomize.py", import_hook, strlen(import_hook), diag);
}

/* The snapshot's copy of an absolute path, or NULL. An environment keeps its original path, and so
 * does a file of --link: a program that replaces it would replace only the link. */
static char *copy_of(const struct attempt *attempt, const char *given)
{
    const char *original = attempt->spec->program->workdir;

    if (!attempt->spec->program->snapshot || !original || *given != '/')
        return NULL;
    /* A shell's $PWD may lead through a link. */
    owned(free) char *path =
        path_is_within(given, original) ? text_copy(given) : realpath(given, NULL);
    if (!path || !path_is_within(path, original) || strstr(path, "/.."))
        return NULL;
    if (path[strlen(original)] &&
        snapshot_links_path(attempt->spec->program->snapshot, path + strlen(original) + 1))
        return NULL;
    owned(free) char *copy = text_format("%s%s", attempt->checkpoint_dir, path + strlen(original));
    bool is_code =
        access(copy, F_OK) == 0 && !is_in_python_environment(attempt->checkpoint_dir, copy);
    return is_code ? TAKE(copy) : NULL;
}

/* Each original directory stays in PATH after its copy, because it may have ignored programs. */
static char *search_path(const struct attempt *attempt, const char *given)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    owned(free) char *entries = text_copy(given);

    for (char *rest = entries, *entry; (entry = strsep(&rest, ":"));) {
        owned(free) char *copy = copy_of(attempt, entry);
        buffer_format(&text, "%s%s%s%s", text.length ? ":" : "PATH=", copy ?: "", copy ? ":" : "",
                      entry);
    }
    return buffer_text(&text);
}

static const char *value_of(const char *assignment, const char *prefix)
{
    return strncmp(assignment, prefix, strlen(prefix)) == 0 ? assignment + strlen(prefix) : NULL;
}

static void replace(char **slot, char *text)
{
    if (text) {
        free(*slot);
        *slot = text;
    }
}

/* Returns whether it assigns PYTHONPATH. */
static bool redirect_assignment(const struct attempt *attempt, const char *hook, char **slot)
{
    const char *path = value_of(*slot, "PATH="), *python = value_of(*slot, "PYTHONPATH=");
    bool is_python = python;

    if (path)
        replace(slot, search_path(attempt, path));
    else if (python && hook)
        replace(slot, text_format("PYTHONPATH=%s%s%s", hook, *python ? ":" : "", python));
    else if (fnmatch(REDIRECTED_ARGUMENT, *slot, FNM_EXTMATCH) == 0) {
        const char *value = strchr(*slot, '/');
        owned(free) char *copy = copy_of(attempt, value);
        if (copy)
            replace(slot, text_format("%.*s%s", (int)(value - *slot), *slot, copy));
    }
    return is_python;
}

void submitted_redirect(const struct attempt *attempt, struct strings *words,
                        struct strings *variables)
{
    const Wafer__Program *program = attempt->spec->program;

    if (!program->snapshot && !framework_adapter(program))
        return;
    owned(free) char *directory = text_format("%s/" IMPORT_HOOK_DIRECTORY, attempt->scratch_dir);
    const char *hook = access(directory, F_OK) == 0 ? directory : NULL;
    bool has_python_path = false, shares_environment = false, chooses_sync = false;
    bool has_hash_seed = false;
    bool is_own = hook; /* a plain run would have no PYTHONPATH */

    for (size_t i = 0; i < variables->count; i++) {
        const char *environment = value_of(variables->items[i], "UV_PROJECT_ENVIRONMENT=");
        shares_environment |=
            environment && *environment == '/' && is_python_environment(environment);
        chooses_sync |= value_of(variables->items[i], "UV_NO_SYNC=") != NULL;
        has_hash_seed |= value_of(variables->items[i], "PYTHONHASHSEED=") != NULL;
        is_own &= !*(value_of(variables->items[i], "PYTHONPATH=") ?: "");
        has_python_path |= redirect_assignment(attempt, hook, &variables->items[i]);
    }
    if (hook && !has_python_path)
        strings_add(variables, text_format("PYTHONPATH=%s", hook));
    /* A restart needs the same order of a set, as in `labels = list(set(words))`. */
    if ((framework_adapts_loops(program) || framework_saves_privately(program)) && !has_hash_seed)
        strings_add_all(variables, "PYTHONHASHSEED=0", NULL);
    /* `uv run` would point the user's own environment at this snapshot. */
    if (program->snapshot && shares_environment && !chooses_sync)
        strings_add_all(variables, "UV_NO_SYNC=1", NULL);
    for (size_t i = 0; i < words->count; i++) {
        const char *word = words->items[i], *path = i == 0 ? word : strchr(word, '/');
        bool is_code = i == 0 || fnmatch(REDIRECTED_ARGUMENT, word, FNM_EXTMATCH) == 0;
        owned(free) char *copy = is_code ? copy_of(attempt, path) : NULL;
        if (copy)
            replace(&words->items[i], text_format("%.*s%s", (int)(path - word), word, copy));
        else if (strcmp(basename(words->items[0]), "env") == 0)
            is_own &= !redirect_assignment(attempt, hook, &words->items[i]);
    }
    if (is_own)
        strings_add_all(variables, OWNS_PYTHON_PATH "=1", NULL);
}

/* A path that only the snapshot has stays, because the job's next attempt may need it. */
static bool repoint_file(const struct attempt *attempt, const char *path)
{
    owned(free) char *text = text_of_file("%s", path);
    owned(buffer_done) struct buffer result = BUFFER_EMPTY;
    const char *rest = text, *root = attempt->spec->program->workdir;
    struct stat status;

    for (const char *found; (found = strstr(rest, attempt->checkpoint_dir));) {
        buffer_format(&result, "%.*s%s", (int)(found - rest), rest, root);
        rest = found + strlen(attempt->checkpoint_dir);
        owned(free) char *original = text_format("%s%.*s", root, (int)strcspn(rest, "'\"\n"), rest);
        owned(free) char *module = text_format("%s.py", original);
        if (access(original, F_OK) < 0 && access(module, F_OK) < 0)
            return false;
    }
    buffer_append_text(&result, rest);
    if (rest == text || stat(path, &status) < 0)
        return false;
    bool is_read_whole = (size_t)status.st_size == strlen(text);
    return is_read_whole &&
           files_replace(AT_FDCWD, path, buffer_data(&result), result.length,
                         &(struct replace_options){ .mode = status.st_mode & 0777 }) == 0;
}

static bool repoint_files(const struct attempt *attempt, const char *prefix, const char *names)
{
    owned(free) char *pattern = text_format("%s/lib/python3*/site-packages/%s", prefix, names);
    bool has_changed = false;
    glob_t found;

    if (glob(pattern, GLOB_BRACE, NULL, &found) != 0)
        return false;
    for (size_t i = 0; i < found.gl_pathc; i++)
        has_changed |= repoint_file(attempt, found.gl_pathv[i]);
    globfree(&found);
    return has_changed;
}

void submitted_repoint_installs(const struct attempt *attempt)
{
    const Wafer__Program *program = attempt->spec->program;
    const char *prefix =
        program_variable(program, "VIRTUAL_ENV") ?: program_variable(program, "CONDA_PREFIX");

    if (program->snapshot && program->workdir && prefix && *prefix == '/' &&
        repoint_files(attempt, prefix, "{*.pth,_*editable_*.py}"))
        repoint_files(attempt, prefix, "*.dist-info/direct_url.json");
}
