#include "evaluation/verdict.h"

#include <string.h>

#include "base/buffer.h"
#include "evaluation/checks.h"
#include "evaluation/costs.h"
#include "evaluation/measure.h"
#include "evaluation/run_length.h"
#include "evaluation/serving.h"
#include "evaluation/tariff.h"
#include "model/job/job.h"
#include "model/message.h"

/* A program's arguments are left out, because they may be private. */
static char *summary_of(const Wafer__JobSpec *job)
{
    struct job_terms terms;

    if (!job->workload && !job->program)
        return NULL;
    if (!job->workload)
        return text_format("The job runs %.200s.", job->program && job->program->n_command
                                                       ? job->program->command[0]
                                                       : "a script");
    job_terms(job, &terms);
    return text_format(
        "The job trains %sa model of %.3gB parameters for %.0f steps of %u x %u tokens.",
        job->workload->lora ? "LoRA adapters of " : "",
        (double)job_parameters(job->workload->model) / 1e9, (double)terms.max_steps, terms.batch,
        terms.seq);
}

Wafer__PilotReport *pilot_report_new(const Wafer__Pilot *pilot)
{
    Wafer__PilotReport *report = NEW(Wafer__PilotReport);

    wafer__pilot_report__init(report);
    report->schema = text_copy("wafer.pilot.report/v1");
    report->name = text_copy(pilot->name);
    report->simulated =
        (pilot->setting->candidate->simulated && pilot_submits(pilot, RUN_KIND(candidate))) ||
        (pilot->setting->baseline->simulated && (pilot_submits(pilot, RUN_KIND(baseline)) ||
                                                 pilot_submits(pilot, RUN_KIND(fallback_drill))));
    report->simulated |= !pilot_trains(pilot->spec) && pilot->serving_simulated;
    report->pilot = MESSAGE_COPY(pilot);
    report->job_summary = pilot->spec->job ? summary_of(pilot->spec->job) : NULL;
    /* A report gets passed around, and the job holds its owner's environment. */
    wafer__job_spec__free_unpacked(TAKE(report->pilot->spec->job), NULL);
    return report;
}

void pilot_report_free(Wafer__PilotReport *report)
{
    wafer__pilot_report__free_unpacked(report, NULL);
}

const char *pilot_quality_caveat(const Wafer__PilotReport *report)
{
    if (!report->simulated || !pilot_trains(report->pilot->spec) ||
        pilot_runs_program(report->pilot))
        return NULL;
    return "A modelled eval_loss ignores the seed and the platform, so it is no evidence of "
           "quality. Only a real program can test that.";
}

bool pilot_is_classified(const Wafer__Pilot *pilot)
{
    return pilot_runs_jobs(pilot->spec) ? pilot->setting->classified : pilot->data_class != NULL;
}

/* Simulated runs hardly vary, so their bounds are far narrower than the model's error. */
static char *bounds_caveat(const Wafer__PilotReport *report)
{
    static const char scope[] = "The bounds cover only the variation between simulated runs";
    const Wafer__Pilot *pilot = report->pilot;
    double ratio = VALUE(report->checks[CHECK_TIME], estimate);
    double factor =
        (pilot->imported_candidate ? 1 : VALUE(pilot->setting->candidate, time_factor)) *
        (pilot->imported ? 1 : VALUE(pilot->setting->baseline, time_factor));

    if (isnan(ratio * factor))
        return text_format("%s, not the difference from real hardware.", scope);
    return text_format("%s. By the performance model's uncertainty, the time and cost ratios may "
                       "be off by a factor of %.1f. On real hardware the time ratio could be %.2f "
                       "to %.2f.",
                       scope, factor, ratio / factor, ratio * factor);
}

static bool is_drill(const Wafer__RunResult *run)
{
    return run->kind == RUN_KIND(crash_drill) || run->kind == RUN_KIND(fallback_drill);
}

/* ---- reasons: each function adds those it finds, and true means that the report has some ---- */

static void find_unequal_workload(Wafer__PilotReport *report)
{
    const Wafer__PilotSetting *setting = report->pilot->setting;
    double steps = VALUE(setting, steps), batch = NAN;

    for (size_t i = 0; i < report->n_runs; i++) {
        const Wafer__RunResult *run = report->runs[i];
        if (run->deviation) {
            ADD_REASON(report, "The workloads are unequal: %s %s.", run->values->run,
                       run->deviation);
            return;
        }
        batch = known_or(batch, VALUE(run->values, batch));
        if (run->values->has_batch && run->values->batch != batch) {
            ADD_REASON(report, "The workloads are unequal: %s has batch %g instead of %g.",
                       run->values->run, run->values->batch, batch);
            return;
        }
        if (setting->stops_early || is_drill(run) || !run_has_finished(run) ||
            !run->values->has_steps)
            continue;
        steps = known_or(steps, run->values->steps);
        if (run->values->steps != steps) {
            ADD_REASON(report, "The workloads are unequal: %s ran %.0f steps instead of %.0f.",
                       run->values->run, run->values->steps, steps);
            return;
        }
    }
}

static bool find_invalid(Wafer__PilotReport *report, const struct arm *baseline)
{
    const Wafer__Pilot *pilot = report->pilot;
    unsigned bad = baseline->outcomes[OUTCOME(FAILED)] + baseline->outcomes[OUTCOME(MISSED)];

    if (!pilot->setting->classified)
        ADD_REASON(report,
                   "The data is unclassified: the job has no data.class, and its inputs are "
                   "not registered datasets.");
    find_unequal_workload(report);
    if (bad == (pilot->imported ? baseline->runs : pilot->spec->runs))
        ADD_REASON(report,
                   "No baseline run reached the target, so there is nothing to compare with.");
    return report->n_reasons > 0;
}

/* A verdict waits for all runs, because the fastest ones finish first. */
static bool find_unfinished(Wafer__PilotReport *report)
{
    unsigned planned = pilot_job_count(report->pilot), ended = 0;

    for (size_t i = 0; i < report->n_runs; i++)
        ended += report->runs[i]->has_job && report->runs[i]->outcome != OUTCOME(ACTIVE);
    if (ended < planned)
        ADD_REASON(report, "Only %u of %u jobs have ended.", ended, planned);
    return report->n_reasons > 0;
}

static bool lacks_import(const struct arm *arm)
{
    return arm->spec->platform && !arm->imported;
}

static bool find_checks(Wafer__PilotReport *report, Wafer__PilotCheck__Result result, size_t first)
{
    for (size_t i = first; i < report->n_checks; i++)
        if (report->checks[i]->result == result)
            ADD_REASON(report, "%s", report->checks[i]->text);
    return report->n_reasons > 0;
}

/* Several checks may lack the same benchmark, which is one reason. */
static bool find_serving(Wafer__PilotReport *report, Wafer__PilotCheck__Result result)
{
    for (size_t i = 0; report->serving && i < report->serving->n_checks; i++) {
        const Wafer__PilotCheck *check = report->serving->checks[i];
        const char *last = report->n_reasons ? report->reasons[report->n_reasons - 1] : "";
        if (check->result == result && strcmp(check->text, last) != 0)
            ADD_REASON(report, "%s", check->text);
    }
    return report->n_reasons > 0;
}

/* Cancelling runs or deleting their metrics must not be a way to choose the sample. */
static bool find_missing(Wafer__PilotReport *report, const struct arm *candidate,
                         const struct arm *baseline)
{
    const Wafer__Pilot *pilot = report->pilot;
    unsigned cancelled =
        candidate->outcomes[OUTCOME(CANCELLED)] + baseline->outcomes[OUTCOME(CANCELLED)];
    unsigned unmeasured =
        candidate->outcomes[OUTCOME(UNMEASURED)] + baseline->outcomes[OUTCOME(UNMEASURED)];

    if (cancelled)
        ADD_REASON(report, "%u %s cancelled.", cancelled, cancelled == 1 ? "run was" : "runs were");
    if (cancelled && pilot->reason)
        ADD_REASON(report, "The pilot has ended: %s.", pilot->reason);
    if (unmeasured)
        ADD_REASON(report, "%u %s no %s. It was not reported, or the metrics were deleted.",
                   unmeasured, unmeasured == 1 ? "run has" : "runs have",
                   pilot_metric_name(pilot->spec->quality));
    return report->n_reasons > 0;
}

static void find_ignored_seed(Wafer__PilotReport *report, const struct arm *candidate)
{
    if (!pilot_quality_caveat(report) && moments_variance(&candidate->quality) == 0)
        ADD_REASON(report, "All seeds gave the same %s. Check that the job uses its seed.",
                   report->pilot->spec->quality->name ? "result" : "loss");
}

static void find_training_conditions(Wafer__PilotReport *report, const struct arm *candidate,
                                     const struct arm *baseline)
{
    owned(buffer_done) struct buffer unknown = BUFFER_EMPTY;
    bool is_estimated = false;

    for (size_t i = 0; i < report->n_costs; i++)
        if (!report->costs[i]->has_candidate || !report->costs[i]->has_baseline)
            buffer_format(&unknown, "%s%s", unknown.length ? ", " : "",
                          cost_category_name(report->costs[i]->category));
    for (size_t i = 0; i < report->n_runs; i++) /* no check uses the time of a drill */
        is_estimated |= report->runs[i]->time_estimated && !report->runs[i]->values->has_drill;
    owned(free) char *categories = buffer_text(&unknown);

    if (*categories)
        ADD_REASON(report,
                   "These costs are unknown: %s. Add them for %s and %s to costs.yaml, or to the "
                   "arms of a new pilot.",
                   categories, candidate->spec->pool, baseline->spec->pool);
    for (size_t i = 0; i < report->n_runs; i++)
        if (report->runs[i]->kind == RUN_KIND(baseline) && report->runs[i]->interrupted)
            ADD_REASON(report,
                       "Baseline %s was requeued or timed out, which favours the candidate.",
                       report->runs[i]->values->run);
    if (is_estimated)
        ADD_REASON(report, "Some times to target are estimated. Import time_to_target_s.");
    for (size_t i = CHECK_CRASH; i <= CHECK_FALLBACK; i++)
        if (report->checks[i]->result == RESULT(NOT_TESTED))
            ADD_REASON(report, "%s", report->checks[i]->text);
    if (isnan(moments_mean(&baseline->steps)) || isnan(moments_mean(&candidate->steps)))
        ADD_REASON(report,
                   "Some runs have no step count, so the workloads may be unequal. Import steps.");
    find_ignored_seed(report, candidate);
}

static bool find_conditions(Wafer__PilotReport *report, const struct arm *candidate,
                            const struct arm *baseline)
{
    if (report->simulated)
        ADD_REASON(report, "The systems are simulated. Repeat the pilot on real hardware.");
    if (!pilot_is_classified(report->pilot))
        ADD_REASON(report, "The data is unclassified, so nobody has checked that it may go to the "
                           "candidate. Register the pilot again with job.data.class.");
    if (report->serving)
        serving_add_conditions(report);
    if (pilot_trains(report->pilot->spec))
        find_training_conditions(report, candidate, baseline);
    return report->n_reasons > 0;
}

/* Adding runs to a pilot until it passes would invalidate its bounds, so more runs need a new one.
 */
static char *follow_up(const Wafer__PilotReport *report)
{
    const Wafer__PilotSpec *spec = report->pilot->spec;

    if (report->runs_needed > LIMIT_PILOT_RUNS)
        return text_format(
            "A result is so close to its limit that %d runs are unlikely to decide it. "
            "Decide on other grounds, or register a pilot with other limits.",
            LIMIT_PILOT_RUNS);
    if (!report->has_runs_needed && !report->pilot->n_runs && pilot_job_count(report->pilot) == 0)
        return text_copy("Add the missing measurements, and import all files of the arm again.");
    if (report->pilot->imported_candidate)
        return text_format("Register a follow-up, and import at least %u new runs for each arm.",
                           report->has_runs_needed ? report->runs_needed : spec->runs);
    return text_format(
        "Register a follow-up with new seeds and enough budget: wafer pilot new FILE "
        "--set name=%.60s-2 --set runs=%u --set first_seed=%u",
        spec->name, report->has_runs_needed ? report->runs_needed : spec->runs,
        pilot_first_seed(spec) + spec->runs);
}

/* An external arm is not a pool. */
static const char *pool_word(const struct arm *arm)
{
    return arm->spec->platform ? "" : "pool ";
}

static void reject(Wafer__PilotReport *report, const struct arm *baseline)
{
    const char *place = baseline->spec->platform ? "on " : "in pool ";

    report->verdict = VERDICT(REJECT);
    report->next_step =
        report->has_changes_at_steps
            ? text_format("Keep runs of this length %s%s. If your real runs have more than about "
                          "%.0f steps, register a pilot of that length before you decide.",
                          place, baseline->spec->pool, report->changes_at_steps)
            : text_format("Keep this workload %s%s.", place, baseline->spec->pool);
}

/* Whether data with a class other than public would go to a system outside this site. */
static bool data_would_leave(const Wafer__Pilot *pilot)
{
    bool is_public = pilot->data_class && strcmp(pilot->data_class, "public") == 0;

    return pilot->spec->candidate->platform && pilot_is_classified(pilot) && !is_public;
}

/* The next step begins with the questions that Waferd cannot answer. */
static void approve(Wafer__PilotReport *report, const struct arm *candidate,
                    const struct arm *baseline)
{
    const Wafer__Pilot *pilot = report->pilot;
    owned(buffer_done) struct buffer step = BUFFER_EMPTY;
    bool has_conditions = find_conditions(report, candidate, baseline);

    if (serving_models_differ(pilot))
        buffer_format(&step, "Check that the model %s can replace %s. ",
                      pilot->candidate_serving->model, pilot->baseline_serving->model);
    if (data_would_leave(pilot))
        buffer_format(&step,
                      "Get the data owner's consent, because %s data would leave this site. ",
                      pilot->data_class ? pilot->data_class : "classified");
    const char *move = step.length ? "Then move" : "Move";
    buffer_format(&step, "%s this workload to %s%s.",
                  has_conditions ? "Resolve the listed conditions before moving" : move,
                  pool_word(candidate), candidate->spec->pool);
    report->verdict = has_conditions ? VERDICT(CONDITIONAL) : VERDICT(APPROVE);
    report->next_step = buffer_text(&step);
}

static void await_serving(Wafer__PilotReport *report)
{
    report->verdict = VERDICT(EXTEND);
    report->next_step = serving_next_step(report);
}

static void decide_serving(Wafer__PilotReport *report, const struct arm *candidate,
                           const struct arm *baseline)
{
    if (find_serving(report, RESULT(FAIL)))
        reject(report, baseline);
    else if (find_serving(report, RESULT(UNDECIDED)))
        await_serving(report);
    else
        approve(report, candidate, baseline);
}

static void decide(Wafer__PilotReport *report, const struct arm *candidate,
                   const struct arm *baseline)
{
    /* Runs that were cut short inflate the candidate's time and cost, which is no reason to reject.
     */
    bool is_cut =
        candidate->outcomes[OUTCOME(CANCELLED)] || candidate->outcomes[OUTCOME(UNMEASURED)];

    if (find_invalid(report, baseline)) {
        report->verdict = VERDICT(INVALID);
        report->next_step = text_copy("Correct the cause and register a new pilot.");
    } else if (find_unfinished(report)) {
        report->verdict = VERDICT(EXTEND);
        report->next_step = report->pilot->state == WAFER__PILOT__STATE__OPEN
                                ? text_format("Finish the pilot: wafer pilot run %s", report->name)
                                : follow_up(report);
    } else if (find_serving(report, RESULT(FAIL))) {
        find_checks(report, RESULT(FAIL), is_cut ? CHECK_QUALITY : 0);
        report->has_changes_at_steps = false;
        reject(report, baseline);
    } else if (lacks_import(candidate) || lacks_import(baseline)) {
        const char *arm = (lacks_import(candidate) ? candidate : baseline)->name;
        ADD_REASON(report, "The runs of the %s have not been imported.", arm);
        report->verdict = VERDICT(EXTEND);
        report->next_step =
            text_format("Run: wafer pilot import %s FILE --arm %s", report->name, arm);
    } else if (find_checks(report, RESULT(FAIL), is_cut ? CHECK_QUALITY : 0)) {
        reject(report, baseline);
    } else if (report->checks[CHECK_TIME]->result == RESULT(NOT_TESTED)) {
        ADD_REASON(report, "%s", report->checks[CHECK_TIME]->text);
        ADD_REASON(report, "%s", report->checks[CHECK_COST]->text);
        find_ignored_seed(report, candidate);
        report->verdict = VERDICT(EXTEND);
        report->next_step = text_format(
            "Register a new pilot. Run it in pools with 'hardware: true' in waferd.yaml, or import "
            "runs from real systems: wafer pilot import PILOT FILE --arm %s",
            (candidate->is_untimed ? candidate : baseline)->name);
    } else if (find_serving(report, RESULT(UNDECIDED))) {
        await_serving(report);
    } else if (find_missing(report, candidate, baseline) ||
               find_checks(report, RESULT(UNDECIDED), 0)) {
        report->verdict = VERDICT(EXTEND);
        report->next_step = follow_up(report);
    } else {
        approve(report, candidate, baseline);
    }
}

/* Add the imported runs of an arm. A missing time to target is estimated from the other arm: by
 * the share of its steps or its time that it needed. If that is unknown too, whole runs count. */
static void add_imported(Wafer__PilotReport *report, Wafer__PilotRun__Kind kind)
{
    Wafer__PilotRun__Kind other_kind =
        kind == RUN_KIND(candidate) ? RUN_KIND(baseline) : RUN_KIND(candidate);
    const Wafer__Baseline *own = pilot_imported(report->pilot, kind);
    const Wafer__Baseline *rows = pilot_imported(report->pilot, other_kind);
    owned(arm_done) struct arm other = { .efforts = NULL };
    struct moments shares = { 0 };

    wafer__arm_result__free_unpacked(arm_init(&other, report, other_kind), NULL);
    for (size_t i = 0; rows && i < rows->n_runs; i++) {
        double share = measure_share_to_target(rows->runs[i]);
        if (isfinite(share) && !rows->runs[i]->has_drill)
            moments_add(&shares, share);
    }
    double steps = moments_mean(&other.steps);
    double share =
        rows ? known_or(moments_mean(&shares), 1) : moments_mean(&other.steps_to_target) / steps;
    for (size_t i = 0; own && i < own->n_runs; i++) {
        Wafer__RunResult *run = measure_imported(report->pilot, kind, own->runs[i], share, steps);
        if (!run->values->run)
            run->values->run = text_format("run %zu", i + 1);
        MESSAGE_APPEND(report, runs, run);
    }
}

void pilot_report_finish(Wafer__PilotReport *report)
{
    owned(arm_done) struct arm candidate = { .efforts = NULL };
    owned(arm_done) struct arm baseline = { .efforts = NULL };

    if (report->pilot->spec->serving)
        serving_add(report);
    add_imported(report, RUN_KIND(candidate));
    add_imported(report, RUN_KIND(baseline));
    report->candidate = arm_init(&candidate, report, RUN_KIND(candidate));
    report->baseline = arm_init(&baseline, report, RUN_KIND(baseline));
    if (!pilot_trains(report->pilot->spec)) {
        decide_serving(report, &candidate, &baseline);
        return;
    }
    run_length_split(report, &candidate, &baseline);
    costs_add(report, &candidate, &baseline);
    checks_add(report, &candidate, &baseline);
    if (report->simulated && !pilot_runs_program(report->pilot))
        report->bounds_caveat = bounds_caveat(report);
    if (pilot_quality_caveat(report))
        check_set_untested(report->checks[CHECK_QUALITY], text_copy(pilot_quality_caveat(report)));
    run_length_project(report, &candidate, &baseline);
    decide(report, &candidate, &baseline);
}

void pilot_report_note_deleted(Wafer__PilotReport *report, size_t count)
{
    if (count == report->pilot->n_runs) {
        while (report->n_reasons)
            free(report->reasons[--report->n_reasons]);
        for (size_t i = 0; i < report->n_checks; i++) {
            Wafer__PilotCheck *check = report->checks[i];
            check->has_estimate = check->has_lower = check->has_upper = false;
            check->result = RESULT(UNDECIDED);
            free(check->text);
            check->text = text_copy("The metrics have been deleted.");
        }
        report->verdict = VERDICT(INVALID);
        report->has_runs_needed = false;
        free(report->next_step);
        report->next_step =
            text_copy("Use a report that was saved earlier, or register a new pilot.");
    }
    ADD_REASON(
        report,
        "The metrics of %zu of %zu jobs have been deleted, by an erasure, by retention or on "
        "request. An earlier report may have had another verdict.",
        count, report->pilot->n_runs);
}
