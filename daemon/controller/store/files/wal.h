/* wal — whether the write-ahead log of a database is whole, before SQLite reads it.
 *
 * SQLite takes the first frame whose checksum does not fit for the end of the log. That is right
 * for a commit that was torn, and which nobody was told of; of a bit that changed later it makes a
 * silent loss of all that was committed since. The two are told apart by what follows: a commit
 * begins only when the one before it is synced, so that one which goes on from the end of another
 * proves all before it. Damage in the last two commits looks like a torn one: watermark.h detects
 * that, and a log that was cut short.
 *
 * Source  https://www.sqlite.org/fileformat2.html, "The Write-Ahead Log" */
#ifndef WAFERD_STORE_WAL_H
#define WAFERD_STORE_WAL_H

#include "base/diag.h"

/* Of the database at `path`, which no process has open. No log is a whole one.
 * -EBADMSG  one is damaged that others follow */
int wal_check(const char *path, struct diag *diag);

#endif
