#include "exec/environment/full_disk.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "io/disk_quota.h"
#include "io/image_cache.h"
#include "io/system.h"

enum { MARGIN_BYTES = 1 << 20, BLOCK_BYTES = 4096 };

/* Other programs may be running, so the probe takes no more space than a line of a log does. */
static bool is_over_quota(const char *directory, uint64_t needed_bytes)
{
    const struct disk_quota quota = disk_quota_read(AT_FDCWD, directory);

    return quota.left_bytes < needed_bytes ||
           (quota.may_be_hidden && disk_quota_refuses(AT_FDCWD, directory, BLOCK_BYTES));
}

/* A program may delete its partial save before it exits, so a disk without room for one is full. */
static const char *shortage_of(const char *directory, uint64_t save_bytes)
{
    struct statvfs disk;

    if (statvfs(directory, &disk) < 0 || disk.f_flag & ST_RDONLY)
        return NULL;
    if (disk.f_files && !disk.f_favail)
        return "has no free inodes";
    if (disk.f_blocks && disk_free_bytes(&disk) < save_bytes + MARGIN_BYTES)
        return "is full";
    return is_over_quota(directory, save_bytes + MARGIN_BYTES) ? "is full (quota)" : NULL;
}

/* The message names the mount point, because the journal holds no paths of a job's files. */
static char *describe(const char *directory, const char *shortage, uint64_t *ret_device)
{
    owned(free) char *path = realpath(directory, NULL);
    struct stat own, parent;

    if (!path || stat(path, &own) < 0)
        return NULL;
    for (char *slash; path[1] && (slash = strrchr(path, '/'));) {
        size_t length = slash == path ? 1 : (size_t)(slash - path);
        owned(free) char *above = text_format("%.*s", (int)length, path);
        if (stat(above, &parent) < 0 || parent.st_dev != own.st_dev)
            break;
        path[length] = '\0';
    }
    *ret_device = own.st_dev;
    return text_format("the disk at %s %s", path, shortage);
}

void full_disk_free_images(const struct attempt *attempt, uint64_t device)
{
    owned(free) char *work_dir = text_format("%s/..", attempt->scratch_dir);
    owned(image_cache_done) struct image_cache cache = image_cache_of_user(work_dir);

    for (const struct cached_image *each = cache.items; each && each < cache.items + cache.count;
         each++) {
        owned(free) char *config = text_format("%s/config", each->path);
        if (each->device == device && !each->has_unfinished_job && access(config, F_OK) == 0)
            image_cache_remove(each->path);
    }
}

char *full_disk_find(const struct attempt *attempt, uint64_t save_bytes, bool saw_quota_error,
                     uint64_t *ret_device)
{
    const char *saves = attempt->output_dir ? attempt->output_dir : attempt->scratch_dir;
    const char *const directories[] = { saves, ".", attempt->temporary_dir };

    for (size_t i = 0; i < ELEMENTS(directories); i++) {
        const char *shortage =
            directories[i] ? shortage_of(directories[i], i == 0 ? save_bytes : 0) : NULL;
        if (shortage)
            return describe(directories[i], shortage, ret_device);
    }
    return saw_quota_error ? describe(saves, "is probably full (quota)", ret_device) : NULL;
}
