#include "cli/spec/code/omitted.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/hint.h"
#include "base/ssh_command.h"
#include "base/strings.h"
#include "base/utf8.h"
#include "cli/options/message.h"
#include "cli/spec/code/editable.h"
#include "io/files.h"
#include "io/git.h"
#include "io/python.h"
#include "model/code_snapshot.h"
#include "model/image/image.h"
#include "model/job/program.h"
#include "model/message.h"
#include "model/program_resources.h"
#include "model/trainer/command_line.h"

/* No program misses these, except .git, which note_repository() names. */
#define LITTER                                                                                     \
    "@(.|..|.git|.gitignore|.waferd*|__pycache__|*.py[co]|*.egg-info|.*_cache|.ipynb_checkpoints|" \
    ".idea|.vscode|.DS_Store|.coverage|.*.sw?|*~|*.orig|*.bak|*.log|slurm-*.out)"
/* A build writes these into a package. */
#define GENERATED "@(*.so|*.so.[0-9]*|?(_)version.py|*_pb2.py)"
/* A path that begins with the working directory, such as ${PWD}/data. */
#define IN_WORKDIR "$?({)@(PWD|SLURM_SUBMIT_DIR)?(})/*"
/* An option or a variable that names where a program writes, as in --output_dir out, LOG_DIR=logs
 * and --report_to wandb. */
#define OUTPUT_NAME                                                                                \
    "?(*([-+._[:alnum:]])[-+._])@(out?(put)|log?(s|ging|ger)|save|report|result?(s)|cache)"        \
    "?(dir|file|path|[-._]*([-._[:alnum:]]))"
enum { NAME_MATCH = FNM_EXTMATCH | FNM_CASEFOLD, SHEBANG_BYTES = 80 };
enum { NAMES_MAX = 12, FILES_OF_DIRECTORY_MAX = 3, SCRIPTS_MAX = 16, SCRIPT_BYTES = 1 << 20 };

struct survey {
    const struct command *command;
    const char *root;
    const struct map *packed;
    Wafer__Program *program;
    const char *output_dir;                          /* relative, or "" */
    struct strings directories, files, environments; /* relative */
    size_t empty_count;
};

/* "./data/" and "$PWD/data" become "data". */
static char *plain_path(const char *root, const char *path)
{
    if (root && path_is_within(path, root) && path[strlen(root)])
        path += strlen(root) + 1;
    while (strncmp(path, "./", 2) == 0)
        path += 2;
    size_t length = strlen(path);
    while (length > 1 && path[length - 1] == '/')
        length--;
    return text_copy_length(path, length);
}

static char *output_dir_of(const Wafer__JobSpec *spec)
{
    const char *path = spec->checkpoint ? spec->checkpoint->output_dir : NULL;

    return plain_path(spec->program->workdir, path ?: "");
}

int omitted_check_links(const struct command *command, Wafer__JobSpec *spec)
{
    Wafer__CodeSnapshot *snapshot = spec->program->snapshot;
    const char *root = spec->program->workdir;
    owned(free) char *output_dir = output_dir_of(spec);

    for (size_t i = 0; i < snapshot->n_links; i++) {
        owned(free) char *given = snapshot->links[i];
        const char *link = snapshot->links[i] = plain_path(root, given);
        owned(free) char *path = text_format("%s/%s", root ?: ".", link);
        const char *fault = NULL;
        if (!root || *root != '/')
            fault =
                "the job has no original directory" HINT "set program.workdir to its absolute path";
        else if (!path_is_safe(link))
            fault = "the path must be inside the working directory";
        else if (is_in_python_environment(root, path))
            fault = "an environment cannot be linked, because uv would rewrite it" HINT
                    "activate it, or run its programs by their absolute paths";
        else if (path_is_within(output_dir, link) || path_is_within(link, WORKDIR_CHECKPOINTS))
            fault = "it has the job's outputs, but a linked path is never stored" HINT
                    "choose another --output-dir";
        if (fault)
            return message_fail(command, EXIT_USAGE, "--link %s: %s", given, fault);
        if (access(path, F_OK) < 0 && errno != EACCES) /* a dataset opens only to its jobs */
            message_note(
                command,
                "warning: --link: %s does not exist here; the job fails unless its host has it",
                path);
    }
    return 0;
}

static uint64_t key_of(const char *path, size_t length)
{
    return hash64(path, length) & INT64_MAX;
}

void omitted_mark_packed(struct map *packed, const char *path)
{
    for (const char *end = strchr(path, '\0'); end; end = memrchr(path, '/', (size_t)(end - path)))
        map_put(packed, key_of(path, (size_t)(end - path)), packed);
}

static int is_no_litter(const struct dirent *entry)
{
    return fnmatch(LITTER, entry->d_name, FNM_EXTMATCH) != 0;
}

/* False for the directory that a deleted subpackage leaves, with only its __pycache__. */
static bool has_contents(const char *path)
{
    DIR *list = opendir(path);
    bool is_found = !list;

    for (struct dirent *entry; !is_found && (entry = readdir(list));) {
        owned(free) char *inside = text_format("%s/%s", path, entry->d_name);
        is_found = is_no_litter(entry) && (entry->d_type == DT_LNK || has_contents(inside));
    }
    if (list)
        closedir(list);
    return is_found;
}

/* The first omitted path that has contents, from `path` down, or NULL. */
static char *find_omitted(const struct survey *self, const char *path)
{
    owned(free) char *absolute = text_format("%s/%s", self->root, path);
    owned(free) struct dirent **entries = NULL;
    struct stat status;
    char *found = NULL;

    if (snapshot_links_path(self->program->snapshot, path) || lstat(absolute, &status) < 0 ||
        is_python_environment(absolute))
        return NULL;
    if (!map_get(self->packed, key_of(path, strlen(path))))
        return has_contents(absolute) ? text_copy(path) : NULL;
    int count = S_ISDIR(status.st_mode) ? scandir(absolute, &entries, is_no_litter, alphasort) : 0;
    for (int i = 0; i < count; i++) {
        owned(free) char *inside = text_format("%s/%s", path, entries[i]->d_name);
        if (!found)
            found = find_omitted(self, inside);
        free(entries[i]);
    }
    return found;
}

static void warn_of_omitted_outputs(const struct survey *self)
{
    owned(free) char *omitted =
        path_is_safe(self->output_dir) ? find_omitted(self, self->output_dir) : NULL;

    if (omitted)
        message_note(
            self->command,
            "warning: the snapshot leaves out the files in %s, so the job cannot "
            "continue from a save there; to use that directory itself, give its absolute path",
            self->output_dir);
}

/* The whole directory is linked, because links to single files would lead out of a read-only mount.
 */
static void link_mounted(const struct survey *self, const char *path)
{
    bool has_outputs = path_is_within(self->output_dir, path) ||
                       (*self->output_dir && path_is_within(path, self->output_dir));
    owned(free) char *omitted = has_outputs ? NULL : find_omitted(self, path);

    if (!omitted)
        return;
    MESSAGE_APPEND(self->program->snapshot, links, text_copy(path));
    message_note(self->command,
                 "warning: the snapshot would lack %s, so the job mounts the original %s, and "
                 "later edits there reach it",
                 omitted, path);
}

/* `root` is at `rest` below the target of a mount. */
static void warn_of_mounted_original(const struct command *command, const char *root,
                                     const char *target, const char *rest)
{
    owned(free) char *mount = text_format("%s:%s%s", root, target, rest), *word = shell_word(mount);

    message_note(command,
                 "warning: %s%s is the original directory, so later edits there reach the "
                 "job; for the snapshot's copy, add --mount %s",
                 target, rest, word);
}

bool omitted_link_mounts(const struct command *command, const struct map *packed,
                         Wafer__JobSpec *spec)
{
    Wafer__Program *program = spec->program;
    owned(free) char *root = realpath(program->workdir ?: "", NULL),
                     *output_dir = output_dir_of(spec);
    const struct survey self = { command, root, packed, program, .output_dir = output_dir };
    size_t link_count = program->snapshot->n_links;

    for (size_t i = 0; root && i < program->n_mounts; i++) {
        owned(image_mount_done) struct image_mount mount = { .source = NULL };
        if (image_mount_parse(program->mounts[i], NULL, &mount, NULL) < 0 ||
            strcmp(mount.source, mount.target) == 0)
            continue;
        owned(free) char *source = realpath(mount.source, NULL);
        owned(free) char *path = plain_path(root, source ?: "/");
        if (map_get(packed, key_of(path, strlen(path))))
            link_mounted(&self, path);
        else if (source && strcmp(source, root) != 0 && path_is_within(root, source))
            warn_of_mounted_original(command, root, mount.target, root + strlen(source));
    }
    return program->snapshot->n_links > link_count;
}

/* The package that needs an omitted path, or NULL. An editable package may need any of its files.
 * Any other package may be installed in an environment that a script activates, but it may also be
 * a plain folder with logs, so only generated code counts there. */
static char *package_of(const struct survey *self, const char *path)
{
    const Wafer__CodeSnapshot *snapshot = self->program->snapshot;

    for (size_t i = 0; i < snapshot->n_modules; i++)
        if (path_is_within(path, snapshot->modules[i]->value))
            return text_copy(snapshot->modules[i]->value);
    if (fnmatch(GENERATED, basename(path), FNM_EXTMATCH) != 0)
        return NULL;
    for (const char *slash = path; (slash = strchr(slash + 1, '/'));) {
        owned(free) char *init =
            text_format("%s/%.*s/__init__.py", self->root, (int)(slash - path), path);
        if (access(init, F_OK) == 0)
            return text_copy_length(path, (size_t)(slash - path));
    }
    return NULL;
}

static void keep_package(const struct survey *self, const char *path, const char *absolute)
{
    Wafer__CodeSnapshot *snapshot = self->program->snapshot;
    owned(free) char *package = self->program->workdir ? package_of(self, path) : NULL;
    owned(free) char *word = shell_word(path);

    if (package && has_contents(absolute) &&
        editable_add_pair(&snapshot->originals, &snapshot->n_originals, package, path))
        message_note(self->command,
                     "warning: %s needs the ignored %s, so Python imports it from %s, and later "
                     "edits reach the job; "
                     "to run the submitted copy, add --link %s",
                     package, path, self->root, word);
}

/* Only the beginning of a word changes. Later in a script, the job may have built its own. */
static void keep_environment(const struct survey *self, const char *path)
{
    Wafer__Program *program = self->program;
    owned(free) char *bin = text_format("%s/bin/", path);
    owned(command_line_done) struct command_line line;

    command_line_parse(program, &line);
    for (size_t i = 0; i < program->n_command; i++) {
        const char *word =
            program->command[i] + (strncmp(program->command[i], "./", 2) == 0 ? 2 : 0);
        owned(buffer_done) struct buffer text = BUFFER_EMPTY;
        if (strncmp(word, bin, strlen(bin)) != 0)
            continue;
        if (i > 0 && i == line.text_index)
            shell_quote(&text, "", self->root);
        else
            buffer_append_text(&text, self->root);
        buffer_format(&text, "/%s", word);
        free(program->command[i]);
        program->command[i] = buffer_text(&text);
    }
    owned(free) char *absolute = text_format("%s/%s", self->root, path);
    const char *first = program->n_command ? program->command[0] : "";
    bool is_active = strcmp(getenv("VIRTUAL_ENV") ?: "", absolute) == 0;
    if (path_is_within(first, absolute) || (is_active && command_word_is(first, "python*")))
        message_note(self->command,
                     "the snapshot leaves out the environment %s; the job uses the original", path);
    else
        message_note(self->command,
                     "the snapshot leaves out the environment %s, so uv or Poetry would build "
                     "another; to use yours, write %s/%s for %s, or submit as in 'uv run wafer run "
                     "--snapshot python FILE'",
                     path, self->root, bin, bin);
}

/* Poetry finds an environment outside the project by the project's path. */
static void note_poetry(const struct survey *self)
{
    if (!self->environments.count && !getenv("VIRTUAL_ENV") &&
        map_get(self->packed, key_of("poetry.lock", strlen("poetry.lock"))))
        message_note(
            self->command,
            "'poetry run' gets an empty environment in a snapshot; to use yours, submit as "
            "in 'poetry run wafer run --snapshot python FILE'");
}

static void note_repository(struct survey *self)
{
    owned(free) char *own = text_format("%s/.git", self->root);

    if (access(own, F_OK) == 0 && !snapshot_links_path(self->program->snapshot, ".git"))
        strings_add(&self->directories, text_copy(".git (WAFER_GIT_COMMIT has the commit)"));
    else if (access(own, F_OK) < 0 && git_may_track(self->root))
        message_note(self->command,
                     "the snapshot has only %s, and leaves out the rest of its Git repository; if "
                     "the job needs more, submit from a directory above",
                     self->root);
}

/* A link such as data -> ../data is packed, but leads nowhere in the snapshot. */
static bool leads_outside(const struct survey *self, const char *absolute)
{
    char first = '/';

    if (readlink(absolute, &first, 1) < 0 || first == '/')
        return false;
    owned(free) char *target = realpath(absolute, NULL);
    return target && !path_is_within(target, self->root);
}

/* The job probably writes there, so --link would not help on another host. */
static void note_empty_directory(const struct survey *self, const char *path)
{
    owned(free) char *name = utf8_escape(path, strlen(path));

    message_note(self->command,
                 "the snapshot leaves out the empty directory %s; if the job writes there, create "
                 "it in the job, or add a file such as %s/.keep that Git does not ignore",
                 name, name);
}

/* `prefix` is empty or ends with a slash. */
static void visit(struct survey *self, const char *prefix)
{
    owned(free) char *directory = text_format("%s/%s", self->root, prefix);
    owned(free) struct dirent **entries = NULL;
    int count = scandir(directory, &entries, is_no_litter, alphasort), omitted_count = 0;

    for (int i = 0; i < count; i++) {
        owned(free) struct dirent *entry = entries[i];
        owned(free) char *path = text_format("%s%s", prefix, entry->d_name);
        owned(free) char *absolute = text_format("%s/%s", self->root, path),
                         *inside = text_format("%s/", path);
        bool is_packed = map_get(self->packed, key_of(path, strlen(path)));
        struct stat status = { .st_mode = DTTOIF(entry->d_type) };
        bool is_output = strcmp(path, self->output_dir) == 0;
        if (is_output || snapshot_links_path(self->program->snapshot, path))
            continue;
        if (entry->d_type == DT_UNKNOWN)
            lstat(absolute, &status);
        if (!S_ISREG(status.st_mode) && is_python_environment(absolute)) {
            if (!is_packed)
                strings_add(&self->environments, TAKE(path));
        } else if (is_packed && S_ISDIR(status.st_mode)) {
            visit(self, inside);
        } else if (S_ISDIR(status.st_mode) && files_is_empty_directory(AT_FDCWD, absolute)) {
            if (self->empty_count++ < FILES_OF_DIRECTORY_MAX)
                note_empty_directory(self, path);
        } else if (!is_packed || (S_ISLNK(status.st_mode) && leads_outside(self, absolute))) {
            keep_package(self, path, absolute);
            if (!*prefix || ++omitted_count <= FILES_OF_DIRECTORY_MAX)
                strings_add(S_ISREG(status.st_mode) ? &self->files : &self->directories,
                            S_ISDIR(status.st_mode) ? TAKE(inside) : TAKE(path));
        }
    }
    if (omitted_count > FILES_OF_DIRECTORY_MAX)
        strings_add(&self->directories, text_format("%d entries of %s", omitted_count, prefix));
}

/* Directories come first. NULL: there is nothing. */
static char *list_names(const struct survey *self)
{
    size_t first_count = self->directories.count, count = first_count + self->files.count;
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < count && i < NAMES_MAX; i++)
        buffer_format(&text, "%s%.200s", i ? ", " : "",
                      i < first_count ? self->directories.items[i]
                                      : self->files.items[i - first_count]);
    if (count > NAMES_MAX)
        buffer_format(&text, " and %zu more", count - NAMES_MAX);
    return count ? utf8_escape((const char *)buffer_data(&text), text.length) : NULL;
}

/* The job's import hook is on PYTHONPATH. */
static bool drops_import_hook(const Wafer__Program *program)
{
    owned(command_line_done) struct command_line line;

    command_line_parse(program, &line);
    for (const struct statement *each = line.statements; each < line.statements + line.count;
         each++)
        for (size_t i = 1; i < each->words.count; i++)
            if (command_word_is(each->words.items[i - 1], "python*") &&
                fnmatch("-*([BOsu])[IE]*", each->words.items[i], FNM_EXTMATCH) == 0)
                return true;
    const char *script = line.shell_text;
    return script && strstr(script, "PYTHONPATH=") && !strstr(script, "$PYTHONPATH") &&
           !strstr(script, "${PYTHONPATH");
}

static bool is_redirected(const struct survey *self, const char *word)
{
    const char *path = strstr(word, self->root);

    return fnmatch("?(PYTHON)PATH=*", word, FNM_EXTMATCH) == 0 ||
           (path && access(path, F_OK) == 0 &&
            fnmatch(REDIRECTED_ARGUMENT, word, FNM_EXTMATCH) == 0);
}

/* The job gets the snapshot's copy of a settings file that this word names by its absolute path. */
static void note_redirected(const struct survey *self, const char *word, struct strings *named)
{
    if (fnmatch("?(+([-+._[:alnum:]])=)/*" SETTINGS_ENDING, word, FNM_EXTMATCH) != 0)
        return;
    const char *given = strchr(word, '/');
    owned(free) char *real = path_is_within(given, self->root) ? NULL : realpath(given, NULL);
    owned(free) char *path = plain_path(self->root, real ?: given);
    if (!map_get(self->packed, key_of(path, strlen(path))) ||
        image_list_has(named->items, named->count, path))
        return;
    owned(free) char *quoted = shell_word(path);
    message_note(
        self->command,
        "the job reads and writes the snapshot's copy of %s; for the original, add --link %s",
        given, quoted);
    strings_add(named, TAKE(path));
}

static void note_all_redirected(const struct survey *self)
{
    const Wafer__Program *program = self->program;
    bool has_exports = program->env_file || program_variable(program, ENVIRONMENT_FILE_VARIABLE);
    owned(strings_done) struct strings named = { NULL, 0 };

    for (size_t i = 1; i < program->n_command; i++)
        note_redirected(self, program->command[i], &named);
    for (size_t i = 0; i < program->n_env; i++)
        note_redirected(self, program->env[i]->value, &named);
    for (char **each = environ; has_exports && *each; each++)
        note_redirected(self, *each, &named);
}

/* Warn if the text has the absolute path of something that the snapshot has too. */
static bool warn_of_original(const struct survey *self, const char *text)
{
    while ((text = strstr(text, self->root))) {
        text += strlen(self->root);
        size_t length = strcspn(text, " \t\n'\";&|):");
        bool is_list = text[length] == ':'; /* a mount or a search path, which is redirected */
        length -= length > 0 && text[length - 1] == '/';
        if (is_list ||
            (length > 0 && (*text != '/' || !map_get(self->packed, key_of(text + 1, length - 1)))))
            continue;
        message_note(self->command,
                     "warning: the job uses the original %s%.*s, so later edits reach it; for the "
                     "snapshot's copy, write a relative path",
                     self->root, (int)length, text);
        return true;
    }
    return false;
}

/* An environment cannot be linked, and has a note of its own. */
static bool may_be_missed(const struct survey *self, const char *path)
{
    const Wafer__CodeSnapshot *snapshot = self->program->snapshot;
    owned(free) char *absolute = text_format("%s/%s", self->root, path);
    bool has_outputs = *self->output_dir && (path_is_within(path, self->output_dir) ||
                                             path_is_within(self->output_dir, path));

    for (size_t i = 0; i < snapshot->n_links; i++)
        if (path_is_within(snapshot->links[i], path))
            return false;
    return !has_outputs && !snapshot_links_path(snapshot, path) &&
           fnmatch("?(*/)" LITTER "?(/*)", path, FNM_EXTMATCH) != 0 &&
           !is_in_python_environment(self->root, absolute);
}

/* A script may go on without a file, and give another result than in the working directory. */
static int check_named(const struct survey *self)
{
    owned(strings_done) struct strings named = { NULL, 0 }, missed = { NULL, 0 };

    omitted_add_named(self->root, self->packed, self->program, &named);
    for (size_t i = 0; i < named.count; i++)
        if (may_be_missed(self, named.items[i]))
            strings_add(&missed, text_copy(named.items[i]));
    owned(free) char *names = omitted_names(&missed);
    if (!names)
        return 0;
    return message_fail(self->command, EXIT_NO_INPUT,
                        "the job names %s, which the snapshot leaves out" HINT
                        "add --link PATH to use the original, 'git add -f' it to store a copy, or "
                        "add --output-dir PATH if the job only writes there",
                        names);
}

int omitted_report(const struct command *command, const struct map *packed, Wafer__JobSpec *spec)
{
    Wafer__Program *program = spec->program;
    owned(free) char *root = realpath(program->workdir ?: ".", NULL),
                     *output_dir = output_dir_of(spec);
    struct survey self = { command, root, packed, program, .output_dir = output_dir };
    int exit = root ? check_named(&self) : 0;

    if (!root || exit)
        return exit;
    owned(free) char *outside = editable_find(root, program);
    if (outside)
        message_note(
            command,
            "warning: Python also imports from %s, which is outside the snapshot, so later edits "
            "there reach the job; to include it, submit from a directory that contains it",
            outside);
    bool has_warned = program->script && warn_of_original(&self, program->script);
    for (size_t i = 1; !has_warned && i < program->n_command; i++)
        has_warned = !is_redirected(&self, program->command[i]) &&
                     warn_of_original(&self, program->command[i]);
    if (program->workdir)
        note_all_redirected(&self);
    warn_of_omitted_outputs(&self);
    visit(&self, "");
    note_repository(&self);
    note_poetry(&self);
    owned(free) char *names = list_names(&self);
    if (names)
        message_note(command,
                     "the snapshot leaves out %s; if the job reads such a path, add --link PATH",
                     names);
    if (program->snapshot->n_modules && drops_import_hook(program))
        message_note(command,
                     "warning: the command replaces or ignores PYTHONPATH, so Python may import "
                     "from %s instead of the snapshot; keep $PYTHONPATH in it, and omit -I and -E",
                     root);
    for (size_t i = 0; i < self.environments.count; i++) {
        keep_environment(&self, self.environments.items[i]);
        strings_add(&self.directories,
                    text_format("the environment %s", self.environments.items[i]));
    }
    /* With --key, and for a service, a repeated command must give the same job file. */
    if (!command_has(command, FLAG_KEY) && !command->verb->group)
        program_set_variable(program, OMITTED_VARIABLE, list_names(&self));
    strings_done(&self.directories);
    strings_done(&self.files);
    strings_done(&self.environments);
    return 0;
}

struct strings omitted_paths(const char *root, const struct map *packed)
{
    Wafer__CodeSnapshot no_links = WAFER__CODE_SNAPSHOT__INIT;
    Wafer__Program program = WAFER__PROGRAM__INIT;
    struct survey self = { .root = root, .packed = packed, .program = &program };
    owned(free) struct dirent **entries = NULL;
    int count = scandir(root, &entries, is_no_litter, alphasort);

    program.snapshot = &no_links;
    for (int i = 0; i < count; i++) {
        char *path = find_omitted(&self, entries[i]->d_name);
        if (path)
            strings_add(&self.files, path);
        free(entries[i]);
    }
    return self.files; /* NOLINT(clang-analyzer-core.StackAddressEscape): the paths are copies */
}

struct name_search {
    const char *root;
    const struct map *packed;
    struct strings *omitted; /* relative */
    struct strings written;  /* relative: the omitted paths that the job has written so far */
    struct strings scripts;  /* absolute: the packed shell scripts that are named */
};

static void add_once(struct strings *list, const char *text)
{
    if (!image_list_has(list->items, list->count, text))
        strings_add(list, text_copy(text));
}

/* End `path` at its first symbolic link, because a sync sends or omits only the link itself. */
static void cut_at_link(const char *root, char *path)
{
    for (char *slash = path; (slash = strchr(slash, '/')); slash++) {
        owned(free) char *parent = text_format("%s/%.*s", root, (int)(slash - path), path);
        struct stat status;
        if (lstat(parent, &status) == 0 && S_ISLNK(status.st_mode)) {
            *slash = '\0';
            return;
        }
    }
}

static bool is_written_by_job(const struct name_search *self, const char *path)
{
    for (size_t i = 0; i < self->written.count; i++)
        if (path_is_within(path, self->written.items[i]))
            return true;
    return false;
}

static bool is_shell_script(const char *path)
{
    owned(fd_close) int fd = open(path, O_RDONLY | O_CLOEXEC);
    char line[SHEBANG_BYTES] = "";

    if (fd >= 0)
        files_read_up_to(fd, line, sizeof(line) - 1);
    line[strcspn(line, "\n")] = '\0';
    return command_word_is(path, "*.@(sh|bash|sbatch|slurm)") ||
           fnmatch("#!*[/ ]?(ba|da|z)sh?( *)", line, FNM_EXTMATCH) == 0;
}

/* A path with a variable or a pattern stands for its directory: data/$i.csv names data. */
static void search_path(struct name_search *self, const char *text, bool is_written)
{
    bool is_in_workdir = fnmatch(IN_WORKDIR, text, FNM_EXTMATCH) == 0;
    owned(free) char *path = plain_path(NULL, is_in_workdir ? strchr(text, '/') + 1 : text);
    struct stat status = { .st_mode = 0 };

    while (strpbrk(path, "$*?[{") && strchr(path, '/'))
        *strrchr(path, '/') = '\0';
    if (!path_is_safe(path))
        return;
    cut_at_link(self->root, path);
    owned(free) char *absolute = text_format("%s/%s", self->root, path);
    if (stat(absolute, &status) < 0 && errno != EACCES) /* a dataset opens only to its jobs */
        return;
    if (map_get(self->packed, key_of(path, strlen(path)))) {
        if (S_ISREG(status.st_mode) && is_shell_script(absolute))
            add_once(&self->scripts, absolute);
    } else if (has_contents(absolute) && !is_written_by_job(self, path)) {
        add_once(is_written ? &self->written : self->omitted, path);
    }
}

static bool has_substitution(const char *word)
{
    return fnmatch("*@([$<]\\(|`)*", word, FNM_EXTMATCH) == 0;
}

/* A word may contain paths, as in --config=a.yaml, <input and "$(cat token)". */
static void search_word(struct name_search *self, const char *word, bool is_written)
{
    const char *separators = has_substitution(word) ? "=,:<>()`|; \t" : "=,:<>";
    owned(free) char *unquoted = memory_new(strlen(word) + 1);

    for (char *end = unquoted; *word; word++)
        if (*word != '"' && *word != '\'')
            *end++ = *word;
    is_written |= fnmatch("@(*([0-9&])>|" OUTPUT_NAME "=)*", unquoted, NAME_MATCH) == 0;
    bool has_key = fnmatch("+([-+._[:alnum:]])=*", unquoted, FNM_EXTMATCH) == 0;
    for (char *rest = has_key ? strchr(unquoted, '=') + 1 : unquoted; rest;)
        search_path(self, strsep(&rest, separators), is_written);
}

/* `text` is the index of shell text, which has its own statements; or 0. */
static void search_words(struct name_search *self, char *const *words, size_t count, size_t text)
{
    for (size_t i = 0; i < count; i++) {
        const char *before = i > 0 ? words[i - 1] : "";
        bool is_written = fnmatch("@(*>|-o|-" OUTPUT_NAME ")", before, NAME_MATCH) == 0 ||
                          command_word_is(words[0], "@(mkdir|rm|tee|touch)") ||
                          (i + 1 == count && command_word_is(words[0], "@(cp|mv|rsync)"));
        bool is_printed = command_word_is(words[0], "@(echo|printf)") && !strchr(words[i], '>') &&
                          !has_substitution(words[i]);
        bool is_text = is_printed || (text && i == text);
        bool is_command_name = i == 0 && !strpbrk(words[i], "/=<");
        if (is_written || !(is_text || is_command_name))
            search_word(self, words[i], is_written);
    }
}

static void search_program(struct name_search *self, const Wafer__Program *program)
{
    owned(command_line_done) struct command_line line;
    owned(strings_done) struct strings call = { NULL, 0 };

    command_line_parse(program, &line);
    for (size_t i = 0; i < line.count; i++) {
        const struct statement *each = &line.statements[i];
        search_words(self, each->words.items, each->words.count, each->text);
    }
    strings_add_all(&call, "script", NULL);
    for (size_t i = 0; i < program->n_args; i++)
        strings_add_all(&call, program->args[i], NULL);
    search_words(self, call.items, call.count, 0);
}

void omitted_add_named(const char *root, const struct map *packed, const Wafer__Program *program,
                       struct strings *paths)
{
    struct name_search self = { root, packed, .omitted = paths };

    search_program(&self, program);
    for (size_t i = 0; i < self.scripts.count && i < SCRIPTS_MAX; i++) {
        owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
        Wafer__Program called = WAFER__PROGRAM__INIT;
        if (files_read_path(AT_FDCWD, self.scripts.items[i], SCRIPT_BYTES, &bytes) < 0)
            continue;
        called.script = buffer_text(&bytes);
        search_program(&self, &called);
        free(called.script);
    }
    strings_done(&self.written);
    strings_done(&self.scripts);
}

char *omitted_names(const struct strings *paths)
{
    return list_names(&(struct survey){ .files = *paths });
}
