#include "store/history/series_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>

#include "base/memory.h"
#include "model/message.h"
#include "store/files/database.h"

/* For caller_totals.c. */
#define CALLER_TABLES                                                                              \
    "CREATE TABLE IF NOT EXISTS caller (service INTEGER, day INTEGER, uid INTEGER, token INTEGER," \
    " requests INTEGER, errors INTEGER, rejected INTEGER, busy_ms INTEGER, name TEXT,"             \
    " PRIMARY KEY (service, day, uid, token)) STRICT, WITHOUT ROWID;"                              \
    "CREATE TABLE IF NOT EXISTS caller_gap (service INTEGER, day INTEGER, first_day INTEGER,"      \
    " missing INTEGER, PRIMARY KEY (service, day)) STRICT, WITHOUT ROWID;"                         \
    "CREATE TABLE IF NOT EXISTS caller_log (service INTEGER PRIMARY KEY, worker INTEGER,"          \
    " accounted INTEGER, day INTEGER, began_us INTEGER) STRICT"

struct series_file {
    sqlite3 *database;
    sqlite3_stmt *read, *write;
};

int series_file_open(const char *dir, struct series_file **ret, struct diag *diag)
{
    owned(series_file_close) struct series_file *file = NEW(struct series_file);
    owned(free) char *path = text_format("%s/" SERIES_FILE_NAME, dir);

    /* An existing file is not opened here: closing it would release SQLite's locks. */
    owned(fd_close) int created = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (created < 0 && errno != EEXIST)
        return diag_fail(diag, -errno, "cannot create %s: %s", path, strerror(errno));
    if (created >= 0)
        close(fd_take(&created));
    int r = database_open(path, &file->database, diag);
    if (r >= 0)
        r = database_run(file->database,
                         "PRAGMA wal_autocheckpoint=256;"
                         "PRAGMA cache_size=-512; BEGIN; CREATE TABLE IF NOT EXISTS series"
                         " (job INTEGER PRIMARY KEY, samples BLOB) STRICT;" CALLER_TABLES
                         "; COMMIT",
                         diag);
    if (r >= 0)
        r = database_prepare(file->database,
                             "SELECT samples FROM series WHERE job = ?1 AND samples NOT NULL",
                             &file->read, diag);
    if (r >= 0)
        r = database_prepare(file->database,
                             "INSERT INTO series VALUES (?1, ?2)"
                             " ON CONFLICT DO UPDATE SET samples = ?2 WHERE samples NOT NULL",
                             &file->write, diag);
    if (r >= 0)
        *ret = TAKE(file);
    return r;
}

struct series_file *series_file_close(struct series_file *file)
{
    if (!file)
        return NULL;
    sqlite3_finalize(file->read);
    sqlite3_finalize(file->write);
    database_close(file->database);
    free(file);
    return NULL;
}

sqlite3 *series_file_database(const struct series_file *file)
{
    return file->database;
}

int series_file_read(struct series_file *file, uint64_t job, struct curve *ret, struct diag *diag)
{
    database_bind(file->read, 1, job);
    int r = database_next(file->database, file->read, diag);

    if (r > 0) {
        const uint8_t *bytes = sqlite3_column_blob(file->read, 0);
        Wafer__Samples *samples =
            wafer__samples__unpack(NULL, (size_t)sqlite3_column_bytes(file->read, 0), bytes);
        r = samples ? 0
                    : diag_fail(diag, -EBADMSG, "the series of job %" PRIu64 " is damaged", job);
        if (samples)
            curve_add_all(ret, samples);
        wafer__samples__free_unpacked(samples, NULL);
    }
    sqlite3_reset(file->read);
    return r;
}

int series_file_write(struct series_file *file, Wafer__Samples *const *series,
                      const _Atomic bool *skips, size_t count, bool syncs, struct diag *diag)
{
    owned(buffer_done) struct buffer packed = BUFFER_EMPTY;
    int r = database_run(file->database,
                         syncs ? "PRAGMA synchronous=FULL; BEGIN IMMEDIATE"
                               : "PRAGMA synchronous=NORMAL; BEGIN IMMEDIATE",
                         diag);

    for (size_t i = 0; r >= 0 && i < count; i++) {
        if (skips && skips[i])
            continue;
        buffer_clear(&packed);
        message_pack(&series[i]->base, &packed);
        database_bind(file->write, 1, series[i]->job);
        database_bind_bytes(file->write, 2, buffer_data(&packed), packed.length);
        r = database_step(file->database, file->write, diag);
    }
    if (r >= 0)
        r = database_run(file->database, "COMMIT", diag);
    if (r < 0)
        sqlite3_exec(file->database, "ROLLBACK", NULL, NULL, NULL);
    return r;
}

/* The row stays, without samples, so that a write in progress cannot bring the series back. */
int series_file_delete(const char *dir, uint64_t job, struct diag *diag)
{
    owned(series_file_close) struct series_file *file = NULL;
    owned(free) char *sql = text_format("REPLACE INTO series VALUES (%" PRIu64 ", NULL);"
                                        "PRAGMA wal_checkpoint(TRUNCATE)",
                                        job);
    int r = series_file_open(dir, &file, diag);

    return file ? database_run(file->database, sql, diag) : r;
}
