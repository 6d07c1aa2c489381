#include "simulate/trace_resources.h"

#include <string.h>
#include <sysexits.h>

#include "base/memory.h"

static bool rule_limits(const struct quota_rule *rule, enum resource resource, const char *pool)
{
    if ((rule->kind == QUOTA_QUEUE && !rule->every && strcmp(rule->name, pool) != 0) ||
        !names_allow(&rule->only.pools, pool))
        return false;
    rule_foreach_limit (rule, limit)
        if (limit->resource == resource && rule_limit_has_pool(rule, limit, pool))
            return true;
    return false;
}

/* What counts the resource in pool `i`, or NULL. The caller frees. */
static char *describe_use(const struct alternative *alternative, size_t i, enum resource resource)
{
    const struct quota_rules *rules = &alternative->settings->quotas;
    const struct core_pool *pool = alternative->details[i].terms;
    /* The GPUs of a divided node share its price. */
    bool is_shared = resource == RESOURCE_NODES && alternative->details[i].node_gpus;

    if (!alternative->details[i].is_recorded)
        return NULL;
    for (size_t n = 0; n < rules->count; n++)
        if (rule_limits(&rules->items[n], resource, pool->name))
            return text_format("%s%s%squotas[%zu] of scheduling.yaml limits %s",
                               alternative->policies ? "with policies " : "",
                               alternative->policies ?: "", alternative->policies ? ", " : "", n,
                               resource_key(resource));
    if (!pool->has_prices || !pool->prices[resource] || is_shared)
        return NULL;
    return text_format("pool %s has a price for %s", pool->name, resource_key(resource));
}

/* ---- errors ---- */

static int require(const struct alternative *alternative, enum resource resource, const char *why,
                   struct buffer *errors)
{
    for (size_t i = 0; i < alternative->pool_count; i++) {
        owned(free) char *use = describe_use(alternative, i, resource);
        if (use)
            return simulate_fail(errors, EX_DATAERR, "%s, but %s", use, why);
    }
    return 0;
}

int trace_resources_check(const struct alternative *alternative, struct buffer *errors)
{
    const struct trace *trace = &alternative->trace->trace;
    int exit = 0;

    if (!trace->has_cpus)
        exit = require(alternative, RESOURCE_CPUS,
                       "the trace has no CPUs; export it with sacct's column AllocTRES", errors);
    if (!exit && !trace->has_memory)
        exit = require(
            alternative, RESOURCE_MEMORY,
            "the trace has no memory; export it with sacct's columns AllocTRES and ReqMem", errors);
    if (!exit && trace->unit == TRACE_UNIT_GPU)
        exit = require(alternative, RESOURCE_NODES,
                       "a simulation of single GPUs has no nodes; use gpus there, or a trace that "
                       "counts nodes",
                       errors);
    return exit;
}

/* ---- warnings ---- */

static bool lacks(const struct alternative *alternative, size_t pool, const struct trace_job *job,
                  enum resource resource)
{
    const struct core_pool *terms = alternative->details[pool].terms;

    if (resource == RESOURCE_GPUS)
        return !terms->gpus && terms->figures->target != WAFER__PLATFORM__TARGET__gpu;
    return resource == RESOURCE_CPUS ? !job->cpus : !job->host_memory_bytes;
}

static void warn_of_pool(struct study *study, const struct alternative *alternative, size_t pool,
                         enum resource resource, const char *noun)
{
    const struct trace_input *input = study->trace;
    const char *name = alternative->pools[pool].name;
    owned(free) char *use = describe_use(alternative, pool, resource);
    size_t job_count = 0, lacking_count = 0;

    for (size_t i = 0; use && i < input->trace.count; i++) {
        if (strcmp(input->pools.items[input->queues.of_job[i]], name) != 0)
            continue;
        job_count++;
        lacking_count += lacks(alternative, pool, &input->trace.jobs[i], resource);
    }
    if (lacking_count)
        study_warn(study, text_format("%s, but %zu of the %zu recorded jobs in pool %s have no %s, "
                                      "so they count as 0",
                                      use, lacking_count, job_count, name, noun));
}

void trace_resources_warn(struct study *study, const struct alternative *alternative)
{
    for (size_t i = 0; i < alternative->pool_count; i++) {
        warn_of_pool(study, alternative, i, RESOURCE_GPUS, "GPUs");
        warn_of_pool(study, alternative, i, RESOURCE_CPUS, "CPUs");
        warn_of_pool(study, alternative, i, RESOURCE_MEMORY, "memory");
    }
}
