#include "cli/slurm/nodes.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "base/hostlist.h"
#include "base/memory.h"
#include "cli/client/listing.h"
#include "cli/slurm/format/fields.h"
#include "cli/slurm/format/layout.h"
#include "cli/slurm/node_fields.h"
#include "cli/slurm/slurm.h"
#include "gpu/vendor.h"

int partitions_read(struct selection *selection, struct partitions *ret)
{
    Wafer__Request request = listing_queues_request();

    if (selection_call(selection, &request, WAFER__RESPONSE__BODY_QUEUES, &ret->response))
        return EXIT_FAILURE;
    ret->items = ret->response->queues->items;
    ret->count = ret->response->queues->n_items;
    ret->usual = command_setting(selection->command, SETTING_QUEUE)->value;
    for (size_t i = 0; !ret->usual && i < ret->count; i++)
        if (ret->items[i]->is_cpu && !ret->items[i]->on_request) /* for scripts without GPUs */
            ret->usual = ret->items[i]->name;
    if (!ret->usual)
        ret->usual = ret->count ? ret->items[0]->name : "";
    return 0;
}

static bool is_in(const Wafer__System *system, const Wafer__Queue *partition)
{
    return system->pool && strcmp(system->pool, partition->name) == 0;
}

bool node_is_in(const struct node *node, const Wafer__Queue *partition)
{
    for (size_t i = 0; i < node->count; i++)
        if (is_in(node->systems[i], partition))
            return true;
    return false;
}

/* ---- the status of a node ---- */

static uint32_t system_gpus(const struct partitions *partitions, const Wafer__System *system)
{
    for (size_t i = 0; i < partitions->count; i++)
        if (is_in(system, partitions->items[i]))
            return partitions->items[i]->gpus;
    return 0;
}

/* Returns false if the system takes jobs. */
static bool read_outage(const Wafer__System *system, struct node_status *status)
{
    if (system->drained) {
        status->reason = system->drain_reason ? system->drain_reason : "drained";
        status->since = system->drained_at;
    } else if (system->state != WAFER__SYSTEM__STATE__UP) {
        status->reason = system->reason ? system->reason : "down";
        status->since = system->since;
    } else if (system->quarantined) {
        status->reason = system->quarantine_reason ? system->quarantine_reason : "quarantined";
        status->since = NULL;
    }
    return system->drained || system->state != WAFER__SYSTEM__STATE__UP || system->quarantined;
}

/* A node that has its system's name is only a part of its host, so the host's size is not its own.
 */
static void read_size(const Wafer__SystemList *list, const struct node *node, bool is_busy,
                      struct node_status *status)
{
    const Wafer__System *first = node->systems[0];
    bool is_host = first->host &&
                   (strcmp(node->name, first->name) != 0 || strcmp(first->host, first->name) == 0);

    status->load = is_host ? first->host_load : NULL;
    status->cpus = status->load && status->load->cpus ? status->load->cpus : 1;
    status->memory_mib =
        status->load && status->load->memory_bytes ? status->load->memory_bytes >> 20 : 1;
    status->cpus_allocated = is_busy ? status->cpus : 0;
    for (size_t i = 0; is_host && i < list->n_hosts; i++) {
        const Wafer__HostResources *host = list->hosts[i];
        if (strcmp(host->name, first->host) != 0)
            continue;
        status->cpus = host->cpus;
        status->cpus_allocated =
            host->cpus_allocated < host->cpus ? host->cpus_allocated : host->cpus;
        status->memory_mib = host->memory_bytes >> 20;
        status->memory_allocated_mib = host->memory_allocated_bytes >> 20;
    }
}

static void name_state(struct node_status *status, bool is_full)
{
    static const char *const names[][2] = { { "down", "down" },     { "draining", "drng" },
                                            { "drained", "drain" }, { "allocated", "alloc" },
                                            { "mixed", "mix" },     { "idle", "idle" } };
    size_t at = status->is_down  ? 0
                : status->reason ? 2 - status->is_used
                : is_full        ? 3
                                 : 5 - status->is_used;

    status->state = names[at][0];
    status->short_state = names[at][1];
}

struct node_status node_status(const struct selection *selection,
                               const struct partitions *partitions, const struct node *node,
                               const Wafer__Queue *partition)
{
    const Wafer__System *first = node->systems[0];
    struct node_status status = { .is_down = true, .is_drained = true, .node = node };
    bool takes_jobs = false, is_busy = true;

    for (size_t i = 0; i < node->count; i++) {
        const Wafer__System *system = node->systems[i];
        status.is_used |= system->busy;
        if (partition && !is_in(system, partition))
            continue;
        bool is_usable = !read_outage(system, &status);
        takes_jobs |= is_usable;
        is_busy &= system->busy || !is_usable;
        status.is_down &= system->state != WAFER__SYSTEM__STATE__UP;
        status.is_drained &= system->drained || system->quarantined;
        status.gpus += system_gpus(partitions, system);
        status.gpus_allocated += system->busy ? system_gpus(partitions, system) : 0;
        for (size_t j = 0; !system->busy && j < system->n_gpus; j++)
            status.gpus_foreign += system->gpus[j]->foreign;
    }
    if (takes_jobs) {
        status.is_used |= status.gpus_foreign > 0;
        status.reason = NULL;
        status.since = NULL;
    }
    status.hostname = first->hostname ? first->hostname : first->host ? first->host : node->name;
    read_size(selection->systems->systems, node, is_busy && status.is_used, &status);
    name_state(&status, status.is_used && (is_busy || status.cpus_allocated == status.cpus));
    return status;
}

static const char *model_of(const Wafer__System *system)
{
    return system->n_gpus && system->gpus[0]->model ? system->gpus[0]->model : "";
}

void node_format_features(const struct node_status *status, struct buffer *out)
{
    size_t count = 0;

    for (size_t i = 0; status->node && i < status->node->count; i++) {
        const char *model = model_of(status->node->systems[i]);
        size_t first = 0;
        while (*model && strcmp(model_of(status->node->systems[first]), model) != 0)
            first++;
        if (!*model || first < i)
            continue;
        buffer_append_text(out, count++ ? "," : "");
        for (const char *c = gpu_vendor.short_model(model); *c; c++)
            buffer_format(out, "%c", isalnum((unsigned char)*c) ? tolower((unsigned char)*c) : '_');
    }
    buffer_append_text(out, count ? "" : "(null)");
}

void node_format_load(const struct node_status *status, struct buffer *out)
{
    if (status->load && status->load->has_load)
        buffer_format(out, "%.2f", status->load->load);
    else
        buffer_append_text(out, "N/A");
}

void node_format_free_memory(const struct node_status *status, struct buffer *out)
{
    const Wafer__HostLoad *load = status->load;

    if (load && load->has_memory_used_bytes)
        buffer_format(out, "%" PRId64, (load->memory_bytes - load->memory_used_bytes) >> 20);
    else
        buffer_append_text(out, "N/A");
}

/* ---- scontrol show partition ---- */

static void print_limit(const char *key, bool is_set, int64_t seconds, const char *none,
                        struct buffer *out)
{
    buffer_format(out, "%s=%s", key, is_set ? "" : none);
    if (is_set)
        slurm_format_duration(seconds, AS_SCONTROL, out);
}

static void print_partition(const struct selection *selection, const struct partitions *partitions,
                            const Wafer__Queue *queue, const char *newline, struct buffer *out)
{
    owned(strings_done) struct strings names = { NULL, 0 };
    owned(free) char *most = node_most_text(queue, "UNLIMITED");
    uint32_t cpus = 0, gpus = 0;
    int64_t memory_mib = 0;

    for (size_t i = 0; i < selection->node_count; i++) {
        if (!node_is_in(&selection->nodes[i], queue))
            continue;
        struct node_status status = node_status(selection, partitions, &selection->nodes[i], queue);
        strings_add(&names, text_copy(selection->nodes[i].name));
        cpus += status.cpus;
        gpus += status.gpus;
        memory_mib += status.memory_mib;
    }
    buffer_format(out, "PartitionName=%s%sAllocNodes=ALL Default=%s QoS=N/A%s", queue->name,
                  newline, strcmp(queue->name, partitions->usual) == 0 ? "YES" : "NO", newline);
    print_limit("DefaultTime", queue->has_limit_default_s, queue->limit_default_s, "NONE", out);
    buffer_format(out, " Hidden=NO%sMaxNodes=%s ", newline, most);
    print_limit("MaxTime", queue->has_limit_max_s, queue->limit_max_s, "UNLIMITED", out);
    buffer_format(out, " MinNodes=%u%sNodes=", queue->job_nodes_min, newline);
    hostlist_format(names.items, names.count, out);
    buffer_format(out, "%sRootOnly=NO ReqResv=NO OverSubscribe=NO", newline);
    buffer_format(out, "%sState=%s TotalCPUs=%u TotalNodes=%zu", newline,
                  queue->stopped ? "DOWN" : "UP", cpus, names.count);
    owned(free) char *memory = text_format("%" PRId64, queue->memory_default_bytes >> 20);
    buffer_format(out, "%sDefMemPerNode=%s MaxMemPerNode=UNLIMITED", newline,
                  queue->has_memory_default_bytes ? memory : "UNLIMITED");
    buffer_format(out, "%sTRES=cpu=%u,mem=%" PRId64 "M,node=%zu,billing=%u", newline, cpus,
                  memory_mib, names.count, cpus);
    if (gpus)
        buffer_format(out, ",gres/gpu=%u", gpus);
    buffer_append_text(out, "\n");
}

int nodes_print_partitions(struct selection *selection, const char *name, bool is_one_line)
{
    owned(partitions_done) struct partitions partitions = { .count = 0 };
    owned(buffer_done) struct buffer out = BUFFER_EMPTY;

    if (partitions_read(selection, &partitions) || selection_fetch_nodes(selection))
        return EXIT_FAILURE;
    for (size_t i = 0; i < partitions.count; i++) {
        const Wafer__Queue *queue = partitions.items[i];
        if (name && strcmp(name, queue->name) != 0)
            continue;
        print_partition(selection, &partitions, queue, is_one_line ? " " : "\n   ", &out);
        buffer_append_text(&out, is_one_line ? "" : "\n");
    }
    if (name && out.length == 0)
        return slurm_fail(selection->command, "Partition %s not found", name);
    lines_flush(&out);
    return 0;
}

/* ---- scontrol show node ---- */

static void print_tres(uint32_t cpus, int64_t memory_mib, bool has_billing, uint32_t gpus,
                       struct buffer *out)
{
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;

    if (cpus)
        buffer_format(&list, ",cpu=%u", cpus);
    if (memory_mib)
        buffer_format(&list, ",mem=%" PRId64 "M", memory_mib);
    if (has_billing)
        buffer_format(&list, ",billing=%u", cpus);
    if (gpus)
        buffer_format(&list, ",gres/gpu=%u", gpus);
    owned(free) char *text = buffer_text(&list);
    buffer_append_text(out, text + (*text == ','));
}

static void print_node(const struct selection *selection, const struct partitions *partitions,
                       const struct node *node, const char *newline, struct buffer *out)
{
    const struct node_status status = node_status(selection, partitions, node, NULL);
    const char *state = status.is_down                           ? "DOWN"
                        : !status.is_used                        ? "IDLE"
                        : strcmp(status.short_state, "mix") == 0 ? "MIXED"
                                                                 : "ALLOCATED";
    owned(free) char *gres = text_format("gpu:%u", status.gpus);
    owned(buffer_done) struct buffer reason = BUFFER_EMPTY;

    buffer_format(out, "NodeName=%s CoresPerSocket=1%sCPUAlloc=%u CPUEfctv=%u CPUTot=%u CPULoad=",
                  node->name, newline, status.cpus_allocated, status.cpus, status.cpus);
    node_format_load(&status, out);
    buffer_format(out, "%sAvailableFeatures=", newline);
    node_format_features(&status, out);
    buffer_format(out, "%sActiveFeatures=", newline);
    node_format_features(&status, out);
    buffer_format(out, "%sGres=%s", newline, status.gpus ? gres : "(null)");
    buffer_format(out, "%sNodeAddr=%s NodeHostName=%s Version=" SLURM_RELEASE, newline,
                  status.hostname, status.hostname);
    buffer_format(out, "%sRealMemory=%" PRId64 " AllocMem=%" PRId64 " FreeMem=", newline,
                  status.memory_mib, status.memory_allocated_mib);
    node_format_free_memory(&status, out);
    buffer_format(
        out, " Sockets=%u Boards=1%sState=%s%s ThreadsPerCore=1 TmpDisk=0 Weight=1%sPartitions",
        status.cpus, newline, state, status.is_drained ? "+DRAIN" : "", newline);
    for (size_t i = 0, count = 0; i < partitions->count; i++)
        if (node_is_in(node, partitions->items[i]))
            buffer_format(out, "%c%s", count++ ? ',' : '=', partitions->items[i]->name);
    buffer_format(out, "%sCfgTRES=", newline);
    print_tres(status.cpus, status.memory_mib, true, status.gpus, out);
    buffer_format(out, "%sAllocTRES=", newline);
    print_tres(status.cpus_allocated, status.memory_allocated_mib, false, status.gpus_allocated,
               out);
    if (status.reason) {
        buffer_format(&reason, "Reason=%s", status.reason);
        cell_escape(&reason, NULL);
        buffer_append_text(out, newline);
        cell_append(&reason, 0, false, "", out);
    }
}

int nodes_print(struct selection *selection, const char *list, bool is_one_line)
{
    owned(partitions_done) struct partitions partitions = { .count = 0 };
    owned(buffer_done) struct buffer out = BUFFER_EMPTY;

    if ((list && selection_add(selection, BY_NODE, list)) ||
        partitions_read(selection, &partitions) || selection_fetch_nodes(selection))
        return EXIT_FAILURE;
    for (size_t i = 0; i < selection->node_count; i++) {
        print_node(selection, &partitions, &selection->nodes[i], is_one_line ? " " : "\n   ", &out);
        buffer_append_text(&out, is_one_line ? "\n" : "\n\n");
    }
    lines_flush(&out);
    return 0;
}
