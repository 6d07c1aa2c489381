#include "model/trainer/fallback_size.h"

#include <errno.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/message.h"
#include "model/program_resources.h"
#include "model/trainer/adapt.h"
#include "model/trainer/command_line.h"
#include "model/trainer/default_launch.h"

#define KEEP(name) WAFER__FALLBACK_SPEC__KEEP__##name

/* In a pool with one GPU in each system, a node is one system, except for a batch script. */
struct size {
    uint32_t nodes; /* 0: the fewest */
    uint32_t gpus, ranks;
};

bool fallback_has_own_size(const Wafer__JobSpec *spec)
{
    return spec->fallback && (spec->fallback->systems || spec->fallback->gpus);
}

bool fallback_has_size(const Wafer__JobSpec *spec)
{
    return fallback_has_own_size(spec) || (spec->fallback && spec->fallback->keep);
}

uint32_t job_gpu_count(const Wafer__JobSpec *spec, uint32_t systems, uint32_t gpus)
{
    const Wafer__Program *program = spec->program;
    uint32_t each = program && gpus ? program_node_request(program, systems).gpus : 0;

    return each && gpus > 1 ? each * (systems / program_systems_per_node(program)) : gpus * systems;
}

uint32_t job_native_gpus(const Wafer__JobSpec *spec, const char *pool)
{
    owned(command_line_done) struct command_line line = { .count = 0 };

    if (!spec->program)
        return 0;
    Wafer__JobSpec *adapted = MESSAGE_COPY(spec);
    program_adapt(adapted, pool);
    const Wafer__Program *program = adapted->program;
    bool has_gpu_per_rank =
        program->launch == WAFER__PROGRAM__LAUNCH__per_rank || default_launch_is_used(program);
    uint32_t gpus = has_gpu_per_rank ? program->ranks_per_system ?: 1 : 0;
    command_line_parse(program, &line);
    for (size_t i = 0; i < line.count; i++)
        gpus = line.statements[i].launcher ? 0 : gpus;
    wafer__job_spec__free_unpacked(adapted, NULL);
    return gpus;
}

static uint32_t divide_up(uint32_t total, uint32_t parts)
{
    return (total + parts - 1) / parts;
}

static const char *plural(uint32_t count)
{
    return count == 1 ? "" : "s";
}

static bool fits(struct size size, uint32_t nodes, uint32_t node_gpus)
{
    return size.gpus % nodes == 0 && size.ranks % nodes == 0 && size.gpus / nodes <= node_gpus;
}

/* Each node gets the same numbers of GPUs and ranks. */
static int choose_nodes(struct size *size, uint32_t node_gpus, struct diag *diag)
{
    uint32_t most = size->nodes ?: size->gpus;

    for (uint32_t nodes = size->nodes ?: 1; nodes <= most; nodes++)
        if (fits(*size, nodes, node_gpus)) {
            size->nodes = nodes;
            return 0;
        }
    owned(free) char *count = size->nodes ? text_format("%u ", size->nodes) : NULL;
    diag_fail(diag, -EINVAL,
              "%u GPU%s and %u rank%s cannot be spread evenly over %ssystem%s with %u GPU%s",
              size->gpus, plural(size->gpus), size->ranks, plural(size->ranks), count ?: "",
              plural(size->nodes), node_gpus, plural(node_gpus));
    return -EINVAL;
}

/* An elastic job keeps the ratio of its minimum. */
static void set_systems(Wafer__JobSpec *spec, uint32_t count, bool is_elastic)
{
    if (!spec->systems) {
        spec->systems = message_create(&wafer__systems_spec__descriptor);
        spec->systems->count = 1;
    }
    if (is_elastic && spec->systems->has_min && spec->systems->count)
        spec->systems->min = divide_up(spec->systems->min * count, spec->systems->count);
    else
        UNSET(spec->systems, min);
    spec->systems->count = count;
}

static int size_program(Wafer__JobSpec *spec, uint32_t first_gpus, uint32_t gpus, struct diag *diag)
{
    const Wafer__FallbackSpec *fallback = spec->fallback;
    Wafer__Program *program = spec->program;
    uint32_t count = spec->systems ? spec->systems->count : 1;
    struct size size = { fallback->systems ? fallback->systems->count : 0, fallback->gpus,
                         fallback->gpus };

    if (!fallback_has_own_size(spec)) {
        size.gpus = job_gpu_count(spec, count, first_gpus);
        size.ranks = program_task_count(program, count);
        size.nodes = fallback->keep == KEEP(same_nodes) && fits(size, count, gpus) ? count : 0;
    }
    int r = size.gpus ? choose_nodes(&size, gpus, diag) : 0;
    if (r < 0)
        return r;
    UNSET(program, gpus_per_system);
    if (size.gpus) {
        SET(program, gpus_per_system, size.gpus / size.nodes);
        SET(program, ranks_per_system, size.ranks / size.nodes);
    }
    set_systems(spec, size.nodes, !fallback_has_own_size(spec));
    return 0;
}

static void set_number(Wafer__Program *program, const char *name, uint32_t number, bool is_needed)
{
    if (is_needed || program_variable(program, name))
        program_set_variable(program, name, text_format("%u", number));
}

/* A script's own options decide its tasks. Its nodes in a pool of single GPUs can have any size. */
static int size_script(Wafer__JobSpec *spec, uint32_t gpus, struct diag *diag)
{
    const Wafer__FallbackSpec *fallback = spec->fallback;
    Wafer__Program *program = spec->program;
    uint32_t count = spec->systems ? spec->systems->count : 1;
    uint32_t nodes = divide_up(count, program_systems_per_node(program));
    uint32_t each = program_batch_number(program, "SLURM_GPUS_ON_NODE");
    uint32_t node_ranks = (program->ranks_per_system ?: 1) * program_systems_per_node(program);
    uint32_t tasks = program_task_count(program, count);
    struct size size = { .nodes = nodes };

    if (program->batch->exclusive && gpus > 1 && each > gpus) /* it takes what a node has */
        each = gpus;
    if (fallback->systems)
        size.nodes = gpus == 1 ? divide_up(fallback->systems->count, fallback->gpus ?: each ?: 1)
                               : fallback->systems->count;
    size.gpus = size.ranks = fallback->gpus ?: size.nodes * each;
    if (!fallback->systems && fallback->gpus)
        size.nodes = gpus == 1;
    else if (!fallback->systems && fallback->keep == KEEP(same_gpus) && gpus > 1)
        size = (struct size){ 0, size.gpus,
                              program_batch_number(program, "SLURM_NTASKS") ?: size.gpus };
    int r = size.gpus ? choose_nodes(&size, gpus == 1 ? UINT32_MAX : gpus, diag) : 0;
    if (r < 0)
        return r;
    uint32_t node_gpus = size.gpus / size.nodes, node_systems = gpus == 1 ? node_gpus ?: 1 : 1;
    if (!fallback_has_own_size(spec))
        node_ranks = divide_up(node_ranks * nodes, size.nodes);
    if (tasks == nodes && node_gpus) /* as in sbatch_set_size() */
        node_ranks = node_gpus;
    SET(program->batch, systems_per_node, node_systems);
    SET(program, ranks_per_system, divide_up(node_ranks, node_systems));
    set_number(program, "SLURM_GPUS_ON_NODE", node_gpus, node_gpus > 0);
    set_number(program, "SLURM_GPUS_PER_NODE", node_gpus, false);
    set_number(program, "SLURM_GPUS", size.gpus, false);
    set_systems(spec, size.nodes * node_systems, false);
    return 0;
}

int fallback_size_apply(Wafer__JobSpec *spec, uint32_t first_gpus, uint32_t gpus, struct diag *diag)
{
    Wafer__FallbackSpec *fallback = spec->fallback;
    Wafer__FallbackProgram *other = fallback->program;
    Wafer__Program *program = spec->program;
    bool has_gpus = program && program->batch
                        ? program_batch_number(program, "SLURM_GPUS_ON_NODE") > 0
                        : program && first_gpus;

    if (fallback->gpus && !gpus)
        return diag_fail(diag, -EINVAL, "its systems have no GPUs");
    if (!fallback_has_own_size(spec) && !(has_gpus && gpus))
        return 0;
    if (!program) {
        set_systems(spec, fallback->systems ? fallback->systems->count : 1, false);
        return 0;
    }
    int r =
        program->batch ? size_script(spec, gpus, diag) : size_program(spec, first_gpus, gpus, diag);
    if (r == 0 && other && other->has_ranks_per_system) {
        SET(program, ranks_per_system, other->ranks_per_system);
        UNSET(other, ranks_per_system);
    }
    return r;
}

bool fallback_has_condition(const Wafer__FallbackSpec *fallback, Wafer__Cause cause)
{
    for (size_t i = 0; fallback && i < fallback->n_when; i++)
        if (fallback->when[i] == cause)
            return true;
    return false;
}
