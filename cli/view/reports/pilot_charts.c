#include "cli/view/reports/pilot_page.h"
#include "evaluation/values.h"

enum { ARMS = 2, SERIES_MAX = 8 };

/* A chart that owns its points. */
struct plot {
    struct chart chart;
    struct chart_series series[SERIES_MAX];
    struct buffer x[SERIES_MAX], y[SERIES_MAX];
};

static void add_series(struct plot *plot, const char *name, enum chart_style style)
{
    plot->series[plot->chart.series_count++] =
        (struct chart_series){ .name = name, .style = style };
}

static void add_point(struct plot *plot, double x, double y)
{
    size_t last = plot->chart.series_count - 1;

    if (!isfinite(x + y))
        return;
    buffer_append(&plot->x[last], &x, sizeof(x));
    buffer_append(&plot->y[last], &y, sizeof(y));
    plot->series[last].count++;
}

/* Draw the plot if its first series has points, and free them all. */
static void finish(struct document *document, struct plot *plot)
{
    for (size_t i = 0; i < SERIES_MAX; i++) {
        plot->series[i].x = (const void *)plot->x[i].bytes;
        plot->series[i].y = (const void *)plot->y[i].bytes;
    }
    plot->chart.series = plot->series;
    if (plot->series[0].count)
        document_chart(document, &plot->chart);
    for (size_t i = 0; i < SERIES_MAX; i++) {
        buffer_done(&plot->x[i]);
        buffer_done(&plot->y[i]);
    }
}

static const char *pool_of(const Wafer__PilotReport *report, Wafer__PilotRun__Kind kind)
{
    const Wafer__PilotSpec *spec = report->pilot->spec;

    return (kind == RUN_KIND(candidate) ? spec->candidate : spec->baseline)->pool;
}

struct time_axis {
    const char *title;
    double unit_s, longest_s;
};

static struct time_axis time_axis_of(const Wafer__PilotReport *report)
{
    double longest_s = 0;

    for (size_t i = 0; i < report->n_runs; i++)
        longest_s = fmax(longest_s, fmax(VALUE(report->runs[i]->values, duration_s),
                                         VALUE(report->runs[i]->values, time_to_target_s)));
    if (longest_s > 3 * 3600)
        return (struct time_axis){ "run time (hours)", 3600, longest_s };
    return longest_s > 180 ? (struct time_axis){ "run time (minutes)", 60, longest_s }
                           : (struct time_axis){ "run time (seconds)", 1, longest_s };
}

static int by_duration(const void *a, const void *b)
{
    double left = (*(const Wafer__RunResult *const *)a)->values->duration_s;
    double right = (*(const Wafer__RunResult *const *)b)->values->duration_s;

    return (left > right) - (left < right);
}

/* The run of this kind with the median duration. An imported run has only its final value.
 * With `skips_start`, time counts from the run's first value. */
static void add_curve(struct plot *plot, const Wafer__PilotReport *report,
                      Wafer__PilotRun__Kind kind, const char *name, double unit_s, bool skips_start)
{
    owned(free) const Wafer__RunResult **runs = memory_new((report->n_runs + 1) * sizeof(void *));
    size_t count = 0;

    add_series(plot, name, CHART_LINE);
    for (size_t i = 0; i < report->n_runs; i++)
        if (report->runs[i]->kind == kind && report->runs[i]->values->has_quality)
            runs[count++] = report->runs[i];
    if (count == 0)
        return;
    qsort(runs, count, sizeof(void *), by_duration);
    const Wafer__RunResult *run = runs[count / 2];
    double start_s = skips_start && run->n_curve_s ? run->curve_s[0] : 0;
    for (size_t i = 0; i < run->n_curve_s; i++)
        add_point(plot, (run->curve_s[i] - start_s) / unit_s, run->curve_quality[i]);
    if (!run->has_job)
        add_point(plot, VALUE(run->values, duration_s) / unit_s, run->values->quality);
}

void pilot_chart_quality(struct document *document, const Wafer__PilotReport *report)
{
    const struct time_axis time = time_axis_of(report);
    const Wafer__PilotQuality *quality = report->pilot->spec->quality;
    struct plot plot = { .chart = { .title = pilot_quality_sign(quality) < 0
                                                 ? "The median run in each pool (higher is better)"
                                                 : "The median run in each pool (lower is better)",
                                    .x = { .title = time.title, .from_zero = true },
                                    .y = { .title = pilot_metric_name(quality) } } };

    for (unsigned kind = 0; kind < ARMS; kind++)
        add_curve(&plot, report, kind, pool_of(report, kind), time.unit_s, false);
    add_series(&plot, "target", CHART_DASHED);
    add_point(&plot, 0, UNITS(quality->target));
    add_point(&plot, time.longest_s / time.unit_s, UNITS(quality->target));
    finish(document, &plot);
}

void pilot_chart_times(struct document *document, const Wafer__PilotReport *report)
{
    const struct time_axis time = time_axis_of(report);
    const char *const pools[ARMS] = { pool_of(report, 0), pool_of(report, 1) };
    struct plot plot = { .chart = { .title = "Time to target of each run",
                                    .y = { .title = time.title, .from_zero = true },
                                    .categories = pools,
                                    .category_count = ARMS } };

    for (unsigned kind = 0; kind < ARMS; kind++) {
        double count = (kind ? report->baseline : report->candidate)->reached, position = 0;
        add_series(&plot, pools[kind], CHART_POINTS);
        for (size_t i = 0; i < report->n_runs; i++)
            if (report->runs[i]->kind == kind && report->runs[i]->outcome == OUTCOME(REACHED))
                add_point(&plot, kind + 0.5 * (++position / (count + 1) - 0.5),
                          VALUE(report->runs[i]->values, time_to_target_s) / time.unit_s);
    }
    finish(document, &plot);
}

void pilot_chart_run_length(struct document *document, const Wafer__PilotReport *report)
{
    const struct time_axis time = time_axis_of(report);
    const char *const parts[] = { "steps", "outside steps" };
    struct plot plot = { .chart = { .title = "Where the time of a whole run goes",
                                    .y = { .title = time.title },
                                    .categories = parts,
                                    .category_count = ELEMENTS(parts) } };

    for (unsigned kind = 0; kind < ARMS; kind++) {
        const Wafer__ArmResult *arm = kind ? report->baseline : report->candidate;
        add_series(&plot, pool_of(report, kind), CHART_BARS);
        if (!arm->has_outside_steps_share)
            continue;
        add_point(&plot, 0,
                  VALUE(arm->mean, steps) * VALUE(arm->mean, step_latency_ms) / 1000 / time.unit_s);
        add_point(&plot, 1, VALUE(arm->mean, outside_steps_s) / time.unit_s);
    }
    plot.series[0].count *= plot.series[1].count > 0; /* a missing bar would look like zero */
    finish(document, &plot);
}

void pilot_chart_serving(struct document *document, const Wafer__PilotReport *report)
{
    const Wafer__PilotSpec *spec = report->pilot->spec;
    double rate = UNITS(spec->serving->rate);
    double most = 1.5 * fmax(rate, VALUE(report->serving, break_even_rate)), highest = 0;
    struct plot plot = { .chart = { .title = "Cost per month by load, with the measured systems",
                                    .x = { .title = "requests/s around the clock" },
                                    .y = { .title = spec->budget->currency, .from_zero = true } } };

    if (!report->serving->candidate->has_cost_per_million_tokens ||
        !report->serving->baseline->has_cost_per_million_tokens)
        return;
    for (unsigned kind = 0; kind < ARMS; kind++) {
        double cost =
            (kind ? report->serving->baseline : report->serving->candidate)->cost_per_month;
        bool is_per_token = (kind ? spec->baseline : spec->candidate)->per_million_tokens;
        double last = is_per_token ? cost * most / rate : cost;
        add_series(&plot, pool_of(report, kind), CHART_LINE);
        add_point(&plot, 0, is_per_token ? 0 : cost);
        add_point(&plot, most, last);
        highest = fmax(highest, last);
    }
    add_series(&plot, "measured rate", CHART_DASHED);
    add_point(&plot, rate, 0);
    add_point(&plot, rate, highest);
    finish(document, &plot);
}

/* The drills run last and find their model in the compile cache. With their shorter start-up in
 * the chart, a crash would seem to cost nothing. */
void pilot_chart_recovery(struct document *document, const Wafer__PilotReport *report)
{
    const struct time_axis time = time_axis_of(report);
    owned(free) char *since = text_format("%s since the first evaluation", time.title);
    struct plot plot = { .chart = {
                             .title = "Recovery: the drills and an undisturbed run",
                             .x = { .title = since, .from_zero = true },
                             .y = { .title = pilot_metric_name(report->pilot->spec->quality) } } };

    add_curve(&plot, report, RUN_KIND(candidate), "undisturbed", time.unit_s, true);
    add_curve(&plot, report, RUN_KIND(fallback_drill), "fallback drill", time.unit_s, true);
    add_curve(&plot, report, RUN_KIND(crash_drill), "crash drill", time.unit_s, true);
    finish(document, &plot);
}

void pilot_chart_costs(struct document *document, const Wafer__PilotReport *report)
{
    static const char *const short_names[COST_CATEGORIES] = {
        "compute", "porting", "data", "storage", "network", "monitor", "support", "idle", "supply",
    };
    const char *names[COST_CATEGORIES];
    struct plot plot = { .chart = { .title = "Cost per run in the categories known for both pools",
                                    .y = { .title = report->pilot->spec->budget->currency },
                                    .categories = names } };

    for (unsigned kind = 0; kind < ARMS; kind++) {
        size_t count = 0;
        add_series(&plot, pool_of(report, kind), CHART_BARS);
        for (size_t i = 0; i < COST_CATEGORIES; i++) {
            const Wafer__CostLine *line = report->costs[i];
            if (!line->has_candidate || !line->has_baseline)
                continue;
            add_point(&plot, (double)count, kind ? line->baseline : line->candidate);
            names[count++] = short_names[i];
        }
        plot.chart.category_count = count;
    }
    finish(document, &plot);
}

void pilot_chart_break_even(struct document *document, const Wafer__PilotReport *report)
{
    const Wafer__BreakEven *first = report->break_even[0];
    struct plot plot = { .chart = { .title = "Cost per run by utilisation",
                                    .x = { .title = "utilisation of the candidate pool (%)" },
                                    .y = { .title = report->pilot->spec->budget->currency,
                                           .from_zero = true } } };
    double lowest = 0.4;

    for (size_t i = 0; i < report->n_break_even; i++)
        lowest = fmin(lowest, VALUE(report->break_even[i], utilisation));
    int from = (int)fmax(lowest * 75, 5);
    add_series(&plot, pool_of(report, RUN_KIND(candidate)), CHART_LINE);
    for (int percent = from; percent <= 100; percent++)
        add_point(&plot, percent,
                  VALUE(first, candidate_variable) + VALUE(first, candidate_fixed) * 100 / percent);
    for (size_t i = 0; i < report->n_break_even && plot.chart.series_count < SERIES_MAX; i++) {
        const Wafer__BreakEven *point = report->break_even[i];
        /* A quote that is compared over more categories belongs to another curve. */
        if (!point->has_cost || point->candidate_fixed != first->candidate_fixed ||
            point->candidate_variable != first->candidate_variable)
            continue;
        add_series(&plot, point->against, CHART_DASHED);
        add_point(&plot, from, point->cost);
        add_point(&plot, 100, point->cost);
    }
    finish(document, &plot);
}
