#include "cli/spec/code/editable.h"

#include <dirent.h>
#include <fnmatch.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "io/git.h"
#include "io/python.h"
#include "io/system.h"
#include "model/file_index.h"
#include "model/job/program.h"
#include "model/message.h"
#include "model/program_resources.h"

/* Further modules are still found through python_path. */
enum { MODULES_MAX = 200 };

struct search {
    const char *root;
    Wafer__CodeSnapshot *snapshot;
    const char *site_packages; /* that is being read, or NULL */
    char **outside;
};

bool editable_add_pair(Wafer__KeyValue ***pairs, size_t *count, const char *key, const char *value)
{
    for (size_t i = 0; i < *count; i++)
        if (strcmp((*pairs)[i]->key, key) == 0)
            return false;
    Wafer__KeyValue *pair = message_create(&wafer__key_value__descriptor);
    pair->key = text_copy(key);
    pair->value = text_copy(value);
    *pairs = memory_resize(*pairs, *count + 1, sizeof(void *));
    (*pairs)[(*count)++] = pair;
    return true;
}

static bool exists(const char *directory, const char *name, const char *suffix)
{
    owned(free) char *path = text_format("%s/%s%s", directory, name, suffix);

    return access(path, F_OK) == 0;
}

/* NULL if it is missing, outside the root or in an environment. */
static char *relative_path(const struct search *self, const char *path)
{
    owned(free) char *real = *path == '/' ? realpath(path, NULL) : NULL;
    /* A cluster's modules also use PYTHONPATH, so an entry counts only in a repository. */
    bool is_source =
        real && !strstr(real, "-packages") && (self->site_packages || git_may_track(real));

    if (is_source && !path_is_within(real, self->root) && !*self->outside)
        *self->outside = text_copy(real);
    if (!real || !path_is_within(real, self->root) || is_in_python_environment(self->root, real))
        return NULL;
    return text_copy(real[strlen(self->root)] ? real + strlen(self->root) + 1 : ".");
}

static void add_module(const struct search *self, const char *name, const char *path)
{
    owned(free) char *relative = relative_path(self, path);
    bool is_hidden = self->site_packages && (exists(self->site_packages, name, "/__init__.py") ||
                                             exists(self->site_packages, name, ".py"));

    if (relative && !is_hidden && self->snapshot->n_modules < MODULES_MAX)
        editable_add_pair(&self->snapshot->modules, &self->snapshot->n_modules, name, relative);
}

static void add_directory(const struct search *self, const char *path)
{
    owned(free) char *relative = relative_path(self, path);
    owned(free) struct dirent **entries = NULL;

    /* The strict mode of setuptools makes a tree of links, which the job's import hook follows. */
    if (!relative || strstr(relative, "__editable__"))
        return;
    for (size_t i = 0; i < self->snapshot->n_python_path; i++)
        if (strcmp(self->snapshot->python_path[i], relative) == 0)
            return;
    MESSAGE_APPEND(self->snapshot, python_path, TAKE(relative));
    for (int i = 0, count = scandir(path, &entries, NULL, alphasort); i < count; i++) {
        owned(free) struct dirent *entry = entries[i];
        owned(free) char *name = text_copy_length(entry->d_name, strcspn(entry->d_name, "."));
        owned(free) char *file = text_format("%s/%s", path, entry->d_name);
        bool is_module = fnmatch("@(.py|*.so)", entry->d_name + strlen(name), FNM_EXTMATCH) == 0;
        bool is_package = !entry->d_name[strlen(name)] && exists(file, "__init__", ".py");
        if ((is_module || is_package) && variable_name_is_valid(name, strlen(name)))
            add_module(self, name, file);
    }
}

/* setuptools writes {'name': '/path'}, and the library editables ('name', '/path/__init__.py'). */
static void read_finder(const struct search *self, const char *text)
{
    char name[256], path[PATH_MAX];

    for (; (text = strchr(text, '\'')); text++) {
        if (sscanf(text, "'%255[A-Za-z0-9_.]'%*[:,] '%4095[^']", name, path) != 2)
            continue;
        if (fnmatch("*/__init__.py", path, 0) == 0)
            *strrchr(path, '/') = '\0';
        owned(free) char *file = text_format("%s%s", path, access(path, F_OK) == 0 ? "" : ".py");
        add_module(self, name, file);
    }
}

/* `directory` followed by `rest` is the environment's prefix. */
static void read_environment(struct search self, const char *directory, const char *rest)
{
    owned(free) char *pattern = text_format(
        "%s%s/lib/python3*/{site,dist}-packages/{*.pth,_*editable_*.py}", directory ?: "", rest);
    glob_t found;

    if (!directory || glob(pattern, GLOB_BRACE, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        char *path = found.gl_pathv[i];
        owned(free) char *text = text_of_file("%s", path);
        bool is_finder = fnmatch("*.py", path, 0) == 0;
        *strrchr(path, '/') = '\0';
        self.site_packages = path;
        if (is_finder)
            read_finder(&self, text);
        for (char *lines = text, *line; !is_finder && (line = strsep(&lines, "\r\n"));)
            add_directory(&self, line);
    }
    globfree(&found);
}

static void read_environment_of(struct search self, const char *search_path, const char *command)
{
    owned(free) char *file =
        strchr(command, '/') ? text_copy(command) : executable_find(search_path, command);

    if (!file)
        return;
    *strrchr(file, '/') = '\0';
    read_environment(self, file, "/..");
}

char *editable_find(const char *root, Wafer__Program *program)
{
    char *outside = NULL;
    const struct search self = { root, program->snapshot, NULL, &outside };
    const char *search_path = program_variable(program, "PATH") ?: getenv("PATH") ?: "";
    owned(free) char *python_path = text_copy(program_variable(program, "PYTHONPATH"));

    for (char *rest = python_path, *entry; (entry = strsep(&rest, ":"));)
        add_directory(&self, entry);
    if (program->n_command)
        read_environment_of(self, search_path, program->command[0]);
    read_environment_of(self, search_path, "python3");
    read_environment(self, root, "/{.venv,venv}");
    read_environment(self, getenv("HOME"), "/.local");
    return outside;
}
