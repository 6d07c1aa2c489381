/* seff: how much of its CPUs and memory a job has used. */
#include <inttypes.h>

#include "cli/slurm/format/fields.h"
#include "cli/slurm/format/states.h"
#include "cli/slurm/selection.h"
#include "cli/slurm/slurm.h"
#include "model/message.h"

static char *text_of(Wafer__JobRow *row, const char *field)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    field_print(field_of_sacct(field), &(struct job_line){ &row, 1, AS_SACCT, 0, NULL }, &text);
    return buffer_text(&text);
}

static void print_field(Wafer__JobRow *row, const char *before, const char *field,
                        const char *after)
{
    owned(free) char *text = text_of(row, field);

    printf("%s%s%s", before, text, after);
}

static void print_size(const char *before, uint64_t bytes, const char *after)
{
    double size = (double)bytes / 1024;
    size_t unit = bytes ? 0 : 1;

    for (; size >= 1024 && MEMORY_UNITS[unit + 1]; unit++)
        size /= 1024;
    printf("%s%.2f %cB%s", before, size, MEMORY_UNITS[unit], after);
}

static double percent(double part, double whole)
{
    return whole > 0 ? 100 * part / whole : 0;
}

/* The peak is that of the job's largest host, so it is compared with one host's request. */
static void print_efficiency(Wafer__JobRow *row, const Wafer__ResourceUse *use)
{
    size_t hosts = row->n_hosts ? row->n_hosts : 1;
    uint64_t requested = job_details(row)->node_memory_bytes * row->nodes / hosts;
    const char *end = hosts > 1 ? " (per host)\n" : "\n";
    /* Times are shown in whole seconds, so a shorter job counts as one second. */
    uint64_t core_ms = (use->run_ms > 1000 ? use->run_ms : 1000) * job_cpu_count(row);
    owned(buffer_done) struct buffer core_time = BUFFER_EMPTY;

    slurm_format_duration((row->elapsed_s ? row->elapsed_s : 1) * (int64_t)job_cpu_count(row),
                          AS_SACCT, &core_time);
    owned(free) char *core_text = buffer_text(&core_time);
    print_field(row, "CPU Utilized: ", "TotalCPU", "\n");
    printf("CPU Efficiency: %.2f%% of %s core-walltime\n",
           percent((double)use->cpu_ms, (double)core_ms), core_text);
    print_field(row, "Job Wall-clock time: ", "Elapsed", "\n");
    print_size("Memory Utilized: ", use->peak_memory_bytes, end);
    printf("Memory Efficiency: %.2f%%", percent((double)use->peak_memory_bytes, (double)requested));
    print_size(" of ", requested, end);
    if (slurm_state_of(row) == SLURM_RUNNING)
        puts("WARNING: Efficiency statistics may be misleading for RUNNING jobs.");
}

static void print_job(Wafer__JobRow *row)
{
    enum slurm_state state = slurm_state_of(row);

    printf("Job ID: %" PRIu64 "\n", row->id);
    if (row->has_array_id)
        print_field(row, "Array Job ID: ", "JobID", "\n");
    print_field(row, "Cluster: ", "Cluster", "\n");
    print_field(row, "User/Group: ", "User", "/");
    owned(free) char *group = text_of(row, "Group");
    puts(*group ? group : "unknown");
    printf("State: %s", slurm_state_name(state));
    if (!(SLURM_ACTIVE_STATES & 1u << state))
        printf(" (exit code %d)", row->exit_code);
    if (job_cpu_count(row) == 1)
        printf("\nCores: 1\n");
    else
        printf("\nNodes: %u\nCores per node: %" PRIu64 "\n", row->nodes,
               job_cpu_count(row) / row->nodes);
    if (state == SLURM_PENDING)
        puts("Efficiency not available for jobs in the PENDING state.");
    else if (!job_details(row)->use)
        puts("Efficiency not available, because the job's usage has not been measured.");
    else
        print_efficiency(row, job_details(row)->use);
}

int seff_run(struct command *command, int argc, char **argv)
{
    static const struct option none[] = { { NULL, 0, NULL, 0 } };
    owned(selection_done) struct selection jobs;

    selection_init(&jobs, command);
    int exit = slurm_parse(command, argc, argv, none, NULL, NULL);
    if (exit)
        return exit;
    if (argc - optind != 1)
        return slurm_fail(command, "usage: seff JOB_ID");
    SET(jobs.request, with_details, true);
    selection_add_ended(&jobs, 0);
    if (selection_add(&jobs, BY_JOB, argv[optind]) || selection_fetch(&jobs))
        return EXIT_FAILURE;
    for (size_t i = 0; i < jobs.count; i++) {
        fputs(i ? "\n" : "", stdout);
        print_job(jobs.rows[i]);
    }
    return jobs.count ? 0 : slurm_fail(command, "Job not found.");
}
