#include "cli/view/reports/bench_plot.h"

#include <math.h>
#include <stdio.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "cli/view/reports/chart.h"
#include "evaluation/serving.h"

enum { ROUNDS_MAX = 32 };
enum measure { SHARE, TTFT, TPOT, LATENCY, THROUGHPUT, MEASURES };
enum series { MET, MISSED, LIMIT, PEAK, SERIES };

struct panel {
    double x[SERIES][ROUNDS_MAX], y[SERIES][ROUNDS_MAX];
    struct chart_series series[SERIES];
};

static void add_point(struct panel *panel, enum series series, double x, double y)
{
    size_t at = panel->series[series].count++;

    panel->x[series][at] = x;
    panel->y[series][at] = y;
}

static double value_of(const Wafer__ServeBench__Round *round, enum measure measure)
{
    const Wafer__Percentiles *ms = measure == TTFT   ? round->ttft_ms
                                   : measure == TPOT ? round->tpot_ms
                                                     : round->latency_ms;

    if (measure == SHARE)
        return 100 * (double)round->within_limits / (double)round->requests;
    if (measure == THROUGHPUT)
        return round->tokens_per_s;
    return ms ? ms->p99 : (double)NAN;
}

/* Returns whether any round has this measure. `limit` may be NAN. */
static bool fill_panel(struct panel *panel, const Wafer__ServeBench *bench, enum measure measure,
                       double limit, const char *peak_name)
{
    const char *const names[SERIES] = { "met the limits", "missed the limits", "limit", peak_name };
    double right = 0, top = NAN;

    for (size_t i = 0; i < bench->n_rounds && i < ROUNDS_MAX; i++) {
        const Wafer__ServeBench__Round *round = bench->rounds[i];
        double x = round->has_rate ? round->rate : round->concurrency, y = value_of(round, measure);
        add_point(panel, serving_is_slow(round) ? MISSED : MET, x, y);
        right = fmax(right, x);
        top = fmax(top, y);
    }
    if (!isnan(limit)) {
        add_point(panel, LIMIT, 0, limit);
        add_point(panel, LIMIT, right, limit);
    }
    if (bench->peak_rate > 0) {
        add_point(panel, PEAK, bench->peak_rate, 0);
        add_point(panel, PEAK, bench->peak_rate, fmax(top, limit));
    }
    for (enum series i = 0; i < SERIES; i++) {
        size_t count = panel->series[i].count;
        panel->series[i] =
            (struct chart_series){ count ? names[i] : NULL, i < LIMIT ? CHART_POINTS : CHART_DASHED,
                                   panel->x[i], panel->y[i], count };
    }
    return !isnan(top);
}

char *bench_plot_svg(const Wafer__ServeBench *bench, double ttft_limit_ms, double tpot_limit_ms)
{
    static const char *const titles[MEASURES][2] = {
        [SHARE] = { "Requests within the limits", "%" },
        [TTFT] = { "Time to the first token, p99", "ms" },
        [TPOT] = { "Time for each later token, p99", "ms" },
        [LATENCY] = { "Time for a whole answer, p99", "ms" },
        [THROUGHPUT] = { "Throughput", "output tokens/s" },
    };
    const double limits[MEASURES] = { 99, ttft_limit_ms, tpot_limit_ms, NAN, NAN };
    owned(free) struct panel *panels = memory_new(MEASURES * sizeof(*panels));
    owned(free) char *peak = text_format("peak: %.4g/s", bench->peak_rate);
    owned(buffer_done) struct buffer svg = BUFFER_EMPTY;
    struct chart charts[MEASURES];
    char title[MEASURES][80];
    size_t count = 0;

    for (enum measure i = 0; i < MEASURES; i++) {
        bool is_streamed = bench->rounds[0]->ttft_ms;
        if ((i == LATENCY && is_streamed) || !fill_panel(&panels[i], bench, i, limits[i], peak))
            continue;
        (void)snprintf(title[i], sizeof(title[i]), "%s%s", titles[i][0],
                       bench->simulated ? " (simulated replicas)" : "");
        charts[count++] = (struct chart){
            .title = title[i],
            .x = { bench->rounds[0]->has_rate ? "requests/s" : "open requests", false, true },
            .y = { titles[i][1], false, true },
            .series = panels[i].series,
            .series_count = SERIES,
        };
    }
    chart_svg(charts, count, &svg);
    return buffer_text(&svg);
}
