#include "exec/environment/gpu_variables.h"

#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "exec/environment/environment.h"
#include "exec/isolation/engines.h"
#include "gpu/devices.h"
#include "gpu/vendor.h"
#include "model/program_resources.h"
#include "spool/gpus.h"

/* The first value that the job's systems give to `name`, or to any device variable if `name` is
 * NULL. NULL if there is none. */
static const char *pool_value(const Wafer__RunLaunch *launch, const char *name)
{
    for (size_t i = 0; i < launch->n_systems; i++)
        for (size_t j = 0; j < launch->systems[i]->n_env; j++)
            if (name ? strcmp(launch->systems[i]->env[j]->key, name) == 0
                     : devices_is_variable(launch->systems[i]->env[j]->key))
                return launch->systems[i]->env[j]->value;
    return NULL;
}

bool gpu_variables_drop(const Wafer__RunLaunch *launch, const char *entry)
{
    owned(free) char *name = text_copy_length(entry, strcspn(entry, "="));
    const char *assigned = devices_is_variable(name) ? pool_value(launch, NULL) : NULL;

    return assigned && (*assigned || launch->in_cpu_pool);
}

bool gpu_variables_ignore(const Wafer__RunLaunch *launch, const char *name)
{
    for (const char *const *selector = device_selectors; *selector; selector++)
        if (strcmp(name, *selector) == 0)
            return gpu_variables_drop(launch, name);
    return false;
}

/* Whether `text` has Docker's option for all GPUs of the host, outside a comment. */
static bool requests_all_gpus(const char *text)
{
    owned(free) char *copy = text_copy(text);

    for (char *rest = copy, *line; strstr(text, "docker") && (line = strsep(&rest, "\n"));) {
        const char *option = line[strspn(line, " \t")] == '#' ? NULL : strstr(line, "--gpus");
        const char *value = option ? option + strlen("--gpus") : "";
        if (strncmp(value + strspn(value, "= \"'"), "all", 3) == 0)
            return true;
    }
    return false;
}

/* The container is a child of Docker's daemon, so it does not inherit the job's variables. */
static void warn_of_docker(const Wafer__Program *program, const char *holds,
                           struct job_log *job_log)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < program->n_command; i++)
        buffer_format(&text, "%s ", program->command[i]);
    buffer_format(&text, "\n%s", program->script ? program->script : "");
    owned(free) char *all = buffer_text(&text);
    if (requests_all_gpus(all) && !strstr(all, gpu_vendor.variable))
        job_log_warn(
            job_log,
            "'docker run --gpus all' can use the GPUs of other jobs, but the job holds %s; "
            "give the container no other",
            holds);
}

/* The job cannot have indices instead: after the loss of a GPU, one may name another job's GPU. */
static void warn_of_uuids(const Wafer__RunLaunch *launch, const char *held, struct job_log *job_log)
{
    const Wafer__Gpu *gpu = launch->systems[0]->gpu;

    if (gpu && *gpu->uuid && strstr(held, gpu->uuid))
        job_log_warn(job_log,
                     "%s has UUIDs, because this host's GPU indices have changed; some versions of "
                     "vLLM fail on UUIDs, and jobs get indices again when the agent restarts",
                     gpu_vendor.variable);
}

/* Whether a list that the user chose allows the GPUs that the job holds. */
static bool allows(const char *list, const Wafer__RunLaunch *launch, const char *held)
{
    bool has_all = launch->systems[0]->gpu != NULL;

    for (size_t i = 0; has_all && i < launch->n_systems; i++)
        has_all = launch->systems[i]->gpu && devices_include(list, launch->systems[i]->gpu);
    return has_all || strcmp(list, held) == 0;
}

static void warn_of_choice(const struct attempt *attempt, const struct strings *exported,
                           const char *name, const char *holds, struct job_log *job_log)
{
    const Wafer__RunLaunch *launch = attempt->launch;
    const Wafer__Program *program = attempt->spec->program;
    owned(free) char *held = gpus_join(launch, name, 0, launch->n_systems);
    const char *chosen = program_variable(program, name);
    owned(free) char *code = engines_read_program(program);

    if (!chosen && *held) /* a shell's value says nothing about a job without GPUs */
        chosen = environment_get(exported, name);
    if (devices_are_assigned(code, name, held))
        job_log_warn(job_log,
                     "the command sets %s itself, but the job holds %s, so it may use the GPU of "
                     "another job, or none; remove the assignment",
                     name, holds);
    else if (chosen && !allows(chosen, launch, held))
        job_log_warn(job_log,
                     "your %s is ignored, because the job holds %s; to choose a GPU, use "
                     "--gpus MODEL:N, or --set 'systems={count: 1, names: [NAME]}' with a name "
                     "from 'wafer system ls'",
                     name, holds);
}

void gpu_variables_warn(const struct attempt *attempt, const struct strings *exported,
                        struct job_log *job_log)
{
    const Wafer__RunLaunch *launch = attempt->launch;
    const char *const *assigned = device_selectors;

    while (*assigned && !pool_value(launch, *assigned))
        assigned++;
    if (!*assigned)
        return;
    owned(free) char *held = gpus_join(launch, *assigned, 0, launch->n_systems);
    owned(free) char *holds = *held ? text_format("GPU %s", held) : text_copy("no GPU");

    warn_of_docker(attempt->spec->program, holds, job_log);
    warn_of_uuids(launch, held, job_log);
    for (const char *const *name = device_selectors; *name; name++)
        if (pool_value(launch, *name) || gpu_variables_ignore(launch, *name))
            warn_of_choice(attempt, exported, *name, holds, job_log);
}
