#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/duration.h"
#include "base/hostlist.h"
#include "base/keyword.h"
#include "cli/slurm/changes.h"
#include "cli/slurm/format/fields.h"
#include "cli/slurm/format/layout.h"
#include "cli/slurm/nodes.h"
#include "cli/slurm/slurm.h"
#include "model/limits.h"
#include "model/message.h"

struct scontrol {
    struct selection jobs;
    bool is_one_line;
};

/* ---- show ---- */

/* A name in braces is a field of squeue --Format. */
static const char *const job_lines[] = {
    "UserId={UserName}({UserID}) GroupId={GroupName}({GroupID}) MCS_label=N/A",
    "Priority={PriorityLong} Nice={Nice} Account={Account} QOS={QOS}",
    "JobState={State} Reason={Reason} Dependency={Dependency}",
    "Requeue={Requeue} Restarts={RestartCnt} BatchFlag={BatchFlag} Reboot=0 ExitCode={exit_code}",
    "RunTime={TimeUsed} TimeLimit={TimeLimit} TimeMin=N/A",
    "SubmitTime={SubmitTime} EligibleTime={EligibleTime}",
    "AccrueTime={AccrueTime}",
    "StartTime={StartTime} EndTime={EndTime} Deadline={Deadline}",
    "Partition={Partition} AllocNode:Sid={AllocNodes}:{AllocSID}",
    "ReqNodeList={ReqNodes} ExcNodeList=(null)",
    "NodeList={NodeList}",
    "BatchHost={BatchHost}",
    "NumNodes={NumNodes} NumCPUs={NumCPUs} NumTasks={NumTasks} CPUs/Task={cpus-per-task}",
    "TRES={tres-alloc}",
    "Socks/Node=* NtasksPerN:B:S:C={NTPerNode}:0:*:* CoreSpec=*",
    "MinCPUsNode={MinCPUs} MinMemoryNode={MinMemory} MinTmpDiskNode=0",
    "Features=(null) DelayBoot=00:00:00",
    "OverSubscribe={OverSubscribe} Contiguous=0 Licenses=(null) Network=(null)",
    "Command={Command}",
    "WorkDir={WorkDir}",
    "Comment={Comment}",
    "StdErr={StdErr}",
    "StdIn={StdIn}",
    "StdOut={StdOut}",
};

static void append_fields(const struct job_line *line, const char *text, struct buffer *out)
{
    owned(buffer_done) struct buffer cell = BUFFER_EMPTY;

    for (const char *brace; (brace = strchr(text, '{')); text = strchr(brace, '}') + 1) {
        owned(free) char *name = text_copy_length(brace + 1, strcspn(brace + 1, "}"));
        buffer_append(out, text, (size_t)(brace - text));
        field_print(field_of_squeue(name), line, &cell);
        cell_escape(&cell, NULL);
        cell_append(&cell, 0, false, "", out);
    }
    buffer_append_text(out, text);
}

static void print_job(const struct scontrol *self, const struct job_line *line)
{
    owned(buffer_done) struct buffer out = BUFFER_EMPTY;
    const Wafer__JobRow *row = line->rows[0];
    const char *newline = self->is_one_line ? " " : "\n   ";

    append_fields(line, "JobId={JobID}", &out);
    if (row->has_array_id)
        append_fields(line, " ArrayJobId={ArrayJobID} ArrayTaskId={ArrayTaskID}", &out);
    if (row->array_limit)
        buffer_format(&out, " ArrayTaskThrottle=%u", row->array_limit);
    append_fields(line, " JobName={Name}", &out);
    for (size_t i = 0; i < ELEMENTS(job_lines); i++) {
        buffer_append_text(&out, newline);
        append_fields(line, job_lines[i], &out);
    }
    if (job_details(row)->reservation) {
        buffer_append_text(&out, newline);
        append_fields(line, "Reservation={Reservation}", &out);
    }
    for (size_t i = 0; i < job_details(row)->n_variables; i++)
        if (strcmp(job_details(row)->variables[i]->key, "SLURM_MEM_PER_CPU") == 0) {
            buffer_format(&out, "%sMinMemoryCPU=", newline);
            slurm_format_memory(strtoull(job_details(row)->variables[i]->value, NULL, 10) << 20,
                                'M', &out);
        }
    if (job_details(row)->node_gpus) {
        buffer_append_text(&out, newline);
        append_fields(line, "TresPerNode={tres-per-node}", &out);
    }
    buffer_append_text(&out, self->is_one_line ? "\n" : "\n\n");
    lines_flush(&out);
}

static const char *variable(const char *name)
{
    return getenv(name) ? getenv(name) : "";
}

/* A job on a host that cannot reach the controller still knows this much about itself. */
static bool print_own_job(const struct scontrol *self, const char *id)
{
    const struct command *command = self->jobs.command;
    const char *nodes = variable("SLURM_JOB_NODELIST");

    if (!getenv(BATCH_VARIABLE) || (id && strcmp(id, variable("SLURM_JOB_ID")) != 0) ||
        !command->socket_path || access(command->socket_path, F_OK) == 0)
        return false;
    printf("JobId=%s JobName=%s\n   JobState=RUNNING Partition=%s\n   NodeList=%s\n   NumNodes=%s\n"
           "   Command=%s\n   WorkDir=%s\n   BatchHost=%.*s\n\n",
           variable("SLURM_JOB_ID"), variable("SLURM_JOB_NAME"), variable("SLURM_JOB_PARTITION"),
           nodes, variable("SLURM_JOB_NUM_NODES"), variable("WAFER_BATCH_FILE"),
           variable("SLURM_SUBMIT_DIR"), (int)strcspn(nodes, ","), nodes);
    return true;
}

static int show_jobs(struct scontrol *self, const char *id)
{
    struct selection *jobs = &self->jobs;

    if (print_own_job(self, id))
        return 0;
    if (!id && getenv(BATCH_VARIABLE))
        id = getenv("SLURM_JOB_ID");
    SET(jobs->request, with_details, true);
    SET(jobs->request, with_estimates, true);
    selection_add_recent(jobs);
    if ((id && selection_add(jobs, BY_JOB, id)) || selection_fetch(jobs))
        return EXIT_FAILURE;
    if (id && jobs->count == 0)
        return slurm_fail(jobs->command, "Invalid job id specified");
    if (jobs->count == 0)
        puts("No jobs in the system");
    struct job_line line = { .rows = jobs->rows, .style = AS_SCONTROL };
    for (size_t left = jobs->count; left; left -= line.count, line.rows += line.count) {
        line.count = job_line_count(line.rows, left);
        print_job(self, &line);
    }
    return 0;
}

static int by_version(const void *a, const void *b)
{
    return strverscmp(*(char *const *)a, *(char *const *)b);
}

static int show_hosts(struct scontrol *self, const char *entity, const char *list)
{
    owned(buffer_done) struct buffer out = BUFFER_EMPTY;
    struct strings *hosts = &self->jobs.hosts;

    list = list ? list : variable("SLURM_JOB_NODELIST");
    if (!list[strspn(list, ", \n")])
        return slurm_fail(self->jobs.command, "host list is empty");
    if (selection_add(&self->jobs, BY_NODE, list))
        return EXIT_FAILURE;
    if (keyword_equal(entity, "hostlistsorted"))
        qsort(hosts->items, hosts->count, sizeof(char *), by_version);
    if (keyword_in(entity, "hostlist hostlistsorted"))
        hostlist_format(hosts->items, hosts->count, &out);
    else
        for (size_t i = 0; i < hosts->count; i++)
            buffer_format(&out, "%s%s", i ? "\n" : "", hosts->items[i]);
    buffer_append_text(&out, "\n");
    lines_flush(&out);
    return 0;
}

static int show(struct scontrol *self, char **words)
{
    char *value = words[0];
    const char *entity = value ? strsep(&value, "=") : "";

    value = value || !words[0] ? value : words[1];
    if (keyword_in(entity, "job jobs jobid"))
        return show_jobs(self, value);
    if (keyword_in(entity, "hostname hostnames hostlist hostlistsorted"))
        return show_hosts(self, entity, value);
    if (keyword_in(entity, "part partition partitions partitionname"))
        return nodes_print_partitions(&self->jobs, value, self->is_one_line);
    if (keyword_in(entity, "node nodes nodename"))
        return nodes_print(&self->jobs, value, self->is_one_line);
    if (keyword_in(entity, "res reservation reservations reservationname"))
        return slurm_fail(self->jobs.command, "'show %s' is not supported; use 'wafer resv ls'",
                          entity);
    if (!keyword_in(entity, "conf config"))
        return slurm_fail(self->jobs.command, "'show %s' is not supported; see wafer-slurm(1)",
                          entity);
    printf("AccountingStorageType   = accounting_storage/slurmdbd\n"
           "ClusterName             = waferd\n"
           "JobAcctGatherType       = jobacct_gather/linux\n"
           "KillWait                = %d sec\n"
           "MaxArraySize            = %d\n"
           "MaxTasksPerNode         = %d\n"
           "MinJobAge               = %d sec\n"
           "MpiDefault              = none\n"
           "SchedulerType           = sched/backfill\n"
           "SelectType              = select/cons_tres\n"
           "SelectTypeParameters    = CR_CPU_MEMORY\n"
           "SLURM_VERSION           = " SLURM_RELEASE "\n",
           (int)(BATCH_KILL_WAIT_US / SECOND_US), LIMIT_ARRAY_ELEMENTS, LIMIT_HOST_RANKS,
           (int)(RECENT_JOB_US / SECOND_US));
    return 0;
}

static int ping(struct scontrol *self)
{
    owned(partitions_done) struct partitions partitions = { .count = 0 };
    const struct command *command = self->jobs.command;
    int exit = partitions_read(&self->jobs, &partitions);

    printf("Slurmctld(primary) at %s is %s\n",
           command->socket_path ? command->socket_path : command->ssh_host, exit ? "DOWN" : "UP");
    return exit;
}

static int write_file(const struct command *command, const char *path, const char *text)
{
    FILE *file = fopen(path, "we");
    bool is_written = file && fputs(text, file) >= 0;

    if ((file && fclose(file) != 0) || !is_written)
        return slurm_fail(command, "cannot write %s: %m", path);
    return 0;
}

/* `write batch_script ID [FILE]` */
static int write_script(struct scontrol *self, char **words)
{
    const struct command *command = self->jobs.command;
    owned(response_free) Wafer__Response *response = NULL;

    if (!words[0] || !keyword_equal(words[0], "batch_script") || !words[1])
        return slurm_fail(command, "only 'write batch_script ID [FILE]' is supported");
    if (selection_add(&self->jobs, BY_JOB, words[1]))
        return EXIT_FAILURE;
    if (selection_show(&self->jobs, self->jobs.request->jobs[0], &response))
        return EXIT_FAILURE;
    const Wafer__JobSpec *spec = response->show->spec;
    uint64_t id = response->show->job->id;
    if (!spec || !spec->program || !spec->program->script)
        return slurm_fail(command, "job %" PRIu64 " has no script that you may read", id);
    if (words[2] && strcmp(words[2], "-") == 0)
        return fputs(spec->program->script, stdout) < 0;
    owned(free) char *path =
        words[2] ? text_copy(words[2]) : text_format("slurm-%" PRIu64 ".sh", id);
    if (write_file(command, path, spec->program->script))
        return EXIT_FAILURE;
    printf("batch script for job %" PRIu64 " written to %s\n", id, path);
    return 0;
}

static int apply(void *userdata, int id, const char *value)
{
    struct scontrol *self = userdata;

    self->is_one_line |= id == 'o';
    return 0;
}

static int run_verb(struct scontrol *self, const char *verb, char **words)
{
    if (keyword_equal(verb, "show"))
        return show(self, words);
    if (keyword_in(verb, "hold uhold release requeue requeuehold"))
        return changes_apply(&self->jobs, verb, words);
    if (keyword_equal(verb, "update"))
        return changes_update(&self->jobs, words);
    if (keyword_equal(verb, "ping"))
        return ping(self);
    if (keyword_equal(verb, "write"))
        return write_script(self, words);
    if (keyword_equal(verb, "version"))
        return puts(SLURM_VERSION) < 0;
    if (keyword_in(verb, "create delete") && words[0] && strncasecmp(words[0], "res", 3) == 0)
        return slurm_fail(self->jobs.command,
                          "'%s reservation' is not supported; use 'wafer resv %s'", verb,
                          keyword_equal(verb, "create") ? "new" : "rm");
    return slurm_fail(self->jobs.command, "'%s' is not supported; see wafer-slurm(1)", verb);
}

int scontrol_run(struct command *command, int argc, char **argv)
{
    static const struct option options[] = {
        { "all", no_argument, NULL, 'a' },
        { "clusters", required_argument, NULL, 'M' },
        { "details", no_argument, NULL, 'd' },
        { "oneliner", no_argument, NULL, 'o' },
        { "quiet", no_argument, NULL, 'Q' },
        { "verbose", no_argument, NULL, 'v' },
        { NULL, 0, NULL, 0 },
    };
    struct scontrol self = { .is_one_line = false };

    selection_init(&self.jobs, command);
    int exit = slurm_parse(command, argc, argv, options, apply, &self);
    if (!exit)
        exit = argv[optind] ? run_verb(&self, argv[optind], argv + optind + 1)
                            : slurm_fail(command, "a command is needed, such as 'show job'");
    selection_done(&self.jobs);
    return exit;
}
