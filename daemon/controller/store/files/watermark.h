/* watermark — how far the journal had come, kept outside the database.
 *
 * SQLite opens a database whose write-ahead log was cut short without complaint: it looks like an
 * earlier state. DIR/watermark names the last commit. It is written after that commit is durable
 * and before anybody is told of it, so a journal that ends earlier has lost records.
 *
 * A second sync for each commit would halve the commit rate, so the writer syncs the file about
 * once a second. A watermark that is missing, torn or old proves less, but never reports a loss
 * that did not happen. For the same reason errors in writing it are ignored. */
#ifndef WAFERD_STORE_FILES_WATERMARK_H
#define WAFERD_STORE_FILES_WATERMARK_H

#include <sqlite3.h>
#include <stdint.h>

#include "base/diag.h"

struct watermark {
    uint64_t sequence; /* of the last record */
    uint64_t last_job; /* the highest id issued */
    int64_t time_us;   /* of the last record */
};

/* Without a valid file only the sequence is set: that of the newest snapshot, or 0. */
struct watermark watermark_read(const char *dir);

int watermark_open(const char *dir, int *ret_fd, struct diag *diag);
void watermark_write(int fd, const struct watermark *watermark);

/* Compare with the journal of `database`, which ends at `last_sequence`.
 * -ENODATA  records are missing; `diag` names them and the jobs that they submitted */
int watermark_check(const struct watermark *watermark, sqlite3 *database, uint64_t last_sequence,
                    struct diag *diag);

#endif
