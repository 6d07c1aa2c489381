/* The serving part of a pilot's report. */
#include "base/cleanup.h"
#include "cli/view/reports/pilot_numbers.h"
#include "cli/view/reports/pilot_page.h"
#include "evaluation/serving.h"

static double p50_of(const Wafer__Percentiles *ms)
{
    return ms ? ms->p50 : (double)NAN;
}

static double p99_of(const Wafer__Percentiles *ms)
{
    return ms ? ms->p99 : (double)NAN;
}

static const char *name_of(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm)
{
    return pilot_arm(pilot->spec, arm)->pool;
}

void pilot_serving_print_summary(struct document *document, const Wafer__PilotReport *report)
{
    const Wafer__Pilot *pilot = report->pilot;
    const Wafer__ServingResult *result = report->serving;
    const char *currency = pilot->spec->budget->currency;

    for (Wafer__PilotRun__Kind arm = RUN_KIND(candidate); arm <= RUN_KIND(baseline); arm++) {
        const Wafer__ServingResult__Arm *cost =
            arm == RUN_KIND(candidate) ? result->candidate : result->baseline;
        if (!pilot_benchmark_counts(pilot, arm))
            continue;
        owned(free) char *price =
            text_format(", for %s %s per million output tokens, or %s %s a month",
                        number(cost->cost_per_million_tokens, MONEY).text, currency,
                        number(cost->cost_per_month, WHOLE).text, currency);
        document_line(document, STYLE_NONE,
                      "At %g requests/s, %s gives a whole answer in %s ms (median)%s.",
                      UNITS(pilot->spec->serving->rate), name_of(pilot, arm),
                      number(round(p50_of(pilot_benchmark(pilot, arm)->latency_ms)), WHOLE).text,
                      cost->has_cost_per_million_tokens ? price : "");
    }
    if (result->has_break_even_rate)
        document_line(
            document, STYLE_NONE,
            "Above %.3g requests/s around the clock, %s would be the cheaper one, if it can "
            "serve that rate.",
            result->break_even_rate, name_of(pilot, result->cheaper_above));
    if (pilot_benchmark_counts(pilot, RUN_KIND(candidate)))
        document_line(document, STYLE_NONE,
                      "Costs include the prompts. The quality of the answers is not compared.");
}

static void print_checks(struct document *document, const Wafer__PilotReport *report)
{
    static const struct column columns[] = { { "CHECK", 0, 0, false },
                                             { "MEASURED", 0, 0, true },
                                             { "LIMIT", 0, 0, true },
                                             { "RESULT", 0, 0, false } };
    static const char *const titles[SERVING_CHECKS] = {
        [SERVING_LIMITS] = "requests within the limits, at least",
        [SERVING_LATENCY] = "median latency, ratio",
        [SERVING_COST] = "cost per token, ratio",
    };

    document_table(document, columns, ELEMENTS(columns));
    for (size_t i = 0; i < SERVING_CHECKS; i++) {
        const Wafer__PilotCheck *check = report->serving->checks[i];
        pair_row(document, STYLE_NONE, titles[i], VALUE(check, estimate), VALUE(check, limit),
                 i == SERVING_LIMITS ? PERCENT : RATIO);
        if (check->has_limit)
            result_cell(document, check->result);
        else
            document_cell(document, STYLE_FAINT, "no limit");
    }
    document_table_end(document);
    document_line(document, STYLE_FAINT,
                  "Ratios are %s / %s. Each arm has one benchmark, so there are no confidence "
                  "bounds.",
                  name_of(report->pilot, RUN_KIND(candidate)),
                  name_of(report->pilot, RUN_KIND(baseline)));
}

static double share_within_limits(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm)
{
    const Wafer__ServeBench__Round *round = pilot_benchmark(pilot, arm);

    return pilot_benchmark_counts(pilot, arm)
               ? (double)round->within_limits / (double)round->requests
               : (double)NAN;
}

static void print_measures(struct document *document, const Wafer__PilotReport *report)
{
    const Wafer__Pilot *pilot = report->pilot;
    const Wafer__ServeBench__Round *own = pilot->candidate_serving,
                                   *other = pilot->baseline_serving;
    const struct column columns[] = { { "MEASURE", 0, 0, false },
                                      { name_of(pilot, RUN_KIND(candidate)), 0, 0, true },
                                      { name_of(pilot, RUN_KIND(baseline)), 0, 0, true } };
    owned(free) char *cost =
        text_format("%s per million output tokens", pilot->spec->budget->currency);

    document_table(document, columns, ELEMENTS(columns));
#define ROW(name, own_value, other_value, unit)                                                    \
    pair_row(document, STYLE_NONE, name, own ? (double)(own_value) : (double)NAN,                  \
             other ? (double)(other_value) : (double)NAN, unit)
    ROW("requests", own->requests, other->requests, WHOLE);
    ROW("failed requests", own->failed, other->failed, WHOLE);
    ROW("within the limits", share_within_limits(pilot, RUN_KIND(candidate)),
        share_within_limits(pilot, RUN_KIND(baseline)), PERCENT);
    ROW("TTFT, p99 (ms)", p99_of(own->ttft_ms), p99_of(other->ttft_ms), PLAIN);
    ROW("TPOT, p99 (ms)", p99_of(own->tpot_ms), p99_of(other->tpot_ms), PLAIN);
    ROW("whole answer, median (ms)", p50_of(own->latency_ms), p50_of(other->latency_ms), PLAIN);
    ROW("tokens per prompt", VALUE(own, tokens_in), VALUE(other, tokens_in), PLAIN);
    ROW("tokens requested per answer", VALUE(own, tokens_requested), VALUE(other, tokens_requested),
        PLAIN);
    ROW("tokens delivered per answer", VALUE(own, tokens_out) - own->tokens_hidden,
        VALUE(other, tokens_out) - other->tokens_hidden, PLAIN);
    if ((own && own->has_tokens_hidden) || (other && other->has_tokens_hidden))
        ROW("hidden reasoning tokens per answer", own->tokens_hidden, other->tokens_hidden, PLAIN);
    ROW("output tokens per second", own->tokens_per_s, other->tokens_per_s, WHOLE);
    ROW(cost, VALUE(report->serving->candidate, cost_per_million_tokens),
        VALUE(report->serving->baseline, cost_per_million_tokens), MONEY);
#undef ROW
    document_table_end(document);
}

static void print_source(struct document *document, const Wafer__PilotReport *report,
                         Wafer__PilotRun__Kind arm)
{
    const Wafer__Pilot *pilot = report->pilot;
    bool is_candidate = arm == RUN_KIND(candidate);
    const Wafer__ServeBench__Round *round = pilot_benchmark(pilot, arm);
    const char *source =
        is_candidate ? pilot->candidate_serving_source : pilot->baseline_serving_source;
    const char *price =
        (is_candidate ? report->serving->candidate : report->serving->baseline)->price_note;

    if (round && source)
        document_line(document, STYLE_FAINT, "The %s was measured at %s%s%s.", pilot_kind_name(arm),
                      source, round->model ? ", with the model " : "",
                      round->model ? round->model : "");
    if (price)
        document_line(document, STYLE_FAINT, "The %s costs, in %s, %s.", pilot_kind_name(arm),
                      pilot->spec->budget->currency, price);
}

void pilot_serving_print(struct document *document, const Wafer__PilotReport *report)
{
    const Wafer__Pilot *pilot = report->pilot;
    const Wafer__PilotServing *limits = pilot->spec->serving;
    const Wafer__PilotCheck *check = report->serving->checks[SERVING_LIMITS];

    document_heading(document, "Serving");
    document_line(document, STYLE_NONE,
                  "At %g requests/s, 99%% of requests must get the first token (TTFT) within %g ms "
                  "and each later token (TPOT) within %g ms on average.",
                  UNITS(limits->rate), (double)limits->ttft->us / 1000,
                  (double)limits->tpot->us / 1000);
    print_checks(document, report);
    if (pilot->candidate_serving || pilot->baseline_serving)
        print_measures(document, report);
    print_source(document, report, RUN_KIND(candidate));
    print_source(document, report, RUN_KIND(baseline));
    if (check->result == RESULT(UNDECIDED))
        document_line(document, STYLE_ACTIVE, "%s", check->text);
    else if (check->result == RESULT(FAIL) && pilot->candidate_serving &&
             pilot->candidate_serving->failed)
        document_line(document, STYLE_BAD, "%s", check->text);
    else
        document_line(document, check->result == RESULT(PASS) ? STYLE_GOOD : STYLE_BAD,
                      "The candidate %s the limits for TTFT and TPOT.",
                      check->result == RESULT(PASS) ? "meets" : "misses");
    if (pilot->serving_simulated)
        document_line(document, STYLE_ACTIVE, "A benchmark ran on simulated replicas.");
    pilot_chart_serving(document, report);
}
