#include "slurm/nodes.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/hostlist.h"
#include "base/memory.h"
#include "slurm/limits.h"

#define REMEDY "; remove one of them, or use a native pool"

/* Append those `nodes` that are in `list` to `ret`, each after a comma. */
static void exclude(struct strings nodes, const char *list, struct buffer *ret)
{
    owned(strings_done) struct strings names = { NULL, 0 };

    hostlist_expand(list, &names, NULL);
    for (size_t i = 0; i < nodes.count; i++) {
        size_t at = 0;
        while (at < names.count && strcmp(names.items[at], nodes.items[i]) != 0)
            at++;
        if (at < names.count)
            buffer_format(ret, ",%s", nodes.items[i]);
    }
    strings_done(&nodes);
}

/* sbatch uses only its last --exclude, so the list includes that of the pool. The nodes are not
 * known with --clusters. */
static char *choose_excluded(const struct slurm_batch *batch, const char *own_list)
{
    const char *limits = batch->transport->limits ?: "";
    const char *partition =
        batch->submission.partition ?: slurm_pool_option(batch->transport->config, POOL_PARTITION);
    owned(free) char *list =
        text_format("%s%s%s", own_list, *own_list ? "," : "", batch->wishes[WISH_EXCLUDE]);
    owned(buffer_done) struct buffer excluded = BUFFER_EMPTY;

    if (!strstr(limits, "nodes|"))
        return TAKE(list);
    exclude(slurm_nodes_of(limits, partition), list, &excluded);
    owned(free) char *names = buffer_text(&excluded);
    return *names ? text_copy(names + 1) : NULL;
}

/* Slurm reads & and | from left to right, and allows no brackets within parentheses. */
static char *as_operand(const char *constraint)
{
    return text_format(strchr(constraint, '|') && !strchr(constraint, '[') ? "(%s)" : "%s",
                       constraint);
}

/* sbatch uses only its last --constraint too. */
static char *join_constraints(const char *own, const char *wanted)
{
    if (!own || !wanted || strcmp(own, wanted) == 0)
        return text_copy(wanted);
    owned(free) char *first = as_operand(own), *second = as_operand(wanted);
    return text_format("%s&%s", first, second);
}

/* Why the pool's own options rule out one of the script's, or NULL. */
static const char *find_conflict(const struct slurm_batch *batch)
{
    const Wafer__SlurmPool *config = batch->transport->config;
    const char *gres = slurm_pool_option(config, POOL_GRES);
    const char *nodelist = slurm_pool_option(config, POOL_NODELIST);
    char *const *wishes = batch->wishes;
    owned(free) char *entry = text_format("gpu:%s:", wishes[WISH_GPU_TYPE] ?: "");

    if (wishes[WISH_GPU_TYPE] && gres && !strstr(gres, entry))
        return "the pool's sbatch_options have a --gres without the script's GPU type" REMEDY;
    if (wishes[WISH_NODELIST] && nodelist && strcmp(nodelist, wishes[WISH_NODELIST]) != 0)
        return "the pool's sbatch_options have another --nodelist than the script" REMEDY;
    if (wishes[WISH_EXCLUDE] && strchr(slurm_pool_option(config, POOL_EXCLUDE) ?: "", '/'))
        return "the pool's sbatch_options have a file for --exclude, and the script has a "
               "list" REMEDY;
    return NULL;
}

/* Slurm rejects a constraint, a type or a node that its partition lacks. */
static void grant_wishes(struct slurm_batch *batch)
{
    const Wafer__SlurmPool *config = batch->transport->config;
    struct slurm_submission *job = &batch->submission;

    batch->refusal = batch->refusal ?: find_conflict(batch);
    free(job->exclude);
    job->exclude = batch->wishes[WISH_EXCLUDE]
                       ? choose_excluded(batch, slurm_pool_option(config, POOL_EXCLUDE) ?: "")
                       : NULL;
    free(job->constraint);
    job->constraint = join_constraints(slurm_pool_option(config, POOL_CONSTRAINT),
                                       batch->wishes[WISH_CONSTRAINT]);
    job->nodelist = batch->wishes[WISH_NODELIST];
    job->gpu_type = batch->asked.gpus ? batch->wishes[WISH_GPU_TYPE] : NULL;
}

void slurm_choose_nodes(struct slurm_batch *batch)
{
    const char *partition = slurm_pool_option(batch->transport->config, POOL_PARTITION);

    if (slurm_is_other_partition(batch->transport->limits ?: "", partition,
                                 batch->wishes[WISH_PARTITION]))
        batch->submission.partition = TAKE(batch->wishes[WISH_PARTITION]);
    if (!batch->agents.plan.has_real_slurm)
        grant_wishes(batch);
}
