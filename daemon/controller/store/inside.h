/* inside — what the files of the store share. */
#ifndef WAFERD_STORE_INSIDE_H
#define WAFERD_STORE_INSIDE_H

#include <sqlite3.h>

#include "store/files/reserve.h"
#include "store/files/snapshot.h"
#include "store/store.h"
#include "store/writer.h"

struct store {
    int lock;
    bool is_new;
    int watermark_fd;
    struct watermark watermark; /* as the previous process left it */
    struct diag loss;           /* what the journal lacks; empty: nothing */
    struct reserve reserve;
    struct snapshots snapshots;
    uint64_t compaction_sequence; /* a request that the writer has not received; 0: none */
    bool wants_snapshot;
    struct writer *writer;
    struct replication_end end;           /* until the first store_queue() */
    struct replication_row *replication_rows; /* queued by replication_append() */
    sqlite3 *reader;       /* sees what has been committed */
    sqlite3_stmt *view_of; /* the reader's, of store_history_view(); NULL: not wanted yet */
    sqlite3_stmt *checkpoints_of; /* likewise, of store_history_checkpoints() */
};

/* The current result of SELECT * FROM journal. It borrows from the statement. */
struct row database_row(sqlite3_stmt *statement);

/* Check the database file at `path`, which no process has open, against `watermark`. */
int check_file(const char *path, const struct watermark *watermark, struct store_check *ret,
               struct diag *diag);
/* -EBADMSG  SQLite finds a damaged table or index */
int check_integrity(sqlite3 *database, struct diag *diag);

/* Give a file that root has created to the owner of `directory`. Returns -1 and sets errno. */
int give_to_owner(int fd, int directory);

/* Make the next start treat the database as a restored backup. */
int backup_mark(sqlite3 *copy, int64_t time_us, struct diag *diag);

/* Copy a database to a new file without a write-ahead log. With `time_us`, mark it as a backup. */
int backup_database(const char *from, const char *to, const int64_t *time_us, struct diag *diag);

void replication_free_rows(struct store *store);

#endif
