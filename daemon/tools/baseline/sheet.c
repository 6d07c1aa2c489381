#include "baseline/sheet.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdbool.h>
#include <string.h>

#include "base/memory.h"
#include "base/sort.h"
#include "base/timestamp.h"
#include "baseline/training_log.h"
#include "import/cell.h"
#include "import/csv_table.h"
#include "model/message.h"
#include "model/pilot/pilot.h"

enum { NO_COLUMN = CSV_COLUMNS_MAX, ROWS_MAX = 500000 };

/* The rows that are not empty. The first is the header. */
struct sheet {
    struct csv_row *rows;
    size_t count, capacity;
    size_t columns[FIELDS];
    char mark; /* the decimal mark */
};

static void sheet_donep(struct sheet *sheet)
{
    for (size_t i = 0; i < sheet->count; i++)
        csv_row_done(&sheet->rows[i]);
    free(sheet->rows);
}

static bool is_field(const char *name, const void *import)
{
    for (enum baseline_field field = 0; field < FIELDS; field++)
        if (fields_rank(import, field, name))
            return true;
    return false;
}

static int keep_row(struct csv_row *row, void *userdata, struct diag *diag)
{
    struct sheet *sheet = userdata;

    if (sheet->count == ROWS_MAX)
        return diag_fail(diag, -EINVAL, "more than %d rows", ROWS_MAX);
    ARRAY_RESERVE(sheet->rows, sheet->count, sheet->capacity);
    sheet->rows[sheet->count++] = *row;
    *row = (struct csv_row){ .cells = NULL };
    return 0;
}

static int find_column(const struct import *import, enum baseline_field field, struct sheet *sheet,
                       struct diag *diag)
{
    const struct csv_row *header = &sheet->rows[0];
    unsigned best = 0;

    sheet->columns[field] = NO_COLUMN;
    for (size_t i = 0; i < header->used; i++) {
        unsigned rank = fields_rank(import, field, header->cells[i]);
        bool is_hint = field >= FIELD_STEP && field <= FIELD_CLOCK;
        if (rank && rank == best && !is_hint)
            return diag_fail(diag, -EINVAL, "column '%.80s' appears twice", header->cells[i]);
        if (rank > best) {
            best = rank;
            sheet->columns[field] = i;
        }
    }
    if (!best && import->mapped[field] && *import->mapped[field])
        return diag_fail(diag, -EINVAL, "--map: there is no column '%s'", import->mapped[field]);
    if (!best && field == FIELD_QUALITY)
        return diag_fail(diag, -EINVAL,
                         "the header has no column quality or %s; name one with "
                         "--map quality=COLUMN",
                         import->metric);
    return 0;
}

static const char *cell_at(const struct sheet *sheet, size_t row, enum baseline_field field)
{
    size_t column = sheet->columns[field];

    return column < sheet->rows[row].count ? sheet->rows[row].cells[column] : "";
}

/* A file has one decimal mark. If all numbers are ambiguous, a loss of 2,566 is taken as 2.566. */
static char find_decimal_mark(const struct sheet *sheet, char delimiter)
{
    char likely = delimiter == ';' ? ',' : '.';

    for (size_t row = 1; row < sheet->count; row++) {
        const char *in_quality = strpbrk(cell_at(sheet, row, FIELD_QUALITY), ".,");
        for (enum baseline_field field = FIELD_QUALITY; field < FIELDS; field++)
            if (cell_decimal_mark(cell_at(sheet, row, field)))
                return cell_decimal_mark(cell_at(sheet, row, field));
        if (in_quality)
            likely = *in_quality;
    }
    return likely;
}

/* NAN if the cell is not a plain number. */
static double number_at(const struct sheet *sheet, size_t row, enum baseline_field field)
{
    double value;
    const char *rest = cell_number(cell_at(sheet, row, field), sheet->mark, &value);

    return rest && !*rest ? value : NAN;
}

/* A date and time, or a Unix time in seconds (TensorBoard) or milliseconds (MLflow). NAN otherwise.
 */
static double seconds_at(const struct sheet *sheet, size_t row, enum baseline_field field)
{
    owned(free) char *text = text_format("%sZ", cell_at(sheet, row, field));
    double unix_time = number_at(sheet, row, field);
    int64_t us;

    if (strchr(text, ' '))
        *strchr(text, ' ') = 'T';
    if (timestamp_parse(text, &us, NULL) == 0)
        return (double)us / 1e6;
    text[strlen(text) - 1] = '\0'; /* it may have an offset of its own */
    if (timestamp_parse(text, &us, NULL) == 0)
        return (double)us / 1e6;
    if (unix_time >= 1000.0 * UNIX_TIME_MIN_S)
        return unix_time / 1000;
    return unix_time >= UNIX_TIME_MIN_S ? unix_time : NAN;
}

/* Set the fields that the row has a value for. */
static int read_row(const struct import *import, const struct sheet *sheet, size_t row,
                    Wafer__BaselineRun *run, struct diag *diag)
{
    const char *error_rate = cell_at(sheet, row, FIELD_ERROR_RATE);
    int r = 0;

    if (sheet->rows[row].used > sheet->rows[0].count)
        r = diag_fail(diag, -EINVAL, "%zu cells, but the header has %zu", sheet->rows[row].used,
                      sheet->rows[0].count);
    for (enum baseline_field field = 0; r == 0 && field < FIELDS; field++)
        r = fields_set(import, field, cell_at(sheet, row, field), sheet->mark, run, diag);
    if (r < 0)
        return diag_prefix(diag, r, "row %zu", sheet->rows[row].number);
    if (strchr(cell_at(sheet, 0, FIELD_ERROR_RATE), '%') && *error_rate && !strchr(error_rate, '%'))
        run->error_rate /= 100;
    double elapsed_s = seconds_at(sheet, row, FIELD_END) - seconds_at(sheet, row, FIELD_START);
    if (!run->has_duration_s && elapsed_s > 0)
        SET(run, duration_s, elapsed_s);
    return 0;
}

/* ---- histories ---- */

struct point {
    const char *run; /* its name, or "" */
    size_t row;
    double step;
};

static int by_run(const void *a, const void *b)
{
    return strcmp(((const struct point *)a)->run, ((const struct point *)b)->run);
}

/* A table of whole runs may have a step column too, but then most rows end at the same step. */
static bool is_history(const struct point *points, size_t count)
{
    double last = -INFINITY;
    size_t at_last = 0;

    for (size_t i = 0; i < count; i++)
        last = fmax(last, points[i].step);
    for (size_t i = 0; i < count; i++)
        at_last += points[i].step == last;
    return at_last * 2 <= count;
}

/* W&B's _step counts calls of log(), so it only orders the rows, as an epoch does. A program
 * may also pass its step to log(), and the user says so with --map. */
static bool counts_steps(const struct import *import, const struct sheet *sheet)
{
    const char *name = cell_at(sheet, 0, FIELD_STEP);

    return (*name != '_' || import->mapped[FIELD_STEP]) && strcasecmp(name, "epoch") != 0;
}

/* Derive the steps and their latency from the first and the last point that have a time. */
static int add_steps(const struct import *import, double first_step, double first_s,
                     double last_step, Wafer__BaselineRun *run, struct diag *diag)
{
    double step_s = (run->duration_s - first_s) / (last_step - first_step);

    if (first_step * step_s > 2 * first_s && first_step > 1)
        return diag_fail(diag, -EINVAL,
                         "the history begins at step %.0f after only %.0f s, so its times are not "
                         "those of a whole run; add the rows and the time before it",
                         first_step, first_s);
    if (!run->has_steps && !import->mapped[FIELD_STEPS])
        SET(run, steps, last_step);
    if (!run->has_step_latency_ms && isfinite(step_s) && step_s > 0)
        SET(run, step_latency_ms, 1000 * step_s);
    return 0;
}

/* A resumed run repeats the steps since its checkpoint, at a later time. A second run in the same
 * file would begin at the first step again. */
static bool is_resumption(const struct sheet *sheet, const struct point *first,
                          const struct point *before, const struct point *point)
{
    return point->step > first->step &&
           seconds_at(sheet, point->row, FIELD_CLOCK) > seconds_at(sheet, before->row, FIELD_CLOCK);
}

/* Each field has its last value. The rows may be in descending order. */
static int read_history(const struct import *import, const struct sheet *sheet,
                        const struct point *points, size_t count, Wafer__BaselineRun *run,
                        struct diag *diag)
{
    bool is_reversed = points[0].step > points[count - 1].step, is_reached = false;
    const struct point *first = &points[is_reversed ? count - 1 : 0], *before = first;
    double first_step = NAN, first_s = NAN;

    for (size_t i = 0; i < count; i++) {
        const struct point *point = &points[is_reversed ? count - 1 - i : i];
        double before_s = run->duration_s;
        if (isfinite(number_at(sheet, point->row, FIELD_QUALITY)))
            run->failed = false; /* an earlier NaN was a missing value */
        if (read_row(import, sheet, point->row, run, diag) < 0)
            return -EINVAL;
        bool goes_back = point->step < before->step && !is_resumption(sheet, first, before, point);
        if (goes_back || run->duration_s < before_s)
            return diag_fail(diag, -EINVAL,
                             "row %zu: the %s goes back within the history of one run; name each "
                             "run in a column 'run', or give one file for each run",
                             sheet->rows[point->row].number, goes_back ? "step" : "time");
        before = point;
        double step = point->step;
        if (isnan(first_s) && run->has_duration_s) {
            first_step = step;
            first_s = run->duration_s;
        }
        if (is_reached || !run->has_quality || !fields_meets_target(import, run->quality))
            continue;
        is_reached = true;
        if (run->duration_s > 0 && !run->has_time_to_target_s)
            SET(run, time_to_target_s, run->duration_s);
        if (counts_steps(import, sheet) && step > 0)
            SET(run, steps_to_target, step);
    }
    if (!counts_steps(import, sheet))
        return 0;
    return add_steps(import, first_step, first_s, before->step, run, diag);
}

/* A clock does not say when the run began, so it gives only the latency of a step. */
static bool add_clock_latency(const struct import *import, const struct sheet *sheet,
                              const struct point *first, const struct point *last,
                              Wafer__BaselineRun *run)
{
    double step_s =
        (seconds_at(sheet, last->row, FIELD_CLOCK) - seconds_at(sheet, first->row, FIELD_CLOCK)) /
        (last->step - first->step);

    if (run->has_duration_s || run->has_step_latency_ms || !counts_steps(import, sheet) ||
        !isfinite(step_s) || step_s <= 0)
        return false;
    SET(run, step_latency_ms, 1000 * step_s);
    return true;
}

/* ---- runs ---- */

static const char *label_at(const struct sheet *sheet, size_t row)
{
    return sheet->columns[FIELD_RUN] == NO_COLUMN ? sheet->rows[row].cells[0]
                                                  : cell_at(sheet, row, FIELD_RUN);
}

/* The rows with a step, grouped by run. `ret` needs room for all rows. */
static size_t collect_points(const struct sheet *sheet, struct point *ret)
{
    size_t count = 0;

    for (size_t row = 1; row < sheet->count; row++) {
        ret[count] = (struct point){ cell_at(sheet, row, FIELD_RUN), row,
                                     number_at(sheet, row, FIELD_STEP) };
        count += !isnan(ret[count].step) && !csv_is_summary(label_at(sheet, row));
    }
    sort_stable(ret, count, sizeof(*ret), by_run);
    return count;
}

static int add_history(const struct import *import, const struct sheet *sheet,
                       const struct point *points, size_t count, Wafer__Baseline *baseline,
                       struct diag *diag)
{
    if (fields_is_unfinished(cell_at(sheet, points[count - 1].row, FIELD_STATUS))) {
        baseline_add_ignored(baseline, "unfinished run", points->run);
        return 0;
    }
    Wafer__BaselineRun *run = baseline_add_run(baseline, diag);
    if (!run || read_history(import, sheet, points, count, run, diag) < 0)
        return -EINVAL;
    if (!run->run)
        fields_set(import, FIELD_RUN, baseline->source, '.', run, NULL);
    const char *remark = "";
    if (add_clock_latency(import, sheet, &points[0], &points[count - 1], run))
        remark = "; its start is unknown, so its times are estimated without the start-up";
    else if (!counts_steps(import, sheet) && *cell_at(sheet, 0, FIELD_STEP) == '_')
        remark = "; if _step is the training step, add --map global_step=_step";
    MESSAGE_APPEND(
        baseline, notes,
        text_format("read %zu rows as the history of one run, '%s'%s", count, run->run, remark));
    return 0;
}

static int add_row(const struct import *import, const struct sheet *sheet, size_t row,
                   Wafer__Baseline *baseline, struct diag *diag)
{
    const char *label = label_at(sheet, row);
    bool is_summary = csv_is_summary(label);

    if (is_summary || fields_is_unfinished(cell_at(sheet, row, FIELD_STATUS))) {
        baseline_add_ignored(baseline, is_summary ? "summary row" : "unfinished run", label);
        return 0;
    }
    Wafer__BaselineRun *run = baseline_add_run(baseline, diag);
    return run ? read_row(import, sheet, row, run, diag) : -EINVAL;
}

/* Add the histories, and then the remaining rows. */
static int add_runs(const struct import *import, const struct sheet *sheet,
                    Wafer__Baseline *baseline, struct diag *diag)
{
    owned(free) struct point *points = memory_new(sheet->count * sizeof(*points));
    owned(free) struct point *histories = memory_new(sheet->count * sizeof(*histories));
    size_t count = collect_points(sheet, points), history_count = 0;

    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && by_run(&points[first], &points[end]) == 0)
            end++;
        if (!is_history(points + first, end - first))
            continue;
        if (add_history(import, sheet, points + first, end - first, baseline, diag) < 0)
            return -EINVAL;
        histories[history_count++] = points[first];
    }
    for (size_t row = 1; row < sheet->count; row++) {
        const struct point key = { .run = cell_at(sheet, row, FIELD_RUN) };
        if (!bsearch(&key, histories, history_count, sizeof(key), by_run) &&
            add_row(import, sheet, row, baseline, diag) < 0)
            return -EINVAL;
    }
    return 0;
}

static void note_unused_columns(const struct sheet *sheet, Wafer__Baseline *baseline)
{
    for (size_t i = 0; i < sheet->rows[0].used; i++) {
        bool is_used = !*sheet->rows[0].cells[i];
        for (enum baseline_field field = 0; field < FIELDS; field++)
            is_used |= sheet->columns[field] == i &&
                       (field != FIELD_CLOCK || isfinite(seconds_at(sheet, 1, field)));
        if (!is_used)
            baseline_add_ignored(baseline, "column", sheet->rows[0].cells[i]);
    }
}

/* Such as the trainer_state.json of Transformers. A CSV file may begin with "[", as in "[run]". */
static bool is_json(const char *bytes, size_t length)
{
    size_t at = length && bytes[0] == '[';

    while (at < length && isspace((unsigned char)bytes[at]))
        at++;
    return at < length && bytes[at] == '{';
}

int sheet_read(const struct import *import, const char *bytes, size_t length,
               Wafer__Baseline *baseline, struct diag *diag)
{
    owned(sheet_done) struct sheet sheet = { .rows = NULL };
    owned(csv_table_done) struct csv_table table = { .decoded = NULL };

    if (training_log_detect(bytes, length))
        return training_log_read(import, bytes, length, baseline, diag);
    if (is_json(bytes, length))
        return diag_fail(diag, -EINVAL,
                         "JSON cannot be imported; export the runs or their history as CSV");
    if (csv_table_init(&table, bytes, length, is_field, import, diag) < 0 ||
        csv_table_each(&table, keep_row, &sheet, diag) < 0)
        return -EINVAL;
    if (sheet.count < 2)
        return diag_fail(diag, -EINVAL, "expected a header and one row for each run");
    for (enum baseline_field field = 0; field < FIELDS; field++)
        if (find_column(import, field, &sheet, diag) < 0)
            return -EINVAL;
    sheet.mark = find_decimal_mark(&sheet, table.delimiter);
    if (add_runs(import, &sheet, baseline, diag) < 0)
        return -EINVAL;
    note_unused_columns(&sheet, baseline);
    return 0;
}
