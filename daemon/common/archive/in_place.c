#include "archive/in_place.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <string.h>
#include <sys/sendfile.h>

#include "archive/hints.h"
#include "base/cleanup.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/random.h"
#include "io/clock.h"
#include "io/durable.h"
#include "io/files.h"
#include "model/message.h"

#define READ_FLAGS  (O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)
#define TEMPORARY   ".waferd-copy"
#define SLICE_BYTES (UINT64_C(64) << 20)
#define ESSENTIAL   UINT64_C(1) /* the lowest bit of a path's hash in the index */
#define FILE_NEWER  (1U << 26)  /* it shares an entry, and has changed since the checkpoint */
enum { ENTRIES_MAX = 256, DEPTH_MAX = 8 };

/* Records store the results of the next four functions, so those must never change. */

/* The hash of at most `depth` components of the path. */
static uint64_t key_of(const char *path, uint32_t depth)
{
    size_t length = 0;

    for (uint32_t i = 0; i < depth && path[length]; i++)
        length += (i > 0) + strcspn(path + length + (i > 0), "/");
    return hash64(path, length) & INT64_MAX & ~ESSENTIAL;
}

static bool is_log(const char *path)
{
    return fnmatch("@(?(*/)log?(s)?(.txt|.csv|.jsonl|/*)|*.@(log|out|err)|*.tfevents.*)", path,
                   FNM_EXTMATCH) == 0;
}

/* The key of the index entry that covers the path. Logs share an entry only with other logs. */
static uint64_t entry_key(const char *path, uint32_t depth)
{
    uint64_t key = key_of(path, depth);

    return key != key_of(path, UINT32_MAX) && is_log(path) ? key ^ (ESSENTIAL << 1) : key;
}

/* A directory's time changes with its entries, so it does not count. */
static uint64_t version_of(const struct indexed_file *file)
{
    uint64_t path = key_of(file->path, UINT32_MAX) + (file->flags & FILE_LINK);

    return file->flags & FILE_DIRECTORY
               ? 0
               : random_mix(random_mix(path + file->bytes) + (uint64_t)file->modified_ns);
}

static uint32_t depth_of(const Wafer__Originals *originals)
{
    return originals->has_depth ? originals->depth : UINT32_MAX;
}

/* ---- describing ---- */

bool in_place_lists(const struct file_index *index, const struct indexed_file *file)
{
    /* The saves of a loop are in the job's private directory, and are no part of its result. */
    if (index->header->succeeded)
        return file->flags & IN_TREE && !path_is_within(file->path, PRIVATE_PREFIX);
    return file->flags & PART_OF_SAVE ||
           (file->flags & IN_TREE && !index_find(index, file->path, PART_OF_SAVE));
}

bool index_is_in_model(const struct file_index *index, const struct indexed_file *file)
{
    const Wafer__IndexedSave *save = index->header->save;
    const char *model = index->header->result ?: "";

    /* A save may have several parts, such as model-10.pt and opt-10.pt. */
    if (save && file->flags & PART_OF_SAVE && strcmp(model, save->path) == 0)
        return true;
    return (!*model || path_is_within(file->path, model)) && !is_log(file->path);
}

bool in_place_is_essential(const struct file_index *index, const struct indexed_file *file)
{
    if (file->flags & PART_OF_SAVE)
        return true;
    if (index->header->succeeded)
        return index_is_in_model(index, file);
    return !index->header->save && !is_log(file->path);
}

/* False if the index needs too many entries at this depth. */
static bool fill_index(const struct file_index *index, Wafer__Originals *originals)
{
    struct map entries = MAP_EMPTY;
    bool fits = true;

    originals->n_index = 0;
    index_foreach (index, file) {
        if (!in_place_lists(index, file))
            continue;
        uint64_t key = entry_key(file->path, depth_of(originals)), *entry = map_get(&entries, key);
        if (!entry && !(fits = map_count(&entries) < ENTRIES_MAX))
            break;
        if (!entry) {
            entry = &originals->index[originals->n_index];
            originals->n_index += 2;
            entry[0] = key;
            entry[1] = 0;
            map_put(&entries, key, entry);
        }
        entry[0] |= in_place_is_essential(index, file) ? ESSENTIAL : 0;
        entry[1] += version_of(file);
    }
    map_done(&entries);
    return fits;
}

static void make_index(const struct file_index *index, Wafer__Originals *originals)
{
    originals->index = memory_resize(NULL, ENTRIES_MAX, 2 * sizeof(uint64_t));
    for (uint32_t depth = DEPTH_MAX; !fill_index(index, originals); depth--)
        SET(originals, depth, depth);
}

/* Whether `top` is essential, or a directory with an essential file. */
static bool holds_essential(const struct file_index *index, const struct indexed_file *top)
{
    for (const struct indexed_file *file = top;
         file < index->files + index->count && path_is_within(file->path, top->path); file++)
        if (in_place_lists(index, file) && in_place_is_essential(index, file))
            return true;
    return false;
}

/* Add what a reader needs to tell apart the files that share an entry. */
static void refine_index(const struct file_index *index, Wafer__Originals *originals)
{
    owned(index_done) struct file_index essential = { .header = MESSAGE_COPY(index->header) };
    Wafer__Originals second = WAFER__ORIGINALS__INIT;

    index_foreach (index, file) {
        if (!in_place_lists(index, file))
            continue;
        if (file->changed_ns > originals->until_ns)
            SET(originals, until_ns, file->changed_ns);
        if (holds_essential(index, file))
            index_add(&essential, file);
    }
    make_index(&essential, &second);
    originals->essential_index = second.index;
    originals->n_essential_index = second.n_index;
    if (second.has_depth)
        SET(originals, essential_depth, second.depth);
}

Wafer__Originals *in_place_describe(const struct file_index *index)
{
    const Wafer__IndexHeader *header = index->header;
    const char *start = header->result ? header->result : header->save ? header->save->path : "";
    Wafer__Originals *originals = message_create(&wafer__originals__descriptor);

    originals->directory = text_copy(header->directory);
    make_index(index, originals);
    if (originals->has_depth)
        refine_index(index, originals);
    SET(originals, since_ns, header->since_ns);
    SET(originals, is_result, header->succeeded);
    if (header->has_highest_step)
        SET(originals, highest_step, header->highest_step);
    if (*start)
        SET(originals, start_path, key_of(start, UINT32_MAX));
    if (header->save) {
        originals->save = MESSAGE_COPY(header->save);
        originals->save->path[0] = '\0';
        SET(originals, save_path, key_of(header->save->path, UINT32_MAX));
    }
    return originals;
}

void in_place_note_paths(const struct file_index *index)
{
    owned(strings_done) struct strings paths = { .count = 0 };

    index_foreach (index, file)
        if (paths.count < ENTRIES_MAX && !(file->flags & FILE_DIRECTORY) &&
            in_place_lists(index, file) && in_place_is_essential(index, file))
            strings_add(&paths, text_copy(file->path));
    hints_add(index->header->directory, HINTS_FILES, &paths);
}

/* ---- scanning ---- */

struct entry {
    uint64_t wanted, found; /* sums of version_of() */
    uint64_t newer;         /* the part of `found` that has FILE_NEWER */
    bool is_essential, is_seen;
};

struct walk {
    const Wafer__Originals *originals;
    struct map entries;
    size_t older_count; /* of the files without FILE_NEWER */
    struct file_index *files;
    struct diag *diag;
    char path[INDEX_PATH_BYTES + NAME_MAX + 2];
};

static int cannot_read(const Wafer__Originals *originals, const char *path, int error,
                       struct diag *diag)
{
    return diag_fail(diag, error, "cannot read %s%s%s: %s", originals->directory, *path ? "/" : "",
                     path, strerrordesc_np(-error));
}

static int walk_directory(struct walk *walk, int fd, uint32_t depth);

/* Below the index's depth, this skips what a backup skips. */
static int walk_entry(struct walk *walk, int directory, const char *name, uint32_t depth)
{
    struct entry *entry = map_get(&walk->entries, entry_key(walk->path, depth_of(walk->originals)));
    bool is_listed = depth <= depth_of(walk->originals);
    size_t count = walk->files->count, older_count = walk->older_count;
    struct stat status;

    if (!entry || strlen(walk->path) > INDEX_PATH_BYTES ||
        (!is_listed && (strcmp(name, ".git") == 0 || strcmp(name, "__pycache__") == 0 ||
                        strncmp(name, OWN_DIRECTORY "-", sizeof(OWN_DIRECTORY)) == 0)))
        return 0;
    if (fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) < 0)
        return errno == ENOENT ? 0 : cannot_read(walk->originals, walk->path, -errno, walk->diag);
    bool is_jobs = is_listed || timespec_ns(status.st_ctim) >= walk->originals->since_ns;
    int r = S_ISDIR(status.st_mode)
                ? walk_directory(walk, openat(directory, name, READ_FLAGS | O_DIRECTORY), depth)
                : 0;
    if (r < 0 || !(is_jobs || walk->files->count > count) ||
        !(S_ISDIR(status.st_mode) || S_ISREG(status.st_mode) || S_ISLNK(status.st_mode)))
        return r;
    char target[PATH_MAX] = "";
    bool is_link = S_ISLNK(status.st_mode) && readlinkat(directory, name, target, PATH_MAX - 1) > 0;
    struct indexed_file file = { .path = walk->path,
                                 .target = is_link ? target : NULL,
                                 .mode = status.st_mode,
                                 .flags = IN_TREE | (is_link ? FILE_LINK : 0) |
                                          (S_ISDIR(status.st_mode) ? FILE_DIRECTORY : 0),
                                 .bytes = S_ISREG(status.st_mode) ? (uint64_t)status.st_size : 0,
                                 .modified_ns = timespec_ns(status.st_mtim),
                                 .changed_ns = timespec_ns(status.st_ctim) };
    bool is_newer = walk->originals->has_until_ns && file.changed_ns > walk->originals->until_ns;
    if (is_newer && !is_listed && walk->older_count == older_count) {
        file.flags |= FILE_NEWER;
        entry->newer += version_of(&file);
    } else {
        walk->older_count++;
    }
    entry->found += version_of(&file);
    entry->is_seen = true;
    index_add(walk->files, &file);
    return 0;
}

/* Takes `fd`, which is negative if the directory could not be opened. */
static int walk_directory(struct walk *walk, int fd, uint32_t depth)
{
    size_t length = strlen(walk->path);
    DIR *list = fd < 0 ? NULL : fdopendir(fd);
    int r = 0;

    if (!list)
        return cannot_read(walk->originals, walk->path, -errno, walk->diag);
    for (struct dirent *each; r == 0 && (each = readdir(list));) {
        if (strcmp(each->d_name, ".") == 0 || strcmp(each->d_name, "..") == 0)
            continue;
        walk->path[length] = '/';
        memcpy(walk->path + length + (length > 0), each->d_name, strlen(each->d_name) + 1);
        r = walk_entry(walk, fd, each->d_name, depth + 1);
    }
    walk->path[length] = '\0';
    closedir(list);
    return r;
}

static const struct entry *entry_of(const struct walk *walk, const char *path)
{
    return map_get(&walk->entries, entry_key(path, depth_of(walk->originals)));
}

/* Files may have been added below it. */
static bool is_intact(const struct entry *entry)
{
    return entry->is_seen &&
           (entry->found == entry->wanted || entry->found - entry->newer == entry->wanted);
}

static bool is_damaged(const struct entry *entry)
{
    return entry && entry->is_essential && !is_intact(entry);
}

/* Below the index's depth, an entry covers many files. The one that changed last is named then. */
static int name_damage(const struct walk *walk)
{
    const char *directory = walk->originals->directory;
    owned(strings_done) struct strings paths = hints_read(directory, HINTS_FILES);
    const struct indexed_file *last = NULL;

    for (size_t i = 0; i < paths.count; i++)
        if (is_damaged(entry_of(walk, paths.items[i])) &&
            !index_find(walk->files, paths.items[i], IN_TREE))
            return diag_fail(walk->diag, -ESTALE, "%s/%s is missing", directory, paths.items[i]);
    index_foreach (walk->files, file)
        if (is_damaged(entry_of(walk, file->path)) &&
            (!last || file->changed_ns >= last->changed_ns))
            last = file;
    if (!last)
        return diag_fail(walk->diag, -ESTALE, "a file is missing from %s", directory);
    return diag_fail(walk->diag, -ESTALE, "%s/%s%s has changed", directory, last->path,
                     key_of(last->path, depth_of(walk->originals)) == key_of(last->path, UINT32_MAX)
                         ? ""
                         : " or a file near it");
}

/* The flags of a file whose entry has another sum than the index says. 0 drops an added file. */
static uint32_t flags_in_changed_entry(const struct walk *walk, const struct indexed_file *file)
{
    const Wafer__Originals *originals = walk->originals;
    bool shares_entry = key_of(file->path, depth_of(originals)) != key_of(file->path, UINT32_MAX);
    bool is_older = originals->has_until_ns && shares_entry && !(file->flags & FILE_NEWER);

    if (is_intact(entry_of(walk, file->path)))
        return file->flags & FILE_NEWER ? 0 : file->flags;
    /* Before the program's end, an older file may be part of a save that was unfinished. */
    return is_older && originals->is_result ? file->flags : file->flags | FILE_CHANGED;
}

static int compare_entries(const struct walk *walk, struct in_place *found)
{
    size_t cursor = 0;

    index_foreach (&found->files, file) {
        const struct entry *entry = entry_of(walk, file->path);
        if (entry->found != entry->wanted)
            file->flags = flags_in_changed_entry(walk, file);
        file->flags &= ~FILE_NEWER;
    }
    index_sort(&found->files);
    found->is_usable = true;
    for (const struct entry *entry; (entry = map_next(&walk->entries, &cursor));) {
        found->is_usable &= !is_damaged(entry);
        found->lost_count += !is_intact(entry);
    }
    return found->is_usable ? 0 : name_damage(walk);
}

char *in_place_lost_text(const struct in_place *found)
{
    size_t count = found->lost_count;

    index_foreach (&found->files, file)
        if (file->flags & FILE_CHANGED && !(file->flags & FILE_DIRECTORY))
            return count == 1 ? text_copy(file->path)
                              : text_format("%s and %zu more file%s", file->path, count - 1,
                                            count == 2 ? "" : "s");
    return text_format("%zu file%s", count, count == 1 ? "" : "s");
}

void in_place_donep(struct in_place *found)
{
    index_donep(&found->files);
}

static int scan_index(const Wafer__Originals *originals, struct in_place *ret, struct diag *diag)
{
    owned(free) struct entry *entries = memory_new((originals->n_index + 1) * sizeof(*entries));
    struct in_place found = { .lost_count = 0 };
    struct walk walk = { originals, MAP_EMPTY, 0, &found.files, diag, "" };

    for (size_t i = 0; i + 1 < originals->n_index; i += 2) {
        entries[i] = (struct entry){ .wanted = originals->index[i + 1],
                                     .is_essential = originals->index[i] & ESSENTIAL };
        map_put(&walk.entries, originals->index[i] & INT64_MAX & ~ESSENTIAL, &entries[i]);
    }
    int r =
        walk_directory(&walk, open(originals->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC), 0);
    index_sort(&found.files);
    bool is_compared = r == 0;
    if (is_compared)
        r = compare_entries(&walk, &found);
    map_done(&walk.entries);
    if (r < 0 && !is_compared)
        in_place_donep(&found);
    else
        *ret = found;
    return r;
}

/* The first index has a changed entry that covers essential files. The second tells whether one of
 * those is the cause. */
static int scan_essential(const Wafer__Originals *originals, struct in_place *found,
                          struct diag *diag)
{
    owned(in_place_done) struct in_place essential = { .lost_count = 0 };
    Wafer__Originals second = *originals;

    second.index = originals->essential_index;
    second.n_index = originals->n_essential_index;
    second.has_depth = originals->has_essential_depth;
    second.depth = originals->essential_depth;
    if (scan_index(&second, &essential, diag) < 0)
        return -ESTALE;
    index_foreach (&found->files, file)
        if (index_find(&essential.files, file->path, IN_TREE))
            file->flags = 0;
    index_foreach (&essential.files, file)
        index_add(&found->files, file);
    index_sort(&found->files);
    found->is_usable = true;
    return 0;
}

int in_place_scan(const Wafer__Originals *originals, struct in_place *ret, struct diag *diag)
{
    int r = scan_index(originals, ret, diag);
    bool differs = r == -ESTALE && ret->lost_count; /* NFS returns that error too */

    return differs && originals->n_essential_index ? scan_essential(originals, ret, diag) : r;
}

const char *in_place_path(const struct file_index *files, uint64_t hash)
{
    index_foreach (files, file)
        if (key_of(file->path, UINT32_MAX) == hash)
            return file->path;
    return NULL;
}

/* ---- syncing ---- */

/* One file that cannot be opened must hide no lost bytes of another. */
static int worse_error(int first, int second)
{
    return first == 0 || durable_has_lost_data(second) ? second : first;
}

int in_place_sync(const char *directory, const struct file_index *files,
                  const atomic_bool *is_ended)
{
    owned(fd_close) int root = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int r = 0;

    if (root < 0)
        return -errno;
    for (int waits = 0; waits <= 1; waits++)
        index_foreach (files, file) {
            if (is_ended && *is_ended)
                return -ECANCELED;
            if (!file->target && waits)
                r = worse_error(r, durable_sync(root, file->path));
            else if (!file->target)
                durable_begin(root, file->path);
        }
    durable_sync(root, ".."); /* the user may lack the right to read it */
    return worse_error(r, durable_sync(root, "."));
}

/* ---- copying ---- */

static bool is_as_scanned(int fd, const struct indexed_file *file)
{
    struct stat status;

    return fstat(fd, &status) == 0 && S_ISREG(status.st_mode) &&
           (uint64_t)status.st_size == file->bytes &&
           timespec_ns(status.st_mtim) == file->modified_ns;
}

static int copy_bytes(int from, int to, uint64_t bytes, const atomic_bool *is_ended)
{
    for (off_t done = 0; (uint64_t)done < bytes;) {
        size_t length = bytes - (uint64_t)done < SLICE_BYTES ? bytes - (uint64_t)done : SLICE_BYTES;
        if (is_ended && *is_ended)
            return -ECANCELED;
        ssize_t n = copy_file_range(from, &done, to, NULL, length, 0);
        if (n < 0 && errno != ENOSPC) /* between two file systems */
            n = sendfile(to, from, &done, length);
        if (n <= 0)
            return n < 0 ? -errno : -ESTALE;
    }
    return 0;
}

/* The copy gets its name once it is complete. */
static int copy_file(int from, int parent, const struct indexed_file *file,
                     const struct in_place_copy *options)
{
    if (!is_as_scanned(from, file))
        return -ESTALE;
    unlinkat(parent, TEMPORARY, 0);
    owned(fd_close) int to =
        openat(parent, TEMPORARY, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int r = to < 0 ? -errno : copy_bytes(from, to, file->bytes, options->is_ended);

    if (r == 0 && !is_as_scanned(from, file))
        r = -ESTALE;
    if (r == 0)
        (void)!fchmod(to, file->mode & ACCESSPERMS);
    if (r == 0 &&
        (close(fd_take(&to)) < 0 || renameat(parent, TEMPORARY, parent, basename(file->path)) < 0))
        r = -errno;
    if (r < 0)
        unlinkat(parent, TEMPORARY, 0);
    return r;
}

char *in_place_link_target(const char *directory, const struct indexed_file *file)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    const char *rest = file->target;

    if (path_is_within(rest, directory)) {
        for (const char *slash = file->path; (slash = strchr(slash, '/')); slash++)
            buffer_append_text(&text, "../");
        rest += strlen(directory) + strspn(rest + strlen(directory), "/");
    }
    buffer_append_text(&text, *rest ? rest : ".");
    return buffer_text(&text);
}

static int copy_entry(const Wafer__Originals *originals, int from_root, int to_root,
                      const struct indexed_file *file, const struct in_place_copy *options,
                      struct diag *diag)
{
    owned(fd_close) int parent = files_open_parent(to_root, file->path, true);
    const char *name = basename(file->path);
    int r = parent < 0 ? parent : 0;
    struct stat status;

    if (r == 0 && fstatat(parent, name, &status, AT_SYMLINK_NOFOLLOW) == 0)
        return 0;
    if (r == 0 && file->flags & FILE_DIRECTORY) {
        r = mkdirat(parent, name, (file->mode & ACCESSPERMS) | S_IRWXU) < 0 ? -errno : 0;
    } else if (r == 0 && file->target) {
        owned(free) char *target = in_place_link_target(originals->directory, file);
        r = symlinkat(target, parent, name) < 0 ? -errno : 0;
    } else if (r == 0) {
        owned(fd_close) int source = files_open_parent(from_root, file->path, false);
        owned(fd_close) int from = source < 0 ? -1 : openat(source, name, READ_FLAGS);
        if (from < 0)
            return cannot_read(originals, file->path, source < 0 ? source : -errno, diag);
        r = copy_file(from, parent, file, options);
    }
    if (r == -ESTALE)
        return diag_fail(diag, r, "%s/%s has changed", originals->directory, file->path);
    if (r < 0)
        return diag_fail(diag, r, "cannot write %s/%s: %s", options->to, file->path,
                         strerrordesc_np(-r));
    files_set_time(parent, name, file->modified_ns);
    return 0;
}

int in_place_copy(const Wafer__Originals *originals, const struct in_place *found,
                  const struct in_place_copy *options, struct diag *diag)
{
    owned(fd_close) int from = open(originals->directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    owned(fd_close) int to = open(options->to, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int r = 0;

    index_foreach (&found->files, file)
        if (r == 0 && !(file->flags & FILE_CHANGED))
            r = copy_entry(originals, from, to, file, options, diag);
    index_foreach (&found->files, file) { /* their entries have changed their times */
        owned(fd_close) int parent =
            r == 0 && file->flags & FILE_DIRECTORY ? files_open_parent(to, file->path, false) : -1;
        if (parent >= 0)
            files_set_time(parent, basename(file->path), file->modified_ns);
    }
    return r;
}
