#include "exec/environment/scratch_reuse.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/xattr.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/duration.h"
#include "base/memory.h"
#include "exec/environment/scratch.h"
#include "exec/environment/temporary.h"
#include "exec/files/aside.h"
#include "exec/files/mark.h"
#include "io/files.h"

/* A longer job gains nothing. A lost job may also be waiting for the lock in its next attempt. */
#define SHORT_US (10 * SECOND_US)

static bool may_reuse(const struct attempt *attempt)
{
    const Wafer__StartJob *start = attempt->launch->start;

    return !start->classified && !start->confinement && !start->has_snapshot_job &&
           !attempt->launch->run_dir;
}

static char *spare_path(const struct attempt *attempt)
{
    const char *scratch = attempt->scratch_dir, *system = attempt->launch->start->systems[0];

    return text_format("%.*s.spare-%016" PRIx64, (int)(basename(scratch) - scratch), scratch,
                       hash64(system, strlen(system)));
}

bool scratch_take_spare(const struct attempt *attempt)
{
    owned(free) char *spare = spare_path(attempt);

    return may_reuse(attempt) &&
           rename_if_vacant(AT_FDCWD, spare, AT_FDCWD, attempt->scratch_dir) == 0;
}

/* Waferd itself changes the times of the top directory. Access control lists are extended
 * attributes. */
uint64_t scratch_fingerprint(const struct attempt *attempt)
{
    static const char *const names[] = { "", "/ckpt", "/tmp" };
    int64_t values[ELEMENTS(names)][5];

    for (size_t i = 0; i < ELEMENTS(names); i++) {
        owned(free) char *path = text_format("%s%s", attempt->scratch_dir, names[i]);
        struct stat status = { .st_ino = 0 };
        lstat(path, &status);
        values[i][0] = (int64_t)status.st_ino;
        values[i][1] = status.st_mode;
        values[i][2] = status.st_gid;
        values[i][3] = *names[i] ? timespec_ns(status.st_ctim) : 0;
        values[i][4] = llistxattr(path, NULL, 0);
    }
    return hash64(values, sizeof(values));
}

/* Waferd's own entries, such as the job's script, are deleted. */
static bool clear_entry(int scratch, const char *name)
{
    struct stat status;

    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
        return true;
    if (strcmp(name, "ckpt") == 0 || strcmp(name, "tmp") == 0)
        return files_is_empty_directory(scratch, name);
    if (strcmp(name, SCRATCH_STORED) == 0)
        return fstatat(scratch, name, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
               S_ISREG(status.st_mode) && !status.st_size;
    return scratch_is_temporary(name) && files_remove_tree(scratch, name) == 0;
}

static bool clear_entries(const struct attempt *attempt)
{
    DIR *list = opendir(attempt->scratch_dir);
    bool is_clear = true;

    if (!list)
        return false;
    for (const struct dirent *entry; is_clear && (entry = readdir(list));)
        is_clear = clear_entry(dirfd(list), entry->d_name);
    closedir(list);
    return is_clear;
}

bool scratch_keep_spare(struct attempt *attempt)
{
    owned(free) char *spare = spare_path(attempt);

    /* An output directory or a link may lead into the scratch directory. */
    if (!may_reuse(attempt) || !attempt->fingerprint || attempt->output_dir || attempt->link ||
        boottime_us() - attempt->launch->boottime_us > SHORT_US)
        return false;
    temporary_remove(attempt);
    if (!clear_entries(attempt))
        return false;
    mark_remove(attempt->scratch_lock);
    if (scratch_fingerprint(attempt) != attempt->fingerprint ||
        rename_if_vacant(AT_FDCWD, attempt->scratch_dir, AT_FDCWD, spare) < 0)
        return false;
    close(fd_take(&attempt->scratch_lock));
    return true;
}
