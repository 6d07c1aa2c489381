/* chart — line, point and bar charts as SVG.
 *
 * All text is escaped, so it may come from users. Values that are not finite, or not positive on a
 * logarithmic axis, are left out. The output has no style sheet or script and can be put in HTML.
 */
#ifndef WAFERD_CLI_CHART_H
#define WAFERD_CLI_CHART_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buffer.h"

enum chart_style { CHART_LINE, CHART_DASHED, CHART_POINTS, CHART_BARS };

struct chart_series {
    const char *name; /* NULL: not in the legend */
    enum chart_style style;
    const double *x; /* NULL: 0, 1, 2 and so on */
    const double *y;
    size_t count;
};

/* The uncertainty of each y of a series, which is drawn as a band around a line, or else as
 * whiskers. */
struct chart_range {
    const double *low, *high;
};

struct chart_axis {
    const char *title; /* may be NULL */
    bool is_log;
    bool from_zero; /* implied for the values of bars */
};

struct chart {
    const char *title;
    struct chart_axis x, y;
    const char *const
        *categories; /* labels for x = 0, 1, 2 and so on, of up to two lines; required for bars */
    size_t category_count;
    const struct chart_series *series; /* the position of a series decides its colour */
    size_t series_count;
    const char *const *gaps;          /* NULL, or for each category why it has no value, or NULL */
    const struct chart_range *ranges; /* NULL, or one for each series */
};

/* Append one <svg> element with the charts one below the other. */
void chart_svg(const struct chart *charts, size_t count, struct buffer *svg);

#endif
