#include "exec/files/private_saves.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/random.h"
#include "io/file_systems.h"
#include "io/files.h"
#include "model/trainer/framework.h"

#define UNSAVED(name) WAFER__RESTART_FORECAST__UNSAVED__##name
#define SAVE_NAME     PRIVATE_SAVES_PREFIX "/*/step-*"
#define MARKER        "complete"

bool private_saves_are_wanted(const struct attempt *attempt)
{
    const Wafer__JobSpec *spec = attempt->spec;
    const Wafer__Limit *interval = spec->checkpoint ? spec->checkpoint->max_interval : NULL;
    bool is_drill = spec->fallback && spec->fallback->drill;

    return framework_saves_privately(spec->program) && !is_drill && (!interval || interval->us);
}

Wafer__RestartForecast__Unsaved private_saves_obstacle(const struct attempt *attempt)
{
    struct file_system disk = file_system_at(attempt->node_dir);

    if (disk.is_in_memory)
        return UNSAVED(SPOOL_IN_MEMORY);
    if (disk.is_on_network)
        return UNSAVED(SPOOL_ON_NETWORK);
    bool has_one_supervisor = !attempt->launch->start->gang;
    return has_one_supervisor && launch_has_several_nodes(attempt->launch) ? UNSAVED(OTHER_NODES)
                                                                           : 0;
}

char *private_saves_directory(const struct attempt *attempt)
{
    return text_format("%s/" PRIVATE_SAVES, attempt->node_dir);
}

char *private_saves_name(const char *path)
{
    owned(free) char *name = text_format(OWN_DIRECTORY "/%s", path ?: "");

    return path_is_safe(name) && fnmatch(SAVE_NAME, name, FNM_PATHNAME) == 0 ? TAKE(name) : NULL;
}

/* ---- the disk ---- */

char *private_saves_name_of(const struct indexed_file *file)
{
    return text_copy_length(file->path, (size_t)(basename(file->path) - file->path) - 1);
}

static bool is_marker(const struct indexed_file *file)
{
    return file_is_of_private_save(file) && strcmp(basename(file->path), MARKER) == 0;
}

/* A file is never rewritten, and a restore keeps its time,
 * so it has the same version on every host. */
struct file_index private_saves_scan(const struct attempt *attempt)
{
    owned(free) char *directory = private_saves_directory(attempt);
    struct tree tree = { .root = directory };
    struct file_index found = { .header = NULL };

    tree_scan(&tree, true);
    index_foreach (&tree.files, each) {
        owned(free) char *path = text_format(PRIVATE_SAVES_PREFIX "/%s", each->path);
        if (!file_is_regular(each) ||
            fnmatch(SAVE_NAME "/!(*.tmp)", path, FNM_PATHNAME | FNM_EXTMATCH) != 0)
            continue;
        struct indexed_file file = *each;
        file.path = path;
        file.flags = IN_PRIVATE;
        file.version = random_mix(hash64(path, strlen(path)) + file.bytes);
        file.version = random_mix(file.version + (uint64_t)file.modified_ns) & INT64_MAX;
        index_add(&found, &file);
    }
    tree_done(&tree);
    return found;
}

bool private_saves_is_complete(const struct file_index *files, const char *name)
{
    owned(free) char *marker = text_format("%s/" MARKER, name);

    return index_find(files, marker, IN_PRIVATE);
}

/* The marker of the newest complete save of the same call as `name`, or NULL. */
static const struct indexed_file *find_newest(const struct file_index *files, const char *name)
{
    const struct indexed_file *newest = NULL;

    index_foreach (files, file) {
        owned(free) char *save = is_marker(file) ? private_saves_name_of(file) : NULL;
        if (!save || !paths_are_siblings(save, name))
            continue;
        if (!newest || paths_compare_numbers(file->path, newest->path) > 0)
            newest = file;
    }
    return newest;
}

/* ---- backups ---- */

struct strings private_saves_newest(const struct job_files *job_files, const char *reported)
{
    owned(index_done) struct file_index files = private_saves_scan(job_files->attempt);
    struct strings names = { .count = 0 };

    if (!private_saves_is_complete(&files, reported))
        return names;
    strings_add(&names, text_copy(reported));
    index_foreach (&files, file) {
        owned(free) char *name = private_saves_name_of(file);
        if (is_marker(file) && !paths_are_siblings(name, reported) &&
            file == find_newest(&files, name))
            strings_add(&names, TAKE(name));
    }
    return names;
}

struct strings private_saves_stored(const struct job_files *job_files, const char *outdated)
{
    owned(index_done) struct file_index files = { .header = NULL };
    struct strings names = { .count = 0 };

    index_foreach (&job_files->settled, file) {
        if (!is_marker(file))
            continue;
        if (!files.count)
            files = private_saves_scan(job_files->attempt);
        owned(free) char *name = private_saves_name_of(file);
        if (find_newest(&files, name) && !(outdated && paths_are_siblings(name, outdated)))
            strings_add(&names, TAKE(name));
    }
    return names;
}

bool private_saves_add(const struct job_files *job_files, const struct strings *names,
                       struct checkpoint *checkpoint)
{
    owned(index_done) struct file_index files = { .header = NULL };
    bool has_all = true;

    if (checkpoint->is_private)
        files = private_saves_scan(job_files->attempt);
    const struct file_index *source = checkpoint->is_private ? &files : &job_files->settled;
    for (size_t i = 0; i < names->count; i++) {
        size_t count = checkpoint->index.count;
        index_foreach (source, each) {
            struct indexed_file file = *each;
            file.extent_count = 0; /* the upload finds them by the version */
            if (file_is_of_private_save(each) && path_is_within(file.path, names->items[i]))
                index_add(&checkpoint->index, &file);
        }
        has_all &= checkpoint->index.count > count;
        strings_add(&checkpoint->private_saves, text_copy(names->items[i]));
    }
    if (names->count)
        index_sort(&checkpoint->index);
    return has_all;
}

/* ---- removal ---- */

void private_saves_remove(const struct attempt *attempt)
{
    owned(free) char *directory = private_saves_directory(attempt);

    files_remove_tree(AT_FDCWD, directory);
}

/* A file takes the place of the directory. */
bool private_saves_revoke(const struct attempt *attempt)
{
    owned(free) char *directory = private_saves_directory(attempt);
    struct stat status;

    if (lstat(directory, &status) < 0 || !S_ISDIR(status.st_mode))
        return false;
    files_remove_tree(AT_FDCWD, directory);
    mknod(directory, S_IFREG | 0600, 0);
    return true;
}
