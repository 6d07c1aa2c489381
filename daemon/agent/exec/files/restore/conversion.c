#include "exec/files/restore/conversion.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <string.h>

#include "archive/in_place.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "io/files.h"

#define STAGING TEMPORARY_PREFIX "copies" /* in the holding directory; scans skip it */
enum { PATHS_BYTES_MAX = 16 << 20, CLOCK_TICK_MS = 11, COARSE_TICK_MS = 2000 };

/* It must be on the file system of the save. */
static char *holding_directory(uint64_t job, bool is_private)
{
    return text_format("%s" OWN_DIRECTORY "/conversion-%" PRIu64,
                       is_private ? PRIVATE_PREFIX "/" : "", job);
}

/* The absolute path of an entry that is named after the last component of `path`. */
static char *held_path(const struct tree *tree, const char *holding, const char *path,
                       const char *suffix)
{
    owned(free) char *relative = text_format("%s/%s%s", holding, basename(path), suffix);

    return tree_path(tree, relative);
}

/* 0: the entry does not exist. */
static int64_t held_time_ns(const struct tree *tree, const char *holding, const char *name)
{
    owned(free) char *path = held_path(tree, holding, name, "");
    struct stat status;

    return lstat(path, &status) < 0 ? 0 : timespec_ns(status.st_mtim);
}

/* Some scripts take the directory that changed last for their newest save. */
static void hide_own_directory(const struct tree *tree)
{
    owned(free) char *own = tree_path(tree, OWN_DIRECTORY);

    if (rmdir(own) < 0)
        files_set_time(AT_FDCWD, own, 0);
}

/* The files or the directory that form the save, such as model-10.pt and optimizer-10.pt. */
static void add_top_paths(const struct save *save, struct strings *paths)
{
    const char *top = NULL;

    for (size_t i = 0; i < save->count; i++) {
        if (top && path_is_within(save->files[i]->path, top))
            continue;
        top = save->files[i]->path;
        strings_add(paths, text_copy(top));
    }
}

/* ---- putting the original back ---- */

static int read_paths(const struct tree *tree, const char *holding, struct strings *ret)
{
    owned(free) char *file = held_path(tree, holding, "paths", "");
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    int r = files_read_path(AT_FDCWD, file, PATHS_BYTES_MAX, &bytes);

    buffer_append(&bytes, "", 1);
    const char *text = (const char *)buffer_data(&bytes);
    for (size_t at = 0; at < bytes.length; at += strlen(text + at) + 1)
        if (path_is_safe(text + at))
            strings_add(ret, text_copy(text + at));
    return r;
}

static bool was_written_after(const struct tree *tree, const struct strings *paths, int64_t time_ns)
{
    owned(index_done) struct file_index files = { .header = NULL };

    for (size_t i = 0; i < paths->count; i++) {
        owned(free) char *path = tree_path(tree, paths->items[i]);
        tree_scan_external(path, &files);
    }
    index_foreach (&files, file)
        if (!(file->flags & FILE_DIRECTORY) && file->modified_ns > time_ns)
            return true;
    return false;
}

/* This can be repeated after a crash at any point. */
static int put_back(const struct tree *tree, const char *holding, const char *path)
{
    owned(free) char *place = tree_path(tree, path);
    owned(free) char *original = held_path(tree, holding, path, ".aside");
    owned(free) char *converted = held_path(tree, holding, path, ".converted");

    if (faccessat(AT_FDCWD, original, F_OK, AT_SYMLINK_NOFOLLOW) < 0)
        return errno == ENOENT ? 0 : -errno;
    if (rename(place, converted) < 0 && errno != ENOENT)
        return -errno;
    files_make_parents(AT_FDCWD, place);
    return rename(original, place) < 0 ? -errno : 0;
}

/* A converter may write checkpoint-10 beside checkpoint_10.mdl. Until the program has saved, the
 * next attempt would take that for the newest save of the old pool. */
static int move_added_saves(struct job_files *job_files, int64_t began_ns, int64_t ended_ns,
                            struct diag *diag)
{
    const struct tree *tree = &job_files->tree;
    struct tree scan = { .root = tree->root,
                         .private_root = tree->private_root,
                         .scratch = tree->scratch,
                         .job = tree->job,
                         .is_users = tree->is_users,
                         .since_ns = began_ns,
                         .code = tree->code };
    owned(listing_done) struct listing listing = { .count = 0 };
    owned(strings_done) struct strings added = { .count = 0 };
    int r = 0;

    tree_scan(&scan, true);
    format_list(&job_files->saves.format, &scan, &scan.files, NULL, &listing);
    bool has_saved = listing.count && listing.items[0].modified_ns > ended_ns;
    for (size_t i = 0; !has_saved && i < listing.count; i++)
        if (listing.items[i].certainty >= SAVE_NAMED && listing.items[i].modified_ns >= began_ns)
            add_top_paths(&listing.items[i], &added);
    for (size_t i = 0; r == 0 && i < added.count; i++) {
        /* The original has the same number, so it is listed as a part of that save. */
        const struct strings part = { .items = &added.items[i], .count = 1 };
        if (was_written_after(tree, &part, began_ns - 1))
            r = aside_move(&job_files->aside, tree, added.items[i], diag);
    }
    index_donep(&scan.files);
    strings_done(&scan.links);
    free(scan.omitted);
    return r;
}

static int undo(struct job_files *job_files, const char *holding, bool is_this_attempt,
                struct diag *diag)
{
    const struct tree *tree = &job_files->tree;
    owned(free) char *directory = tree_path(tree, holding);
    owned(free) char *staging = held_path(tree, holding, STAGING, "");
    owned(strings_done) struct strings paths = { .count = 0 };
    int64_t began_ns = held_time_ns(tree, holding, "paths");
    int64_t ended_ns = held_time_ns(tree, holding, "done");

    files_remove_tree(AT_FDCWD, staging);
    if (!began_ns) { /* no original has been moved */
        rmdir(directory);
        return 0;
    }
    if (!ended_ns)
        ended_ns = is_this_attempt ? INT64_MAX : mark_end_ns(&job_files->earlier);
    int r = read_paths(tree, holding, &paths);
    if (r == 0 && was_written_after(tree, &paths, ended_ns))
        return aside_move(&job_files->aside, tree, holding, diag);
    for (size_t i = 0; r == 0 && i < paths.count; i++)
        r = put_back(tree, holding, paths.items[i]);
    if (r < 0)
        return diag_fail(diag, r, "cannot put back the original save from %s: %s", directory,
                         strerrordesc_np(-r));
    /* A save from a host whose clock is ahead would look as if the converter had added it. */
    bool can_tell_added = !job_files->is_shared && !tree->is_leaders &&
                          !was_written_after(tree, &paths, began_ns - 1);
    r = can_tell_added ? move_added_saves(job_files, began_ns, ended_ns, diag) : 0;
    if (r < 0 || (is_this_attempt && files_remove_tree(AT_FDCWD, directory) == 0))
        return r;
    return aside_move(&job_files->aside, tree, holding, diag);
}

int conversion_undo(struct conversion *conversion, struct diag *diag)
{
    owned(free) char *holding = TAKE(conversion->holding);

    if (!holding)
        return 0;
    int r = undo(conversion->job_files, holding, true, diag);
    hide_own_directory(&conversion->job_files->tree);
    return r;
}

static int recover_job(struct job_files *job_files, uint64_t job, struct diag *diag)
{
    owned(free) char *in_root = holding_directory(job, false);
    owned(free) char *in_private = holding_directory(job, true);
    int r = job_files->tree.is_leaders ? 0 : undo(job_files, in_root, false, diag);

    return r == 0 && job_files->tree.private_root ? undo(job_files, in_private, false, diag) : r;
}

int conversion_recover(struct job_files *job_files, struct diag *diag)
{
    const Wafer__StartJob *start = job_files->attempt->launch->start;
    const struct mark *earlier = &job_files->earlier;
    size_t moved_count = job_files->aside.count;
    /* That job may still be running on its converted save. */
    bool is_in_use = job_files->is_shared && earlier->job != start->job;

    if (start->attempt == 1 && !start->resume && !job_files_were_here(job_files))
        return 0;
    int r = recover_job(job_files, start->job, diag);
    if (r == 0 && job_files_were_here(job_files))
        r = recover_job(job_files, earlier->job, diag);
    if (r == 0 && start->resume && !start->weights_only && !is_in_use)
        r = recover_job(job_files, start->resume->job, diag);
    if (job_files->aside.count > moved_count && job_files->tree.files.count)
        tree_scan(&job_files->tree, true);
    return r;
}

/* ---- making the copy ---- */

/* The copy of a link such as last.ckpt has the contents of its target. */
static int copy_path(struct job_files *job_files, const char *path, const char *directory,
                     struct diag *diag)
{
    owned(free) char *absolute = tree_path(&job_files->tree, path);
    owned(free) char *real = realpath(absolute, NULL);

    if (!real)
        return diag_fail(diag, -errno, "cannot read %s: %s", absolute, strerrordesc_np(errno));
    owned(free) char *parent = text_copy_length(real, (size_t)(basename(real) - real) - 1);
    owned(free) char *unfinished = text_format("%s/" STAGING, directory);
    owned(free) char *copied = text_format("%s/%s", unfinished, basename(real));
    owned(free) char *wanted = text_format("%s/%s", directory, basename(absolute));
    owned(in_place_done) struct in_place found = { .lost_count = 0 };
    const struct in_place_copy options = { unfinished, &job_files->store.is_closed };

    tree_scan_external(real, &found.files);
    index_sort(&found.files);
    files_make_parents(AT_FDCWD, copied);
    int r = in_place_copy(&(Wafer__Originals){ .directory = parent }, &found, &options, diag);
    if (r == 0 && rename(copied, wanted) < 0)
        r = diag_fail(diag, -errno, "cannot write %s: %s", wanted, strerrordesc_np(errno));
    rmdir(unfinished);
    return r;
}

static int copy_paths(struct job_files *job_files, const struct strings *paths,
                      const char *directory, struct diag *diag)
{
    int r = 0;

    for (size_t i = 0; r == 0 && i < paths->count; i++)
        r = copy_path(job_files, paths->items[i], directory, diag);
    return r;
}

static int substitute_copy(struct conversion *conversion, const struct strings *paths,
                           struct diag *diag)
{
    const struct tree *tree = &conversion->job_files->tree;
    owned(free) char *staging = held_path(tree, conversion->holding, STAGING, "");
    owned(free) char *list = held_path(tree, conversion->holding, "paths", "");
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    int r = copy_paths(conversion->job_files, paths, staging, diag);

    for (size_t i = 0; i < paths->count; i++)
        buffer_append(&bytes, paths->items[i], strlen(paths->items[i]) + 1);
    if (r == 0)
        r = files_replace(AT_FDCWD, list, buffer_data(&bytes), bytes.length, NULL);
    for (size_t i = 0; r == 0 && i < paths->count; i++) {
        owned(free) char *place = tree_path(tree, paths->items[i]);
        owned(free) char *original = held_path(tree, conversion->holding, place, ".aside");
        owned(free) char *copy = text_format("%s/%s", staging, basename(place));
        r = rename_if_vacant(AT_FDCWD, place, AT_FDCWD, original);
        if (r == 0)
            r = rename_if_vacant(AT_FDCWD, copy, AT_FDCWD, place);
    }
    hide_own_directory(tree);
    return r;
}

static bool may_substitute(const struct job_files *job_files, const char *path)
{
    if (!*path) /* the resume point is the whole directory */
        return false;
    if (!tree_is_responsible(&job_files->tree, path))
        return false;
    /* Other jobs may read the save. Resume arguments can give the program a private copy. */
    return !job_files->is_shared || job_files->attempt->spec->program->n_resume_args == 0;
}

bool conversion_is_leaders(const struct job_files *job_files, const char *save)
{
    const struct tree *tree = &job_files->tree;
    owned(free) char *holding = holding_directory(tree->job, false);

    return tree->is_leaders && path_is_within(save, tree->root) &&
           held_time_ns(tree, holding, "done");
}

int conversion_begin(void *conversion, struct diag *diag)
{
    struct conversion *self = conversion;
    struct job_files *job_files = self->job_files;
    const struct listing *listing = &job_files->saves.listing;
    owned(free) char *private = text_format("%s/resume", job_files->tree.scratch);
    owned(free) char *path = tree_relative(&job_files->tree, self->save);
    owned(strings_done) struct strings paths = { .count = 0 };

    if (!path || path_is_within(self->save, private))
        return 0;
    job_files_scan(job_files, true);
    for (size_t i = 0; i < listing->count; i++)
        if (strcmp(listing->items[i].path, path) == 0)
            add_top_paths(&listing->items[i], &paths);
    if (!paths.count) /* it is behind a link, for example */
        strings_add(&paths, text_copy(path));
    if (may_substitute(job_files, path)) {
        self->holding =
            holding_directory(job_files->tree.job, path_is_within(path, PRIVATE_PREFIX));
        if (substitute_copy(self, &paths, diag) == 0)
            return 0;
        /* The file system is full, or cannot rename the save. */
        int r = conversion_undo(self, diag);
        if (r < 0)
            return r;
    }
    self->private_copy = text_format("%s/%s", private, basename(self->save));
    return copy_paths(job_files, &paths, private, diag);
}

int conversion_commit(void *conversion, struct diag *diag)
{
    const struct conversion *self = conversion;
    const struct tree *tree = &self->job_files->tree;

    if (!self->holding)
        return 0;
    owned(free) char *done = held_path(tree, self->holding, "done", "");
    int r = files_replace(AT_FDCWD, done, "\n", 1, NULL);
    if (r < 0)
        return diag_fail(diag, r, "cannot write %s: %s", done, strerrordesc_np(-r));
    /* Whatever the program writes must have a later time than the converted save. */
    bool has_whole_seconds = held_time_ns(tree, self->holding, "done") % SECOND_NS == 0;
    poll(NULL, 0, has_whole_seconds ? COARSE_TICK_MS : CLOCK_TICK_MS);
    return 0;
}
