#include "api/snapshot_write.h"

#include <string.h>
#include <sysexits.h>

#include "api/session.h"
#include "async/workers.h"
#include "base/memory.h"
#include "services/confidential.h"
#include "vault/pieces.h"

struct write_task {
    struct task task; /* first */
    struct daemon *daemon;
    uint64_t client, request, job;
    struct piece piece;
    struct buffer data;
    int error;
    struct diag diag;
};

static int from_buffer(void *buffer, void *bytes, size_t length)
{
    memcpy(bytes, buffer_data(buffer), length);
    buffer_take(buffer, length);
    return 0;
}

static void run(struct task *task)
{
    struct write_task *work = (struct write_task *)task;

    work->error = vault_piece_write(work->daemon->vault, work->job, &work->piece,
                                    &(struct vault_io){ from_buffer, &work->data }, &work->diag);
    if (work->error == 0)
        work->error = vault_pieces_sync(work->daemon->vault, work->job, &work->diag);
}

static void drop(struct task *task)
{
    buffer_done(&((struct write_task *)task)->data);
    free(task);
}

static void finish(struct task *task)
{
    struct write_task *work = (struct write_task *)task;
    Wafer__Response response = WAFER__RESPONSE__INIT;

    response.id = work->request;
    response.body_case = WAFER__RESPONSE__BODY_CHECKPOINT_PART;
    response.checkpoint_part = &(Wafer__CheckpointPart)WAFER__CHECKPOINT_PART__INIT;
    if (work->error < 0)
        sessions_reply_error(work->daemon->sessions, work->client, work->request, "E_IO", EX_IOERR,
                             work->diag.text);
    else
        sessions_reply(work->daemon->sessions, work->client, &response);
    drop(task);
}

void snapshot_write(struct daemon *daemon, const struct effect *effect)
{
    const Wafer__SnapshotWriteRequest *asked = effect->message->snapshot_write;
    struct object object;

    /* The label of a job that has just been cancelled is no longer known. */
    if (!core_object(daemon->core, effect->job, &object)) {
        sessions_reply_error(daemon->sessions, effect->client, effect->request, "E_ENDED",
                             EXIT_STATE, "the job has already ended");
        return;
    }
    if (!confidential_protect(daemon, effect->job)) {
        sessions_reply_error(daemon->sessions, effect->client, effect->request, "E_IO", EX_IOERR,
                             "the vault cannot encrypt the job's files");
        return;
    }
    struct write_task *work = NEW(struct write_task);
    *work = (struct write_task){
        .task = { .kind = TASK_CORE, .run = run, .finish = finish, .drop = drop },
        .daemon = daemon,
        .client = effect->client,
        .request = effect->request,
        .job = effect->job,
        .piece = { .number = asked->number, .bytes = (uint32_t)asked->data.len }
    };
    buffer_append(&work->data, asked->data.data, asked->data.len);
    workers_add(daemon->workers, &work->task);
}
