#include "evaluation/costs.h"

#include "base/buffer.h"
#include "base/cleanup.h"
#include "evaluation/tariff.h"
#include "model/message.h"

struct split {
    double fixed, variable;
};

/* ---- sums over sets of categories, which are bit masks ---- */

static unsigned known_categories(const struct tariff *tariff)
{
    unsigned known = 0;

    for (int i = 0; i < COST_CATEGORIES; i++)
        known |= (unsigned)tariff->rates[i].is_known << i;
    return known;
}

static struct split split_of(const struct tariff *tariff, const struct effort *effort,
                             unsigned categories)
{
    struct split sum = { 0, 0 };

    if (categories & ~known_categories(tariff))
        return (struct split){ NAN, NAN };
    for (int i = 0; i < COST_CATEGORIES; i++) {
        const struct rate *rate = &tariff->rates[i];
        if (!(categories & 1U << i))
            continue;
        sum.fixed += rate->is_billed ? effort->billed : rate->fixed_per_hour * effort->system_hours;
        sum.variable += rate->per_run * effort->runs + rate->per_result;
        if (rate->per_hour > 0)
            sum.variable += rate->per_hour * effort->system_hours;
    }
    return sum;
}

static double cost_of(const struct tariff *tariff, const struct effort *effort, unsigned categories)
{
    const struct split split = split_of(tariff, effort, categories);

    return split.variable + split.fixed / (categories & 1U << IDLE ? tariff->utilisation : 1);
}

static double line_of(const struct tariff *tariff, const struct arm *arm, int category)
{
    if (category != IDLE || !tariff->rates[IDLE].is_known)
        return cost_of(tariff, &arm->mean, 1U << category);
    return split_of(tariff, &arm->mean, known_categories(tariff)).fixed *
           (1 / tariff->utilisation - 1);
}

static void add_totals(const struct tariff *tariff, unsigned compared, struct arm *arm,
                       Wafer__ArmResult *result)
{
    struct effort longer = arm->mean;
    double growth = 1 + arm->stepping_s / arm->mean.time_s;

    longer.system_hours *= growth;
    longer.billed *= growth;
    arm->stepping_cost =
        isnan(growth) ? NAN
                      : cost_of(tariff, &longer, compared) - cost_of(tariff, &arm->mean, compared);
    PUT(result, utilisation, tariff->utilisation);
    PUT(result, total_cost, cost_of(tariff, &arm->mean, (1U << COST_CATEGORIES) - 1));
    PUT(result, compared_cost, cost_of(tariff, &arm->mean, compared));
    PUT(result, price_per_hour, line_of(tariff, arm, COMPUTE) / arm->mean.system_hours);
    PUT(result, energy_kwh, VALUE(arm->pool, kw) * arm->mean.system_hours);
    for (size_t i = 0; i < arm->effort_count; i++)
        moments_add(&arm->log_cost, log(cost_of(tariff, &arm->efforts[i], compared)));
}

/* ---- break-even ---- */

static void add_break_even(Wafer__PilotReport *report, const char *against, double cost,
                           struct split own)
{
    Wafer__BreakEven point = WAFER__BREAK_EVEN__INIT;

    point.against = (char *)against;
    PUT(&point, cost, cost);
    PUT(&point, candidate_fixed, own.fixed);
    PUT(&point, candidate_variable, own.variable);
    point.has_reachable = isfinite(cost + own.fixed + own.variable);
    point.reachable = own.fixed + own.variable <= cost;
    if (cost > own.variable)
        PUT(&point, utilisation, own.fixed / (cost - own.variable));
    MESSAGE_APPEND(report, break_even, MESSAGE_COPY(&point));
}

/* An imported run may have only times, and then its steps are taken as evenly spread. */
static double steps_to_target(const Wafer__PilotReport *report)
{
    struct moments steps = { 0 };

    for (size_t i = 0; i < report->n_runs; i++) {
        const Wafer__RunResult *run = report->runs[i];
        double share = VALUE(run->values, time_to_target_s) / VALUE(run->values, duration_s);
        if (run->kind == RUN_KIND(candidate) && run->outcome == OUTCOME(REACHED))
            moments_add(&steps,
                        known_or(VALUE(run, steps_to_target), share * VALUE(run->values, steps)));
    }
    return moments_mean(&steps);
}

static void add_quote(Wafer__PilotReport *report, const Wafer__CostQuote *quote,
                      const struct arm *candidate, const struct arm *baseline, struct split own)
{
    const Wafer__PilotSpec *spec = report->pilot->spec;
    double tokens = steps_to_target(report) * VALUE(report->pilot->setting, tokens_per_step);

    if (quote->per_million_tokens && isnan(tokens) && candidate->effort_count)
        ADD_WARNING(report, "The quote %s is per token, so it needs %s.", quote->name,
                    report->pilot->setting->has_tokens_per_step
                        ? "the steps and duration_s of the candidate's runs"
                        : "tokens_per_step in the pilot file");
    add_break_even(report, quote->name,
                   tariff_price(spec, quote->per_run, 1) +
                       tariff_price(spec, quote->per_system_hour, baseline->mean.system_hours) +
                       tariff_price(spec, quote->per_million_tokens, tokens / 1e6),
                   own);
}

/* The compute price at which a run costs `cost`, with all other rates unchanged. */
static double break_even_price(struct tariff tariff, const struct arm *arm, unsigned compared,
                               double cost)
{
    double now = cost_of(&tariff, &arm->mean, compared);
    double per_hour = line_of(&tariff, arm, COMPUTE) / arm->mean.system_hours;

    tariff.rates[COMPUTE] = (struct rate){ .is_known = true };
    double rest = cost_of(&tariff, &arm->mean, compared);
    return per_hour * (cost - rest) / (now - rest);
}

/* ---- warnings ---- */

/* A price for owned capacity omits the provider's margin, staff and space, which a rent includes.
 */
static bool is_paid_by_use(const struct rate *compute)
{
    return compute->fixed_per_hour == 0;
}

static const char *basis_of(const struct rate *compute)
{
    return compute->is_billed        ? "imported cost"
           : is_paid_by_use(compute) ? "rent"
                                     : "owned or leased";
}

static void warn_of_bases(Wafer__PilotReport *report, const struct rate *own,
                          const struct rate *other)
{
    const Wafer__PilotSpec *spec = report->pilot->spec;

    if (!report->candidate->has_price_per_hour || !report->baseline->has_price_per_hour ||
        is_paid_by_use(own) == is_paid_by_use(other))
        return;
    MESSAGE_APPEND(
        report, warnings,
        text_format(
            "The prices have different bases: %s costs %.2f %s per system-hour (%s), and %s "
            "costs %.2f (%s). Price both arms as rents, or both as owned.",
            spec->candidate->pool, report->candidate->price_per_hour, spec->budget->currency,
            basis_of(own), spec->baseline->pool, report->baseline->price_per_hour,
            basis_of(other)));
}

static void warn_of_rate(Wafer__PilotReport *report, const struct tariff *tariff,
                         const struct arm *arm, double per_hour)
{
    if (tariff->replaced_per_hour > 0 && fabs(per_hour / tariff->replaced_per_hour - 1) > 0.1)
        MESSAGE_APPEND(
            report, warnings,
            text_format(
                "The imported cost of %s, %.2f per system-hour, replaces its compute rate of %.2f. "
                "To use that rate, import with --map cost=.",
                arm->spec->pool, per_hour, tariff->replaced_per_hour));
    if (tariff->rates[COMPUTE].is_billed && tariff->utilisation < 1)
        MESSAGE_APPEND(
            report, warnings,
            text_format(
                "Idle cost is added to the imported cost of %s. If that cost is a rent, set "
                "utilisation: 1.",
                arm->spec->pool));
    if (arm->pool->devices > 1 && per_hour > 0 &&
        per_hour < ONE_DEVICE_PRICE_SHARE * arm->pool->ownership_price)
        MESSAGE_APPEND(report, warnings,
                       text_format("The price of %s, %.2f per system-hour, looks like that of one "
                                   "GPU. A system has %u.",
                                   arm->spec->pool, per_hour, arm->pool->devices));
}

static void warn_of_price(Wafer__PilotReport *report, const struct tariff *tariff,
                          const struct arm *arm)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    if (!tariff->rates[COMPUTE].is_assumed)
        return;
    buffer_format(&text,
                  "The price of pool %s is assumed, and may not be comparable. Set a compute rate "
                  "on one basis for both pools.",
                  arm->spec->pool);
    if (arm->pool->has_ownership_price)
        buffer_format(&text, " Owning one %s costs about %.2f EUR an hour.", arm->pool->platform,
                      arm->pool->ownership_price);
    MESSAGE_APPEND(report, warnings, buffer_text(&text));
}

/* For %.2g, which would print 99.6 as 1e+02. */
static double percent_below_all(double ratio)
{
    return fmin(100 * ratio, 99);
}

/* Returns whether the baseline would beat the candidate at this size. */
static bool warn_of_size(Wafer__PilotReport *report, const struct tariff *tariff,
                         const struct arm *candidate, const struct arm *baseline, unsigned compared,
                         double systems, double time_ratio, const char *method)
{
    struct effort effort = baseline->mean;
    if (isnan(effort.time_s))
        return false;
    double growth = time_ratio * systems / report->baseline->mean->systems;

    effort.system_hours *= growth;
    effort.billed *= growth;
    double time = effort.time_s * time_ratio / VALUE(report->candidate->mean, time_to_target_s);
    double cost = cost_of(tariff, &effort, compared) / VALUE(report->candidate, compared_cost);
    if (!(time < 1 && cost < 1))
        return false;
    owned(free) char *subject = systems == round(report->baseline->mean->systems)
                                    ? text_format("Pool %s is", baseline->spec->pool)
                                    : text_format("With baseline.systems=%.0f, pool %s would be",
                                                  systems, baseline->spec->pool);
    bool is_start_up = baseline->stepping_s * time_ratio >= candidate->stepping_s ||
                       baseline->stepping_cost * growth >= candidate->stepping_cost;
    ADD_WARNING(
        report,
        "%s both faster and cheaper than pool %s: %.2g%% of its time and %.2g%% of its "
        "cost (%s).%s",
        subject, candidate->spec->pool, percent_below_all(time), percent_below_all(cost), method,
        is_start_up ? " That is due to start-up time, and would not hold for long runs." : "");
    return true;
}

static void warn_of_sizes(Wafer__PilotReport *report, const struct tariff *tariff,
                          const struct arm *candidate, const struct arm *baseline,
                          unsigned compared)
{
    const Wafer__PilotSetting *setting = report->pilot->setting;
    double systems = round(report->baseline->mean->systems);
    size_t modelled = systems == baseline->pool->systems ? setting->n_baseline_sizes : 0;
    bool found =
        warn_of_size(report, tariff, candidate, baseline, compared, systems, 1, "as measured");

    for (size_t i = 0; i < modelled && !found; i++)
        found = warn_of_size(report, tariff, candidate, baseline, compared,
                             setting->baseline_sizes[i]->systems,
                             setting->baseline_sizes[i]->time_ratio, "by the performance model");
    for (int doublings = 1; !modelled && doublings <= 3 && !found; doublings++)
        found =
            warn_of_size(report, tariff, candidate, baseline, compared, ldexp(systems, doublings),
                         pow(1.8, -doublings), "if twice the systems are 1.8 times as fast");
}

void costs_add(Wafer__PilotReport *report, struct arm *candidate, struct arm *baseline)
{
    const Wafer__Pilot *pilot = report->pilot;
    const struct tariff own = tariff_of(pilot, candidate), other = tariff_of(pilot, baseline);
    /* Without compute, a sum is unknown. */
    unsigned compared = (known_categories(&own) & known_categories(&other)) | 1U << COMPUTE;
    const struct split all =
        split_of(&own, &candidate->mean, known_categories(&own) | 1U << COMPUTE);
    owned(free) char *against = text_format("pool %s", baseline->spec->pool);

    for (int i = 0; i < COST_CATEGORIES; i++) {
        Wafer__CostLine *line = NEW(Wafer__CostLine);
        wafer__cost_line__init(line);
        line->category = (Wafer__CostRate__Category)i;
        PUT(line, candidate, line_of(&own, candidate, i));
        PUT(line, baseline, line_of(&other, baseline, i));
        line->candidate_note = own.rates[i].note;
        line->baseline_note = other.rates[i].note;
        MESSAGE_APPEND(report, costs, line);
    }
    tariff_list_omissions(report, &own, RUN_KIND(candidate), compared);
    tariff_list_omissions(report, &other, RUN_KIND(baseline), compared);
    add_totals(&own, compared, candidate, report->candidate);
    add_totals(&other, compared, baseline, report->baseline);
    double planned = VALUE(pilot->spec, planned_runs),
           rival = VALUE(report->baseline, compared_cost);
    PUT(report->candidate, planned_cost, planned * VALUE(report->candidate, compared_cost));
    PUT(report->baseline, planned_cost, planned * rival);
    PUT(report->candidate, planned_known_cost,
        planned * cost_of(&own, &candidate->mean, known_categories(&own) | compared));
    PUT(report->baseline, planned_known_cost,
        planned * cost_of(&other, &baseline->mean, known_categories(&other) | compared));
    PUT(report->candidate, break_even_per_hour, break_even_price(own, candidate, compared, rival));
    warn_of_sizes(report, &other, candidate, baseline, compared);
    warn_of_bases(report, &own.rates[COMPUTE], &other.rates[COMPUTE]);
    warn_of_rate(report, &own, candidate, VALUE(report->candidate, price_per_hour));
    warn_of_rate(report, &other, baseline, VALUE(report->baseline, price_per_hour));
    warn_of_price(report, &own, candidate);
    warn_of_price(report, &other, baseline);
    add_break_even(
        report, against,
        cost_of(&other, &baseline->mean, compared | (known_categories(&other) & 1U << IDLE)),
        split_of(&own, &candidate->mean, compared));
    for (size_t i = 0; pilot->costs && i < pilot->costs->n_quotes; i++)
        add_quote(report, pilot->costs->quotes[i], candidate, baseline, all);
    for (size_t i = 0; i < pilot->spec->n_quotes; i++)
        add_quote(report, pilot->spec->quotes[i], candidate, baseline, all);
}
