/* series_file — metrics.db in the state directory: one row of packed Samples for each job.
 *
 * Like logs, series are output and not state. They stay out of the journal, so that they can be
 * deleted, and so that damage to this file never stops the controller.
 *
 * Threads  each thread opens its own */
#ifndef WAFERD_STORE_HISTORY_SERIES_FILE_H
#define WAFERD_STORE_HISTORY_SERIES_FILE_H

#include <stdbool.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "model/series/curve.h"

#define SERIES_FILE_NAME "metrics.db"

struct series_file;

int series_file_open(const char *dir, struct series_file **ret, struct diag *diag); /* or create */
struct series_file *series_file_close(struct series_file *file); /* always NULL */
OWNED_DEFINE(series_file_close, struct series_file *);
struct sqlite3 *series_file_database(const struct series_file *file); /* for caller_totals.c */

/* Adds nothing to `ret` if the job has no series. */
int series_file_read(struct series_file *file, uint64_t job, struct curve *ret, struct diag *diag);
/* Replace these series in one transaction. Without `syncs`, a power failure may undo it, but does
 * not damage the file. A deleted series stays deleted.
 * `skips` may be NULL. It is read under the write lock, so another thread can set an entry and then
 * write a later version of that series. */
int series_file_write(struct series_file *file, Wafer__Samples *const *series,
                      const _Atomic bool *skips, size_t count, bool syncs, struct diag *diag);

int series_file_delete(const char *dir, uint64_t job, struct diag *diag);

#endif
