#include "plan/recommendation.h"

#include <math.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/job/job.h"
#include "model/message.h"
#include "plan/advice.h"
#include "plan/alternatives.h"
#include "plan/estimate.h"
#include "plan/figure.h"
#include "plan/price.h"

static bool is_in_time(const Wafer__PlatformComparison *comparison, const Wafer__Estimate *row)
{
    return row->fits && (!comparison->has_target_s || row->time_s <= comparison->target_s);
}

/* Whether the slow end of the row's time range exceeds the limit. */
static bool may_be_late(const Wafer__PlatformComparison *comparison, const Wafer__Estimate *row)
{
    return comparison->has_target_s && row->time_max_s > comparison->target_s;
}

static bool is_ranked(const Wafer__Estimate *row)
{
    return row->fits && row->price_basis != PRICE_BASIS(unknown);
}

static double cost_of(const Wafer__Estimate *row)
{
    return decimal_or(row->cost, 0);
}

static double cap_of(const struct comparison_request *request)
{
    struct job_terms terms;

    job_terms(request->spec, &terms);
    return terms.max_cost_micro ? (double)terms.max_cost_micro / 1e6 : INFINITY;
}

static size_t platform_index(const struct comparison_request *request, const Wafer__Estimate *row)
{
    size_t i = 0;

    while (strcmp(request->platforms[i]->name, row->platform) != 0)
        i++;
    return i;
}

static Wafer__Platform__Target target_of(const struct comparison_request *request,
                                         const Wafer__Estimate *row)
{
    return request->platforms[platform_index(request, row)]->target;
}

/* The largest measured slowdown, or 1 if the row's own kind of system was measured. */
static double slowdown_elsewhere(const struct comparison_request *request,
                                 const Wafer__Estimate *row)
{
    double slowdown = 1;

    for (size_t i = 0; i < request->platform_count; i++) {
        if (!request->offers[i].measured_systems)
            continue;
        if (request->platforms[i]->target == target_of(request, row))
            return 1;
        slowdown = fmax(slowdown, request->offers[i].time_scale);
    }
    return slowdown;
}

/* The factor by which a platform's speed may be wrong, relative to a calibrated platform. */
static double doubt_of(const struct comparison_request *request, const Wafer__Estimate *row)
{
    double own = row->calibrated ? 1 : (double)row->time_max_s / fmax((double)row->time_s, 1);

    return own * slowdown_elsewhere(request, row);
}

/* Whether the user measured other platforms, but not that of `row`. */
static bool lacks_measurement(const struct comparison_request *request, const Wafer__Estimate *row)
{
    for (size_t i = 0; i < request->platform_count; i++)
        if (request->offers[i].measured_systems)
            return !request->offers[platform_index(request, row)].measured_systems;
    return false;
}

struct choice {
    const Wafer__Estimate *cheapest; /* NULL: no row qualifies */
    const Wafer__Estimate *best;     /* the cheapest if all uncertain rows are at their slowest */
};

/* A row that may be late gives way to one that costs no more and is in time over its whole range.
 * Both must be of one kind, so that no other kind of system wins within its uncertainty. */
static const Wafer__Estimate *prefer_in_time(const struct comparison_request *request,
                                             const Wafer__PlatformComparison *comparison,
                                             const Wafer__Estimate *best)
{
    if (!best || !may_be_late(comparison, best))
        return best;
    for (size_t i = 0; i < comparison->n_rows; i++) {
        const Wafer__Estimate *row = comparison->rows[i];
        if (is_ranked(row) && !may_be_late(comparison, row) && cost_of(row) <= cost_of(best) &&
            target_of(request, row) == target_of(request, best))
            best = row;
    }
    return best;
}

/* Among the rows that finish in time and cost at most `cap`. If `unlike` is set, the rows with its
 * kind of system are left out. */
static struct choice choose(const struct comparison_request *request,
                            const Wafer__PlatformComparison *comparison, double cap,
                            const Wafer__Estimate *unlike)
{
    const Wafer__Estimate *cheapest = NULL, *safest = NULL;

    for (size_t i = 0; i < comparison->n_rows; i++) {
        const Wafer__Estimate *row = comparison->rows[i];
        if (!is_ranked(row) || !is_in_time(comparison, row) || cost_of(row) > cap ||
            (unlike && target_of(request, row) == target_of(request, unlike)))
            continue;
        if (!cheapest || cost_of(row) < cost_of(cheapest))
            cheapest = row;
        if (!safest ||
            cost_of(row) * doubt_of(request, row) < cost_of(safest) * doubt_of(request, safest))
            safest = row;
    }
    return (struct choice){ cheapest, prefer_in_time(request, comparison, safest) };
}

static const Wafer__Estimate *fastest(const Wafer__PlatformComparison *comparison, double cap)
{
    const Wafer__Estimate *best = NULL;

    for (size_t i = 0; i < comparison->n_rows; i++) {
        const Wafer__Estimate *row = comparison->rows[i];
        if (is_ranked(row) && cost_of(row) <= cap && (!best || row->time_s < best->time_s))
            best = row;
    }
    return best;
}

static const char *kind_name(const struct comparison_request *request, const Wafer__Estimate *row)
{
    static const char *const names[] = { [WAFER__PLATFORM__TARGET__wafer] = "wafer systems",
                                         [WAFER__PLATFORM__TARGET__ipu] = "IPUs",
                                         [WAFER__PLATFORM__TARGET__gpu] = "GPUs",
                                         [WAFER__PLATFORM__TARGET__tpu] = "TPUs",
                                         [WAFER__PLATFORM__TARGET__cpu] = "CPUs" };

    return names[target_of(request, row)];
}

static void append_row(struct buffer *text, const Wafer__Estimate *row)
{
    buffer_format(text, "%u x %s (%s, %s %s)", row->systems, row->platform,
                  figure_seconds((double)row->time_s).text,
                  figure_number(decimal_or(row->cost, 0)).text, row->currency);
}

/* Whether `row` could beat `winner` within their ranges: on cost, or on time if the winner is late.
 */
static bool is_rival(const struct comparison_request *request,
                     const Wafer__PlatformComparison *comparison, const Wafer__Estimate *winner,
                     const Wafer__Estimate *row)
{
    if (!is_ranked(row) || cost_of(row) > cap_of(request) ||
        strcmp(row->platform, winner->platform) == 0)
        return false;
    if (!is_in_time(comparison, winner))
        return row->time_min_s <= winner->time_max_s;
    bool may_finish = !comparison->has_target_s || row->time_min_s <= comparison->target_s;
    return may_finish && estimate_cost_min(row) <=
                             estimate_cost_max(winner) * slowdown_elsewhere(request, winner);
}

/* The cheapest rival that is expected to finish in time, or NULL. */
static const Wafer__Estimate *runner_up(const struct comparison_request *request,
                                        const Wafer__PlatformComparison *comparison,
                                        const Wafer__Estimate *winner)
{
    const Wafer__Estimate *best = NULL;

    for (size_t i = 0; i < comparison->n_rows; i++) {
        const Wafer__Estimate *row = comparison->rows[i];
        if (is_rival(request, comparison, winner, row) && is_in_time(comparison, row) &&
            (!best || cost_of(row) < cost_of(best)))
            best = row;
    }
    return best;
}

/* Name the platforms of the rivals, other than the alternative. */
static void append_rivals(struct buffer *text, const struct comparison_request *request,
                          const Wafer__PlatformComparison *comparison,
                          const Wafer__Estimate *winner)
{
    const char *last = NULL;

    for (size_t i = 0; i < comparison->n_rows; i++) {
        const char *platform = comparison->rows[i]->platform;
        bool is_named = (last && strcmp(last, platform) == 0) ||
                        (comparison->alternative && strcmp(comparison->alternative, platform) == 0);
        if (is_named || !is_rival(request, comparison, winner, comparison->rows[i]))
            continue;
        buffer_format(text, "%s%s", last ? " or " : ". Within the ranges, ", platform);
        last = platform;
    }
    if (last)
        buffer_format(text, " could be the %s",
                      is_in_time(comparison, winner) ? "cheapest" : "fastest");
}

static double system_hours(const Wafer__Estimate *row)
{
    return fmax((double)row->time_s, 1) / 3600 * row->systems;
}

static bool is_better(const Wafer__PlatformComparison *comparison, const Wafer__Estimate *a,
                      const Wafer__Estimate *b)
{
    if (is_in_time(comparison, a) != is_in_time(comparison, b))
        return is_in_time(comparison, a);
    return system_hours(a) < system_hours(b);
}

/* For the most economical row of each platform other than GPUs. */
static void add_break_even(const struct comparison_request *request,
                           Wafer__PlatformComparison *comparison)
{
    for (size_t i = 0; i < comparison->n_rows;) {
        const char *platform = comparison->rows[i]->platform;
        Wafer__Estimate *own = NULL;
        for (; i < comparison->n_rows && strcmp(comparison->rows[i]->platform, platform) == 0; i++)
            if (comparison->rows[i]->fits &&
                (!own || is_better(comparison, comparison->rows[i], own)))
                own = comparison->rows[i];
        if (!own || target_of(request, own) == WAFER__PLATFORM__TARGET__gpu)
            continue;
        const Wafer__Estimate *other = choose(request, comparison, cap_of(request), own).cheapest;
        if (other) {
            own->break_even_per_hour = estimate_decimal(cost_of(other) / system_hours(own));
            own->break_even_against = text_copy(other->platform);
        }
    }
}

/* Name the cheapest row of another platform that costs less than the winner but is late. */
static void append_late(struct buffer *text, const Wafer__PlatformComparison *comparison,
                        const Wafer__Estimate *winner)
{
    const Wafer__Estimate *late = winner;

    for (size_t i = 0; i < comparison->n_rows; i++) {
        const Wafer__Estimate *row = comparison->rows[i];
        if (is_ranked(row) && !is_in_time(comparison, row) && cost_of(row) < cost_of(late) &&
            strcmp(row->platform, winner->platform) != 0)
            late = row;
    }
    if (late == winner)
        return;
    buffer_append_text(text, ". ");
    append_row(text, late);
    buffer_append_text(text, " costs less, but misses the time limit");
}

static void append_risk(struct buffer *text, double target_s, const Wafer__Estimate *row)
{
    double slowest_s = (double)row->time_max_s;

    buffer_format(text,
                  ". It may miss that limit, because it could take up to %s. For a system count "
                  "that allows for this, plan with a limit of %s",
                  figure_seconds(slowest_s).text,
                  figure_seconds(target_s * (double)row->time_s / slowest_s).text);
}

static void append_choice(struct buffer *text, const struct comparison_request *request,
                          Wafer__PlatformComparison *comparison, struct choice choice)
{
    const Wafer__Estimate *second =
        choice.best ? runner_up(request, comparison, choice.best) : NULL;
    bool is_at_risk = choice.best && may_be_late(comparison, choice.best);

    if (choice.best) {
        buffer_format(text, "Use %s", kind_name(request, choice.best));
        if (second && target_of(request, second) != target_of(request, choice.best))
            buffer_format(text, " or %s", kind_name(request, second));
        buffer_append_text(text, ": ");
        append_row(text, choice.best);
        if (second) {
            comparison->alternative = text_copy(second->platform);
            buffer_append_text(text, " or ");
            append_row(text, second);
            buffer_append_text(
                text, ". Their cost ranges overlap, so measure both and use --measured. The first");
        }
        buffer_append_text(text, choice.best == choice.cheapest ? " is the cheapest"
                                 : is_at_risk                   ? " is the best choice"
                                              : " is the cheapest reliable choice");
    } else {
        buffer_append_text(text, "There is none");
    }
    if (comparison->has_target_s)
        buffer_format(text, " that %s within %s", is_at_risk ? "is expected to finish" : "finishes",
                      figure_seconds((double)comparison->target_s).text);
    if (!choice.best)
        return;
    if (is_at_risk)
        append_risk(text, (double)comparison->target_s, choice.best);
    append_late(text, comparison, choice.best);
}

/* Say why the cheapest row was passed over for a dearer one. */
static void append_unchecked(struct buffer *text, const struct comparison_request *request,
                             struct choice choice)
{
    if (choice.best && cost_of(choice.cheapest) < cost_of(choice.best) &&
        doubt_of(request, choice.cheapest) > doubt_of(request, choice.best))
        buffer_format(text,
                      ". %s is estimated to cost less, but its speed has not been checked against "
                      "a measurement",
                      choice.cheapest->platform);
}

/* Whether --price left a single platform to rank, although others could run the job. */
static bool has_one_price(const struct comparison_request *request)
{
    size_t priced = 0, quoted = 0;

    for (size_t i = 0; i < request->platform_count; i++) {
        priced += request->offers[i].basis != PRICE_BASIS(unknown);
        quoted += request->offers[i].basis == PRICE_BASIS(quote);
    }
    return request->platform_count > 1 && priced == 1 && quoted == 1;
}

/* A wafer must beat the cheapest row of another kind, also if a safer row is recommended. */
static const Wafer__Estimate *row_to_beat(const struct comparison_request *request,
                                          const Wafer__PlatformComparison *comparison,
                                          const Wafer__Estimate *winner)
{
    const Wafer__Estimate *wafer = NULL;

    if (comparison->one_gpu)
        return comparison->one_gpu;
    for (size_t i = 0; i < comparison->n_rows; i++)
        if (target_of(request, comparison->rows[i]) == WAFER__PLATFORM__TARGET__wafer)
            wafer = comparison->rows[i];
    const Wafer__Estimate *cheapest = choose(request, comparison, cap_of(request), wafer).cheapest;
    return cheapest ? cheapest : winner;
}

void recommendation_add(const struct comparison_request *request,
                        Wafer__PlatformComparison *comparison)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    double cap = cap_of(request);
    const struct choice choice = choose(request, comparison, cap, NULL);
    const Wafer__Estimate *quick = fastest(comparison, cap),
                          *winner = choice.best ? choice.best : quick;
    const Wafer__Estimate *uncapped = choose(request, comparison, INFINITY, NULL).cheapest;

    add_break_even(request, comparison);
    if (!fastest(comparison, INFINITY)) {
        comparison->recommendation =
            text_copy("The job cannot run on any platform that has a price.");
        return;
    }
    if (winner && target_of(request, winner) != WAFER__PLATFORM__TARGET__wafer)
        alternatives_add_wafer_condition(request, comparison,
                                         row_to_beat(request, comparison, winner));
    if (comparison->one_gpu)
        buffer_append_text(&text, "One GPU is enough. The rest compares whole systems. ");
    if (winner && has_one_price(request)) {
        append_row(&text, winner);
        buffer_append_text(&text, " is the only platform with your price, so nothing is ranked. "
                                  "Give --price for a second platform");
    } else if (!choice.best && uncapped) {
        buffer_format(&text, "There is none within %s. The cheapest is ",
                      job_cost_key(request->spec));
        append_row(&text, uncapped);
    } else if (!quick) {
        buffer_format(&text, "There is none within %s, and none within the time limit",
                      job_cost_key(request->spec));
    } else {
        comparison->recommended = text_copy(winner->platform);
        SET(comparison, recommended_systems, winner->systems);
        append_choice(&text, request, comparison, choice);
        append_unchecked(&text, request, choice);
        if (!choice.best || (request->kind == COMPARISON_SWEEP &&
                             (double)quick->time_s * 1.5 < (double)winner->time_s)) {
            buffer_append_text(&text, ". The fastest is ");
            append_row(&text, quick);
        }
        append_rivals(&text, request, comparison, winner);
        owned(free) char *porting = advice_porting(
            request->platforms[platform_index(request, winner)], request->spec->workload->model);
        if (porting)
            buffer_format(&text, ". On %s, %s", winner->platform, porting);
        if (lacks_measurement(request, winner))
            buffer_format(&text, ". %s was not measured; measure it before you decide",
                          winner->platform);
    }
    buffer_append_text(&text, ".");
    comparison->recommendation = buffer_text(&text);
}
