#include "evaluation/checks.h"

#include "base/cleanup.h"
#include "model/message.h"

static Wafer__PilotCheck *add_check(Wafer__PilotReport *report, const char *name,
                                    struct bounds bounds, double limit)
{
    Wafer__PilotCheck *check = NEW(Wafer__PilotCheck);

    wafer__pilot_check__init(check);
    check->name = text_copy(name);
    PUT(check, estimate, bounds.estimate);
    PUT(check, lower, bounds.lower);
    PUT(check, upper, bounds.upper);
    PUT(check, limit, limit);
    check->result = bounds.upper <= limit  ? RESULT(PASS)
                    : bounds.lower > limit ? RESULT(FAIL)
                                           : RESULT(UNDECIDED);
    MESSAGE_APPEND(report, checks, check);
    return check;
}

static char *describe(const Wafer__PilotCheck *check, const char *subject)
{
    if (!check->has_estimate)
        return text_format("The %s is unknown, because measurements are missing.", subject);
    if (!check->has_upper)
        return text_format("The %s has no bounds, which need two results in each arm.", subject);
    if (check->result == RESULT(UNDECIDED))
        return text_format("The %s is between %.3g and %.3g, and the limit is %g.", subject,
                           check->lower, check->upper, check->limit);
    bool passes = check->result == RESULT(PASS);
    return text_format("The %s is at %s %.3g, and the limit is %g.", subject,
                       passes ? "most" : "least", passes ? check->upper : check->lower,
                       check->limit);
}

void check_set_untested(Wafer__PilotCheck *check, char *text)
{
    free(check->text);
    check->text = text;
    check->result = RESULT(NOT_TESTED);
}

/* Which measurement the arm lacks for the time or cost check, and how to get it; or NULL. */
static char *missing_measurement(const struct arm *arm, const char *subject, bool is_cost)
{
    if (arm->is_untimed)
        return text_format(
            "The %s is not tested: pool %s is simulated, so the program ran on ordinary "
            "hosts.",
            subject, arm->spec->pool);
    if (arm->effort_count == 0)
        return text_format("The %s is unknown, because no %s run has reached the target.", subject,
                           arm->name);
    if (!is_cost && isnan(arm->mean.time_s))
        return text_format("The %s is unknown, because some %s runs have no time. Import "
                           "time_to_target_s or duration_s.",
                           subject, arm->name);
    if (is_cost && isnan(moments_mean(&arm->log_cost)))
        return text_format(
            "The %s is unknown, because the %s has no compute cost. Import cost and "
            "duration_s, or set a compute rate for %s in costs.yaml or the pilot file.",
            subject, arm->name, arm->spec->pool);
    return NULL;
}

static void explain_missing(Wafer__PilotCheck *check, const struct arm *candidate,
                            const struct arm *baseline, const char *subject, bool is_cost)
{
    bool only_baseline = baseline->is_untimed && !candidate->is_untimed;
    char *text = only_baseline ? NULL : missing_measurement(candidate, subject, is_cost);

    text = text ? text : missing_measurement(baseline, subject, is_cost);
    if (!text)
        return;
    if (candidate->is_untimed || baseline->is_untimed) {
        check->has_estimate = check->has_lower = check->has_upper = false;
        check_set_untested(check, text);
    } else {
        free(check->text);
        check->text = text;
    }
}

static void need_runs(Wafer__PilotReport *report, double runs)
{
    runs = fmax(fmax(runs, report->runs_needed), report->pilot->spec->runs + 1);
    report->has_runs_needed = true;
    report->runs_needed = (uint32_t)fmin(runs, LIMIT_PILOT_RUNS + 1);
}

struct comparison {
    const char *name, *subject;
    const struct moments *candidate, *baseline;
    double limit;
    bool is_ratio; /* the samples are logarithms */
};

static void compare(Wafer__PilotReport *report, const struct comparison *what)
{
    struct bounds bounds = welch_bounds(what->candidate, what->baseline);

    if (what->is_ratio)
        bounds = (struct bounds){ exp(bounds.estimate), exp(bounds.lower), exp(bounds.upper) };
    Wafer__PilotCheck *check = add_check(report, what->name, bounds, what->limit);
    check->text = describe(check, what->subject);
    if (check->result == RESULT(UNDECIDED) && check->has_estimate)
        need_runs(report, welch_size_needed(what->candidate, what->baseline,
                                            what->is_ratio ? log(what->limit) : what->limit));
}

/* A cancelled or unmeasured run may have been good or bad, so it widens both bounds. */
static void check_errors(Wafer__PilotReport *report, const struct arm *arm)
{
    unsigned ended = arm->runs - arm->outcomes[OUTCOME(ACTIVE)];
    unsigned certain = arm->outcomes[OUTCOME(FAILED)] + arm->outcomes[OUTCOME(MISSED)];
    struct bounds bounds = binomial_bounds(ended - arm->outcomes[OUTCOME(REACHED)], ended);
    double limit = UNITS(report->pilot->spec->thresholds->error_rate);

    bounds.lower = binomial_bounds(certain, ended).lower;
    Wafer__PilotCheck *check = add_check(report, "error_rate", bounds, limit);
    check->text = describe(check, "share of runs that fail or miss the target");
    if (check->result == RESULT(UNDECIDED) && ended > 0)
        need_runs(report, binomial_size_needed((double)certain / ended, limit, LIMIT_PILOT_RUNS));
}

/* ---- drills ---- */

static const Wafer__RunResult *first_run(const Wafer__PilotReport *report,
                                         Wafer__PilotRun__Kind kind)
{
    for (size_t i = 0; i < report->n_runs; i++)
        if (report->runs[i]->kind == kind && report->runs[i]->has_job)
            return report->runs[i];
    return NULL;
}

/* Why the drill shows nothing, or NULL. */
static const char *drill_doubt(const Wafer__RunResult *drill, double reference, double limit_s)
{
    if (!drill || drill->outcome == OUTCOME(ACTIVE))
        return "has not finished";
    if (drill->outcome == OUTCOME(CANCELLED))
        return "was cancelled";
    if (!drill->killed)
        return "ended before it could be killed; the job must save a checkpoint well before its "
               "end";
    if (drill->outcome == OUTCOME(FAILED))
        return NULL;
    if (isnan(VALUE(drill->values, quality) - reference))
        return "has no quality to compare";
    return isnan(limit_s) || drill->has_recovery_s ? NULL : "reported no new step after resuming";
}

/* Why the drill failed, or NULL. The caller frees. */
static char *drill_failure(const Wafer__RunResult *drill, const Wafer__PilotQuality *quality,
                           double reference, double limit_s)
{
    int sign = pilot_quality_sign(quality);
    double worst_quality = reference + sign * UNITS(quality->margin);

    if (drill->outcome == OUTCOME(FAILED))
        return drill->detail ? text_format("failed after it was killed (%s)", drill->detail)
                             : text_copy("failed after it was killed");
    if (!(VALUE(drill, resumed_step) > 0))
        return text_copy("restarted without loading its checkpoint");
    if (sign * (drill->values->quality - worst_quality) > 0)
        return text_format("ended with %s %.5g, and the margin allows %.5g",
                           pilot_metric_name(quality), drill->values->quality, worst_quality);
    if (drill->recovery_s > limit_s)
        return text_format("took %.1f s to recover, and the limit is %g s", drill->recovery_s,
                           limit_s);
    return NULL;
}

/* The imported run that stands for a drill: a row that is marked as one, or else a candidate run
 * that resumed from a checkpoint. NULL if there is none. */
static const Wafer__RunResult *imported_drill(const Wafer__PilotReport *report,
                                              Wafer__PilotRun__Kind kind)
{
    const Wafer__RunResult *found = NULL;

    for (size_t i = 0; i < report->n_runs; i++) {
        const Wafer__RunResult *run = report->runs[i];
        bool has_resumed = run->kind == RUN_KIND(candidate) && run->restarts &&
                           run_has_finished(run) && VALUE(run, resumed_step) != 0;
        if (run->kind == kind)
            return run;
        if (!found && has_resumed && kind == RUN_KIND(crash_drill))
            found = run;
    }
    return found;
}

static double undisturbed_quality(const Wafer__PilotReport *report)
{
    struct moments quality = { 0 };

    for (size_t i = 0; i < report->n_runs; i++) {
        const Wafer__RunResult *run = report->runs[i];
        if (run->kind == RUN_KIND(candidate) && run_has_finished(run) && !run->restarts)
            moments_add(&quality, VALUE(run->values, quality));
    }
    return moments_mean(&quality);
}

/* Waferd cannot interrupt a run elsewhere, so the user does. Its seed is unknown, so only a row
 * that is marked as a drill can fail the pilot. */
static void check_imported_drill(Wafer__PilotReport *report, const struct arm *candidate,
                                 Wafer__PilotCheck *check, Wafer__PilotRun__Kind kind,
                                 const char *word)
{
    const Wafer__RunResult *found = imported_drill(report, kind);
    double reference = known_or(undisturbed_quality(report), moments_mean(&candidate->quality));
    double limit_s = VALUE(check, limit);

    if (!found) {
        check_set_untested(
            check, text_copy(kind == RUN_KIND(crash_drill)
                                 ? "The crash drill is not tested. Interrupt one candidate run, "
                                   "resume it from its checkpoint, and import its joined log, or "
                                   "its row with restarts=1, together with the earlier files."
                                 : "The fallback drill is not tested. Finish one candidate run on "
                                   "the baseline from its checkpoint, and import its row with "
                                   "drill=fallback, together with the earlier files."));
        return;
    }
    Wafer__RunResult drill = *found;
    PUT(&drill, resumed_step, known_or(VALUE(found, resumed_step), 1)); /* a row does not say */
    PUT(check, estimate, VALUE(&drill, recovery_s));
    owned(free) char *failure =
        drill_failure(&drill, report->pilot->spec->quality, reference, limit_s);
    bool lacks_time = !isnan(limit_s) && !drill.has_recovery_s;
    check->result = failure && drill.kind == kind               ? RESULT(FAIL)
                    : failure || lacks_time || isnan(reference) ? RESULT(NOT_TESTED)
                                                                : RESULT(PASS);
    check->text = text_format("The %s drill (%s) %s.%s", word, drill.values->run,
                              failure            ? failure
                              : lacks_time       ? "has no recovery_s to compare with the limit"
                              : isnan(reference) ? "has no quality to compare"
                                                 : "resumed and ended within the quality margin",
                              check->result == RESULT(NOT_TESTED)
                                  ? " Import a run that shows this, with the column drill."
                                  : "");
}

/* A drill has the seed of the first candidate run, so it should end with that run's quality. */
static void check_drill(Wafer__PilotReport *report, const struct arm *candidate,
                        Wafer__PilotRun__Kind kind, const char *word)
{
    const Wafer__PilotSpec *spec = report->pilot->spec;
    const Wafer__RunResult *drill = first_run(report, kind);
    const Wafer__RunResult *twin = first_run(report, RUN_KIND(candidate));
    double reference =
        twin && run_has_finished(twin) ? twin->values->quality : moments_mean(&candidate->quality);
    double limit_s =
        spec->thresholds->recovery ? (double)spec->thresholds->recovery->us / 1e6 : NAN;
    owned(free) char *name = text_format("%s_drill", word);
    Wafer__PilotCheck *check = add_check(
        report, name, (struct bounds){ drill ? VALUE(drill, recovery_s) : NAN, NAN, NAN }, limit_s);
    const char *doubt = drill_doubt(drill, reference, limit_s);

    if (!pilot_submits(report->pilot, kind)) {
        check_imported_drill(report, candidate, check, kind, word);
        return;
    }
    if (doubt) {
        check->text = text_format("The %s drill %s.", word, doubt);
        return;
    }
    owned(free) char *failure = drill_failure(drill, spec->quality, reference, limit_s);
    check->result = failure ? RESULT(FAIL) : RESULT(PASS);
    check->text = failure ? text_format("The %s drill %s.", word, failure)
                          : text_format("The %s drill resumed from step %.0f and ended within the "
                                        "quality margin.",
                                        word, drill->resumed_step);
}

char *checks_quality_subject(const Wafer__PilotQuality *quality)
{
    return text_format("%s in final %s", pilot_quality_sign(quality) < 0 ? "decrease" : "increase",
                       quality->name ? quality->name : "loss");
}

void checks_add(Wafer__PilotReport *report, const struct arm *candidate, const struct arm *baseline)
{
    const Wafer__PilotSpec *spec = report->pilot->spec;
    owned(free) char *subject = checks_quality_subject(spec->quality);
    bool is_reversed = pilot_quality_sign(spec->quality) < 0;
    const struct comparison comparisons[] = {
        [CHECK_TIME] = { "time_ratio", "time ratio", &candidate->log_time, &baseline->log_time,
                         UNITS(spec->thresholds->time_ratio), true },
        [CHECK_COST] = { "cost_ratio", "cost ratio", &candidate->log_cost, &baseline->log_cost,
                         UNITS(spec->thresholds->cost_ratio), true },
        [CHECK_QUALITY] = { "quality", subject, &(is_reversed ? baseline : candidate)->quality,
                            &(is_reversed ? candidate : baseline)->quality,
                            UNITS(spec->quality->margin), false },
    };

    for (size_t i = 0; i < ELEMENTS(comparisons); i++)
        compare(report, &comparisons[i]);
    for (size_t i = CHECK_TIME; i <= CHECK_COST; i++)
        explain_missing(report->checks[i], candidate, baseline, comparisons[i].subject,
                        i == CHECK_COST);
    check_errors(report, candidate);
    check_drill(report, candidate, RUN_KIND(crash_drill), "crash");
    check_drill(report, candidate, RUN_KIND(fallback_drill), "fallback");
}
