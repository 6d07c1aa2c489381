#include "import/sbatch_native.h"

#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "import/draft.h"
#include "import/sbatch_size.h"
#include "model/program_resources.h"

enum resource { NODES, GPUS, TASKS, CPUS, MEMORY };

/* The options that request each resource, and the variables that hold their values in a job. */
static const struct {
    enum resource resource;
    const char *option, *variable;
} requests[] = {
    { NODES, "nodes", NULL },
    { GPUS, "gres", "SLURM_GPUS_ON_NODE" },
    { GPUS, "gpus", "SLURM_GPUS" },
    { GPUS, "gpus-per-node", NULL },
    { GPUS, "gpus-per-task", NULL },
    { TASKS, "ntasks", "SLURM_NTASKS" },
    { TASKS, "ntasks-per-node", "SLURM_NTASKS_PER_NODE" },
    { TASKS, "ntasks-per-gpu", NULL },
    { CPUS, "cpus-per-task", "SLURM_CPUS_PER_TASK" },
    { CPUS, "cpus-per-gpu", "SLURM_CPUS_PER_GPU" },
    { MEMORY, "mem", "SLURM_MEM_PER_NODE" },
    { MEMORY, "mem-per-cpu", "SLURM_MEM_PER_CPU" },
    { MEMORY, "mem-per-gpu", "SLURM_MEM_PER_GPU" },
};

/* The job that the script alone describes, or NULL if it has no script. The caller frees it. */
static Wafer__JobSpec *read_script(const Wafer__Program *program, uint32_t node_gpus,
                                   struct import_notes *notes)
{
    const char *text = program->script ?: "";
    owned(strings_done) struct strings given = { NULL, 0 };
    struct bind_errors errors = { .count = 0 };
    Wafer__JobSpec *spec = NULL;

    for (size_t i = 0; i < program->batch->n_sbatch_options; i++)
        strings_add_all(&given, program->batch->sbatch_options[i], NULL);
    for (char **words = given.items; words && sbatch_call_take(&notes->sbatch, &words, NULL) > 0;)
        continue;
    notes->sbatch.is_command = notes->sbatch.may_be_native = true;
    if (import_read(text, strlen(text), "script", (const char *[]){ NULL }, &spec, notes,
                    &errors) == 0)
        sbatch_set_size(spec, node_gpus ?: UINT32_MAX, NULL);
    bind_errors_done(&errors);
    return spec;
}

static uint32_t node_count(const Wafer__JobSpec *spec)
{
    return spec && spec->systems ? spec->systems->count / program_systems_per_node(spec->program)
                                 : 1;
}

static const char *value_in(const Wafer__JobSpec *spec, const char *variable)
{
    return (spec && variable ? program_variable(spec->program, variable) : NULL) ?: "";
}

/* The set of resources in which the job differs from its script. New GPUs are given for each node,
 * and the script's tasks may depend on its GPUs. */
static unsigned find_changes(const Wafer__JobSpec *spec, const Wafer__JobSpec *script)
{
    unsigned changes = node_count(spec) != node_count(script) ? 1U << NODES : 0;

    for (size_t i = 0; i < ELEMENTS(requests); i++)
        if (strcmp(value_in(spec, requests[i].variable), value_in(script, requests[i].variable)) !=
            0)
            changes |= 1U << requests[i].resource;
    return changes & 1U << GPUS ? changes | 1U << NODES | 1U << TASKS : changes;
}

static bool is_replaced(const char *option, unsigned changes)
{
    for (size_t i = 0; i < ELEMENTS(requests); i++)
        if (strcmp(requests[i].option, option) == 0)
            return changes & 1U << requests[i].resource;
    return false;
}

/* `gres` is the script's list or NULL. Its other entries stay, such as nvme:10. */
static void add_gres(const char *gres, const char *type, uint32_t gpus, struct strings *ret)
{
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;
    owned(free) char *copy = text_copy(gres);

    if (gpus)
        buffer_format(&list, ",gpu:%s%s%u", type ?: "", type ? ":" : "", gpus);
    for (char *rest = copy, *entry; (entry = strsep(&rest, ","));)
        if (*entry && !pattern_in(entry, "gpu gpu[:/]* gres/gpu* shard* mps mps:*"))
            buffer_format(&list, ",%s", entry);
    owned(free) char *text = buffer_text(&list);
    if (*text)
        strings_add(ret, text_format("--gres=%s", text + 1));
}

char *sbatch_native_options(const Wafer__JobSpec *spec, uint32_t node_gpus, struct strings *ret)
{
    owned(import_notes_done) struct import_notes notes = { .n_assumed = 0 };
    Wafer__JobSpec *script = read_script(spec->program, node_gpus, &notes);
    const struct strings *passed = &notes.sbatch.passed;
    unsigned changes = find_changes(spec, script);
    const char *gres = NULL;

    wafer__job_spec__free_unpacked(script, NULL);
    for (size_t i = 0; i < passed->count; i += 2) {
        const char *option = passed->items[i], *word = passed->items[i + 1];
        if (strcmp(option, "gres") == 0)
            gres = strchr(word, '=') + 1;
        if (!is_replaced(option, changes))
            strings_add_all(ret, word, NULL);
    }
    if (changes & 1U << NODES)
        strings_add(ret, text_format("--nodes=%u", node_count(spec)));
    if (changes & 1U << GPUS)
        add_gres(gres, notes.sbatch.gpu_type,
                 program_batch_number(spec->program, "SLURM_GPUS_ON_NODE"), ret);
    for (size_t i = 0; i < ELEMENTS(requests); i++) {
        const char *value = value_in(spec, requests[i].variable);
        if (*value && requests[i].resource != GPUS && changes & 1U << requests[i].resource)
            strings_add(ret, text_format("--%s=%s", requests[i].option, value));
    }
    return TAKE(notes.sbatch.partitions);
}
