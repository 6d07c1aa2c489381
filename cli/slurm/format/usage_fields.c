/* The fields of sacct and sstat that show what a job has used. Waferd measures the CPU time of the
 * whole job, and the peak memory of its largest host. */
#include <string.h>

#include "cli/slurm/format/fields.h"

#define PRINTER(name) static void name(const struct job_line *line, struct buffer *out)
#define ROW           (line->rows[0])
#define USE           (job_details(ROW)->use)

static bool is_script(const struct job_line *line)
{
    return line->step && strcmp(line->step, "batch") == 0;
}

static uint32_t task_count(const struct job_line *line)
{
    return is_script(line) || !job_details(ROW)->tasks ? 1 : job_details(ROW)->tasks;
}

/* Scripts add up the CPU time of steps, so only one step has it. */
static int64_t cpu_ms(const struct job_line *line)
{
    return !USE || (is_script(line) && USE->srun_steps) ? 0 : (int64_t)USE->cpu_ms;
}

/* A step of less than an hour has milliseconds, as in Slurm. The job's row has never had them. */
PRINTER(total_cpu)
{
    int64_t ms = cpu_ms(line);

    if (line->step && ms % 1000 && ms < 3600000)
        buffer_format(out, "%02d:%02d.%03d", (int)(ms / 60000), (int)(ms / 1000 % 60),
                      (int)(ms % 1000));
    else
        slurm_format_duration(ms / 1000, line->style, out);
}

PRINTER(mean_cpu)
{
    if (USE)
        slurm_format_duration(cpu_ms(line) / 1000 / task_count(line), line->style, out);
}

PRINTER(least_cpu)
{
    if (task_count(line) == 1)
        mean_cpu(line, out);
}

static void put_memory(const struct job_line *line, uint32_t parts, struct buffer *out)
{
    if (USE)
        slurm_format_memory(USE->peak_memory_bytes / parts >> 10 << 10,
                            (char)(line->unit ? line->unit : 'K'), out);
}

PRINTER(peak_memory)
{
    put_memory(line, 1, out);
}

PRINTER(mean_memory)
{
    if (ROW->n_hosts == 1)
        put_memory(line, task_count(line), out);
}

PRINTER(only_node)
{
    if (USE && ROW->n_node_names == 1)
        buffer_append_text(out, ROW->node_names[0]);
}

PRINTER(only_task)
{
    if (USE && task_count(line) == 1)
        buffer_append_text(out, "0");
}

PRINTER(total_tres)
{
    if (!USE)
        return;
    buffer_append_text(out, "cpu=");
    slurm_format_duration(cpu_ms(line) / 1000, line->style, out);
    if (ROW->n_hosts != 1)
        return;
    buffer_append_text(out, ",mem=");
    peak_memory(line, out);
}

PRINTER(task_tres)
{
    if (task_count(line) == 1)
        total_tres(line, out);
}

#define D FIELD_DETAILS
#define S FIELD_STEP_ONLY

/* clang-format off */
const struct field usage_fields[] = {
    { 0, NULL, NULL, "TotalCPU",       10, D,     total_cpu, NULL },
    { 0, NULL, NULL, "AveCPU",         10, D | S, mean_cpu, NULL },
    { 0, NULL, NULL, "MinCPU",         10, D | S, least_cpu, NULL },
    { 0, NULL, NULL, "MinCPUNode",     10, D | S, only_node, NULL },
    { 0, NULL, NULL, "MinCPUTask",     10, D | S, only_task, NULL },
    { 0, NULL, NULL, "MaxRSS",         10, D,     peak_memory, NULL },
    { 0, NULL, NULL, "AveRSS",         10, D | S, mean_memory, NULL },
    { 0, NULL, NULL, "MaxRSSNode",     10, D | S, only_node, NULL },
    { 0, NULL, NULL, "MaxRSSTask",     10, D | S, only_task, NULL },
    { 0, NULL, NULL, "TRESUsageInTot", 14, D | S, total_tres, NULL },
    { 0, NULL, NULL, "TRESUsageInAve", 14, D | S, task_tres, NULL },
    { 0, NULL, NULL, "TRESUsageInMax", 14, D | S, task_tres, NULL },
    { 0, NULL, NULL, "TRESUsageInMin", 14, D | S, task_tres, NULL },
    { .print = NULL },
};
/* clang-format on */
