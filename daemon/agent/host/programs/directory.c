/* The directory of an attempt in the spool.
 *
 * Creating files is a large part of what a short job costs. While jobs start in quick succession,
 * the directory of an ended attempt is therefore emptied and kept as attempts/spare.N, for the next
 * attempt of the same owner. A spare has no launch record, so a restarted agent deletes it. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "base/memory.h"
#include "host/programs/state.h"
#include "io/files.h"
#include "net/channel.h"

#define OPEN_FLAGS (O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC)
enum { SPARES_MAX = 256 };

struct spare {
    struct list link;
    uid_t uid;
    char *name;
};

static void spare_free(struct programs *programs, struct spare *spare)
{
    list_remove(&spare->link);
    programs->spare_count--;
    free(spare->name);
    free(spare);
}

static bool may_reuse(const struct hosted *attempt)
{
    return !attempt->launch->start->classified && !attempt->launch->start->confinement;
}

static bool take_spare(const struct hosted *attempt)
{
    struct programs *programs = attempt->programs;

    list_foreach (&programs->spares, link) {
        struct spare *spare = CONTAINER_OF(link, struct spare, link);
        if (spare->uid != attempt->launch->start->uid)
            continue;
        bool is_taken =
            renameat(programs->directory, spare->name, programs->directory, attempt->name) == 0;
        if (!is_taken)
            files_remove_tree(programs->directory, spare->name);
        spare_free(programs, spare);
        return is_taken;
    }
    return false;
}

/* Through /proc, because the spool's own path may be too long for a socket address. */
char *hosted_socket_path(const struct hosted *attempt)
{
    return text_format("/proc/self/fd/%d/socket", attempt->directory);
}

/* An attempt whose backup is restarted has its directory already. */
static bool open_directory(struct hosted *attempt)
{
    int parent = attempt->programs->directory;

    if (attempt->directory >= 0) {
        fd_closep(&attempt->log);
        unlinkat(attempt->directory, "socket", 0);
        return true;
    }
    if (!(may_reuse(attempt) && take_spare(attempt)) && mkdirat(parent, attempt->name, 0700) < 0)
        return false;
    attempt->directory = openat(parent, attempt->name, O_DIRECTORY | O_CLOEXEC);
    return attempt->directory >= 0;
}

int hosted_create_directory(struct hosted *attempt, int *ret_launch, int *ret_state,
                            int *ret_socket)
{
    struct stat lock;

    if (!open_directory(attempt) ||
        (attempt->log = openat(attempt->directory, "log", OPEN_FLAGS, 0600)) < 0 ||
        (*ret_state = openat(attempt->directory, "state", OPEN_FLAGS, 0600)) < 0 ||
        (*ret_launch = openat(attempt->directory, "launch", OPEN_FLAGS, 0600)) < 0 ||
        flock(*ret_launch, LOCK_EX) < 0 || fstat(*ret_launch, &lock) < 0)
        return -errno;
    attempt->is_reusable = may_reuse(attempt);
    attempt->launch->has_lock_inode = true;
    attempt->launch->lock_inode = lock.st_ino;
    owned(free) char *path = hosted_socket_path(attempt);
    *ret_socket = channel_listen(path);
    return *ret_socket < 0 ? *ret_socket : spool_append(*ret_launch, &attempt->launch->base);
}

/* ext4 writes a truncated file out when it is next closed, so that happens while it is empty. */
static bool truncate_file(int directory, const char *name)
{
    owned(fd_close) int fd = openat(directory, name, O_WRONLY | O_TRUNC | O_CLOEXEC);

    return fd >= 0;
}

/* A free lock shows that no wafer-run has these files open any more. */
static bool make_empty(const struct hosted *attempt)
{
    owned(fd_close) int launch = openat(attempt->directory, "launch", O_WRONLY | O_CLOEXEC);

    return launch >= 0 && flock(launch, LOCK_EX | LOCK_NB) == 0 && ftruncate(launch, 0) == 0 &&
           truncate_file(attempt->directory, "log") && truncate_file(attempt->directory, "state") &&
           unlinkat(attempt->directory, "socket", 0) == 0;
}

static bool keep_spare(const struct hosted *attempt)
{
    struct programs *programs = attempt->programs;

    if (!attempt->is_reusable || !programs->is_in_burst || programs->spare_count == SPARES_MAX ||
        !make_empty(attempt))
        return false;
    owned(free) char *name = text_format("spare.%" PRIu64, ++programs->last_spare);
    if (renameat(programs->directory, attempt->name, programs->directory, name) < 0)
        return false;
    struct spare *spare = NEW(struct spare);
    spare->uid = attempt->launch->start->uid;
    spare->name = TAKE(name);
    list_push_tail(&programs->spares, &spare->link);
    programs->spare_count++;
    return true;
}

void hosted_remove_directory(const struct hosted *attempt)
{
    if (attempt->directory < 0 || keep_spare(attempt))
        return;
    unlinkat(attempt->directory, "launch", 0); /* first: without it, the rest is garbage */
    files_remove_tree(attempt->programs->directory, attempt->name);
}

void spares_remove(struct programs *programs)
{
    list_foreach_safe (&programs->spares, link) {
        struct spare *spare = CONTAINER_OF(link, struct spare, link);
        files_remove_tree(programs->directory, spare->name);
        spare_free(programs, spare);
    }
}
