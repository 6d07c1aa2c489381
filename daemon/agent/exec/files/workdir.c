#include "exec/files/workdir.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>

#include "archive/archive.h"
#include "base/memory.h"
#include "io/files.h"
#include "model/code_snapshot.h"

static char *staging_path(const struct job_files *job_files)
{
    return text_format("%s/code", job_files->attempt->scratch_dir);
}

static int unpack(struct transfer *store, const Wafer__CodeSnapshot *snapshot, int root,
                  struct diag *diag)
{
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    struct extraction extraction;
    struct digest_stream stream;
    struct digest digest;
    char hex[DIGEST_HEX_SIZE];
    struct piece piece;
    int r = 0;

    extraction_init(&extraction, root, false);
    digest_begin(&stream);
    for (uint32_t i = 0; r == 0 && (piece = code_piece(snapshot->bytes, i)).bytes; i++) {
        r = transfer_get_piece(store, &piece, &bytes, diag);
        digest_add(&stream, buffer_data(&bytes), bytes.length);
        if (r == 0)
            r = extraction_feed(&extraction, buffer_data(&bytes), bytes.length, diag);
    }
    extraction_done(&extraction);
    digest_end(&stream, &digest);
    digest_hex(&digest, hex);
    if (r == -EBADMSG || (r == 0 && strcmp(hex, snapshot->digest) != 0))
        return diag_fail(diag, -ENOPKG,
                         "the snapshot of job %" PRIu64
                         " is incomplete, damaged or deleted; submit the job again",
                         snapshot->job);
    return r;
}

int workdir_fetch(struct job_files *job_files, struct diag *diag)
{
    const Wafer__CodeSnapshot *snapshot = job_files->attempt->spec->program->snapshot;
    owned(free) char *path = staging_path(job_files);
    struct tree staged = { .root = path };

    if (!snapshot)
        return 0;
    owned(fd_close) int root = mkdir(path, 0700) < 0 ? -1 : open(path, O_DIRECTORY | O_CLOEXEC);
    if (root < 0 || mkdirat(root, WORKDIR_CHECKPOINTS, 0700) < 0)
        return diag_fail(diag, -errno, "cannot create %s: %s", path, strerror(errno));
    int r = unpack(&job_files->store, snapshot, root, diag);
    tree_scan(&staged, true);
    job_files->tree.code = staged.files;
    return r;
}

int workdir_fill(struct job_files *job_files, struct diag *diag)
{
    owned(free) char *path = staging_path(job_files);
    const struct tree staged = { .root = path },
                      own = { .root = job_files->attempt->checkpoint_dir };

    index_foreach (&job_files->tree.code, file) {
        owned(fd_close) int from = tree_open_parent(&staged, file->path, false);
        owned(fd_close) int to = tree_open_parent(&own, file->path, true);
        const char *name = basename(file->path);
        int r = to < 0                            ? to
                : !(file->flags & FILE_DIRECTORY) ? rename_if_vacant(from, name, to, name)
                : mkdirat(to, name, 0777) < 0     ? -errno
                                                  : 0;
        if (r < 0 && r != -EEXIST && r != -ENOTDIR)
            return diag_fail(diag, r, "cannot write %s: %s", file->path, strerror(-r));
    }
    if (job_files->tree.code.count > 0)
        files_remove_tree(AT_FDCWD, path);
    return 0;
}
