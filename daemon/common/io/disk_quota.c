#include "io/disk_quota.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/btrfs_tree.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/quota.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "io/clock.h"
#include "io/files.h"

#ifndef SYS_quotactl_fd /* Linux 5.14 */
#define SYS_quotactl_fd 443
#endif
#define PROBE_STEP_BYTES (UINT64_C(16) << 20)

static void apply_limit(struct disk_quota *quota, uint64_t limit_bytes, uint64_t used_bytes)
{
    if (limit_bytes)
        quota->left_bytes =
            min_u64(quota->left_bytes, limit_bytes - min_u64(used_bytes, limit_bytes));
}

/* ESRCH means that quotas are off, and ENOENT that this id has none. */
static void read_kernel_quota(int fd, unsigned type, unsigned id, struct disk_quota *quota)
{
    struct dqblk usage;

    if (syscall(SYS_quotactl_fd, fd, QCMD((unsigned)Q_GETQUOTA, type), id, &usage) < 0) {
        quota->may_be_hidden |= errno != ESRCH && errno != ENOENT;
        return;
    }
    apply_limit(quota, usage.dqb_bhardlimit * QIF_DQBLKSIZE, usage.dqb_curspace);
    if (usage.dqb_btime && usage.dqb_btime <= (uint64_t)time(NULL)) /* the grace period is over */
        apply_limit(quota, usage.dqb_bsoftlimit * QIF_DQBLKSIZE, usage.dqb_curspace);
}

static uint64_t read_number(int directory, const char *name)
{
    owned(fd_close) int fd = openat(directory, name, O_RDONLY | O_CLOEXEC);
    char text[32] = "";

    if (fd >= 0)
        files_read_up_to(fd, text, sizeof(text) - 1);
    return strtoull(text, NULL, 10);
}

/* sysfs has the limit of each subvolume, but does not say which larger groups it belongs to. */
static void read_btrfs_quota(int fd, struct disk_quota *quota)
{
    struct btrfs_ioctl_ino_lookup_args subvolume = { .objectid = BTRFS_FIRST_FREE_OBJECTID };
    struct btrfs_ioctl_fs_info_args system = { .max_id = 0 };
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    if (ioctl(fd, BTRFS_IOC_FS_INFO, &system) < 0 ||
        ioctl(fd, BTRFS_IOC_INO_LOOKUP, &subvolume) < 0)
        return;
    buffer_append_text(&text, "/sys/fs/btrfs/");
    for (int i = 0; i < BTRFS_FSID_SIZE; i++)
        buffer_format(&text, "%s%02x", i >= 4 && i <= 10 && i % 2 == 0 ? "-" : "", system.fsid[i]);
    buffer_format(&text, "/qgroups/0_%llu", (unsigned long long)subvolume.treeid);
    owned(free) char *path = buffer_text(&text);
    owned(fd_close) int group = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (group < 0) /* quotas are off */
        return;
    uint64_t reserved_bytes = read_number(group, "rsv_data") +
                              read_number(group, "rsv_meta_pertrans") +
                              read_number(group, "rsv_meta_prealloc");
    apply_limit(quota, read_number(group, "max_referenced"),
                read_number(group, "referenced") + reserved_bytes);
    quota->may_be_hidden = quota->left_bytes == UINT64_MAX;
}

struct disk_quota disk_quota_read(int parent, const char *directory)
{
    owned(fd_close) int fd = openat(parent, directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct disk_quota quota = { UINT64_MAX, false };
    struct statfs system;

    if (fd < 0 || fstatfs(fd, &system) < 0)
        return quota;
    if ((uint32_t)system.f_type == BTRFS_SUPER_MAGIC) {
        read_btrfs_quota(fd, &quota);
        return quota;
    }
    read_kernel_quota(fd, USRQUOTA, geteuid(), &quota);
    read_kernel_quota(fd, GRPQUOTA, getegid(), &quota);
    if (system.f_type == TMPFS_MAGIC || system.f_type == OVERLAYFS_SUPER_MAGIC)
        quota.may_be_hidden = false;
    return quota;
}

/* NFS has no unnamed files. */
static int open_probe(int parent, const char *directory)
{
    int fd = openat(parent, directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

    if (fd >= 0 || errno != EOPNOTSUPP)
        return fd < 0 ? -errno : fd;
    owned(free) char *path = text_format("%s/.waferd-probe-%d", directory, (int)getpid());
    fd = openat(parent, path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return -errno;
    unlinkat(parent, path, 0);
    return fd;
}

/* Without fallocate(), as in NFS 3, the C library writes to each block, and the server's refusal
 * arrives with the sync. */
static int allocate(int fd, off_t offset, off_t bytes)
{
    if (fallocate(fd, 0, offset, bytes) == 0)
        return 0;
    int r = errno == EOPNOTSUPP ? -posix_fallocate(fd, offset, bytes) : -errno;
    return r == 0 && fdatasync(fd) < 0 ? -errno : r;
}

bool disk_quota_refuses(int parent, const char *directory, uint64_t bytes)
{
    owned(fd_close) int fd = open_probe(parent, directory);
    int64_t until_us = boottime_us() + SECOND_US;
    int r = fd < 0 ? fd : 0;

    for (uint64_t done = 0; r == 0 && done < bytes && boottime_us() < until_us;
         done += PROBE_STEP_BYTES)
        r = allocate(fd, (off_t)done, (off_t)min_u64(bytes - done, PROBE_STEP_BYTES));
    return r == -EDQUOT;
}
