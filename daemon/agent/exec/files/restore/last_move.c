#include "exec/files/restore/last_move.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "io/clock.h"
#include "io/files.h"

#define LAST_MOVE OWN_DIRECTORY "/last-move"
enum { TEXT_BYTES = 256 };

void last_move_write(const struct tree *tree, const char *from_pool, const char *to_pool)
{
    owned(free) char *path = tree_path(tree, LAST_MOVE), *own = tree_path(tree, OWN_DIRECTORY);
    owned(free) char *text = text_format("%s %s", from_pool, to_pool);

    mkdir(own, 0777);
    files_replace(AT_FDCWD, path, text, strlen(text), NULL);
    files_set_time(AT_FDCWD, own, 0); /* some scripts take the newest directory for a save */
}

void last_move_remove(const struct tree *tree)
{
    owned(free) char *path = tree_path(tree, LAST_MOVE), *own = tree_path(tree, OWN_DIRECTORY);

    if (unlink(path) == 0 && rmdir(own) < 0)
        files_set_time(AT_FDCWD, own, 0);
}

char *last_move_pool_at(const struct tree *tree, int64_t time_ns)
{
    owned(fd_close) int fd = tree_open(tree, LAST_MOVE);
    char text[TEXT_BYTES + 1] = "";
    struct stat status;

    /* An older file in the user's directory belongs to another job. */
    if (fd < 0 || fstat(fd, &status) < 0 ||
        (tree->is_users && timespec_ns(status.st_mtim) < tree->since_ns))
        return NULL;
    files_read_up_to(fd, text, TEXT_BYTES);
    char *to_pool = text, *from_pool = strsep(&to_pool, " ");
    return text_copy(!to_pool || time_ns >= timespec_ns(status.st_mtim) ? to_pool : from_pool);
}
