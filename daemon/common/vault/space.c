#include "vault/space.h"

#include <errno.h>
#include <sys/statvfs.h>

#include "io/system.h"
#include "vault/directory.h"

enum { MARGIN_MIN_BYTES = 12 << 20, MARGIN_MAX_BYTES = 256 << 20, PIECE_BYTES = 1 << 20 };
enum { CHECKPOINT_INODES = 64, LOG_INODES = 32 }; /* that these leave free */

static uint64_t margin_bytes(enum space_use use, uint64_t total_bytes)
{
    uint64_t bytes = total_bytes / 20;

    if (bytes < MARGIN_MIN_BYTES)
        bytes = MARGIN_MIN_BYTES;
    if (bytes > MARGIN_MAX_BYTES)
        bytes = MARGIN_MAX_BYTES;
    return use == SPACE_LOG ? bytes / 4 * 3 : bytes;
}

bool space_room(int fd, enum space_use use, uint64_t *ret_room_bytes, uint64_t *ret_total_bytes)
{
    struct statvfs status;

    if (fstatvfs(fd, &status) < 0 || status.f_blocks == 0)
        return false;
    *ret_total_bytes = (uint64_t)status.f_blocks * status.f_frsize;
    uint64_t free_bytes = disk_free_bytes(&status);
    uint64_t margin = margin_bytes(use, *ret_total_bytes);
    bool has_inodes = status.f_files == 0 ||
                      status.f_favail > (use == SPACE_LOG ? LOG_INODES : CHECKPOINT_INODES);
    *ret_room_bytes = has_inodes && free_bytes > margin ? free_bytes - margin : 0;
    return true;
}

int space_check(int fd, enum space_use use, uint64_t bytes)
{
    uint64_t room, total;

    /* Some network and FUSE file systems report no size. The write itself then decides. */
    if (use == SPACE_METADATA || !space_room(fd, use, &room, &total))
        return 0;
    return room > 0 && bytes <= room ? 0 : -ENOSPC;
}

int space_write_at(int fd, enum space_use use, uint64_t offset, const void *bytes, size_t length)
{
    int r = 0;

    for (size_t done = 0; r == 0 && done < length; done += PIECE_BYTES) {
        size_t left = length - done;
        r = space_check(fd, use, left);
        if (r == 0)
            r = file_write_at(fd, offset + done, (const char *)bytes + done,
                              left < PIECE_BYTES ? left : PIECE_BYTES);
    }
    return r;
}
