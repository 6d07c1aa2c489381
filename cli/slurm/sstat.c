/* sstat: the step rows of sacct, for running jobs. */
#include <inttypes.h>
#include <string.h>

#include "cli/slurm/format/states.h"
#include "cli/slurm/report.h"
#include "model/message.h"

#define USUAL_FIELDS                                                                               \
    "JobID,MaxVMSize,MaxVMSizeNode,MaxVMSizeTask,AveVMSize,MaxRSS,MaxRSSNode,MaxRSSTask,AveRSS,"   \
    "MaxPages,MaxPagesNode,MaxPagesTask,AvePages,MinCPU,MinCPUNode,MinCPUTask,AveCPU,NTasks,"      \
    "AveCPUFreq,ReqCPUFreqMin,ReqCPUFreqMax,ReqCPUFreqGov,ConsumedEnergy,MaxDiskRead,"             \
    "MaxDiskReadNode,MaxDiskReadTask,AveDiskRead,MaxDiskWrite,MaxDiskWriteNode,MaxDiskWriteTask,"  \
    "AveDiskWrite,TRESUsageInAve,TRESUsageInMax,TRESUsageInMaxNode,TRESUsageInMaxTask,"            \
    "TRESUsageInMin,TRESUsageInMinNode,TRESUsageInMinTask,TRESUsageInTot,TRESUsageOutAve,"         \
    "TRESUsageOutMax,TRESUsageOutMaxNode,TRESUsageOutMaxTask,TRESUsageOutMin,"                     \
    "TRESUsageOutMinNode,TRESUsageOutMinTask,TRESUsageOutTot"

static const struct option options[] = {
    { "allsteps", no_argument, NULL, 'a' },
    { "fields", required_argument, NULL, 'o' },
    { "format", required_argument, NULL, 'o' },
    { "helpformat", no_argument, NULL, 'e' },
    { "jobs", required_argument, NULL, 'j' },
    { "noconvert", no_argument, NULL, OPTION_IGNORED },
    { "noheader", no_argument, NULL, 'n' },
    { "parsable", no_argument, NULL, 'p' },
    { "parsable2", no_argument, NULL, 'P' },
    { "verbose", no_argument, NULL, 'v' },
    { NULL, 0, NULL, 0 },
};

struct sstat {
    struct report report;
    bool has_all_steps;
};

/* The fields of sacct, except where sstat has another heading or width. */
static const struct field *field_of(const char *name)
{
    static struct field own[] = {
        { .accounts = "AveDiskRead", .width = 12, .constant = "" },
        { .accounts = "AveDiskWrite", .width = 12, .constant = "" },
        { .accounts = "Nodelist", .width = 20 },
        { .accounts = "Pids", .width = 20, .constant = "" },
    };
    const struct field *field = field_of_sacct(name);

    for (size_t i = 0; i < ELEMENTS(own); i++)
        if (strcasecmp(own[i].accounts, field ? field->accounts : name) == 0) {
            own[i].print = field ? field->print : NULL;
            return &own[i];
        }
    return field;
}

static int print_names(void)
{
    for (const char *c = USUAL_FIELDS ",ConsumedEnergyRaw,Nodelist,Pids,ReqCPUFreq,"; *c; c++)
        putchar(*c == ',' ? '\n' : *c);
    return SLURM_DONE;
}

static int apply(void *userdata, int id, const char *value)
{
    struct sstat *self = userdata;

    self->has_all_steps |= id == 'a';
    return id == 'j'   ? selection_add(&self->report.jobs, BY_JOB, value)
           : id == 'e' ? print_names()
                       : report_apply(&self->report, id, value);
}

/* Without --allsteps, it prints the step that has the job's totals, which is the last. */
static bool print_steps(const struct sstat *self, Wafer__JobRow *row)
{
    const struct selection *jobs = &self->report.jobs;
    bool is_whole = selection_has_step(jobs, row, NULL), has_printed = false;

    for (const char *const *step = job_steps(row); *step; step++)
        if (is_whole ? self->has_all_steps || !step[1] : selection_has_step(jobs, row, *step)) {
            report_print_row(&self->report, row, *step);
            has_printed = true;
        }
    return has_printed;
}

static int list_steps(struct sstat *self, char **operands)
{
    struct selection *jobs = &self->report.jobs;
    const char *usual = getenv("SSTAT_FORMAT");
    bool has_printed = false;

    for (; *operands; operands++)
        if (selection_add(jobs, BY_JOB, *operands))
            return EXIT_FAILURE;
    if (!jobs->request->n_jobs)
        return slurm_fail(jobs->command, "You didn't give me any jobs to stat.");
    SET(jobs->request, with_details, true);
    if ((!self->report.column_count &&
         report_add_columns(&self->report, usual && *usual ? usual : USUAL_FIELDS)) ||
        selection_fetch(jobs))
        return EXIT_FAILURE;
    report_print_header(&self->report);
    for (size_t i = 0; i < jobs->count; i++)
        has_printed |= print_steps(self, jobs->rows[i]);
    if (!has_printed) /* Slurm's sstat also exits with 0 then */
        slurm_fail(jobs->command, "No steps running for job %" PRIu64, jobs->request->jobs[0]->job);
    return 0;
}

int sstat_run(struct command *command, int argc, char **argv)
{
    struct sstat self = { .has_all_steps = false };

    report_init(&self.report, command);
    self.report.field_of = field_of;
    self.report.jobs.allows_steps = true;
    int exit = slurm_parse(command, argc, argv, options, apply, &self);
    if (!exit)
        exit = list_steps(&self, argv + optind);
    report_done(&self.report);
    return exit;
}
