/* Copying an attempt's log from the spool to the vault. The spool keeps all of it, so a slow or
 * full vault only delays lines. If the spool's disk is full too, the supervisor hands over its last
 * lines with the end of the attempt, and they follow the spool's file. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "base/duration.h"
#include "base/memory.h"
#include "host/programs/state.h"
#include "log/log.h"

enum { CHUNK_BYTES = 128 << 10 }; /* more than the longest line */
enum { SHOWN_BYTES = 48 << 10 };  /* less than the controller keeps of a log */

struct log_task {
    struct task task;
    struct hosted *attempt;
    struct vault_log_text text;
    uint8_t *bytes;
    ProtobufCBinaryData unwritten;
    bool has_more;
    bool syncs; /* in place of copying */
    struct diag diag;
};

static ProtobufCBinaryData unwritten_of(const struct hosted *attempt)
{
    return attempt->last ? attempt->last->unwritten_log : (ProtobufCBinaryData){ 0, NULL };
}

static uint64_t file_bytes(int fd)
{
    struct stat status;

    return fstat(fd, &status) < 0 ? 0 : (uint64_t)status.st_size;
}

/* Like pread(), on the spool's file followed by `unwritten`. */
static ssize_t read_log(int fd, ProtobufCBinaryData unwritten, uint8_t *bytes, size_t capacity,
                        uint64_t offset)
{
    ssize_t length = pread(fd, bytes, capacity, (off_t)offset);

    if (length < 0 || !unwritten.len)
        return length;
    uint64_t end = offset + (uint64_t)length, size = file_bytes(fd);
    if (end < size || end - size >= unwritten.len)
        return length;
    size_t left = unwritten.len - (end - size), room = capacity - (size_t)length;
    size_t added = left < room ? left : room;
    memcpy(bytes + length, unwritten.data + (end - size), added);
    return length + (ssize_t)added;
}

static void run(struct task *base)
{
    struct log_task *task = CONTAINER_OF(base, struct log_task, task);
    struct hosted *attempt = task->attempt;
    struct vault *vault = attempt->programs->vault;
    struct vault_log_text *text = &task->text;
    bool is_shared = attempt->launch->start->gang != NULL;

    if (task->syncs) {
        text->error =
            vault_log_sync(attempt->programs->log_writer, text->job, text->attempt, &task->diag);
        return;
    }
    if (attempt->log_is_adopted && !is_shared) {
        int r = vault_log_length(vault, text->job, text->attempt, &text->offset, &task->diag);
        text->error = r == -ENOENT ? 0 : r;
    }
    ssize_t length =
        read_log(attempt->log, task->unwritten, task->bytes, CHUNK_BYTES, text->offset);
    const uint8_t *newline = length > 0 ? memrchr(task->bytes, '\n', (size_t)length) : NULL;
    if (!newline || text->error < 0)
        return;
    task->has_more = length == CHUNK_BYTES;
    text->length = (size_t)(newline + 1 - task->bytes);
    if (is_shared)
        text->error = vault_log_merge(vault, text, &attempt->log_share, &task->diag);
    else
        vault_log_write(attempt->programs->log_writer, text, 1, &task->diag);
}

static void on_failed(struct hosted *attempt, const struct log_task *task)
{
    const struct log_about about = { .job = task->text.job, .attempt = task->text.attempt };

    if (!attempt->log_retry_us)
        log_write_some(LOG_WARNING, &about, "cannot store its log: %s", task->diag.text);
    attempt->log_retry_us = boottime_us() + SECOND_US;
    /* These mean that the log was deleted, or is no longer this attempt's to write. */
    attempt->log_is_dirty =
        task->text.error != -ERANGE && task->text.error != -EEXIST && task->text.error != -EPERM;
}

static void on_written(struct hosted *attempt, const struct log_task *task)
{
    Wafer__LogLines lines = WAFER__LOG_LINES__INIT;

    attempt->log_retry_us = 0;
    attempt->log_is_adopted = false;
    attempt->log_offset = task->text.offset + task->text.length;
    attempt->log_is_dirty |= task->has_more;
    lines.job = task->text.job;
    lines.fence = attempt->launch->start->fence;
    lines.attempt = task->text.attempt;
    lines.offset = task->text.offset;
    lines.text = (ProtobufCBinaryData){ task->text.length, task->bytes };
    if (attempt->launch->start->gang) { /* followers are only woken, and read the vault */
        attempt->log_is_dirty |= attempt->log_offset != attempt->log_share.own_bytes;
        attempt->log_offset = attempt->log_share.own_bytes;
        lines.offset = lines.text.len = 0;
    }
    if (task->text.length > 0 && !attempt->programs->is_closing)
        attempt->programs->ops->on_log(attempt->programs->userdata, &lines);
}

static void done(struct task *base)
{
    struct log_task *task = CONTAINER_OF(base, struct log_task, task);
    struct hosted *attempt = task->attempt;

    attempt->log_is_unreachable = task->text.error == -ENOTCONN;
    attempt->log_is_synced = task->syncs && task->text.error == 0;
    if (task->text.error < 0)
        on_failed(attempt, task);
    else if (!task->syncs)
        on_written(attempt, task);
    free(task->bytes);
    free(task);
    attempt->log_is_busy = false;
    hosted_advance(attempt);
}

bool hosted_log_may_have_grown(const struct hosted *attempt)
{
    struct stat status;

    return fstat(attempt->log, &status) < 0 || (uint64_t)status.st_size != attempt->log_offset;
}

void hosted_show_log_tail(const struct hosted *attempt)
{
    const Wafer__StartJob *start = attempt->launch->start;
    uint64_t end = file_bytes(attempt->log) + unwritten_of(attempt).len;
    bool is_cut = end > attempt->log_offset + SHOWN_BYTES;
    uint64_t offset = is_cut ? end - SHOWN_BYTES : attempt->log_offset;
    owned(free) uint8_t *bytes = memory_new(SHOWN_BYTES);
    ssize_t length = read_log(attempt->log, unwritten_of(attempt), bytes, SHOWN_BYTES, offset);
    uint8_t *last = length > 0 ? memrchr(bytes, '\n', (size_t)length) : NULL;
    Wafer__LogLines lines = WAFER__LOG_LINES__INIT;

    if (!last || start->gang) /* in a merged log, the offsets are not known yet */
        return;
    uint8_t *first = is_cut ? (uint8_t *)rawmemchr(bytes, '\n') + 1 : bytes;
    lines.job = start->job;
    lines.fence = start->fence;
    lines.attempt = start->attempt;
    lines.offset = offset + (uint64_t)(first - bytes);
    lines.text = (ProtobufCBinaryData){ (size_t)(last + 1 - first), first };
    attempt->programs->ops->on_log(attempt->programs->userdata, &lines);
}

void hosted_ship_log(struct hosted *attempt)
{
    const Wafer__StartJob *start = attempt->launch->start;
    /* The end waits for this, and the spool's copy is deleted afterwards. As a task of its own, a
     * sync follows the last lines of other attempts that have ended, and covers those too. */
    bool syncs = !attempt->log_is_dirty && attempt->last && attempt->log_offset > 0 &&
                 !attempt->log_is_synced && !attempt->log_retry_us;

    if (!(attempt->log_is_dirty || syncs) || attempt->log_is_busy ||
        boottime_us() < attempt->log_retry_us)
        return;
    struct log_task *task = NEW(struct log_task);
    task->syncs = syncs;
    task->task.run = run;
    task->task.finish = done;
    task->attempt = attempt;
    task->unwritten = unwritten_of(attempt);
    task->bytes = syncs ? NULL : memory_resize(NULL, 1, CHUNK_BYTES);
    task->text = (struct vault_log_text){ .job = start->job,
                                          .epoch = start->fence->epoch,
                                          .attempt = start->attempt,
                                          .offset = attempt->log_offset,
                                          .bytes = task->bytes,
                                          .first = start->fence->epoch == start->attempt };
    if (start->gang && !attempt->log_share.rank_count) {
        wafer__log_share__init(&attempt->log_share);
        attempt->log_share.first_rank =
            start->gang->first_system * attempt->launch->ranks_per_system;
        attempt->log_share.rank_count =
            (uint32_t)start->n_systems * attempt->launch->ranks_per_system;
    }
    attempt->log_is_dirty = false;
    attempt->log_is_busy = true;
    workers_add(attempt->programs->log_workers, &task->task);
}
