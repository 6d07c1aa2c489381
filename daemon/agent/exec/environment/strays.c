#include "exec/environment/strays.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "exec/environment/scratch.h"
#include "exec/files/aside.h"
#include "io/files.h"

#define UPPER_DIRECTORY OWN_DIRECTORY "/grandparent" /* for ../.. of a snapshot */

static char *parent_of(const char *path)
{
    return text_copy_length(path, (size_t)(basename(path) - path) - 1);
}

static char *destination(const struct attempt *attempt, const char *path)
{
    owned(free) char *parent = parent_of(attempt->checkpoint_dir);
    bool is_sibling = path_is_within(path, parent);

    return text_format("%s/%s%s", attempt->checkpoint_dir,
                       is_sibling ? STRAYS_DIRECTORY : UPPER_DIRECTORY,
                       path + strlen(is_sibling ? parent : attempt->scratch_dir));
}

static bool is_link_to(const char *path, const char *expected)
{
    char target[PATH_MAX] = "";

    return readlink(path, target, sizeof(target) - 1) > 0 && strcmp(target, expected) == 0;
}

/* An earlier attempt's file of that name becomes a numbered backup. */
static bool move(const char *from, const char *to)
{
    int r = -EEXIST;

    files_make_parents(AT_FDCWD, to);
    for (unsigned copy = 1; r == -EEXIST; copy++) {
        owned(free) char *backup = text_format("%s.~%u~", to, copy);
        r = rename_if_vacant(AT_FDCWD, to, AT_FDCWD, backup);
    }
    return rename_if_vacant(AT_FDCWD, from, AT_FDCWD, to) == 0;
}

/* Returns whether a stray was found or, with `moves`, moved. */
static bool visit(const struct attempt *attempt, const char *directory, bool moves)
{
    const char *own = attempt->checkpoint_dir;
    const char *output = attempt->output_dir ? attempt->output_dir : own;
    bool is_top = strcmp(directory, attempt->scratch_dir) == 0, found = false;
    DIR *list = !strcmp(directory, own) || !strcmp(directory, output) ? NULL : opendir(directory);

    if (!list)
        return false;
    for (const struct dirent *entry; (entry = readdir(list));) {
        const char *name = entry->d_name;
        if (!strcmp(name, ".") || !strcmp(name, "..") || (is_top && scratch_is_reserved(name)))
            continue;
        owned(free) char *path = text_format("%s/%s", directory, name);
        owned(free) char *to = destination(attempt, path);
        if (path_is_within(own, path) || path_is_within(output, path))
            found |= visit(attempt, path, moves);
        else if (!is_link_to(path, to))
            found |= !moves || move(path, to);
    }
    closedir(list);
    return found;
}

bool strays_collect(const struct attempt *attempt)
{
    return visit(attempt, attempt->scratch_dir, true);
}

bool strays_exist(const struct attempt *attempt)
{
    return visit(attempt, attempt->scratch_dir, false);
}

static void link_into(const struct attempt *attempt, const char *directory)
{
    owned(free) char *collected = destination(attempt, directory);
    DIR *list = opendir(collected);

    if (!list)
        return;
    for (const struct dirent *entry; (entry = readdir(list));) {
        owned(free) char *target = text_format("%s/%s", collected, entry->d_name);
        owned(free) char *path = text_format("%s/%s", directory, entry->d_name);
        if (symlink(target, path) < 0 && errno != EEXIST)
            break;
    }
    closedir(list);
}

void strays_link(const struct attempt *attempt)
{
    owned(free) char *parent = parent_of(attempt->checkpoint_dir);

    link_into(attempt, parent);
    if (strcmp(parent, attempt->scratch_dir) != 0)
        link_into(attempt, attempt->scratch_dir);
}
