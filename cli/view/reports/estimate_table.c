#include "cli/view/reports/estimate_table.h"

#include <math.h>
#include <string.h>

#include "base/decimal.h"
#include "base/memory.h"
#include "cli/text/table.h"
#include "cli/view/output.h"
#include "cli/view/page.h"
#include "cli/view/reports/chart.h"
#include "cli/view/reports/estimate_page.h"
#include "plan/figure.h"
#include "plan/machine.h"
#include "plan/price.h"

static const struct column columns[] = {
    { .title = "PLATFORM" },
    { .title = "SYSTEMS", .right = true },
    { .title = "TIME", .right = true },
    { .title = "COST", .right = true },
    { .title = "ENERGY", .right = true },
    { .title = "MFU", .drop = 2, .right = true },
    { .title = "DPxTPxPP", .drop = 3 },
    { .title = "BOTTLENECK", .minimum = 14 },
    { .title = "FITS-ON", .drop = 1, .right = true }, /* not in a sweep */
};

static void add_row(struct table *table, const Wafer__Estimate *row)
{
    table_cell(table, STYLE_NONE, row->platform);
    table_format(table, STYLE_NONE, "%u", row->systems);
    if (!row->fits) {
        for (int i = 0; i < 5; i++)
            table_cell(table, STYLE_NONE, NULL);
        table_cell(table, STYLE_NONE, "cannot run");
        return;
    }
    table_format(table, STYLE_NONE, "%s%s", estimate_mark(row, "time"),
                 figure_time_range((double)row->time_min_s, (double)row->time_max_s).text);
    if (row->price_basis == PRICE_BASIS(unknown))
        table_cell(table, STYLE_NONE, NULL);
    else
        table_format(table, STYLE_NONE, "%s%s %s", estimate_mark(row, "cost"),
                     figure_number(decimal_or(row->cost, 0)).text, row->currency);
    if (row->energy_kwh)
        table_format(table, STYLE_NONE, "%s%s kWh", estimate_mark(row, "energy"),
                     figure_number(decimal_or(row->energy_kwh, 0)).text);
    else
        table_cell(table, STYLE_NONE, NULL);
    table_format(table, STYLE_NONE, "%.0f%%", 100 * decimal_or(row->utilization, 0));
    owned(buffer_done) struct buffer split = BUFFER_EMPTY;
    buffer_format(&split, "%ux%ux%u", row->split->data, row->split->tensor, row->split->pipeline);
    if (row->split->context > 1)
        buffer_format(&split, ",CP%u", row->split->context);
    if (row->split->expert > 1)
        buffer_format(&split, ",EP%u", row->split->expert);
    table_format(table, STYLE_NONE, "%.*s", (int)split.length, (const char *)buffer_data(&split));
    table_cell(table, STYLE_NONE, row->bottleneck);
}

#define TUNED_NOTE "Time ranges are for tuned software. Give your script's speed with --measured."

static bool starts_platform(const Wafer__PlatformComparison *comparison, size_t i)
{
    return i == 0 || strcmp(comparison->rows[i]->platform, comparison->rows[i - 1]->platform) != 0;
}

static void print_prices(const struct command *command, const Wafer__PlatformComparison *comparison,
                         Wafer__Estimate__PriceBasis basis)
{
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;

    for (size_t i = 0; i < comparison->n_rows; i++) {
        const Wafer__Estimate *row = comparison->rows[i];
        if (row->price_basis != basis || !starts_platform(comparison, i))
            continue;
        buffer_format(&list, "%s%s", list.length ? ", " : "", row->platform);
        if (basis != PRICE_BASIS(unknown))
            buffer_format(&list, " %.2f", decimal_or(row->price_per_hour, 0));
    }
    owned(free) char *text = buffer_text(&list);
    if (*text && basis == PRICE_BASIS(unknown)) {
        output_line(command, "%s: %s", text, price_basis_text(basis));
    } else if (*text) {
        output_line(command, "%s per system-hour (%s):", comparison->rows[0]->currency,
                    price_basis_text(basis));
        output_line(command, "  %s", text);
    }
}

static void print_break_even(const struct command *command,
                             const Wafer__PlatformComparison *comparison,
                             const Wafer__Estimate *row)
{
    double price = decimal_or(row->break_even_per_hour, 0);
    double time_s = (double)row->time_s;
    bool is_late = comparison->has_target_s && row->time_s > comparison->target_s;

    if (row->break_even_per_hour)
        output_line(command, "%s: breaks even with %s at %s %s per system-hour (%s to %s)%s",
                    row->platform, row->break_even_against, figure_number(price).text,
                    row->currency,
                    figure_number(price * time_s / fmax((double)row->time_max_s, 1)).text,
                    figure_number(price * time_s / fmax((double)row->time_min_s, 1)).text,
                    is_late ? ", but misses the time limit at any price" : "");
}

static void print_one_gpu(const struct command *command, const Wafer__Estimate *row)
{
    output_line(command,
                "This job fits on one GPU. One GPU of %s takes %s and costs about %s %s, at %.2f "
                "an hour (%s).",
                row->platform,
                figure_time_range((double)row->time_min_s, (double)row->time_max_s).text,
                figure_number(decimal_or(row->cost, 0)).text, row->currency,
                decimal_or(row->price_per_hour, 0), price_basis_text(row->price_basis));
    putchar('\n');
}

static void print_table(const struct command *command, const Wafer__PlatformComparison *comparison,
                        bool is_sweep)
{
    owned(table_free) struct table *table =
        table_new(columns, ELEMENTS(columns) - is_sweep, &command->out);

    for (size_t i = 0; i < comparison->n_rows; i++) {
        const Wafer__Estimate *row = comparison->rows[i];
        add_row(table, row);
        if (!is_sweep && row->has_systems_min)
            table_format(table, STYLE_NONE, "%s%u", estimate_mark(row, "memory"), row->systems_min);
        else if (!is_sweep)
            table_cell(table, STYLE_NONE, NULL);
    }
    putchar('\n');
    if (comparison->one_gpu)
        print_one_gpu(command, comparison->one_gpu);
    table_print(table, !command_has(command, FLAG_NO_HEADER));
    puts(ESTIMATE_MARK_LEGEND "\n" TUNED_NOTE "\n");
    for (int basis = 0; basis <= PRICE_BASIS(unknown); basis++)
        print_prices(command, comparison, (Wafer__Estimate__PriceBasis)basis);
    for (size_t i = 0; i < comparison->n_rows; i++) {
        const Wafer__Estimate *row = comparison->rows[i];
        if (!row->fits && (starts_platform(comparison, i) || comparison->rows[i - 1]->fits))
            output_line(command, "%s: %s%s%s", row->platform, row->problem,
                        row->n_remedies ? "; would fit with " : "",
                        row->n_remedies ? row->remedies[0] : "");
        for (size_t j = 0; j < row->n_warnings; j++)
            output_line(command, "%s: %s", row->platform, row->warnings[j]);
        print_break_even(command, comparison, row);
    }
    output_line(command, "Recommendation: %s", comparison->recommendation);
    if (comparison->wafer_condition)
        output_line(command, "%s", comparison->wafer_condition);
}

void estimate_table_print(const struct command *command,
                          const Wafer__PlatformComparison *comparison, enum comparison_kind kind)
{
    bool fits = false;

    page_heading(command, STYLE_NONE, "plan  %s", comparison->name);
    estimate_print_model(command, comparison->spec);
    estimate_print_list(command, "assumed", comparison->assumptions, comparison->n_assumptions);
    estimate_print_list(command, "warning", comparison->warnings, comparison->n_warnings);
    if (kind != COMPARISON_AS_WRITTEN) {
        print_table(command, comparison, kind == COMPARISON_SWEEP);
        return;
    }
    for (size_t i = 0; i < comparison->n_rows; i++) {
        putchar('\n');
        estimate_print(command, comparison->spec, comparison->rows[i]);
        fits |= comparison->rows[i]->fits;
    }
    if (fits)
        puts(TUNED_NOTE);
}

static void output_decimal(struct record *record, const Wafer__Decimal *decimal)
{
    char text[DECIMAL_TEXT_SIZE];

    if (decimal)
        decimal_format(decimal->micro, text);
    output_text(record, decimal ? text : NULL);
}

void estimate_table_print_plain(const Wafer__PlatformComparison *comparison)
{
    for (size_t i = 0; i < comparison->n_rows; i++) {
        const Wafer__Estimate *row = comparison->rows[i];
        struct record record = { false };
        output_text(&record, row->platform);
        output_number(&record, true, row->systems);
        output_number(&record, row->has_time_s, (uint64_t)row->time_s);
        output_decimal(&record, row->cost);
        output_text(&record, row->currency);
        output_decimal(&record, row->energy_kwh);
        output_text(&record, row->fits ? row->bottleneck : row->problem);
        output_end(&record);
    }
}

char *estimate_table_svg(const Wafer__PlatformComparison *comparison, bool is_sweep)
{
    static const char *const results[] = { "time", "cost" };
    size_t count = comparison->n_rows;
    owned(free) double *x = memory_new((7 * count + 1) * sizeof(*x));
    owned(free) struct chart_range *ranges = memory_new((2 * count + 1) * sizeof(*ranges));
    owned(free) struct chart_series *all = memory_new((2 * count + 1) * sizeof(*all));
    owned(free) char **labels = memory_new((2 * count + 1) * sizeof(*labels));
    owned(free) const char **gaps = memory_new((2 * count + 1) * sizeof(*gaps));
    char *titles[2];
    struct chart charts[2];
    owned(buffer_done) struct buffer svg = BUFFER_EMPTY;

    for (size_t c = 0; c < 2; c++) {
        struct chart_series *series = all + c * count;
        double *y = x + (3 * c + 1) * count, *low = y + count, *high = low + count;
        char **names = labels + c * count;
        size_t used = 0;
        for (size_t i = 0; i < count; i++) {
            const Wafer__Estimate *row = comparison->rows[i];
            const char *mark = estimate_mark(row, results[c]);
            x[i] = is_sweep ? row->systems : (double)i;
            y[i] = !row->fits ? NAN : c ? decimal_or(row->cost, 0) : (double)row->time_s / 3600;
            bool is_unpriced = c && row->price_basis == PRICE_BASIS(unknown);
            if (is_unpriced)
                y[i] = NAN;
            low[i] = y[i] * (double)row->time_min_s / fmax((double)row->time_s, 1);
            high[i] = y[i] * (double)row->time_max_s / fmax((double)row->time_s, 1);
            gaps[c * count + i] = !row->fits ? "cannot run" : is_unpriced ? "no price" : NULL;
            names[i] = is_sweep ? text_format("%s%s", row->platform, *mark ? "*" : "")
                                : text_format("%s\nx %u%s", row->platform, row->systems,
                                              *mark && !gaps[c * count + i] ? " *" : "");
            if (is_sweep && starts_platform(comparison, i))
                series[used++] =
                    (struct chart_series){ is_unpriced ? NULL : names[i],
                                           *mark ? CHART_DASHED : CHART_LINE, x + i, y + i, 0 };
            else if (i == 0)
                series[used++] = (struct chart_series){ NULL, CHART_BARS, x, y, 0 };
            if (series[used - 1].count++ == 0)
                ranges[c * count + used - 1] = (struct chart_range){ low + i, high + i };
        }
        titles[c] = text_format("%.30s: %s and its range (* rests on assumed constants)",
                                comparison->name, results[c]);
        charts[c] = (struct chart){
            .title = titles[c],
            .x = { .title = is_sweep ? "systems" : "platform and number of systems",
                   .is_log = is_sweep },
            .y = { .title = c && count ? comparison->rows[0]->currency : "hours",
                   .is_log = is_sweep && !c,
                   .from_zero = true },
            .categories = (const char *const *)names,
            .category_count = is_sweep ? 0 : count,
            .series = series,
            .series_count = used,
            .gaps = gaps + c * count,
            .ranges = ranges + c * count,
        };
    }
    chart_svg(charts, 2, &svg);
    for (size_t i = 0; i < 2 * count; i++)
        free(labels[i]);
    free(titles[0]);
    free(titles[1]);
    return buffer_text(&svg);
}
