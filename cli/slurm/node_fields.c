#include "cli/slurm/node_fields.h"

#include <inttypes.h>

#include "base/hostlist.h"
#include "base/keyword.h"
#include "base/memory.h"
#include "batch/batch_script.h"
#include "cli/slurm/format/fields.h"

enum { GRES_USED = 256, ALLOCATED_MEMORY, COMPLETE_STATE, NO_LETTER };

/* A constant is what Slurm prints if the setting is not configured. */
static const struct node_field fields[] = {
    { 'P', "Partition", "PARTITION", NULL },
    { 'R', "PartitionName", "PARTITION", NULL },
    { 'a', "Available", "AVAIL", NULL },
    { 'l', "Time", "TIMELIMIT", NULL },
    { 'L', "DefaultTime", "DEFAULTTIME", NULL },
    { 'D', "Nodes", "NODES", NULL },
    { 't', "StateCompact", "STATE", NULL },
    { 'T', "StateLong", "STATE", NULL },
    { 'N', "NodeList", "NODELIST", NULL },
    { 'n', "NodeHost", "HOSTNAMES", NULL },
    { 'G', "Gres", "GRES", NULL },
    { GRES_USED, "GresUsed", "GRES_USED", NULL },
    { 'F', "NodeAIOT", "NODES(A/I/O/T)", NULL },
    { 'A', "NodeAI", "NODES(A/I)", NULL },
    { 'E', "Reason", "REASON", NULL },
    { 'H', "TimeStamp", "TIMESTAMP", NULL },
    { 's', "Size", "JOB_SIZE", NULL },
    { 'u', "User", "USER", "Unknown" },
    { 'U', "UserLong", "USER", "Unknown" },
    { 'r', "Root", "ROOT", "no" },
    { 'h', "OverSubscribe Share", "OVERSUBSCRIBE", "NO" },
    { 'g', "Groups", "GROUPS", "all" },
    { 'w', "Weight", "WEIGHT", "1" },
    { 'd', "Disk", "TMP_DISK", "0" },
    { 'c', "CPUs", "CPUS", NULL },
    { 'C', "CPUsState", "CPUS(A/I/O/T)", NULL },
    { 'O', "CPUsLoad", "CPU_LOAD", NULL },
    { 'X', "Sockets", "SOCKETS", NULL },
    { 'Y', "Cores", "CORES", "1" },
    { 'Z', "Threads", "THREADS", "1" },
    { 'z', "SocketCoreThread", "S:C:T", NULL },
    { 'm', "Memory", "MEMORY", NULL },
    { 'e', "FreeMem", "FREE_MEM", NULL },
    { ALLOCATED_MEMORY, "AllocMem", "ALLOCMEM", NULL },
    { COMPLETE_STATE, "StateComplete", "STATECOMPLETE", NULL },
    { 'o', "NodeAddr", "NODE_ADDR", NULL },
    { 'f', "Features", "AVAIL_FEATURES", NULL },
    { 'b', "features_act", "ACTIVE_FEATURES", NULL },
    { 'p', "PriorityTier", "PRIO_TIER", "1" },
    { 'I', "PriorityJobFactor", "PRIO_JOB_FACTOR", "1" },
    { 'v', "Version", "VERSION", SLURM_RELEASE },
    { 'B', "MaxCPUsPerNode", "MAX_CPUS_PER_NODE", "UNLIMITED" },
    { 'M', "PreemptMode", "PREEMPT_MODE", "OFF" },
    { 'S', "AllocNodes", "ALLOCNODES", "all" },
    { 'V', "Cluster", "CLUSTER", "N/A" },
    { NO_LETTER, "Comment", "COMMENT", "(null)" },
    { NO_LETTER, "Extra", "EXTRA", "(null)" },
    { NO_LETTER, "Port", "PORT", "0" },
};

const struct node_field *node_field_find(char letter, const char *name)
{
    for (size_t i = 0; i < ELEMENTS(fields); i++)
        if (name ? keyword_in(name, fields[i].names) : letter == fields[i].letter)
            return &fields[i];
    return NULL;
}

static void print_limit(bool is_set, int64_t seconds, const char *none, struct buffer *out)
{
    if (is_set)
        slurm_format_duration(seconds, AS_SQUEUE, out);
    else
        buffer_append_text(out, none);
}

static void print_gpus(const struct node_status *status, uint32_t count, struct buffer *out)
{
    if (status->gpus)
        buffer_format(out, "gpu:%u", count);
    else
        buffer_append_text(out, "(null)");
}

static void print_counts(const struct node_counts *counts, struct buffer *out)
{
    buffer_format(out, "%u/%u/%u/%u", counts->allocated, counts->idle,
                  counts->total - counts->allocated - counts->idle, counts->total);
}

static void print_text(const char *text, const char *otherwise, struct buffer *out)
{
    buffer_append_text(out, text ? text : otherwise);
}

char *node_most_text(const Wafer__Queue *queue, const char *unlimited)
{
    if (!queue->has_job_nodes_max && !queue->has_systems_max)
        return text_copy(unlimited);
    return text_format("%u", queue->has_job_nodes_max ? queue->job_nodes_max : queue->systems_max);
}

void node_field_print(const struct node_field *field, const struct node_line *line,
                      struct buffer *out)
{
    const Wafer__Queue *queue = line->queue;
    const struct node_status *status = &line->status;

    switch (field->letter) {
    case 'P': buffer_format(out, "%s%s", queue->name, line->is_default ? "*" : ""); break;
    case 'R': buffer_append_text(out, queue->name); break;
    case 'a': buffer_append_text(out, queue->stopped ? "down" : "up"); break;
    case 'l': print_limit(queue->has_limit_max_s, queue->limit_max_s, "infinite", out); break;
    case 'L': print_limit(queue->has_limit_default_s, queue->limit_default_s, "n/a", out); break;
    case 'D': buffer_format(out, "%u", line->nodes.total); break;
    case 'A': buffer_format(out, "%u/%u", line->nodes.allocated, line->nodes.idle); break;
    case 'F': print_counts(&line->nodes, out); break;
    case 'C': print_counts(&line->cpus, out); break;
    case 't': print_text(status->short_state, "n/a", out); break;
    case 'T':
    case COMPLETE_STATE: print_text(status->state, "n/a", out); break;
    case 'N': hostlist_format(line->names.items, line->names.count, out); break;
    case 'n':
    case 'o': print_text(status->hostname, "n/a", out); break;
    case 'G': print_gpus(status, status->gpus, out); break;
    case GRES_USED: print_gpus(status, status->gpus_allocated + status->gpus_foreign, out); break;
    case 'c':
    case 'X': buffer_format(out, "%u", status->cpus); break;
    case 'z': buffer_format(out, "%u:1:1", status->cpus); break;
    case 'm': buffer_format(out, "%" PRId64, status->memory_mib); break;
    case ALLOCATED_MEMORY: buffer_format(out, "%" PRId64, status->memory_allocated_mib); break;
    case 'f':
    case 'b': node_format_features(status, out); break;
    case 'O': node_format_load(status, out); break;
    case 'e': node_format_free_memory(status, out); break;
    case 'E': print_text(status->reason, "none", out); break;
    case 'H':
        if (status->since)
            slurm_format_time(status->since->us, out);
        else
            buffer_append_text(out, "Unknown");
        break;
    case 's': {
        owned(free) char *most = node_most_text(queue, "infinite");
        buffer_format(out, "%u-%s", queue->job_nodes_min ?: 1, most);
        break;
    }
    default: buffer_append_text(out, field->constant);
    }
}
