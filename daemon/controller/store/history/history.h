/* history — the tables that answer questions about what has been, filled in the transaction of the
 * records they come from. */
#ifndef WAFERD_STORE_HISTORY_H
#define WAFERD_STORE_HISTORY_H

#include <sqlite3.h>

#include "base/diag.h"
#include "record.pb-c.h"
#include "store/files/frame.h"

struct history;

int history_new(sqlite3 *database, struct history **ret, struct diag *diag);
struct history *history_free(struct history *history); /* always NULL */

/* Within the transaction that journals the record; `frame` is the record packed. */
int history_add(struct history *history, const Wafer__Record *record, const struct frame *frame,
                struct diag *diag);
/* Before its commit. */
int history_finish(struct history *history, struct diag *diag);

/* The transaction was rolled back: what it added is not there. */
void history_rolled_back(struct history *history);

/* The events of legal holds are stored under job 0, with this key in the column `system`. It names
 * `dataset`, or `job` if that is NULL. The caller frees. */
char *hold_key(const char *dataset, uint64_t job);

#endif
