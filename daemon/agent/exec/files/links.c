#include "exec/files/links.h"

#include <inttypes.h>

#include "archive/hints.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "exec/files/saves/resume_choose.h"

enum { ENTRIES_MAX = 20000 }; /* a link may lead to a large dataset */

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

static void add_files(const struct job_files *job_files, const char *link, struct file_index *ret)
{
    const struct tree *outer = &job_files->tree;
    owned(free) char *root = tree_path(outer, link);
    struct tree tree = { .root = root,
                         .scratch = outer->scratch,
                         .job = outer->job,
                         .is_users = true,
                         .since_ns = job_files_first_start_ns(job_files),
                         .entries_max = ENTRIES_MAX };

    tree_scan(&tree, true);
    index_foreach (&tree.files, file) {
        struct indexed_file *added = index_add(ret, file);
        free(added->path);
        added->path = text_format("%s/%s", link, file->path);
    }
    tree_done(&tree);
}

static void add_target(const struct tree *tree, const char *link, struct file_index *ret)
{
    owned(free) char *path = tree_path(tree, link), *target = realpath(path, NULL);

    if (target)
        index_add(ret, &(struct indexed_file){ .path = target, .flags = IN_TREE });
}

void links_list_files(const struct job_files *job_files, struct file_index *ret)
{
    const struct tree *tree = &job_files->tree;

    for (size_t i = 0; i < tree->links.count; i++) {
        size_t count = ret->count;
        add_files(job_files, tree->links.items[i], ret);
        if (ret->count > count) /* a dataset may be on a file system that is only read */
            add_target(tree, tree->links.items[i], ret);
    }
    for (size_t i = 0; i < tree->file_links.count; i++)
        add_target(tree, tree->file_links.items[i], ret);
}

struct behind_links links_search(struct job_files *job_files)
{
    const struct tree following = { .root = job_files->tree.root, .follows_links = true };
    owned(index_done) struct file_index files = { .header = NULL };
    owned(listing_done) struct listing listing = { .count = 0 };
    owned(choice_done) struct choice choice = { .path = NULL };
    Wafer__IndexHeader header = WAFER__INDEX_HEADER__INIT;
    const struct file_index nothing = { .header = &header };
    struct behind_links found = { .file = NULL };

    for (size_t i = 0; i < job_files->tree.links.count; i++)
        add_files(job_files, job_files->tree.links.items[i], &files);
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
