#include "store/history/job_index.h"

#include <inttypes.h>
#include <string.h>

#include "base/buffer.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "batch/batch_script.h"
#include "model/job/list_filter.h"
#include "store/files/database.h"
#include "store/inside.h"

enum { FEW_MATCHES = 2000 };
enum statement { FIND_BUCKET, ADD_BUCKET, COUNT, ADD_JOB, ADD_LABELS, STATEMENTS };

static const char *const sql[STATEMENTS] = {
    [FIND_BUCKET] = ("SELECT number FROM job_bucket"
                     " WHERE (uid, project, class, state, queue) = (?1, ?2, ?3, ?4, ?5)"),
    [ADD_BUCKET] = "INSERT INTO job_bucket VALUES (NULL, ?1, ?2, ?3, ?4, ?5, 0)",
    [COUNT] = "UPDATE job_bucket SET count = count + ?2 WHERE number = ?1",
    [ADD_JOB] = "INSERT INTO job_index VALUES (?1, ?2, ?3, ?4)",
    [ADD_LABELS] = ("INSERT INTO label_set VALUES (?1, ?3, 1, ?2, ?2) ON CONFLICT DO UPDATE"
                    " SET count = count + 1, first = min(first, ?2), last = max(last, ?2)"),
};

struct job_index {
    sqlite3 *database;
    sqlite3_stmt *statements[STATEMENTS];
    uint64_t bucket, uncounted; /* consecutive jobs of one bucket are counted together */
};

/* Labels are stored as \0 KEY \1 VALUE \0, so that a search for those bytes matches exactly. */
static void append_label(struct buffer *bytes, const Wafer__KeyValue *label)
{
    buffer_append(bytes, "", 1);
    buffer_format(bytes, "%s\1%s", label->key, label->value);
    buffer_append(bytes, "", 1);
}

/* ---- writing ---- */

int job_index_new(sqlite3 *database, struct job_index **ret, struct diag *diag)
{
    owned(job_index_free) struct job_index *index = NEW(struct job_index);

    index->database = database;
    for (int i = 0; i < STATEMENTS; i++) {
        int r = database_prepare(database, sql[i], &index->statements[i], diag);
        if (r < 0)
            return r;
    }
    *ret = TAKE(index);
    return 0;
}

struct job_index *job_index_free(struct job_index *index)
{
    for (int i = 0; index && i < STATEMENTS; i++)
        sqlite3_finalize(index->statements[i]);
    free(index);
    return NULL;
}

static void bind_bucket(sqlite3_stmt *statement, uint32_t uid, const Wafer__Job *view)
{
    database_bind(statement, 1, uid);
    database_bind_text(statement, 2, view->project ? view->project : "");
    database_bind(statement, 3, view->class_);
    database_bind(statement, 4, view->state);
    database_bind_text(statement, 5, view->queue ? view->queue : "");
}

static int find_bucket(struct job_index *index, uint32_t uid, const Wafer__Job *view, uint64_t *ret,
                       struct diag *diag)
{
    sqlite3_stmt *find = index->statements[FIND_BUCKET], *add = index->statements[ADD_BUCKET];

    bind_bucket(find, uid, view);
    int r = database_next(index->database, find, diag);
    if (r > 0)
        *ret = (uint64_t)sqlite3_column_int64(find, 0);
    sqlite3_reset(find);
    if (r != 0)
        return r;
    bind_bucket(add, uid, view);
    r = database_step(index->database, add, diag);
    *ret = (uint64_t)sqlite3_last_insert_rowid(index->database);
    return r;
}

int job_index_add(struct job_index *index, uint32_t uid, const Wafer__Job *view, struct diag *diag)
{
    owned(buffer_done) struct buffer labels = BUFFER_EMPTY;
    sqlite3_stmt *add = index->statements[ADD_JOB];
    uint64_t bucket = 0;
    int r = find_bucket(index, uid, view, &bucket, diag);

    if (r >= 0 && bucket != index->bucket)
        r = job_index_flush(index, diag);
    if (r < 0)
        return r;
    index->bucket = bucket;
    index->uncounted++;
    for (size_t i = 0; i < view->n_labels; i++)
        append_label(&labels, view->labels[i]);
    database_bind(add, 1, bucket);
    database_bind(add, 2, view->id);
    database_bind(add, 3, view->submitted_at ? (uint64_t)view->submitted_at->us : 0);
    database_bind_bytes(add, 4, labels.bytes, labels.length);
    r = database_step(index->database, add, diag);
    if (r < 0 || !labels.length)
        return r;
    add = index->statements[ADD_LABELS];
    database_bind(add, 1, bucket);
    database_bind(add, 2, view->id);
    database_bind_bytes(add, 3, labels.bytes, labels.length);
    return database_step(index->database, add, diag);
}

int job_index_flush(struct job_index *index, struct diag *diag)
{
    sqlite3_stmt *count = index->statements[COUNT];

    if (!index->uncounted)
        return 0;
    database_bind(count, 1, index->bucket);
    database_bind(count, 2, index->uncounted);
    index->uncounted = 0;
    return database_step(index->database, count, diag);
}

void job_index_forget(struct job_index *index)
{
    index->uncounted = 0;
}

int job_index_build(sqlite3 *database, struct diag *diag)
{
    owned(job_index_free) struct job_index *index = NULL;
    owned(sqlite3_finalize) sqlite3_stmt *jobs = NULL;
    int r = job_index_new(database, &index, diag);

    if (r >= 0)
        r = database_prepare(database, "SELECT id, uid, view FROM job", &jobs, diag);
    while (r >= 0 && (r = database_next(database, jobs, diag)) > 0) {
        Wafer__Job *view = wafer__job__unpack(NULL, (size_t)sqlite3_column_bytes(jobs, 2),
                                              sqlite3_column_blob(jobs, 2));
        Wafer__Job malformed = WAFER__JOB__INIT; /* indexed too: listing it reports the damage */
        malformed.id = (uint64_t)sqlite3_column_int64(jobs, 0);
        r = job_index_add(index, (uint32_t)sqlite3_column_int64(jobs, 1), view ? view : &malformed,
                          diag);
        wafer__job__free_unpacked(view, NULL);
    }
    return r < 0 ? r : job_index_flush(index, diag);
}

/* ---- searching ---- */

/* Append "1,5,9" to `numbers`, and count the jobs of these buckets. */
static int choose_buckets(sqlite3 *database, const struct store_job_query *query,
                          struct buffer *numbers, uint64_t *ret_count, struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *buckets = NULL;
    int r = database_prepare(database,
                             "SELECT number, uid, nullif(project, ''), class, state,"
                             " nullif(queue, ''), count FROM job_bucket",
                             &buckets, diag);

    *ret_count = 0;
    while (r >= 0 && (r = database_next(database, buckets, diag)) > 0) {
        Wafer__Job view = WAFER__JOB__INIT;
        view.has_uid = view.has_class_ = view.has_state = true;
        view.uid = (uint32_t)sqlite3_column_int64(buckets, 1);
        view.project = (char *)sqlite3_column_text(buckets, 2);
        view.class_ = (Wafer__Label__Level)sqlite3_column_int(buckets, 3);
        view.state = (Wafer__Job__State)sqlite3_column_int(buckets, 4);
        view.queue = (char *)sqlite3_column_text(buckets, 5);
        if (query->selects && !query->selects(query->userdata, &view))
            continue;
        buffer_format(numbers, "%s%lld", numbers->length ? "," : "",
                      sqlite3_column_int64(buckets, 0));
        *ret_count += (uint64_t)sqlite3_column_int64(buckets, 6);
    }
    return r;
}

/* User text enters a statement as hexadecimal digits only. */
static void append_blob(struct buffer *sql_text, const void *bytes, size_t length)
{
    buffer_append_text(sql_text, "x'");
    for (size_t i = 0; i < length; i++)
        buffer_format(sql_text, "%02x", ((const uint8_t *)bytes)[i]);
    buffer_append_text(sql_text, "'");
}

static void append_label_conditions(struct buffer *where, const struct store_job_query *query)
{
    for (size_t i = 0; i < query->label_count; i++) {
        owned(buffer_done) struct buffer label = BUFFER_EMPTY;
        append_label(&label, query->labels[i]);
        buffer_append_text(where, " AND instr(labels, ");
        append_blob(where, buffer_data(&label), label.length);
        buffer_append_text(where, ")");
    }
}

static void name_matches(sqlite3_context *context, int count, sqlite3_value **values)
{
    sqlite3_result_int(context, list_name_matches((const char *)sqlite3_value_text(values[0]),
                                                  (const char *)sqlite3_value_text(values[1])));
}

static void result_name(sqlite3_context *context, sqlite3_value *body, bool wants_given)
{
    static const char variable[] = "SLURM_JOB_NAME";
    const void *bytes = sqlite3_value_blob(body);
    size_t length = (size_t)sqlite3_value_bytes(body);
    bool may_differ = bytes && memmem(bytes, length, variable, strlen(variable));
    Wafer__JobSpec *spec = may_differ ? wafer__job_spec__unpack(NULL, length, bytes) : NULL;
    const char *given = spec ? batch_differing_name(spec) : NULL;

    if (given)
        sqlite3_result_text(context, wants_given ? given : spec->name, -1, SQLITE_TRANSIENT);
    wafer__job_spec__free_unpacked(spec, NULL);
}

static void spec_given_name(sqlite3_context *context, int count, sqlite3_value **values)
{
    result_name(context, values[0], true);
}

static void spec_name(sqlite3_context *context, int count, sqlite3_value **values)
{
    result_name(context, values[0], false);
}

void job_index_add_functions(sqlite3 *database)
{
    sqlite3_create_function(database, "spec_given_name", 1, SQLITE_UTF8, NULL, spec_given_name,
                            NULL, NULL);
    sqlite3_create_function(database, "spec_name", 1, SQLITE_UTF8, NULL, spec_name, NULL, NULL);
    sqlite3_create_function(database, "name_matches", 2, SQLITE_UTF8, NULL, name_matches, NULL,
                            NULL);
}

/* The index job_by_name serves the part of the pattern before its first wildcard. */
static char *name_condition(const char *pattern)
{
    owned(buffer_done) struct buffer literal = BUFFER_EMPTY, whole = BUFFER_EMPTY;
    size_t length = list_name_prefix(pattern);

    append_blob(&literal, pattern, length);
    append_blob(&whole, pattern, strlen(pattern));
    owned(free) char *prefix = buffer_text(&literal), *all = buffer_text(&whole);
    if (!pattern[length])
        return text_format("name = CAST(%s AS TEXT)", prefix);
    return text_format("name >= CAST(%s AS TEXT) AND name < CAST(%s || x'ff' AS TEXT)"
                       " AND name_matches(%s, name)",
                       prefix, prefix, all);
}

/* Whether `matches` has at most FEW_MATCHES rows. */
static int has_few(sqlite3 *database, const char *matches, bool *ret, struct diag *diag)
{
    owned(free) char *probe =
        text_format("SELECT count(*) FROM (%s LIMIT %d)", matches, FEW_MATCHES + 1);
    int64_t count = 0;
    int r = database_integer(database, probe, &count, diag);

    *ret = count <= FEW_MATCHES;
    return r;
}

int job_index_select_given(sqlite3 *database, char *const *names, size_t count, char **ret,
                           struct diag *diag)
{
    owned(buffer_done) struct buffer values = BUFFER_EMPTY;
    bool is_few = false;

    for (size_t i = 0; i < count; i++) {
        buffer_append_text(&values, i ? ", (CAST(" : "(CAST(");
        append_blob(&values, names[i], strlen(names[i]));
        buffer_append_text(&values, " AS TEXT))");
    }
    owned(free) char *list = buffer_text(&values);
    owned(free) char *matches = text_format(
        "WITH given (text) AS (VALUES %s) SELECT id AS named FROM job INDEXED BY job_by_name"
        " WHERE uid IN (SELECT uid FROM job_bucket) AND name IN (SELECT text FROM given"
        " UNION SELECT spec.name FROM given CROSS JOIN spec ON given_name = text)",
        list);
    int r = count ? has_few(database, matches, &is_few, diag) : 0;
    *ret = is_few ? TAKE(matches) : NULL;
    return r;
}

/* A few matches are looked up by their IDs. With many, each page would list them all, so the search
 * tests the name of each job instead, and soon has a page. */
static int append_named_jobs(sqlite3 *database, const char *buckets, const char *pattern,
                             struct buffer *from, struct diag *diag)
{
    owned(free) char *condition = name_condition(pattern);
    owned(free) char *matches =
        text_format("SELECT id AS named FROM job INDEXED BY job_by_name"
                    " WHERE uid IN (SELECT uid FROM job_bucket WHERE number IN (%s)) AND %s",
                    buckets, condition);
    bool is_few;
    int r = has_few(database, matches, &is_few, diag);

    if (is_few)
        buffer_format(from, "FROM (%s) CROSS JOIN job_index WHERE id = named AND", matches);
    else
        buffer_format(from,
                      "FROM job_index WHERE EXISTS"
                      " (SELECT 1 FROM job WHERE job.id = job_index.id AND %s) AND",
                      condition);
    return r;
}

/* What is known of the matching jobs before job_index is read. */
struct bounds {
    uint64_t count;
    uint64_t first, before; /* their ids, half-open */
};

static int narrow_by_labels(sqlite3 *database, const char *where, struct bounds *bounds,
                            struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *sets = NULL;
    owned(free) char *text =
        text_format("SELECT sum(count), min(first), max(last) + 1 FROM label_set WHERE %s", where);
    int r = database_prepare(database, text, &sets, diag);

    if (r >= 0)
        r = database_next(database, sets, diag);
    if (r <= 0)
        return r;
    uint64_t end = (uint64_t)sqlite3_column_int64(sets, 2);
    bounds->count = (uint64_t)sqlite3_column_int64(sets, 0);
    bounds->first = max_u64(bounds->first, (uint64_t)sqlite3_column_int64(sets, 1));
    bounds->before = end < bounds->before ? end : bounds->before;
    return 0;
}

/* Read as many rows as `*count` lacks, and lower `*before` to the last id. The index has no time of
 * the end. Returns 1 if a job was skipped for that, so that more rows are needed. */
static int emit_rows(struct store *store, const struct store_job_query *query, const char *from,
                     uint64_t *before, uint64_t *count, struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *ids = NULL;
    owned(free) char *text =
        text_format("SELECT id %s AND id < %" PRIu64 " ORDER BY id DESC LIMIT %zu", from, *before,
                    query->limit - *count);
    int r = database_prepare(store->reader, text, &ids, diag), skipped = 0;

    while (r >= 0 && (r = database_next(store->reader, ids, diag)) > 0) {
        Wafer__Job *view;
        *before = (uint64_t)sqlite3_column_int64(ids, 0);
        r = store_history_view(store, *before, &view, diag);
        if (r < 0)
            return r;
        bool is_late = query->has_ended_before &&
                       (!view->ended_at || view->ended_at->us >= query->ended_before_us);
        if (!is_late)
            query->each(query->userdata, view);
        wafer__job__free_unpacked(view, NULL);
        skipped |= is_late;
        *count += !is_late;
    }
    return r < 0 ? r : skipped;
}

/* Count the jobs submitted since `since_us`, among the `bounds->count` that match `where`. A row
 * that is counted costs more than one that is skipped, so a job from the middle decides which side
 * to count. If most jobs match, a plain scan is faster than a range for each bucket; the + asks for
 * that. */
static int count_since(sqlite3 *database, const char *where, int64_t since_us,
                       const struct bounds *bounds, int64_t *ret, struct diag *diag)
{
    owned(free) char *probe = text_format(
        "SELECT coalesce((SELECT submitted_us FROM job_index WHERE %s AND id >= %" PRIu64
        " LIMIT 1), 0)",
        where, bounds->first / 2 + bounds->before / 2);
    int64_t middle_us = 0, table_count = 0;
    int r = database_integer(database, probe, &middle_us, diag);

    if (r >= 0)
        r = database_integer(database, "SELECT coalesce(sum(count), 0) FROM job_bucket",
                             &table_count, diag);
    if (r < 0)
        return r;
    bool counts_older = middle_us >= since_us,
         is_most = bounds->count > (uint64_t)table_count / 4 * 3;
    owned(free) char *text =
        text_format("SELECT count(*) FROM job_index WHERE submitted_us %s %" PRId64
                    " AND %s%s AND %sid >= %" PRIu64,
                    counts_older ? "<" : ">=", since_us, is_most ? "+" : "", where,
                    is_most ? "+" : "", bounds->first);
    r = database_integer(database, text, ret, diag);
    if (r >= 0 && counts_older)
        *ret = (int64_t)bounds->count - *ret;
    return r;
}

int store_history_jobs(struct store *store, const struct store_job_query *query,
                       uint64_t *ret_total, struct diag *diag)
{
    owned(buffer_done) struct buffer numbers = BUFFER_EMPTY;
    owned(buffer_done) struct buffer conditions = BUFFER_EMPTY, all = BUFFER_EMPTY;
    struct bounds bounds = { .first = query->first, .before = query->before };
    uint64_t count = 0;
    int64_t rest = 0;
    int r = choose_buckets(store->reader, query, &numbers, &bounds.count, diag);

    if (r < 0)
        return r;
    owned(free) char *list = buffer_text(&numbers);
    buffer_format(&conditions, "bucket IN (%s)", list);
    append_label_conditions(&conditions, query);
    owned(free) char *where = buffer_text(&conditions);
    if (query->label_count && ret_total) /* a page reads too little of the index to gain from it */
        r = narrow_by_labels(store->reader, where, &bounds, diag);
    if (!query->name)
        buffer_append_text(&all, "FROM job_index WHERE");
    else if (r >= 0)
        r = append_named_jobs(store->reader, list, query->name, &all, diag);
    buffer_format(&all, " submitted_us >= %" PRId64 " AND %s AND id >= %" PRIu64, query->since_us,
                  where, bounds.first);
    if (query->has_ended_before)
        buffer_format(&all, " AND submitted_us < %" PRId64, query->ended_before_us);
    owned(free) char *from = buffer_text(&all);
    while (r >= 0 && (r = emit_rows(store, query, from, &bounds.before, &count, diag)) > 0)
        continue;
    if (r < 0 || !ret_total)
        return r;
    if (count == query->limit && (query->before < INT64_MAX || query->first || query->name)) {
        owned(free) char *text =
            text_format("SELECT count(*) %s AND id < %" PRIu64, from, bounds.before);
        r = database_integer(store->reader, text, &rest, diag);
    } else if (count == query->limit && query->since_us > 0) {
        r = count_since(store->reader, where, query->since_us, &bounds, &rest, diag);
        rest = rest > (int64_t)count ? rest - (int64_t)count : 0;
    } else if (count == query->limit && bounds.count > count) {
        rest = (int64_t)(bounds.count - count);
    }
    *ret_total = count + (uint64_t)rest;
    return r;
}
