#include "code/code_reads.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "base/variable_use.h"
#include "code/code_search.h"
#include "io/files.h"
#include "model/program_resources.h"

enum { FILE_BYTES = 1 << 20, FILES_MAX = 2000, ENTRIES_MAX = 10000 };
enum { CALL_BYTES = 48 }; /* from "env" to the name in os.environ.get(, which may end its line */

/* ---- one text ---- */

static bool is_name_byte(char byte)
{
    return isalnum((unsigned char)byte) || byte == '_';
}

static bool follows(const char *text, const char *at, const char *prefix)
{
    size_t length = strlen(prefix);

    return (size_t)(at - text) >= length && strncmp(at - length, prefix, length) == 0;
}

static bool has_no_effect(const char *text, const char *at)
{
    while (at > text && at[-1] != '\n')
        at--;
    at += strspn(at, " \t");
    bool is_one_command = strcspn(at, ";&|>(`\n") == strcspn(at, "\n");

    return *at == '#' || (strncmp(at, "echo ", strlen("echo ")) == 0 && is_one_command);
}

/* As in os.environ["NAME"] and getenv('NAME'). */
static bool is_looked_up(const char *text, const char *at, const char *end)
{
    size_t length = at - text < CALL_BYTES ? (size_t)(at - text) : CALL_BYTES;

    if (!length || !strchr("\"'", at[-1]) || *end != at[-1])
        return false;
    owned(free) char *before = text_copy_length(at - length, length);
    return strcasestr(before, "env");
}

/* NAME=${NAME:-x} reads it first. */
static bool is_assigned(const char *text, const char *at, const char *name)
{
    const char *end = at + strlen(name);

    if (*end != '=' || (at > text && !strchr(" \t\n;&|(", at[-1])))
        return follows(text, at, "for ");
    owned(free) char *value = text_copy_length(end, strcspn(end, "\n;"));
    for (const char *use = value; (use = strchr(use, '$')); use++)
        if (variable_use_is(variable_use_at(use), name))
            return false;
    return true;
}

enum variable_role variable_role_in(const char *text, bool is_shell, const char *name)
{
    for (const char *at = text; *name && (at = strstr(at, name)); at++) {
        const char *end = at + strlen(name);
        if ((at > text && is_name_byte(at[-1])) || is_name_byte(*end))
            continue;
        enum variable_role role = VARIABLE_UNUSED;
        if (follows(text, at, "$") || follows(text, at, "${") || follows(text, at, "env:"))
            role = VARIABLE_IS_READ;
        else if (is_looked_up(text, at, end))
            role =
                strncmp(end + 1, "] = ", strlen("] = ")) == 0 ? VARIABLE_IS_SET : VARIABLE_IS_READ;
        else if (is_shell && is_assigned(text, at, name))
            role = VARIABLE_IS_SET;
        if (role && !has_no_effect(text, at))
            return role;
    }
    return VARIABLE_UNUSED;
}

/* ---- the files ---- */

struct walk {
    const Wafer__Program *program;
    int directory;
    size_t count;
    code_text_fn *each;
    void *userdata;
};

static int on_file(void *userdata, const char *path, char **ret_text)
{
    struct walk *walk = userdata;
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;

    if (walk->count++ == FILES_MAX)
        return -E2BIG;
    if (files_read_path(walk->directory, path, FILE_BYTES, &bytes) == 0)
        *ret_text = buffer_text(&bytes);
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

    return program_variable(walk->program, name);
}

void code_each_text(const Wafer__JobSpec *spec, const char *directory, code_text_fn *each,
                    void *userdata)
{
    static const struct code_search_ops ops = { .on_file = on_file,
                                                .variable = variable,
                                                .on_absent = on_absent };
    owned(fd_close) int root = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    struct walk walk = { spec->program, root, .each = each, .userdata = userdata };

    if (root >= 0)
        code_search(&(struct code_query){ spec, root, .skips_comments = true,
                                          .finds_variable_files = true, .entries_max = ENTRIES_MAX,
                                          .ops = &ops, .userdata = &walk });
}

/* ---- a job ---- */

struct roles {
    const struct strings *names;
    enum variable_role *items; /* for each name, the highest so far */
};

/* `path` is NULL for shell text of the job file. */
static void note_roles(void *userdata, const char *path, const char *text)
{
    struct roles *roles = userdata;

    if (!text)
        return;
    bool is_shell = !path || fnmatch(SHELL_FILES, basename(path), FNM_EXTMATCH) == 0 ||
                    fnmatch("*.@(env|sbatch|slurm)", path, FNM_EXTMATCH) == 0;
    for (size_t i = 0; i < roles->names->count; i++) {
        enum variable_role role = variable_role_in(text, is_shell, roles->names->items[i]);
        if (role > roles->items[i])
            roles->items[i] = role;
    }
}

struct strings code_variables_read(const Wafer__JobSpec *spec, const char *directory,
                                   const struct strings *names)
{
    const Wafer__Program *program = spec->program;
    owned(free) enum variable_role *items = memory_new((names->count + 1) * sizeof(*items));
    struct roles roles = { names, items };
    struct strings read = { NULL, 0 };

    note_roles(&roles, NULL, program->script);
    note_roles(&roles, NULL, program->workdir);
    note_roles(&roles, NULL, spec->checkpoint ? spec->checkpoint->output_dir : NULL);
    for (size_t i = 0; i < program->n_command; i++)
        note_roles(&roles, NULL, program->command[i]);
    for (size_t i = 0; i < program->n_args; i++)
        note_roles(&roles, NULL, program->args[i]);
    for (size_t i = 0; i < program->n_env; i++)
        note_roles(&roles, NULL, program->env[i]->value);
    if (names->count)
        code_each_text(spec, directory, note_roles, &roles);
    for (size_t i = 0; i < names->count; i++)
        if (items[i] == VARIABLE_IS_READ)
            strings_add_all(&read, names->items[i], NULL);
    return read;
}
