/* A trace with named columns: CSV, or the output of sacct --parsable or --parsable2. */
#include <csv.h>
#include <errno.h>
#include <fnmatch.h>
#include <math.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/decimal.h"
#include "base/digest.h"
#include "base/duration.h"
#include "base/keyword.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/number.h"
#include "base/timestamp.h"
#include "replay/trace_inside.h"

enum { FIELDS_MAX = 512, ROW_LINES_MAX = 100 };

enum column {
    SUBMIT,
    RUN,
    START,
    END,
    SYSTEMS,
    LIMIT,
    LIMIT_MINUTES,
    ID,
    USER,
    QUEUE,
    PROJECT,
    QOS,
    ELIGIBLE, /* read only with `uses_states` */
    STATE,
    /* A row may end before these, and an invalid value is an unknown one. */
    ALLOCATED_TRES,
    REQUESTED_TRES,
    ALLOCATED_CPUS,
    REQUESTED_CPUS,
    REQUESTED_MEMORY,
    NODES,
    COLUMNS
};

#define NODE_COLUMNS "nnodes alloc_nodes nodes num_nodes"
#define GPU_COLUMNS  "num_gpus gpus gpu_num"
#define TRES_COLUMN  "alloc_tres"

/* The names of each column. If a header has several, the first group wins. */
static const char *const names[COLUMNS][2] = {
    [SUBMIT] = { "submit submit_time submitted submitted_at submitted_time submission_time",
                 "timestamp" },
    [RUN] = { "elapsed elapsed_raw", "duration run_time" },
    [START] = { "start", "start_time started_at" },
    [END] = { "end", "end_time ended_at" },
    [SYSTEMS] = { "systems num_gpus nnodes alloc_nodes", "nodes num_nodes gpus gpu_num procs" },
    [LIMIT] = { "time_limit", "limit requested_time" },
    [LIMIT_MINUTES] = { "time_limit_raw", "" },
    [ID] = { "job_id_raw", "job_id" },
    [USER] = { "user user_name", "uid user_id" },
    [QUEUE] = { "partition queue", "cluster" },
    [PROJECT] = { "account", "project" },
    [QOS] = { "qos", "" },
    [ELIGIBLE] = { "eligible eligible_time", "" },
    [STATE] = { "state", "" },
    [ALLOCATED_TRES] = { TRES_COLUMN, "" },
    [REQUESTED_TRES] = { "req_tres", "" },
    [ALLOCATED_CPUS] = { "alloc_cpus ncpus", "cpus num_cpus cpu_num" },
    [REQUESTED_CPUS] = { "req_cpus", "" },
    [REQUESTED_MEMORY] = { "req_mem", "" },
    [NODES] = { NODE_COLUMNS, "" },
};

#define SEPARATOR_HINT                                                                             \
    "; sacct does not escape a | in a value, so export fewer columns, or give it a tab as "        \
    "--delimiter"

#define NO_TIME     "None Unknown"
#define OPEN_STATES "PENDING RUNNING SUSPENDED CONFIGURING PD R S CF"

/* The names of the column SYSTEMS if each GPU is a system. */
static const char *const per_gpu_names[2] = { TRES_COLUMN, GPU_COLUMNS };

struct trace_table {
    struct csv_parser parser;
    char *fields[FIELDS_MAX]; /* of the current row */
    size_t count, header_count;
    bool is_complete;
    bool is_sacct;            /* unquoted, so a separator in a job name shifts the fields */
    bool may_group_by_points; /* its separator is that of spreadsheets which write 3.600,5 */
    unsigned row_lines;       /* a quoted field may span lines */
    int places[COLUMNS];      /* -1: absent */
    char *titles[COLUMNS];
    struct map users, labels; /* hash of the name -> its number */
};

static void on_field(void *text, size_t length, void *userdata)
{
    struct trace_table *table = userdata;

    if (table->count < FIELDS_MAX)
        table->fields[table->count++] = text_copy_length(length ? text : "", length);
}

static void on_row(int terminator, void *userdata)
{
    (void)terminator;
    ((struct trace_table *)userdata)->is_complete = true;
}

static void feed(struct trace_table *table, const struct line *line)
{
    csv_parse(&table->parser, line->text, line->length, on_field, on_row, table);
    csv_parse(&table->parser, "\n", 1, on_field, on_row, table);
    table->row_lines++;
}

static void clear_row(struct trace_table *table)
{
    while (table->count)
        free(table->fields[--table->count]);
    table->is_complete = false;
    table->row_lines = 0;
}

void trace_table_free(struct trace_table *table)
{
    size_t cursor = 0;

    if (!table)
        return;
    clear_row(table);
    for (int i = 0; i < COLUMNS; i++)
        free(table->titles[i]);
    for (void *number; (number = map_next(&table->users, &cursor));)
        free(number);
    map_done(&table->users);
    cursor = 0;
    for (void *number; (number = map_next(&table->labels, &cursor));)
        free(number);
    map_done(&table->labels);
    csv_free(&table->parser);
    free(table);
}

/* ---- the header ---- */

static int find_column(const struct trace_table *table, const char *const groups[static 2])
{
    for (size_t group = 0; group < ELEMENTS(names[0]); group++)
        for (size_t i = 0; i < table->count; i++)
            if (keyword_in(table->fields[i], groups[group]))
                return (int)i;
    return -1;
}

/* Whether the column counts towards a header, and each row must then have it. */
static bool is_essential(enum column column, const struct trace_options *options)
{
    return column < ELIGIBLE || (column <= STATE && options->uses_states);
}

static int is_blank(unsigned char c)
{
    return c == ' ';
}

/* NULL unless the line names at least two columns. */
static struct trace_table *read_header(const struct line *line, char separator,
                                       const struct trace_options *options)
{
    struct trace_table *table = NEW(struct trace_table);
    int found = 0;

    csv_init(&table->parser, CSV_REPALL_NL);
    csv_set_delim(&table->parser, (unsigned char)separator);
    csv_set_space_func(&table->parser, is_blank);
    feed(table, line);
    for (enum column i = 0; i < COLUMNS; i++) {
        table->places[i] =
            find_column(table, i == SYSTEMS && options->per_gpu ? per_gpu_names : names[i]);
        if (i == ELIGIBLE && !options->uses_states)
            table->places[i] = -1;
        if (table->places[i] >= 0) {
            table->titles[i] = text_copy(table->fields[table->places[i]]);
            found += is_essential(i, options);
        }
    }
    if (found < 2) {
        trace_table_free(table);
        return NULL;
    }
    /* sacct does not quote, and a job name may contain a quotation mark. */
    table->is_sacct = separator == '|' && table->titles[ID] && !strchr(line->text, '"');
    table->may_group_by_points = separator == ';' || separator == '\t';
    if (table->is_sacct)
        csv_set_quote(&table->parser, 0);
    table->header_count = table->count;
    clear_row(table);
    return table;
}

struct trace_table *trace_table_new(const struct line *line, const struct trace_options *options,
                                    const char **ret_missing)
{
    struct trace_table *table = NULL;

    for (const char *separator = ",|;\t"; !table && *separator; separator++)
        if (strchr(line->text, *separator))
            table = read_header(line, *separator, options);
    if (!table)
        return NULL;
    if (!table->titles[SUBMIT])
        *ret_missing = "submit time (Submit or timestamp)";
    else if (!table->titles[RUN] && !(table->titles[START] && table->titles[END]))
        *ret_missing = "run time (Elapsed, duration, or Start and End)";
    else if (!table->titles[SYSTEMS])
        *ret_missing = options->per_gpu
                           ? "GPUs (AllocTRES or num_gpus)"
                           : "job size (NNodes, systems or num_gpus, or AllocTRES with --per-gpu)";
    else
        return table;
    trace_table_free(table);
    return NULL;
}

/* ---- values: each parser returns -1 for an invalid one ---- */

/* Rounded down. A decimal comma is accepted unless it could separate thousands. */
static int64_t parse_number(const char *text)
{
    owned(free) char *copy = text_copy(text);
    char *comma = strchr(copy, ',');
    struct number number;
    int64_t value;

    if (comma && strspn(comma + 1, "0123456789") != 3) {
        for (char *p = copy; p < comma; p++)
            if (*p == '.') /* 6.600,5 */
                *p = ',';
        *comma = '.';
    }
    const char *rest = number_scan(copy + (*copy == '+'),
                                   NUMBER_EXPONENT | NUMBER_GROUPED | NUMBER_PADDED, &number);
    if (!rest || *rest)
        return -1;
    for (number.cut = false; number.exponent < 0; number.exponent++)
        number.digits /= 10;
    return number_times(&number, 1, NUMBER_EXACT, &value) < 0 || value > INT64_MAX / 1024 ? -1
                                                                                          : value;
}

/* sacct abbreviates 2048 nodes as 2K. */
static int64_t parse_systems(const char *text)
{
    size_t length = strcspn(text, "K");
    int64_t micro;

    if (strcmp(text + length, "K") != 0)
        return parse_number(text);
    owned(free) char *digits = text_copy_length(text, length);
    return decimal_parse(digits, &micro, NULL) < 0 || micro < 0 || micro > INT64_MAX / 1024
               ? -1
               : micro * 1024 / 1000000;
}

/* "cpu=8,gres/gpu:a100=2,gres/gpu=2" has two GPUs. A site may record only the counts by type. */
static int64_t parse_tres_gpus(const char *text)
{
    static const char all[] = "gres/gpu=", typed[] = "gres/gpu:";
    owned(free) char *copy = text_copy(text);
    int64_t sum = 0;

    for (char *rest = copy, *item; *text && (item = strsep(&rest, ","));) {
        const char *equals = strchr(item, '=');
        if (!equals)
            return -1;
        if (strncmp(item, all, strlen(all)) == 0)
            return parse_systems(equals + 1);
        int64_t count = strncmp(item, typed, strlen(typed)) == 0 ? parse_systems(equals + 1) : 0;
        if (count < 0 || count > UINT32_MAX)
            return -1;
        sum += count;
    }
    return sum;
}

/* Memory as Slurm prints it, such as 62.50G. Its unit is MiB unless a letter follows. */
static int64_t parse_memory(const char *text)
{
    static const char units[] = "KMGTP";
    size_t length = strcspn(text, units);
    owned(free) char *digits = text_copy_length(text, length);
    int64_t micro;

    if ((text[length] && text[length + 1]) || decimal_parse(digits, &micro, NULL) < 0 || micro < 0)
        return -1;
    int power = (int)(strchr(units, text[length] ?: 'M') - units) + 1;
    double bytes = ceil(ldexp((double)micro / 1e6, 10 * power));
    return bytes < 0x1p63 ? (int64_t)bytes : -1;
}

/* The value after `key` in a list such as "cpu=8,mem=64G". */
static int64_t parse_tres(const char *text, const char *key, int64_t (*parse)(const char *))
{
    for (const char *item = text; *item; item += *item == ',') {
        size_t length = strcspn(item, ",");
        if (strncmp(item, key, strlen(key)) == 0) {
            owned(free) char *value = text_copy_length(item + strlen(key), length - strlen(key));
            return parse(value);
        }
        item += length;
    }
    return -1;
}

static int64_t parse_seconds(const char *text)
{
    int64_t seconds = parse_number(text), us;

    if (seconds >= 0)
        return seconds;
    if (*text == '0' && !text[strspn(text, "0:")])
        return 0;
    return duration_parse(text, &us, NULL) < 0 ? -1 : us / SECOND_US;
}

/* A time without a zone is read as UTC, because only differences matter. */
static int64_t parse_time(const char *text)
{
    owned(free) char *utc = text_format("%sZ", text);
    int64_t us;

    if (timestamp_parse(utc, &us, NULL) == 0 || timestamp_parse(text, &us, NULL) == 0)
        return us < 0 ? -1 : us / SECOND_US;
    /* A fraction suggests a spreadsheet's day number, and twelve digits suggest milliseconds. */
    int64_t seconds = parse_number(text);
    const char *point = strpbrk(text, ".,");
    bool is_day = point && point[1 + strspn(point + 1, "0")] && seconds > 30000 &&
                  seconds < 60000 && strlen(point) > 4;
    return is_day || seconds >= 100000000000 ? -1 : seconds;
}

/* ---- rows ---- */

static const char *field(const struct trace_table *table, enum column column)
{
    int place = table->places[column];

    return place < 0 || (size_t)place >= table->count ? "" : table->fields[place];
}

static int64_t read_systems(const struct trace_table *table)
{
    const char *text = field(table, SYSTEMS);

    return table->places[SYSTEMS] == table->places[ALLOCATED_TRES] ? parse_tres_gpus(text)
                                                                   : parse_systems(text);
}

static enum trace_unit unit_of(const struct trace_table *table)
{
    if (keyword_in(table->titles[SYSTEMS], GPU_COLUMNS " " TRES_COLUMN))
        return TRACE_UNIT_GPU;
    return keyword_in(table->titles[SYSTEMS], NODE_COLUMNS) ? TRACE_UNIT_NODE : TRACE_UNIT_UNKNOWN;
}

/* Slurm limits and bills what it allocates, which may exceed the request. */
static int64_t read_cpus(const struct trace_table *table)
{
    int64_t cpus = parse_tres(field(table, ALLOCATED_TRES), "cpu=", parse_systems);

    if (cpus <= 0)
        cpus = parse_systems(field(table, ALLOCATED_CPUS));
    if (cpus <= 0)
        cpus = parse_tres(field(table, REQUESTED_TRES), "cpu=", parse_systems);
    return cpus > 0 ? cpus : parse_systems(field(table, REQUESTED_CPUS));
}

static int64_t read_nodes(const struct trace_table *table)
{
    int64_t nodes = parse_systems(field(table, NODES));

    return nodes > 0 ? nodes : parse_tres(field(table, ALLOCATED_TRES), "node=", parse_systems);
}

/* ReqMem is the job's total, unless it ends in c (per CPU) or n (per node), as in older releases.
 */
static int64_t read_requested_memory(const struct trace_table *table, int64_t cpus)
{
    const char *text = field(table, REQUESTED_MEMORY);
    size_t length = strcspn(text, "cn");
    owned(free) char *size = text_copy_length(text, length);
    int64_t count = !text[length] ? 1 : text[length] == 'c' ? cpus : read_nodes(table);
    int64_t each = parse_memory(size), bytes;

    return count <= 0 || each <= 0 || ckd_mul(&bytes, each, count) ? -1 : bytes;
}

static int64_t read_memory(const struct trace_table *table, int64_t cpus)
{
    int64_t bytes = parse_tres(field(table, ALLOCATED_TRES), "mem=", parse_memory);

    if (bytes <= 0)
        bytes = parse_tres(field(table, REQUESTED_TRES), "mem=", parse_memory);
    return bytes > 0 ? bytes : read_requested_memory(table, cpus);
}

/* Negative if the row has no valid start. */
static int64_t read_wait(const struct trace_table *table, int64_t submit_s)
{
    int64_t start_s = table->titles[START] ? parse_time(field(table, START)) : -1;

    return start_s < 0 ? -1 : start_s - submit_s;
}

/* The place of `name` in `list`, from 1. A new name is appended. An empty one gives 0. */
static int64_t number_of(struct map *known, char ***list, size_t *count, size_t *capacity,
                         const char *name)
{
    if (!*name)
        return 0;
    uint64_t key = hash64(name, strlen(name));
    int64_t *number = map_get(known, key);
    if (!number) {
        ARRAY_RESERVE(*list, *count, *capacity);
        (*list)[(*count)++] = text_copy(name);
        number = NEW(int64_t);
        *number = (int64_t)*count;
        map_put(known, key, number);
    }
    return *number;
}

static int64_t label_number(struct trace_table *table, struct trace *trace, enum column column)
{
    return number_of(&table->labels, &trace->labels, &trace->label_count, &trace->label_capacity,
                     field(table, column));
}

/* Returns the column with an invalid value, or COLUMNS. */
static enum column read_times(const struct trace_table *table, struct trace_entry *entry)
{
    entry->submit_s = parse_time(field(table, SUBMIT));
    if (entry->submit_s < 0)
        return SUBMIT;
    if (*field(table, ELIGIBLE)) {
        int64_t eligible_s = parse_time(field(table, ELIGIBLE));
        if (eligible_s < 0)
            return ELIGIBLE;
        entry->delay_s = max_i64(eligible_s - entry->submit_s, 0);
    }
    if (table->titles[RUN]) {
        entry->run_s = parse_seconds(field(table, RUN));
        if (entry->run_s < 0)
            return RUN;
    } else if (!keyword_in(field(table, START), NO_TIME) &&
               !keyword_in(field(table, END), NO_TIME)) {
        int64_t start_s = parse_time(field(table, START)), end_s = parse_time(field(table, END));
        if (start_s < 0 || end_s < start_s)
            return start_s < 0 ? START : END;
        entry->run_s = end_s - start_s;
    }
    enum column limit = table->titles[LIMIT] ? LIMIT : LIMIT_MINUTES;
    const char *text = field(table, limit);
    entry->lacks_limit = !*text || keyword_in(text, "UNLIMITED Partition_Limit INVALID");
    if (entry->lacks_limit)
        entry->request_s = entry->run_s;
    else
        entry->request_s = limit == LIMIT ? parse_seconds(text) : parse_number(text) * 60;
    return entry->request_s < 0 ? limit : COLUMNS;
}

/* A spreadsheet's error values begin like a comment. */
static bool is_comment(const char *first_field)
{
    return *first_field == '#' &&
           !keyword_in(first_field, "#N/A #REF! #VALUE! #NAME? #DIV/0! #NUM! #NULL!");
}

static bool is_open(const struct trace_table *table)
{
    return keyword_in(field(table, STATE), OPEN_STATES) || keyword_in(field(table, END), "Unknown");
}

/* Why `uses_states` leaves the row out, or TRACE_CAUSES. */
static enum trace_cause state_omission(const struct trace_table *table)
{
    if (is_open(table))
        return TRACE_NOT_ENDED;
    return keyword_in(field(table, ELIGIBLE), NO_TIME) ? TRACE_NOT_ELIGIBLE : TRACE_CAUSES;
}

/* The column in which a value such as 3.600 has two readings, or COLUMNS. */
static enum column find_ambiguous(const struct trace_table *table)
{
    for (enum column i = SUBMIT; table->may_group_by_points && i <= LIMIT_MINUTES; i++)
        if (fnmatch("[1-9]?([0-9])?([0-9]).[0-9][0-9][0-9]", field(table, i), FNM_EXTMATCH) == 0)
            return i;
    return COLUMNS;
}

static void read_row(struct trace_table *table, struct trace *trace, const struct line *line)
{
    size_t filled = table->count;

    while (filled && !*table->fields[filled - 1])
        filled--;
    if (!filled || is_comment(table->fields[0]))
        return;
    bool is_misaligned = table->is_sacct && table->count != table->header_count;
    for (enum column i = 0; i < COLUMNS; i++)
        is_misaligned |= is_essential(i, &trace->options) && table->places[i] >= (int)table->count;
    if (is_misaligned || filled > table->header_count) {
        bool has_surplus = table->is_sacct && table->count > table->header_count;
        trace_malformed(trace, line, "%zu fields, but the header has %zu%s", table->count,
                        table->header_count, has_surplus ? SEPARATOR_HINT : "");
        return;
    }
    const char *id = field(table, ID);
    /* A step has no partition, unlike a job whose ID a spreadsheet wrote as 7.0. */
    bool is_step = (!*field(table, QUEUE) || parse_number(id) < 0) && strspn(id, "0123456789") &&
                   id[strspn(id, "0123456789_+")] == '.' &&
                   keyword_in(table->titles[SYSTEMS], "NNodes AllocNodes AllocTRES");
    trace->has_steps |= is_step;
    if (is_step || strcmp(field(table, SUBMIT), table->titles[SUBMIT]) == 0)
        return; /* a Slurm job step, or a repeated header */
    enum trace_cause omission = trace->options.uses_states ? state_omission(table) : TRACE_CAUSES;
    if (omission != TRACE_CAUSES) {
        trace_omit(trace, line, omission);
        return;
    }

    enum column ambiguous = find_ambiguous(table);
    if (ambiguous != COLUMNS) {
        trace_malformed(trace, line, "ambiguous %.20s \"%s\"; write whole numbers without points",
                        table->titles[ambiguous], field(table, ambiguous));
        return;
    }
    struct trace_entry entry = { .id = strchr(id, '_') ? -1 : parse_number(id) };
    entry.systems = entry.width = read_systems(table);
    enum column bad = entry.systems < 0 ? SYSTEMS : read_times(table, &entry);
    if (bad != COLUMNS) {
        trace_malformed(trace, line, "invalid %.20s \"%.30s\"%s", table->titles[bad],
                        field(table, bad),
                        bad == SUBMIT || bad == ELIGIBLE ? "; use YYYY-MM-DD HH:MM:SS" : "");
        return;
    }
    if (trace->unit == TRACE_UNIT_NODE && !trace->ignores_gpus)
        trace->ignores_gpus = parse_tres_gpus(field(table, ALLOCATED_TRES)) > 0;
    /* A spreadsheet's error value identifies no job. */
    entry.id_hash = *id && *id != '#' ? hash64(id, strlen(id)) : 0;
    entry.is_running = is_open(table);
    entry.wait_s = read_wait(table, entry.submit_s);
    entry.cpus = read_cpus(table);
    entry.host_memory_bytes = read_memory(table, entry.cpus);
    if (entry.id < 0)
        entry.id = (int64_t)line->number;
    entry.user = number_of(&table->users, &trace->users, &trace->user_count, &trace->user_capacity,
                           field(table, USER));
    entry.project = label_number(table, trace, PROJECT);
    entry.qos = label_number(table, trace, QOS);
    if (*field(table, QUEUE))
        entry.queue = trace_queue(trace, field(table, QUEUE));
    trace_add(trace, line, &entry);
}

int trace_table_read(struct trace_table *table, struct trace *trace, struct lines *lines,
                     const char *name, struct diag *diag)
{
    struct line line;
    uint64_t first = 0;
    int r = 0;

    bool has_tres = table->titles[ALLOCATED_TRES] || table->titles[REQUESTED_TRES];
    trace->has_cpus = has_tres || table->titles[ALLOCATED_CPUS] || table->titles[REQUESTED_CPUS];
    trace->has_memory = has_tres || table->titles[REQUESTED_MEMORY];
    trace->unit = unit_of(table);
    while (table->row_lines < ROW_LINES_MAX && !trace_is_too_long(trace) &&
           (r = lines_next(lines, &line, diag)) > 0) {
        if (line.is_cut || strlen(line.text) != line.length) {
            trace_malformed(trace, &line, "more than %d bytes, or a NUL character", LINE_MAX_BYTES);
            continue;
        }
        if (!table->row_lines)
            first = line.number;
        feed(table, &line);
        if (table->is_complete) {
            read_row(table, trace, &line);
            clear_row(table);
        }
    }
    if (r >= 0 && table->row_lines)
        return diag_fail(diag, -EBADMSG, "%s:%llu: a quoted field is not closed", name,
                         (unsigned long long)first);
    return r;
}
