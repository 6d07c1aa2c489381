/* disk_quota — the room under a quota of the file system, which statvfs() does not show. */
#ifndef WAFERD_IO_DISK_QUOTA_H
#define WAFERD_IO_DISK_QUOTA_H

#include <stdbool.h>
#include <stdint.h>

struct disk_quota {
    uint64_t left_bytes; /* UINT64_MAX: no limit is known */
    bool may_be_hidden;  /* as on NFS, where only a write shows the limit */
};

/* Ask the kernel for this user's quota in the directory. This takes no space. */
struct disk_quota disk_quota_read(int parent, const char *directory);

/* Allocate `bytes` in a temporary file, and return whether the quota refuses that. A slow file
 * system is tested only as far as it gets in a second. Other writes of the user may fail meanwhile.
 */
bool disk_quota_refuses(int parent, const char *directory, uint64_t bytes);

#endif
