#include <string.h>
#include <unistd.h>

#include "base/duration.h"
#include "base/keyword.h"
#include "cli/options/slurm_time.h"
#include "cli/slurm/report.h"
#include "model/message.h"

#define USUAL_FIELDS "JobID,JobName,Partition,Account,AllocCPUS,State,ExitCode"
#define BRIEF_FIELDS "JobID,State,ExitCode"
#define LONG_FIELDS                                                                                \
    "JobID,JobIDRaw,JobName,Partition,MaxVMSize,MaxVMSizeNode,MaxVMSizeTask,AveVMSize,MaxRSS,"     \
    "MaxRSSNode,MaxRSSTask,AveRSS,MaxPages,MaxPagesNode,MaxPagesTask,AvePages,MinCPU,MinCPUNode,"  \
    "MinCPUTask,AveCPU,NTasks,AllocCPUS,Elapsed,State,ExitCode,AveCPUFreq,ReqCPUFreqMin,"          \
    "ReqCPUFreqMax,ReqCPUFreqGov,ReqMem,ConsumedEnergy,MaxDiskRead,MaxDiskReadNode,"               \
    "MaxDiskReadTask,AveDiskRead,MaxDiskWrite,MaxDiskWriteNode,MaxDiskWriteTask,AveDiskWrite,"     \
    "ReqTRES,AllocTRES,TRESUsageInAve,TRESUsageInMax,TRESUsageInMaxNode,TRESUsageInMaxTask,"       \
    "TRESUsageInMin,TRESUsageInMinNode,TRESUsageInMinTask,TRESUsageInTot,TRESUsageOutMax,"         \
    "TRESUsageOutMaxNode,TRESUsageOutMaxTask,TRESUsageOutAve,TRESUsageOutTot"

enum { OPTION_NAME = OPTION_AFTER_REPORT };

static const struct option options[] = {
    { "accounts", required_argument, NULL, 'A' },
    { "allclusters", no_argument, NULL, 'L' },
    { "allocations", no_argument, NULL, 'X' },
    { "allusers", no_argument, NULL, 'a' },
    { "array", no_argument, NULL, OPTION_IGNORED },
    { "brief", no_argument, NULL, 'b' },
    { "clusters", required_argument, NULL, 'M' },
    { "delimiter", required_argument, NULL, OPTION_DELIMITER },
    { "duplicates", no_argument, NULL, 'D' },
    { "endtime", required_argument, NULL, 'E' },
    { "federation", no_argument, NULL, OPTION_IGNORED },
    { "fields", required_argument, NULL, 'o' },
    { "format", required_argument, NULL, 'o' },
    { "helpformat", no_argument, NULL, 'e' },
    { "jobs", required_argument, NULL, 'j' },
    { "local", no_argument, NULL, OPTION_IGNORED },
    { "long", no_argument, NULL, 'l' },
    { "me", no_argument, NULL, OPTION_ME },
    { "name", required_argument, NULL, OPTION_NAME },
    { "noconvert", no_argument, NULL, OPTION_NOCONVERT },
    { "nodelist", required_argument, NULL, 'N' },
    { "noheader", no_argument, NULL, 'n' },
    { "parsable", no_argument, NULL, 'p' },
    { "parsable2", no_argument, NULL, 'P' },
    { "partition", required_argument, NULL, 'r' },
    { "qos", required_argument, NULL, 'q' },
    { "starttime", required_argument, NULL, 'S' },
    { "state", required_argument, NULL, 's' },
    { "truncate", no_argument, NULL, 'T' },
    { "uid", required_argument, NULL, 'u' },
    { "units", required_argument, NULL, OPTION_UNITS },
    { "user", required_argument, NULL, 'u' },
    { "verbose", no_argument, NULL, 'v' },
    { NULL, 0, NULL, 0 },
};

struct sacct {
    struct report report;
    const char *start, *end;
    int64_t start_us, end_us;
    bool has_all_users, omits_steps, truncates, counts_all_runs;
};

static int print_names(void)
{
    size_t count = 0;

    for (const struct field *field = NULL; (field = field_after(field));)
        printf("%-19s%c", field->accounts, ++count % 4 && field_after(field) ? ' ' : '\n');
    return SLURM_DONE;
}

static int apply(void *userdata, int id, const char *value)
{
    struct sacct *self = userdata;
    struct selection *jobs = &self->report.jobs;

    switch (id) {
    case 'A': return selection_add(jobs, BY_ACCOUNT, value);
    case 'j': return selection_add(jobs, BY_JOB, value);
    case 'N': return selection_add(jobs, BY_NODE, value);
    case 'q': return selection_add(jobs, BY_QOS, value);
    case 'r': return selection_add(jobs, BY_PARTITION, value);
    case 's': return selection_add(jobs, BY_STATE, value);
    case 'u': return selection_add(jobs, BY_USER, value);
    case OPTION_NAME: return selection_add(jobs, BY_NAME, value);
    case 'b': return report_add_columns(&self->report, BRIEF_FIELDS);
    case 'l': return report_add_columns(&self->report, LONG_FIELDS);
    case 'e': return print_names();
    case 'a': self->has_all_users = true; break;
    case 'D': self->counts_all_runs = true; break;
    case 'S': self->start = value; break;
    case 'E': self->end = value; break;
    case 'T': self->truncates = true; break;
    case 'X': self->omits_steps = true; break;
    case OPTION_ME: SET(jobs->request, mine, true); break;
    default: return report_apply(&self->report, id, value);
    }
    return 0;
}

static int read_time(const struct sacct *self, const char *text, int64_t *ret_us)
{
    return slurm_time_parse(text, TIME_PAST, ret_us)
               ? 0
               : slurm_fail(self->report.jobs.command, "Invalid time specification: %s", text);
}

/* As in Slurm, the period starts at midnight. With job ids it has no start, and with only states
 * it starts now. */
static int read_period(struct sacct *self)
{
    struct selection *jobs = &self->report.jobs;

    self->end_us = INT64_MAX;
    if (self->end && !keyword_equal(self->end, "now") && read_time(self, self->end, &self->end_us))
        return EXIT_FAILURE;
    if (!self->start && !jobs->request->n_jobs && jobs->has_states)
        return 0;
    if ((self->start || !jobs->request->n_jobs) &&
        read_time(self, self->start ? self->start : "today", &self->start_us))
        return EXIT_FAILURE;
    selection_add_ended(jobs, self->start_us);
    return 0;
}

/* --truncate: count only the part of a run that lies within the period. */
static void truncate_row(const struct sacct *self, Wafer__JobRow *row)
{
    int64_t end_us = row->has_ended_us ? row->ended_us : self->report.jobs.now_us;

    if (!job_has_started(row))
        return;
    if (end_us > self->end_us)
        SET(row, ended_us, end_us = self->end_us);
    if (row->started_us < self->start_us)
        row->started_us = self->start_us;
    if (row->started_us > end_us)
        row->started_us = end_us;
    if (row->elapsed_s > (end_us - row->started_us) / SECOND_US)
        row->elapsed_s = (end_us - row->started_us) / SECOND_US;
}

static void print_job(const struct sacct *self, Wafer__JobRow *row)
{
    const struct report *report = &self->report;

    if (self->counts_all_runs)
        row->elapsed_s += row->earlier_s;
    if (self->truncates)
        truncate_row(self, row);
    if (self->omits_steps || selection_has_step(&report->jobs, row, NULL))
        report_print_row(report, row, NULL);
    for (const char *const *step = job_steps(row); !self->omits_steps && *step; step++)
        if (selection_has_step(&report->jobs, row, *step))
            report_print_row(report, row, *step);
}

/* Without its ID or name, a step row would only repeat its job's values. Scripts also
 * expect one line from `sacct -n -j 7 -o State`. */
static bool shows_steps(const struct report *report)
{
    for (size_t i = 0; i < report->column_count; i++)
        if (keyword_in(report->columns[i].field->accounts, "JobID JobIDRaw JobName"))
            return true;
    for (size_t i = 0; i < report->jobs.steps.count; i++)
        if (*report->jobs.steps.items[i])
            return true;
    return false;
}

static int list_jobs(struct sacct *self, char **operands)
{
    struct selection *jobs = &self->report.jobs;
    const char *usual = getenv("SACCT_FORMAT");

    if (*operands)
        return slurm_fail(jobs->command, "Unknown arguments: %s", *operands);
    if (!self->has_all_users && !jobs->users.count && !jobs->request->n_jobs && getuid() != 0)
        SET(jobs->request, mine, true);
    if (!self->report.column_count &&
        report_add_columns(&self->report, usual && *usual ? usual : USUAL_FIELDS))
        return EXIT_FAILURE;
    self->omits_steps |= !shows_steps(&self->report);
    if (!self->omits_steps)
        SET(jobs->request, with_details, true);
    if (read_period(self) || selection_fetch(jobs))
        return EXIT_FAILURE;
    report_print_header(&self->report);
    for (size_t i = 0; i < jobs->count; i++)
        if (jobs->rows[i]->submitted_us <= self->end_us)
            print_job(self, jobs->rows[i]);
    return 0;
}

int sacct_run(struct command *command, int argc, char **argv)
{
    struct sacct self = { .start_us = 0 };

    report_init(&self.report, command);
    self.report.jobs.allows_steps = true;
    int exit = slurm_parse(command, argc, argv, options, apply, &self);
    if (!exit)
        exit = list_jobs(&self, argv + optind);
    report_done(&self.report);
    return exit;
}
