#include "exec/temporary.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/memory.h"
#include "io/files.h"

/* A link in the scratch directory to the submitter's TMPDIR, for the cleanup after a crash. */
#define RECORD ".waferd-tmp"
enum { TMPDIR_BYTES = 36 }; /* Ray adds about 70 for a socket, whose address may have 107 */

/* It is the same for each attempt of a job. Several hosts may share `parent`. */
static char *path_in(const struct attempt *attempt, const char *parent, const char *suffix)
{
    owned(free) char *key = text_format("%s:%s", attempt->host, attempt->scratch_dir);

    return text_format("%s/waferd-%012" PRIx64 "%s", parent, hash64(key, strlen(key)) >> 16,
                       suffix);
}

static int make_below(struct attempt *attempt, const char *given)
{
    owned(free) char *record = text_format("%s/" RECORD, attempt->scratch_dir);
    owned(free) char *parent = realpath(given, NULL);

    if (!parent)
        return errno;
    owned(free) char *path = path_in(attempt, parent, "");
    if (symlink(parent, record) < 0 || mkdir(path, 0700) < 0)
        return errno;
    attempt->temporary_dir = TAKE(path);
    return 0;
}

int temporary_make(struct attempt *attempt, const char *parent)
{
    owned(free) char *link = path_in(attempt, "/tmp", ".link");
    int error = parent ? make_below(attempt, parent) : 0;

    if (strlen(attempt->temporary_dir) > TMPDIR_BYTES && symlink(attempt->temporary_dir, link) == 0)
        attempt->temporary_dir = TAKE(link);
    return error;
}

void temporary_remove(const struct attempt *attempt)
{
    owned(free) char *record = text_format("%s/" RECORD, attempt->scratch_dir);
    owned(free) char *link = path_in(attempt, "/tmp", ".link");
    char parent[PATH_MAX] = "";

    unlink(link);
    if (readlink(record, parent, sizeof(parent) - 1) < 0)
        return;
    owned(free) char *path = path_in(attempt, parent, "");
    files_remove_tree(AT_FDCWD, path);
    unlink(record);
}
