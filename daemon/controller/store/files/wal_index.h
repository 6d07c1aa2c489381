/* wal_index — keeps a full disk from killing a process through SQLite's mapped -shm files.
 *
 * A copy-on-write file system such as btrfs needs space for each change to a mapped page. If the
 * disk or a quota has none, the kernel sends SIGBUS. The handler then maps that part of the file
 * privately, and SQLite continues. All connections of a process use one mapping, so they stay
 * consistent. Other processes would see a stale index, so they are locked out until
 * wal_index_share() has written the changes back. A crash in between loses nothing, because SQLite
 * rebuilds the index from the log.
 *
 * The index cannot always be on the heap, because doctor, backups and `sqlite3 -readonly` open the
 * databases of a running controller.
 *
 * A thread that uses a database must not block SIGBUS. */
#ifndef WAFERD_STORE_FILES_WAL_INDEX_H
#define WAFERD_STORE_FILES_WAL_INDEX_H

#include <stdbool.h>

/* Call this before using a connection. If another process has the database open when the signal
 * comes, a process that has ever passed `is_writer` waits. Any other exits with EX_IOERR. */
void wal_index_guard(bool is_writer);
/* Try to share a private index again, at most once a second. Only one thread may call this. */
void wal_index_share(void);

#endif
