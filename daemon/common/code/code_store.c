#include "code/code_store.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/map.h"
#include "base/memory.h"
#include "io/files.h"
#include "model/file_index.h"

#define SECRET_NAMES "@(*.env|.env*|*.env.*|*secret*|*credential*)"
#define NUMBER       "%016" PRIx64
#define COPY         "files/" NUMBER NUMBER
enum { DIGITS = 16, PATH_OFFSET = 1 + 2 * DIGITS, LIST_BYTES = 2 << 20, TOUCH_S = 60 * 60 };
enum { FLAG_PLAIN = 'f', FLAG_IMPORTED = 'i', FLAG_PARTIAL = 'p' };

bool code_name_is_secret(const char *path)
{
    return fnmatch(SECRET_NAMES, basename(path), FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

static uint64_t kept_bits(const char *path, uint64_t hash)
{
    return code_name_is_secret(path) ? hash & STAMP_CONTENTS : hash;
}

uint64_t code_file_hash(const char *path, const void *bytes, size_t length)
{
    return kept_bits(path, code_contents_hash(bytes, length));
}

/* ---- writing ---- */

/* Two checkouts of a project then have the same paths. */
static const char *project_path(const struct code_watch *watch, const char *path)
{
    bool is_inside = *path == '/' && watch->workdir[1] && path_is_within(path, watch->workdir);

    return is_inside ? path + strlen(watch->workdir) + 1 : path;
}

static uint64_t format_list(const struct code_watch *watch, struct buffer *ret)
{
    for (size_t i = 0; i < watch->count; i++) {
        const struct watched_file *file = &watch->files[i];
        buffer_format(ret, "%c" NUMBER NUMBER "%s", file->is_imported ? FLAG_IMPORTED : FLAG_PLAIN,
                      file->expected, kept_bits(file->path, file->hash),
                      project_path(watch, file->path));
        buffer_append(ret, "", 1);
    }
    if (watch->is_partial)
        buffer_append(ret, (char[]){ FLAG_PARTIAL, '\0' }, 2);
    return code_contents_hash(buffer_data(ret), ret->length);
}

uint64_t code_store_version_of(const struct code_watch *watch)
{
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;

    return format_list(watch, &list);
}

/* Nothing is synced, so a power failure may have left a shorter file. */
static bool has_file(int store, const char *name, size_t bytes, struct stat *ret_status)
{
    return fstatat(store, name, ret_status, 0) == 0 && (size_t)ret_status->st_size == bytes;
}

static bool write_file(int store, const char *name, const struct buffer *contents, uint64_t *bytes)
{
    struct stat status;

    if (has_file(store, name, contents->length, &status))
        return true;
    *bytes += contents->length;
    return files_replace(store, name, buffer_data(contents), contents->length,
                         &(struct replace_options){ .no_sync = true }) == 0;
}

uint64_t code_store_add(const char *store, const struct code_watch *watch)
{
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;
    owned(free) char *name = text_format(NUMBER, format_list(watch, &list));
    owned(free) char *path = text_format("%s/%s", store, name);
    struct stat status;
    uint64_t bytes = 0;

    if (has_file(AT_FDCWD, path, list.length, &status)) {
        if (time(NULL) - status.st_mtime > TOUCH_S)
            utimensat(AT_FDCWD, path, NULL, 0);
        return 0;
    }
    mkdir(store, 0700);
    owned(fd_close) int directory = open(store, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    flock(directory, LOCK_SH); /* no version has the new copies yet */
    mkdirat(directory, "files", 0700);
    for (size_t i = 0; i < watch->count; i++) {
        const struct watched_file *file = &watch->files[i];
        owned(free) char *copy = text_format(COPY, file->expected, file->hash);
        if (!code_name_is_secret(file->path) &&
            !write_file(directory, copy, &file->contents, &bytes))
            return bytes;
    }
    write_file(directory, name, &list, &bytes);
    return bytes;
}

/* ---- reading ---- */

static uint64_t number_at(const char *digits)
{
    owned(free) char *text = text_copy_length(digits, strnlen(digits, DIGITS));

    return strtoull(text, NULL, 16);
}

char *code_store_find(const char *store, uint64_t stamp)
{
    owned(free) char *files = text_format("%s/files", store);
    DIR *list = opendir(files);
    char *found = NULL;

    if (!list)
        return NULL;
    for (const struct dirent *entry; !found && (entry = readdir(list));)
        if (strlen(entry->d_name) == (size_t)2 * DIGITS && number_at(entry->d_name) == stamp)
            found = text_format("%s/%s", files, entry->d_name);
    closedir(list);
    return found;
}

static bool read_checked(const char *path, uint64_t hash, size_t limit, struct buffer *ret)
{
    return files_read_path(AT_FDCWD, path, limit, ret) == 0 &&
           code_contents_hash(buffer_data(ret), ret->length) == hash;
}

bool code_store_read_version(const char *store, uint64_t name, struct code_version *ret)
{
    owned(free) char *path = text_format("%s/" NUMBER, store, name);
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;

    *ret = (struct code_version){};
    if (!read_checked(path, name, LIST_BYTES, &list))
        return false;
    buffer_append(&list, "\0", 2);
    for (const char *entry = (char *)buffer_data(&list); *entry; entry += strlen(entry) + 1) {
        ret->is_partial |= *entry == FLAG_PARTIAL;
        if (strlen(entry) <= PATH_OFFSET)
            continue;
        ARRAY_RESERVE(ret->files, ret->count, ret->capacity);
        ret->files[ret->count++] = (struct code_file){ .path = text_copy(entry + PATH_OFFSET),
                                                       .stamp = number_at(entry + 1),
                                                       .hash = number_at(entry + 1 + DIGITS),
                                                       .is_imported = *entry == FLAG_IMPORTED };
    }
    return true;
}

bool code_store_read_file(const char *store, const struct code_file *file, struct buffer *ret)
{
    owned(free) char *path = text_format("%s/" COPY, store, file->stamp, file->hash);

    return read_checked(path, file->hash, WATCHED_FILE_BYTES, ret);
}

void code_version_done(struct code_version *version)
{
    for (size_t i = 0; i < version->count; i++)
        free(version->files[i].path);
    free(version->files);
    *version = (struct code_version){};
}

/* ---- deleting ---- */

static uint64_t copy_key(uint64_t stamp, uint64_t hash)
{
    return hash64((uint64_t[]){ stamp, hash }, 2 * sizeof(uint64_t)) & INT64_MAX;
}

static bool remove_file(int directory, const char *name)
{
    return unlinkat(directory, name, 0) == 0 || errno == ENOENT;
}

/* Adds the copy_key() of its files to `used`. False: it is expired, damaged or no version. */
static bool mark_version(const char *store, int directory, const char *name, int64_t age_max_s,
                         struct map *used)
{
    owned(code_version_done) struct code_version version = {};
    struct stat status;

    if (strlen(name) != DIGITS || fstatat(directory, name, &status, 0) < 0 ||
        time(NULL) - status.st_mtime > age_max_s ||
        !code_store_read_version(store, number_at(name), &version))
        return false;
    for (size_t i = 0; i < version.count; i++)
        map_put(used, copy_key(version.files[i].stamp, version.files[i].hash), used);
    return true;
}

static bool remove_unused_copies(const char *store, const struct map *used)
{
    owned(free) char *files = text_format("%s/files", store);
    DIR *list = opendir(files);
    bool is_done = true;

    if (!list)
        return errno == ENOENT;
    for (const struct dirent *entry; (entry = readdir(list));) {
        const char *name = entry->d_name;
        bool is_used = strlen(name) == (size_t)2 * DIGITS &&
                       map_get(used, copy_key(number_at(name), number_at(name + DIGITS)));
        if (*name != '.' && !is_used)
            is_done &= remove_file(dirfd(list), name);
    }
    closedir(list);
    return is_done;
}

bool code_store_discard(const char *store, const uint64_t *names, size_t count, int64_t age_max_s)
{
    DIR *list = opendir(store);
    struct map used = MAP_EMPTY;

    if (!list)
        return errno == ENOENT;
    bool is_done = true;
    if (flock(dirfd(list), LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK) {
        closedir(list);
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        owned(free) char *name = text_format(NUMBER, names[i]);
        is_done &= remove_file(dirfd(list), name);
    }
    for (const struct dirent *entry; (entry = readdir(list));)
        if (*entry->d_name != '.' &&
            !mark_version(store, dirfd(list), entry->d_name, age_max_s, &used))
            remove_file(dirfd(list), entry->d_name);
    is_done &= remove_unused_copies(store, &used);
    map_done(&used);
    closedir(list);
    return is_done;
}
