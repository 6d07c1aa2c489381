#include "store/history/caller_totals.h"

#include <inttypes.h>

#include "base/duration.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "model/message.h"
#include "store/files/database.h"

enum { TOKENS_PER_DAY = 20, LISTED_MAX = 2000 }; /* TOKENS_PER_DAY applies to each user */

#define NUMBERS(...)                                                                               \
    (const uint64_t[]){ __VA_ARGS__ }, ELEMENTS(((const uint64_t[]){ __VA_ARGS__ }))

static int prepare(sqlite3 *database, const char *sql, const uint64_t *numbers, size_t count,
                   sqlite3_stmt **ret, struct diag *diag)
{
    int r = database_prepare(database, sql, ret, diag);

    for (size_t i = 0; r >= 0 && i < count; i++)
        database_bind(*ret, (int)i + 1, numbers[i]);
    return r;
}

/* `text` is the parameter after the numbers, or NULL. */
static int run(sqlite3 *database, const char *sql, const uint64_t *numbers, size_t count,
               const char *text, struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r = prepare(database, sql, numbers, count, &statement, diag);

    if (r >= 0 && text)
        database_bind_text(statement, (int)count + 1, text);
    return r < 0 ? r : database_step(database, statement, diag);
}

static uint64_t column(sqlite3_stmt *row, int index)
{
    return (uint64_t)sqlite3_column_int64(row, index);
}

int caller_totals_position(struct series_file *file, uint64_t service, struct log_position *ret,
                           struct diag *diag)
{
    sqlite3 *database = series_file_database(file);
    owned(sqlite3_finalize) sqlite3_stmt *row = NULL;
    int r = prepare(database, "SELECT worker, accounted, day FROM caller_log WHERE service = ?1",
                    NUMBERS(service), &row, diag);

    if (r >= 0 && (r = database_next(database, row, diag)) > 0)
        *ret =
            (struct log_position){ (long)column(row, 0), column(row, 1), (int64_t)column(row, 2) };
    return r;
}

/* A user's access tokens beyond TOKENS_PER_DAY count as token 0. */
static int add_total(sqlite3 *database, const struct caller_update *update,
                     const struct caller_total *total, struct diag *diag)
{
    return run(
        database,
        "INSERT INTO caller SELECT ?1, ?2, ?3, iif(count(*) < ?9, ?4, 0), ?5, ?6, ?7, ?8, ?10"
        " FROM caller WHERE service = ?1 AND day = ?2 AND uid = ?3 AND token NOT IN (0, ?4)"
        " ON CONFLICT DO UPDATE SET requests = requests + ?5, errors = errors + ?6,"
        " rejected = rejected + ?7, busy_ms = busy_ms + ?8",
        NUMBERS(update->service, (uint64_t)update->position.day, total->uid, total->token,
                total->requests, total->errors, total->rejected, total->busy_ms, TOKENS_PER_DAY),
        total->token_name, diag);
}

int caller_totals_add(struct series_file *file, const struct caller_update *update, int64_t now_us,
                      struct diag *diag)
{
    sqlite3 *database = series_file_database(file);
    const struct log_position *at = &update->position;
    int r = database_run(database, "PRAGMA synchronous=NORMAL; BEGIN IMMEDIATE", diag);

    if (r >= 0)
        r = run(database,
                "INSERT INTO caller_log VALUES (?1, ?2, ?3, ?4, ?5)"
                " ON CONFLICT DO UPDATE SET worker = ?2, accounted = ?3, day = ?4",
                NUMBERS(update->service, (uint64_t)at->worker, at->accounted, (uint64_t)at->day,
                        (uint64_t)now_us),
                NULL, diag);
    for (size_t i = 0; r >= 0 && i < update->count; i++)
        r = add_total(database, update, &update->totals[i], diag);
    if (r >= 0 && update->has_gap)
        r = run(
            database,
            "INSERT INTO caller_gap VALUES (?1, ?2, ?3, ?4)"
            " ON CONFLICT DO UPDATE SET first_day = min(first_day, ?3), missing = missing + ?4",
            NUMBERS(update->service, (uint64_t)at->day, (uint64_t)update->gap_day, update->missing),
            NULL, diag);
    if (r >= 0)
        r = database_run(database, "COMMIT", diag);
    if (r < 0)
        sqlite3_exec(database, "ROLLBACK", NULL, NULL, NULL);
    return r;
}

int caller_totals_prune(struct series_file *file, const char *kept, int64_t today,
                        struct diag *diag)
{
    owned(free) char *sql = text_format(
        "DELETE FROM caller WHERE service NOT IN (%s) OR day <= %" PRId64 ";"
        "DELETE FROM caller_gap WHERE service NOT IN (%s) OR day <= %" PRId64 ";"
        "DELETE FROM caller_log WHERE service NOT IN (%s); PRAGMA wal_checkpoint(TRUNCATE)",
        kept, today - CALLER_DAYS, kept, today - CALLER_DAYS, kept);

    return database_run(series_file_database(file), sql, diag);
}

static Wafer__ServiceCallers__Caller *caller_new(sqlite3_stmt *row)
{
    Wafer__ServiceCallers__Caller *caller =
        message_create(&wafer__service_callers__caller__descriptor);

    caller->uid = (uint32_t)column(row, 0);
    if (column(row, 1)) {
        SET(caller, token, column(row, 1));
        caller->token_name = text_copy((const char *)sqlite3_column_text(row, 2));
    }
    caller->requests = column(row, 3);
    caller->errors = column(row, 4);
    caller->rejected = column(row, 5);
    caller->busy_ms = column(row, 6);
    return caller;
}

int caller_totals_read(struct series_file *file, uint64_t service, uint32_t uid,
                       Wafer__ServiceCallers *ret, struct diag *diag)
{
    sqlite3 *database = series_file_database(file);
    owned(sqlite3_finalize) sqlite3_stmt *gaps = NULL, *rows = NULL;
    uint64_t first = (uint64_t)(ret->since->us / DAY_US), end = (uint64_t)(ret->until->us / DAY_US);
    int r = prepare(
        database,
        "SELECT count(*), sum(missing), (SELECT began_us FROM caller_log WHERE service = ?1)"
        " FROM caller_gap WHERE service = ?1 AND day >= ?2 AND first_day < ?3",
        NUMBERS(service, first, end), &gaps, diag);

    if (r < 0 || (r = database_next(database, gaps, diag)) <= 0)
        return r;
    ret->complete = column(gaps, 0) == 0;
    ret->missing_requests = column(gaps, 1);
    ret->since->us = min_i64(max_i64(ret->since->us, (int64_t)column(gaps, 2)), ret->until->us);
    r = prepare(
        database,
        "SELECT uid, token, max(name), sum(requests), sum(errors), sum(rejected), sum(busy_ms)"
        " FROM caller WHERE service = ?1 AND day >= ?2 AND day < ?3 AND (?4 OR uid = ?5)"
        " GROUP BY uid, token ORDER BY 7 DESC, 1, 2",
        NUMBERS(service, first, end, ret->all_users != 0, uid), &rows, diag);
    while (r >= 0 && (r = database_next(database, rows, diag)) > 0 && ret->n_callers < LISTED_MAX)
        MESSAGE_APPEND(ret, callers, caller_new(rows));
    ret->truncated = r > 0;
    return r < 0 ? r : 0;
}
