#include "exec/files/links.h"

#include <inttypes.h>

#include "archive/hints.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "exec/files/saves/resume_choose.h"

enum { ENTRIES_MAX = 20000, DIRECTORIES_MAX = 32 }; /* a link may lead to a large dataset */

void behind_links_donep(struct behind_links *found)
{
    free(found->file);
    free(found->save);
}

int64_t links_noted_since_ns(const struct job_files *job_files)
{
    const Wafer__StartJob *start = job_files->attempt->launch->start;
    owned(strings_done) struct strings hints = hints_read(job_files->tree.root, HINTS_LINKS);

    for (size_t i = 0; i < hints.count; i++) {
        char *rest;
        uint64_t job = strtoull(hints.items[i], &rest, 10);
        if (job == start->job ? start->attempt > 1 : job_files_continues(start, job))
            return strtoll(rest, NULL, 10);
    }
    return 0;
}

/* The result borrows `root`. */
static struct tree scan_behind(const struct job_files *job_files, const char *root)
{
    struct tree tree = { .root = root,
                         .scratch = job_files->tree.scratch,
                         .job = job_files->tree.job,
                         .is_users = true,
                         .since_ns = job_files_first_start_ns(job_files),
                         .entries_max = ENTRIES_MAX };

    tree_scan(&tree, true);
    return tree;
}

static void add_files(const struct tree *tree, const char *prefix, struct file_index *ret)
{
    index_foreach (&tree->files, file) {
        struct indexed_file *added = index_add(ret, file);
        free(added->path);
        added->path = text_format("%s/%s", prefix, file->path);
    }
}

/* ---- all files ---- */

static char *target_of(const struct tree *tree, const char *link)
{
    owned(free) char *path = tree_path(tree, link);

    return realpath(path, NULL);
}

static void add_path(char *path, struct file_index *ret)
{
    index_add(ret, &(struct indexed_file){ .path = path, .flags = IN_TREE });
}

static bool is_listed(const struct strings *directories, const char *path)
{
    for (size_t i = 0; i < directories->count; i++)
        if (path_is_within(path, directories->items[i]))
            return true;
    return false;
}

/* Add the files that the tree's links lead to, and the directories that are still to be scanned. */
static void follow_links(const struct tree *tree, struct strings *directories,
                         struct file_index *files)
{
    for (size_t i = 0; i < tree->file_links.count; i++) {
        owned(free) char *target = target_of(tree, tree->file_links.items[i]);
        if (target)
            add_path(target, files);
    }
    for (size_t i = 0; i < tree->links.count; i++) {
        owned(free) char *target = target_of(tree, tree->links.items[i]);
        if (target && !is_listed(directories, target))
            strings_add(directories, TAKE(target));
    }
}

void links_list_files(const struct job_files *job_files, struct file_index *files,
                      struct strings *unlisted)
{
    owned(strings_done) struct strings directories = { .count = 0 };

    follow_links(&job_files->tree, &directories, files);
    for (size_t i = 0; i < directories.count; i++) {
        char *root = directories.items[i];
        if (i >= DIRECTORIES_MAX) {
            strings_add(unlisted, text_copy(root));
            continue;
        }
        struct tree tree = scan_behind(job_files, root);
        add_files(&tree, root, files);
        if (tree.files.count) /* a dataset may be on a file system that is only read */
            add_path(root, files);
        if (tree_may_lack_files(&tree))
            strings_add(unlisted, text_copy(root));
        follow_links(&tree, &directories, files);
        tree_done(&tree);
    }
}

/* ---- saves ---- */

struct behind_links links_search(struct job_files *job_files)
{
    const struct tree following = { .root = job_files->tree.root, .follows_links = true };
    owned(index_done) struct file_index files = { .header = NULL };
    owned(listing_done) struct listing listing = { .count = 0 };
    owned(choice_done) struct choice choice = { .path = NULL };
    Wafer__IndexHeader header = WAFER__INDEX_HEADER__INIT;
    const struct file_index nothing = { .header = &header };
    struct behind_links found = { .file = NULL };

    for (size_t i = 0; i < job_files->tree.links.count; i++) {
        owned(free) char *root = tree_path(&job_files->tree, job_files->tree.links.items[i]);
        struct tree tree = scan_behind(job_files, root);
        add_files(&tree, job_files->tree.links.items[i], &files);
        tree_done(&tree);
    }
    index_sort(&files);
    index_foreach (&files, file)
        if (!found.file && file_is_regular(file))
            found.file = text_copy(file->path);
    if (!found.file)
        return found;
    owned(strings_done) struct strings hint = { .count = 0 };
    strings_add(&hint, text_format("%" PRIu64 " %" PRId64, job_files->tree.job,
                                   job_files_first_start_ns(job_files)));
    hints_add(job_files->tree.root, HINTS_LINKS, &hint);
    format_list(&job_files->saves.format, &following, &files, NULL, &listing);
    const struct restart restart = { .format = &job_files->saves.format,
                                     .listing = &listing,
                                     .files = &files,
                                     .stored = &nothing,
                                     .ended_ns = INT64_MAX,
                                     .free_bytes = UINT64_MAX,
                                     .no_guess = true };
    resume_choose(&restart, &choice);
    found.save = text_copy(choice.path);
    found.step = choice.step;
    found.modified_ns = listing_time_of(&listing, choice.path);
    return found;
}
