#include "evaluation/run_length.h"

#include "evaluation/checks.h"

/* The stepping time of a whole run. */
static double whole_stepping_s(const Wafer__BaselineRun *run)
{
    return VALUE(run, duration_s) - VALUE(run, outside_steps_s) +
           known_or(VALUE(run, between_loops_s), 0);
}

/* The share of its steps after which a run reached the target. Without a step count, this is a
 * lower bound: the remaining steps cannot have taken longer than the rest of the run. */
static double share_to_target(const Wafer__RunResult *run)
{
    double rest_s = VALUE(run->values, duration_s) - VALUE(run->values, time_to_target_s);

    return known_or(VALUE(run, steps_to_target) / VALUE(run->values, steps),
                    1 - rest_s / whole_stepping_s(run->values));
}

static bool has_reached(const Wafer__RunResult *run, Wafer__PilotRun__Kind kind)
{
    return run->kind == kind && run->outcome == OUTCOME(REACHED);
}

static double mean_share(const Wafer__PilotReport *report, Wafer__PilotRun__Kind kind)
{
    struct moments shares = { 0 };

    for (size_t i = 0; i < report->n_runs; i++)
        if (has_reached(report->runs[i], kind))
            moments_add(&shares, share_to_target(report->runs[i]));
    return moments_mean(&shares);
}

/* A run without a step count at the target is assumed to need no fewer steps than the other arm. */
static double stepping_s(const Wafer__PilotReport *report, const struct arm *arm,
                         Wafer__PilotRun__Kind kind, double other_share)
{
    double sum_s = 0, total_s = 0;

    for (size_t i = 0; i < report->n_runs; i++) {
        const Wafer__RunResult *run = report->runs[i];
        if (!has_reached(run, kind))
            continue;
        double share = share_to_target(run), time_s = VALUE(run->values, time_to_target_s);
        double part_s = whole_stepping_s(run->values) *
                        (run->has_steps_to_target ? share : fmax(share, other_share));
        sum_s += part_s > time_s ? time_s : part_s;
        total_s += time_s;
    }
    return sum_s > 0 ? arm->mean.time_s * sum_s / total_s : NAN;
}

void run_length_split(const Wafer__PilotReport *report, struct arm *candidate, struct arm *baseline)
{
    candidate->stepping_s =
        stepping_s(report, candidate, RUN_KIND(candidate), mean_share(report, RUN_KIND(baseline)));
    baseline->stepping_s =
        stepping_s(report, baseline, RUN_KIND(baseline), mean_share(report, RUN_KIND(candidate)));
}

/* A time or a cost. In a run that is k times as long, it is now + (k - 1) * growing. */
struct line {
    double now, growing;
};

/* To two digits, because it is an estimate. */
static double round_up(double steps)
{
    double unit = fmax(pow(10, floor(log10(steps)) - 1), 1);

    return ceil(steps / unit - 1e-9) * unit;
}

static void project(Wafer__PilotCheck *check, struct line own, struct line other, double steps)
{
    double excess = own.now - check->limit * other.now;
    double growth = own.growing - check->limit * other.growing;

    if (check->result == RESULT(NOT_TESTED) || !check->has_estimate)
        return;
    PUT(check, long_run_estimate, own.growing / other.growing);
    if (excess * growth < 0 && (excess > 0) == (check->estimate > check->limit))
        PUT(check, changes_at_steps, round_up(steps * (1 - excess / growth)));
}

/* A rejection needs all of its failed checks to change, and any other verdict needs only one. */
static double verdict_changes_at(const Wafer__PilotReport *report)
{
    double first_failure = NAN, last_pass = NAN;

    for (size_t i = 0; i < report->n_checks; i++) {
        const Wafer__PilotCheck *check = report->checks[i];
        if (check->result == RESULT(FAIL))
            last_pass = fmax(last_pass, known_or(VALUE(check, changes_at_steps), INFINITY));
        else if (check->estimate <= check->limit)
            first_failure = fmin(first_failure, VALUE(check, changes_at_steps));
    }
    if (isnan(last_pass))
        return first_failure;
    return first_failure <= last_pass ? NAN : last_pass;
}

void run_length_project(Wafer__PilotReport *report, const struct arm *candidate,
                        const struct arm *baseline)
{
    double steps = moments_mean(&candidate->steps);

    project(report->checks[CHECK_TIME],
            (struct line){ candidate->mean.time_s, candidate->stepping_s },
            (struct line){ baseline->mean.time_s, baseline->stepping_s }, steps);
    project(report->checks[CHECK_COST],
            (struct line){ VALUE(report->candidate, compared_cost), candidate->stepping_cost },
            (struct line){ VALUE(report->baseline, compared_cost), baseline->stepping_cost },
            steps);
    PUT(report, changes_at_steps, verdict_changes_at(report));
}
