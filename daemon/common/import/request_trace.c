#include "import/request_trace.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/keyword.h"
#include "base/memory.h"
#include "base/timestamp.h"
#include "import/cell.h"
#include "import/csv_table.h"

enum field { TIME, TOKENS_IN, TOKENS_OUT, FIELDS };
enum { NO_COLUMN = CSV_COLUMNS_MAX, DAY_S = 86400, MONTH_DAYS = 31 };

#define MILLISECOND_NAMES "timems timestampms arrivalms arrivaltimems"
#define OTHER_NAMES       "id request requestid index total totaltokens" /* of none of the fields */

static const struct {
    const char *name, *aliases;
} fields[FIELDS] = {
    { "time",
      "time times timesec timeseconds seconds t ts timestamp timestamps timestamputc datetime "
      "arrival arrivals arrivaltime arrivaltimes arrivedat starttime "
      "createdat " MILLISECOND_NAMES },
    { "input_tokens",
      "inputtokens contexttokens prompttokens requesttokens numprefilltokens tokensin "
      "intokens inputlength inputlen promptlen isl input in prompt" },
    { "output_tokens",
      "outputtokens generatedtokens completiontokens responsetokens numdecodetokens tokensout "
      "outtokens outputlength outputlen osl output out completion" },
};

struct reader {
    size_t columns[FIELDS], header_row, header_cells;
    bool has_started, is_in_ms, may_be_days;
    char mark;                   /* the decimal mark, or 0 */
    bool day_first, month_first; /* some date such as 11/16/2023 has this order */
    char *first_date, *warning;
    struct traced_request *items;
    size_t count, capacity;
};

static void reader_donep(struct reader *reader)
{
    free(reader->first_date);
    free(reader->warning);
    free(reader->items);
}

static enum field field_named(const char *name)
{
    owned(free) char *simple = csv_simple_name(name);
    enum field field = TIME;

    while (field < FIELDS && !(*simple && keyword_in(simple, fields[field].aliases)))
        field++;
    return field;
}

static bool is_field(const char *name, const void *userdata)
{
    return field_named(name) < FIELDS;
}

static const char *cell_at(const struct reader *reader, const struct csv_row *row, enum field field)
{
    return reader->columns[field] < row->count ? row->cells[reader->columns[field]] : "";
}

/* Whether the first three columns may be the three fields in order. Each must have the name of its
 * field or an unknown one, and no later column may have the name that one of them lacks. */
static bool is_in_order(const struct csv_row *row)
{
    for (size_t i = 0; i < row->used; i++) {
        owned(free) char *simple = csv_simple_name(row->cells[i]);
        enum field field = field_named(row->cells[i]);
        if (i < FIELDS && (field < FIELDS ? field != i : keyword_in(simple, OTHER_NAMES)))
            return false;
        if (i >= FIELDS && field < FIELDS && field_named(row->cells[field]) != field)
            return false;
    }
    return row->used >= FIELDS;
}

static int find_columns(struct reader *reader, const struct csv_row *row, struct diag *diag)
{
    for (enum field field = TIME; field < FIELDS; field++)
        reader->columns[field] = NO_COLUMN;
    for (size_t i = 0; i < row->used; i++) {
        enum field field = field_named(row->cells[i]);
        if (field < FIELDS && reader->columns[field] != NO_COLUMN)
            return diag_fail(diag, -EINVAL, "columns '%.60s' and '%.60s' both mean %s; rename one",
                             cell_at(reader, row, field), row->cells[i], fields[field].name);
        if (field < FIELDS)
            reader->columns[field] = i;
    }
    for (enum field field = FIELDS; field-- > TIME;)
        if (reader->columns[field] == NO_COLUMN)
            return diag_fail(diag, -EINVAL,
                             "the header has no column %s; name the columns time, input_tokens and "
                             "output_tokens",
                             fields[field].name);
    return 0;
}

static int read_header(struct reader *reader, const struct csv_row *row, struct diag *diag)
{
    reader->header_row = row->number;
    reader->header_cells = row->count;
    if (!is_in_order(row) && find_columns(reader, row, diag) < 0)
        return -EINVAL;
    const char *in = cell_at(reader, row, TOKENS_IN), *out = cell_at(reader, row, TOKENS_OUT);
    if (field_named(in) == FIELDS || field_named(out) == FIELDS)
        reader->warning = text_format("reading column '%.60s' as input_tokens and '%.60s' as "
                                      "output_tokens, by their position",
                                      in, out);
    owned(free) char *time = csv_simple_name(cell_at(reader, row, TIME));
    reader->is_in_ms = keyword_in(time, MILLISECOND_NAMES);
    reader->may_be_days =
        !reader->is_in_ms && !keyword_in(time, "times timesec timeseconds seconds");
    return 0;
}

/* A spreadsheet's error, such as #DIV/0!, is not a comment. */
static bool is_comment(const struct csv_row *row)
{
    const char *first = row->cells[0];

    return *first == '#' && (row->used == 1 || !isupper((unsigned char)first[1]));
}

static bool is_request(const struct reader *reader, const struct csv_row *row)
{
    return row->number != reader->header_row && !is_comment(row) &&
           !csv_is_summary(row->cells[0]) &&
           field_named(cell_at(reader, row, TOKENS_IN)) != TOKENS_IN;
}

/* Read three numbers with one separator, as in 2023-11-16 or 16.11.2023. Returns the rest, or NULL.
 */
static const char *read_three(const char *text, const char *separators, long ret[static 3])
{
    for (int i = 0; i < 3; i++) {
        char *end;
        if (!isdigit((unsigned char)*text) || strspn(text, "0123456789") > 4)
            return NULL;
        ret[i] = strtol(text, &end, 10);
        if (i < 2 && (!*end || !strchr(separators, *end)))
            return NULL;
        text = end + (i < 2);
    }
    return text;
}

static bool read_number(const char *cell, char mark, double *ret)
{
    const char *rest = cell_number(cell, mark, ret);

    return rest && !*rest;
}

/* The first pass finds what a single cell may leave open: the decimal mark and the order of dates.
 */
static int survey(struct csv_row *row, void *userdata, struct diag *diag)
{
    struct reader *reader = userdata;
    const char *first = row->cells[0];
    long date[3];
    double value;

    if (!reader->has_started && !is_comment(row)) {
        reader->has_started = true;
        if (!*first || !strchr("0123456789+-.", *first))
            return read_header(reader, row, diag);
    }
    if (!is_request(reader, row))
        return 0;
    if (read_three(cell_at(reader, row, TIME), "-/.", date) && date[0] < 1000) {
        reader->day_first |= date[0] > 12;
        reader->month_first |= date[1] > 12;
    }
    for (enum field field = TIME; !reader->mark && field < FIELDS; field++) {
        const char *cell = cell_at(reader, row, field), *mark = strpbrk(cell, ".,");
        if (!mark || strchr(cell, ':'))
            continue;
        reader->mark = cell_decimal_mark(cell);
        /* Tokens are whole, so the mark in 2,500 groups digits. */
        if (!reader->mark && field != TIME && read_number(cell, *mark, &value) &&
            value != floor(value))
            reader->mark = *mark == '.' ? ',' : '.';
    }
    return 0;
}

/* H:MM:SS with optional decimals, AM or PM, and a UTC offset. */
static bool read_clock(const char *text, double *ret_s)
{
    long clock[3];
    double seconds = 0;

    text = read_three(text, ":", clock);
    if (!text || clock[1] > 59 || clock[2] > 60)
        return false;
    if (*text == '.' || *text == ',')
        for (int place = 1; isdigit((unsigned char)*++text); place++)
            seconds += (*text - '0') * pow(10, -place);
    text += cell_space(text);
    if (keyword_in(text, "am pm"))
        clock[0] = clock[0] % 12 + (keyword_equal(text, "pm") ? 12 : 0);
    if (*text == '+' || *text == '-') {
        char *end;
        long hours = strtol(text + 1, &end, 10),
             minutes = *end == ':' ? strtol(end + 1, NULL, 10) : 0;
        double offset_s = end - text > 3
                              ? floor((double)hours / 100) * 3600 + (double)(hours % 100) * 60
                              : (double)hours * 3600 + (double)minutes * 60;
        seconds -= *text == '+' ? offset_s : -offset_s;
    }
    *ret_s = seconds + (double)(clock[0] * 3600 + clock[1] * 60 + clock[2]);
    return true;
}

static int read_time(struct reader *reader, const char *cell, double *ret_s, struct diag *diag)
{
    long date[3];
    int64_t midnight_s;
    const char *rest = read_three(cell, "-/.", date);

    if (read_number(cell, reader->mark, ret_s)) {
        *ret_s /= reader->is_in_ms || *ret_s > 1e11 ? 1000 : 1; /* 1e11 seconds is the year 5138 */
        return 0;
    }
    reader->may_be_days = false;
    if (read_clock(cell, ret_s)) {
        while (reader->count && reader->items[reader->count - 1].at_s - *ret_s > DAY_S / 2.0 &&
               *ret_s < 1e8)
            *ret_s += DAY_S; /* midnight has passed */
        return 0;
    }
    if (rest && read_clock(rest + strspn(rest, "Tt, "), ret_s)) {
        bool year_first = date[0] >= 1000;
        long year = year_first ? date[0] : date[2] + (date[2] < 100 ? 2000 : 0);
        owned(free) char *day =
            text_format("%04ld-%02ld-%02ldT00:00", year, date[year_first || reader->day_first],
                        date[year_first ? 2 : !reader->day_first]);
        if (!reader->first_date)
            reader->first_date = text_copy(day);
        if (!year_first && reader->day_first == reader->month_first &&
            strcmp(day, reader->first_date) != 0)
            return diag_fail(diag, -EINVAL,
                             "time: the day and month of '%.60s' are ambiguous; use YYYY-MM-DD",
                             cell);
        if (timestamp_parse_local(day, &midnight_s, NULL) == 0) {
            *ret_s += (double)midnight_s;
            return 0;
        }
    }
    return diag_fail(diag, -EINVAL,
                     "time: '%.60s' is neither seconds nor a time such as 2026-02-01 08:00:00",
                     cell);
}

static int read_tokens(const struct reader *reader, const struct csv_row *row, enum field field,
                       unsigned *ret, struct diag *diag)
{
    const char *cell = cell_at(reader, row, field);
    double count;

    if (!read_number(cell, reader->mark, &count) || count != floor(count) || count < 0 ||
        count > REQUEST_TOKENS_MAX)
        return diag_fail(diag, -EINVAL, "%s: '%.60s' is not a whole number up to %d",
                         fields[field].name, cell, REQUEST_TOKENS_MAX);
    *ret = (unsigned)fmax(count, 1);
    return 0;
}

static int add_request(struct csv_row *row, void *userdata, struct diag *diag)
{
    struct reader *reader = userdata;
    struct traced_request item;

    if (!is_request(reader, row))
        return 0;
    if (reader->header_row && row->used > reader->header_cells)
        return diag_fail(diag, -EINVAL, "line %zu: %zu cells, but the header has %zu", row->number,
                         row->used, reader->header_cells);
    if (read_time(reader, cell_at(reader, row, TIME), &item.at_s, diag) < 0 ||
        read_tokens(reader, row, TOKENS_IN, &item.tokens_in, diag) < 0 ||
        read_tokens(reader, row, TOKENS_OUT, &item.tokens_out, diag) < 0)
        return diag_prefix(diag, -EINVAL, "line %zu", row->number);
    ARRAY_RESERVE(reader->items, reader->count, reader->capacity);
    reader->items[reader->count++] = item;
    return 0;
}

static int by_time(const void *a, const void *b)
{
    const struct traced_request *left = a, *right = b;

    return (left->at_s > right->at_s) - (left->at_s < right->at_s);
}

int request_trace_parse(const char *bytes, size_t length, struct traced_request **ret,
                        size_t *ret_count, struct diag *diag)
{
    owned(csv_table_done) struct csv_table table = { .decoded = NULL };
    owned(reader_done) struct reader reader = { .columns = { 0, 1, 2 } };

    if (csv_table_init(&table, bytes, length, is_field, NULL, diag) < 0 ||
        csv_table_each(&table, survey, &reader, diag) < 0)
        return -EINVAL;
    if (!reader.mark)
        reader.mark = table.delimiter == ';' ? ',' : '.';
    if (csv_table_each(&table, add_request, &reader, diag) < 0)
        return -EINVAL;
    if (!reader.count)
        return diag_fail(diag, -EINVAL, "the trace has no requests");
    qsort(reader.items, reader.count, sizeof(*reader.items), by_time);
    /* A spreadsheet saves an unformatted date as days since 1900. These are 2009 to 2064. A longer
     * span than a month is more likely to be seconds since midnight. */
    double first = reader.items[0].at_s, last = reader.items[reader.count - 1].at_s;
    bool is_like_days = reader.may_be_days && first > 40000 && last < 60000;
    if (is_like_days && !reader.warning)
        reader.warning =
            text_format("reading the time %.5f as seconds, and not as a spreadsheet's date", first);
    if (is_like_days && last - first <= MONTH_DAYS)
        return diag_fail(diag, -EINVAL,
                         "time: %.5f could be a spreadsheet's date; format the column as a date, "
                         "or name it time_s if it has seconds",
                         first);
    for (size_t i = reader.count; i-- > 0;)
        reader.items[i].at_s -= reader.items[0].at_s;
    *ret = TAKE(reader.items);
    *ret_count = reader.count;
    return diag_fail(diag, 0, "%s", reader.warning ? reader.warning : "");
}
