#include "cli/view/reports/pilot_page.h"

#include <string.h>

#include "cli/text/units.h"
#include "cli/text/user.h"
#include "cli/view/output.h"
#include "cli/view/reports/pilot_numbers.h"
#include "evaluation/checks.h"
#include "evaluation/tariff.h"
#include "evaluation/verdict.h"

static const struct {
    const char *name, *meaning;
    enum style style;
} verdicts[] = {
    [VERDICT(INVALID)] = { "INVALID", "The comparison cannot support a decision.", STYLE_BAD },
    [VERDICT(REJECT)] = { "REJECT", "The candidate failed a check.", STYLE_BAD },
    [VERDICT(EXTEND)] = { "EXTEND", "There is not enough evidence yet.", STYLE_ACTIVE },
    [VERDICT(CONDITIONAL)] = { "CONDITIONAL", "No check failed, but conditions remain.",
                               STYLE_ACTIVE },
    [VERDICT(APPROVE)] = { "APPROVE", "All checks passed.", STYLE_GOOD },
};

/* ---- sections ---- */

static void print_effort(struct document *document, const Wafer__PilotSpec *spec,
                         const Wafer__PilotArm *arm, const Wafer__ArmResult *result)
{
    document_line(document, STYLE_NONE,
                  "Pool %s reaches the target on %s system%s in %s, for %s %s.", arm->pool,
                  number(VALUE(result->mean, systems), WHOLE).text,
                  round(result->mean->systems) == 1 ? "" : "s",
                  number(VALUE(result->mean, time_to_target_s), SECONDS).text,
                  number(result->compared_cost, MONEY).text, spec->budget->currency);
}

/* The comparison omits a category that only one arm has, although it may reverse the result. */
static void print_known_costs(struct document *document, const Wafer__PilotReport *report)
{
    const Wafer__PilotSpec *spec = report->pilot->spec;
    double own = VALUE(report->candidate, planned_known_cost),
           other = VALUE(report->baseline, planned_known_cost);
    double added = own - VALUE(report->candidate, planned_cost) + other -
                   VALUE(report->baseline, planned_cost);

    if (added >= 0.5)
        document_line(document, STYLE_NONE,
                      "With the costs that are known for only one pool, they cost %s %s, which is "
                      "%s %s %s.",
                      number(own, WHOLE).text, spec->budget->currency,
                      number(fabs(own - other), WHOLE).text, spec->budget->currency,
                      own > other ? "more" : "less");
}

static void print_comparison(struct document *document, const Wafer__PilotReport *report)
{
    const Wafer__PilotSpec *spec = report->pilot->spec;
    double own = VALUE(report->candidate, planned_cost),
           other = VALUE(report->baseline, planned_cost);

    print_effort(document, spec, spec->candidate, report->candidate);
    print_effort(document, spec, spec->baseline, report->baseline);
    if (spec->planned_runs)
        document_line(
            document, STYLE_NONE,
            "The %s planned runs cost %s %s in pool %s, which is %s %s %s than in pool %s.",
            number(spec->planned_runs, WHOLE).text, number(own, WHOLE).text, spec->budget->currency,
            spec->candidate->pool, number(fabs(own - other), WHOLE).text, spec->budget->currency,
            own > other ? "more" : "less", spec->baseline->pool);
    print_known_costs(document, report);
}

static void print_projection(struct document *document, const Wafer__PilotCheck *check,
                             const char *subject)
{
    bool holds = check->estimate <= check->limit;

    if (!check->has_long_run_estimate)
        return;
    owned(free) char *end =
        check->has_changes_at_steps
            ? text_format("would %s from about %s steps", holds ? "be exceeded" : "hold",
                          number(check->changes_at_steps, WHOLE).text)
            : text_format("would still %s", holds ? "hold" : "be exceeded");
    document_line(document, STYLE_NONE,
                  "In longer runs, the %s ratio would go from %.2f towards %.2f, and its limit of "
                  "%g %s.",
                  subject, check->estimate, check->long_run_estimate, check->limit, end);
}

static void print_run_length(struct document *document, const Wafer__PilotReport *report)
{
    const Wafer__PilotSpec *spec = report->pilot->spec;
    const Wafer__ArmResult *own = report->candidate, *other = report->baseline;

    if (report->checks[CHECK_TIME]->result == RESULT(NOT_TESTED) || !own->reached ||
        !other->reached)
        return;
    if (own->has_outside_steps_share || other->has_outside_steps_share)
        document_line(
            document, STYLE_NONE,
            "Of a run of %s steps, %s spends %s and %s spends %s outside its steps, as "
            "in compiling, loading and the last save.",
            number(known_or(VALUE(own->mean, steps), VALUE(other->mean, steps)), WHOLE).text,
            spec->candidate->pool, number(VALUE(own, outside_steps_share), PERCENT).text,
            spec->baseline->pool, number(VALUE(other, outside_steps_share), PERCENT).text);
    print_projection(document, report->checks[CHECK_TIME], "time");
    print_projection(document, report->checks[CHECK_COST], "cost");
    if (report->has_changes_at_steps)
        document_line(document, STYLE_ACTIVE,
                      "The verdict could change for runs of about %s steps or more. This estimate "
                      "assumes that start-up takes no longer in a long run.",
                      number(report->changes_at_steps, WHOLE).text);
    else if (!report->checks[CHECK_TIME]->has_long_run_estimate)
        document_line(document, STYLE_FAINT,
                      "The effect of longer runs is unknown. It needs the steps, duration_s and "
                      "step_latency_ms of each run.");
}

static void print_data_class(struct document *document, const Wafer__Pilot *pilot)
{
    bool is_external = pilot->spec->candidate->platform;

    if (!pilot_is_classified(pilot))
        document_line(document, STYLE_NONE, "Data class: none was stated.");
    else /* an older pilot has no data_class */
        document_line(document, STYLE_NONE, "Data class: %s.%s",
                      pilot->data_class ? pilot->data_class : "that of the job",
                      is_external
                          ? " The candidate is outside this site, so Waferd has not checked "
                            "that it may hold such data."
                          : "");
}

static void print_omissions(struct document *document, const Wafer__PilotReport *report)
{
    for (size_t i = 0; i < report->n_left_out; i++) {
        const Wafer__OmittedCost *omitted = report->left_out[i];
        document_line(document, STYLE_ACTIVE, "Left out for %s: %s (%s, %s), because %s.",
                      pilot_arm(report->pilot->spec, omitted->arm)->pool,
                      cost_category_name(omitted->category), omitted->amount, omitted->source,
                      omitted->reason);
    }
}

static void print_decision(struct document *document, const Wafer__PilotReport *report)
{
    const Wafer__PilotSpec *spec = report->pilot->spec;
    const Wafer__ArmResult *own = report->candidate, *other = report->baseline;
    bool trains = pilot_trains(spec), is_valid = report->verdict != VERDICT(INVALID);

    if (trains && report->checks[CHECK_TIME]->result == RESULT(NOT_TESTED))
        document_line(
            document, STYLE_BAD,
            "SIMULATED: the program did not run on the hardware that is compared, so time "
            "and cost are not tested.");
    else if (report->simulated)
        document_line(document, STYLE_BAD,
                      "SIMULATED: this pilot ran on simulated systems, so its "
                      "verdict is at most CONDITIONAL.");
    if (pilot_quality_caveat(report))
        document_line(document, STYLE_NONE, "%s", pilot_quality_caveat(report));
    if (spec->question)
        document_line(document, STYLE_NONE, "%s", spec->question);
    if (report->job_summary)
        document_line(document, STYLE_NONE, "%s", report->job_summary);
    print_data_class(document, report->pilot);
    document_heading(document, "Decision");
    document_line(document, verdicts[report->verdict].style, "Verdict: %s. %s",
                  verdicts[report->verdict].name, verdicts[report->verdict].meaning);
    document_list(document, report->reasons, report->n_reasons);
    if (is_valid && own->has_compared_cost && other->has_compared_cost)
        print_comparison(document, report);
    if (is_valid && trains)
        print_run_length(document, report);
    if (is_valid && report->serving)
        pilot_serving_print_summary(document, report);
    if (is_valid)
        print_omissions(document, report);
    for (size_t i = 0; is_valid && i < report->n_warnings; i++)
        document_line(document, STYLE_ACTIVE, "Warning: %s", report->warnings[i]);
    document_line(document, STYLE_BOLD, "Next step: %s", report->next_step);
}

static void print_checks(struct document *document, const Wafer__PilotReport *report)
{
    static const struct column columns[] = {
        { "CHECK", 0, 0, false },  { "ESTIMATE", 0, 0, true }, { "AT LEAST", 0, 1, true },
        { "AT MOST", 0, 0, true }, { "LIMIT", 0, 0, true },    { "RESULT", 0, 0, false },
    };
    owned(free) char *quality = checks_quality_subject(report->pilot->spec->quality);
    const struct {
        const char *title;
        enum unit unit;
    } rows[CHECKS] = {
        [CHECK_TIME] = { "time to target, ratio", RATIO },
        [CHECK_COST] = { "cost per run, ratio", RATIO },
        [CHECK_QUALITY] = { quality, LOSS },
        [CHECK_ERRORS] = { "runs without a result", PERCENT },
        [CHECK_CRASH] = { "recovery from a crash", SECONDS },
        [CHECK_FALLBACK] = { "recovery by fallback", SECONDS },
    };

    document_heading(document, "Checks");
    document_table(document, columns, ELEMENTS(columns));
    for (size_t i = 0; i < CHECKS; i++) {
        const Wafer__PilotCheck *check = report->checks[i];
        document_cell(document, STYLE_NONE, rows[i].title);
        number_cell(document, VALUE(check, estimate), rows[i].unit);
        number_cell(document, VALUE(check, lower), rows[i].unit);
        number_cell(document, VALUE(check, upper), rows[i].unit);
        number_cell(document, VALUE(check, limit), rows[i].unit);
        result_cell(document, check->result);
    }
    document_table_end(document);
    document_line(document, STYLE_FAINT,
                  "Ratios are %s / %s, of geometric means. Each bound holds with 95%% confidence. "
                  "The limits were fixed before %s.",
                  report->pilot->spec->candidate->pool, report->pilot->spec->baseline->pool,
                  report->pilot->imported_candidate ? "the import, but the runs may be older"
                                                    : "the first run");
    if (report->bounds_caveat)
        document_line(document, STYLE_ACTIVE, "%s", report->bounds_caveat);
}

static void print_arms(struct document *document, const Wafer__PilotReport *report)
{
    const Wafer__PilotSpec *spec = report->pilot->spec;
    const Wafer__ArmResult *own = report->candidate, *other = report->baseline;
    const struct column columns[] = { { "MEASURE", 0, 0, false },
                                      { spec->candidate->pool, 0, 0, true },
                                      { spec->baseline->pool, 0, 0, true } };

    document_heading(document, "Speed and quality");
    document_table(document, columns, ELEMENTS(columns));
    pair_row(document, STYLE_NONE, "runs", own->runs, other->runs, WHOLE);
    pair_row(document, STYLE_NONE, "reached the target", own->reached, other->reached, WHOLE);
#define ROW(name, field, unit)                                                                     \
    pair_row(document, STYLE_NONE, name, VALUE(own->mean, field), VALUE(other->mean, field), unit)
    ROW("systems per run", systems, WHOLE);
    ROW("time to target", time_to_target_s, SECONDS);
    ROW("time outside steps", outside_steps_s, SECONDS);
    if (own->mean->has_compile_s) {
        ROW("compile time", compile_s, SECONDS);
        ROW("load time", load_s, SECONDS);
        ROW("checkpoint time", checkpoint_s, SECONDS);
    }
    owned(free) char *final = text_format("final %s", pilot_metric_name(spec->quality));
    pair_row(document, STYLE_NONE, "assumed energy to target (kWh)", VALUE(own, energy_kwh),
             VALUE(other, energy_kwh), PLAIN);
    ROW(final, quality, LOSS);
    ROW("tokens per second", tokens_per_s, WHOLE);
    ROW("step latency (ms)", step_latency_ms, PLAIN);
    ROW("peak memory (GB)", peak_memory_gb, PLAIN);
    if (report->candidate->mean->has_cpu_cores) {
        ROW("peak host memory (GB)", peak_host_memory_gb, PLAIN);
        ROW("CPU cores used", cpu_cores, PLAIN);
        ROW("GPU utilisation", gpu_utilisation, PERCENT);
    }
    if (other->mean->has_error_rate)
        ROW("imported error rate", error_rate, PERCENT);
#undef ROW
    document_table_end(document);
    document_line(
        document, STYLE_FAINT,
        "The target is %s %s %g. Values are means. Time and cost "
        "include unsuccessful runs and exclude queueing.",
        pilot_metric_name(spec->quality),
        pilot_quality_sign(spec->quality) < 0 ? ">=" : "<=", UNITS(spec->quality->target));
    if (own->has_energy_kwh || other->has_energy_kwh)
        document_line(document, STYLE_FAINT,
                      "Energy is not measured. It assumes the power in each platform's file.");
    document_line(document, STYLE_FAINT, "Step latency includes checkpoint stalls.%s",
                  own->mean->has_compile_s
                      ? " Compile, load and checkpoint times are for a whole run. A run that finds "
                        "its model in the compile cache starts sooner."
                      : "");
    if (report->checks[CHECK_TIME]->result == RESULT(NOT_TESTED))
        return;
    pilot_chart_times(document, report);
    pilot_chart_run_length(document, report);
    if (report->pilot->n_runs) /* imported runs have no curves */
        pilot_chart_quality(document, report);
}

static char *source_of(const Wafer__CostLine *line)
{
    const char *own = line->candidate_note ? line->candidate_note : "not set";
    const char *other = line->baseline_note ? line->baseline_note : "not set";

    return strcmp(own, other) == 0 ? text_copy(own) : text_format("%s / %s", own, other);
}

static void print_costs(struct document *document, const Wafer__PilotReport *report)
{
    const Wafer__PilotSpec *spec = report->pilot->spec;
    const Wafer__ArmResult *own = report->candidate, *other = report->baseline;
    const struct column columns[] = { { "CATEGORY", 0, 0, false },
                                      { spec->candidate->pool, 0, 0, true },
                                      { spec->baseline->pool, 0, 0, true },
                                      { "SOURCE", 12, 1, false } };
    owned(free) char *heading =
        text_format("Cost per run to the target, in %s", spec->budget->currency);

    document_heading(document, heading);
    document_table(document, columns, ELEMENTS(columns));
    for (size_t i = 0; i < report->n_costs; i++) {
        const Wafer__CostLine *line = report->costs[i];
        owned(free) char *source = source_of(line);
        pair_row(document, STYLE_NONE, cost_category_name(line->category), VALUE(line, candidate),
                 VALUE(line, baseline), MONEY);
        document_cell(document, STYLE_FAINT, source);
    }
    pair_row(document, STYLE_BOLD, "total", VALUE(own, total_cost), VALUE(other, total_cost),
             MONEY);
    document_cell(document, STYLE_NONE, NULL);
    if (!own->has_total_cost || !other->has_total_cost) {
        pair_row(document, STYLE_BOLD, "compared", VALUE(own, compared_cost),
                 VALUE(other, compared_cost), MONEY);
        document_cell(document, STYLE_FAINT, "the categories known for both pools");
    }
    document_table_end(document);
    document_line(document, STYLE_NONE,
                  "Compute costs %s per system-hour in pool %s, and %s in pool %s.",
                  number(VALUE(own, price_per_hour), MONEY).text, spec->candidate->pool,
                  number(VALUE(other, price_per_hour), MONEY).text, spec->baseline->pool);
    if (own->has_break_even_per_hour && own->break_even_per_hour > 0)
        document_line(document, STYLE_NONE, "Pool %s would break even at %s per system-hour.",
                      spec->candidate->pool, number(own->break_even_per_hour, MONEY).text);
    else if (own->has_break_even_per_hour)
        document_line(document, STYLE_NONE, "Pool %s would cost more even with free compute.",
                      spec->candidate->pool);
    if (spec->planned_runs)
        document_line(document, STYLE_FAINT, "One-time costs are divided among %u planned runs.",
                      spec->planned_runs);
    pilot_chart_costs(document, report);
}

static void print_break_even(struct document *document, const Wafer__PilotReport *report)
{
    static const struct column columns[] = { { "ALTERNATIVE", 12, 0, false },
                                             { "COST PER RUN", 0, 0, true },
                                             { "BREAK-EVEN UTILISATION", 0, 0, true } };
    const char *pool = report->pilot->spec->candidate->pool;
    bool is_reachable = false;

    document_heading(document, "Break-even");
    document_table(document, columns, ELEMENTS(columns));
    for (size_t i = 0; i < report->n_break_even; i++) {
        const Wafer__BreakEven *point = report->break_even[i];
        is_reachable |= point->reachable;
        document_cell(document, STYLE_NONE, point->against);
        number_cell(document, VALUE(point, cost), MONEY);
        const struct unit_text share = number(VALUE(point, utilisation), PERCENT);
        document_cell(document, STYLE_NONE,
                      point->has_reachable && !point->reachable ? "never" : share.text);
    }
    document_table_end(document);
    if (is_reachable)
        document_line(document, STYLE_FAINT, "Pool %s is cheaper above a break-even utilisation.",
                      pool);
    document_line(document, STYLE_FAINT, "The expected utilisation of pool %s is %s.%s", pool,
                  number(VALUE(report->candidate, utilisation), PERCENT).text,
                  report->candidate->has_total_cost && report->baseline->has_total_cost
                      ? ""
                      : " Unknown costs are left out.");
    pilot_chart_break_even(document, report);
}

static void print_recovery(struct document *document, const Wafer__PilotReport *report)
{
    char *const texts[] = { report->checks[CHECK_CRASH]->text,
                            report->checks[CHECK_FALLBACK]->text };

    document_heading(document, "Recovery");
    document_list(document, texts, ELEMENTS(texts));
    if (pilot_submits(report->pilot, RUN_KIND(crash_drill)))
        pilot_chart_recovery(document, report);
}

static void print_runs(struct document *document, const Wafer__PilotReport *report)
{
    static const struct column columns[] = {
        { "RUN", 8, 0, false },     { "KIND", 0, 0, false },     { "SEED", 0, 3, true },
        { "OUTCOME", 0, 0, false }, { "TO TARGET", 0, 0, true }, { "QUALITY", 0, 0, true },
        { "RESTARTS", 0, 2, true }, { "NOTE", 8, 1, false },
    };
    static const char *const outcomes[] = { "reached",   "missed",     "failed",
                                            "cancelled", "unmeasured", "active" };

    document_heading(document, "All runs");
    document_table(document, columns, ELEMENTS(columns));
    for (size_t i = 0; i < report->n_runs; i++) {
        const Wafer__RunResult *run = report->runs[i];
        bool is_fine = run->outcome == OUTCOME(REACHED) || run->outcome == OUTCOME(ACTIVE);
        const char *note = run->time_estimated ? "time estimated" : run->detail;
        document_cell(document, STYLE_NONE, run->values->run);
        document_cell(document, STYLE_NONE, pilot_kind_name(run->kind));
        document_cell(document, STYLE_NONE, run->has_seed ? units_digits(run->seed).text : "n/a");
        document_cell(document, is_fine ? STYLE_NONE : STYLE_BAD, outcomes[run->outcome]);
        number_cell(document, VALUE(run->values, time_to_target_s), SECONDS);
        number_cell(document, VALUE(run->values, quality), LOSS);
        number_cell(document, VALUE(run, restarts), WHOLE);
        document_cell(document, STYLE_FAINT, run->deviation ? run->deviation : note);
    }
    document_table_end(document);
}

static void print_record(struct document *document, const Wafer__PilotReport *report)
{
    const Wafer__Pilot *pilot = report->pilot;
    bool utc = document->command->utc;

    document_heading(document, "Record");
    document_line(document, STYLE_NONE, "Registered by %s at %s, with digest %.16s.",
                  user_name(pilot->uid), units_time(pilot->created_at->us, utc).text,
                  pilot->digest);
    if (report->generated_at && pilot_runs_jobs(pilot->spec))
        document_line(document, STYLE_NONE, "At %s the pilot is %s and has spent %s of %s %s.",
                      units_time(report->generated_at->us, utc).text,
                      pilot_state_name(pilot->state), number(UNITS(pilot->spent), MONEY).text,
                      number(UNITS(pilot->spec->budget), MONEY).text,
                      pilot->spec->budget->currency);
    if (pilot->reason)
        document_line(document, STYLE_NONE, "Reason for ending: %s", pilot->reason);
    for (Wafer__PilotRun__Kind arm = RUN_KIND(candidate); arm <= RUN_KIND(baseline); arm++) {
        const Wafer__Baseline *imported = pilot_imported(pilot, arm);
        if (imported)
            document_line(document, STYLE_NONE, "The %s was imported from %s.",
                          pilot_kind_name(arm), imported->source);
        if (imported && imported->replaced)
            document_line(document, STYLE_BOLD, "Earlier imports that this one replaced: %u.",
                          imported->replaced);
    }
    if (pilot->setting->programs_differ)
        document_line(document, STYLE_NONE, "The baseline pool runs the job's fallback.program.");
    if (pilot->costs)
        document_line(document, STYLE_NONE, "costs.yaml has serial %s.",
                      units_digits(pilot->costs->serial).text);
    if (pilot->n_related) {
        document_line(document, STYLE_BOLD, "Other pilots have run the same workload:");
        document_list(document, pilot->related, pilot->n_related);
    }
}

static void print_training(struct document *document, const Wafer__PilotReport *report)
{
    print_checks(document, report);
    print_arms(document, report);
    if (report->checks[CHECK_COST]->result != RESULT(NOT_TESTED)) {
        print_costs(document, report);
        print_break_even(document, report);
    }
    print_recovery(document, report);
}

/* "cs3 (imported)" or "wafer (cs3)". The caller frees it. */
static char *arm_title(const char *name, const char *platform, bool is_imported)
{
    const char *detail = is_imported ? "imported" : platform;

    return strcmp(name, detail) == 0 ? text_copy(name) : text_format("%s (%s)", name, detail);
}

void pilot_page_print(struct document *document, const Wafer__PilotReport *report)
{
    const Wafer__Pilot *pilot = report->pilot;
    owned(free) char *own =
        arm_title(pilot->spec->candidate->pool, pilot->setting->candidate->platform,
                  pilot->imported_candidate);
    owned(free) char *other =
        arm_title(pilot->spec->baseline->pool, pilot->setting->baseline->platform, pilot->imported);
    owned(free) char *title = text_format("Pilot %s: %s against %s", pilot->name, own, other);

    document_begin(document, title);
    print_decision(document, report);
    if (pilot_trains(pilot->spec))
        print_training(document, report);
    if (report->serving)
        pilot_serving_print(document, report);
    if (pilot_trains(pilot->spec))
        print_runs(document, report);
    print_record(document, report);
    document_end(document);
}

void pilot_page_print_plain(const Wafer__PilotReport *report)
{
    struct record record = { 0 };

    output_text(&record, report->name);
    output_text(&record, verdicts[report->verdict].name);
    output_text(&record, report->simulated ? "simulated" : "hardware");
    output_end(&record);
}

void baseline_page_print(const struct command *command, const Wafer__Baseline *baseline)
{
    static const struct column columns[] = {
        { "RUN", 8, 0, false },      { "STATUS", 0, 0, false }, { "DURATION", 0, 2, true },
        { "TO TARGET", 0, 0, true }, { "QUALITY", 0, 0, true }, { "TOKENS/S", 0, 1, true },
        { "STEP MS", 0, 3, true },   { "PEAK GB", 0, 4, true }, { "ERRORS", 0, 5, true },
        { "COST", 0, 0, true },
    };
    struct document document = { .command = command };

    document_table(&document, columns, ELEMENTS(columns));
    for (size_t i = 0; i < baseline->n_runs; i++) {
        const Wafer__BaselineRun *run = baseline->runs[i];
        document_cell(&document, STYLE_NONE, run->run);
        document_cell(&document, STYLE_NONE, run->failed ? "failed" : "finished");
        number_cell(&document, VALUE(run, duration_s), SECONDS);
        number_cell(&document, VALUE(run, time_to_target_s), SECONDS);
        number_cell(&document, VALUE(run, quality), LOSS);
        number_cell(&document, VALUE(run, tokens_per_s), WHOLE);
        number_cell(&document, VALUE(run, step_latency_ms), PLAIN);
        number_cell(&document, VALUE(run, peak_memory_gb), PLAIN);
        number_cell(&document, VALUE(run, error_rate), PERCENT);
        number_cell(&document, VALUE(run, cost), MONEY);
    }
    document_table_end(&document);
}
