#include "simulate/summary.h"

#include <math.h>
#include <string.h>

#include "base/minmax.h"
#include "base/sort.h"
#include "base/utf8.h"
#include "model/job/job.h"
#include "model/message.h"
#include "plan/estimate.h"
#include "plan/figure.h"
#include "plan/total.h"
#include "simulate/trace_summary.h"

/* One value for each seed that counts. */
struct sample {
    struct point {
        double value;
        uint64_t seed; /* from 0 */
    } * points;
    size_t count, capacity;
};

static void sample_add(struct sample *sample, uint64_t seed, double value)
{
    ARRAY_RESERVE(sample->points, sample->count, sample->capacity);
    sample->points[sample->count++] = (struct point){ value, seed };
}

static int by_value(const void *a, const void *b)
{
    const struct point *one = a, *other = b;

    return (one->value > other->value) - (one->value < other->value);
}

/* By the nearest rank, so that each percentile is the result of a seed. */
static const struct point *percentile(const struct sample *sorted, size_t percent)
{
    return &sorted->points[(sorted->count * percent + 99) / 100 - 1];
}

/* Frees the sample. Returns NULL if it is empty. `ret_median_seed` may be NULL. */
static Wafer__Simulation__Spread *sample_finish(struct sample *sample, uint64_t *ret_median_seed)
{
    owned(free) struct point *points = sample->points;
    double sum = 0;

    if (!sample->count)
        return NULL;
    sort_stable(points, sample->count, sizeof(*points), by_value);
    for (size_t i = 0; i < sample->count; i++)
        sum += points[i].value;
    Wafer__Simulation__Spread *spread = message_create(&wafer__simulation__spread__descriptor);
    spread->p5 = estimate_decimal(percentile(sample, 5)->value);
    spread->median = estimate_decimal(percentile(sample, 50)->value);
    spread->p95 = estimate_decimal(percentile(sample, 95)->value);
    spread->mean = estimate_decimal(sum / (double)sample->count);
    if (ret_median_seed)
        *ret_median_seed = percentile(sample, 50)->seed;
    return spread;
}

#define ALL_FILES SIZE_MAX

/* The trials of one alternative. */
struct seeds {
    const struct alternative *alternative;
    const struct trial *trials;
    uint64_t count;
    bool only_finished; /* omit a seed if one of the jobs in question did not succeed */
};

static bool is_counted(const struct seeds *seeds, const struct job_sums *sums)
{
    return !seeds->only_finished || !sums->unfinished;
}

static Wafer__Simulation__Result *result_new(const struct seeds *seeds, size_t file,
                                             uint64_t *ret_median_seed)
{
    Wafer__Simulation__Result *result = message_create(&wafer__simulation__result__descriptor);
    struct sample end = { 0 }, cost = { 0 }, ettr = { 0 }, restarts = { 0 }, moves = { 0 },
                  wait = { 0 };

    result->has_succeeded_jobs = true;
    for (uint64_t seed = 0; seed < seeds->count; seed++) {
        const struct trial *trial = &seeds->trials[seed];
        const struct job_sums *sums = file == ALL_FILES ? &trial->all : &trial->files[file];
        if (!is_counted(seeds, sums))
            continue;
        result->finished += !sums->unfinished;
        result->succeeded_jobs += sums->jobs - sums->unfinished;
        sample_add(&end, seed, sums->end_s);
        sample_add(&cost, seed, sums->cost);
        if (!sums->jobs) /* there is only a trace */
            continue;
        if (!sums->unfinished || sums->allocated_s > 0)
            sample_add(&ettr, seed, sums->useful_s / fmax(sums->allocated_s, 1));
        sample_add(&restarts, seed, sums->restarts);
        sample_add(&moves, seed, sums->moves);
        sample_add(&wait, seed, sums->wait_s / sums->jobs);
    }
    result->end_s = sample_finish(&end, ret_median_seed);
    result->cost = sample_finish(&cost, NULL);
    result->ettr = sample_finish(&ettr, NULL);
    result->restarts = sample_finish(&restarts, NULL);
    result->moves = sample_finish(&moves, NULL);
    result->wait_s = sample_finish(&wait, NULL);
    return result;
}

static double idle_hours(const struct alternative *alternative, size_t pool,
                         const struct trial *trial)
{
    return fmax(alternative->pools[pool].count * trial->all.end_s / 3600 - trial->busy_hours[pool],
                0);
}

static double price_of(const struct alternative *alternative, size_t pool)
{
    return (double)alternative->details[pool].terms->price_micro / 1e6;
}

double summary_total_cost(const struct alternative *alternative, const struct trial *trial)
{
    double total = trial->all.cost;

    for (size_t i = 0; i < alternative->pool_count; i++)
        if (alternative->details[i].is_home)
            total += idle_hours(alternative, i, trial) * price_of(alternative, i);
    return total;
}

static Wafer__Simulation__Pool *pool_new(const struct seeds *seeds, size_t i)
{
    const struct alternative *alternative = seeds->alternative;
    Wafer__Simulation__Pool *pool = message_create(&wafer__simulation__pool__descriptor);
    const struct chance *chance = &alternative->details[i].chance;
    double crashes_per_s = chance->per_us[WAFER__FAULT_KIND__CRASH] * 1e6;
    struct sample hours = { 0 }, cost = { 0 };

    pool->name = text_copy(alternative->pools[i].name);
    pool->platform = text_copy(alternative->pools[i].platform->name);
    pool->systems = alternative->pools[i].count;
    pool->price_per_hour = estimate_decimal(price_of(alternative, i));
    if (crashes_per_s > 0)
        SET(pool, mtbf_s, llround(fmin(1 / crashes_per_s, 1e15)));
    pool->repair_min_s = chance->repair_min_us / SECOND_US;
    pool->repair_max_s = chance->repair_max_us / SECOND_US;
    pool->fault_factor = estimate_decimal((double)chance->factor_micro / 1e6);
    pool->in_total = alternative->details[i].is_home;
    for (uint64_t seed = 0; seed < seeds->count; seed++) {
        if (!is_counted(seeds, &seeds->trials[seed].all))
            continue;
        double idle = idle_hours(alternative, i, &seeds->trials[seed]);
        sample_add(&hours, seed, idle);
        sample_add(&cost, seed, idle * price_of(alternative, i));
    }
    pool->idle_hours = sample_finish(&hours, NULL);
    pool->idle_cost = sample_finish(&cost, NULL);
    return pool;
}

static Wafer__Simulation__Job *job_new(const struct seeds *seeds, size_t file)
{
    Wafer__Simulation__Job *job = message_create(&wafer__simulation__job__descriptor);

    job->name = text_copy(seeds->alternative->specs[file]->name);
    job->tasks = spec_task_count(seeds->alternative->specs[file]);
    job->result = result_new(seeds, file, NULL);
    return job;
}

static Wafer__Simulation__Spread *total_new(const struct seeds *seeds)
{
    struct sample total = { 0 };

    for (uint64_t seed = 0; seed < seeds->count; seed++)
        if (is_counted(seeds, &seeds->trials[seed].all))
            sample_add(&total, seed, summary_total_cost(seeds->alternative, &seeds->trials[seed]));
    return sample_finish(&total, NULL);
}

static Wafer__Simulation__AllSeeds *all_seeds_new(const struct study *study,
                                                  const struct alternative *alternative,
                                                  const struct trial *trials)
{
    Wafer__Simulation__AllSeeds *all = message_create(&wafer__simulation__all_seeds__descriptor);
    const struct seeds seeds = { alternative, trials, study->seed_count, .only_finished = false };
    uint64_t median = 0;

    all->result = result_new(&seeds, ALL_FILES, &median);
    SET(all, median_seed, study->first_seed + median);
    all->total_cost = total_new(&seeds);
    for (size_t i = 0; i < alternative->pool_count; i++)
        MESSAGE_APPEND(all, pools, pool_new(&seeds, i));
    for (size_t i = 0; i < alternative->spec_count; i++)
        MESSAGE_APPEND(all, jobs, job_new(&seeds, i));
    return all;
}

static void add_problem(Wafer__Simulation__Alternative *row,
                        const Wafer__Simulation__Unfinished *problem)
{
    for (size_t i = 0; i < row->n_unfinished; i++)
        if (strcmp(row->unfinished[i]->state, problem->state) == 0 &&
            strcmp(row->unfinished[i]->reason, problem->reason) == 0) {
            row->unfinished[i]->seeds++;
            return;
        }
    MESSAGE_APPEND(row, unfinished, MESSAGE_COPY(problem));
}

/* A path need not be UTF-8, but JSON must. */
static char *valid_text(const char *text)
{
    return text ? utf8_repair(text, strlen(text)) : NULL;
}

static Wafer__Simulation__Alternative *row_new(const struct study *study,
                                               const struct alternative *alternative,
                                               const struct trial *trials)
{
    Wafer__Simulation__Alternative *row =
        message_create(&wafer__simulation__alternative__descriptor);
    const struct seeds finished = { alternative, trials, study->seed_count, .only_finished = true };
    uint64_t median = 0;

    row->label = valid_text(alternative->label);
    row->policies = valid_text(alternative->policies);
    row->fallback = valid_text(alternative->fallback);
    for (size_t i = 0; i < alternative->sets.count; i++)
        MESSAGE_APPEND(row, sets, valid_text(alternative->sets.items[i]));
    row->result = result_new(&finished, ALL_FILES, &median);
    if (row->result->finished)
        SET(row, median_seed, study->first_seed + median);
    for (uint64_t seed = 0; seed < study->seed_count; seed++)
        if (trials[seed].problem)
            add_problem(row, trials[seed].problem);
    row->total_cost = total_new(&finished);
    for (size_t i = 0; i < alternative->pool_count; i++)
        MESSAGE_APPEND(row, pools, pool_new(&finished, i));
    for (size_t i = 0; i < alternative->spec_count; i++)
        MESSAGE_APPEND(row, jobs, job_new(&finished, i));
    row->all_seeds = all_seeds_new(study, alternative, trials);
    if (study->trace)
        row->recorded = trace_summary_new(study, alternative, trials);
    return row;
}

/* Takes `line`. Alternatives share most of their assumptions, and each is listed once. */
static void add_assumption(Wafer__Simulation *summary, char *line)
{
    for (size_t i = 0; i < summary->n_assumptions; i++)
        if (strcmp(summary->assumptions[i], line) == 0) {
            free(line);
            return;
        }
    MESSAGE_APPEND(summary, assumptions, line);
}

static char *describe_rates(const Wafer__Simulation *summary, const Wafer__Simulation__Pool *pool)
{
    bool is_range = pool->repair_min_s < pool->repair_max_s;
    owned(free) char *crashes =
        text_format("mtbf %s, repair %s%s%s", figure_seconds((double)pool->mtbf_s).text,
                    figure_seconds((double)pool->repair_min_s).text, is_range ? " to " : "",
                    is_range ? figure_seconds((double)pool->repair_max_s).text : "");

    return text_format("pool %s: %s billed at %.2f %s/h, %s, other faults x%g", pool->name,
                       pool->platform, decimal_or(pool->price_per_hour, 0), summary->currency,
                       pool->has_mtbf_s ? crashes : "no crashes",
                       decimal_or(pool->fault_factor, 0));
}

/* The systems that a job requests in the pool, or 0 if it never runs there. */
static uint32_t systems_in(const struct alternative *alternative, const Wafer__JobSpec *spec,
                           const char *pool)
{
    const Wafer__FallbackSpec *fallback = spec->fallback;
    struct job_terms terms;

    job_terms(spec, &terms);
    if (strcmp(alternative_queue(alternative, spec), pool) == 0)
        return terms.systems_count;
    if (!fallback || strcmp(fallback->pool, pool) != 0)
        return 0;
    return fallback->systems ? fallback->systems->count : terms.systems_count;
}

/* The times depend on a job's model and size, so the line has the longest of all job files. */
static char *describe_phases(const struct alternative *alternative, const struct agent_pool *pool)
{
    double restart_s = 0, save_s = 0, stall_s = 0;

    for (size_t i = 0; i < alternative->spec_count; i++) {
        uint32_t systems = systems_in(alternative, alternative->specs[i], pool->name);
        struct setup setup;
        if (!systems)
            continue;
        setup_read(alternative->specs[i], pool->platform, systems, &setup);
        const struct total_phases phases = total_phases(&setup);
        restart_s = fmax(restart_s, phases.restart_s);
        save_s = fmax(save_s, phases.save_s);
        stall_s = fmax(stall_s, phases.stall_s);
    }
    return text_format("pool %s: on %s, %s takes %s, and a save %s, with a pause of %s", pool->name,
                       pool->platform->name,
                       alternative->spec_count > 1 ? "the slowest job's restart" : "a restart",
                       figure_seconds(restart_s).text, figure_seconds(save_s).text,
                       figure_seconds(stall_s).text);
}

Wafer__Simulation *summary_new(const struct study *study, const struct trial *trials)
{
    Wafer__Simulation *summary = message_create(&wafer__simulation__descriptor);

    summary->schema = text_copy("wafer.simulation/v1");
    summary->first_seed = study->first_seed;
    summary->seeds = (uint32_t)study->seed_count;
    summary->jobs = (uint32_t)study->job_count;
    summary->currency = text_copy(study->alternatives[0].settings->pools[0].currency);
    for (size_t i = 0; i < study->alternative_count; i++)
        MESSAGE_APPEND(summary, items,
                       row_new(study, &study->alternatives[i], trials + i * study->seed_count));
    for (size_t i = 0; i < summary->n_items; i++)
        for (size_t n = 0; n < summary->items[i]->n_pools; n++) {
            const struct alternative *alternative = &study->alternatives[i];
            add_assumption(summary, describe_rates(summary, summary->items[i]->pools[n]));
            if (alternative->spec_count)
                add_assumption(summary, describe_phases(alternative, &alternative->pools[n]));
            if (alternative->details[n].is_recorded)
                add_assumption(summary, trace_summary_describe_pool(alternative, n));
        }
    for (size_t i = 0; i < study->warnings.count; i++)
        MESSAGE_APPEND(summary, warnings, valid_text(study->warnings.items[i]));
    if (study->trace)
        trace_summary_complete(study, trials, summary);
    size_t injected = 0;
    for (size_t i = 0; i < study->alternative_count * study->seed_count; i++)
        injected = max_u64(injected, trials[i].injected);
    if (injected < study->request->n_injections)
        MESSAGE_APPEND(summary, warnings,
                       text_format("--inject: the %s of %s comes after the end of every run",
                                   fault_kind_name(study->injections[injected].kind),
                                   study->injections[injected].system));
    return summary;
}
