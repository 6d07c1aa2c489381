#include "cli/slurm/fields.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/hostlist.h"
#include "base/memory.h"
#include "batch/batch_script.h"
#include "cli/slurm/states.h"
#include "cli/text/user.h"

/* ---- kinds of values ---- */

void slurm_format_duration(int64_t seconds, enum spelling style, struct buffer *out)
{
    int days = (int)(seconds / 86400), hours = (int)(seconds / 3600 % 24);
    int minutes = (int)(seconds / 60 % 60), rest = (int)(seconds % 60);

    if (style == AS_SORT)
        buffer_format(out, "%" PRId64, seconds);
    else if (days)
        buffer_format(out, "%d-%02d:%02d:%02d", days, hours, minutes, rest);
    else if (style != AS_SQUEUE || hours)
        buffer_format(out, "%0*d:%02d:%02d", style == AS_SQUEUE ? 1 : 2, hours, minutes, rest);
    else
        buffer_format(out, "%d:%02d", minutes, rest);
}

void slurm_format_time(int64_t us, struct buffer *out)
{
    const char *format = getenv("SLURM_TIME_FORMAT");
    time_t seconds = us / SECOND_US;
    struct tm local;
    char text[256];

    if (!format || !strchr(format, '%') || !localtime_r(&seconds, &local))
        format = "%FT%T";
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    if (localtime_r(&seconds, &local))
        buffer_append(out, text, strftime(text, sizeof(text), format, &local));
#pragma GCC diagnostic pop
}

static void put_time(const struct job_line *line, bool is_known, int64_t us, struct buffer *out)
{
    if (is_known)
        slurm_format_time(us, out);
    else
        buffer_append_text(out, line->style == AS_SQUEUE ? "N/A" : "Unknown");
}

static void put_text(const struct job_line *line, const char *text, struct buffer *out)
{
    buffer_append_text(out, text ? text : line->style == AS_SACCT ? "" : "(null)");
}

static void put_number(uint64_t number, struct buffer *out)
{
    buffer_format(out, "%" PRIu64, number);
}

static void put_in_unit(uint64_t bytes, char unit, struct buffer *out)
{
    uint64_t size = UINT64_C(1024) << 10 * (strchr(MEMORY_UNITS, unit) - MEMORY_UNITS);

    if (!bytes)
        put_number(0, out);
    else if (bytes % size == 0)
        buffer_format(out, "%" PRIu64 "%c", bytes / size, unit);
    else
        buffer_format(out, "%.2f%c", (double)bytes / (double)size, unit);
}

/* Slurm counts requested memory in whole mebibytes. */
static void put_memory(const struct job_line *line, uint64_t bytes, struct buffer *out)
{
    uint64_t mebibytes = bytes >> 20;

    if (line->unit)
        put_in_unit(mebibytes << 20, line->unit, out);
    else
        put_in_unit(mebibytes << 20, mebibytes % 1024 ? 'M' : 'G', out);
}

/* ---- the fields ---- */

static const Wafer__JobRow__Details *details_of(const Wafer__JobRow *row)
{
    static const Wafer__JobRow__Details none = WAFER__JOB_ROW__DETAILS__INIT;

    return row->details ? row->details : &none;
}

#define PRINTER(name) static void name(const struct job_line *line, struct buffer *out)
#define ROW           (line->rows[0])
#define DETAILS       details_of(ROW)

static bool is_pending(const Wafer__JobRow *row)
{
    return slurm_state_of(row) == SLURM_PENDING;
}

static uint64_t cpu_count(const Wafer__JobRow *row)
{
    return (uint64_t)row->nodes * (details_of(row)->node_cpus ? details_of(row)->node_cpus : 1);
}

PRINTER(task_ids)
{
    if (!ROW->has_array_id)
        buffer_append_text(out, "N/A");
    for (size_t i = 0, run; ROW->has_array_id && i < line->count; i += run) {
        uint32_t first = line->rows[i]->array_index;
        for (run = 1; i + run < line->count && line->rows[i + run]->array_index == first + run;)
            run++;
        buffer_format(out, "%s%u", i ? "," : "", first);
        if (run > 1)
            buffer_format(out, "-%zu", first + run - 1);
    }
    if (line->count > 1 && ROW->array_limit)
        buffer_format(out, "%%%u", ROW->array_limit);
}

PRINTER(job_id)
{
    put_number(ROW->has_array_id ? ROW->array_id : ROW->id, out);
    if (!ROW->has_array_id)
        return;
    buffer_append_text(out, line->count > 1 ? "_[" : "_");
    task_ids(line, out);
    buffer_append_text(out, line->count > 1 ? "]" : "");
}

/* Inside a batch job, its own nodes have the names that its tasks use. NULL for other jobs. */
static const char *own_nodes(const Wafer__JobRow *row)
{
    const char *id = getenv(BATCH_VARIABLE) ? getenv("SLURM_JOB_ID") : NULL;

    return id && strtoull(id, NULL, 10) == row->id ? getenv("SLURM_JOB_NODELIST") : NULL;
}

PRINTER(node_list)
{
    if (own_nodes(ROW))
        buffer_append_text(out, own_nodes(ROW));
    else if (!ROW->n_node_names && line->style == AS_SACCT)
        buffer_append_text(out, "None assigned");
    else
        hostlist_format(ROW->node_names, ROW->n_node_names, out);
}

PRINTER(first_host)
{
    const char *own = own_nodes(ROW);

    if (own)
        buffer_append(out, own, strcspn(own, ","));
    else
        buffer_append_text(out, ROW->n_hosts ? ROW->hosts[0] : "n/a");
}

PRINTER(priority)
{
    put_number(slurm_priority_of(ROW), out);
}

PRINTER(priority_fraction)
{
    if (line->style == AS_SORT)
        priority(line, out);
    else
        buffer_format(out, "%.14f", slurm_priority_of(ROW) / (double)UINT32_MAX);
}

PRINTER(reason)
{
    bool is_shown = line->style != AS_SACCT || is_pending(ROW);

    buffer_append_text(out, is_shown ? slurm_reason_of(ROW) : "None");
}

PRINTER(nodes_or_reason)
{
    if (is_pending(ROW) || strcmp(slurm_reason_of(ROW), "None") != 0)
        buffer_format(out, "(%s)", slurm_reason_of(ROW));
    else
        node_list(line, out);
}

PRINTER(end_time)
{
    bool is_expected = line->style != AS_SACCT && ROW->has_started_us && ROW->has_limit_s;

    put_time(line, ROW->has_ended_us || is_expected,
             ROW->has_ended_us ? ROW->ended_us : ROW->started_us + ROW->limit_s * SECOND_US, out);
}

static void put_limit(const struct job_line *line, int64_t used_s, struct buffer *out)
{
    if (ROW->has_limit_s)
        slurm_format_duration(ROW->limit_s > used_s ? ROW->limit_s - used_s : 0, line->style, out);
    else
        buffer_append_text(out, "UNLIMITED");
}

PRINTER(limit_minutes)
{
    if (ROW->has_limit_s)
        put_number((uint64_t)(ROW->limit_s + 59) / 60, out);
    else
        buffer_append_text(out, "UNLIMITED");
}

PRINTER(exit_code)
{
    if (line->style == AS_SQUEUE) /* as from waitpid() */
        buffer_format(out, "%d", (ROW->exit_code & 0xff) << 8 | ROW->exit_signal);
    else
        buffer_format(out, "%d:%d", ROW->exit_code, ROW->exit_signal);
}

PRINTER(gres)
{
    if (DETAILS->node_gpus)
        buffer_format(out, "gres:gpu:%u", DETAILS->node_gpus);
    else
        buffer_append_text(out, "N/A");
}

PRINTER(requested_tres)
{
    uint64_t gpus = (uint64_t)DETAILS->node_gpus * ROW->nodes;
    bool is_sorted = line->style == AS_SACCT; /* by name; the other commands have a fixed order */

    if (is_sorted)
        buffer_format(out, "billing=%" PRIu64 ",", cpu_count(ROW));
    buffer_format(out, "cpu=%" PRIu64, cpu_count(ROW));
    if (is_sorted && gpus)
        buffer_format(out, ",gres/gpu=%" PRIu64, gpus);
    if (DETAILS->node_memory_bytes) {
        buffer_append_text(out, ",mem=");
        put_memory(line, DETAILS->node_memory_bytes * ROW->nodes, out);
    }
    buffer_format(out, ",node=%u", ROW->nodes);
    if (!is_sorted)
        buffer_format(out, ",billing=%" PRIu64, cpu_count(ROW));
    if (!is_sorted && gpus)
        buffer_format(out, ",gres/gpu=%" PRIu64, gpus);
}

/* Before a job has started, squeue and scontrol show its request here. */
PRINTER(allocated_tres)
{
    if (ROW->n_hosts || line->style != AS_SACCT)
        requested_tres(line, out);
}

PRINTER(dependency)
{
    static const char *const kinds[] = { "afterok", "afterany", "afternotok", "after" };

    if (!DETAILS->n_after)
        put_text(line, NULL, out);
    for (size_t i = 0; i < DETAILS->n_after; i++) {
        const Wafer__DependencyState *after = DETAILS->after[i];
        buffer_append_text(out, i ? "," : "");
        if (after->singleton || after->kind >= ELEMENTS(kinds))
            buffer_append_text(out, "singleton(unfulfilled)");
        else
            buffer_format(out, "%s:%" PRIu64 "%s(unfulfilled)", kinds[after->kind], after->job,
                          after->array ? "_*" : "");
    }
}

/* The letters that only the running job knows, such as %N, are left as they are. */
static void put_file(const struct job_line *line, const char *pattern, struct buffer *out)
{
    if (pattern && !*pattern)
        pattern = ROW->has_array_id ? "slurm-%A_%a.out" : "slurm-%j.out";
    if (!pattern)
        put_text(line, NULL, out);
    else if (*pattern != '/' && DETAILS->workdir)
        buffer_format(out, "%s/", DETAILS->workdir);
    for (const char *c = pattern; c && *c; c++) {
        switch (*c == '%' ? c[1] : '\0') {
        case 'A': put_number(ROW->has_array_id ? ROW->array_id : ROW->id, out); break;
        case 'a': put_number(ROW->has_array_id ? ROW->array_index : UINT32_MAX - 1, out); break;
        case 'J':
        case 'j': put_number(ROW->id, out); break;
        case 'u': buffer_append_text(out, user_name(ROW->uid)); break;
        case 'x': put_text(line, ROW->name, out); break;
        case '%': buffer_append_text(out, "%"); break;
        default: buffer_append(out, c--, 1);
        }
        c += 1; /* the letter */
    }
}

PRINTER(peak_memory)
{
    if (DETAILS->use)
        put_in_unit(DETAILS->use->peak_memory_bytes >> 10 << 10,
                    (char)(line->unit ? line->unit : 'K'), out);
}

static int64_t cpu_seconds(const Wafer__JobRow *row)
{
    return details_of(row)->use ? (int64_t)(details_of(row)->use->cpu_ms / 1000) : 0;
}

/* clang-format off */
PRINTER(raw_id)      { put_number(ROW->id, out); }
PRINTER(array_id)    { put_number(ROW->has_array_id ? ROW->array_id : ROW->id, out); }
PRINTER(name)        { put_text(line, ROW->name, out); }
PRINTER(user)        { buffer_append_text(out, user_name(ROW->uid)); }
PRINTER(uid)         { put_number(ROW->uid, out); }
PRINTER(account)     { put_text(line, ROW->project, out); }
PRINTER(partition)   { put_text(line, ROW->queue, out); }
PRINTER(state)       { buffer_append_text(out, slurm_state_name(slurm_state_of(ROW))); }
PRINTER(state_code)  { buffer_append_text(out, slurm_state_code(slurm_state_of(ROW))); }
PRINTER(submit_time) { put_time(line, true, ROW->submitted_us, out); }
PRINTER(start_time)  { put_time(line, ROW->has_started_us, ROW->started_us, out); }
PRINTER(elapsed)     { slurm_format_duration(ROW->elapsed_s, line->style, out); }
PRINTER(elapsed_raw) { put_number((uint64_t)ROW->elapsed_s, out); }
PRINTER(time_limit)  { put_limit(line, 0, out); }
PRINTER(time_left)   { put_limit(line, ROW->elapsed_s, out); }
PRINTER(nodes)       { put_number(ROW->nodes, out); }
PRINTER(tasks)       { put_number(DETAILS->tasks ? DETAILS->tasks : ROW->nodes, out); }
PRINTER(cpus)        { put_number(cpu_count(ROW), out); }
PRINTER(node_cpus)   { put_number(DETAILS->node_cpus ? DETAILS->node_cpus : 1, out); }
PRINTER(memory)      { put_memory(line, DETAILS->node_memory_bytes * ROW->nodes, out); }
PRINTER(node_memory) { put_memory(line, DETAILS->node_memory_bytes, out); }
PRINTER(cpu_time)    { slurm_format_duration(ROW->elapsed_s * (int64_t)cpu_count(ROW), line->style, out); }
PRINTER(cpu_used)    { slurm_format_duration(cpu_seconds(ROW), line->style, out); }
PRINTER(restarts)    { put_number(DETAILS->attempt - (DETAILS->attempt && !is_pending(ROW)), out); }
PRINTER(comment)     { put_text(line, DETAILS->title, out); }
PRINTER(reservation) { put_text(line, DETAILS->reservation, out); }
PRINTER(workdir)     { put_text(line, DETAILS->workdir, out); }
PRINTER(script)      { put_text(line, DETAILS->command, out); }
PRINTER(output_file) { put_file(line, DETAILS->output, out); }
PRINTER(error_file)  { put_file(line, DETAILS->error ? DETAILS->error : DETAILS->output, out); }
PRINTER(cluster)     { buffer_append_text(out, "waferd"); }
PRINTER(qos)         { buffer_append_text(out, "normal"); }
PRINTER(any_count)   { buffer_append_text(out, "*"); }
PRINTER(any_shape)   { buffer_append_text(out, "*:*:*"); }
PRINTER(nothing)     { put_text(line, NULL, out); }

/* Of the names that an abbreviation matches, sacct takes the first. */
static const struct field fields[] = {
    { 'i', "JobArrayID",    "JOBID",            "JobID",        -12, false, job_id },
    { 'A', "JobID",         "JOBID",            "JobIDRaw",     -12, false, raw_id },
    { 'F', "ArrayJobID",    "ARRAY_JOB_ID",     NULL,             0, false, array_id },
    { 'K', "ArrayTaskID",   "ARRAY_TASK_ID",    NULL,             0, false, task_ids },
    { 'j', "Name",          "NAME",             "JobName",       10, false, name },
    { 'u', "UserName",      "USER",             "User",           9, false, user },
    { 'U', "UserID",        "UID",              "UID",            6, false, uid },
    { 'a', "Account",       "ACCOUNT",          "Account",       10, false, account },
    { 'P', "Partition",     "PARTITION",        "Partition",     10, false, partition },
    { 'Q', "PriorityLong",  "PRIORITY",         "Priority",      10, false, priority },
    { 'p', "Priority",      "PRIORITY",         NULL,             0, false, priority_fraction },
    { 'T', "State",         "STATE",            "State",         10, false, state },
    { 't', "StateCompact",  "ST",               NULL,             0, false, state_code },
    { 'r', "Reason",        "REASON",           "Reason",        22, false, reason },
    { 'R', "ReasonList",    "NODELIST(REASON)", NULL,             0, false, nodes_or_reason },
    { 0,   "exit_code",     "EXIT_CODE",        "ExitCode",       8, false, exit_code },
    { 'V', "SubmitTime",    "SUBMIT_TIME",      "Submit",        19, false, submit_time },
    { 'S', "StartTime",     "START_TIME",       "Start",         19, false, start_time },
    { 'e', "EndTime",       "END_TIME",         "End",           19, false, end_time },
    { 'M', "TimeUsed",      "TIME",             "Elapsed",       10, false, elapsed },
    { 0,   NULL,            NULL,               "ElapsedRaw",    10, false, elapsed_raw },
    { 'l', "TimeLimit",     "TIME_LIMIT",       "Timelimit",     10, false, time_limit },
    { 0,   NULL,            NULL,               "TimelimitRaw",  10, false, limit_minutes },
    { 'L', "TimeLeft",      "TIME_LEFT",        NULL,             0, false, time_left },
    { 'D', "NumNodes",      "NODES",            "NNodes",         8, false, nodes },
    { 0,   NULL,            NULL,               "ReqNodes",       8, false, nodes },
    { 'N', "NodeList",      "NODELIST",         "NodeList",      15, false, node_list },
    { 'B', "BatchHost",     "EXEC_HOST",        NULL,             0, false, first_host },
    { 0,   "NumTasks",      "TASKS",            "NTasks",         8, true,  tasks },
    { 'C', "NumCPUs",       "CPUS",             "AllocCPUS",     10, true,  cpus },
    { 0,   NULL,            NULL,               "AllocNodes",    10, false, nodes },
    { 0,   NULL,            NULL,               "NCPUS",         10, true,  cpus },
    { 0,   NULL,            NULL,               "ReqCPUS",        8, true,  cpus },
    { 'c', "MinCPUs",       "MIN_CPUS",         NULL,             0, true,  node_cpus },
    { 0,   NULL,            NULL,               "ReqMem",        10, true,  memory },
    { 'm', "MinMemory",     "MIN_MEMORY",       NULL,             0, true,  node_memory },
    { 'b', "tres-per-node", "TRES_PER_NODE",    NULL,             0, true,  gres },
    { 0,   "gres",          "TRES_PER_NODE",    NULL,             0, true,  gres },
    { 0,   NULL,            NULL,               "ReqTRES",       10, true,  requested_tres },
    { 0,   "tres-alloc",    "TRES_ALLOC",       "AllocTRES",     10, true,  allocated_tres },
    { 0,   NULL,            NULL,               "CPUTime",       10, true,  cpu_time },
    { 0,   NULL,            NULL,               "TotalCPU",      10, true,  cpu_used },
    { 0,   NULL,            NULL,               "MaxRSS",        10, true,  peak_memory },
    { 0,   "RestartCnt",    "RESTART_COUNT",    "Restarts",       8, true,  restarts },
    { 'E', "Dependency",    "DEPENDENCY",       NULL,             0, true,  dependency },
    { 'k', "Comment",       "COMMENT",          "Comment",       14, true,  comment },
    { 'v', "Reservation",   "RESERVATION",      "Reservation",   20, true,  reservation },
    { 'Z', "WorkDir",       "WORK_DIR",         "WorkDir",       20, true,  workdir },
    { 'o', "Command",       "COMMAND",          NULL,             0, true,  script },
    { 0,   "StdOut",        "STDOUT",           "StdOut",        20, true,  output_file },
    { 0,   "StdErr",        "STDERR",           "StdErr",        20, true,  error_file },
    { 0,   "Cluster",       "CLUSTER",          "Cluster",       10, false, cluster },
    { 'q', "QOS",           "QOS",              "QOS",           10, false, qos },
    { 'f', "Feature",       "FEATURES",         "Constraints",   19, false, nothing },
    { 'H', "Sockets",       "SOCKETS_PER_NODE", NULL,             0, false, any_count },
    { 'I', "Cores",         "CORES_PER_SOCKET", NULL,             0, false, any_count },
    { 'J', "Threads",       "THREADS_PER_CORE", NULL,             0, false, any_count },
    { 'z', "sct",           "S:C:T",            NULL,             0, false, any_shape },
    { 'Y', "SchedNodes",    "SCHEDNODES",       NULL,             0, false, nothing },
};
/* clang-format on */

const struct field *field_of_letter(char letter)
{
    for (size_t i = 0; letter && i < ELEMENTS(fields); i++)
        if (fields[i].letter == letter)
            return &fields[i];
    return NULL;
}

const struct field *field_of_squeue(const char *text)
{
    for (size_t i = 0; i < ELEMENTS(fields); i++)
        if (fields[i].name && strcasecmp(fields[i].name, text) == 0)
            return &fields[i];
    return NULL;
}

const struct field *field_of_sacct(const char *text)
{
    for (size_t i = 0; *text && i < ELEMENTS(fields); i++)
        if (fields[i].accounts && strncasecmp(fields[i].accounts, text, strlen(text)) == 0)
            return &fields[i];
    return NULL;
}

void fields_print_sacct_names(void)
{
    for (size_t i = 0; i < ELEMENTS(fields); i++)
        if (fields[i].accounts)
            puts(fields[i].accounts);
}

char *fields_format_all(void)
{
    owned(buffer_done) struct buffer format = BUFFER_EMPTY;

    for (size_t i = 0; i < ELEMENTS(fields); i++)
        if (fields[i].letter)
            buffer_format(&format, "%s%%%c", format.length ? "|" : "", fields[i].letter);
    return buffer_text(&format);
}

size_t job_line_count(Wafer__JobRow *const *rows, size_t count)
{
    size_t run = 1;

    while (run < count && rows[0]->has_array_id && is_pending(rows[0]) &&
           rows[run]->array_id == rows[0]->array_id && rows[run]->state == rows[0]->state &&
           rows[run]->array_index > rows[run - 1]->array_index)
        run++;
    return run;
}
