#include "slurm/batch.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "batch/gres.h"
#include "io/clock.h"
#include "slurm/fit.h"
#include "slurm/script_paths.h"

/* A submission without an answer may still reach slurmctld for this long. */
#define SETTLE_US (60 * SECOND_US)

int64_t slurm_poll_us(const Wafer__SlurmPool *config)
{
    return config->poll ? config->poll->us : (config->url ? 10 : 30) * SECOND_US;
}

void slurm_batch_on_cancelled(struct slurm_batch *batch, const struct diag *fault)
{
    batch->is_busy = false;
    batch->fault = *fault;
    if (batch->submission.dependency && !fault->text[0]) /* another job may need the room */
        batch->due_us = 0;
}

void slurm_batch_on_updated(struct slurm_batch *batch, const struct diag *fault)
{
    batch->is_busy = false;
    batch->fault = *fault;
    batch->is_fitted = !fault->text[0];
}

static void fit_once(struct slurm_batch *batch)
{
    if (!batch->is_fitted)
        fit_to_limits(batch);
    batch->is_fitted = true;
}

/* The job is changed in place, so it keeps its id, its options and its place in the queue. */
static void review_pending(struct slurm_batch *batch)
{
    fit_once(batch);
    if (!fit_to_pending_reason(batch, time(NULL)))
        return;
    batch->is_busy = true;
    batch->transport->ops->update(batch->transport, batch);
}

static void mention_fewer_gpus(struct slurm_batch *batch)
{
    uint32_t gpus = slurm_gres_gpus(batch->submission.gres);
    uint32_t all = slurm_gres_gpus(batch->transport->config->gres);
    size_t length = strlen(batch->status.text);

    if (gpus && gpus < all && !batch->asked.gpus)
        snprintf(batch->status.text + length, sizeof(batch->status.text) - length,
                 "; reduced to %u of a node's %u GPUs to fit the cluster's limits", gpus, all);
}

/* Plain sbatch would refuse such a script, or leave it pending. */
static void mention_less_time(struct slurm_batch *batch, int64_t minutes)
{
    size_t length = strlen(batch->status.text);

    if (batch->agents.plan.has_real_slurm && minutes && minutes < batch->wanted_minutes)
        snprintf(batch->status.text + length, sizeof(batch->status.text) - length,
                 "; its time limit is reduced from %" PRId64 " to %" PRId64
                 " min to fit the cluster's limits",
                 batch->wanted_minutes, minutes);
}

void slurm_batch_on_status(struct slurm_batch *batch, const struct slurm_status *status,
                           const struct diag *fault)
{
    batch->is_busy = false;
    if (!status) {
        batch->fault = *fault;
        return;
    }
    batch->has_run |= status->runs.claimed > 0;
    if (!status->id && status->runs.id) { /* sacct needs the id */
        batch->status.id = status->runs.id;
        batch->due_us = 0;
        return;
    }
    if (!status->id && !batch->has_run) { /* the fault of the submission stays visible */
        batch->may_exist = batch->sent_us < batch->settled_us;
        return;
    }
    batch->fault.text[0] = '\0';
    batch->status = *status;
    mention_fewer_gpus(batch);
    mention_less_time(batch, status->minutes);
    batch->status_us = batch->sent_us;
    batch->limit_us =
        boottime_us() - (monotonic_us() - batch->sent_us) + status->left_s * SECOND_US;
    /* Only after the name has been checked, because Slurm can reuse an id. */
    if (batch->cancels && status->state < SLURM_COMPLETING) {
        batch->is_busy = true;
        batch->transport->ops->cancel(batch->transport, batch);
    } else if (status->state == SLURM_PENDING && !batch->has_run) {
        review_pending(batch);
    }
}

static void reject(struct slurm_batch *batch, const char *why)
{
    batch->status.state = SLURM_REJECTED;
    snprintf(batch->status.text, sizeof(batch->status.text), "%.300s", why);
}

static void on_refused(struct slurm_batch *batch, const char *message)
{
    batch->may_exist = false;
    switch (fit_to_refusal(batch, message)) {
    case REFUSAL_ANSWERED: batch->due_us = 0; break;
    case REFUSAL_PERMANENT: reject(batch, message); break;
    case REFUSAL_TEMPORARY:
        batch->is_fitted = false;
        batch->status.state = SLURM_PENDING;
        snprintf(batch->status.text, sizeof(batch->status.text),
                 "waiting until Slurm accepts the job; %.280s", message);
        break;
    }
}

void slurm_batch_on_submitted(struct slurm_batch *batch, int64_t id,
                              enum submission_failure failure, const struct diag *fault)
{
    struct slurm_status *status = &batch->status;

    batch->is_busy = false;
    batch->fault.text[0] = '\0';
    batch->may_exist = failure != SUBMISSION_NOT_SENT;
    batch->settled_us = batch->now_us + SETTLE_US;
    bool is_at_limit = id <= 0 && failure == SUBMISSION_REFUSED && fit_is_submit_limit(fault->text);
    batch->limit_refusals = is_at_limit ? batch->limit_refusals + 1 : 0;
    if (id > 0) { /* even with errors, which may be warnings */
        *status = (struct slurm_status){ .id = id, .state = SLURM_PENDING };
        snprintf(status->text, sizeof(status->text), "Slurm job %" PRId64 ": submitted", id);
        mention_less_time(batch, batch->submission.minutes);
    } else if (failure == SUBMISSION_REFUSED) {
        on_refused(batch, fault->text);
    } else {
        diag_fail(&batch->fault, -EIO, "a submission returned no job id: %s", fault->text);
    }
}

static void submit(struct slurm_batch *batch)
{
    struct slurm_transport *transport = batch->transport;

    fit_once(batch);
    if (batch->refusal) {
        reject(batch, batch->refusal);
        return;
    }
    free(batch->submission.script);
    batch->submission.script = slurm_script(batch);
    batch->is_busy = true;
    transport->ops->submit(transport, batch);
}

void slurm_batch_advance(struct slurm_batch *batch, int64_t now_us)
{
    struct slurm_transport *transport = batch->transport;
    int64_t period_us = slurm_poll_us(transport->config);

    batch->now_us = now_us;
    if (!transport->is_healthy || batch->is_busy || now_us < batch->due_us ||
        batch->status.state >= SLURM_ENDED)
        return;
    bool polls = batch->status.id || batch->may_exist || batch->has_run;
    if (!polls && (batch->awaits_inbox || batch->is_deferred) && !batch->refusal)
        return;
    batch->sent_us = now_us;
    batch->cancels = batch->is_unwanted;
    batch->due_us = (now_us / period_us + 1) * period_us; /* together with the pool's other jobs */
    if (polls) {
        batch->is_busy = true;
        transport->ops->poll(transport, batch);
    } else if (batch->refusal) {
        reject(batch, batch->refusal);
    } else if (!batch->is_unwanted) {
        submit(batch);
    }
}

bool slurm_batch_is_over(const struct slurm_batch *batch)
{
    return batch->is_unwanted && !batch->is_busy &&
           (!batch->may_exist || batch->status.state >= SLURM_ENDED);
}

bool slurm_batch_needs_cancel(const struct slurm_batch *batch)
{
    bool is_cancelled = batch->cancels && !batch->is_busy && !batch->fault.text[0] &&
                        batch->status_us == batch->sent_us;

    return batch->is_unwanted && !is_cancelled && !slurm_batch_is_over(batch);
}

void slurm_batch_done(struct slurm_batch *batch)
{
    free(batch->agents.controller_key);
    free(batch->agents.private_key);
    free(batch->agents.hosts);
    free(batch->submission.name);
    free(batch->submission.account);
    free(batch->submission.qos);
    strings_done(&batch->submission.options);
    script_paths_done(&batch->submission.paths);
    free(batch->submission.partition);
    free(batch->submission.exclude);
    free(batch->submission.constraint);
    free(batch->submission.dependency);
    free(batch->submission.gres);
    for (size_t i = 0; i < WISHES; i++)
        free(batch->wishes[i]);
    free(batch->submission.user);
    free(batch->submission.directory);
    free(batch->submission.script);
}
