/* Reading a whole state directory without changing it. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "store/files/database.h"
#include "store/inside.h"
#include "store/files/lock.h"
#include "store/files/row.h"
#include "store/schema.h"
#include "store/store.h"
#include "store/files/wal.h"

struct checking {
    sqlite3 *database;
    struct store_check *ret;
    struct digest chain; /* of the row before */
    uint64_t next_sequence;
};

static void damage(struct checking *checking, const char *text)
{
    if (checking->ret->damaged++ == 0)
        diag_fail(&checking->ret->first_damage, 0, "%s", text);
}

/* One that nobody has open and that was closed in order is read without leaving a trace; else the
 * log has to be read too, as a running daemon's neighbour would. */
static int open_state(const char *path, bool held, sqlite3 **ret, struct diag *diag)
{
    owned(free) char *log = text_format("%s-wal", path);

    if (access(path, F_OK) < 0)
        return diag_fail(diag, -errno, "there is no state at %s: %s", path, strerror(errno));
    if (held)
        return database_open_reader(path, ret, diag);
    if (access(log, F_OK) < 0)
        return database_open_unused(path, ret, diag);
    int r = wal_check(path, diag);
    return r < 0 ? r : database_open_reader(path, ret, diag);
}

/* ---- the journal ---- */

static int on_record(void *userdata, Wafer__Record *record, struct diag *diag)
{
    struct store_check *ret = ((struct checking *)userdata)->ret;

    if (record->time_us > ret->newest_us || (record->clock && record->clock->step_us))
        ret->newest_us = record->time_us;
    if (record->clock) {
        ret->speed = record->clock->speed;
        ret->doubted_us = record->clock->doubted_us;
        ret->jumped_us = 0;
        for (size_t i = 0; i < record->clock->n_jumped_by_us; i++)
            ret->jumped_us += record->clock->jumped_by_us[i];
    }
    uint64_t next_job = record->kind != WAFER__RECORD_KIND__JOB_SUBMITTED
                            ? record->next_job
                            : record->job + (record->array_count ? record->array_count : 1);
    if (next_job > ret->next_job)
        ret->next_job = next_job;
    ret->records++;
    wafer__record__free_unpacked(record, NULL);
    return 0;
}

static int on_unreadable(void *userdata, uint64_t job, uint64_t sequence, const char *why,
                         struct diag *diag)
{
    struct diag text;

    diag_fail(&text, 0, "record %" PRIu64 " of job %" PRIu64 " cannot be read: %s", sequence, job,
              why);
    damage(userdata, text.text);
    return 0;
}

static void check_row(struct checking *checking, const struct row *row)
{
    static const struct row_ops ops = { .record = on_record, .unreadable = on_unreadable };
    struct digest chain;
    struct diag why;
    uint64_t held = 0;

    row_chain(row, &checking->chain, &chain);
    if (row->first_sequence != checking->next_sequence)
        diag_fail(&why, 0, "record %" PRIu64 " is followed by row %" PRIu64 ": records are missing",
                  checking->next_sequence - 1, row->first_sequence);
    else if (!digest_is_equal(&chain, &row->chain))
        diag_fail(&why, 0, "row %" PRIu64 ": hash mismatch", row->first_sequence);
    else if (row_read(row, row->first_sequence, UINT64_MAX, &ops, checking, &held, &why) < 0)
        ; /* `why` has it */
    else if (held != row->count)
        diag_fail(&why, 0, "row %" PRIu64 " has %" PRIu64 " records, not %" PRIu64,
                  row->first_sequence, held, row->count);
    else
        why.text[0] = '\0';
    if (why.text[0])
        damage(checking, why.text);
    checking->ret->rows++;
    checking->chain = row->chain;
    checking->next_sequence = row->first_sequence + row->count;
    checking->ret->last_sequence = checking->next_sequence - 1;
}

static int check_journal(struct checking *checking, struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r = database_prepare(checking->database,
                             "SELECT first_sequence, count, chain, records FROM journal"
                             " ORDER BY first_sequence",
                             &statement, diag);

    checking->next_sequence = 1;
    while (r >= 0 && (r = database_next(checking->database, statement, diag)) > 0) {
        const struct row row = database_row(statement);
        check_row(checking, &row);
    }
    return r;
}

/* ---- the rest ---- */

static int check_checkpoints(struct checking *checking,
                             void (*each)(void *userdata, const Wafer__CheckpointState *checkpoint),
                             void *userdata, struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r = database_prepare(checking->database, "SELECT body FROM checkpoint ORDER BY job, step",
                             &statement, diag);

    while (r >= 0 && (r = database_next(checking->database, statement, diag)) > 0) {
        Wafer__CheckpointState *checkpoint = wafer__checkpoint_state__unpack(
            NULL, (size_t)sqlite3_column_bytes(statement, 0), sqlite3_column_blob(statement, 0));
        if (!checkpoint) {
            damage(checking, "a checkpoint in history is malformed");
            continue;
        }
        if (checkpoint->state == WAFER__CHECKPOINT__STATE__COMMITTED ||
            checkpoint->state == WAFER__CHECKPOINT__STATE__VERIFIED) {
            checking->ret->checkpoints++;
            if (each)
                each(userdata, checkpoint);
        }
        wafer__checkpoint_state__free_unpacked(checkpoint, NULL);
    }
    return r;
}

static int check_version(struct checking *checking, struct diag *diag)
{
    struct store_check *ret = checking->ret;
    int64_t copies = 0;

    ret->version_known = schema_version();
    int r = database_integer(checking->database, "PRAGMA user_version", &ret->version, diag);
    if (r < 0 || ret->version < 2 || ret->version > ret->version_known)
        return r;
    r = database_integer(checking->database, "SELECT count(*) FROM copy", &copies, diag);
    ret->is_copy = copies > 0;
    return r;
}

int check_integrity(sqlite3 *database, struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r = database_prepare(database, "PRAGMA integrity_check(1)", &statement, diag);

    if (r >= 0)
        r = database_next(database, statement, diag);
    if (r <= 0)
        return r;
    const char *text = (const char *)sqlite3_column_text(statement, 0);
    if (strcmp(text, "ok") == 0)
        return 0;
    const char *line = strrchr(text, '\n');
    return diag_fail(diag, -EBADMSG, "state.db is damaged (%s): restore a backup; see waferd(8)",
                     line ? line + 1 : text);
}

static int check_all(const char *path, const struct watermark *watermark,
                     void (*checkpoint)(void *userdata, const Wafer__CheckpointState *checkpoint),
                     void *userdata, struct store_check *ret, struct diag *diag)
{
    owned(database_close) sqlite3 *database = NULL;
    struct checking checking = { .ret = ret };
    int r = open_state(path, ret->holder > 0, &database, diag);

    if (r < 0)
        return r;
    /* One moment for all of it. */
    checking.database = database;
    r = database_run(database, "BEGIN", diag);
    if (r >= 0)
        r = check_version(&checking, diag);
    if (r < 0 || ret->version > ret->version_known)
        return r;
    r = check_integrity(database, diag);
    if (r >= 0 && ret->version > 0)
        r = check_journal(&checking, diag);
    if (r >= 0 && ret->version > 0)
        r = check_checkpoints(&checking, checkpoint, userdata, diag);
    if (r >= 0)
        watermark_check(watermark, database, ret->last_sequence, &ret->loss);
    return r;
}

int check_file(const char *path, const struct watermark *watermark, struct store_check *ret,
               struct diag *diag)
{
    *ret = (struct store_check){ .next_job = 1 };
    return check_all(path, watermark, NULL, NULL, ret, diag);
}

int store_check_not_lost(const char *dir, struct diag *diag)
{
    owned(free) char *path = text_format("%s/state.db", dir);

    if (access(path, F_OK) == 0 || errno != ENOENT || !watermark_read(dir).sequence)
        return 0;
    return diag_fail(diag, -EBADMSG,
                     "%s is missing, but a controller has run here: restore a backup with 'wafer "
                     "doctor --restore DIR', or start over without the earlier jobs with 'wafer "
                     "doctor --accept-loss'",
                     path);
}

int store_check_format(const char *dir, struct diag *diag)
{
    owned(free) char *path = text_format("%s/state.db", dir);
    owned(database_close) sqlite3 *database = NULL;
    int64_t version;

    if (open_state(path, lock_holder(dir) > 0, &database, diag) < 0 ||
        database_integer(database, "PRAGMA user_version", &version, diag) < 0)
        return 0;
    return schema_check_version(database, version, diag);
}

int store_check(const char *dir,
                void (*checkpoint)(void *userdata, const Wafer__CheckpointState *checkpoint),
                void *userdata, struct store_check *ret, struct diag *diag)
{
    owned(free) char *path = text_format("%s/state.db", dir);
    /* Before the journal: a running controller advances both. */
    const struct watermark watermark = watermark_read(dir);

    *ret = (struct store_check){ .holder = lock_holder(dir), .next_job = 1 };
    return store_check_not_lost(dir, diag)
               ?: check_all(path, &watermark, checkpoint, userdata, ret, diag);
}

int store_each_checkpoint(const char *dir,
                          void (*each)(void *userdata, const Wafer__CheckpointState *checkpoint),
                          void *userdata, struct diag *diag)
{
    owned(free) char *path = text_format("%s/state.db", dir);
    owned(database_close) sqlite3 *database = NULL;
    struct store_check counts = { .holder = lock_holder(dir) };
    int r = open_state(path, counts.holder > 0, &database, diag);
    struct checking checking = { .database = database, .ret = &counts };

    return r < 0 ? r : check_checkpoints(&checking, each, userdata, diag);
}

/* SQLite's writer locks byte 120 of the WAL index. */
pid_t store_write_locker(const char *dir)
{
    owned(free) char *path = text_format("%s/state.db-shm", dir);
    owned(fd_close) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct flock lock = { .l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = 120, .l_len = 1 };

    return fd < 0 || fcntl(fd, F_GETLK, &lock) < 0 || lock.l_type == F_UNLCK ? 0 : lock.l_pid;
}
