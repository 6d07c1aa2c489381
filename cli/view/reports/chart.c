#include "cli/view/reports/chart.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/svg.h"

enum { WIDTH = 820, HEIGHT = 340, LEFT = 76, RIGHT = 620, TOP = 40, BOTTOM = 290, TICKS_MAX = 40 };

/* The Okabe-Ito palette, which readers with colour blindness can tell apart. */
static const char *const colours[] = { "#0072b2", "#d55e00", "#009e73", "#cc79a7",
                                       "#e69f00", "#56b4e9", "#000000", "#888888" };

struct scale {
    bool is_log;
    double low, high; /* values, or their logarithms */
    double from, to;  /* pixels */
    double ticks[TICKS_MAX];
    size_t tick_count;
};

static double x_of(const struct chart_series *series, size_t i)
{
    return series->x ? series->x[i] : (double)i;
}

static bool axis_has(const struct chart_axis *axis, double value)
{
    return fabs(value) < 1e100 && (!axis->is_log || value > 1e-100);
}

static bool is_drawn(const struct chart *chart, const struct chart_series *series, size_t i)
{
    return axis_has(&chart->x, x_of(series, i)) && axis_has(&chart->y, series->y[i]);
}

static bool has_range(const struct chart *chart, size_t series, size_t i)
{
    return chart->ranges && is_drawn(chart, &chart->series[series], i) &&
           axis_has(&chart->y, chart->ranges[series].low[i]) &&
           axis_has(&chart->y, chart->ranges[series].high[i]);
}

static double pixel(const struct scale *scale, double value)
{
    double part =
        ((scale->is_log ? log10(value) : value) - scale->low) / (scale->high - scale->low);

    return scale->from + fmin(fmax(part, 0), 1) * (scale->to - scale->from);
}

static void fit_linear(struct scale *scale, double low, double high)
{
    if (high - low <= fmax(fabs(high) * 1e-9, 1e-100))
        high = low + fmax(fabs(low) / 10, 1);
    double rough = (high - low) / 7, decade = pow(10, floor(log10(rough))), ratio = rough / decade;
    double step = decade * (ratio > 5 ? 10 : ratio > 2 ? 5 : ratio > 1 ? 2 : 1);
    double first = floor(low / step), last = ceil(high / step);

    scale->low = first * step;
    scale->high = last * step;
    for (int i = 0; first + i <= last && i < TICKS_MAX; i++)
        scale->ticks[scale->tick_count++] = (first + i) * step;
}

static void fit_log(struct scale *scale, double low, double high)
{
    static const double factors[] = { 1, 2, 5 };
    double span = log10(high / low), margin = fmax(span * 0.03, (0.8 - span) / 2);

    scale->low = log10(low) - margin;
    scale->high = log10(high) + margin;
    for (int power = (int)floor(scale->low); power <= scale->high; power += 1 + (int)(span / 9))
        for (size_t i = 0; i < (span > 3.5 ? 1 : ELEMENTS(factors)); i++) {
            double value = factors[i] * pow(10, power);
            if (log10(value) >= scale->low && log10(value) <= scale->high)
                scale->ticks[scale->tick_count++] = value;
        }
}

static struct scale scale_of(const struct chart *chart, bool is_y)
{
    const struct chart_axis *axis = is_y ? &chart->y : &chart->x;
    struct scale scale = { .from = is_y ? BOTTOM : LEFT, .to = is_y ? TOP : RIGHT };
    double low = INFINITY, high = -INFINITY;
    bool from_zero = axis->from_zero;

    if (!is_y && chart->category_count) {
        scale.low = -0.5;
        scale.high = (double)chart->category_count - 0.5;
        return scale;
    }
    for (size_t s = 0; s < chart->series_count; s++) {
        const struct chart_series *series = &chart->series[s];
        from_zero |= series->style == CHART_BARS;
        for (size_t i = 0; i < series->count; i++)
            if (is_drawn(chart, series, i)) {
                low = fmin(low, is_y ? series->y[i] : x_of(series, i));
                high = fmax(high, is_y ? series->y[i] : x_of(series, i));
                if (is_y && has_range(chart, s, i)) {
                    low = fmin(low, chart->ranges[s].low[i]);
                    high = fmax(high, chart->ranges[s].high[i]);
                }
            }
    }
    if (low > high)
        low = high = axis->is_log;
    scale.is_log = axis->is_log;
    if (scale.is_log)
        fit_log(&scale, low, high);
    else
        fit_linear(&scale, from_zero ? fmin(low, 0) : low, from_zero ? fmax(high, 0) : high);
    return scale;
}

static void draw_tick_label(struct buffer *svg, double x, double y, double value)
{
    static const char *const suffixes[] = { "", "k", "M", "G", "T" };
    size_t power = 0;
    char text[32];

    for (; fabs(value) >= 1000 && power + 1 < ELEMENTS(suffixes); power++)
        value /= 1000;
    (void)snprintf(text, sizeof(text), "%g%s", value, suffixes[power]);
    svg_label(svg, "tick", x, y, text, sizeof(text));
}

static void draw_category(struct buffer *svg, const struct chart *chart, size_t index, double x)
{
    const char *label = chart->categories[index], *second = strchr(label, '\n');
    owned(free) char *first = text_copy_length(label, strcspn(label, "\n"));
    size_t room = 80 / chart->category_count;

    svg_label(svg, "tick", x, BOTTOM + 17, first, room);
    if (second)
        svg_label(svg, "tick", x, BOTTOM + 31, second + 1, room);
    if (chart->gaps && chart->gaps[index])
        svg_label(svg, "gap", x, BOTTOM - 8, chart->gaps[index], room);
}

static void draw_axes(struct buffer *svg, const struct chart *chart, const struct scale *x,
                      const struct scale *y)
{
    buffer_append_text(svg, "<g stroke=\"#ddd\">\n");
    for (size_t i = 0; i < x->tick_count; i++)
        svg_line(svg, "grid", pixel(x, x->ticks[i]), TOP, pixel(x, x->ticks[i]), BOTTOM);
    for (size_t i = 0; i < y->tick_count; i++)
        svg_line(svg, "grid", LEFT, pixel(y, y->ticks[i]), RIGHT, pixel(y, y->ticks[i]));
    buffer_append_text(svg, "</g><g stroke=\"#777\" fill=\"none\">\n");
    svg_rectangle(svg, "frame", LEFT, TOP, RIGHT - LEFT, BOTTOM - TOP);
    buffer_append_text(svg, "</g><g text-anchor=\"end\">\n");
    for (size_t i = 0; i < y->tick_count; i++)
        draw_tick_label(svg, LEFT - 6, pixel(y, y->ticks[i]) + 4, y->ticks[i]);
    buffer_append_text(svg, "</g><g text-anchor=\"middle\">\n");
    for (size_t i = 0; i < x->tick_count; i++)
        draw_tick_label(svg, pixel(x, x->ticks[i]), BOTTOM + 17, x->ticks[i]);
    for (size_t i = 0; i < chart->category_count; i++)
        draw_category(svg, chart, i, pixel(x, (double)i));
    if (chart->x.title)
        svg_label(svg, "axis", (LEFT + RIGHT) / 2.0, BOTTOM + (chart->category_count ? 46 : 37),
                  chart->x.title, 80);
    buffer_append_text(svg, "<g transform=\"rotate(-90)\">\n");
    if (chart->y.title)
        svg_label(svg, "axis", -(TOP + BOTTOM) / 2.0, 20, chart->y.title, 44);
    buffer_append_text(svg, "</g></g><g font-size=\"14\" font-weight=\"bold\">\n");
    if (chart->title)
        svg_label(svg, "title", LEFT, TOP - 14, chart->title, 86);
    buffer_append_text(svg, "</g>\n");
}

/* A point is a line of length zero with round ends. */
static void draw_path(struct buffer *svg, const struct chart *chart, size_t index,
                      const struct scale *x, const struct scale *y)
{
    const struct chart_series *series = &chart->series[index];
    size_t drawn = 0;

    buffer_append_text(svg, "<path d=\"");
    for (size_t i = 0; i < series->count; i++) {
        if (!is_drawn(chart, series, i))
            continue;
        bool moves = drawn++ == 0 || series->style == CHART_POINTS;
        buffer_append_text(svg, moves ? "M" : "L");
        svg_number(svg, pixel(x, x_of(series, i)));
        buffer_append_text(svg, " ");
        svg_number(svg, pixel(y, series->y[i]));
        buffer_append_text(svg, moves ? "h0" : "");
    }
    buffer_format(svg,
                  "\" fill=\"none\" stroke=\"%s\" stroke-width=\"%d\" stroke-linecap=\"round\" "
                  "stroke-linejoin=\"round\"%s/>\n",
                  colours[index % ELEMENTS(colours)],
                  series->style == CHART_POINTS || drawn == 1 ? 7 : 2,
                  series->style == CHART_DASHED ? " stroke-dasharray=\"5 6\"" : "");
}

static void draw_bars(struct buffer *svg, const struct chart *chart, size_t index,
                      const struct scale *x, const struct scale *y)
{
    const struct chart_series *series = &chart->series[index];
    double before = 0, all = 0, base = y->is_log ? BOTTOM : pixel(y, 0);

    for (size_t s = 0; s < chart->series_count; s++) {
        all += chart->series[s].style == CHART_BARS;
        before += chart->series[s].style == CHART_BARS && s < index;
    }
    double width = fmin(0.7 * (RIGHT - LEFT) / (x->high - x->low) / all, 80);
    for (size_t i = 0; i < series->count; i++)
        if (is_drawn(chart, series, i)) {
            double top = pixel(y, series->y[i]);
            svg_rectangle(svg, "bar", pixel(x, x_of(series, i)) + (before - all / 2) * width,
                          fmin(top, base), width, fabs(base - top));
        }
}

static void draw_range(struct buffer *svg, const struct chart *chart, size_t index,
                       const struct scale *x, const struct scale *y)
{
    const struct chart_series *series = &chart->series[index];
    const struct chart_range *range = &chart->ranges[index];
    bool is_band =
        series->count > 1 && (series->style == CHART_LINE || series->style == CHART_DASHED);

    buffer_append_text(svg, is_band ? "<polygon class=\"range\" opacity=\"0.13\" points=\""
                                    : "<g stroke=\"#222\">\n");
    for (size_t n = 0; n < (is_band ? 2 : 1) * series->count; n++) {
        size_t i =
            n < series->count ? n : 2 * series->count - 1 - n; /* a band returns along its top */
        if (!has_range(chart, index, i))
            continue;
        double at = pixel(x, x_of(series, i)), low = pixel(y, range->low[i]),
               high = pixel(y, range->high[i]);
        if (!is_band) {
            svg_line(svg, "range", at, low, at, high);
            svg_line(svg, "range", at - 5, low, at + 5, low);
            svg_line(svg, "range", at - 5, high, at + 5, high);
            continue;
        }
        svg_number(svg, at);
        buffer_append_text(svg, ",");
        svg_number(svg, n < series->count ? low : high);
        buffer_append_text(svg, " ");
    }
    buffer_append_text(svg, is_band ? "\"/>\n" : "</g>\n");
}

static void draw_chart(struct buffer *svg, const struct chart *chart)
{
    const struct scale x = scale_of(chart, false), y = scale_of(chart, true);
    double legend_y = TOP;

    draw_axes(svg, chart, &x, &y);
    for (size_t s = 0; s < chart->series_count; s++) {
        const struct chart_series *series = &chart->series[s];
        bool has_legend = series->name && legend_y < HEIGHT - 18;

        buffer_format(svg, "<g fill=\"%s\">\n", colours[s % ELEMENTS(colours)]);
        (series->style == CHART_BARS ? draw_bars : draw_path)(svg, chart, s, &x, &y);
        if (chart->ranges)
            draw_range(svg, chart, s, &x, &y);
        if (has_legend)
            svg_rectangle(svg, "key", RIGHT + 12, legend_y, 10, 10);
        buffer_append_text(svg, "</g>\n");
        if (has_legend) {
            svg_label(svg, "legend", RIGHT + 27, legend_y + 9, series->name, 24);
            legend_y += 18;
        }
    }
}

void chart_svg(const struct chart *charts, size_t count, struct buffer *svg)
{
    buffer_format(svg,
                  "<svg xmlns=\"http://www.w3.org/2000/svg\" role=\"img\" width=\"%d\" "
                  "height=\"%zu\" viewBox=\"0 0 %d %zu\" font-family=\"sans-serif\" "
                  "font-size=\"12\" fill=\"#222\">\n<title>",
                  WIDTH, count * HEIGHT, WIDTH, count * HEIGHT);
    svg_text(svg, count && charts->title ? charts->title : "Chart", 200);
    buffer_append_text(svg, "</title>\n<rect width=\"100%\" height=\"100%\" fill=\"#fff\"/>\n");
    for (size_t i = 0; i < count; i++) {
        buffer_format(svg, "<g transform=\"translate(0 %zu)\">\n", i * HEIGHT);
        draw_chart(svg, &charts[i]);
        buffer_append_text(svg, "</g>\n");
    }
    buffer_append_text(svg, "</svg>\n");
}
