/* calibrate — the performance model against published.txt.
 *
 *   calibrate          a summary and a row for each measurement, in Markdown
 *   calibrate --plot   the errors, in SVG
 *   calibrate --fit    the constants for the platform files, from the fitted rows only */
#include <assert.h>
#include <math.h>
#include <stddef.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "cli/view/reports/chart.h"
#include "inputs.h"
#include "plan/figure.h"
#include "plan/layout.h"

enum { ROWS_MAX = 256 };
enum column {
    SET_NAME,
    PLATFORM,
    SYSTEMS,
    SOURCE,
    MODEL,
    AS_PUBLISHED,
    RATE,
    WORKLOAD,
    CAVEAT,
    COLUMNS
};
enum group {
    FITTED = 1,
    KNOWN_COMPLETE = 2,
    KNOWN_CAVEAT = 4,
    INDEPENDENT_COMPLETE = 8,
    INDEPENDENT_CAVEAT = 16,
    ONE_SOURCE = 32
};

static struct row {
    const char *cells[COLUMNS];
    enum group group;
    bool fits;
    double published;
    struct setup setup;
} rows[ROWS_MAX];
static size_t row_count;

static const char *const platforms[] = { "cs2",    "cs3",    "a100x8",    "h100x8",
                                         "h200x8", "b200x8", "ipu-pod16", "tpu-v5p" };

/* A platform has at most as many fitted constants as fitted rows. */
static const struct constant {
    const char *key, *platforms;
    size_t offset;
    double start, most, unit;
} constants[] = {
    { "realised_fraction", "cs2 cs3 a100x8 h100x8 ipu-pod16", offsetof(struct machine, fraction),
      0.5, 1, 1 },
    { "half_width", "cs2 a100x8 h100x8", offsetof(struct machine, half_width), 200, 2000, 1 },
    { "attention_cost", "cs2 h100x8", offsetof(struct machine, attention_cost), 1, 10, 1 },
    { "routing_passes", "h100x8", offsetof(struct machine, routing_passes), 20, 200, 1 },
    { "layer_floor_ms", "cs2", offsetof(struct machine, layer_floor_s), 1e-3, 20e-3, 1e-3 },
    { "activation_passes", "a100x8 h100x8", offsetof(struct machine, activation_passes), 4, 30, 1 },
    { "scaling_efficiency", "a100x8 h100x8 ipu-pod16", offsetof(struct machine, scaling), 0.9, 1,
      1 },
};

/* `size` is "DEVICES PEAK_PFLOPS" for a part of a system, or NULL. */
static Wafer__Platform *platform_of(const char *name, char *size)
{
    Wafer__Platform *platform = shipped_platform(name);

    if (size) {
        platform->hardware->devices = (uint32_t)strtoul(size, &size, 10);
        platform->rate->peak_pflops->micro = llround(1e6 * strtod(size, NULL));
    }
    return platform;
}

static void read_rows(char *text)
{
    for (char *line; (line = strsep(&text, "\n"));) {
        if (!*line || *line == '#')
            continue;
        assert(row_count < ROWS_MAX);
        struct row *row = &rows[row_count++];
        for (int i = 0; i < COLUMNS; i++) {
            assert(line);
            row->cells[i] = strsep(&line, "|");
        }
        row->group = strcmp(row->cells[SET_NAME], "fit") == 0 ? FITTED
                     : *row->cells[CAVEAT]                    ? KNOWN_CAVEAT
                                                              : KNOWN_COMPLETE;
        if (strcmp(row->cells[SET_NAME], "independent") == 0)
            row->group = *row->cells[CAVEAT] ? INDEPENDENT_CAVEAT : INDEPENDENT_COMPLETE;
        if (strcmp(row->cells[SET_NAME], "one-source") == 0)
            row->group = ONE_SOURCE;
        row->published = strtod(row->cells[RATE], NULL);
        setup_read(job_with(row->cells[WORKLOAD], NULL), platform_of(row->cells[PLATFORM], line),
                   (uint32_t)strtoul(row->cells[SYSTEMS], NULL, 10), &row->setup);
        /* The run took place, so a lack of memory is reported as an error of the model. */
        row->fits = layout_exists(&row->setup);
        for (int i = 0; i < 100 && !layout_exists(&row->setup); i++)
            row->setup.machine.memory_bytes *= 1.1;
    }
}

static double predicted(const struct row *row)
{
    struct layout layout;

    return layout_choose(&row->setup, &layout) ? row->setup.batch / layout.time.total_s : 0;
}

static double error_percent(const struct row *row)
{
    return 100 * (predicted(row) / row->published - 1);
}

static bool is_in(const struct row *row, unsigned groups, const char *platform)
{
    return row->group & groups && (!platform || strcmp(row->cells[PLATFORM], platform) == 0);
}

/* The sum of squared logarithmic errors. */
static double misfit(const char *platform, const double *values)
{
    double sum = 0;

    for (struct row *row = rows; row < rows + row_count; row++) {
        if (!is_in(row, FITTED, platform))
            continue;
        for (size_t i = 0; i < ELEMENTS(constants); i++)
            if (strstr(constants[i].platforms, platform))
                memcpy((char *)&row->setup.machine + constants[i].offset, &values[i],
                       sizeof(double));
        sum += pow(log(predicted(row) / row->published), 2);
    }
    return sum;
}

/* Coordinate descent with a shrinking step. */
static void fit(const char *platform)
{
    double values[ELEMENTS(constants)];

    for (size_t i = 0; i < ELEMENTS(constants); i++)
        values[i] = constants[i].start;
    double best = misfit(platform, values);
    for (int halvings = 3; halvings < 16;) {
        double before = best;
        for (size_t move = 0; move < 2 * ELEMENTS(constants); move++) {
            double old = values[move / 2], most = constants[move / 2].most;
            values[move / 2] = fmin(fmax(old + ldexp(move % 2 ? most : -most, -halvings), 0), most);
            double result = misfit(platform, values);
            if (result < best)
                best = result;
            else
                values[move / 2] = old;
        }
        halvings += best == before;
    }
    for (size_t i = 0; i < ELEMENTS(constants); i++)
        if (strstr(constants[i].platforms, platform))
            printf("%s %s: %.3g\n", platform, constants[i].key, values[i] / constants[i].unit);
}

static int compare_doubles(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

static void print_summary(const char *title, unsigned groups, const char *platform)
{
    double errors[ROWS_MAX], factors[ROWS_MAX];
    size_t count = 0, missed = 0, fast = 0;

    for (const struct row *row = rows; row < rows + row_count; row++)
        if (is_in(row, groups, platform)) {
            errors[count] = fabs(error_percent(row));
            factors[count] = exp(fabs(log(predicted(row) / row->published)));
            fast += error_percent(row) > 0;
            missed += errors[count++] > 30;
        }
    if (!count)
        return;
    qsort(errors, count, sizeof(*errors), compare_doubles);
    qsort(factors, count, sizeof(*factors), compare_doubles);
    printf("| %s%s | %zu | %.1f%% | %.1f%% | %zu | %zu | %.2f |\n", title, platform ? platform : "",
           count, (errors[(count - 1) / 2] + errors[count / 2]) / 2, errors[count - 1], missed,
           fast, factors[(9 * count + 9) / 10 - 1]);
}

static void print_tables(void)
{
    puts("| Rows | Count | Median error | Worst error | Over 30% | Too fast | Factor for 90% "
         "|\n|---|--:|--:|--:|--:|--:|--:|");
    print_summary("Independent, without a caveat", INDEPENDENT_COMPLETE, NULL);
    print_summary("Independent, all", INDEPENDENT_COMPLETE | INDEPENDENT_CAVEAT, NULL);
    for (size_t i = 0; i < ELEMENTS(platforms); i++)
        print_summary("Independent, ", INDEPENDENT_COMPLETE | INDEPENDENT_CAVEAT, platforms[i]);
    print_summary("One source, all", ONE_SOURCE, NULL);
    for (size_t i = 0; i < ELEMENTS(platforms); i++)
        print_summary("One source, ", ONE_SOURCE, platforms[i]);
    print_summary("Fitted", FITTED, NULL);
    print_summary("Known, all", KNOWN_COMPLETE | KNOWN_CAVEAT, NULL);
    print_summary("Known, without a caveat", KNOWN_COMPLETE, NULL);
    print_summary("Known, with a caveat", KNOWN_CAVEAT, NULL);
    for (size_t i = 0; i < ELEMENTS(platforms); i++)
        print_summary("Known, ", KNOWN_COMPLETE | KNOWN_CAVEAT, platforms[i]);
    puts("\n| Systems | Model | Batch | Source | Published seq/s | Predicted | Error | Set | "
         "Caveat |\n"
         "|---|---|--:|---|--:|--:|--:|---|---|");
    for (const struct row *row = rows; row < rows + row_count; row++) {
        const char *const *cells = row->cells;
        const char *bold = fabs(error_percent(row)) > 30 ? "**" : "";
        printf("| %s %s | %s | %u | %s%s%s | %s | %s | %s%+.1f%%%s | %s | %s%s |\n", cells[SYSTEMS],
               cells[PLATFORM], cells[MODEL], row->setup.batch, cells[SOURCE],
               *cells[AS_PUBLISHED] ? ": " : "", cells[AS_PUBLISHED],
               figure_number(row->published).text, figure_number(predicted(row)).text, bold,
               error_percent(row), bold, cells[SET_NAME], cells[CAVEAT],
               row->fits ? "" : "(the model wrongly predicts out of memory)");
    }
}

static void print_plot(void)
{
    static const char *const names[] = { "fitted", "known", "known, with a caveat",
                                         "independent, or one source" };
    static const unsigned groups[] = { FITTED, KNOWN_COMPLETE, KNOWN_CAVEAT,
                                       INDEPENDENT_COMPLETE | INDEPENDENT_CAVEAT | ONE_SOURCE };
    static const double ends[] = { 2e7, 2e12 }, high[] = { 1.3, 1.3 }, low[] = { 0.7, 0.7 };
    double x[4][ROWS_MAX], y[4][ROWS_MAX];
    struct chart_series series[] = {
        [4] = { "+30%", CHART_DASHED, ends, high, 2 }, [5] = { "-30%", CHART_DASHED, ends, low, 2 }
    };
    const struct chart chart = { .title = "Predicted throughput relative to the published value",
                                 .x = { .title = "parameters", .is_log = true },
                                 .y = { .title = "predicted / published", .is_log = true },
                                 .series = series,
                                 .series_count = ELEMENTS(series) };
    owned(buffer_done) struct buffer svg = BUFFER_EMPTY;

    for (size_t i = 0; i < ELEMENTS(names); i++) {
        series[i] = (struct chart_series){ names[i], CHART_POINTS, x[i], y[i], 0 };
        for (const struct row *row = rows; row < rows + row_count; row++)
            if (is_in(row, groups[i], NULL)) {
                x[i][series[i].count] = row->setup.model.parameters;
                y[i][series[i].count++] = predicted(row) / row->published;
            }
    }
    chart_svg(&chart, 1, &svg);
    owned(free) char *text = buffer_text(&svg);
    printf("%s", text);
}

int main(int argc, char **argv)
{
    owned(free) char *text = source_text("tests/plan/published.txt");

    read_rows(text);
    if (argc == 1) {
        print_tables();
    } else if (strcmp(argv[1], "--plot") == 0) {
        print_plot();
    } else if (strcmp(argv[1], "--fit") == 0) {
        for (size_t i = 0; i < ELEMENTS(platforms); i++)
            fit(platforms[i]);
    } else {
        (void)fputs("usage: calibrate [--plot | --fit]\n", stderr);
        return EXIT_FAILURE;
    }
    return EXIT_SUCCESS;
}
