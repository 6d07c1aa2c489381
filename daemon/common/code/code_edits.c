#include "code/code_edits.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "code/code_store.h"
#include "io/files.h"

enum { LIST_BYTES = 4 << 20 };

/* A task of an array is compared with another task, which may have a store of its own. */
static char *link_copy(const char *directory, uint64_t stamp)
{
    owned(free) char *jobs = text_format("%s/../..", directory);
    DIR *list = opendir(jobs);
    owned(free) char *other = NULL;

    if (!list)
        return NULL;
    for (struct dirent *entry; !other && (entry = readdir(list));) {
        owned(free) char *store = text_format("%s/%s/" CODE_EDITS, jobs, entry->d_name);
        other = code_store_find(store, stamp);
    }
    closedir(list);
    owned(free) char *copy = other ? text_format("%s/files/%s", directory, basename(other)) : NULL;
    return copy && files_make_parents(AT_FDCWD, copy) == 0 && link(other, copy) == 0 ? TAKE(copy)
                                                                                     : NULL;
}

void code_edits_write(const char *directory, const char *store, const struct code_watch *watch)
{
    owned(free) char *list_path = text_format("%s/edited", directory);
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;

    files_make_parents(AT_FDCWD, list_path);
    for (size_t i = 0; i < watch->count; i++) {
        const struct watched_file *file = &watch->files[i];
        if (!watched_file_is_edited(file))
            continue;
        owned(free) char *copy = code_store_find(store, file->expected);
        if (!copy && strcmp(store, directory) == 0)
            copy = link_copy(directory, file->expected);
        bool is_absolute = *file->path == '/';
        buffer_format(&list, "%016" PRIx64 " %s%s%s", file->expected,
                      is_absolute ? "" : watch->workdir, is_absolute ? "" : "/", file->path);
        buffer_append(&list, "", 1);
        buffer_append(&list, copy ?: "", strlen(copy ?: "") + 1);
    }
    files_replace(AT_FDCWD, list_path, buffer_data(&list), list.length,
                  &(struct replace_options){ .no_sync = true });
}

size_t code_edits_read(const char *directory,
                       void (*each)(void *userdata, const struct code_edit *edit), void *userdata)
{
    owned(free) char *list_path = text_format("%s/edited", directory);
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;
    size_t count = 0;

    if (files_read_path(AT_FDCWD, list_path, LIST_BYTES, &list) < 0)
        return 0;
    buffer_append(&list, "\0\0", 3);
    for (char *entry = (char *)buffer_data(&list), *path; *entry; entry += strlen(entry) + 1) {
        uint64_t stamp = strtoull(entry, &path, 16);
        path += strspn(path, " ");
        entry += strlen(entry) + 1;
        each(userdata, &(struct code_edit){ path, access(entry, R_OK) == 0 ? entry : NULL,
                                            code_stamp_matches(stamp, path) });
        count++;
    }
    return count;
}

static void count_undone(void *count, const struct code_edit *edit)
{
    *(size_t *)count += edit->is_undone;
}

bool code_edits_are_undone(const char *directory)
{
    size_t undone = 0, count = code_edits_read(directory, count_undone, &undone);

    return count && undone == count;
}
