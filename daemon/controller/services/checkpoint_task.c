#include "services/checkpoint_task.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "async/workers.h"
#include "base/digest.h"
#include "base/memory.h"
#include "log/log.h"
#include "model/message.h"
#include "runtime/daemon.h"
#include "vault/store/metadata.h"
#include "vault/pieces.h"

struct checkpoint_task {
    struct task task;
    struct daemon *daemon;
    enum effect_type type;
    uint64_t job, number;
    struct vault_place place;
    Wafer__Manifest *manifest; /* COMMIT_MANIFEST, VERIFY */
    bool is_repeated;          /* VERIFY */
    bool may_use_store;        /* VERIFY */
    bool has_digest;
    struct digest digest; /* VERIFY: of the manifest; COMMIT_MANIFEST: result */
    int error;
    struct diag diag;
};

static struct checkpoint_task *of_task(struct task *task)
{
    return CONTAINER_OF(task, struct checkpoint_task, task);
}

/* A checkpoint counts as verified only once the store could replace the vault's copy of it. */
static int verify(struct checkpoint_task *work, struct vault *vault)
{
    const Wafer__CheckpointState *checkpoint = work->manifest->checkpoint;
    bool has_pieces = checkpoint->has_file_bytes;
    int r = has_pieces ? metadata_fetch_missing(vault, &work->place, &work->diag) : 0;

    if (r == 0)
        r = vault_verify(vault, &work->place, work->has_digest ? &work->digest : NULL, &work->diag);
    if (r == 0 && has_pieces)
        r = vault_pieces_verify(vault, checkpoint, work->is_repeated, &work->diag);
    if (r == 0 && has_pieces && work->may_use_store)
        r = metadata_save(vault, &work->place, &work->diag);
    /* When controller and host went down together nobody knows what was written last. */
    if (r == 0)
        vault_delete_left(vault, &work->place, NULL);
    return r;
}

/* A checkpoint counts as deleted only once the store has deleted its objects. */
static int delete_checkpoint(struct checkpoint_task *work, struct vault *vault)
{
    const struct vault_place *place = &work->place;
    int r = metadata_delete(vault, place, work->number != 0, &work->diag);

    if (r == 0)
        r = (work->number ? vault_delete : vault_delete_uncommitted)(vault, place, &work->diag);
    if (r < 0)
        return r;
    r = vault_pieces_sweep(vault, place, &work->diag);
    /* Another checkpoint's index is unreadable. A later sweep finds what this one leaves. */
    return r == -EBADMSG || r == -ENOENT || r == -ENOKEY ? 0 : r;
}

static void run(struct task *task)
{
    struct checkpoint_task *work = of_task(task);
    struct vault *vault = work->daemon->vault;

    switch (work->type) {
    case EFFECT_COMMIT_MANIFEST:
        work->error =
            vault_manifest_write(vault, &work->place, work->manifest, &work->digest, &work->diag);
        break;
    case EFFECT_VERIFY: work->error = verify(work, vault); break;
    case EFFECT_DELETE: work->error = delete_checkpoint(work, vault); break;
    default: assert(!"not a checkpoint task");
    }
}

static void drop(struct task *task)
{
    struct checkpoint_task *work = of_task(task);

    wafer__manifest__free_unpacked(work->manifest, NULL);
    free(work);
}

static enum input_type verdict_of(enum effect_type type)
{
    switch (type) {
    case EFFECT_COMMIT_MANIFEST: return INPUT_MANIFEST;
    case EFFECT_VERIFY: return INPUT_VERIFIED;
    default: return INPUT_DELETED;
    }
}

static void finish(struct task *task)
{
    struct checkpoint_task *work = of_task(task);
    struct input input = {
        .type = verdict_of(work->type),
        .verdict = { .checkpoint = work->number,
                     .error = work->error,
                     .text = work->error < 0 ? work->diag.text : NULL,
                     .manifest_digest = work->digest.bytes },
    };

    if (work->error < 0)
        log_write(LOG_ERR, &(struct log_about){ .job = work->job }, "job %llu, step %llu: %s",
                  (unsigned long long)work->job, (unsigned long long)work->place.step,
                  work->diag.text);
    daemon_step(work->daemon, &input);
    drop(task);
}

void checkpoint_task_start(struct daemon *daemon, const struct effect *effect)
{
    const Wafer__CheckpointState *checkpoint = effect->manifest->checkpoint;
    struct checkpoint_task *work = NEW(struct checkpoint_task);

    work->task =
        (struct task){ .run = run,
                       .finish = finish,
                       .drop = drop,
                       .kind = effect->type == EFFECT_COMMIT_MANIFEST ? TASK_CORE : TASK_VAULT };
    work->daemon = daemon;
    work->type = effect->type;
    work->job = effect->job;
    work->number = effect->checkpoint;
    work->place = (struct vault_place){ .job = checkpoint->job,
                                        .step = checkpoint->step,
                                        .term = checkpoint->fence->term,
                                        .epoch = checkpoint->fence->epoch };
    work->may_use_store = core_may_use_store(daemon->core, checkpoint->job);
    work->is_repeated = effect->manifest->checkpoint->doubted;
    if (effect->type != EFFECT_DELETE)
        work->manifest = (Wafer__Manifest *)message_copy(&effect->manifest->base);
    work->has_digest = effect->has_manifest_digest;
    if (work->has_digest)
        memcpy(work->digest.bytes, effect->manifest_digest, DIGEST_BYTES);
    workers_add(daemon->workers, &work->task);
}
