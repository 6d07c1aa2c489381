#include "io/write_ban.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/landlock.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"

/* The headers of Ubuntu 22.04 lack these two. */
#define ACCESS_REFER    (1ULL << 13)
#define ACCESS_TRUNCATE (1ULL << 14)
#define FILE_WRITES     (LANDLOCK_ACCESS_FS_WRITE_FILE | ACCESS_TRUNCATE)
#define ALL_WRITES                                                                                 \
    (FILE_WRITES | ACCESS_REFER | LANDLOCK_ACCESS_FS_REMOVE_DIR | LANDLOCK_ACCESS_FS_REMOVE_FILE | \
     LANDLOCK_ACCESS_FS_MAKE_DIR | LANDLOCK_ACCESS_FS_MAKE_REG | LANDLOCK_ACCESS_FS_MAKE_SYM |     \
     LANDLOCK_ACCESS_FS_MAKE_FIFO | LANDLOCK_ACCESS_FS_MAKE_SOCK)
enum { LEAST_ABI = 3 };

bool write_ban_is_possible(void)
{
    return syscall(SYS_landlock_create_ruleset, NULL, 0, LANDLOCK_CREATE_RULESET_VERSION) >=
           LEAST_ABI;
}

/* A link is not followed, because it may lead into the banned directory. A failure only leaves the
 * entry read-only. */
static void allow(int rules, int parent, const char *name)
{
    owned(fd_close) int fd = openat(parent, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    struct stat status;

    if (fd < 0 || fstat(fd, &status) < 0 || S_ISLNK(status.st_mode))
        return;
    const struct landlock_path_beneath_attr rule = {
        .allowed_access = S_ISDIR(status.st_mode) ? ALL_WRITES : FILE_WRITES, .parent_fd = fd
    };
    syscall(SYS_landlock_add_rule, rules, LANDLOCK_RULE_PATH_BENEATH, &rule, 0);
}

static void allow_siblings(int rules, const char *parent, const char *name)
{
    DIR *list = opendir(parent);

    if (!list)
        return;
    for (const struct dirent *entry; (entry = readdir(list));)
        if (strcmp(entry->d_name, name) != 0 && strcmp(entry->d_name, ".") != 0 &&
            strcmp(entry->d_name, "..") != 0)
            allow(rules, dirfd(list), entry->d_name);
    closedir(list);
}

int write_ban_apply(const char *directory, const struct strings *writable)
{
    const struct landlock_ruleset_attr handled = { .handled_access_fs = ALL_WRITES };
    owned(fd_close) int rules =
        (int)syscall(SYS_landlock_create_ruleset, &handled, sizeof(handled), 0);
    owned(free) char *path = text_copy(directory);

    if (rules < 0)
        return -errno;
    for (char *slash; (slash = strrchr(path, '/'));) {
        *slash = '\0';
        allow_siblings(rules, *path ? path : "/", slash + 1);
    }
    for (size_t i = 0; i < writable->count; i++)
        allow(rules, AT_FDCWD, writable->items[i]);
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0 ||
        syscall(SYS_landlock_restrict_self, rules, 0) < 0)
        return -errno;
    return 0;
}
