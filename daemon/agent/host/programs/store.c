/* Serves a supervisor's requests for pieces and indexes, and passes on its checkpoint reports.
 *
 * The supervisor stays until it has the controller's verdict, and repeats whatever a restart of
 * this process loses. It runs as the job's owner, so it may name only its own attempt's places. */
#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>

#include "base/memory.h"
#include "host/programs/state.h"
#include "io/files.h"
#include "log/log.h"
#include "model/message.h"
#include "net/channel.h"
#include "vault/pieces.h"
#include "vault/reserve.h"

#define KIND(name) WAFER__STORE_REQUEST__KIND__##name
#define BYTES_MASK (INT64_MAX >> 12) /* sums of what supervisors report cannot overflow */
enum { PROBED_BYTES_MIN = 1 << 20, BLOCK_BYTES = 256 << 10 };

struct store_task {
    struct task task;
    struct list link; /* of the attempt's */
    struct hosted *attempt;
    Wafer__StoreRequest *request;
    int stream, channel;
    int copy; /* in the inbox; -1: the vault is asked */
    struct room_wanted room;
};

static int from_supervisor(void *stream, void *bytes, size_t length)
{
    return files_read_exactly(*(int *)stream, -1, bytes, length) < 0 ? -EPIPE : 0;
}

static int to_supervisor(void *stream, void *bytes, size_t length)
{
    return files_write_all(*(int *)stream, bytes, length) < 0 ? -EPIPE : 0;
}

static int serve_write(struct store_task *task, struct vault *vault, struct diag *diag)
{
    const Wafer__StartJob *start = task->attempt->launch->start;
    const Wafer__StoreRequest *request = task->request;
    const struct vault_place place = { start->job, request->step, start->fence->term,
                                       start->fence->epoch };
    const struct vault_io io = { from_supervisor, &task->stream };
    uint32_t member = start->gang ? start->gang->member : 0;
    owned(free) Wafer__ShardState **shards = NULL;
    size_t count = 0;

    if (request->kind == KIND(PIECE_WRITE) && request->piece) {
        struct piece piece = piece_from_message(request->piece);
        if (piece.term != place.term || piece.epoch != place.epoch || piece.member != member)
            return -EPERM;
        int r = vault_check_room(vault, place.job, &piece, task->room, diag);
        return r < 0 ? r : vault_piece_write(vault, place.job, &piece, &io, diag);
    }
    if (request->bytes > INDEX_BYTES_MAX)
        return -EINVAL;
    int r = vault_stream_write(vault, &place, member, &io, request->bytes, &shards, &count, diag);
    while (count > 0)
        wafer__shard_state__free_unpacked(shards[--count], NULL);
    return r;
}

static int serve_copy(struct store_task *task, struct diag *diag)
{
    owned(free) uint8_t *block = memory_resize(NULL, 1, BLOCK_BYTES);
    ssize_t length;

    while ((length = files_read_up_to(task->copy, block, BLOCK_BYTES)) > 0)
        if (to_supervisor(&task->stream, block, (size_t)length) < 0)
            return -EPIPE;
    return length < 0 ? diag_fail(diag, -EAGAIN, "cannot read the copy on the cluster") : 0;
}

static int serve_read(struct store_task *task, struct vault *vault, struct diag *diag)
{
    const Wafer__StartJob *start = task->attempt->launch->start;
    const Wafer__CheckpointState *from = task->request->of_initial ? start->initial : start->resume;
    const Wafer__StoreRequest *request = task->request;
    const struct vault_io io = { to_supervisor, &task->stream };

    if (task->copy >= 0)
        return serve_copy(task, diag);
    if (request->piece && request->piece->term == 0) { /* of the code snapshot */
        const struct vault_place place = { .job = task->attempt->launch->start->snapshot_job };
        struct piece piece = piece_from_message(request->piece);
        return vault_piece_read(vault, &place, &piece, &io, diag);
    }
    if (!from || request->shard >= from->n_shards)
        return -EINVAL;
    const struct vault_place place = { from->job, from->step, from->fence->term,
                                       from->fence->epoch };
    if (!request->piece)
        return vault_stream_read(vault, &place, request->shard, &io, &from->shards[request->shard],
                                 1, diag);
    struct piece piece = piece_from_message(request->piece);
    return vault_piece_read(vault, &place, &piece, &io, diag);
}

/* On a thread. Without a reply, the supervisor asks again. */
static void run(struct task *base)
{
    struct store_task *task = CONTAINER_OF(base, struct store_task, task);
    Wafer__StoreRequest__Kind kind = task->request->kind;
    Wafer__VaultReply reply = WAFER__VAULT_REPLY__INIT;
    struct diag diag = { "the request is invalid" };

    SET(&reply, error,
        (kind == KIND(PIECE_WRITE) || kind == KIND(INDEX_WRITE) ? serve_write : serve_read)(
            task, task->attempt->programs->vault, &diag));
    if (reply.error == -EBUSY || reply.error == -ETIMEDOUT) /* the supervisor retries in silence */
        log_write_some(LOG_WARNING, NULL, "the checkpoint store is slow: %s", diag.text);
    if (reply.error == -EDQUOT)
        task->attempt->is_over_quota = true;
    reply.detail = reply.error ? diag.text : NULL;
    shutdown(task->stream, SHUT_RDWR);
    if (reply.error != -EPIPE && reply.error != -ECANCELED)
        channel_send(task->channel, &reply.base, NULL, 0);
}

static void done(struct task *base)
{
    owned(free) struct store_task *task = CONTAINER_OF(base, struct store_task, task);

    list_remove(&task->link);
    fd_closep(&task->stream);
    fd_closep(&task->channel);
    if (task->copy < 0)
        task->attempt->slurm.vault_calls--;
    fd_closep(&task->copy);
    wafer__store_request__free_unpacked(task->request, NULL);
    hosted_advance(task->attempt);
}

/* The space that this host's programs need for their next saves on the vault's file system. */
static uint64_t programs_room_bytes(const struct programs *programs)
{
    uint64_t bytes = 0;

    list_foreach (&programs->attempts, link) {
        const struct hosted *each = CONTAINER_OF(link, struct hosted, link);
        if (!each->last && each->room_device == programs->vault_device)
            bytes += each->room_bytes;
    }
    return bytes;
}

static bool has_running_program(const struct programs *programs)
{
    list_foreach (&programs->attempts, link) {
        const struct hosted *each = CONTAINER_OF(link, struct hosted, link);
        if (!each->last && !each->has_exited)
            return true;
    }
    return false;
}

/* A probe takes the room that it tests, so it needs a host on which no program runs. It blocks this
 * thread, so that none starts meanwhile. */
void hosted_follow_room(struct hosted *attempt, const Wafer__RunStatus *status)
{
    struct programs *programs = attempt->programs;

    if (!status->progress)
        return;
    attempt->room_bytes = status->progress->room_bytes & BYTES_MASK;
    attempt->room_device = status->progress->room_device;
    attempt->has_exited = status->progress->phase == WAFER__JOB__PHASE__CHECKPOINT;
    bool is_due = status->has_unstored_bytes && attempt->quota == QUOTA_UNTESTED;
    bool matters =
        attempt->room_device == programs->vault_device && attempt->room_bytes >= PROBED_BYTES_MIN;
    if (!is_due || !matters || has_running_program(programs))
        return;
    uint64_t bytes = attempt->room_bytes + (status->unstored_bytes & BYTES_MASK);
    attempt->quota = vault_probe_quota(programs->vault, bytes) ? QUOTA_HAS_ROOM : QUOTA_LACKS_ROOM;
}

void hosted_serve_store(struct hosted *attempt, Wafer__StoreRequest *request, int fds[2])
{
    struct store_task *task = NEW(struct store_task);

    *task = (struct store_task){ .task = { .run = run, .finish = done },
                                 .attempt = attempt,
                                 .request = request,
                                 .stream = fd_take(&fds[0]),
                                 .channel = fd_take(&fds[1]) };
    uint64_t room_bytes = programs_room_bytes(attempt->programs);
    task->room = (struct room_wanted){ .bytes = room_bytes ? room_bytes + request->left_bytes : 0,
                                       .is_optional = attempt->may_skip,
                                       .was_refused = attempt->quota == QUOTA_LACKS_ROOM };
    bool reads = request->kind == KIND(PIECE_READ) || request->kind == KIND(SHARD_READ);
    task->copy = reads ? inbox_open_file(attempt, request) : -1;
    if (task->copy < 0) {
        attempt->slurm.asked_us = boottime_us();
        attempt->slurm.vault_calls++;
    }
    list_push_tail(&attempt->store_tasks, &task->link);
    workers_add(attempt->programs->transfer_workers, &task->task);
}

void hosted_interrupt_transfers(const struct hosted *attempt)
{
    list_foreach (&attempt->store_tasks, link)
        shutdown(CONTAINER_OF(link, struct store_task, link)->stream, SHUT_RDWR);
}

static void send_verdict(struct hosted *attempt)
{
    Wafer__RunOrder order = WAFER__RUN_ORDER__INIT;

    order.ack = attempt->verdict;
    hosted_send(attempt, &order, NULL);
}

void hosted_on_report(struct hosted *attempt, const Wafer__CheckpointReport *report)
{
    Wafer__CheckpointReport own = *report;

    attempt->may_skip = report->may_skip;
    if (attempt->verdict && attempt->verdict->step == report->step)
        send_verdict(attempt);
    /* A paused job repeats its write, and the controller hears of each further refusal. */
    own.has_over_quota = own.over_quota = report->kind == WAFER__CHECKPOINT_REPORT__KIND__FAILED &&
                                          atomic_exchange(&attempt->is_over_quota, false);
    if (report->step == attempt->reported_step && report->kind == attempt->reported_kind &&
        !own.over_quota)
        return;
    attempt->reported_step = report->step;
    attempt->reported_kind = report->kind;
    own.job = attempt->launch->start->job;
    own.fence = attempt->launch->start->fence;
    attempt->programs->ops->on_checkpoint(attempt->programs->userdata, &own);
}

void hosted_on_ack(struct hosted *attempt, const Wafer__CheckpointAck *ack)
{
    if (ack->step != attempt->reported_step || !(ack->committed || ack->refused))
        return;
    wafer__checkpoint_ack__free_unpacked(attempt->verdict, NULL);
    attempt->verdict = MESSAGE_COPY(ack);
    send_verdict(attempt);
}

static void recall_report(void *userdata, ProtobufCMessage *record)
{
    const struct programs *programs = userdata;

    programs->ops->on_checkpoint(programs->userdata, (Wafer__CheckpointReport *)record);
    protobuf_c_message_free_unpacked(record, NULL);
}

void hosted_recall_reports(struct hosted *attempt)
{
    owned(fd_close) int fd = openat(attempt->directory, "saved", O_RDONLY | O_CLOEXEC);

    spool_read(fd, &wafer__checkpoint_report__descriptor, recall_report, attempt->programs);
}
