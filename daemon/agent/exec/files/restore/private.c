#include "exec/files/restore/private.h"

#include <errno.h>
#include <fcntl.h>

#include "base/cleanup.h"
#include "exec/files/private_saves.h"
#include "exec/files/restore/restore.h"
#include "io/files.h"

static void remove_save(const struct tree *tree, const struct indexed_file *file)
{
    owned(free) char *name = private_saves_name_of(file), *path = tree_path(tree, name);

    files_remove_tree(AT_FDCWD, path);
}

static bool is_present(const struct tree *tree, const struct indexed_file *file)
{
    return tree_probes.size(tree, file->path) >= 0;
}

/* An unfinished save may have the name of a stored one, and must not get its marker. */
static void remove_unwanted(const struct job_files *job_files, enum private_start start)
{
    owned(index_done) struct file_index files = private_saves_scan(job_files->attempt);

    index_foreach (&files, file) {
        owned(free) char *name = private_saves_name_of(file);
        bool is_wanted = start == PRIVATE_KEEP_NEWER
                             ? private_saves_is_complete(&files, name)
                             : index_find_version(&job_files->settled, file) != NULL;
        if (!is_wanted)
            remove_save(&job_files->tree, file);
    }
    if (!files.count || start == PRIVATE_NONE) /* it may have been revoked */
        private_saves_remove(job_files->attempt);
}

static int restore_stored(struct job_files *job_files, struct diag *diag)
{
    struct tree tree = { .node_dir = job_files->tree.node_dir,
                         .scratch = job_files->tree.scratch,
                         .job = job_files->tree.job,
                         .member = job_files->tree.member };
    struct restore restore = { .store = &job_files->store, .tree = &tree };
    struct file_index *stored = &job_files->settled;

    index_foreach (stored, file)
        if (file_is_of_private_save(file) && !is_present(&tree, file))
            file->flags |= FILE_WANTED;
    int r = restore_files(&restore, stored, diag);
    index_foreach (stored, file)
        if (file_is_of_private_save(file) && !is_present(&tree, file))
            remove_save(&tree, file);
    tree_done(&tree);
    if (r < 0 || !restore.damaged_count)
        return r;
    job_files->may_share = false;
    return diag_fail(diag, -EBADMSG, "the stored copy of a private save is damaged or missing");
}

int private_restore(struct job_files *job_files, enum private_start start, bool *ret_has_save,
                    struct diag *diag)
{
    remove_unwanted(job_files, start);
    int r = start == PRIVATE_NONE ? 0 : restore_stored(job_files, diag);
    owned(index_done) struct file_index files = private_saves_scan(job_files->attempt);

    *ret_has_save = files.count > 0;
    return r;
}
