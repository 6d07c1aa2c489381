#include "import/csv_table.h"

#include <csv.h>
#include <ctype.h>
#include <errno.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/keyword.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "import/cell.h"

enum { HEADER_ROWS = 20, HEADER_BYTES = 16 << 10 }; /* searched for the header */

#define DELIMITERS ",;\t|"

char *csv_simple_name(const char *name)
{
    char *simple = memory_new(strlen(name) + 1), *end = simple;

    for (const unsigned char *c = (const unsigned char *)name; *c; c++)
        if (isalnum(*c) || *c == '$' || *c >= 0x80)
            *end++ = (char)tolower(*c);
    return simple;
}

bool csv_is_summary(const char *label)
{
    if (isdigit((unsigned char)*label))
        return false;
    owned(free) char *simple = csv_simple_name(label);
    return *simple &&
           keyword_in(simple, "total totals grandtotal sum mean average avg median stdev stddev");
}

static void append_point(struct buffer *text, uint32_t point)
{
    static const uint8_t leads[] = { 0, 0xc0, 0xe0, 0xf0 };
    int rest = (point > 0x7f) + (point > 0x7ff) + (point > 0xffff);

    buffer_append(text, &(uint8_t){ leads[rest] | point >> 6 * rest }, 1);
    while (rest-- > 0)
        buffer_append(text, &(uint8_t){ 0x80 | (point >> 6 * rest & 0x3f) }, 1);
}

/* `bytes` begins with a byte order mark. A lone surrogate gives invalid UTF-8. */
static void append_utf16(struct buffer *text, const uint8_t *bytes, size_t length)
{
    size_t high = bytes[0] == 0xff, low = !high;

    for (size_t at = 2; at < length; at += 2) {
        uint32_t point = bytes[at + high] << 8 | bytes[at + low];
        uint32_t next = at + 2 < length ? bytes[at + 2 + high] << 8 | bytes[at + 2 + low] : 0;
        if ((point & 0xfc00) == 0xd800 && (next & 0xfc00) == 0xdc00) {
            point = 0x10000 + ((point & 0x3ff) << 10 | (next & 0x3ff));
            at += 2;
        }
        append_point(text, point);
    }
}

/* An undefined byte gives a NUL. */
static void append_windows_1252(struct buffer *text, const uint8_t *bytes, size_t length)
{
    static const uint16_t from_0x80[] = u"€\0‚ƒ„…†‡ˆ‰Š‹Œ\0Ž\0\0‘’“”•–—˜™š›œ\0žŸ";

    for (size_t at = 0; at < length; at++)
        append_point(text, (bytes[at] & 0xe0) == 0x80 ? from_0x80[bytes[at] - 0x80] : bytes[at]);
}

/* To UTF-8. NULL if the bytes are not text. iconv() would need modules from the host's C library,
 * which a portable build cannot load. */
static char *decode(const char *bytes, size_t length)
{
    owned(buffer_done) struct buffer decoded = BUFFER_EMPTY;
    size_t mark = length >= 3 && memcmp(bytes, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
    bool is_utf16 =
        length >= 2 && (memcmp(bytes, "\xff\xfe", 2) == 0 || memcmp(bytes, "\xfe\xff", 2) == 0);

    if (is_utf16 && length % 2)
        return NULL;
    if (is_utf16)
        append_utf16(&decoded, (const uint8_t *)bytes, length);
    else if (utf8_valid_length(bytes, length) == length)
        buffer_append(&decoded, bytes + mark, length - mark);
    else
        append_windows_1252(&decoded, (const uint8_t *)bytes + mark, length - mark);
    length = decoded.length;
    owned(free) char *text = buffer_text(&decoded);
    return utf8_valid_length(text, strlen(text)) == length ? TAKE(text) : NULL;
}

/* The most frequent one outside quotes in the first line. */
static char find_delimiter(const char *text)
{
    static const char choices[] = DELIMITERS;
    size_t counts[sizeof(choices)] = { 0 }, best = 0;

    for (bool is_quoted = false; *text && (is_quoted || !strchr("\r\n", *text)); text++) {
        const char *choice = is_quoted ? NULL : strchr(choices, *text);
        is_quoted ^= *text == '"';
        if (choice && ++counts[choice - choices] > counts[best])
            best = (size_t)(choice - choices);
    }
    return choices[best];
}

int csv_table_init(struct csv_table *table, const char *bytes, size_t length,
                   bool (*is_field)(const char *name, const void *userdata), const void *userdata,
                   struct diag *diag)
{
    unsigned best = 0;

    *table = (struct csv_table){ .decoded = decode(length ? bytes : "", length) };
    if (!table->decoded)
        return diag_fail(diag, -EINVAL, "not a text file; save the sheet as CSV");
    const char *text = table->text = table->decoded;
    for (size_t row = 0; *text && row < HEADER_ROWS; row++) {
        size_t size = 0;
        unsigned count = 0;
        for (bool is_quoted = false; text[size] && (is_quoted || !strchr("\r\n", text[size]));
             size++)
            is_quoted ^= text[size] == '"';
        owned(free) char *line = text_copy_length(text, size < HEADER_BYTES ? size : HEADER_BYTES);
        for (char *rest = line, *name; (name = strsep(&rest, DELIMITERS));)
            count += *name && is_field(name, userdata);
        if (count > best) {
            best = count;
            table->text = text;
            table->skipped = row;
        }
        text += size + (strncmp(text + size, "\r\n", 2) == 0 ? 2 : text[size] != 0);
    }
    table->delimiter = find_delimiter(table->text + strspn(table->text, "\r\n"));
    return 0;
}

void csv_table_donep(struct csv_table *table)
{
    free(table->decoded);
}

struct pass {
    int (*visit)(struct csv_row *row, void *userdata, struct diag *diag);
    void *userdata;
    struct diag *diag;
    struct csv_row row;
    size_t number;
    int terminator, result;
};

void csv_row_done(struct csv_row *row)
{
    for (size_t i = 0; i < row->count; i++)
        free(row->cells[i]);
    free(row->cells);
    *row = (struct csv_row){ .cells = NULL };
}

static void on_cell(void *text, size_t length, void *userdata)
{
    struct pass *pass = userdata;
    struct csv_row *row = &pass->row;

    if (pass->result == 0 && row->count == CSV_COLUMNS_MAX && length > 0)
        pass->result = diag_fail(pass->diag, -EINVAL, "more than %d columns", CSV_COLUMNS_MAX);
    if (pass->result < 0 || row->count == CSV_COLUMNS_MAX)
        return;
    ARRAY_RESERVE(row->cells, row->count, row->capacity);
    row->cells[row->count] = cell_trim(text ? text : "", length);
    if (*row->cells[row->count++])
        row->used = row->count;
}

static void on_row(int terminator, void *userdata)
{
    struct pass *pass = userdata;

    pass->number += pass->row.count || terminator != '\n' || pass->terminator != '\r';
    pass->terminator = terminator;
    pass->row.number = pass->number;
    if (pass->result == 0 && pass->row.used)
        pass->result = pass->visit(&pass->row, pass->userdata, pass->diag);
    csv_row_done(&pass->row);
}

int csv_table_each(const struct csv_table *table,
                   int (*visit)(struct csv_row *row, void *userdata, struct diag *diag),
                   void *userdata, struct diag *diag)
{
    struct pass pass = {
        .visit = visit, .userdata = userdata, .diag = diag, .number = table->skipped
    };
    size_t length = strlen(table->text);
    struct csv_parser parser;

    csv_init(&parser, CSV_STRICT | CSV_STRICT_FINI | CSV_REPALL_NL);
    csv_set_delim(&parser, (unsigned char)table->delimiter);
    csv_set_blk_size(&parser, 64 << 10);
    bool is_valid = csv_parse(&parser, table->text, length, on_cell, on_row, &pass) == length &&
                    csv_fini(&parser, on_cell, on_row, &pass) == 0;
    csv_free(&parser);
    csv_row_done(&pass.row);
    if (pass.result == 0 && !is_valid)
        return diag_fail(diag, -EINVAL, "row %zu: a quote is misplaced or not closed",
                         pass.number + 1);
    return pass.result;
}
