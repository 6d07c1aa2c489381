#include "replay/trace_changes.h"

#include <math.h>
#include <stdlib.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "model/message.h"
#include "replay/trace_inside.h"

static const struct {
    const char *action, *cause;
    bool removes_hours;
} kinds[TRACE_CHANGE_KINDS] = {
    [TRACE_REPEATED] = { "merged", "repeats another row", true },
    [TRACE_CONTINUED] = { "merged", "continues a preempted job", false },
    [TRACE_SHORTENED] = { "shortened", "ran beyond its time limit", true },
};

void trace_changes_add(struct trace *trace, struct trace_change change)
{
    ARRAY_RESERVE(trace->changes, trace->change_count, trace->change_capacity);
    trace->changes[trace->change_count++] = change;
}

/* ---- repeated rows ---- */

#define RETURN_IF_DIFFERENT(one, other)                                                            \
    do {                                                                                           \
        if ((one) != (other))                                                                      \
            return (one) < (other) ? -1 : 1;                                                       \
    } while (0)

/* Slurm gives each run of a requeued job its own submit time. `sacct --truncate` keeps that time,
 * but gives each part of a run its own start. */
static int compare_identities(const struct trace_job *one, const struct trace_job *other)
{
    RETURN_IF_DIFFERENT(one->submit_s, other->submit_s);
    RETURN_IF_DIFFERENT(one->id_hash, other->id_hash);
    RETURN_IF_DIFFERENT(one->user, other->user);
    RETURN_IF_DIFFERENT(one->queue, other->queue);
    RETURN_IF_DIFFERENT(one->systems, other->systems);
    RETURN_IF_DIFFERENT(one->has_wait, other->has_wait);
    RETURN_IF_DIFFERENT(one->wait_s, other->wait_s);
    return 0;
}

/* Among the rows of one job, the longest comes first. */
static int by_identity(const void *a, const void *b)
{
    const struct trace_job *one = *(struct trace_job *const *)a;
    const struct trace_job *other = *(struct trace_job *const *)b;
    int order = compare_identities(one, other);

    if (order)
        return order;
    RETURN_IF_DIFFERENT(other->run_s, one->run_s);
    RETURN_IF_DIFFERENT(one->line, other->line);
    return 0;
}

/* An export has only the elapsed part of a job that is still running. */
static bool repeats(const struct trace_job *job, const struct trace_job *longer)
{
    return job->id_hash && compare_identities(job, longer) == 0 &&
           (job->run_s == longer->run_s || job->has_wait || job->is_running);
}

/* Set run_s of each repeated row to 0. */
static void mark_repeats(struct trace *trace, struct trace_job **rows, size_t count)
{
    qsort((void *)rows, count, sizeof(*rows), by_identity);
    for (size_t kept = 0, i = 1; i < count; i++) {
        struct trace_job *job = rows[i];
        if (!repeats(job, rows[kept])) {
            kept = i;
            continue;
        }
        trace_changes_add(trace, (struct trace_change){ TRACE_REPEATED, 1, job->line, job->submit_s,
                                                        trace_system_s(job) });
        job->run_s = 0;
    }
}

void trace_changes_merge_repeats(struct trace *trace)
{
    struct trace_job **rows = NULL; /* those of one second */
    size_t count = 0, capacity = 0, kept = 0;

    for (size_t i = 0; i < trace->count; i++) {
        ARRAY_RESERVE(rows, count, capacity);
        rows[count++] = &trace->jobs[i];
        if (i + 1 < trace->count && trace->jobs[i + 1].submit_s == trace->jobs[i].submit_s)
            continue;
        if (count > 1)
            mark_repeats(trace, rows, count);
        count = 0;
    }
    free((void *)rows);
    for (size_t i = 0; i < trace->count; i++)
        if (trace->jobs[i].run_s)
            trace->jobs[kept++] = trace->jobs[i];
    trace->count = kept;
}

/* ---- time limits ---- */

void trace_changes_shorten(struct trace *trace)
{
    for (size_t i = 0; i < trace->count; i++) {
        struct trace_job *job = &trace->jobs[i];
        if (job->run_s <= job->request_s)
            continue;
        double system_s = (double)(job->run_s - job->request_s) * job->systems;
        trace_changes_add(
            trace, (struct trace_change){ TRACE_SHORTENED, 1, job->line, job->submit_s, system_s });
        job->run_s = job->request_s;
    }
}

/* ---- counts ---- */

static bool is_selected(const struct trace *trace, const struct trace_change *change)
{
    return trace->count && change->submit_s >= trace->jobs[0].submit_s &&
           change->submit_s <= trace->jobs[trace->count - 1].submit_s;
}

Wafer__TraceChange *trace_changes_count(const struct trace *trace, enum trace_change_kind kind)
{
    double all_system_s = 0, system_s = 0;
    uint64_t rows = 0, line = UINT64_MAX;

    for (size_t i = 0; i < trace->change_count; i++) {
        const struct trace_change *change = &trace->changes[i];
        if (!is_selected(trace, change))
            continue;
        all_system_s += kinds[change->kind].removes_hours ? change->system_s : 0;
        if (change->kind != kind)
            continue;
        rows += change->rows;
        system_s += change->system_s;
        line = min_u64(line, change->line);
    }
    if (!rows)
        return NULL;
    for (size_t i = 0; i < trace->count; i++)
        all_system_s += trace_system_s(&trace->jobs[i]);
    Wafer__TraceChange *message = message_create(&wafer__trace_change__descriptor);
    message->action = text_copy(kinds[kind].action);
    message->cause = text_copy(kinds[kind].cause);
    message->rows = rows;
    message->line = line;
    message->hours_ppm = (uint32_t)llround(1e6 * fmin(system_s / all_system_s, 1));
    return message;
}
