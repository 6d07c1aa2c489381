/* trim — removes ended jobs from the history tables. */
#ifndef WAFERD_STORE_HISTORY_TRIM_H
#define WAFERD_STORE_HISTORY_TRIM_H

#include <sqlite3.h>

#include "store/store.h"

/* The highest id of an ended job below `id`. -ENOENT */
int store_history_previous(struct store *store, uint64_t id, uint64_t *ret_id);

/* Within the transaction that journals the record. The first task of an array must come last. */
int trim_apply(sqlite3 *database, const Wafer__HistoryTrim *trim, struct diag *diag);

#endif
