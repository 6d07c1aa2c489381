/* Streams checkpoints as archives for a supervisor of release 0.2.0, which outlives an upgrade.
 *
 * The report of each written checkpoint is also appended to the spool file `saved`, because the
 * controller may not have received it when this process dies. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>

#include "base/memory.h"
#include "engine/report/effects.h"
#include "host/programs/state.h"
#include "io/files.h"

struct transfer_task {
    struct task task;
    struct hosted *attempt;
    uint64_t number, bytes;
    uint32_t first_shard;
    bool is_part;                    /* of a checkpoint that the leader's host reports */
    Wafer__CheckpointReport *report; /* NULL: a restore */
    int error;
    struct diag diag;
};

/* ---- on a thread ---- */

static int from_supervisor(void *userdata, void *bytes, size_t length)
{
    return files_read_exactly(((struct hosted *)userdata)->stream, -1, bytes, length) < 0 ? -EPIPE
                                                                                          : 0;
}

static int to_supervisor(void *userdata, void *bytes, size_t length)
{
    return files_write_all(((struct hosted *)userdata)->stream, bytes, length) < 0 ? -EPIPE : 0;
}

static void add_shard(Wafer__CheckpointReport *report, Wafer__ShardState *shard)
{
    report->shards = memory_resize(report->shards, report->n_shards + 1, sizeof(void *));
    report->shards[report->n_shards++] = shard;
}

static void upload(struct task *base)
{
    struct transfer_task *task = CONTAINER_OF(base, struct transfer_task, task);
    Wafer__CheckpointReport *report = task->report;
    const struct vault_place place = { report->job, report->step, report->fence->term,
                                       report->fence->epoch };
    const struct vault_io io = { from_supervisor, task->attempt };
    struct vault *vault = task->attempt->programs->vault;
    owned(free) Wafer__ShardState **shards = NULL;
    size_t count = 0;

    task->error = vault_stream_write(vault, &place, task->first_shard, &io, task->bytes, &shards,
                                     &count, &task->diag);
    for (size_t i = 0; i < count; i++)
        add_shard(report, shards[i]);
    if (task->error == -ENOSPC &&
        !task->attempt->launch->start->gang) /* the retry needs the space */
        vault_delete_uncommitted(vault, &place, NULL);
}

static void restore(struct task *base)
{
    struct transfer_task *task = CONTAINER_OF(base, struct transfer_task, task);
    const Wafer__CheckpointState *from = task->attempt->launch->start->resume;
    const struct vault_place place = { from->job, from->step, from->fence->term,
                                       from->fence->epoch };
    const struct vault_io io = { to_supervisor, task->attempt };

    task->error = vault_stream_read(task->attempt->programs->vault, &place, 0, &io, from->shards,
                                    from->n_shards, &task->diag);
}

/* ---- on the loop ---- */

static void report_checkpoint(const struct hosted *attempt, const Wafer__CheckpointReport *report)
{
    attempt->programs->ops->on_checkpoint(attempt->programs->userdata, report);
}

static void end_upload(struct hosted *attempt, struct transfer_task *task)
{
    Wafer__RunOrder order = WAFER__RUN_ORDER__INIT;

    order.has_end_transfer = true;
    order.end_transfer = task->number;
    order.error = task->error < 0 ? task->diag.text : NULL;
    order.has_retry = order.retry = task->error == -ENOTCONN;
    if (task->is_part) {
        order.shards = task->report->shards;
        order.n_shards = task->report->n_shards;
    }
    hosted_send(attempt, &order, NULL);
}

static void remember(struct hosted *attempt, const Wafer__CheckpointReport *report)
{
    int flags = O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC;
    owned(fd_close) int fd = openat(attempt->directory, "saved",
                                    attempt->saved_is_acknowledged ? flags | O_TRUNC : flags, 0600);

    spool_append(fd, &report->base);
    attempt->saved_step = report->step;
    attempt->saved_is_acknowledged = false;
}

static void on_uploaded(struct hosted *attempt, struct transfer_task *task)
{
    Wafer__CheckpointReport *report = task->report;

    if (task->is_part || task->error == -ENOTCONN) {
        end_upload(attempt, task);
        return;
    }
    if (task->error < 0) {
        report->kind = WAFER__CHECKPOINT_REPORT__KIND__FAILED;
        report->detail = text_copy(task->diag.text);
    } else {
        report->kind = WAFER__CHECKPOINT_REPORT__KIND__WRITTEN;
        remember(attempt, report);
    }
    report_checkpoint(attempt, report);
    end_upload(attempt, task);
}

static void on_restore_failed(struct hosted *attempt, const struct transfer_task *task)
{
    Wafer__RunOrder order = WAFER__RUN_ORDER__INIT;
    Wafer__StopJob stop = WAFER__STOP_JOB__INIT;

    stop.job = attempt->launch->start->job;
    stop.fence = attempt->launch->start->fence;
    stop.now = true;
    stop.cause = task->error == -EBADMSG || task->error == -ENOENT
                     ? WAFER__CAUSE__CHECKPOINT_UNREADABLE
                     : WAFER__CAUSE__CHECKPOINT_UNREACHABLE;
    order.stop = &stop;
    free(attempt->restore_error);
    attempt->restore_error = text_copy(task->diag.text);
    hosted_send(attempt, &order, NULL);
}

static void finish(struct hosted *attempt, struct transfer_task *task)
{
    if (!attempt->programs->is_closing) { /* else the next agent process repeats the transfer */
        if (task->report)
            on_uploaded(attempt, task);
        else if (task->error < 0 && task->error != -EPIPE && task->error != -ENOTCONN)
            on_restore_failed(attempt, task);
    }
    wafer__checkpoint_report__free_unpacked(task->report, NULL);
    free(task);
}

static void done(struct task *base)
{
    struct transfer_task *task = CONTAINER_OF(base, struct transfer_task, task);
    struct hosted *attempt = task->attempt;

    close(fd_take(&attempt->stream));
    finish(attempt, task);
    hosted_advance(attempt);
}

static Wafer__CheckpointReport *report_new(const Wafer__StartJob *start,
                                           const Wafer__RunStatus__Offer *offer)
{
    Wafer__CheckpointReport *report = MESSAGE_NEW(Wafer__CheckpointReport, checkpoint_report);

    report->job = start->job;
    report->fence = MESSAGE_COPY(start->fence);
    report->step = offer->step;
    report->kind = WAFER__CHECKPOINT_REPORT__KIND__BEGUN;
    report->resume = MESSAGE_COPY(offer->resume);
    report->has_metric_micro = offer->has_metric_micro;
    report->metric_micro = offer->metric_micro;
    report->has_begun_us = true;
    report->begun_us = offer->begun_us;
    return report;
}

void transfer_serve(struct hosted *attempt, const Wafer__RunStatus *status)
{
    const Wafer__RunStatus__Offer *offer = status->offer;
    Wafer__RunOrder order = WAFER__RUN_ORDER__INIT;
    int pair[2];

    if (status->transfer <= attempt->transfer_number || attempt->stream >= 0 ||
        (!offer && !attempt->launch->start->resume))
        return;
    if (offer && offer->step <= attempt->saved_step) {
        end_upload(attempt, &(struct transfer_task){ .number = status->transfer });
        return;
    }
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
        return; /* the supervisor repeats its status */
    owned(fd_close) int ours = pair[0], theirs = pair[1];
    struct transfer_task *task = NEW(struct transfer_task);
    task->task = (struct task){ .run = offer ? upload : restore, .finish = done };
    task->attempt = attempt;
    task->number = attempt->transfer_number = status->transfer;
    if (offer) {
        task->bytes = offer->bytes;
        task->report = report_new(attempt->launch->start, offer);
        task->is_part = offer->has_first_shard;
        task->first_shard = task->is_part ? offer->first_shard : (uint32_t)offer->n_earlier;
        if (!task->is_part)
            report_checkpoint(attempt, task->report);
        for (size_t i = 0; i < offer->n_earlier; i++)
            add_shard(task->report, MESSAGE_COPY(offer->earlier[i]));
    }
    if (offer && offer->rejected) {
        task->error = diag_fail(&task->diag, -EINVAL, "%s", offer->rejected);
        finish(attempt, task);
        return;
    }
    order.has_begin_transfer = true;
    order.begin_transfer = task->number;
    hosted_send(attempt, &order, &theirs);
    attempt->stream = fd_take(&ours);
    workers_add(attempt->programs->transfer_workers, &task->task);
}

static void recall_one(void *userdata, ProtobufCMessage *record)
{
    Wafer__CheckpointReport *report = (Wafer__CheckpointReport *)record;
    struct hosted *attempt = userdata;

    attempt->saved_step = report->step;
    report_checkpoint(attempt, report);
    wafer__checkpoint_report__free_unpacked(report, NULL);
}

void transfer_recall(struct hosted *attempt)
{
    owned(fd_close) int fd = openat(attempt->directory, "saved", O_RDONLY | O_CLOEXEC);

    spool_read(fd, &wafer__checkpoint_report__descriptor, recall_one, attempt);
}
