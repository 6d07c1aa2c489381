#include <math.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/job/job.h"
#include "model/job_name.h"
#include "model/limits.h"
#include "model/pilot/pilot.h"

enum { ONE_MICRO = 1000000, QUOTES_MAX = 16 };

/* ---- costs ---- */

/* `currency` is NULL if any is accepted. Returns whether there are amounts and all are zero. */
static bool check_amounts(const struct bind_report *report, const char *field,
                          Wafer__Money *const *amounts, size_t count, const char *currency)
{
    const char *source = currency ? "the budget" : "the first amount";
    bool is_set = false, is_zero = true;

    for (size_t i = 0; i < count; i++) {
        if (!amounts[i])
            continue;
        is_set = true;
        is_zero &= amounts[i]->micro == 0;
        currency = currency ? currency : amounts[i]->currency;
        if (strcmp(amounts[i]->currency, currency) != 0)
            bind_refuse(report, field,
                        "the amount is in %s, but %s is in %s; convert it, or write both in %s",
                        amounts[i]->currency, source, currency, amounts[i]->currency);
    }
    if (!is_set)
        bind_refuse(report, field, "requires an amount, such as per_run: 10 EUR");
    return is_set && is_zero;
}

static void check_pool_costs(const struct bind_report *report, const char *path,
                             const Wafer__PoolCosts *pool, const char *currency)
{
    owned(free) char *utilisation = text_format("%s.utilisation", path);

    if (pool->utilisation &&
        (pool->utilisation->micro <= 0 || pool->utilisation->micro > ONE_MICRO))
        bind_refuse(report, utilisation, "must be above 0 and at most 1, such as 0.7");
    for (size_t i = 0; i < pool->n_costs; i++) {
        const Wafer__CostRate *rate = pool->costs[i];
        Wafer__Money *const amounts[] = { rate->per_system_hour, rate->per_system_month,
                                          rate->per_run, rate->once };
        owned(free) char *field = text_format("%s.costs[%zu]", path, i);

        if (rate->category == WAFER__COST_RATE__CATEGORY__idle)
            bind_refuse(report, field, "idle cost is computed; set utilisation instead");
        if (check_amounts(report, field, amounts, ELEMENTS(amounts), currency) &&
            (!rate->note || !*rate->note))
            bind_refuse(report, field, "a cost of zero requires a note that explains it");
    }
}

static void check_quotes(const struct bind_report *report, Wafer__CostQuote *const *quotes,
                         size_t count, const char *currency)
{
    if (count > QUOTES_MAX)
        bind_refuse(report, "quotes", "%zu quotes exceed the limit of %d", count, QUOTES_MAX);
    for (size_t i = 0; i < count; i++) {
        Wafer__Money *const amounts[] = { quotes[i]->per_system_hour, quotes[i]->per_million_tokens,
                                          quotes[i]->per_run };
        owned(free) char *field = text_format("quotes[%zu]", i);

        if (check_amounts(report, field, amounts, ELEMENTS(amounts), currency))
            bind_refuse(report, field, "the price must be greater than 0");
    }
}

void pilot_costs_check(const struct bind_report *report, const Wafer__Costs *costs)
{
    for (size_t i = 0; i < costs->n_pools; i++) {
        owned(free) char *path = text_format("pools[%zu]", i);

        check_pool_costs(report, path, costs->pools[i], NULL);
        for (size_t j = 0; j < i; j++)
            if (strcmp(costs->pools[j]->pool, costs->pools[i]->pool) == 0)
                bind_refuse(report, path, "pool %.80s is listed twice", costs->pools[i]->pool);
    }
    check_quotes(report, costs->quotes, costs->n_quotes, NULL);
}

/* ---- the definition ---- */

static void check_token_price(const struct bind_report *report, const char *path,
                              const Wafer__PilotSpec *spec, const Wafer__TokenPrice *price)
{
    Wafer__Money *const amounts[] = { price->input, price->output, price->all };
    owned(free) char *field = text_format("%s.per_million_tokens", path);

    if (!spec->serving)
        bind_refuse(report, field, "is a price of serving; for training, use quotes");
    else if (!price->all && !(price->input && price->output))
        bind_refuse(report, field, "requires one amount, or both input and output");
    else if (check_amounts(report, field, amounts, ELEMENTS(amounts), spec->budget->currency))
        bind_refuse(report, field, "the price must be greater than 0");
}

static void check_arm(const struct bind_report *report, const char *path,
                      const Wafer__PilotSpec *spec, const Wafer__PilotArm *arm)
{
    const Wafer__PoolCosts costs = { .utilisation = arm->utilisation,
                                     .costs = arm->costs,
                                     .n_costs = arm->n_costs };

    if (arm->has_systems && (arm->systems == 0 || arm->systems > LIMIT_SYSTEMS))
        bind_refuse(report, path, "systems must be from 1 to %d", LIMIT_SYSTEMS);
    if (arm->platform && !(job_name_is_valid(arm->platform) && job_name_is_valid(arm->pool)))
        bind_refuse(report, path, "platform must be a name such as cs3");
    check_pool_costs(report, path, &costs, spec->budget->currency);
    if (arm->per_million_tokens)
        check_token_price(report, path, spec, arm->per_million_tokens);
    for (size_t i = 0; i < arm->n_costs; i++)
        if ((arm->costs[i]->once || arm->costs[i]->per_run) && !pilot_trains(spec))
            bind_refuse(report, path,
                        "per_run and once apply to training; use per_system_hour, "
                        "per_system_month or per_million_tokens");
        else if (arm->costs[i]->once && !spec->planned_runs)
            bind_refuse(report, path, "a one-time cost requires planned_runs");
}

static void check_job(const struct bind_report *report, const Wafer__PilotSpec *spec)
{
    const Wafer__JobSpec *job = spec->job;
    const struct {
        const char *field;
        bool is_set;
    } unsupported[] = {
        { "job.array", job->array },
        { "job.after", job->n_after },
        { "job.resume", job->resume && (job->resume->init_from ||
                                        (job->resume->from && strchr(job->resume->from, '@'))) },
        { "job.begin", job->begin },
        { "job.deadline", job->deadline },
        { "job.reservation", job->reservation },
        { "job.fallback.drill", job->fallback && job->fallback->drill },
    };
    struct bind_errors errors = { .count = 0 };

    if (!pilot_runs_jobs(spec) && !job->program && !job->workload)
        return; /* it never runs, and can only name a project and data */
    job_spec_check(job, NULL, &errors);
    for (size_t i = 0; i < errors.count; i++) {
        const char *inner = errors.items[i].field;
        owned(free) char *field = inner ? text_format("job.%s", inner) : text_copy("job");
        bind_refuse(report, field, "%s", errors.items[i].text);
    }
    bind_errors_done(&errors);
    for (size_t i = 0; i < ELEMENTS(unsupported); i++)
        if (unsupported[i].is_set)
            bind_refuse(report, unsupported[i].field, "not supported in a pilot; remove this key");
    if (job->checkpoint && job->checkpoint->dir)
        bind_refuse(report, "job.checkpoint.dir",
                    "all runs would share this directory; save to ${WAFER_CKPT_DIR} instead");
    if (job->workload && spec->quality->metric == WAFER__PILOT_QUALITY__METRIC__eval_loss &&
        !(job->quality && job->quality->every))
        bind_refuse(report, "job.quality", "eval_loss is measured only with quality.every");
}

static void check_metric(const struct bind_report *report, const Wafer__PilotSpec *spec)
{
    const Wafer__PilotQuality *quality = spec->quality;
    const char *own = spec->job && spec->job->quality ? spec->job->quality->metric : NULL;

    if (!quality->name != (quality->metric != WAFER__PILOT_QUALITY__METRIC__other) ||
        !job_metric_is_valid(pilot_metric_name(quality)))
        bind_refuse(report, "quality.metric", "must name a metric, such as eval_loss or accuracy");
    else if (quality->name && spec->job && spec->job->workload && !spec->job->program)
        bind_refuse(report, "quality.metric", "a modelled workload has only loss and eval_loss");
    else if (quality->name && !quality->has_direction)
        bind_refuse(report, "quality.metric",
                    "%s requires quality.direction: above if higher is better, or below",
                    quality->name);
    else if (own && quality->metric != WAFER__PILOT_QUALITY__METRIC__loss &&
             strcmp(own, pilot_metric_name(quality)) != 0)
        bind_refuse(report, "job.quality.metric", "must be the pilot's metric");
}

static void check_numbers(const struct bind_report *report, const Wafer__PilotSpec *spec)
{
    const Wafer__PilotServing *serving = spec->serving;
    bool trains = pilot_trains(spec);
    const struct {
        const char *field;
        const Wafer__Decimal *value; /* NULL: it does not apply */
    } positive[] = {
        { "quality.margin", trains ? spec->quality->margin : NULL },
        { "thresholds.time_ratio", trains ? spec->thresholds->time_ratio : NULL },
        { "thresholds.cost_ratio", trains ? spec->thresholds->cost_ratio : NULL },
        { "thresholds.error_rate", trains ? spec->thresholds->error_rate : NULL },
        { "serving.rate", serving ? serving->rate : NULL },
        { "serving.latency_ratio", serving ? serving->latency_ratio : NULL },
        { "serving.cost_ratio", serving ? serving->cost_ratio : NULL },
    };

    for (size_t i = 0; i < ELEMENTS(positive); i++)
        if (positive[i].value && positive[i].value->micro <= 0)
            bind_refuse(report, positive[i].field, "must be greater than 0");
    if (spec->budget->micro + !pilot_runs_jobs(spec) <= 0)
        bind_refuse(report, "budget", "must be greater than 0");
    if (spec->thresholds->error_rate->micro >= ONE_MICRO)
        bind_refuse(report, "thresholds.error_rate", "must be a fraction below 1, such as 0.3");
    if (spec->runs == 0 || spec->runs > LIMIT_PILOT_RUNS)
        bind_refuse(report, "runs", "must be from 1 to %d", LIMIT_PILOT_RUNS);
}

void pilot_spec_check(const struct bind_report *report, const Wafer__PilotSpec *spec)
{
    if (protobuf_c_message_get_packed_size(&spec->base) > LIMIT_PILOT_BYTES) {
        bind_refuse(report, "job", "the pilot and its job exceed %d bytes", LIMIT_PILOT_BYTES);
        return;
    }
    if (bind_check(&spec->base, report->places, report->errors) < 0)
        return;
    if (strcmp(spec->apiversion, "wafer/v1") != 0)
        bind_refuse(report, "apiVersion", "must be wafer/v1");
    if (strcmp(spec->kind, "Pilot") != 0)
        bind_refuse(report, "kind", "must be Pilot");
    if (!job_name_is_valid(spec->name))
        bind_refuse(report, "name", "use 1 to 63 letters, digits, '.', '_' or '-'");
    if (strcmp(spec->candidate->pool, spec->baseline->pool) == 0)
        bind_refuse(report, "baseline.pool", "must differ from candidate.pool");
    if (spec->job)
        check_job(report, spec);
    else
        bind_refuse(report, "job", "set either job or job_file");
    check_metric(report, spec);
    check_numbers(report, spec);
    check_arm(report, "candidate", spec, spec->candidate);
    check_arm(report, "baseline", spec, spec->baseline);
    check_quotes(report, spec->quotes, spec->n_quotes, spec->budget->currency);
}

/* ---- imported runs ---- */

static void check_run(const struct bind_report *report, const char *name,
                      const Wafer__BaselineRun *run)
{
    const struct {
        const char *field;
        bool is_set;
        double value;
    } positive[] = {
#define ROW(field) { #field, run->has_##field, run->field }
        ROW(duration_s),     ROW(time_to_target_s),
        ROW(tokens_per_s),   ROW(step_latency_ms),
        ROW(peak_memory_gb), ROW(cost),
        ROW(systems),        ROW(steps),
        ROW(batch),          ROW(steps_to_target),
#undef ROW
    };

    for (size_t i = 0; i < ELEMENTS(positive); i++)
        if (positive[i].is_set && (!isfinite(positive[i].value) || positive[i].value < 0 ||
                                   (positive[i].value == 0 && !run->failed)))
            bind_refuse(report, name, "%s must be greater than 0; leave an unknown value empty",
                        positive[i].field);
    if (!(run->restarts >= 0 && run->recovery_s >= 0 && run->between_loops_s >= 0))
        bind_refuse(report, name, "restarts and recovery_s cannot be negative");
    if (run->has_drill && run->drill != RUN_KIND(crash_drill) &&
        run->drill != RUN_KIND(fallback_drill))
        bind_refuse(report, name, "drill must be crash or fallback");
    if (!(run->error_rate >= 0 && run->error_rate <= 1))
        bind_refuse(report, name, "error_rate must be from 0 to 1");
    if (run->has_duration_s && run->time_to_target_s > run->duration_s)
        bind_refuse(report, name, "time_to_target_s is longer than duration_s");
    if (!isfinite(run->quality) || (!run->failed && !run->has_quality))
        bind_refuse(report, name, "a finished run requires quality");
}

void pilot_baseline_check(const struct bind_report *report, const Wafer__Baseline *baseline)
{
    if (baseline->n_runs == 0 || baseline->n_runs > LIMIT_BASELINE_RUNS) {
        bind_refuse(report, "runs", "found %zu runs; a baseline needs 1 to %d", baseline->n_runs,
                    LIMIT_BASELINE_RUNS);
        return;
    }
    if (bind_check(&baseline->base, NULL, report->errors) < 0)
        return;
    size_t drills = 0;
    for (size_t i = 0; i < baseline->n_runs; i++) {
        const Wafer__BaselineRun *run = baseline->runs[i];
        drills += run->has_drill;
        owned(free) char *name =
            run->run ? text_format("run %s", run->run) : text_format("run %zu", i + 1);
        check_run(report, name, run);
    }
    if (drills == baseline->n_runs)
        bind_refuse(report, "runs", "found only drills; give all files of the arm in one command");
}
