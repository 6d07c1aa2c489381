/* Streaming a program's checkpoints between its supervisor and the vault.
 *
 * The report of each written checkpoint is also appended to the spool file `saved`, because the
 * controller may not have received it when this process dies. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>

#include "base/memory.h"
#include "engine/effects.h"
#include "sim/programs_state.h"

struct transfer_task {
    struct task task;
    struct hosted *attempt;
    uint64_t number, bytes;
    Wafer__CheckpointReport *report; /* NULL: a restore */
    int error;
    struct diag diag;
};

/* ---- on a thread ---- */

static void upload(struct task *base)
{
    struct transfer_task *task = CONTAINER_OF(base, struct transfer_task, task);
    Wafer__CheckpointReport *report = task->report;
    const struct vault_place place = { report->job, report->step, report->fence->term,
                                       report->fence->epoch };

    task->error = vault_stream_write(task->attempt->programs->vault, &place, task->attempt->stream,
                                     task->bytes, &report->shards, &report->n_shards, &task->diag);
}

static void restore(struct task *base)
{
    struct transfer_task *task = CONTAINER_OF(base, struct transfer_task, task);
    const struct hosted *attempt = task->attempt;

    task->error = vault_stream_read(attempt->programs->vault, attempt->launch->start->resume,
                                    attempt->stream, &task->diag);
}

/* ---- on the loop ---- */

static void report_checkpoint(const struct hosted *attempt, const Wafer__CheckpointReport *report)
{
    attempt->programs->ops->on_checkpoint(attempt->programs->userdata, report);
}

static void end_upload(struct hosted *attempt, uint64_t number, char *error)
{
    Wafer__RunOrder order = WAFER__RUN_ORDER__INIT;

    order.has_end_transfer = true;
    order.end_transfer = number;
    order.error = error;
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

    if (task->error < 0) {
        report->kind = WAFER__CHECKPOINT_REPORT__KIND__FAILED;
        report->detail = text_copy(task->diag.text);
    } else {
        report->kind = WAFER__CHECKPOINT_REPORT__KIND__WRITTEN;
        remember(attempt, report);
    }
    report_checkpoint(attempt, report);
    end_upload(attempt, task->number, report->detail);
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
        else if (task->error < 0 && task->error != -EPIPE)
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
        end_upload(attempt, status->transfer, NULL);
        return;
    }
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
        return; /* the supervisor repeats its status */
    owned(fd_close) int ours = pair[0], theirs = pair[1];
    struct transfer_task *task = NEW(struct transfer_task);
    task->task = (struct task){ .run = offer ? upload : restore, .done = done };
    task->attempt = attempt;
    task->number = attempt->transfer_number = status->transfer;
    if (offer) {
        task->bytes = offer->bytes;
        task->report = report_new(attempt->launch->start, offer);
        report_checkpoint(attempt, task->report);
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
    workers_post(attempt->programs->transfer_workers, &task->task);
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
