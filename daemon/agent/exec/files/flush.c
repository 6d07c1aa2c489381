#include "exec/files/flush.h"

#include <errno.h>
#include <fcntl.h>

#include "archive/in_place.h"
#include "exec/files/links.h"
#include "io/durable.h"
#include "model/program_resources.h"

/* A job that has moved to another pool runs in the client's own directory. */
static bool runs_in_synced_directory(const struct attempt *attempt)
{
    return attempt->launch->in_slurm && sync_directory_of(attempt->spec);
}

bool flush_has_users_files(const struct job_files *job_files)
{
    return job_files->tree.is_users || runs_in_synced_directory(job_files->attempt);
}

void flush_prepare(struct flush *flush, const struct job_files *job_files)
{
    const struct tree *tree = &job_files->tree;

    flush_done(flush);
    flush->root = tree->root;
    index_foreach (&tree->files, file)
        index_add(&flush->scanned, file);
    links_list_files(job_files, &flush->linked);
    /* In the directory of the first host, the other hosts do not list the files that they write. */
    flush->has_unlisted_files = tree->omitted || (tree->is_users && tree->is_leaders);
    flush->has_unlisted_workdir = runs_in_synced_directory(job_files->attempt);
}

int flush_run(void *flush, struct diag *diag)
{
    struct flush *self = flush;
    int r = in_place_sync(self->root, &self->scanned, &self->is_cancelled);

    if (r == 0 && self->linked.count)
        r = in_place_sync(self->root, &self->linked, &self->is_cancelled);
    /* The errors of a whole file system may be those of another program, so they are ignored. */
    if (self->has_unlisted_files && !self->is_cancelled)
        durable_sync_file_system(AT_FDCWD, self->root);
    if (self->has_unlisted_workdir && !self->is_cancelled)
        durable_sync_file_system(AT_FDCWD, ".");
    return r;
}

void flush_done(struct flush *flush)
{
    index_donep(&flush->scanned);
    index_donep(&flush->linked);
}
