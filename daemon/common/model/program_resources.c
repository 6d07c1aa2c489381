#include "model/program_resources.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/number.h"
#include "model/message.h"

static size_t index_of(const Wafer__Program *program, const char *name)
{
    size_t i = 0;

    while (i < program->n_env && strcmp(program->env[i]->key, name) != 0)
        i++;
    return i;
}

const char *program_variable(const Wafer__Program *program, const char *name)
{
    size_t i = index_of(program, name);

    return i < program->n_env ? program->env[i]->value : NULL;
}

void program_set_variable(Wafer__Program *program, const char *name, char *value)
{
    size_t i = index_of(program, name);

    if (i == program->n_env) {
        Wafer__KeyValue *variable = message_create(&wafer__key_value__descriptor);
        variable->key = text_copy(name);
        MESSAGE_APPEND(program, env, variable);
    }
    free(program->env[i]->value);
    program->env[i]->value = value;
    if (value)
        return;
    protobuf_c_message_free_unpacked(&program->env[i]->base, NULL);
    memmove(program->env + i, program->env + i + 1, (--program->n_env - i) * sizeof(void *));
}

const char *sync_directory_of(const Wafer__JobSpec *spec)
{
    return spec && spec->program && program_variable(spec->program, SYNC_SOURCE_VARIABLE)
               ? program_variable(spec->program, SYNC_DIRECTORY_VARIABLE)
               : NULL;
}

bool program_is_above_dataset(const Wafer__Program *program, const char *dataset)
{
    owned(free) char *names =
        program ? text_copy(program_variable(program, CONTAINED_DATA_VARIABLE)) : NULL;

    for (char *rest = names, *name; (name = strsep(&rest, ","));)
        if (strcmp(name, dataset) == 0)
            return true;
    return false;
}

uint32_t program_batch_number(const Wafer__Program *program, const char *name)
{
    const char *value = program->batch ? program_variable(program, name) : NULL;
    const char *colon = value ? strrchr(value, ':') : NULL;
    uint64_t number = 0;

    if (value)
        number_parse_whole(colon ? colon + 1 : value, INT32_MAX, &number);
    return (uint32_t)number;
}

uint32_t program_systems_per_node(const Wafer__Program *program)
{
    return program->batch && program->batch->systems_per_node ? program->batch->systems_per_node
                                                              : 1;
}

uint32_t program_whole_nodes(const Wafer__JobSpec *spec)
{
    const Wafer__Batch *batch = spec->program ? spec->program->batch : NULL;

    if (!batch || !batch->exclusive || !batch->systems_per_node || !spec->systems ||
        !spec->systems->has_min)
        return 0;
    return spec->systems->count / batch->systems_per_node;
}

void program_resize_nodes(Wafer__Program *program, uint32_t gpus)
{
    if (program->ranks_per_system)
        program->ranks_per_system =
            (program->ranks_per_system * program_systems_per_node(program) + gpus - 1) / gpus;
    SET(program->batch, systems_per_node, gpus);
    program_set_variable(program, "SLURM_GPUS_ON_NODE", text_format("%u", gpus));
}

uint32_t program_task_count(const Wafer__Program *program, uint32_t systems)
{
    uint32_t ranks = systems * (program->ranks_per_system ? program->ranks_per_system : 1);
    uint32_t nodes = systems / program_systems_per_node(program);
    uint32_t each = program_batch_number(program, "SLURM_NTASKS_PER_NODE"),
             all = program_batch_number(program, "SLURM_NTASKS");

    if (!program->batch)
        return ranks;
    return each ? each * nodes : !all ? nodes : all < ranks ? all : ranks;
}

static uint32_t gpu_count(const Wafer__Program *program, uint32_t systems)
{
    return program_batch_number(program, "SLURM_GPUS_ON_NODE") * systems /
           program_systems_per_node(program);
}

struct share {
    uint32_t nodes, tasks, gpus;
};

static uint32_t cpus_of(const Wafer__Program *program, struct share share)
{
    uint32_t each = program->cpus_per_task ? program->cpus_per_task
                                           : program_batch_number(program, "SLURM_CPUS_PER_TASK");

    return each ? each * share.tasks
                : program_batch_number(program, "SLURM_CPUS_PER_GPU") * share.gpus;
}

static uint64_t memory_bytes_of(const Wafer__Program *program, struct share share)
{
    uint64_t nodes = share.nodes, cpus = cpus_of(program, share);
    uint64_t mebibytes = nodes * program_batch_number(program, "SLURM_MEM_PER_NODE");

    if (program->memory)
        return nodes * (uint64_t)program->memory->bytes;
    if (!mebibytes)
        mebibytes =
            (cpus ? cpus : share.tasks) * program_batch_number(program, "SLURM_MEM_PER_CPU");
    if (!mebibytes)
        mebibytes = (uint64_t)share.gpus * program_batch_number(program, "SLURM_MEM_PER_GPU");
    return mebibytes << 20;
}

static struct share host_share(const Wafer__Program *program, uint32_t systems)
{
    return (struct share){ .nodes =
                               program->batch ? systems / program_systems_per_node(program) : 1,
                           .tasks = program_task_count(program, systems),
                           .gpus = gpu_count(program, systems) };
}

uint32_t program_cpus(const Wafer__Program *program, uint32_t systems)
{
    bool is_exclusive = program->batch && program->batch->exclusive;

    return is_exclusive ? 0 : cpus_of(program, host_share(program, systems));
}

uint32_t program_scheduled_cpus(const Wafer__Program *program, uint32_t systems, bool in_cpu_pool)
{
    const struct share share = host_share(program, systems);
    uint32_t cpus = cpus_of(program, share);
    bool counts_tasks = in_cpu_pool || program_batch_number(program, "SLURM_NTASKS") ||
                        program_batch_number(program, "SLURM_NTASKS_PER_NODE");

    return cpus || !counts_tasks ? cpus : share.tasks;
}

uint64_t program_memory_bytes(const Wafer__Program *program, uint32_t systems)
{
    return memory_bytes_of(program, host_share(program, systems));
}

bool program_requests_all_memory(const Wafer__Program *program)
{
    const char *size = program->batch ? program_variable(program, "SLURM_MEM_PER_NODE") : NULL;

    return size && strcmp(size, "0") == 0;
}

struct node_request program_node_request(const Wafer__Program *program, uint32_t systems)
{
    uint32_t size = program_systems_per_node(program), nodes = (systems + size - 1) / size;
    uint32_t all = program_batch_number(program, "SLURM_NTASKS");
    struct share share = host_share(program, size);

    if (all && !program_batch_number(program, "SLURM_NTASKS_PER_NODE"))
        share.tasks = (all + nodes - 1) / nodes;
    return (struct node_request){ .tasks = program->batch ? share.tasks : 0,
                                  .cpus = cpus_of(program, share),
                                  .gpus = program->batch ? share.gpus : program->gpus_per_system,
                                  .memory_bytes = memory_bytes_of(program, share) };
}

bool program_has_task_directories(const Wafer__Program *program)
{
    return program->workdir && (strstr(program->workdir, "${WAFER_ARRAY_INDEX}") ||
                                strstr(program->workdir, "$WAFER_ARRAY_INDEX"));
}
