/* Continuing with a journal that ends early. What remains is an earlier state, like a backup, so
 * the controller's restore procedure does the rest. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "store/files/database.h"
#include "store/files/lock.h"
#include "store/inside.h"

OWNED_DEFINE(database_abandon, sqlite3 *);

static int keep_log(const char *path, struct diag *diag)
{
    owned(free) char *log = text_format("%s-wal", path);
    owned(free) char *kept = text_format("%s.damaged", log);
    owned(fd_close) int from = open(log, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);

    if (from < 0 && errno == ENOENT)
        return 0;
    unlink(kept);
    owned(fd_close) int to = open(kept, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    ssize_t copied = from < 0 || to < 0 ? -1 : 1;
    while (copied > 0)
        copied = sendfile(to, from, NULL, 1 << 30);
    if (copied < 0 || fsync(to) < 0)
        return diag_fail(diag, -errno, "%s cannot be copied: %s", log, strerror(errno));
    return 0;
}

static int create_if_missing(const char *dir, const char *path, struct diag *diag)
{
    owned(fd_close) int directory = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    owned(fd_close) int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd < 0 ? errno != EEXIST : give_to_owner(fd, directory) < 0)
        return diag_fail(diag, -errno, "cannot create %s: %s", path, strerror(errno));
    return 0;
}

/* A snapshot must not be ahead of the journal. */
static int set_aside_snapshots(const char *dir, sqlite3 *database, struct diag *diag)
{
    struct snapshots snapshots = { .dir = NULL };
    int64_t last_sequence = 0;
    int r = database_integer(database,
                             "SELECT first_sequence + count - 1 FROM journal"
                             " ORDER BY first_sequence DESC LIMIT 1",
                             &last_sequence, diag);
    owned(free) char *folder = text_format("%s/snapshots", dir);

    /* Opening would create the folder, perhaps as root. */
    if (r >= 0 && access(folder, F_OK) == 0)
        r = snapshots_open(&snapshots, dir, diag);
    while (r >= 0 && snapshots.count && snapshots.sequences[0] > (uint64_t)last_sequence)
        snapshots_set_aside(&snapshots, snapshots.sequences[0]);
    snapshots_done(&snapshots);
    return r;
}

int store_accept_loss(const char *dir, int64_t time_us, struct diag *diag)
{
    owned(free) char *path = text_format("%s/state.db", dir);
    owned(fd_close) int lock = -1;
    owned(database_abandon) sqlite3 *database = NULL;
    int r = lock_take(dir, &lock, diag);

    if (r >= 0)
        r = keep_log(path, diag);
    if (r >= 0)
        r = create_if_missing(dir, path, diag);
    if (r >= 0)
        r = database_open(path, &database, diag);
    if (r >= 0)
        r = check_integrity(database, diag);
    if (r >= 0)
        r = backup_mark(database, time_us, diag);
    return r < 0 ? r : set_aside_snapshots(dir, database, diag);
}
