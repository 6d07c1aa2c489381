#include "evaluation/serving.h"

#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "evaluation/tariff.h"

enum { REQUESTS_LEAST = 100, HTTP_NO_CREDIT = 402 };

#define FOR_EACH_ARM(arm)                                                                          \
    for (Wafer__PilotRun__Kind arm = RUN_KIND(candidate); (arm) <= RUN_KIND(baseline); (arm)++)

/* The benchmark of an arm if it counts, or NULL. */
static const Wafer__ServeBench__Round *counted(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm)
{
    return pilot_benchmark_counts(pilot, arm) ? pilot_benchmark(pilot, arm) : NULL;
}

bool serving_is_slow(const Wafer__ServeBench__Round *round)
{
    return round->within_limits * 100 < round->requests * 99;
}

static bool was_throttled(const Wafer__ServeBench__Round *round)
{
    return round && round->queued * 100 > round->requests;
}

static bool ran_out_of_credit(const Wafer__ServeBench__Round *round)
{
    for (size_t i = 0; round->rate_limited && i < round->n_failures; i++)
        if (round->failures[i]->status == HTTP_NO_CREDIT)
            return true;
    return false;
}

/* ---- costs ---- */

/* An hour of serving costs fixed + per_rate * (requests per second). */
struct hourly_cost {
    double fixed, per_rate;
};

/* What one system costs in an hour, apart from a price per token. NAN if the arm has no price. */
static double system_cost(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm)
{
    const struct tariff tariff = tariff_of_serving(pilot, arm);
    double per_hour = tariff_per_serving_hour(&tariff);

    return per_hour > 0 || pilot_arm(pilot->spec, arm)->per_million_tokens ? per_hour : NAN;
}

bool serving_has_price(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm)
{
    return !isnan(system_cost(pilot, arm));
}

/* A clause for the price note if idle time raises the arm's cost, or "". The caller frees it. */
static char *idle_note(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm)
{
    const struct tariff tariff = tariff_of_serving(pilot, arm);
    struct tariff busy = tariff;

    busy.utilisation = 1;
    if (tariff_per_serving_hour(&tariff) > tariff_per_serving_hour(&busy))
        return text_format(", including idle time at %g%% utilisation", 100 * tariff.utilisation);
    return text_copy("");
}

static struct hourly_cost add_cost(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm,
                                   Wafer__ServingResult__Arm **ret)
{
    static const Wafer__ServeBench__Round none = WAFER__SERVE_BENCH__ROUND__INIT;
    const Wafer__ServeBench__Round *round = counted(pilot, arm) ? counted(pilot, arm) : &none;
    const Wafer__PilotArm *spec = pilot_arm(pilot->spec, arm);
    const Wafer__TokenPrice *price = spec->per_million_tokens;
    Wafer__ServingResult__Arm *result = message_create(&wafer__serving_result__arm__descriptor);
    double rate = UNITS(pilot->spec->serving->rate), millions_in = VALUE(round, tokens_in) / 1e6,
           millions_out = VALUE(round, tokens_out) / 1e6;
    double systems = known_or(VALUE(round, systems), known_or(VALUE(spec, systems), 1));
    double per_system = system_cost(pilot, arm);
    struct hourly_cost cost = { .fixed = systems * per_system };
    owned(free) char *idle = idle_note(pilot, arm);

    if (price) {
        double all = known_or(UNITS(price->all), 0);
        double input = all + known_or(UNITS(price->input), 0);
        double output = all + known_or(UNITS(price->output), 0);
        owned(free) char *fees =
            text_format(", plus %.0f a month%s", cost.fixed * MONTH_HOURS, idle);
        cost.per_rate = 3600 * (input * millions_in + output * millions_out);
        result->price_note =
            text_format("%g per million input tokens and %g per million output tokens%s", input,
                        output, cost.fixed > 0 ? fees : "");
    } else if (!isnan(per_system)) {
        result->price_note = text_format("%.2f per system-hour for %g system%s%s", per_system,
                                         systems, systems == 1 ? "" : "s", idle);
    }
    double per_hour = cost.fixed + cost.per_rate * rate;
    PUT(result, cost_per_million_tokens, per_hour / (3600 * rate * millions_out));
    PUT(result, cost_per_month, per_hour * MONTH_HOURS);
    *ret = result;
    return cost;
}

/* For a pilot of only serving. One that also trains lists what its cost per run leaves out. */
static void list_omissions(Wafer__PilotReport *report)
{
    const Wafer__PilotSpec *spec = report->pilot->spec;

    FOR_EACH_ARM(arm)
    {
        const struct tariff tariff = tariff_of_serving(report->pilot, arm);
        tariff_list_omissions(report, &tariff, arm, ~0U);
    }
    for (size_t i = 0; i < spec->n_quotes; i++)
        ADD_WARNING(report, "The quote %s is left out, because quotes apply only to training.",
                    spec->quotes[i]->name);
}

/* ---- checks ---- */

/* Why the arm has no benchmark that counts, or NULL. The caller frees it. */
static char *missing_benchmark(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm)
{
    const Wafer__ServeBench__Round *round = pilot_benchmark(pilot, arm);
    const char *name = pilot_arm(pilot->spec, arm)->pool;

    if (counted(pilot, arm))
        return NULL;
    if (!round)
        return text_format("The latency of serving has not been measured on %s.", name);
    if (round->rate_limited)
        return text_format(
            "The benchmark of %s does not count: %s refused %llu of its %llu requests.", name,
            ran_out_of_credit(round) ? "a credit limit (HTTP 402)" : "a rate limit (HTTP 429)",
            (unsigned long long)round->rate_limited, (unsigned long long)round->requests);
    if (!pilot_benchmark_is_short(pilot, arm))
        return text_format("The benchmark of %s does not count: its pool is simulated, so the "
                           "server ran on ordinary hosts.",
                           name);
    if (!round->has_tokens_out)
        return text_format("The benchmark of %s does not count: its answers had less than half of "
                           "the requested tokens.",
                           name);
    return text_format("The benchmark of %s does not count: its answers had %.0f of the %.0f "
                       "requested tokens.",
                       name, bench_tokens_delivered(round), round->tokens_requested);
}

static Wafer__PilotCheck *add_check(Wafer__ServingResult *result, const char *name, double estimate,
                                    double limit)
{
    Wafer__PilotCheck *check = message_create(&wafer__pilot_check__descriptor);

    check->name = text_copy(name);
    PUT(check, estimate, estimate);
    PUT(check, limit, limit);
    check->result = RESULT(UNDECIDED);
    MESSAGE_APPEND(result, checks, check);
    return check;
}

/* A sentence to append to another. The caller frees it. */
static char *failures_text(const Wafer__ServeBench__Round *round)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    buffer_format(&text, " %llu of the %llu requests failed", (unsigned long long)round->failed,
                  (unsigned long long)round->requests);
    for (size_t i = 0; i < round->n_failures; i++) {
        const Wafer__ServeBench__Failures *failures = round->failures[i];
        buffer_format(&text, "%s%llu ", i ? ", " : " (", (unsigned long long)failures->count);
        if (failures->status == 0 || failures->status == 200)
            buffer_append_text(&text, failures->status ? "during the answer" : "without a reply");
        else
            buffer_format(&text, "with HTTP %u", failures->status);
    }
    buffer_format(&text, "%s, and a failed request misses the limits.",
                  round->n_failures ? ")" : "");
    return buffer_text(&text);
}

static void check_limits(const Wafer__Pilot *pilot, Wafer__ServingResult *result)
{
    const Wafer__ServeBench__Round *round = counted(pilot, RUN_KIND(candidate));
    double share = round ? (double)round->within_limits / (double)round->requests : NAN;
    Wafer__PilotCheck *check = add_check(result, "within_limits", share, 0.99);

    if (!round) {
        check->text = missing_benchmark(pilot, RUN_KIND(candidate));
        return;
    }
    check->result = serving_is_slow(round) ? RESULT(FAIL) : RESULT(PASS);
    owned(free) char *failures = failures_text(round);
    check->text = text_format("%s%.1f%% of requests met the latency limits; 99%% must.%s",
                              serving_is_slow(round) ? "Only " : "", 100 * share,
                              round->failed ? failures : "");
}

/* Why a ratio is unknown. The caller frees it. */
static char *missing_input(const Wafer__Pilot *pilot, const char *subject)
{
    FOR_EACH_ARM(arm)
    if (!counted(pilot, arm))
        return missing_benchmark(pilot, arm);
    FOR_EACH_ARM(arm)
    if (!serving_has_price(pilot, arm))
        return text_format("The %s is unknown, because %s has no price.", subject,
                           pilot_arm(pilot->spec, arm)->pool);
    return text_format("The %s is unknown, because a benchmark lacks the measurement.", subject);
}

static void check_ratio(const Wafer__Pilot *pilot, Wafer__ServingResult *result, const char *name,
                        const char *subject, double ratio, const Wafer__Decimal *limit)
{
    Wafer__PilotCheck *check = add_check(result, name, ratio, UNITS(limit));

    if (!limit) {
        check->result = RESULT(NOT_TESTED);
        check->text = text_format("The pilot sets no limit for the %s.", subject);
    } else if (!check->has_estimate) {
        check->text = missing_input(pilot, subject);
    } else {
        check->result = ratio <= check->limit ? RESULT(PASS) : RESULT(FAIL);
        check->text =
            text_format("The %s is %.3g, and the limit is %g.", subject, ratio, check->limit);
    }
}

static double median_latency_ms(const Wafer__ServeBench__Round *round)
{
    return round && round->latency_ms ? round->latency_ms->p50 : NAN;
}

static void warn_of_benchmark(Wafer__PilotReport *report, Wafer__PilotRun__Kind arm)
{
    const Wafer__ServeBench__Round *round = counted(report->pilot, arm);
    const char *name = pilot_arm(report->pilot->spec, arm)->pool;
    uint32_t discarded = arm == RUN_KIND(candidate) ? report->pilot->candidate_serving_discarded
                                                    : report->pilot->baseline_serving_discarded;

    if (discarded)
        ADD_WARNING(report, "Earlier benchmarks of %s that did not count and were discarded: %u.",
                    name, discarded);
    if (was_throttled(round))
        ADD_WARNING(report,
                    "Requests to %s waited for a free slot in the gateway, so its latency may "
                    "be that of --slots and not that of the server.",
                    name);
    if (round && round->has_tokens_hidden)
        ADD_WARNING(report,
                    "Of the %.0f tokens in an answer of %s, %.0f were reasoning that it did not "
                    "send. They count for its cost, but not for its speed.",
                    round->tokens_out, name, round->tokens_hidden);
}

bool serving_models_differ(const Wafer__Pilot *pilot)
{
    const Wafer__ServeBench__Round *own = counted(pilot, RUN_KIND(candidate));
    const Wafer__ServeBench__Round *other = counted(pilot, RUN_KIND(baseline));

    return own && other && own->model && other->model && strcmp(own->model, other->model) != 0;
}

static void add_warnings(Wafer__PilotReport *report)
{
    const Wafer__Pilot *pilot = report->pilot;
    const Wafer__ServeBench__Round *baseline = counted(pilot, RUN_KIND(baseline));

    if (serving_models_differ(pilot))
        ADD_WARNING(report,
                    "The arms name different models: %s on %s, and %s on %s. The verdict assumes "
                    "that they answer equally well.",
                    pilot->candidate_serving->model, pilot->spec->candidate->pool,
                    pilot->baseline_serving->model, pilot->spec->baseline->pool);
    if (baseline && serving_is_slow(baseline))
        ADD_WARNING(report,
                    "The baseline misses the latency limits at this rate, so it may need more "
                    "systems than its cost includes.");
    FOR_EACH_ARM(arm)
    warn_of_benchmark(report, arm);
}

void serving_add(Wafer__PilotReport *report)
{
    const Wafer__Pilot *pilot = report->pilot;
    const Wafer__PilotServing *limits = pilot->spec->serving;
    Wafer__ServingResult *result = message_create(&wafer__serving_result__descriptor);
    const struct hourly_cost own = add_cost(pilot, RUN_KIND(candidate), &result->candidate);
    const struct hourly_cost other = add_cost(pilot, RUN_KIND(baseline), &result->baseline);
    double even = (other.fixed - own.fixed) / (own.per_rate - other.per_rate);

    report->serving = result;
    PUT(result, break_even_rate, even > 0 ? even : NAN);
    if (result->has_break_even_rate)
        SET(result, cheaper_above,
            own.per_rate < other.per_rate ? RUN_KIND(candidate) : RUN_KIND(baseline));
    if (!pilot_trains(pilot->spec))
        list_omissions(report);
    check_limits(pilot, result);
    check_ratio(pilot, result, "latency_ratio", "ratio of median latencies",
                median_latency_ms(counted(pilot, RUN_KIND(candidate))) /
                    median_latency_ms(counted(pilot, RUN_KIND(baseline))),
                limits->latency_ratio);
    check_ratio(pilot, result, "cost_ratio", "ratio of costs per token",
                VALUE(result->candidate, cost_per_million_tokens) /
                    VALUE(result->baseline, cost_per_million_tokens),
                limits->cost_ratio);
    add_warnings(report);
}

void serving_add_conditions(Wafer__PilotReport *report)
{
    const Wafer__Pilot *pilot = report->pilot;
    const Wafer__ServeBench__Round *candidate = pilot->candidate_serving;

    if (pilot->serving_simulated && !report->simulated)
        ADD_REASON(report, "The latency of serving was measured on simulated replicas. Repeat the "
                           "pilot with real servers.");
    if (pilot->spec->serving->latency_ratio && was_throttled(pilot->baseline_serving))
        ADD_REASON(report, "The baseline had too few slots, which favours the candidate. Raise "
                           "its --slots, and repeat the pilot.");
    if (!pilot_trains(pilot->spec) && candidate->requests < REQUESTS_LEAST)
        ADD_REASON(report,
                   "%u requests are too few to show that 99%% meet the limits. Repeat the pilot "
                   "with a serving.duration that gives %d or more.",
                   (unsigned)candidate->requests, REQUESTS_LEAST);
}

char *serving_next_step(const Wafer__PilotReport *report)
{
    const Wafer__Pilot *pilot = report->pilot;

    FOR_EACH_ARM(arm)
    {
        if (counted(pilot, arm))
            continue;
        owned(free) char *command =
            text_format("--pilot %s --arm %s", pilot->name, pilot_kind_name(arm));
        if (!pilot_benchmark(pilot, arm))
            return text_format("Run: wafer serve bench SERVICE|URL %s", command);
        if (ran_out_of_credit(pilot_benchmark(pilot, arm)))
            return text_format(
                "Add credit to the API's account, and repeat: wafer serve bench URL %s", command);
        if (pilot_benchmark(pilot, arm)->rate_limited)
            return text_format(
                "Have the rate limit raised, so that it allows %g such requests/s, and "
                "repeat: wafer serve bench URL %s",
                UNITS(pilot->spec->serving->rate), command);
        if (pilot_benchmark_is_short(pilot, arm))
            return text_format("Make the server give full answers, and repeat: wafer serve bench "
                               "SERVICE|URL %s. Or register a pilot with %s serving.tokens.",
                               command,
                               pilot_benchmark(pilot, arm)->has_tokens_hidden ? "other" : "fewer");
        return text_format("Set 'hardware: true' for pool %s in waferd.yaml and repeat the "
                           "benchmark, or measure a real server: wafer serve bench URL %s",
                           pilot_arm(pilot->spec, arm)->pool, command);
    }
    return text_copy("Add the missing compute rate to costs.yaml, or register a pilot in which "
                     "each arm has per_million_tokens or a compute cost.");
}
