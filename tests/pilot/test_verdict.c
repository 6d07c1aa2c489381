#include "evaluation/verdict.h"

#include <string.h>

#include "evaluation/checks.h"
#include "model/message.h"
#include "tap.h"

#define RATES                                                                                      \
    "[{category: porting, once: 1000 EUR}, {category: data_movement, per_run: 1 EUR},"             \
    " {category: storage, per_run: 2 EUR}, {category: networking, per_system_hour: 3 EUR},"        \
    " {category: monitoring, per_run: 0 EUR, note: free}, {category: supply_path, per_run: 4 "     \
    "EUR},"                                                                                        \
    " {category: support, per_system_month: 7300 EUR}]"

static const char pilot_text[] =
    "{name: p, state: OPEN, uid: 1, created_at: '2026-01-01T00:00:00Z', digest: d,"
    " setting: {classified: true, steps: 100, batch: 8, tokens_per_step: 1000000, datasets: [pile],"
    "  stops_early: false, programs_differ: false,"
    "  candidate: {platform: cs3, systems: 1, price_micro: 30000000, simulated: false},"
    "  baseline: {platform: h100x8, systems: 2, price_micro: 10000000, simulated: false}},"
    " spec: {apiVersion: wafer/v1, kind: Pilot, name: p, runs: 5, budget: 1000 EUR,"
    "  end: '2027-01-01T00:00:00Z', planned_runs: 100, quality: {target: 2.5, margin: 0.05},"
    "  thresholds: {time_ratio: 0.8, cost_ratio: 1, error_rate: 0.5, recovery: 60s},"
    "  quotes: [{name: cloud, per_system_hour: 25 EUR}, {name: api, per_million_tokens: 1 EUR}],"
    "  candidate: {pool: wafer, utilisation: 0.8, costs: " RATES "},"
    "  baseline: {pool: gpu, utilisation: 0.5, costs: " RATES "}}}";

/* Sets of runs, by their position in the pilot. */
enum {
    FIRST = 1,
    FIRST_BASELINE = 2,
    CANDIDATES = 0x155,
    BASELINES = 0x2aa,
    CRASH = 1 << 10,
    FALLBACK = 1 << 11
};

static void *parse(const ProtobufCMessageDescriptor *type, const char *text, const char *set)
{
    const char *const sets[] = { set, NULL };
    struct bind_errors errors = { .count = 0 };
    ProtobufCMessage *message;

    if (bind_yaml_with(type, text, strlen(text), 1 << 20, sets, &message, NULL, &errors) < 0)
        ck_abort_msg("%s: %s", errors.items[0].field, errors.items[0].text);
    return message;
}

/* On average the candidate takes 1 h and the baseline 2 h. `set` changes the runs in `runs`. */
static Wafer__PilotReport *evaluate_with(const char *pilot_set, unsigned runs, const char *set)
{
    Wafer__Pilot *pilot = parse(&wafer__pilot__descriptor, pilot_text, pilot_set);
    Wafer__PilotReport *report = pilot_report_new(pilot);

    for (uint32_t i = 0; i < pilot_job_count(pilot); i++) {
        const Wafer__PilotRun run = pilot_run_at(pilot, i);
        int seed = (int)run.seed;
        owned(free) char *text = text_format(
            "{kind: candidate, outcome: REACHED, job: %u, steps_to_target: 50, killed: true,"
            " resumed_step: 20, recovery_s: 30, values: {run: r, duration_s: 8000,"
            " time_to_target_s: %d, quality: 2.40%d, steps: 100}}",
            i + 1, (run.kind == RUN_KIND(baseline) ? 7200 : 3600) + (seed - 3) * 100, seed);
        MESSAGE_APPEND(report, runs,
                       parse(&wafer__run_result__descriptor, text, runs & 1U << i ? set : NULL));
        report->runs[i]->kind = run.kind;
    }
    wafer__pilot__free_unpacked(pilot, NULL);
    pilot_report_finish(report);
    return report;
}

/* `set` changes the pilot if `runs` is 0. */
static Wafer__PilotReport *evaluate(unsigned runs, const char *set)
{
    return evaluate_with(runs ? NULL : set, runs, set);
}

/* A benchmark as release 0.4.0 stored it: 150 answers, without their length. */
#define OLD_BENCH(within, tokens_per_s)                                                            \
    "candidate_serving={requests: 150, failed: 0, within_limits: " #within                         \
    ", tokens_per_s: " #tokens_per_s ", concurrency: 1, latency_ms: {p50: 90, p99: 99}}"

#define IMPORT(keys)                                                                               \
    "imported={source: s, runs: [{quality: 2.401, " keys "}, {quality: 2.402, " keys "}]}"

static const struct {
    Wafer__PilotReport__Verdict verdict;
    unsigned runs;
    const char *set, *reason;
} cases[] = {
    { VERDICT(APPROVE), 0, NULL, NULL },
    { VERDICT(APPROVE), 0, IMPORT("steps: 100, time_to_target_s: 7200"), NULL },
    { VERDICT(CONDITIONAL), 0, "setting.candidate.simulated=true", "simulated" },
    { VERDICT(CONDITIONAL), 0, "setting.baseline.simulated=true", "simulated" },
    { VERDICT(CONDITIONAL), 0, "spec.candidate.costs=[]", "unknown: porting" },
    { VERDICT(CONDITIONAL), CANDIDATES, "values.quality=2.4", "seed" },
    { VERDICT(CONDITIONAL), 0, IMPORT("steps: 100, step_latency_ms: 144000"), "estimated" },
    { VERDICT(CONDITIONAL), 0, IMPORT("time_to_target_s: 7200"), "step count" },
    { VERDICT(CONDITIONAL), FIRST_BASELINE, "interrupted=true", "requeued" },
    { VERDICT(EXTEND), 0, "spec.runs=1", "two results" },
    { VERDICT(EXTEND), 0, "spec.thresholds.time_ratio=0.51", "time ratio" },
    { VERDICT(EXTEND), 0, "spec.thresholds.error_rate=0.1", "share of runs" },
    { VERDICT(EXTEND), 0, IMPORT("steps: 100"), "baseline runs have no time" },
    { VERDICT(EXTEND), FIRST, "outcome=ACTIVE", "11 of 12" },
    { VERDICT(EXTEND), CANDIDATES & ~5, "outcome=CANCELLED", "cancelled" },
    { VERDICT(EXTEND), FIRST_BASELINE, "outcome=CANCELLED", "cancelled" },
    { VERDICT(EXTEND), FIRST_BASELINE, "outcome=UNMEASURED", "deleted" },
    { VERDICT(EXTEND), CRASH, "killed=false", "crash drill" },
    { VERDICT(REJECT), 0, "spec.thresholds.time_ratio=0.4", "time ratio" },
    { VERDICT(REJECT), 0, "spec.thresholds.cost_ratio=0.3", "cost ratio" },
    { VERDICT(REJECT), CANDIDATES, "values.quality=2.49", "final loss" },
    { VERDICT(REJECT), CANDIDATES, "outcome=FAILED", "share of runs" },
    { VERDICT(REJECT), CRASH, "resumed_step=0", "without loading" },
    { VERDICT(REJECT), CRASH, "recovery_s=61", "to recover" },
    { VERDICT(REJECT), FALLBACK, "outcome=FAILED", "fallback drill" },
    { VERDICT(REJECT), FALLBACK, "values.quality=2.49", "margin" },
    { VERDICT(INVALID), 0, "setting.classified=false", "unclassified" },
    { VERDICT(INVALID), FIRST_BASELINE, "values.steps=200", "200 steps" },
    { VERDICT(INVALID), 0, IMPORT("batch: 16"), "batch 16" },
    { VERDICT(INVALID), 0, IMPORT("dataset: c4"), "dataset c4" },
    { VERDICT(INVALID), BASELINES, "outcome=MISSED", "No baseline" },
};

START_TEST(each_verdict_names_its_cause)
{
    owned(pilot_report_free) Wafer__PilotReport *report = evaluate(cases[_i].runs, cases[_i].set);
    const char *reason = report->n_reasons ? report->reasons[0] : "";

    ck_assert_msg(report->verdict == cases[_i].verdict &&
                      (cases[_i].reason ? strstr(reason, cases[_i].reason) != NULL : !*reason),
                  "case %d: verdict %d: %s", _i, report->verdict, reason);
}
END_TEST

static void assert_close(double value, double expected)
{
    ck_assert_double_eq_tol(value, expected, 1e-9);
}

START_TEST(costs_and_break_even_follow_the_rates)
{
    static const double candidate[] = { 30, 10, 1, 2, 3, 0, 10, 10, 4 };
    static const double baseline[] = { 40, 10, 1, 2, 12, 0, 40, 80, 4 };
    owned(pilot_report_free) Wafer__PilotReport *report = evaluate(0, NULL);

    for (int i = 0; i < COST_CATEGORIES; i++) {
        assert_close(VALUE(report->costs[i], candidate), candidate[i]);
        assert_close(VALUE(report->costs[i], baseline), baseline[i]);
    }
    assert_close(report->candidate->total_cost, 70);
    assert_close(report->baseline->total_cost, 189);
    assert_close(report->break_even[0]->utilisation, 40.0 / (189 - 20));
    assert_close(report->break_even[1]->utilisation, 40.0 / (100 - 20));
    assert_close(report->break_even[2]->cost, 50);
    ck_assert(report->break_even[2]->has_reachable && !report->break_even[2]->reachable);
}
END_TEST

START_TEST(site_rates_win_and_an_unknown_cost_is_left_out_of_both_arms)
{
    owned(pilot_report_free) Wafer__PilotReport *report = evaluate(
        0, "costs={apiVersion: wafer/v1, kind: Costs, serial: 1, pools: [{pool: wafer, costs:"
           " [{category: storage, per_run: 7 EUR}, {category: porting, per_run: 1 USD}]}]}");

    ck_assert(!report->costs[WAFER__COST_RATE__CATEGORY__porting]->has_candidate);
    ck_assert(!report->candidate->has_total_cost);
    assert_close(report->candidate->compared_cost, 70 + 5 - 10);
    assert_close(report->baseline->compared_cost, 189 - 10);
    double runs = report->pilot->spec->planned_runs;
    assert_close(report->candidate->planned_known_cost, runs * (70 + 5 - 10));
    assert_close(report->baseline->planned_known_cost, runs * 189);
}
END_TEST

START_TEST(a_failed_run_is_charged_to_the_others)
{
    owned(pilot_report_free) Wafer__PilotReport *report = evaluate(FIRST, "outcome=FAILED");

    assert_close(report->candidate->mean->time_to_target_s, 3650 + 8000.0 / 4);
    assert_close(report->checks[CHECK_ERRORS]->estimate, 0.2);
}
END_TEST

START_TEST(a_higher_metric_can_be_the_better_one)
{
    owned(pilot_report_free) Wafer__PilotReport *report =
        evaluate_with("spec.quality.direction=above", CANDIDATES, "values.quality=2.3");
    owned(pilot_report_free) Wafer__PilotReport *drill =
        evaluate_with("spec.quality.direction=above", CRASH, "values.quality=2.3");

    assert_close(report->checks[CHECK_QUALITY]->estimate, 0.103);
    ck_assert_int_eq(report->checks[CHECK_CRASH]->result, RESULT(PASS));
    ck_assert_int_eq(drill->checks[CHECK_CRASH]->result, RESULT(FAIL));
}
END_TEST

START_TEST(a_better_baseline_size_gets_a_warning)
{
    owned(pilot_report_free) Wafer__PilotReport *cheap = evaluate(0, NULL);
    owned(pilot_report_free) Wafer__PilotReport *dear =
        evaluate(0, "setting.candidate.price_micro=300000000");

    ck_assert(cheap->n_warnings == 0 && dear->n_warnings == 1);
    ck_assert_ptr_nonnull(strstr(dear->warnings[0], "baseline.systems=8"));
    assert_close(dear->candidate->break_even_per_hour, (189 - 20) * 0.8 - 10);
}
END_TEST

START_TEST(the_registered_baseline_size_is_not_suggested)
{
    owned(pilot_report_free) Wafer__PilotReport *report =
        evaluate(BASELINES, "values.time_to_target_s=100");

    ck_assert_ptr_nonnull(strstr(report->warnings[0], "Pool gpu is both faster and cheaper"));
    owned(pilot_report_free) Wafer__PilotReport *quick =
        evaluate(BASELINES, "values.time_to_target_s=1");
    ck_assert_msg(strstr(quick->warnings[0], ": 0.028% of its time"), "%s", quick->warnings[0]);
}
END_TEST

START_TEST(a_program_on_a_simulated_pool_has_no_time_or_cost)
{
    static const char *const pools[] = { "setting.candidate.simulated=true",
                                         "setting.baseline.simulated=true" };
    owned(pilot_report_free) Wafer__PilotReport *modelled = evaluate(0, pools[_i]);

    modelled->pilot->has_runs_program = modelled->pilot->runs_program = true;
    modelled->pilot->spec->thresholds->time_ratio->micro = 1;
    owned(pilot_report_free) Wafer__PilotReport *report = pilot_report_new(modelled->pilot);
    for (size_t i = 0; i < modelled->n_runs; i++)
        MESSAGE_APPEND(report, runs, MESSAGE_COPY(modelled->runs[i]));
    pilot_report_finish(report);
    ck_assert_int_eq(report->verdict, VERDICT(EXTEND));
    for (int i = CHECK_TIME; i <= CHECK_COST; i++)
        ck_assert(report->checks[i]->result == RESULT(NOT_TESTED) &&
                  !report->checks[i]->has_estimate);
    ck_assert_uint_eq(report->n_warnings, 0);
    ck_assert_ptr_nonnull(strstr(report->next_step, _i ? "--arm baseline" : "--arm candidate"));
}
END_TEST

START_TEST(extend_proposes_a_follow_up)
{
    owned(pilot_report_free) Wafer__PilotReport *report =
        evaluate(0, "spec.thresholds.error_rate=0.1");

    ck_assert_ptr_nonnull(strstr(report->next_step, "--set runs=29 --set first_seed=6"));
}
END_TEST

static const struct {
    const char *bench;
    Wafer__PilotReport__Verdict verdict;
} old_benches[] = {
    { OLD_BENCH(150, 5000), VERDICT(APPROVE) },
    { OLD_BENCH(150, 30), VERDICT(EXTEND) }, /* 6 of 1,000 tokens */
    { OLD_BENCH(10, 30), VERDICT(REJECT) },
};

START_TEST(a_stored_benchmark_keeps_its_verdict_unless_it_passed_with_short_answers)
{
    owned(pilot_report_free) Wafer__PilotReport *stored = evaluate(0, old_benches[_i].bench);

    stored->pilot->spec->serving = parse(&wafer__pilot_serving__descriptor,
                                         "{rate: 5, ttft: 2s, tpot: 1s, tokens: 16/1000}", NULL);
    owned(pilot_report_free) Wafer__PilotReport *report = pilot_report_new(stored->pilot);
    for (size_t i = 0; i < stored->n_runs; i++)
        MESSAGE_APPEND(report, runs, MESSAGE_COPY(stored->runs[i]));
    pilot_report_finish(report);
    ck_assert_int_eq(report->verdict, old_benches[_i].verdict);
}
END_TEST

/* Both arms are imported, with five runs of 100 steps. `keys` describe each run of an arm. */
static Wafer__PilotReport *evaluate_trial(const char *candidate_keys, const char *baseline_keys)
{
    Wafer__Pilot *pilot = parse(&wafer__pilot__descriptor, pilot_text, NULL);

    for (int arm = 0; arm < 2; arm++) {
        Wafer__Baseline *runs = parse(&wafer__baseline__descriptor, "{source: s}", NULL);
        for (int i = 0; i < 5; i++) {
            owned(free) char *text = text_format("{quality: 2.40%d, steps: 100, %s}", i,
                                                 arm ? baseline_keys : candidate_keys);
            MESSAGE_APPEND(runs, runs, parse(&wafer__baseline_run__descriptor, text, NULL));
        }
        *(arm ? &pilot->imported : &pilot->imported_candidate) = runs;
    }
    Wafer__PilotReport *report = pilot_report_new(pilot);
    wafer__pilot__free_unpacked(pilot, NULL);
    pilot_report_finish(report);
    return report;
}

#define SLOW_START "duration_s: 2000, time_to_target_s: 2000, step_latency_ms: 4000"
#define SLOW_STEPS "duration_s: 1000, time_to_target_s: 1000, step_latency_ms: 8000"

/* 1600 + 4 n = 0.8 (200 + 8 n) at n = 600. */
START_TEST(a_short_trial_names_the_run_length_that_would_change_its_verdict)
{
    owned(pilot_report_free) Wafer__PilotReport *report = evaluate_trial(SLOW_START, SLOW_STEPS);

    ck_assert_int_eq(report->verdict, VERDICT(REJECT));
    assert_close(VALUE(report->candidate, outside_steps_share), 0.8);
    assert_close(VALUE(report->baseline, outside_steps_share), 0.2);
    assert_close(VALUE(report->checks[CHECK_TIME], long_run_estimate), 0.5);
    assert_close(VALUE(report->checks[CHECK_TIME], changes_at_steps), 600);
    assert_close(VALUE(report, changes_at_steps), 600);
    ck_assert_ptr_nonnull(strstr(report->next_step, "600 steps"));
    ck_assert_ptr_nonnull(strstr(report->warnings[0], "due to start-up"));
}
END_TEST

START_TEST(a_pass_that_rests_on_start_up_says_so)
{
    owned(pilot_report_free) Wafer__PilotReport *report = evaluate_trial(SLOW_STEPS, SLOW_START);

    ck_assert_int_eq(report->verdict, VERDICT(CONDITIONAL));
    assert_close(VALUE(report, changes_at_steps), 230); /* 200 + 8 n = 0.8 (1600 + 4 n) at 225 */
}
END_TEST

START_TEST(time_between_training_loops_grows_with_the_run)
{
    owned(pilot_report_free) Wafer__PilotReport *report =
        evaluate_trial(SLOW_START ", between_loops_s: 800", SLOW_STEPS);
    owned(pilot_report_free) Wafer__PilotReport *unknown =
        evaluate_trial("time_to_target_s: 2000, step_latency_ms: 4000", SLOW_STEPS);

    assert_close(VALUE(report->checks[CHECK_TIME], long_run_estimate), 1.5);
    ck_assert(!report->has_changes_at_steps);
    ck_assert(!unknown->candidate->has_outside_steps_share && !unknown->has_changes_at_steps);
}
END_TEST

START_TEST(a_quote_per_token_prices_imported_runs)
{
    owned(pilot_report_free) Wafer__PilotReport *report =
        evaluate_trial("duration_s: 2000, time_to_target_s: 500", SLOW_STEPS);

    assert_close(VALUE(report->break_even[2], cost), 25);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("verdict");
    TCase *tcase = tcase_create("verdict");

    tcase_add_loop_test(tcase, each_verdict_names_its_cause, 0, ELEMENTS(cases));
    tcase_add_test(tcase, costs_and_break_even_follow_the_rates);
    tcase_add_test(tcase, site_rates_win_and_an_unknown_cost_is_left_out_of_both_arms);
    tcase_add_test(tcase, a_failed_run_is_charged_to_the_others);
    tcase_add_test(tcase, a_higher_metric_can_be_the_better_one);
    tcase_add_test(tcase, a_better_baseline_size_gets_a_warning);
    tcase_add_test(tcase, the_registered_baseline_size_is_not_suggested);
    tcase_add_loop_test(tcase, a_program_on_a_simulated_pool_has_no_time_or_cost, 0, 2);
    tcase_add_test(tcase, extend_proposes_a_follow_up);
    tcase_add_loop_test(tcase,
                        a_stored_benchmark_keeps_its_verdict_unless_it_passed_with_short_answers, 0,
                        ELEMENTS(old_benches));
    tcase_add_test(tcase, a_short_trial_names_the_run_length_that_would_change_its_verdict);
    tcase_add_test(tcase, a_pass_that_rests_on_start_up_says_so);
    tcase_add_test(tcase, time_between_training_loops_grows_with_the_run);
    tcase_add_test(tcase, a_quote_per_token_prices_imported_runs);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
