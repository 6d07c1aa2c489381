#include "cli/personal/remote_pools.h"

#include <fcntl.h>
#include <string.h>

#include "base/memory.h"
#include "batch/sent_variables.h"
#include "io/files.h"
#include "model/job/program.h"
#include "model/program_resources.h"

const Wafer__SlurmPool *remote_pool_named(const Wafer__Site *site, const char *name)
{
    for (size_t i = 0; site && name && i < site->n_pools; i++)
        if (strcmp(site->pools[i]->name, name) == 0 && site->pools[i]->slurm)
            return site->pools[i]->slurm->ssh ? site->pools[i]->slurm : NULL;
    return NULL;
}

Wafer__Site *remote_pools_site(const struct command *command)
{
    owned(site_free) Wafer__Site *site = personal_site_of(command);

    for (size_t i = 0; site && i < site->n_pools; i++)
        if (remote_pool_named(site, site->pools[i]->name))
            return TAKE(site);
    return NULL;
}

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

char *remote_pools_allow_settings(const struct command *command, Wafer__JobSpec *spec)
{
    Wafer__Program *program = spec->program;
    owned(site_free) Wafer__Site *site = program ? remote_pools_site(command) : NULL;
    owned(buffer_done) struct buffer file = BUFFER_EMPTY, sent = BUFFER_EMPTY, note = BUFFER_EMPTY;
    owned(strings_done) struct strings kept = { NULL, 0 };

    if (!site)
        return NULL;
    program_set_variable(program, SENDS_SETTINGS_VARIABLE, text_copy("1"));
    const char *path = program->env_file ?: program_variable(program, ENVIRONMENT_FILE_VARIABLE);
    const char *pool = spec->queue ?: site->pools[0]->name;
    if (!remote_pool_named(site, pool) && spec->fallback)
        pool = spec->fallback->pool;
    if (!path || !remote_pool_named(site, pool) ||
        files_read_path(AT_FDCWD, path, PROGRAM_ENV_FILE_BYTES, &file) < 0)
        return NULL;
    variables_divide(&file, false, &sent, &kept);
    for (size_t i = 0; i < kept.count; i++)
        if (!arrives(program, &sent, kept.items[i]))
            buffer_format(&note, " %s", kept.items[i]);
    owned(free) char *names = buffer_text(&note);
    return *names ? text_format("these variables are not sent to pool %s (use --env for a setting, "
                                "and --secret for a secret):%s",
                                pool, names)
                  : NULL;
}
