#include "evaluation/costs.h"

#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "model/message.h"

enum {
    COMPUTE = WAFER__COST_RATE__CATEGORY__compute,
    IDLE = WAFER__COST_RATE__CATEGORY__idle,
};

struct rate {
    double fixed_per_hour, per_hour, per_run, per_result;
    bool is_billed;  /* imported runs state this cost */
    bool is_assumed; /* it is a platform price that its file marks as assumed */
    bool is_known;
    char *note;
};

struct tariff {
    struct rate rates[COST_CATEGORIES];
    double utilisation;
    double replaced_per_hour; /* the compute rate that imported costs replace, or 0 */
};

struct split {
    double fixed, variable;
};

const char *cost_category_name(Wafer__CostRate__Category category)
{
    static const char *const names[COST_CATEGORIES] = {
        "compute",    "porting", "data movement", "storage",     "networking",
        "monitoring", "support", "idle",          "supply path",
    };

    return names[category];
}

/* ---- rates ---- */

/* `money` times `quantity`; 0 if it is not set, and NAN if it is in another currency. */
static double price(const Wafer__PilotSpec *spec, const Wafer__Money *money, double quantity)
{
    if (!money || money->micro == 0)
        return 0;
    return strcmp(money->currency, spec->budget->currency) == 0 ? UNITS(money) * quantity : NAN;
}

/* Add up the entries of one category. The note is NULL if there are none. */
static struct rate rate_of(const Wafer__PilotSpec *spec, Wafer__CostRate *const *entries,
                           size_t count, int category, const char *source)
{
    owned(buffer_done) struct buffer note = BUFFER_EMPTY;
    struct rate rate = { .is_known = false };

    for (size_t i = 0; i < count; i++) {
        const Wafer__CostRate *entry = entries[i];
        if ((int)entry->category != category)
            continue;
        rate.is_known = true;
        rate.fixed_per_hour += price(spec, entry->per_system_month, 1.0 / MONTH_HOURS);
        rate.per_hour += price(spec, entry->per_system_hour, 1);
        rate.per_run += price(spec, entry->per_run, 1);
        rate.per_result += price(spec, entry->once, 1 / VALUE(spec, planned_runs));
        if (entry->note)
            buffer_format(&note, "%s%s", note.length ? ", " : ": ", entry->note);
    }
    if (!rate.is_known)
        return rate;
    owned(free) char *notes = buffer_text(&note);
    rate.is_known = isfinite(rate.fixed_per_hour + rate.per_hour + rate.per_run + rate.per_result);
    rate.note = text_format(
        "%s%s", source, rate.is_known ? notes : ": needs the budget's currency and planned_runs");
    return rate;
}

static const Wafer__PoolCosts *site_costs(const Wafer__Pilot *pilot, const char *pool)
{
    static const Wafer__PoolCosts none = WAFER__POOL_COSTS__INIT;

    for (size_t i = 0; pilot->costs && i < pilot->costs->n_pools; i++)
        if (strcmp(pilot->costs->pools[i]->pool, pool) == 0)
            return pilot->costs->pools[i];
    return &none;
}

static struct tariff tariff_of(const Wafer__Pilot *pilot, const struct arm *arm)
{
    const Wafer__PoolCosts *site = site_costs(pilot, arm->spec->pool);
    struct tariff tariff = {
        .utilisation = known_or(UNITS(site->utilisation), UNITS(arm->spec->utilisation)),
    };
    struct rate *compute = &tariff.rates[COMPUTE];

    for (int i = 0; i < COST_CATEGORIES; i++) {
        tariff.rates[i] = rate_of(pilot->spec, site->costs, site->n_costs, i, "costs.yaml");
        if (!tariff.rates[i].note)
            tariff.rates[i] =
                rate_of(pilot->spec, arm->spec->costs, arm->spec->n_costs, i, "pilot file");
    }
    if (!isnan(arm->mean.billed)) {
        tariff.replaced_per_hour = compute->fixed_per_hour + compute->per_hour;
        free(compute->note);
        *compute =
            (struct rate){ .is_billed = true, .is_known = true, .note = text_copy("imported") };
    } else if (!compute->note && arm->pool->has_power_price) {
        *compute =
            (struct rate){ .fixed_per_hour = arm->pool->ownership_price - arm->pool->power_price,
                           .per_hour = arm->pool->power_price,
                           .is_known = true,
                           .note = text_copy("assumed purchase over 4 years, and power") };
    } else if (!compute->note && arm->pool->price_micro > 0) {
        *compute = (struct rate){ .fixed_per_hour = (double)arm->pool->price_micro / 1e6,
                                  .is_known = true,
                                  .is_assumed = arm->pool->price_assumed,
                                  .note = text_copy("platform price") };
    }
    if (!isnan(tariff.utilisation) && compute->is_known)
        tariff.rates[IDLE] =
            (struct rate){ .is_known = true,
                           .note = text_format("%g%% utilisation", tariff.utilisation * 100) };
    return tariff;
}

double costs_serving_per_hour(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind kind)
{
    bool is_baseline = kind == RUN_KIND(baseline);
    Wafer__PilotSetting__Pool pool =
        *(is_baseline ? pilot->setting->baseline : pilot->setting->candidate);
    const struct arm arm = { .spec = is_baseline ? pilot->spec->baseline : pilot->spec->candidate,
                             .pool = &pool,
                             .mean.billed = NAN };

    pool.has_power_price = false;
    if (pool.price_assumed || arm.spec->platform)
        pool.price_micro = 0;
    struct tariff tariff = tariff_of(pilot, &arm);
    double sum = tariff.rates[COMPUTE].is_known ? 0 : NAN;
    for (int i = 0; i < COST_CATEGORIES; i++) {
        const struct rate *rate = &tariff.rates[i];
        if (rate->is_known)
            sum += rate->per_hour + rate->fixed_per_hour / known_or(tariff.utilisation, 1);
        free(rate->note);
    }
    return sum > 0 ? sum : NAN;
}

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
                   price(spec, quote->per_run, 1) +
                       price(spec, quote->per_system_hour, baseline->mean.system_hours) +
                       price(spec, quote->per_million_tokens, tokens / 1e6),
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
    add_totals(&own, compared, candidate, report->candidate);
    add_totals(&other, compared, baseline, report->baseline);
    double planned = VALUE(pilot->spec, planned_runs),
           rival = VALUE(report->baseline, compared_cost);
    PUT(report->candidate, planned_cost, planned * VALUE(report->candidate, compared_cost));
    PUT(report->baseline, planned_cost, planned * rival);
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
