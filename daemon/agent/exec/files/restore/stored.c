#include "exec/files/restore/stored.h"

#include <errno.h>
#include <fcntl.h>

#include "archive/archive.h"
#include "base/cleanup.h"
#include "base/memory.h"

int stored_load_index(struct job_files *job_files, const Wafer__CheckpointState *from,
                      struct file_index *ret, struct diag *diag)
{
    const Wafer__StartJob *start = job_files->attempt->launch->start;
    const Wafer__CheckpointSpec *spec = job_files->attempt->spec->checkpoint;
    owned(index_done) struct file_index index = { .header = NULL };
    owned(buffer_done) struct buffer packed = BUFFER_EMPTY;
    bool is_base_model = from != start->resume || start->weights_only;
    bool asks_for_own = spec && spec->restore == WAFER__CHECKPOINT_SPEC__RESTORE__own;
    bool only_own = asks_for_own && !is_base_model && !job_files->attempt->output_dir;
    /* In a run directory, the leader takes over the files of all hosts. */
    uint32_t member_count =
        start->gang && !job_files->attempt->launch->run_dir ? start->gang->member_count : 1;

    for (uint32_t member = 0; member < from->n_shards; member++) {
        size_t deleted_count = index.header ? index.header->n_deleted : 0;
        int r = transfer_get_shard(&job_files->store, member, &packed, diag);
        if (r == 0)
            r = index_parse(&index, member, &packed, diag);
        if (r < 0)
            return r;
        /* Each host has its own copy of a snapshot, and so its own deletions. */
        bool is_others = member % member_count != job_files->tree.member;
        while (is_others && index.header && index.header->n_deleted > deleted_count)
            free(index.header->deleted[--index.header->n_deleted]);
    }
    index_merge(&index, job_files->tree.member, member_count);
    index_foreach (&index, file)
        if (only_own && file->flags & FILE_BORROWED && file->bytes >= SMALL_FILE_BYTES)
            file->flags = 0;
    index_sort(&index);
    index_donep(ret);
    *ret = index;
    index = (struct file_index){ .header = NULL };
    return 0;
}

static int feed(void *extraction, const uint8_t *bytes, size_t length, struct diag *diag)
{
    return extraction_feed(extraction, bytes, length, diag);
}

int stored_extract_archive(struct job_files *job_files, const Wafer__CheckpointState *from,
                           const char *directory, char **ret_path, uint64_t *ret_step,
                           struct diag *diag)
{
    owned(fd_close) int root = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct extraction extraction;
    int r = 0;

    extraction_init(&extraction, root, false);
    for (uint32_t i = 0; r == 0 && i < from->n_shards; i++)
        r = transfer_stream_shard(&job_files->store, i, feed, &extraction, diag);
    if (r == 0 && !extraction.is_complete)
        r = diag_fail(diag, -EBADMSG, "the checkpoint is truncated");
    if (r == 0) {
        *ret_path = text_format("%s%s%s", directory, *extraction.path ? "/" : "", extraction.path);
        *ret_step = extraction.resume_step;
    }
    extraction_done(&extraction);
    return r;
}
