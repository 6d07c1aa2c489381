#include "replay/trace.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/sort.h"
#include "base/utf8.h"
#include "replay/trace_inside.h"

#define QUEUES_MAX      10000
#define TITLE_LINES_MAX 20
/* In microseconds all of it must fit into 63 bits, with room. */
#define TRACE_LENGTH_MAX_S 4000000000000

static const char *const causes[] = {
    [TRACE_MALFORMED] = "is not a valid job record",
    [TRACE_NO_SYSTEMS] = "requests no systems",
    [TRACE_NO_RUN] = "has no run time",
    [TRACE_NO_REQUEST] = "has no time limit",
    [TRACE_NO_SUBMIT] = "was submitted before the trace began",
    [TRACE_PARTIAL] = "is a partial execution of a job that has a summary line",
    [TRACE_NOT_ENDED] = "has not ended",
    [TRACE_NOT_ELIGIBLE] = "has no Eligible time",
};

char *trace_cause_text(const struct trace *trace, enum trace_cause cause)
{
    const char *reason = trace->omissions[cause].reason;
    owned(free) char *shown = utf8_escape(reason, strlen(reason));

    return *reason ? text_format("%s (%s)", causes[cause], shown) : text_copy(causes[cause]);
}

const char *trace_name(char *const *names, uint32_t number, char room[static TRACE_NUMBER_SIZE])
{
    if (!number)
        return "";
    if (names)
        return names[number - 1];
    snprintf(room, TRACE_NUMBER_SIZE, "%u", number);
    return room;
}

bool trace_is_too_long(const struct trace *trace)
{
    size_t left_out = trace->has_requests ? trace->omissions[TRACE_NO_REQUEST].count : 0;

    return trace->options.jobs_max && trace->count - left_out > trace->options.jobs_max;
}

void omission_add(struct trace_omission *omission, const struct line *line)
{
    if (omission->count++)
        return;
    omission->line = line->number;
    size_t length = strnlen(line->text, sizeof(omission->text) - 1);
    memcpy(omission->text, line->text, length);
    omission->text[length] = '\0';
}

void trace_omit(struct trace *trace, const struct line *line, enum trace_cause cause)
{
    omission_add(&trace->omissions[cause], line);
}

void trace_malformed(struct trace *trace, const struct line *line, const char *format, ...)
{
    struct trace_omission *omission = &trace->omissions[TRACE_MALFORMED];
    va_list arguments;

    va_start(arguments, format);
    if (!omission->count)
        vsnprintf(omission->reason, sizeof(omission->reason), format, arguments);
    va_end(arguments);
    omission_add(omission, line);
}

uint32_t trace_queue(struct trace *trace, const char *name)
{
    for (size_t i = 0; i < trace->queue_count; i++)
        if (strcmp(trace->queues[i], name) == 0)
            return (uint32_t)i + 1;
    if (trace->queue_count == QUEUES_MAX)
        return 0;
    ARRAY_RESERVE(trace->queues, trace->queue_count, trace->queue_capacity);
    trace->queues[trace->queue_count++] = text_copy(name);
    return (uint32_t)trace->queue_count;
}

static uint32_t positive_or_zero(int64_t value)
{
    return value > 0 && value <= UINT32_MAX ? (uint32_t)value : 0;
}

/* Of all its systems; the log has it for each. More than can be counted fits nowhere anyway. */
static uint32_t memory_mib(const struct trace_entry *entry)
{
    double mib = (double)entry->memory_kib * (double)entry->systems / 1024;

    return mib <= 0 ? 0 : mib < UINT32_MAX ? (uint32_t)ceil(mib) : UINT32_MAX;
}

void trace_add(struct trace *trace, const struct line *line, const struct trace_entry *entry)
{
    if (entry->width > UINT32_MAX || entry->run_s > TRACE_SPAN_MAX_S ||
        entry->request_s > TRACE_SPAN_MAX_S || entry->submit_s > TRACE_LENGTH_MAX_S ||
        entry->delay_s > TRACE_SPAN_MAX_S || entry->id < 0) {
        trace_malformed(trace, line, "a value is out of range");
        return;
    }
    if (entry->systems <= 0) {
        trace_omit(trace, line, TRACE_NO_SYSTEMS);
        return;
    }
    trace->has_requests |= entry->request_s > 0;
    if (entry->run_s <= 0) {
        trace_omit(trace, line, TRACE_NO_RUN);
        return;
    }
    if (entry->submit_s < 0) {
        trace_omit(trace, line, TRACE_NO_SUBMIT);
        return;
    }
    if (entry->request_s <= 0)
        trace_omit(trace, line, TRACE_NO_REQUEST);
    bool has_wait = entry->wait_s >= 0 && entry->wait_s <= TRACE_SPAN_MAX_S;
    ARRAY_RESERVE(trace->jobs, trace->count, trace->capacity);
    trace->jobs[trace->count++] = (struct trace_job){
        .id = (uint64_t)entry->id,
        .submit_s = entry->submit_s,
        .run_s = entry->run_s,
        .request_s = entry->request_s,
        .systems = (uint32_t)entry->systems,
        .width = (uint32_t)entry->width,
        .user = positive_or_zero(entry->user),
        .queue = positive_or_zero(entry->queue),
        .project = positive_or_zero(entry->project),
        .qos = positive_or_zero(entry->qos),
        .memory_mib = memory_mib(entry),
        .lacks_limit = entry->lacks_limit || entry->request_s <= 0,
        .delay_s = (uint32_t)entry->delay_s,
        .wait_s = has_wait ? (uint32_t)entry->wait_s : 0,
        .has_wait = has_wait,
        .is_running = entry->is_running,
        .cpus = positive_or_zero(entry->cpus),
        .host_memory_bytes = entry->host_memory_bytes > 0 && entry->host_memory_bytes < INT64_MAX / 2 ? (uint64_t)entry->host_memory_bytes : 0,
        .id_hash = entry->id_hash,
        .line = line->number,
    };
}

static int by_submission(const void *a, const void *b)
{
    const struct trace_job *one = a, *other = b;

    if (one->submit_s != other->submit_s)
        return one->submit_s < other->submit_s ? -1 : 1;
    return (one->line > other->line) - (one->line < other->line);
}

/* The rules that need all of the log. */
static int finish(struct trace *trace, const char *name, struct diag *diag)
{
    int64_t total_s = 0;
    size_t kept = 0;

    if (!trace->has_requests)
        trace->omissions[TRACE_NO_REQUEST] = (struct trace_omission){ .count = 0 };
    for (size_t i = 0; i < trace->count; i++) {
        struct trace_job job = trace->jobs[i];
        if (!trace->has_requests)
            job.request_s = job.run_s;
        if (job.request_s > 0)
            trace->jobs[kept++] = job;
    }
    trace->count = kept;
    trace->jobs = memory_resize(trace->jobs, kept + 1, sizeof(*trace->jobs));
    sort_stable(trace->jobs, kept, sizeof(*trace->jobs), by_submission);
    trace_changes_merge_repeats(trace);
    trace_changes_shorten(trace);
    for (size_t i = 0; i < trace->count; i++)
        total_s += trace->jobs[i].run_s;
    if (total_s > TRACE_LENGTH_MAX_S)
        return diag_fail(diag, -ERANGE,
                         "%s: the total run time of %lld s exceeds the limit of %lld s", name,
                         (long long)total_s, (long long)TRACE_LENGTH_MAX_S);
    return 0;
}

/* Of a trace with dates: as seconds since its first job. */
static void shift_to_zero(struct trace *trace)
{
    int64_t first_s = trace->count ? trace->jobs[0].submit_s : 0;

    for (size_t i = 0; i < trace->count; i++)
        trace->jobs[i].submit_s -= first_s;
    for (size_t i = 0; i < trace->change_count; i++)
        trace->changes[i].submit_s -= first_s;
    trace->origin_s = first_s;
}

static int refuse_format(const char *name, const char *missing, struct diag *diag)
{
    if (missing)
        return diag_fail(diag, -EBADMSG, "%s: the header has no column for the %s", name, missing);
    return diag_fail(diag, -EBADMSG,
                     "%s: unknown trace format; use Standard Workload Format, or CSV or 'sacct "
                     "--parsable2' output with its header row",
                     name);
}

/* Lines are read as SWF unless a table's header comes first. A title may precede the header. */
static int read_lines(struct lines *lines, const char *name, struct trace *trace,
                      struct trace_splits *splits, struct diag *diag)
{
    const struct trace_omission *bad = &trace->omissions[TRACE_MALFORMED];
    const char *missing = NULL;
    bool is_swf = false;
    struct line line;
    int r;

    while ((r = lines_next(lines, &line, diag)) > 0 && !trace_is_too_long(trace)) {
        const char *text = line.text + strspn(line.text, " \t");
        bool is_early = !trace->count && !splits->count && bad->count < TITLE_LINES_MAX;
        bool is_comment = *text == ';' && !strchr(text + 1, ';');
        struct trace_table *table =
            is_early && !is_comment ? trace_table_new(&line, &trace->options, &missing) : NULL;
        if (table) {
            trace->omissions[TRACE_MALFORMED] = (struct trace_omission){ .count = 0 };
            trace->is_table = true;
            r = trace_table_read(table, trace, lines, name, diag);
            trace_table_free(table);
            return r;
        }
        is_swf =
            is_swf || is_comment || (*text && strchr("-0123456789", *text) && !strpbrk(text, "|:"));
        if (!is_swf && bad->count >= TITLE_LINES_MAX)
            break;
        trace_read_swf(trace, splits, &line);
        if (trace->options.jobs_max && splits->count > trace->options.jobs_max)
            return -E2BIG;
    }
    return r >= 0 && !trace->count && !splits->count && bad->count && (missing || !is_swf)
               ? refuse_format(name, missing, diag)
               : r;
}

int trace_read_with(int fd, const char *name, const struct trace_options *options, struct trace *ret,
                    struct diag *diag)
{
    owned(lines_close) struct lines *lines = NULL;
    struct trace_splits splits = { .unfinished = MAP_EMPTY };
    int r = lines_open(fd, name, &lines, diag);

    *ret = (struct trace){ .options = *options };
    if (r == 0)
        r = read_lines(lines, name, ret, &splits, diag);
    trace_finish_swf(ret, &splits);
    if (r == -E2BIG || (r >= 0 && trace_is_too_long(ret)))
        r = diag_fail(diag, -E2BIG, "%s has more than %zu jobs", name, options->jobs_max);
    if (r == 0 && options->per_gpu && !ret->is_table)
        r = diag_fail(diag, -EBADMSG, "%s: --per-gpu needs a table with the column AllocTRES", name);
    if (r == 0)
        r = finish(ret, name, diag);
    if (r == 0 && ret->is_table)
        shift_to_zero(ret);
    if (r < 0)
        trace_done(ret);
    return r;
}

int trace_read(int fd, const char *name, struct trace *ret, struct diag *diag)
{
    return trace_read_with(fd, name, &(struct trace_options){ .per_gpu = false }, ret, diag);
}

static int check_usable(const struct trace *trace, const char *path, struct diag *diag)
{
    const struct trace_omission *bad = &trace->omissions[TRACE_MALFORMED];

    if (trace->options.is_strict && bad->count) {
        owned(free) char *why = trace_cause_text(trace, TRACE_MALFORMED);
        return diag_fail(diag, -EBADMSG, "%s:%llu: the line %s (invalid lines: %llu)", path,
                         (unsigned long long)bad->line, why, (unsigned long long)bad->count);
    }
    for (enum trace_cause cause = 0; !trace->count && cause < TRACE_CAUSES; cause++) {
        if (!trace->omissions[cause].count)
            continue;
        owned(free) char *why = trace_cause_text(trace, cause);
        bool may_lack_separators = cause == TRACE_MALFORMED && !trace->is_table;
        return diag_fail(diag, -EBADMSG, "the trace contains no usable jobs: line %llu %s%s",
                         (unsigned long long)trace->omissions[cause].line, why,
                         may_lack_separators ? "; if it is from sacct, add -P there" : "");
    }
    if (trace->count)
        return 0;
    return diag_fail(diag, -EBADMSG, "the trace contains no jobs%s",
                     trace->has_steps ? "; an ID such as 7.0 is a job step" : "");
}

int trace_load(const char *path, const struct trace_options *options, struct trace *ret,
               struct diag *diag)
{
    bool is_stdin = strcmp(path, "-") == 0;
    int fd = is_stdin ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);

    if (fd < 0) {
        diag_fail(diag, -errno, "%s: %s", path, strerror(errno));
        return EX_NOINPUT;
    }
    int r = trace_read_with(fd, is_stdin ? "standard input" : path, options, ret, diag);
    if (r == 0 && (r = check_usable(ret, path, diag)) < 0)
        trace_done(ret);
    if (r == -E2BIG)
        return EX_USAGE;
    return r == 0 ? 0 : r == -EBADMSG || r == -ERANGE ? EX_DATAERR : EX_IOERR;
}

void trace_done(struct trace *trace)
{
    for (size_t i = 0; i < trace->queue_count; i++)
        free(trace->queues[i]);
    free(trace->queues);
    for (size_t i = 0; i < trace->user_count; i++)
        free(trace->users[i]);
    free(trace->users);
    for (size_t i = 0; i < trace->label_count; i++)
        free(trace->labels[i]);
    free(trace->labels);
    free(trace->changes);
    free(trace->zone);
    free(trace->jobs);
    *trace = (struct trace){ .jobs = NULL };
}
