#include "cli/personal/cluster_variables.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>

#include "base/hint.h"
#include "base/memory.h"
#include "base/ssh_command.h"
#include "batch/sent_variables.h"
#include "cli/options/message.h"
#include "cli/personal/cluster_paths.h"
#include "cli/personal/remote_pools.h"
#include "code/code_reads.h"
#include "io/files.h"
#include "model/job/program.h"
#include "model/message.h"
#include "model/program_resources.h"
#include "model/trainer/adapt.h"

/* These locate software or a cache on one machine, and a script's `module load` may set them. */
#define SOFTWARE_NAME                                                                              \
    "@(*_HOME|*CACHE*|@(LD|CUDA|ROCM|MPI)_*|@(PYTHON|C|CLASS|LIBRARY_|PKG_CONFIG_|*_INCLUDE_)"     \
    "PATH|T?(E)MP)"

/* Its arguments are the pool's setup and the names. */
#define PRINT_UNSET                                                                                \
    "setup=$1; shift; names=$*; set --; eval \"$setup\" >/dev/null; set +eu; for name in $names; " \
    "do printenv $name >/dev/null || echo " CLUSTER_MISSING "$name.; done"

/* The job gets a variable of its job file, a secret or a named variable in any case. */
static bool arrives(const Wafer__Program *program, const struct buffer *sent, const char *name)
{
    const char *entries = (const char *)buffer_data(sent);
    bool is_set = program_variable(program, name);

    for (size_t i = 0; i < program->n_secrets; i++)
        is_set |= strcmp(program->secrets[i], name) == 0;
    for (size_t at = 0; at < sent->length; at += strlen(entries + at) + 1)
        is_set |=
            strncmp(entries + at, name, strlen(name)) == 0 && entries[at + strlen(name)] == '=';
    return is_set;
}

struct destination {
    const Wafer__Site *site;
    const char *pool;
    const char *file;     /* of the job's variables */
    Wafer__JobSpec *spec; /* as it runs there */
};

static struct strings list_kept(const struct destination *to)
{
    owned(buffer_done) struct buffer file = BUFFER_EMPTY, sent = BUFFER_EMPTY;
    owned(strings_done) struct strings all = { NULL, 0 };
    struct strings kept = { NULL, 0 };

    if (files_read_path(AT_FDCWD, to->file, PROGRAM_ENV_FILE_BYTES, &file) == 0)
        variables_divide(&file, false, &sent, &all);
    for (size_t i = 0; i < all.count; i++)
        if (!arrives(to->spec->program, &sent, all.items[i]))
            strings_add_all(&kept, all.items[i], NULL);
    return kept;
}

/* A program that lacks a secret fails by itself, or finds one in a file on the cluster. */
static bool may_change_result(const Wafer__SlurmPool *pool, const char *name)
{
    for (size_t i = 0; i < pool->n_env; i++)
        if (strcmp(pool->env[i]->key, name) == 0)
            return false;
    return env_name_is_valid(name) && !variable_may_be_secret(name) &&
           fnmatch(SOFTWARE_NAME, name, FNM_EXTMATCH) != 0;
}

/* A cluster may share the home directory, or have its own value of a variable such as SCRATCH. */
static char *ask_for_unset(const struct destination *to, const struct strings *names)
{
    owned(buffer_done) struct buffer script = BUFFER_EMPTY;

    shell_quote(&script, "[ -r ", to->file);
    shell_quote(&script, " ] || bash -lc ", PRINT_UNSET);
    shell_quote(&script, " bash ", remote_pool_named(to->site, to->pool)->setup ?: "");
    for (size_t i = 0; i < names->count; i++)
        shell_quote(&script, " ", names->items[i]);
    buffer_append_text(&script, " </dev/null\n");
    owned(free) char *text = buffer_text(&script);
    return cluster_paths_ask(to->site, to->pool, text);
}

/* With ${MODEL:-gpt2}, the job would run another experiment and succeed. */
static int check_read(const struct command *command, const struct destination *to,
                      const char *directory, const struct strings *kept)
{
    owned(strings_done) struct strings settings = { NULL, 0 };
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;

    for (size_t i = 0; i < kept->count; i++)
        if (may_change_result(remote_pool_named(to->site, to->pool), kept->items[i]))
            strings_add_all(&settings, kept->items[i], NULL);
    owned(strings_done) struct strings read = code_variables_read(to->spec, directory, &settings);
    owned(free) char *answer = read.count ? ask_for_unset(to, &read) : NULL;
    for (size_t i = 0; i < read.count; i++) {
        owned(free) char *line = text_format(CLUSTER_MISSING "%s.", read.items[i]);
        if (!answer || strstr(answer, line))
            buffer_format(&list, "%s%s", list.length ? ", " : "", read.items[i]);
    }
    owned(free) char *names = buffer_text(&list);
    if (!*names)
        return 0;
    return message_fail(command, answer ? EXIT_DATA : EXIT_UNREACHABLE,
                        "the job reads %s, which pool %s does not get from this shell, and %s" HINT
                        "send a value with --env NAME[=VALUE] or --secret NAME, set it in the "
                        "pool's setup, or unset it here",
                        names, to->pool,
                        answer ? "does not set itself" : "its login node does not answer");
}

static char *describe_kept(const char *pool, const struct strings *kept)
{
    struct buffer note = BUFFER_EMPTY;

    buffer_format(&note,
                  "these variables are not sent to pool %s (use --env for a setting, and --secret "
                  "for a secret):",
                  pool);
    for (size_t i = 0; i < kept->count; i++)
        buffer_format(&note, " %s", kept->items[i]);
    return buffer_text(&note);
}

int cluster_variables_check(const struct command *command, Wafer__JobSpec *spec, char **ret_note)
{
    Wafer__Program *program = spec->program;
    owned(site_free) Wafer__Site *site = program ? remote_pools_site(command) : NULL;

    if (!site)
        return 0;
    program_set_variable(program, SENDS_SETTINGS_VARIABLE, text_copy("1"));
    const char *file = program->env_file ?: program_variable(program, ENVIRONMENT_FILE_VARIABLE);
    const char *pool = spec->queue ?: site->pools[0]->name;
    if (!remote_pool_named(site, pool) && spec->fallback)
        pool = spec->fallback->pool;
    if (!file || !remote_pool_named(site, pool))
        return 0;
    const struct destination to = { site, pool, file, MESSAGE_COPY(spec) };
    program_adapt(to.spec, pool);
    owned(strings_done) struct strings kept = list_kept(&to);
    int exit = check_read(command, &to, program->workdir ?: ".", &kept);
    wafer__job_spec__free_unpacked(to.spec, NULL);
    if (!exit && kept.count)
        *ret_note = describe_kept(pool, &kept);
    return exit;
}
