#include "exec/files/restore/workdir.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>

#include "archive/archive.h"
#include "base/memory.h"
#include "exec/files/restore/restore.h"
#include "exec/files/submitted.h"
#include "io/files.h"
#include "model/code_snapshot.h"
#include "model/image/image.h"

static char *staging_path(const struct job_files *job_files)
{
    return text_format("%s/" SCRATCH_STAGED_CODE, job_files->attempt->scratch_dir);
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

/* The original link must still lead to the approved target, and that into a dataset of the job. */
static int check_target(const struct attempt *attempt, const char *original, const char *approved,
                        struct diag *diag)
{
    const Wafer__StartJob *start = attempt->launch->start;
    owned(free) char *real = realpath(original, NULL), *expected = realpath(approved, NULL);

    if (!real || !expected || strcmp(real, expected) != 0)
        return diag_fail(diag, -ENOPKG, "--link: %s now leads to %s, but the approval covers %s",
                         original, real ?: "nothing", approved);
    for (size_t i = 0; i < start->n_data_paths; i++) {
        owned(free) char *dataset = realpath(start->data_paths[i], NULL);
        if (dataset && path_is_within(real, dataset))
            return 0;
    }
    return diag_fail(diag, -ENOPKG, "--link: %s leads to %s, which is outside the job's datasets",
                     original, real);
}

/* A link with an approved target leads there directly, so the owner cannot redirect it later.
 * The link has the same time in every attempt, so a scan never takes it for an output. */
static int add_link(const struct attempt *attempt, int root, const char *path, struct diag *diag)
{
    static const struct timespec times[2] = { { .tv_sec = 1 }, { .tv_sec = 1 } };
    owned(free) char *target = text_format("%s/%s", attempt->spec->program->workdir ?: "", path);
    owned(free) char *place = text_format("%s/%s", attempt->checkpoint_dir, path);

    if (!path_is_safe(path) || (attempt->inner_dir && path_is_within(attempt->inner_dir, place)))
        return diag_fail(diag, -ENOPKG,
                         "--link %s must be inside the working directory, and must not contain the "
                         "output directory",
                         path);
    if (access(target, F_OK) < 0)
        return diag_fail(diag, -ENOPKG, "--link: cannot read %s on this host: %s", target,
                         strerror(errno));
    const char *approved = code_link_target(attempt->spec->program->snapshot, path);
    int r = approved ? check_target(attempt, target, approved, diag) : 0;
    if (r < 0)
        return r;
    owned(fd_close) int parent = files_open_parent(root, path, true);
    if (parent < 0 || symlinkat(approved ?: target, parent, basename(path)) < 0 ||
        utimensat(parent, basename(path), times, AT_SYMLINK_NOFOLLOW) < 0)
        return diag_fail(diag, -ENOPKG, "--link: cannot create %s: %s", path,
                         strerror(parent < 0 ? -parent : errno));
    return 0;
}

/* The resume point is chosen before workdir_fill(), and may be behind one of these links. */
static void place_output_links(struct job_files *job_files, const struct tree *staged)
{
    const struct attempt *attempt = job_files->attempt;
    const struct tree own = { .root = attempt->checkpoint_dir };
    const Wafer__IndexHeader *header = job_files->latest.header;

    index_foreach (&staged->files, file) {
        owned(free) char *path = tree_path(&own, file->path);
        if (file_is_regular(file) || file->flags & FILE_DIRECTORY ||
            !path_is_within(path, attempt->inner_dir) ||
            (header && image_list_has(header->deleted, header->n_deleted, file->path)))
            continue;
        owned(fd_close) int from = tree_open_parent(staged, file->path, false);
        owned(fd_close) int to = tree_open_parent(&own, file->path, true);
        if (linkat(from, basename(file->path), to, basename(file->path), 0) < 0)
            continue; /* an earlier attempt has left it */
    }
}

int workdir_fetch(struct job_files *job_files, struct diag *diag)
{
    const Wafer__CodeSnapshot *snapshot = job_files->attempt->spec->program->snapshot;
    owned(free) char *path = staging_path(job_files);
    struct tree staged = { .root = path };

    if (!snapshot)
        return submitted_prepare(job_files->attempt, &staged.files, diag);
    owned(fd_close) int root = mkdir(path, 0700) < 0 ? -1 : open(path, O_DIRECTORY | O_CLOEXEC);
    if (root < 0 || mkdirat(root, WORKDIR_CHECKPOINTS, 0700) < 0)
        return diag_fail(diag, -errno, "cannot create %s: %s", path, strerror(errno));
    int r = unpack(&job_files->store, snapshot, root, diag);
    for (size_t i = 0; r == 0 && i < snapshot->n_links; i++)
        r = add_link(job_files->attempt, root, snapshot->links[i], diag);
    tree_scan(&staged, true);
    if (job_files->attempt->inner_dir)
        place_output_links(job_files, &staged);
    job_files->tree.code = staged.files;
    job_files->tree.built = (struct built_rules){ .root = job_files->attempt->checkpoint_dir,
                                                  .output_dir = job_files->attempt->inner_dir,
                                                  .globs = &job_files->saves.format.globs };
    return r ?: submitted_prepare(job_files->attempt, &staged.files, diag);
}

int workdir_fill(struct job_files *job_files, struct diag *diag)
{
    owned(free) char *path = staging_path(job_files);
    const struct tree staged = { .root = path },
                      own = { .root = job_files->attempt->checkpoint_dir };

    if (attempt_follows_leader(job_files->attempt)) {
        files_remove_tree(AT_FDCWD, path);
        return 0;
    }
    const Wafer__IndexHeader *header = job_files->latest.header;
    index_foreach (&job_files->tree.code, file)
        file->flags |= FILE_WANTED;
    /* A restart must not bring back an input that the job has consumed. */
    for (size_t i = 0; header && i < header->n_deleted; i++) {
        struct indexed_file *file = index_find(&job_files->tree.code, header->deleted[i], IN_TREE);
        if (file && strcmp(file->path, WORKDIR_CHECKPOINTS) != 0)
            file->flags &= ~FILE_WANTED;
    }
    index_foreach (&job_files->tree.code, file) {
        if (!(file->flags & FILE_WANTED))
            continue;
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
    if (job_files->tree.code.count == 0)
        return 0;
    files_remove_tree(AT_FDCWD, path);
    job_files->tree.code_root = own.root;
    return 0;
}
