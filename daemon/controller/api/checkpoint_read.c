#include "api/checkpoint_read.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "api/session.h"
#include "async/workers.h"
#include "base/digest.h"
#include "base/memory.h"
#include "model/message.h"
#include "runtime/daemon.h"
#include "vault/export.h"

#define PART_BYTES (1 << 20)

struct read_task {
    struct task task;
    struct daemon *daemon;
    uint64_t client, request, number;
    struct vault_place place;
    struct digest digest; /* of the manifest */
    bool has_shard;
    struct vault_export *export; /* of a checkpoint of pieces */
    uint32_t shard;
    uint64_t offset;
    Wafer__Manifest *manifest;
    struct buffer part;
    int error;
    struct diag diag;
};

static struct read_task *of_task(struct task *task)
{
    return CONTAINER_OF(task, struct read_task, task);
}

static int read_shard(struct read_task *work)
{
    size_t count = work->manifest->checkpoint->n_shards;

    if (work->shard >= count)
        return diag_fail(&work->diag, -ENOENT, "the checkpoint has only %zu shards", count);
    return vault_shard_part(work->daemon->vault, &work->place, work->shard, work->offset,
                            PART_BYTES, &work->part, &work->diag);
}

/* Clients see a checkpoint of pieces as an archive in one shard. */
static int read_as_archive(struct read_task *work)
{
    Wafer__CheckpointState *checkpoint = work->manifest->checkpoint;
    int r = work->export ? 0
                         : vault_export_new(work->daemon->vault, checkpoint, true, &work->export,
                                            &work->diag);

    if (r < 0)
        return r;
    if (work->shard > 0)
        return diag_fail(&work->diag, -ENOENT, "the checkpoint has only one shard");
    if (work->has_shard)
        return vault_export_read(work->export, work->offset, PART_BYTES, &work->part, &work->diag);
    while (checkpoint->n_shards > 1)
        wafer__shard_state__free_unpacked(checkpoint->shards[--checkpoint->n_shards], NULL);
    checkpoint->shards[0]->bytes = (int64_t)vault_export_bytes(work->export);
    SET(work->manifest->resume, archive, true);
    checkpoint->shards[0]->digest.len = 0;
    return 0;
}

static void run(struct task *task)
{
    struct read_task *work = of_task(task);

    work->error = vault_manifest_read(work->daemon->vault, &work->place, &work->digest,
                                      &work->manifest, NULL, &work->diag);
    if (work->error == 0 && work->manifest->resume->pieces)
        work->error = read_as_archive(work);
    else if (work->error == 0 && work->has_shard)
        work->error = read_shard(work);
}

static void drop(struct task *task)
{
    struct read_task *work = of_task(task);

    if (work->manifest)
        wafer__manifest__free_unpacked(work->manifest, NULL);
    vault_export_free(work->export);
    buffer_done(&work->part);
    free(work);
}

static void finish(struct task *task)
{
    struct read_task *work = of_task(task);
    Wafer__Response response = WAFER__RESPONSE__INIT;
    Wafer__CheckpointPart part = WAFER__CHECKPOINT_PART__INIT;

    work->export =
        sessions_swap_export(work->daemon->sessions, work->client, work->number, work->export);
    response.id = work->request;
    response.body_case = WAFER__RESPONSE__BODY_CHECKPOINT_PART;
    response.checkpoint_part = &part;
    part.has_data = work->has_shard;
    part.data.data = buffer_data(&work->part);
    part.data.len = work->part.length;
    part.manifest = work->has_shard ? NULL : work->manifest;
    if (work->error < 0)
        sessions_reply_error(work->daemon->sessions, work->client, work->request, "E_IO", EX_IOERR,
                             work->diag.text);
    else
        sessions_reply(work->daemon->sessions, work->client, &response);
    drop(task);
}

void checkpoint_read(struct daemon *daemon, const struct effect *effect)
{
    const Wafer__CheckpointState *checkpoint = effect->manifest->checkpoint;
    const Wafer__CheckpointReadRequest *asked = effect->message->checkpoint_read;

    if (!sessions_export(daemon->sessions, effect->client, checkpoint->number, !asked->has_shard)) {
        sessions_reply_error(daemon->sessions, effect->client, effect->request, "E_STATE", EX_USAGE,
                             "request the manifest before the shards");
        return;
    }
    struct read_task *work = NEW(struct read_task);
    work->task = (struct task){ .run = run, .finish = finish, .drop = drop, .kind = TASK_READ };
    work->daemon = daemon;
    work->client = effect->client;
    work->request = effect->request;
    work->place = (struct vault_place){ .job = checkpoint->job,
                                        .step = checkpoint->step,
                                        .term = checkpoint->fence->term,
                                        .epoch = checkpoint->fence->epoch };
    memcpy(work->digest.bytes, effect->manifest_digest, DIGEST_BYTES);
    work->number = checkpoint->number;
    work->export = sessions_swap_export(daemon->sessions, work->client, work->number, NULL);
    work->has_shard = asked->has_shard;
    work->shard = asked->shard;
    work->offset = asked->offset;
    workers_add(daemon->workers, &work->task);
}
