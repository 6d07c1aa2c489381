#include "store/replication.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>

#include "base/memory.h"
#include "store/files/database.h"
#include "store/inside.h"

struct replication_row {
    struct store_batch batch;
    size_t capacity;
    struct replication_row *older;
};

struct replication_end replication_end(const struct store *store)
{
    return store->end;
}

static int on_record(void *userdata, Wafer__Record *record, struct diag *diag)
{
    struct replication_row *row = userdata;

    ARRAY_RESERVE(row->batch.records, row->batch.count, row->capacity);
    row->batch.records[row->batch.count++] = record;
    return 0;
}

static int on_unreadable(void *userdata, uint64_t job, uint64_t sequence, const char *why,
                         struct diag *diag)
{
    return diag_fail(diag, -EBADMSG, "the leader's record %" PRIu64 " cannot be read: %s", sequence,
                     why);
}

int replication_append(struct store *store, const struct row *row,
                       void (*each)(void *userdata, const Wafer__Record *record), void *userdata,
                       struct diag *diag)
{
    static const struct row_ops ops = { on_record, on_unreadable };
    struct digest chain;
    uint64_t count;

    row_chain(row, &store->end.chain, &chain);
    if (row->first_sequence != store->end.next_sequence || !digest_is_equal(&chain, &row->chain))
        return diag_fail(diag, -ESTALE,
                         "row %" PRIu64 " does not continue the local journal of %" PRIu64
                         " records",
                         row->first_sequence, store->end.next_sequence - 1);
    struct replication_row *queued = NEW(struct replication_row);
    queued->older = store->replication_rows;
    store->replication_rows = queued;
    int r = row_read(row, 0, UINT64_MAX, &ops, queued, &count, diag);
    if (r < 0)
        return r;
    for (size_t i = 0; i < count; i++)
        each(userdata, queued->batch.records[i]);
    writer_queue_row(store->writer, &queued->batch, row);
    store->end = (struct replication_end){ row->first_sequence + count, chain };
    return 0;
}

void replication_free_rows(struct store *store)
{
    for (struct replication_row *row; (row = store->replication_rows);) {
        store->replication_rows = row->older;
        for (size_t i = 0; i < row->batch.count; i++)
            wafer__record__free_unpacked(row->batch.records[i], NULL);
        free(row->batch.records);
        free(row);
    }
}

int replication_flush(struct store *store, struct diag *diag)
{
    for (;;) {
        bool is_durable = writer_durable_sequence(store->writer) + 1 == store->end.next_sequence;
        store_take(store);
        if (is_durable) {
            replication_free_rows(store);
            return 0;
        }
        enum store_state state = store_state(store, diag);
        if (state == STORE_LOCKED)
            return diag_fail(diag, -EAGAIN, "another process holds a write lock on state.db");
        if (state != STORE_GOOD)
            return state == STORE_FAILED ? -EIO : -EAGAIN;
        poll(&(struct pollfd){ .fd = store_fd(store), .events = POLLIN }, 1, 10);
    }
}

int replication_set_complete(struct store *store, bool is_complete, struct diag *diag)
{
    owned(database_close) sqlite3 *database = NULL;
    bool is_copy;
    int r = store_is_copy(store, &is_copy, diag);

    if (is_complete)
        store->is_new = false;
    if (store->end.next_sequence > store->watermark.sequence)
        store->loss.text[0] = '\0';
    if (r < 0 || is_copy != is_complete)
        return r;
    r = database_open(sqlite3_db_filename(store->reader, "main"), &database, diag);
    if (r < 0)
        return r;
    return database_run(database, is_complete ? "DELETE FROM copy" : "INSERT INTO copy VALUES (0)",
                        diag);
}

void replication_lead(struct store *store, replication_fn replicate, void *userdata)
{
    writer_replicate(store->writer, replicate, userdata);
}
