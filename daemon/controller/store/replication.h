/* replication — a store whose journal rows are also kept elsewhere, or come from there.
 *
 * All calls come after store_load() and before the first store_queue(). */
#ifndef WAFERD_STORE_REPLICATION_H
#define WAFERD_STORE_REPLICATION_H

#include "store/files/row.h"
#include "store/store.h"

struct replication_end {
    uint64_t next_sequence;
    struct digest chain;
};
struct replication_end replication_end(const struct store *store);

/* Queue another controller's row unchanged, and pass its records to `each`.
 * -ESTALE  it does not continue this journal */
int replication_append(struct store *store, const struct row *row,
                       void (*each)(void *userdata, const Wafer__Record *record), void *userdata,
                       struct diag *diag);
/* Wait until those rows are durable. -EAGAIN: the disk is full or the database is locked */
int replication_flush(struct store *store, struct diag *diag);

/* State whether the journal has every acknowledged record. If not, it counts as a backup. */
int replication_set_complete(struct store *store, bool is_complete, struct diag *diag);

/* Runs on the writer's thread before each commit. After -EAGAIN the store is STORE_STALLED, and
 * the same row is offered again. After any other error it is STORE_FAILED. */
typedef int (*replication_fn)(void *userdata, const struct row *row, const struct digest *previous,
                              struct diag *diag);
void replication_lead(struct store *store, replication_fn replicate, void *userdata);

#endif
