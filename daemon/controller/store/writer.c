#include "store/writer.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/statvfs.h>
#include <time.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "io/clock.h"
#include "store/compaction.h"
#include "store/files/database.h"
#include "store/files/frame.h"
#include "store/history/history.h"
#include "store/files/row.h"

/* More to a row gains nothing: the sync is no longer what costs, and a reader takes it whole. */
#define ROW_BYTES (4 << 20)
#define REPLICATED_ROW_BYTES (512 << 10)

#define IDLE_BYTES (256 << 10) /* of buffers that are kept between rows */

#define CHECKPOINT_PAGES 4096 /* of the write-ahead log, before it is copied into the database */
#define RETRY_MS         100  /* on a full disk, while something waits */
#define ROOM_MS          250  /* on a full disk, while nothing waits */
#define LOCK_MS          2000 /* until a foreign write lock is reported */
#define PAGE_BYTES       8192

enum statement { BEGIN, ADD_ROW, COMMIT, ROLLBACK, STATEMENTS };

static const char *const sql[STATEMENTS] = {
    [BEGIN] = "BEGIN IMMEDIATE",
    [ADD_ROW] = "INSERT INTO journal VALUES (?1, ?2, ?3, ?4)",
    [COMMIT] = "COMMIT",
    [ROLLBACK] = "ROLLBACK",
};

struct batches {
    struct store_batch *head, *tail;
};

struct writer {
    sqlite3 *database;
    sqlite3_stmt *statements[STATEMENTS];
    struct history *history;
    struct reserve *reserve;
    pthread_t thread;
    bool started;
    int fd;

    /* The loop's alone. */
    struct buffer packed; /* frames of the batch that is being queued */
    uint64_t queued_sequence;

    /* The thread's alone. */
    struct batches pending; /* taken from the queue, not yet durable */
    struct buffer frames;   /* of all that is pending */
    uint64_t next_sequence;
    struct digest chain;
    int log_pages, checkpoint_pages;
    struct watermark watermark;
    int watermark_fd;
    bool watermark_is_dirty;
    time_t watermark_synced_s;
    replication_fn replicate; /* or NULL */
    void *replicate_userdata;
    struct compaction compaction;

    /* Under the mutex. */
    pthread_mutex_t mutex;
    pthread_cond_t wake;
    struct batches queued, durable;
    struct buffer queued_frames;
    struct compaction queued_compaction;
    uint64_t durable_sequence;
    enum store_state state;
    struct diag why, stall; /* `stall` is empty unless replication fails */
    bool locked, stopping;
};

static void batches_append(struct batches *batches, struct batches *more)
{
    if (!more->head)
        return;
    if (batches->tail)
        batches->tail->next = more->head;
    else
        batches->head = more->head;
    batches->tail = more->tail;
    *more = (struct batches){ .head = NULL };
}

static int count_log_pages(void *userdata, sqlite3 *database, const char *name, int pages)
{
    struct writer *writer = userdata;

    assert(database == writer->database && name);
    writer->log_pages = pages;
    return SQLITE_OK;
}

/* On a small file system the log takes at most a sixteenth. */
static int checkpoint_pages(sqlite3 *database)
{
    struct statvfs status;

    if (statvfs(sqlite3_db_filename(database, "main"), &status) < 0)
        return CHECKPOINT_PAGES;
    uint64_t pages = (uint64_t)status.f_blocks * status.f_frsize / 16 / PAGE_BYTES;
    return pages > 0 && pages < CHECKPOINT_PAGES ? (int)pages : CHECKPOINT_PAGES;
}

int writer_new(sqlite3 *database, struct reserve *reserve, struct writer **ret, struct diag *diag)
{
    owned(writer_free) struct writer *writer = NEW(struct writer);
    pthread_condattr_t attributes;

    pthread_mutex_init(&writer->mutex, NULL);
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(&writer->wake, &attributes);
    pthread_condattr_destroy(&attributes);
    writer->database = database;
    writer->reserve = reserve;
    writer->state = reserve->held ? STORE_GOOD : STORE_FULL;
    if (!reserve->held)
        diag_fail(&writer->why, -ENOSPC, "no space for the reserve file %s of %d MiB",
                  reserve->path, STORE_RESERVE_BYTES >> 20);
    writer->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (writer->fd < 0)
        return diag_fail(diag, -errno, "cannot create an eventfd for the journal: %m");
    for (int i = 0; i < STATEMENTS; i++) {
        int r = database_prepare(database, sql[i], &writer->statements[i], diag);
        if (r < 0)
            return r;
    }
    int r = history_new(database, &writer->history, diag);
    if (r < 0)
        return r;
    writer->checkpoint_pages = checkpoint_pages(database);
    sqlite3_busy_timeout(database, LOCK_MS);
    sqlite3_wal_hook(database, count_log_pages, writer);
    *ret = TAKE(writer);
    return 0;
}

struct writer *writer_free(struct writer *writer)
{
    if (!writer)
        return NULL;
    if (writer->started) {
        pthread_mutex_lock(&writer->mutex);
        writer->stopping = true;
        pthread_cond_signal(&writer->wake);
        pthread_mutex_unlock(&writer->mutex);
        pthread_join(writer->thread, NULL);
    }
    history_free(writer->history);
    for (int i = 0; i < STATEMENTS; i++)
        sqlite3_finalize(writer->statements[i]);
    /* A log that ends early stays as it is, for the operator to examine. */
    if (writer->state == STORE_FAILED || writer->watermark.sequence > writer->durable_sequence)
        database_abandon(writer->database);
    else
        database_close(writer->database);
    if (writer->fd >= 0)
        close(writer->fd);
    compaction_done(&writer->compaction);
    compaction_done(&writer->queued_compaction);
    buffer_done(&writer->packed);
    buffer_done(&writer->frames);
    buffer_done(&writer->queued_frames);
    pthread_cond_destroy(&writer->wake);
    pthread_mutex_destroy(&writer->mutex);
    free(writer);
    return NULL;
}

static void notify(struct writer *writer)
{
    uint64_t one = 1;

    /* It can only fail when the counter is at its end, and then the descriptor is readable. */
    if (write(writer->fd, &one, sizeof(one)) < 0)
        assert(errno == EAGAIN);
}

static void enter_state(struct writer *writer, enum store_state state, const struct diag *why)
{
    pthread_mutex_lock(&writer->mutex);
    bool changed = writer->state != state;
    writer->state = state;
    writer->why = *why;
    pthread_mutex_unlock(&writer->mutex);
    if (changed)
        notify(writer);
}

/* Returns false when the store is being closed. */
static bool set_locked(struct writer *writer, bool locked)
{
    pthread_mutex_lock(&writer->mutex);
    bool changed = writer->locked != locked, stopping = writer->stopping;
    writer->locked = locked;
    pthread_mutex_unlock(&writer->mutex);
    if (changed)
        notify(writer);
    return !stopping;
}

/* ---- the thread ---- */

/* Under the mutex. */
static void take_queued(struct writer *writer)
{
    batches_append(&writer->pending, &writer->queued);
    if (writer->frames.length) {
        buffer_append(&writer->frames, buffer_data(&writer->queued_frames),
                      writer->queued_frames.length);
        buffer_clear(&writer->queued_frames);
    } else { /* nearly always */
        struct buffer emptied = writer->frames;
        writer->frames = writer->queued_frames;
        writer->queued_frames = emptied;
    }
}

/* Wait until there is something to write; false when there is nothing left to do for ever. */
static bool wait_for_work(struct writer *writer)
{
    struct timespec until;

    until = monotonic_after(ROOM_MS * INT64_C(1000));
    pthread_mutex_lock(&writer->mutex);
    int r = 0;
    while (!writer->queued.head && !writer->pending.head && !writer->stopping && r == 0 &&
           !writer->compaction.snapshot && !writer->queued_compaction.snapshot) {
        if (writer->state == STORE_FULL || writer->watermark_is_dirty) /* see run() */
            r = pthread_cond_timedwait(&writer->wake, &writer->mutex, &until);
        else
            pthread_cond_wait(&writer->wake, &writer->mutex);
    }
    take_queued(writer);
    if (writer->queued_compaction.snapshot && !writer->compaction.snapshot) {
        writer->compaction = writer->queued_compaction;
        writer->queued_compaction = (struct compaction){ .snapshot = 0 };
    }
    bool more = writer->pending.head || !writer->stopping;
    pthread_mutex_unlock(&writer->mutex);
    return more;
}

/* Returns false when the store is being closed. */
static bool pause_for_retry(struct writer *writer)
{
    struct timespec until;

    until = monotonic_after(RETRY_MS * INT64_C(1000));
    pthread_mutex_lock(&writer->mutex);
    int r = 0;
    while (!writer->stopping && r == 0)
        r = pthread_cond_timedwait(&writer->wake, &writer->mutex, &until);
    bool stopping = writer->stopping;
    pthread_mutex_unlock(&writer->mutex);
    return !stopping;
}

/* Gather batches into one row until it is large enough; on a full disk one batch is. Gives the last
 * batch that is in it. A batch without records only keeps its place behind those that have some:
 * at the head of the queue it need not wait for a commit. */
static struct store_batch *gather_row(struct writer *writer, struct row *ret)
{
    struct store_batch *last = NULL;
    size_t enough = writer->state == STORE_FULL || writer->pending.head->is_row ? 1
                    : writer->replicate ? REPLICATED_ROW_BYTES
                                        : ROW_BYTES;

    *ret = (struct row){ .first_sequence = writer->next_sequence,
                         .records = buffer_data(&writer->frames) };
    for (struct store_batch *batch = writer->pending.head; batch && ret->length < enough;
         batch = batch->next) {
        if (batch->count && last && !ret->count)
            break;
        ret->count += batch->count;
        ret->length += batch->packed_bytes;
        last = batch;
    }
    row_chain(ret, &writer->chain, &ret->chain);
    return last;
}

static int step(struct writer *writer, enum statement which, struct diag *diag)
{
    return database_step(writer->database, writer->statements[which], diag);
}

static int write_row(struct writer *writer, const struct row *row, const struct store_batch *last,
                     struct diag *diag)
{
    struct frame_walk walk = { .bytes = row->records, .length = row->length };
    sqlite3_stmt *statement = writer->statements[ADD_ROW];

    database_bind(statement, 1, row->first_sequence);
    database_bind(statement, 2, row->count);
    database_bind_bytes(statement, 3, row->chain.bytes, sizeof(row->chain.bytes));
    database_bind_bytes(statement, 4, row->records, row->length);
    int r = step(writer, ADD_ROW, diag);
    for (const struct store_batch *batch = writer->pending.head; r >= 0; batch = batch->next) {
        for (size_t i = 0; i < batch->count && r >= 0; i++) {
            struct frame frame = frame_walk_own(&walk);
            r = history_add(writer->history, batch->records[i], &frame, diag);
        }
        if (batch == last)
            break;
    }
    return r < 0 ? r : history_finish(writer->history, diag);
}

static int commit_row(struct writer *writer, const struct row *row, const struct store_batch *last,
                      struct diag *diag)
{
    int r = step(writer, BEGIN, diag);

    if (r >= 0)
        r = write_row(writer, row, last, diag);
    if (r >= 0)
        r = step(writer, COMMIT, diag);
    if (r < 0) {
        history_rolled_back(writer->history);
        /* What failed is told; if this fails too, SQLite has rolled back by itself. */
        if (!sqlite3_get_autocommit(writer->database))
            step(writer, ROLLBACK, NULL);
    }
    return r;
}

/* The pending batches up to `last` are durable. */
static void raise_watermark(struct writer *writer, const struct store_batch *last)
{
    struct watermark *watermark = &writer->watermark;

    for (const struct store_batch *batch = writer->pending.head; batch != last->next;
         batch = batch->next)
        for (size_t i = 0; i < batch->count; i++) {
            const Wafer__Record *record = batch->records[i];
            watermark->sequence = record->sequence;
            watermark->time_us = record->time_us;
            if (record->kind == WAFER__RECORD_KIND__JOB_SUBMITTED)
                watermark->last_job =
                    record->job + (record->array_count ? record->array_count - 1 : 0);
        }
    watermark_write(writer->watermark_fd, watermark);
    writer->watermark_is_dirty = true;
}

static void sync_watermark(struct writer *writer)
{
    struct timespec now;

    now = monotonic_after(0);
    if (!writer->watermark_is_dirty || now.tv_sec == writer->watermark_synced_s)
        return;
    fdatasync(writer->watermark_fd);
    writer->watermark_is_dirty = false;
    writer->watermark_synced_s = now.tv_sec;
}

static void publish(struct writer *writer, const struct row *row, struct store_batch *last)
{
    struct batches done = { .head = writer->pending.head, .tail = last };

    buffer_take(&writer->frames, row->length);
    if (!writer->frames.length && writer->frames.capacity > IDLE_BYTES)
        buffer_done(&writer->frames);
    writer->pending.head = last->next;
    if (!last->next)
        writer->pending.tail = NULL;
    last->next = NULL;
    pthread_mutex_lock(&writer->mutex);
    batches_append(&writer->durable, &done);
    writer->durable_sequence = writer->next_sequence - 1;
    pthread_mutex_unlock(&writer->mutex);
    notify(writer);
}

/* Copy the log into the database once it is long, and after every commit on a full disk: the log
 * then reuses the space that it has. What is in the log is durable already. */
static int checkpoint(struct writer *writer, struct diag *diag)
{
    bool is_full = writer->state == STORE_FULL;

    if (writer->log_pages < (is_full ? 1 : writer->checkpoint_pages))
        return 0;
    errno = 0;
    int result =
        sqlite3_wal_checkpoint_v2(writer->database, NULL, SQLITE_CHECKPOINT_PASSIVE, NULL, NULL);
    writer->log_pages = 0; /* and counted anew at the next commit */
    if (result == SQLITE_OK || result == SQLITE_BUSY)
        return 0; /* a reader holds it up: the next commit tries again */
    int r = database_fail(writer->database, result, diag);
    return r == -ENOSPC && is_full ? 0 : r;
}

/* True when the same may be tried again. */
static bool handle(struct writer *writer, int error, const struct diag *why)
{
    if (error == -ENOSPC) {
        bool released = writer->reserve->held;
        if (released)
            reserve_release(writer->reserve);
        enter_state(writer, STORE_FULL, why);
        return released || pause_for_retry(writer);
    }
    if (error == -EBUSY)
        return set_locked(writer, true);
    enter_state(writer, STORE_FAILED, why);
    return false;
}

static void look_for_room(struct writer *writer)
{
    static const struct diag nothing;

    if (writer->state == STORE_FULL && reserve_hold(writer->reserve))
        enter_state(writer, STORE_GOOD, &nothing);
}

static void set_stall(struct writer *writer, const char *text)
{
    if (!*text && !writer->stall.text[0])
        return;
    pthread_mutex_lock(&writer->mutex);
    diag_fail(&writer->stall, 0, "%s", text);
    pthread_mutex_unlock(&writer->mutex);
    notify(writer);
}

/* Returns false if the row must not be committed. */
static bool replicate_row(struct writer *writer, const struct row *row)
{
    struct diag why;
    int r;

    do {
        r = writer->replicate(writer->replicate_userdata, row, &writer->chain, &why);
        set_stall(writer, r == -EAGAIN ? why.text : "");
    } while (r == -EAGAIN && pause_for_retry(writer));
    if (r < 0 && r != -EAGAIN)
        enter_state(writer, STORE_FAILED, &why);
    return r >= 0;
}

/* One row, tried until it is durable; false when that is not to be. */
static bool write_pending(struct writer *writer)
{
    struct diag why;
    struct row row;
    struct store_batch *last = gather_row(writer, &row);
    int r = 0;

    if (row.count && writer->replicate && !replicate_row(writer, &row))
        return false;
    do {
        if (r < 0 && !writer->replicate) /* a replicated row cannot be made smaller */
            last = gather_row(writer, &row);
        r = row.count ? commit_row(writer, &row, last, &why) : 0;
        if (writer->locked && r != -EBUSY)
            set_locked(writer, false);
        if (r < 0 && !handle(writer, r, &why))
            return false;
    } while (r < 0);
    if (row.count) {
        writer->next_sequence += row.count;
        writer->chain = row.chain;
        raise_watermark(writer, last);
    }
    publish(writer, &row, last);
    r = checkpoint(writer, &why);
    return r >= 0 || handle(writer, r, &why);
}

/* Returns false if the database has failed. Any other error ends compaction until the next trim.
 */
static bool continue_compaction(struct writer *writer)
{
    struct diag why;
    int r = writer->state == STORE_GOOD
                ? compaction_step(&writer->compaction, writer->database, &why)
                : 0;

    if (r <= 0)
        compaction_done(&writer->compaction);
    if (r >= 0)
        r = checkpoint(writer, &why);
    return r != -EIO || handle(writer, r, &why);
}

static void *run(void *userdata)
{
    struct writer *writer = userdata;

    while (wait_for_work(writer)) {
        if (writer->pending.head && !write_pending(writer))
            return NULL;
        if (writer->compaction.snapshot && !continue_compaction(writer))
            return NULL;
        look_for_room(writer);
        sync_watermark(writer);
    }
    return NULL;
}

void writer_start(struct writer *writer, uint64_t next_sequence, const struct digest *chain,
                  int watermark_fd, const struct watermark *watermark)
{
    sigset_t all, old;

    assert(!writer->started);
    writer->next_sequence = next_sequence;
    writer->durable_sequence = writer->queued_sequence = next_sequence - 1;
    writer->chain = *chain;
    writer->watermark = *watermark;
    writer->watermark_fd = watermark_fd;
    /* Signals are for the loop. */
    sigfillset(&all);
    sigdelset(&all, SIGBUS); /* see wal_index.h */
    pthread_sigmask(SIG_SETMASK, &all, &old);
    int r = pthread_create(&writer->thread, NULL, run, writer);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    assert(r == 0);
    writer->started = true;
}

/* ---- for the loop ---- */

static void queue_frames(struct writer *writer, struct store_batch *batch, const uint8_t *frames,
                         size_t length)
{
    batch->packed_bytes = length;
    batch->next = NULL;
    struct batches one = { .head = batch, .tail = batch };
    pthread_mutex_lock(&writer->mutex);
    batches_append(&writer->queued, &one);
    buffer_append(&writer->queued_frames, frames, length);
    pthread_cond_signal(&writer->wake);
    pthread_mutex_unlock(&writer->mutex);
}

void writer_queue(struct writer *writer, struct store_batch *batch)
{
    assert(writer->started);
    buffer_clear(&writer->packed);
    for (size_t i = 0; i < batch->count; i++) {
        assert(batch->records[i]->sequence == writer->queued_sequence + 1);
        writer->queued_sequence++;
        row_put(&writer->packed, batch->records[i]);
    }
    batch->is_row = false;
    queue_frames(writer, batch, buffer_data(&writer->packed), writer->packed.length);
}

void writer_queue_row(struct writer *writer, struct store_batch *batch, const struct row *row)
{
    assert(row->first_sequence == writer->queued_sequence + 1);
    writer->queued_sequence += batch->count;
    batch->is_row = true;
    queue_frames(writer, batch, row->records, row->length);
}

void writer_replicate(struct writer *writer, replication_fn replicate, void *userdata)
{
    writer->replicate = replicate;
    writer->replicate_userdata = userdata;
}

void writer_compact(struct writer *writer, uint64_t snapshot, char *path)
{
    pthread_mutex_lock(&writer->mutex);
    compaction_done(&writer->queued_compaction);
    writer->queued_compaction = (struct compaction){ .snapshot = snapshot, .path = path };
    pthread_cond_signal(&writer->wake);
    pthread_mutex_unlock(&writer->mutex);
}

struct store_batch *writer_take(struct writer *writer)
{
    uint64_t count;

    /* Before the list: what becomes durable in between makes it readable again. */
    if (read(writer->fd, &count, sizeof(count)) < 0)
        assert(errno == EAGAIN);
    pthread_mutex_lock(&writer->mutex);
    struct store_batch *head = writer->durable.head;
    writer->durable = (struct batches){ .head = NULL };
    pthread_mutex_unlock(&writer->mutex);
    return head;
}

int writer_fd(const struct writer *writer)
{
    return writer->fd;
}

enum store_state writer_state(struct writer *writer, struct diag *diag)
{
    pthread_mutex_lock(&writer->mutex);
    enum store_state state = writer->stall.text[0] ? STORE_STALLED
                             : writer->locked      ? STORE_LOCKED
                                                   : writer->state;
    if (diag)
        *diag = state == STORE_STALLED ? writer->stall : writer->why;
    pthread_mutex_unlock(&writer->mutex);
    return state;
}

uint64_t writer_durable_sequence(struct writer *writer)
{
    pthread_mutex_lock(&writer->mutex);
    uint64_t sequence = writer->durable_sequence;
    pthread_mutex_unlock(&writer->mutex);
    return sequence;
}
