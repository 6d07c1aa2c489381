/* Every amount that a pilot accepts is counted, or its report names it as left out. */
#include <string.h>

#include "base/buffer.h"
#include "base/decimal.h"
#include "base/random.h"
#include "evaluation/verdict.h"
#include "tap.h"

enum { SEEDS = 60, RAISE_MICRO = 1000 * 1000000 };
enum kind { TRAINING, SERVING, BOTH, KINDS };

#define BENCH                                                                                      \
    "{requests: 150, failed: 0, within_limits: 150, tokens_per_s: 1000, concurrency: 1,"           \
    " latency_ms: {p50: 90, p99: 99}, tokens_in: 1000, tokens_out: 200, short_answers: false}"
#define START                                                                                      \
    "{name: p, state: OPEN, uid: 1, created_at: '2026-01-01T00:00:00Z', digest: d,"                \
    " data_class: public, candidate_serving: " BENCH ", baseline_serving: " BENCH ","              \
    " setting: {classified: true, stops_early: false, programs_differ: false,"                     \
    "  candidate: {platform: api, systems: 1, price_micro: 0, simulated: false},"                  \
    "  baseline: {platform: gpu, systems: 1, price_micro: 0, simulated: false}},"                  \
    " spec: {apiVersion: wafer/v1, kind: Pilot, name: p, runs: 2, budget: 0 EUR,"                  \
    "  job: {apiVersion: wafer/v1, kind: Job, name: p}, end: '2027-01-01T00:00:00Z', "
#define TRAINS                                                                                     \
    "quality: {target: 2.5, margin: 0.05},"                                                        \
    " thresholds: {time_ratio: 1, cost_ratio: 1, error_rate: 0.5}, "
#define DOES_NOT_TRAIN                                                                             \
    "quality: {target: 0, margin: 0}, thresholds: {time_ratio: 0, cost_ratio: 0, error_rate: 0}, "
#define SERVES "serving: {rate: 5, ttft: 2s, tpot: 1s, cost_ratio: 1}, "

static struct random dice;

static void pilot_free(Wafer__Pilot *pilot)
{
    wafer__pilot__free_unpacked(pilot, NULL);
}
OWNED_DEFINE(pilot_free, Wafer__Pilot *);

static Wafer__Pilot *parse(const char *text)
{
    struct bind_errors errors = { .count = 0 };
    ProtobufCMessage *message;

    if (bind_yaml(&wafer__pilot__descriptor, text, strlen(text), 1 << 20, &message, NULL, &errors))
        ck_abort_msg("%s: %s", errors.items[0].field, errors.items[0].text);
    return (Wafer__Pilot *)message;
}

static Wafer__PilotReport *evaluate(const Wafer__Pilot *pilot)
{
    Wafer__PilotReport *report = pilot_report_new(pilot);

    pilot_report_finish(report);
    return report;
}

/* ---- random pilots ---- */

static bool one_in(uint64_t count)
{
    return random_below(&dice, count) == 0;
}

/* `keys` is the number of kinds of amount to choose from. */
static void write_rates(struct buffer *text, unsigned keys, bool mixes_currencies)
{
    static const char *const categories[] = { "compute", "compute", "support", "storage" };
    static const char *const names[] = { "per_system_hour", "per_system_month", "per_run", "once" };

    buffer_format(text, "%scosts: [", one_in(2) ? "utilisation: 0.5, " : "");
    for (uint64_t i = random_below(&dice, 4); i > 0; i--) {
        const char *category = categories[random_below(&dice, ELEMENTS(categories))];
        const char *name = names[random_below(&dice, keys)];
        uint64_t amount = 1 + random_below(&dice, 900);
        buffer_format(text, "{category: %s, %s: %u %s}, ", category, name, (unsigned)amount,
                      mixes_currencies && one_in(6) ? "USD" : "EUR");
    }
    buffer_append_text(text, "]}, ");
}

static void write_import(struct buffer *text, const char *key)
{
    bool has_costs = one_in(2);

    buffer_format(text, "%s: {source: s, runs: [", key);
    for (int i = 0; i < 4; i++)
        buffer_format(text, "{quality: 2.4, duration_s: 900, time_to_target_s: 800%s%s}, ",
                      has_costs && !one_in(6) ? ", cost: 7" : "",
                      i == 2   ? ", failed: true"
                      : i == 3 ? ", drill: crash_drill"
                               : "");
    buffer_append_text(text, "]}, ");
}

static Wafer__Pilot *any_pilot(enum kind kind)
{
    static const char *const arms[][2] = { { "candidate", "api" }, { "baseline", "gpu" } };
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    bool has_planned_runs = one_in(2);

    buffer_format(&text, START "%s%s%s", kind == SERVING ? DOES_NOT_TRAIN : TRAINS,
                  kind == TRAINING ? "" : SERVES, has_planned_runs ? "planned_runs: 10, " : "");
    for (size_t i = 0; i < ELEMENTS(arms); i++) {
        buffer_format(&text, "%s: {pool: %s, platform: %s, ", arms[i][0], arms[i][1], arms[i][1]);
        if (kind != TRAINING && one_in(2))
            buffer_append_text(&text,
                               "per_million_tokens: {input: 1 EUR, output: 2 EUR, all: 3 EUR}, ");
        write_rates(&text, kind == SERVING ? 2 : 3 + has_planned_runs, false);
    }
    buffer_append_text(&text, "}, costs: {apiVersion: wafer/v1, kind: Costs, serial: 1, pools: [");
    for (size_t i = 0; i < ELEMENTS(arms); i++) {
        buffer_format(&text, "{pool: %s, ", arms[i][1]);
        write_rates(&text, 4, true);
    }
    buffer_append_text(&text, "]}, ");
    if (kind != SERVING) {
        write_import(&text, "imported_candidate");
        write_import(&text, "imported");
    }
    buffer_append_text(&text, "}");
    owned(free) char *yaml = buffer_text(&text);
    return parse(yaml);
}

/* ---- the property ---- */

static double total_of(const Wafer__PilotReport *report, Wafer__PilotRun__Kind arm, bool of_serving)
{
    bool is_candidate = arm == RUN_KIND(candidate);

    if (of_serving)
        return VALUE(is_candidate ? report->serving->candidate : report->serving->baseline,
                     cost_per_month);
    return VALUE(is_candidate ? report->candidate : report->baseline, compared_cost);
}

static bool is_listed(const Wafer__PilotReport *report, Wafer__PilotRun__Kind arm,
                      const char *source, const char *amount)
{
    for (size_t i = 0; i < report->n_left_out; i++) {
        const Wafer__OmittedCost *omitted = report->left_out[i];
        if (omitted->arm == arm && strcmp(omitted->source, source) == 0 &&
            strstr(omitted->amount, amount))
            return true;
    }
    return false;
}

/* `source` is NULL for a price per token. */
static void check_amount(Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm, const char *source,
                         Wafer__Money *money)
{
    bool of_serving = !source || !pilot_trains(pilot->spec);
    char amount[MONEY_TEXT_SIZE];

    if (!money)
        return;
    owned(pilot_report_free) Wafer__PilotReport *before = evaluate(pilot);
    money->micro += RAISE_MICRO;
    money_format(money->micro, money->currency, amount);
    owned(pilot_report_free) Wafer__PilotReport *after = evaluate(pilot);
    money->micro -= RAISE_MICRO;
    bool rises = total_of(after, arm, of_serving) > total_of(before, arm, of_serving);
    ck_assert_msg(rises != (source && is_listed(after, arm, source, amount)), "%s of the %s is %s",
                  amount, pilot_kind_name(arm),
                  rises ? "both counted and listed" : "neither counted nor listed");
}

static void check_rates(Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm, const char *source,
                        Wafer__CostRate *const *rates, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        check_amount(pilot, arm, source, rates[i]->per_system_hour);
        check_amount(pilot, arm, source, rates[i]->per_system_month);
        check_amount(pilot, arm, source, rates[i]->per_run);
        check_amount(pilot, arm, source, rates[i]->once);
    }
}

/* The report lists a sum of imported costs. Only a sum with the raised cost exceeds 1000. */
static void check_imported(Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm, Wafer__BaselineRun *run)
{
    owned(pilot_report_free) Wafer__PilotReport *before = evaluate(pilot);
    run->cost += 1000;
    owned(pilot_report_free) Wafer__PilotReport *after = evaluate(pilot);
    run->cost -= 1000;
    bool rises = total_of(after, arm, false) > total_of(before, arm, false);
    ck_assert(rises != is_listed(after, arm, "import", "cost: 10"));
}

START_TEST(a_raised_amount_raises_the_total_or_is_listed_as_left_out)
{
    struct bind_errors errors = { .count = 0 };

    random_init(&dice, (uint64_t)_i);
    owned(pilot_free) Wafer__Pilot *pilot = any_pilot((enum kind)(_i % KINDS));
    pilot_spec_check(&(struct bind_report){ .errors = &errors }, pilot->spec);
    pilot_costs_check(&(struct bind_report){ .errors = &errors }, pilot->costs);
    ck_assert_msg(!errors.count, "%s", errors.count ? errors.items[0].text : "");
    for (Wafer__PilotRun__Kind kind = RUN_KIND(candidate); kind <= RUN_KIND(baseline); kind++) {
        const Wafer__PilotArm *arm = pilot_arm(pilot->spec, kind);
        const Wafer__PoolCosts *site = pilot->costs->pools[kind];
        const Wafer__Baseline *imported = pilot_imported(pilot, kind);
        check_rates(pilot, kind, "pilot file", arm->costs, arm->n_costs);
        check_rates(pilot, kind, "costs.yaml", site->costs, site->n_costs);
        if (arm->per_million_tokens) {
            check_amount(pilot, kind, NULL, arm->per_million_tokens->input);
            check_amount(pilot, kind, NULL, arm->per_million_tokens->output);
            check_amount(pilot, kind, NULL, arm->per_million_tokens->all);
        }
        for (size_t i = 0; imported && i < imported->n_runs; i++)
            if (imported->runs[i]->has_cost)
                check_imported(pilot, kind, imported->runs[i]);
    }
}
END_TEST

/* ---- examples ---- */

#define API(keys)                                                                                  \
    START DOES_NOT_TRAIN SERVES "candidate: {pool: api, platform: api, per_million_tokens:"        \
                                " {input: 0.25 EUR, output: 0.7 EUR}, " keys "}, "
#define FEE(amount) "costs: [{category: support, per_system_month: " amount "}]"

START_TEST(the_monthly_fee_of_an_api_decides_the_verdict)
{
    owned(pilot_free) Wafer__Pilot *pilot =
        parse(API(FEE("20000 EUR")) "baseline: {pool: gpu, platform: gpu,"
                                    " costs: [{category: compute, per_system_hour: 20 EUR}]}}}");
    owned(pilot_report_free) Wafer__PilotReport *report = evaluate(pilot);

    ck_assert_double_eq_tol(report->serving->candidate->cost_per_month, 20000 + 5124.6, 1e-6);
    ck_assert_double_eq_tol(report->serving->baseline->cost_per_month, 14600, 1e-6);
    ck_assert_int_eq(report->verdict, VERDICT(REJECT));
    ck_assert(!report->serving->has_break_even_rate);
}
END_TEST

START_TEST(without_a_fee_the_same_api_is_approved)
{
    owned(pilot_free) Wafer__Pilot *pilot =
        parse(API("") "baseline: {pool: gpu, platform: gpu,"
                      " costs: [{category: compute, per_system_hour: 20 EUR}]}}}");
    owned(pilot_report_free) Wafer__PilotReport *report = evaluate(pilot);

    ck_assert_int_eq(report->verdict, VERDICT(APPROVE));
    ck_assert_str_eq(report->next_step, "Move this workload to api."); /* the data is public */
    ck_assert_int_eq(report->serving->cheaper_above, RUN_KIND(baseline));
}
END_TEST

START_TEST(of_two_apis_the_lower_token_price_wins_above_the_break_even_rate)
{
    owned(pilot_free) Wafer__Pilot *pilot =
        parse(API(FEE("730 EUR")) "quotes: [{name: cloud, per_run: 1 EUR}], baseline: {pool: gpu,"
                                  " platform: gpu, per_million_tokens: {all: 1 EUR}}}}");
    owned(pilot_report_free) Wafer__PilotReport *report = evaluate(pilot);

    ck_assert_double_eq_tol(report->serving->break_even_rate, 1 / (3.6 * (1.2 - 0.39)), 1e-9);
    ck_assert_int_eq(report->serving->cheaper_above, RUN_KIND(candidate));
    ck_assert(report->n_warnings == 1 && strstr(report->warnings[0], "quote cloud is left out"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("costs");
    TCase *tcase = tcase_create("costs");

    tcase_add_loop_test(tcase, a_raised_amount_raises_the_total_or_is_listed_as_left_out, 0,
                        SEEDS * KINDS);
    tcase_add_test(tcase, the_monthly_fee_of_an_api_decides_the_verdict);
    tcase_add_test(tcase, without_a_fee_the_same_api_is_approved);
    tcase_add_test(tcase, of_two_apis_the_lower_token_price_wins_above_the_break_even_rate);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
