#include "code/code_reads.h"

#include <ctype.h>
#include <fnmatch.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/variable_use.h"
#include "code/code_search.h"
#include "code/code_texts.h"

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
        code_each_text(spec, directory, NULL, note_roles, &roles);
    for (size_t i = 0; i < names->count; i++)
        if (items[i] == VARIABLE_IS_READ)
            strings_add_all(&read, names->items[i], NULL);
    return read;
}
