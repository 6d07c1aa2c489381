#include "simulate/trace_summary.h"

#include <math.h>
#include <string.h>

#include "base/minmax.h"
#include "base/utf8.h"
#include "model/message.h"
#include "plan/estimate.h"
#include "plan/figure.h"
#include "plan/total.h"
#include "replay/trace_changes.h"

/* ---- the means of the seeds ---- */

struct means {
    struct trace_figures sum;
    double seeds, seeds_with_waits;
};

static double capacity_hours(const struct alternative *alternative, const struct trial *trial)
{
    double systems = 0;

    for (size_t i = 0; i < alternative->pool_count; i++) {
        const struct agent_pool *pool = &alternative->pools[i];
        bool refuses_jobs = pool->platform->target == WAFER__PLATFORM__TARGET__cpu;
        systems += alternative->details[i].is_recorded && !refuses_jobs ? pool->count : 0;
    }
    return systems * trial->all.end_s / 3600;
}

static double ratio(double part, double whole)
{
    return whole > 0 ? part / whole : 0;
}

static void means_add(struct means *means, const struct trace_figures *figures)
{
    struct trace_figures *sum = &means->sum;

    means->seeds++;
    means->seeds_with_waits += figures->started > 0;
    sum->jobs += figures->jobs;
    sum->restarts += figures->restarts;
    sum->mean_wait_s += figures->mean_wait_s;
    sum->wait_95_s += figures->wait_95_s;
    sum->mean_requeued_s += figures->mean_requeued_s;
    sum->recorded_hours += figures->recorded_hours;
    sum->held_hours += figures->held_hours;
    sum->cost += figures->cost;
    for (size_t i = 0; i < LOSS_KINDS; i++) {
        sum->losses[i].jobs += figures->losses[i].jobs;
        sum->losses[i].recorded_hours += figures->losses[i].recorded_hours;
    }
}

static char *valid_text(const char *text)
{
    return text && *text ? utf8_repair(text, strlen(text)) : NULL;
}

static Wafer__Simulation__Loss *loss_new(const struct means *means, enum trace_loss kind)
{
    Wafer__Simulation__Loss *loss = message_create(&wafer__simulation__loss__descriptor);

    loss->jobs = estimate_decimal(means->sum.losses[kind].jobs / means->seeds);
    loss->hours_share =
        estimate_decimal(ratio(means->sum.losses[kind].recorded_hours, means->sum.recorded_hours));
    return loss;
}

enum grouping { ALL_JOBS, BY_QUEUE, BY_PROJECT, BY_PRIORITY };

static const struct trace_figures *figures_of(const struct trace_result *result,
                                              enum grouping grouping, size_t i)
{
    switch (grouping) {
    case BY_QUEUE: return &result->queues[i];
    case BY_PROJECT: return &result->projects[i];
    case BY_PRIORITY: return &result->priorities[i];
    case ALL_JOBS: break;
    }
    return &result->all;
}

struct seeds {
    const struct trial *trials;
    uint64_t count;
    double capacity_hours; /* of the trace's pools until the last job ends, summed over the seeds */
};

/* NULL if the group has no job. */
static Wafer__Simulation__Figures *figures_new(const struct seeds *seeds, enum grouping grouping,
                                               size_t i, const char *name)
{
    struct means means = { .seeds = 0 };
    const struct trace_figures *sum = &means.sum;

    for (uint64_t seed = 0; seed < seeds->count; seed++)
        means_add(&means, figures_of(seeds->trials[seed].recorded, grouping, i));
    if (sum->jobs == 0)
        return NULL;
    Wafer__Simulation__Figures *figures = message_create(&wafer__simulation__figures__descriptor);
    figures->name = valid_text(name);
    figures->jobs = estimate_decimal(sum->jobs / means.seeds);
    if (means.seeds_with_waits > 0) {
        figures->mean_wait_s = estimate_decimal(sum->mean_wait_s / means.seeds_with_waits);
        figures->wait_95_s = estimate_decimal(sum->wait_95_s / means.seeds_with_waits);
        figures->mean_requeued_s = estimate_decimal(sum->mean_requeued_s / means.seeds_with_waits);
    }
    figures->restarts = estimate_decimal(sum->restarts / means.seeds);
    figures->system_hours = estimate_decimal(sum->held_hours / means.seeds);
    figures->utilisation = estimate_decimal(ratio(sum->held_hours, seeds->capacity_hours));
    figures->cost = estimate_decimal(sum->cost / means.seeds);
    figures->refused = loss_new(&means, LOSS_REFUSED);
    figures->timed_out = loss_new(&means, LOSS_TIMED_OUT);
    figures->unfinished = loss_new(&means, LOSS_UNFINISHED);
    return figures;
}

static char *example_of(const struct seeds *seeds, enum trace_loss kind)
{
    for (uint64_t seed = 0; seed < seeds->count; seed++)
        if (seeds->trials[seed].recorded->examples[kind])
            return valid_text(seeds->trials[seed].recorded->examples[kind]);
    return NULL;
}

Wafer__Simulation__Recorded *trace_summary_new(const struct study *study,
                                               const struct alternative *alternative,
                                               const struct trial *trials)
{
    Wafer__Simulation__Recorded *recorded =
        message_create(&wafer__simulation__recorded__descriptor);
    const struct strings *queues = &study->trace->queues.names;
    const struct strings *projects = &study->trace->projects.names;
    struct seeds seeds = { trials, study->seed_count, 0 };
    double busy_hours = 0;

    for (uint64_t seed = 0; seed < seeds.count; seed++) {
        seeds.capacity_hours += capacity_hours(alternative, &trials[seed]);
        for (size_t i = 0; i < alternative->pool_count; i++)
            busy_hours += alternative->details[i].is_recorded ? trials[seed].busy_hours[i] : 0;
    }
    recorded->utilisation = estimate_decimal(ratio(busy_hours, seeds.capacity_hours));
    recorded->all = figures_new(&seeds, ALL_JOBS, 0, NULL);
    recorded->all->refused->example = example_of(&seeds, LOSS_REFUSED);
    recorded->all->timed_out->example = example_of(&seeds, LOSS_TIMED_OUT);
    recorded->all->unfinished->example = example_of(&seeds, LOSS_UNFINISHED);
    for (size_t i = 0; i < queues->count; i++)
        MESSAGE_APPEND(recorded, queues, figures_new(&seeds, BY_QUEUE, i, queues->items[i]));
    for (size_t i = 0; i < projects->count; i++)
        MESSAGE_APPEND(recorded, projects, figures_new(&seeds, BY_PROJECT, i, projects->items[i]));
    for (unsigned level = 0; level < PRIORITY_LEVELS; level++) {
        char name[PRIORITY_TEXT_SIZE];
        priority_format(priority_of_level(level), name);
        Wafer__Simulation__Figures *figures = figures_new(&seeds, BY_PRIORITY, level, name);
        if (figures)
            MESSAGE_APPEND(recorded, priorities, figures);
    }
    return recorded;
}

/* ---- the trace ---- */

char *trace_summary_describe_pool(const struct alternative *alternative, size_t i)
{
    const struct agent_pool *pool = &alternative->pools[i];
    const struct total_phases phases = total_recorded_phases(pool->platform);

    return text_format("pool %s: a recorded job takes %s to save when it is stopped, and %s to "
                       "restart",
                       pool->name, figure_seconds(phases.save_s).text,
                       figure_seconds(phases.restart_s).text);
}

/* As in the simulation, a wait counts from Eligible. NULL if the trace has no starts. */
static Wafer__Decimal *recorded_wait_new(const struct trace *trace)
{
    double sum_s = 0, count = 0;

    for (size_t i = 0; i < trace->count; i++) {
        const struct trace_job *job = &trace->jobs[i];
        sum_s += (double)max_i64((int64_t)job->wait_s - job->delay_s, 0);
        count += job->has_wait;
    }
    return count > 0 ? estimate_decimal(sum_s / count) : NULL;
}

static Wafer__Simulation__Trace *trace_new(const struct trace_input *input)
{
    static const char *const units[] = { [TRACE_UNIT_NODE] = "node", [TRACE_UNIT_GPU] = "gpu" };
    Wafer__Simulation__Trace *message = message_create(&wafer__simulation__trace__descriptor);
    const struct trace *trace = &input->trace;
    double system_s = 0;

    for (size_t i = 0; i < trace->count; i++) {
        system_s += trace_system_s(&trace->jobs[i]);
        message->without_limit += trace->jobs[i].lacks_limit;
    }
    message->file = valid_text(input->request->file);
    message->jobs = trace->count;
    message->system_hours = estimate_decimal(system_s / 3600);
    message->span_s = trace_input_span_s(input);
    message->unit = text_copy(units[trace->unit]);
    for (enum trace_cause cause = 0; cause < TRACE_CAUSES; cause++) {
        if (!trace->omissions[cause].count)
            continue;
        Wafer__Simulation__Trace__Omission *omission =
            message_create(&wafer__simulation__trace__omission__descriptor);
        omission->cause = trace_cause_text(trace, cause);
        omission->jobs = trace->omissions[cause].count;
        omission->line = trace->omissions[cause].line;
        MESSAGE_APPEND(message, omissions, omission);
    }
    for (enum trace_change_kind kind = 0; kind < TRACE_CHANGE_KINDS; kind++) {
        Wafer__TraceChange *change = trace_changes_count(trace, kind);
        if (change)
            MESSAGE_APPEND(message, changes, change);
    }
    message->recorded_wait_s = recorded_wait_new(trace);
    return message;
}

void trace_summary_complete(const struct study *study, const struct trial *trials,
                            Wafer__Simulation *summary)
{
    summary->trace = trace_new(study->trace);
    for (size_t i = 0; !study->job_count && i < study->alternative_count; i++) {
        const struct settings *settings = study->alternatives[i].settings;
        if (!settings->scheduling || !settings->scheduling->preempt ||
            trials[i * study->seed_count].recorded->may_preempt)
            continue;
        MESSAGE_APPEND(summary, warnings,
                       text_format("%s: no recorded job has a priority that can preempt another; "
                                   "give priorities to their QOS or queues with --priorities",
                                   summary->items[i]->label));
        return;
    }
}
