#include "model/image/engine_command.h"

#include <fnmatch.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"

/* Most options of Docker and Podman take a value, and most of Apptainer's take none. */
#define DOCKER_FLAGS                                                                               \
    "@(-+([ditqP])|--@(rm|rmi|init|detach|interactive|tty|privileged|read-only|quiet|replace|"     \
    "rootfs|env-host|sig-proxy|publish-all|oom-kill-disable|no-*))"
#define APPTAINER_VALUES                                                                           \
    "@(-[BHSWo]|--@(bind|mount|env|env-file|home|pwd|cwd|overlay|workdir|scratch|app|no-mount|"    \
    "hostname|network|security))"

static bool is(const char *word, const char *pattern)
{
    return fnmatch(pattern, word, FNM_EXTMATCH) == 0;
}

/* The position of the first option, or 0. */
static size_t find_engine(char *const *words, size_t count, struct engine_command *ret)
{
    for (size_t i = 0; i < count; i++) {
        ret->is_apptainer = is(words[i], "?(*/)@(apptainer|singularity)");
        if (!ret->is_apptainer && !is(words[i], "?(*/)@(docker|podman)"))
            continue;
        size_t verb = i + 1;
        while (verb < count && is(words[verb], "@(-*|container)"))
            verb++;
        ret->engine = i;
        if (verb < count && is(words[verb], ret->is_apptainer ? "@(exec|run)" : "run"))
            return verb + 1;
    }
    return 0;
}

static void read_option(struct engine_command *command, const char *name, const char *value)
{
    if (value && is(name, "@(-v|--volume|-B|--bind|--mount)"))
        strings_add(&command->mounts, text_copy(value));
    else if (value && is(name, "@(-e|--env)"))
        strings_add(&command->variables, text_copy(value));
    else if (is(name, "--env-file"))
        command->has_variable_file = true;
    else if (is(name, "--env-host"))
        command->inherits_variables = true;
    else if (is(name, "@(-*([a-zA-Z])[eC]*([a-zA-Z])|--cleanenv|--containall|--compat)"))
        command->inherits_variables = false;
}

bool engine_command_parse(char *const *words, size_t count, struct engine_command *ret)
{
    *ret = (struct engine_command){ .engine = 0 };
    size_t i = find_engine(words, count, ret);

    if (!i)
        return false;
    ret->inherits_variables = ret->is_apptainer;
    for (; i < count && *words[i] == '-'; i++) {
        const char *equals = strchr(words[i], '='), *value = equals ? equals + 1 : NULL;
        owned(free) char *name = text_copy_length(words[i], strcspn(words[i], "="));
        bool takes_value = ret->is_apptainer ? is(name, APPTAINER_VALUES) : !is(name, DOCKER_FLAGS);
        if (takes_value && !value && i + 1 < count)
            value = words[++i];
        read_option(ret, name, value);
    }
    ret->image = i;
    return i < count;
}

void engine_command_donep(struct engine_command *command)
{
    strings_done(&command->mounts);
    strings_done(&command->variables);
}
