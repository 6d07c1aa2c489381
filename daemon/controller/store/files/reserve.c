#include "store/files/reserve.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "store/store.h"

void reserve_init(struct reserve *reserve, const char *dir)
{
    *reserve = (struct reserve){ .path = text_format("%s/reserve", dir),
                                 .log_path = text_format("%s/state.db-wal", dir) };
}

void reserve_done(struct reserve *reserve)
{
    free(reserve->path);
    free(reserve->log_path);
    *reserve = (struct reserve){ .path = NULL };
}

static bool is_allocated(int fd)
{
    struct stat status;

    return fstat(fd, &status) == 0 && status.st_size == STORE_RESERVE_BYTES &&
           (off_t)status.st_blocks * 512 >= STORE_RESERVE_BYTES;
}

static bool allocate(int fd)
{
    /* A part of it would only take the room that is wanted. */
    off_t size =
        posix_fallocate(fd, 0, 2 * (off_t)STORE_RESERVE_BYTES) == 0 ? STORE_RESERVE_BYTES : 0;

    return ftruncate(fd, size) == 0 && size > 0;
}

bool reserve_hold(struct reserve *reserve)
{
    owned(fd_close) int fd = open(reserve->path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);

    reserve->held = fd >= 0 && (is_allocated(fd) || allocate(fd));
    return reserve->held;
}

void reserve_release(struct reserve *reserve)
{
    /* SQLite holds no lock on its log, so closing this descriptor releases none. */
    owned(fd_close) int log = open(reserve->log_path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
    struct stat status;

    unlink(reserve->path);
    if (log >= 0 && fstat(log, &status) == 0) /* best effort: not every file system can */
        fallocate(log, FALLOC_FL_KEEP_SIZE, status.st_size, STORE_RESERVE_BYTES / 4 * 3);
    reserve->held = false;
}
