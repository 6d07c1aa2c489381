#include "evaluation/tariff.h"

#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/decimal.h"

const char *cost_category_name(Wafer__CostRate__Category category)
{
    static const char *const names[COST_CATEGORIES] = {
        "compute",    "porting", "data movement", "storage",     "networking",
        "monitoring", "support", "idle",          "supply path",
    };

    return names[category];
}

/* ---- rates ---- */

double tariff_price(const Wafer__PilotSpec *spec, const Wafer__Money *money, double quantity)
{
    if (!money || money->micro == 0)
        return 0;
    return strcmp(money->currency, spec->budget->currency) == 0 ? UNITS(money) * quantity : NAN;
}

/* Add up the entries of one category. The note is NULL if there are none. */
static struct rate rate_of(const Wafer__PilotSpec *spec, Wafer__CostRate *const *entries,
                           size_t count, int category, const char *source, bool is_serving)
{
    owned(buffer_done) struct buffer note = BUFFER_EMPTY;
    struct rate rate = { .is_known = false };

    for (size_t i = 0; i < count; i++) {
        const Wafer__CostRate *entry = entries[i];
        if ((int)entry->category != category)
            continue;
        rate.is_known = true;
        rate.fixed_per_hour += tariff_price(spec, entry->per_system_month, 1.0 / MONTH_HOURS);
        rate.per_hour += tariff_price(spec, entry->per_system_hour, 1);
        if (!is_serving) {
            rate.per_run += tariff_price(spec, entry->per_run, 1);
            rate.per_result += tariff_price(spec, entry->once, 1 / VALUE(spec, planned_runs));
        }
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

/* The rates of costs.yaml and the pilot file. */
static struct tariff written_tariff(const Wafer__Pilot *pilot, const Wafer__PilotArm *arm,
                                    bool is_serving)
{
    const Wafer__PoolCosts *site = site_costs(pilot, arm->pool);
    struct tariff tariff = {
        .utilisation = known_or(UNITS(site->utilisation), UNITS(arm->utilisation)),
        .is_serving = is_serving,
    };

    for (int i = 0; i < COST_CATEGORIES; i++) {
        struct rate *rate = &tariff.rates[i];
        *rate = rate_of(pilot->spec, site->costs, site->n_costs, i, "costs.yaml", is_serving);
        if (!rate->note)
            *rate = rate_of(pilot->spec, arm->costs, arm->n_costs, i, "pilot file", is_serving);
    }
    return tariff;
}

struct tariff tariff_of(const Wafer__Pilot *pilot, const struct arm *arm)
{
    struct tariff tariff = written_tariff(pilot, arm->spec, false);
    struct rate *compute = &tariff.rates[COMPUTE];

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

struct tariff tariff_of_serving(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind kind)
{
    const Wafer__PilotArm *arm = pilot_arm(pilot->spec, kind);
    const Wafer__PilotSetting__Pool *pool =
        kind == RUN_KIND(baseline) ? pilot->setting->baseline : pilot->setting->candidate;
    struct tariff tariff = written_tariff(pilot, arm, true);
    struct rate *compute = &tariff.rates[COMPUTE];
    bool has_platform_price = pool->price_micro > 0 && !pool->price_assumed && !arm->platform;
    bool has_written_price = compute->note != NULL;

    for (int i = 0; i < COST_CATEGORIES; i++)
        free(TAKE(tariff.rates[i].note));
    if (arm->per_million_tokens)
        *compute = (struct rate){ .is_known = true };
    else if (!has_written_price && has_platform_price)
        *compute =
            (struct rate){ .fixed_per_hour = (double)pool->price_micro / 1e6, .is_known = true };
    return tariff;
}

double tariff_per_serving_hour(const struct tariff *tariff)
{
    double sum = tariff->rates[COMPUTE].is_known ? 0 : NAN;

    for (int i = 0; i < COST_CATEGORIES; i++) {
        const struct rate *rate = &tariff->rates[i];
        if (rate->is_known)
            sum += rate->per_hour + rate->fixed_per_hour / known_or(tariff->utilisation, 1);
    }
    return sum;
}

/* ---- amounts that are left out ---- */

struct listing {
    Wafer__PilotReport *report;
    const struct tariff *tariff;
    Wafer__PilotRun__Kind kind;
    unsigned compared;
};

static void add_omission(const struct listing *listing, Wafer__CostRate__Category category,
                         const char *source, const char *amount, const char *reason)
{
    Wafer__OmittedCost *omitted = message_create(&wafer__omitted_cost__descriptor);

    omitted->arm = listing->kind;
    omitted->category = category;
    omitted->source = text_copy(source);
    omitted->amount = text_copy(amount);
    omitted->reason = text_copy(reason);
    MESSAGE_APPEND(listing->report, left_out, omitted);
}

/* Why the cost lacks `money`, which is one amount of `entry`. NULL if it is counted. */
static const char *omission_reason(const struct listing *listing, const Wafer__CostRate *entry,
                                   const Wafer__Money *money)
{
    const Wafer__PilotSpec *spec = listing->report->pilot->spec;
    const struct tariff *tariff = listing->tariff;
    const struct rate *rate = &tariff->rates[entry->category];
    bool has_token_price = tariff->is_serving && pilot_arm(spec, listing->kind)->per_million_tokens;

    if (rate->is_billed)
        return "the imported cost replaces it";
    if ((int)entry->category == COMPUTE && has_token_price)
        return "the price per token replaces it";
    if (tariff->is_serving && (money == entry->per_run || money == entry->once))
        return "it applies only to training";
    if (strcmp(money->currency, spec->budget->currency) != 0)
        return "the pilot's budget is in another currency";
    if (money == entry->once && !spec->planned_runs)
        return "the pilot has no planned_runs";
    if (!rate->is_known)
        return "another amount of this category is left out";
    if (!tariff->rates[COMPUTE].is_known)
        return "the arm has no compute price";
    if (!(listing->compared & 1U << entry->category))
        return "runs are compared only in the categories that both arms have";
    return NULL;
}

static void list_amounts(const struct listing *listing, const Wafer__CostRate *entry,
                         const char *source, bool is_overridden)
{
    const struct {
        const char *key;
        const Wafer__Money *money;
    } amounts[] = { { "per_system_hour", entry->per_system_hour },
                    { "per_system_month", entry->per_system_month },
                    { "per_run", entry->per_run },
                    { "once", entry->once } };

    for (size_t i = 0; i < ELEMENTS(amounts); i++) {
        const Wafer__Money *money = amounts[i].money;
        if (!money || money->micro == 0)
            continue;
        const char *reason = is_overridden ? "costs.yaml has its own rate for this category"
                                           : omission_reason(listing, entry, money);
        char number[MONEY_TEXT_SIZE];
        money_format(money->micro, money->currency, number);
        owned(free) char *amount = text_format("%s: %s", amounts[i].key, number);
        if (reason)
            add_omission(listing, entry->category, source, amount, reason);
    }
}

static void list_imported(const struct listing *listing, bool of_drills, const char *reason)
{
    const Wafer__Pilot *pilot = listing->report->pilot;
    const Wafer__Baseline *imported = pilot_imported(pilot, listing->kind);
    double sum = 0;

    for (size_t i = 0; imported && i < imported->n_runs; i++)
        sum += !imported->runs[i]->has_drill == !of_drills ? imported->runs[i]->cost : 0;
    owned(free) char *amount = text_format("cost: %.2f %s", sum, pilot->spec->budget->currency);
    if (sum > 0)
        add_omission(listing, WAFER__COST_RATE__CATEGORY__compute, "import", amount, reason);
}

void tariff_list_omissions(Wafer__PilotReport *report, const struct tariff *tariff,
                           Wafer__PilotRun__Kind kind, unsigned compared)
{
    const struct listing listing = { report, tariff, kind, compared };
    const Wafer__PilotArm *arm = pilot_arm(report->pilot->spec, kind);
    const Wafer__PoolCosts *site = site_costs(report->pilot, arm->pool);
    unsigned of_site = 0;

    for (size_t i = 0; i < site->n_costs; i++) {
        of_site |= 1U << site->costs[i]->category;
        list_amounts(&listing, site->costs[i], "costs.yaml", false);
    }
    for (size_t i = 0; i < arm->n_costs; i++)
        list_amounts(&listing, arm->costs[i], "pilot file",
                     of_site & 1U << arm->costs[i]->category);
    if (!tariff->rates[COMPUTE].is_billed)
        list_imported(&listing, false,
                      "it needs runs that reached the target, and a cost for each of them");
    list_imported(&listing, true, "a drill is not a run of its arm");
}
