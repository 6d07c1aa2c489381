#include "cli/view/machine.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "gpu/vendor.h"

#define GIB 1073741824.0

static bool is_same(const char *one, const char *other)
{
    return one && other && strcmp(one, other) == 0;
}

bool machine_is_listed(const Wafer__SystemList *list)
{
    for (size_t i = 0; i < list->n_items; i++)
        if (list->items[i]->is_cpu || list->items[i]->n_gpus)
            return true;
    return false;
}

static const Wafer__HostResources *resources_of(const Wafer__SystemList *list, const char *host)
{
    for (size_t i = 0; i < list->n_hosts; i++)
        if (is_same(list->hosts[i]->name, host))
            return list->hosts[i];
    return NULL;
}

/* Backwards, because a match is usually the previous system. */
static bool has_earlier(const Wafer__SystemList *list, size_t index, const char *pool,
                        const char *host)
{
    while (index-- > 0)
        if ((!pool || is_same(list->items[index]->pool, pool)) &&
            (!host || is_same(list->items[index]->host, host)))
            return true;
    return false;
}

struct tally {
    size_t all, busy, drained, down;
};

/* A job in a pool of CPUs holds one system however many CPUs it has, so its host counts them. */
static struct tally count_pool(const Wafer__SystemList *list, const char *pool)
{
    struct tally tally = { 0, 0, 0, 0 };

    for (size_t i = 0; i < list->n_items; i++) {
        const Wafer__System *system = list->items[i];
        if (!is_same(system->pool, pool))
            continue;
        const Wafer__HostResources *host = system->is_cpu ? resources_of(list, system->host) : NULL;
        tally.all++;
        if (!host)
            tally.busy += system->busy || system->has_job;
        else if (!has_earlier(list, i, pool, system->host))
            tally.busy += host->cpus_allocated;
        tally.drained += system->drained;
        tally.down += system->state != WAFER__SYSTEM__STATE__UP;
    }
    return tally;
}

void machine_append_pools(struct buffer *line, const Wafer__SystemList *list, const char *separator,
                          bool is_brief)
{
    for (size_t i = 0; i < list->n_items; i++) {
        const char *pool = list->items[i]->pool;
        if (!pool || has_earlier(list, i, pool, NULL))
            continue;
        struct tally tally = count_pool(list, pool);
        if (is_brief && i > 0 && tally.busy + tally.drained + tally.down == 0)
            continue;
        buffer_format(line, "%s%s %zu/%zu busy", i ? separator : "", pool, tally.busy, tally.all);
        if (tally.drained)
            buffer_format(line, ", %zu drained", tally.drained);
        if (tally.down)
            buffer_format(line, ", %zu down", tally.down);
    }
}

char *machine_host_text(const Wafer__SystemList *list, size_t index)
{
    const Wafer__System *system = list->items[index];
    const Wafer__HostResources *host = resources_of(list, system->host);
    const Wafer__HostLoad *load = system->host_load;
    owned(buffer_done) struct buffer line = BUFFER_EMPTY;

    if ((!host && !load) || has_earlier(list, index, NULL, system->host))
        return NULL;
    uint32_t cpus = host ? host->cpus : load->cpus;
    buffer_format(&line, "%" PRIu32 " CPU%s", cpus, cpus == 1 ? "" : "s");
    if (host)
        buffer_format(&line, ", %" PRIu32 " allocated", host->cpus_allocated);
    if (load && load->has_load)
        buffer_format(&line, ", load %.1f", load->load);
    buffer_format(&line, "; %.1f GiB",
                  (double)(host ? host->memory_bytes : load->memory_bytes) / GIB);
    if (host)
        buffer_format(&line, ", %.1f allocated", (double)host->memory_allocated_bytes / GIB);
    if (load && load->has_memory_used_bytes)
        buffer_format(&line, ", %.1f used", (double)load->memory_used_bytes / GIB);
    return buffer_text(&line);
}

const char *machine_gpu_model(const Wafer__GpuStatus *gpu)
{
    return gpu->model ? gpu_vendor.short_model(gpu->model) : NULL;
}

char *machine_gpu_memory(const Wafer__GpuStatus *gpu)
{
    double used = (double)gpu->memory_used_bytes / GIB;

    if (!gpu->has_memory_used_bytes)
        return NULL;
    return gpu->has_memory_bytes
               ? text_format("%.1f/%.1f GiB", used, (double)gpu->memory_bytes / GIB)
               : text_format("%.1f GiB", used);
}

void machine_add_gpu_use(struct table *table, Wafer__GpuStatus *const *gpus, size_t count)
{
    Wafer__GpuStatus sum = WAFER__GPU_STATUS__INIT;
    uint32_t loads = 0;

    for (size_t i = 0; i < count; i++) {
        loads += gpus[i]->has_load_percent;
        sum.load_percent += gpus[i]->load_percent;
        sum.has_memory_bytes |= gpus[i]->has_memory_bytes;
        sum.memory_bytes += gpus[i]->memory_bytes;
        sum.has_memory_used_bytes |= gpus[i]->has_memory_used_bytes;
        sum.memory_used_bytes += gpus[i]->memory_used_bytes;
    }
    owned(free) char *load = loads ? text_format("%" PRIu32 "%%", sum.load_percent / loads) : NULL;
    owned(free) char *memory = machine_gpu_memory(&sum);
    table_cell(table, STYLE_NONE, load);
    table_cell(table, STYLE_NONE, memory);
}
