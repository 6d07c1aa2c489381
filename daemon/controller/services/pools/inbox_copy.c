#include "services/pools/inbox_copy.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>

#include "base/duration.h"
#include "base/memory.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/process.h"
#include "model/code_snapshot.h"
#include "model/files/inbox.h"
#include "ssh/login.h"
#include "vault/pieces.h"

#define SILENCE_US (3 * MINUTE_US)
#define IDLE_US    (45 * SECOND_US) /* less than the receiver waits */
enum { TICK_MS = 100, OUTPUT_BYTES_MAX = 1 << 20 };

static const char receiver[] = SSH_SCRIPT_START
#include <daemon/controller/services/pools/inbox_receiver.inc>
    ;

struct connection { /* belongs to the thread of one queue */
    pid_t pid;      /* 0: it is closed */
    int fd;
    int64_t used_us;
    struct buffer output; /* since the last answer */
};

struct inbox_copier {
    char *shell_command;
    struct vault *vault;
    struct workers *workers;
    struct connection connections[INBOX_PARTS];
    atomic_bool is_closing;
};

/* ---- the connection ---- */

static struct connection *connection_of(const struct inbox_copy *copy)
{
    return &copy->copier->connections[copy->task.kind];
}

static void disconnect(struct connection *connection)
{
    if (!connection->pid)
        return;
    fd_closep(&connection->fd);
    kill(-connection->pid, SIGKILL);
    process_wait(connection->pid);
    buffer_done(&connection->output);
    *connection = (struct connection){ .fd = -1 };
}

static int await(struct inbox_copy *copy, short events)
{
    struct pollfd wanted = { .fd = connection_of(copy)->fd, .events = events };

    for (int64_t until_us = boottime_us() + SILENCE_US; boottime_us() < until_us;) {
        if (copy->is_abandoned || copy->copier->is_closing)
            return -ECANCELED;
        if (poll(&wanted, 1, TICK_MS) > 0)
            return 0;
    }
    return diag_fail(&copy->diag, -ETIMEDOUT, "the login node does not answer");
}

/* Returns 1 if the receiver asks for the bytes, and 0 if it is ready for the next file. */
static int read_answer(struct inbox_copy *copy)
{
    struct connection *connection = connection_of(copy);
    struct buffer *output = &connection->output;

    for (;;) {
        int r = await(copy, POLLIN);
        if (r < 0)
            return r;
        if (output->length > OUTPUT_BYTES_MAX || files_read_some(connection->fd, 0, output) <= 0)
            break;
        bool asks = memmem(buffer_data(output), output->length, "waferd-send\n", 12);
        if (asks || memmem(buffer_data(output), output->length, "waferd-next\n", 12)) {
            buffer_clear(output);
            return asks;
        }
    }
    owned(free) char *text = buffer_text(output);
    copy->diag = login_fault("the copy failed", text);
    return -EIO;
}

static int send_bytes(void *userdata, void *bytes, size_t length)
{
    struct inbox_copy *copy = userdata;

    for (size_t done = 0; done < length;) {
        int r = await(copy, POLLOUT);
        if (r < 0)
            return r;
        ssize_t sent = send(connection_of(copy)->fd, (char *)bytes + done, length - done,
                            MSG_DONTWAIT | MSG_NOSIGNAL);
        if (sent < 0 && errno != EAGAIN)
            return read_answer(copy) < 0 ? -EIO : -EPIPE;
        done += sent > 0 ? (size_t)sent : 0;
    }
    copy->sent_bytes += length;
    return 0;
}

static int connect_if_closed(struct inbox_copy *copy)
{
    struct connection *connection = connection_of(copy);
    int pair[2];

    if (boottime_us() > connection->used_us + IDLE_US ||
        poll(&(struct pollfd){ .fd = connection->fd, .events = POLLIN }, 1, 0) != 0)
        disconnect(connection);
    if (connection->pid)
        return 0;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
        return diag_fail(&copy->diag, -errno, "cannot start ssh: %s", strerrordesc_np(errno));
    owned(fd_close) int ours = pair[0], theirs = pair[1];
    char *arguments[] = { (char *)"/bin/sh", (char *)"-c", copy->copier->shell_command, NULL };
    pid_t pid = process_start(&(struct process_options){ .arguments = arguments,
                                                         .input = theirs,
                                                         .output = theirs,
                                                         .errors = theirs,
                                                         .group = PROCESS_OWN_SESSION });
    if (pid < 0)
        return diag_fail(&copy->diag, pid, "cannot start ssh: %s", strerrordesc_np(-pid));
    fd_closep(&theirs);
    *connection = (struct connection){ .pid = pid, .fd = fd_take(&ours) };
    return send_bytes(copy, (char *)receiver, strlen(receiver)) ?: read_answer(copy);
}

/* ---- files ---- */

/* Takes `name`. If this returns 1, send the bytes, and then call read_answer(). */
static int offer(struct inbox_copy *copy, char *name, uint64_t bytes)
{
    owned(free) char *line = text_format("%" PRIu64 " %s/%s\n", bytes, copy->directory, name);

    free(name);
    return send_bytes(copy, line, strlen(line)) ?: read_answer(copy);
}

/* An error of the connection has its own message. */
static int finish_file(struct inbox_copy *copy, int error, const struct diag *of_vault)
{
    if (error < 0 && !copy->diag.text[0])
        copy->diag = *of_vault;
    return error < 0 ? error : read_answer(copy);
}

static int copy_piece(struct inbox_copy *copy, const struct vault_place *place,
                      const struct piece *piece)
{
    const struct vault_io io = { send_bytes, copy };
    struct diag diag = { "" };
    int r = offer(copy, inbox_piece_name(place->job, piece), piece->bytes);

    if (r <= 0)
        return r;
    return finish_file(copy, vault_piece_read(copy->copier->vault, place, piece, &io, &diag),
                       &diag);
}

static struct vault_place place_of(const Wafer__CheckpointState *from)
{
    return (struct vault_place){ from->job, from->step, from->fence->term, from->fence->epoch };
}

static int copy_shards(struct inbox_copy *copy, const Wafer__CheckpointState *from)
{
    const struct vault_place place = place_of(from);
    const struct vault_io io = { send_bytes, copy };
    struct diag diag = { "" };
    int r = 0;

    for (uint32_t i = 0; r == 0 && i < from->n_shards; i++)
        if ((r = offer(copy, inbox_shard_name(from, i), (uint64_t)from->shards[i]->bytes)) > 0)
            r = finish_file(
                copy,
                vault_stream_read(copy->copier->vault, &place, i, &io, &from->shards[i], 1, &diag),
                &diag);
    return r;
}

/* A base model is the checkpoint's save, unless its job has finished; see
 * exec/files/restore/initial.c. */
static int copy_files(struct inbox_copy *copy, const Wafer__CheckpointState *from, bool is_base)
{
    const struct vault_place place = place_of(from);
    owned(index_done) struct file_index index = { .header = NULL };
    size_t count = 0;
    int r = 0;

    for (uint32_t i = 0; r == 0 && from->has_file_bytes && i < from->n_shards; i++)
        r = vault_index_read(copy->copier->vault, from, i, &index, &copy->diag);
    if (r < 0 || !index.header)
        return r;
    bool is_only_save = is_base && index.header->save && !index.header->result;
    index_foreach (&index, file)
        if (is_base || !file_is_of_private_save(file))
            file->flags &= is_only_save ? IN_SAVE : IN_TREE | IN_SAVE;
    index_sort(&index);
    owned(free) const struct extent **extents = index_extents(&index, &count);
    for (size_t i = 0; r == 0 && i < count; i++)
        if (i == 0 || piece_compare(&extents[i - 1]->piece, &extents[i]->piece) != 0)
            r = copy_piece(copy, &place, &extents[i]->piece);
    return r;
}

static int copy_snapshot(struct inbox_copy *copy, const Wafer__StartJob *start)
{
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, start->spec.len, start->spec.data);
    uint64_t bytes = spec && spec->program->snapshot ? spec->program->snapshot->bytes : 0;
    const struct vault_place place = { .job = start->snapshot_job };
    struct piece piece;
    int r = 0;

    wafer__job_spec__free_unpacked(spec, NULL);
    for (uint32_t i = 0; r == 0 && (piece = code_piece(bytes, i)).bytes; i++)
        r = copy_piece(copy, &place, &piece);
    return r;
}

static int copy_inputs(struct inbox_copy *copy, const Wafer__StartJob *start)
{
    const Wafer__CheckpointState *base = start->weights_only ? start->resume : start->initial;
    int r = copy_snapshot(copy, start);

    if (r == 0 && start->resume && !start->weights_only)
        r = copy_shards(copy, start->resume);
    if (r == 0 && base && !base->in_place)
        r = copy_shards(copy, base) ?: copy_files(copy, base, true);
    return r;
}

static int copy_order(struct inbox_copy *copy)
{
    size_t length = wafer__slurm_order__get_packed_size(copy->order);
    owned(free) uint8_t *bytes = memory_new(length + 1);
    int r = offer(copy, text_format(INBOX_ORDER "%" PRIu64, copy->epoch), length);

    wafer__slurm_order__pack(copy->order, bytes);
    return r <= 0 ? r : send_bytes(copy, bytes, length) ?: read_answer(copy);
}

/* ---- tasks ---- */

static void run(struct task *task)
{
    struct inbox_copy *copy = CONTAINER_OF(task, struct inbox_copy, task);
    const Wafer__StartJob *start = copy->order->start;

    if (copy->is_abandoned)
        return;
    int r = connect_if_closed(copy);
    if (r == 0 && (enum inbox_part)task->kind == INBOX_SAVE)
        r = copy_files(copy, start->resume, false);
    else if (r == 0)
        r = (start ? copy_inputs(copy, start) : 0) ?: copy_order(copy);
    connection_of(copy)->used_us = boottime_us();
    if (r < 0)
        disconnect(connection_of(copy));
    copy->error = r;
}

static void finish(struct task *task)
{
    owned(free) struct inbox_copy *copy = CONTAINER_OF(task, struct inbox_copy, task);

    if (!copy->is_abandoned)
        copy->done(copy->userdata, copy);
    wafer__slurm_order__free_unpacked(copy->order, NULL);
    free(copy->directory);
}

void inbox_copy_start(struct inbox_copier *copier, enum inbox_part part, struct inbox_copy *copy)
{
    copy->task = (struct task){ .kind = (enum task_kind)part, .run = run, .finish = finish };
    copy->copier = copier;
    workers_add(copier->workers, &copy->task);
}

int inbox_copier_new(sd_event *event, const char *shell_command, struct vault *vault,
                     struct inbox_copier **ret, struct diag *diag)
{
    owned(free) struct inbox_copier *copier = NEW(struct inbox_copier);
    int r = workers_new(event, INBOX_PARTS, 1, &copier->workers, diag);

    if (r < 0)
        return r;
    copier->shell_command = text_copy(shell_command);
    copier->vault = vault;
    for (size_t i = 0; i < INBOX_PARTS; i++)
        copier->connections[i].fd = -1;
    *ret = TAKE(copier);
    return 0;
}

struct inbox_copier *inbox_copier_free(struct inbox_copier *copier)
{
    if (!copier)
        return NULL;
    copier->is_closing = true;
    workers_finish(copier->workers);
    workers_free(copier->workers);
    for (size_t i = 0; i < INBOX_PARTS; i++)
        disconnect(&copier->connections[i]);
    free(copier->shell_command);
    free(copier);
    return NULL;
}
