#include "io/zone_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "io/files.h"

#define ZONE_FILE_BYTES (64 << 10) /* the largest of tzdata has 4 KiB */

/* Europe/Berlin, Etc/GMT+1: no way out of the directory. */
static bool is_zone_name(const char *name)
{
    return *name && *name != '/' && *name != '.' && !strstr(name, "..") &&
           strlen(name) < NAME_MAX &&
           strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/._+-") ==
               strlen(name);
}

int zone_file_read(const char *name, struct zone **ret, struct diag *diag)
{
    const char *directory = getenv("TZDIR");
    owned(free) char *path =
        text_format("%s/%s", directory ? directory : "/usr/share/zoneinfo", name);
    owned(free) uint8_t *bytes = memory_new(ZONE_FILE_BYTES);

    if (!is_zone_name(name))
        return diag_fail(diag, -EINVAL,
                         "invalid time zone \"%.80s\"; use a name such as Europe/Berlin", name);
    owned(fd_close) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return diag_fail(diag, errno == ENOENT ? -EINVAL : -errno,
                         "unknown time zone %s (%s: %m); use a name from tzdata", name, path);
    ssize_t length = files_read_up_to(fd, bytes, ZONE_FILE_BYTES);
    if (length < 0)
        return diag_fail(diag, length == -EISDIR ? -EINVAL : (int)length, "%s: %m", path);
    int r = zone_parse(bytes, (size_t)length, ret, diag);
    return r < 0 ? diag_prefix(diag, r, "%s", path) : 0;
}
