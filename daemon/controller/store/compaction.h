/* compaction — shrinks the old part of the journal to its events, once history has been trimmed.
 *
 * Table `base` first gets a copy of a snapshot, so that state.db alone still restores the state.
 * The rows before it are then replaced by archived rows (row.h), from which the same events and
 * audit entries are read. Each controller does this to its own database. A damaged row stays as it
 * is. */
#ifndef WAFERD_STORE_COMPACTION_H
#define WAFERD_STORE_COMPACTION_H

#include <sqlite3.h>

#include "base/digest.h"
#include "store/store.h"

/* Compact the journal as soon as there is a snapshot of record `sequence` or a later one. */
void store_want_compaction(struct store *store, uint64_t sequence);
/* True once after that call: the caller should start a snapshot. */
bool store_take_snapshot_wish(struct store *store);

struct compaction { /* the work in progress; all zero: none */
    uint64_t snapshot;
    char *path;    /* of its file, until it has been copied */
    uint64_t next; /* the first record that was not looked at */
    struct digest previous;
};

/* For the writer: do one short transaction. Returns 1 if there is more to do. */
int compaction_step(struct compaction *compaction, sqlite3 *database, struct diag *diag);
void compaction_done(struct compaction *compaction);

/* The record of the snapshot in `base`, or 0. Replay cannot start before it. */
int compaction_base_sequence(sqlite3 *database, uint64_t *ret, struct diag *diag);
int compaction_load_base(sqlite3 *database, const struct store_load_ops *ops, void *userdata,
                         struct diag *diag);

#endif
