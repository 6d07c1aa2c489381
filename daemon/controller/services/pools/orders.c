#include "services/pools/orders.h"

#include <fcntl.h>
#include <inttypes.h>
#include <string.h>

#include "base/duration.h"
#include "base/memory.h"
#include "batch/start_alone.h"
#include "io/clock.h"
#include "io/files.h"
#include "log/log.h"
#include "model/job/program.h"
#include "model/message.h"
#include "model/program_resources.h"
#include "services/pools/advances.h"
#include "services/pools/inbox_copy.h"
#include "services/pools/slurm_slots.h"
#include "slurm/inbox.h"
#include "slurm/outbox.h"
#include "ssh/login.h"

char *orders_find_obstacle(const struct slurm_pool *pool, const struct hosted_attempt *attempt)
{
    if (!pool->traits.has_run_dirs || !attempt->program)
        return NULL;
    const Wafer__Program *program = attempt->program;
    const char *path = program->env_file ?: program_variable(program, ENVIRONMENT_FILE_VARIABLE);
    owned(buffer_done) struct buffer variables = BUFFER_EMPTY;

    if (!attempt->spec)
        return text_copy("it is confined");
    if (path)
        files_read_path(AT_FDCWD, path, PROGRAM_ENV_FILE_BYTES, &variables);
    const Wafer__FallbackSpec *fallback = attempt->spec->fallback;
    return start_alone_obstacle(&(struct start_alone){
        .spec = attempt->spec,
        .variables = &variables,
        .is_native = pool->traits.is_native,
        .is_fallback = fallback && strcmp(fallback->pool, pool->config->name) == 0,
        .continues = attempt->continues,
        .has_one_agent = plan_has_one_agent(&pool->traits, attempt),
        .is_protected = attempt->is_protected,
    });
}

/* ---- copying ---- */

static void on_copied(void *userdata, const struct inbox_copy *copy)
{
    struct allocation *allocation = userdata;
    struct slurm_batch *batch = &allocation->batch;
    struct orders *orders = &allocation->orders;
    bool is_save = (enum inbox_part)copy->task.kind == INBOX_SAVE;

    orders->copy = NULL;
    if (copy->error < 0 && !batch->transport->is_healthy) { /* the copy is retried */
        orders->ordered_parents = allocation->advance ? SIZE_MAX : 0;
        return;
    }
    if (copy->error < 0) {
        log_warning("job %" PRIu64 " cannot start without the controller: %s", allocation->job,
                    copy->diag.text);
        orders->fault = copy->diag;
    }
    if (copy->error < 0 && !is_save && !batch->may_exist && !batch->is_busy) {
        inbox_remove(batch);
        batch->agents.plan.has_inbox = batch->agents.plan.may_be_requeued = false;
    }
    orders->has_save |= is_save;
    orders->save_is_due &= !is_save;
    batch->awaits_inbox = false;
    slurm_pools_wake(allocation->pool->all);
}

/* An output directory outside the snapshot still has what this pool has saved there. */
static bool needs_save(const struct allocation *allocation, const struct hosted_attempt *attempt,
                       const Wafer__StartJob *start)
{
    if (allocation->orders.obstacle || !start->resume || start->weights_only)
        return false;
    const Wafer__CheckpointSpec *spec = attempt->spec->checkpoint;
    const ProtobufCBinaryData *packed = &start->resume->resume;
    Wafer__ResumeState *state = wafer__resume_state__unpack(NULL, packed->len, packed->data);
    bool is_there = state && state->pool &&
                    strcmp(state->pool, allocation->batch.agents.pool) == 0 && spec &&
                    spec->output_dir && !program_outputs_are_private(attempt->spec);

    wafer__resume_state__free_unpacked(state, NULL);
    return !is_there;
}

static bool waits_for_first_run(const struct slurm_batch *batch)
{
    return batch->status.state == SLURM_PENDING && batch->status_us && !batch->has_run &&
           !batch->is_unwanted;
}

static bool needs_inputs(const struct allocation *allocation)
{
    const struct slurm_batch *batch = &allocation->batch;

    if (waits_for_first_run(batch))
        return allocation->orders.ordered_parents != allocation->orders.parent_count;
    return batch->awaits_inbox && !batch->may_exist && !batch->has_run;
}

bool orders_are_due(const struct allocation *allocation)
{
    const struct slurm_batch *batch = &allocation->batch;
    bool may_copy =
        batch->agents.plan.has_inbox && !allocation->orders.copy && batch->transport->is_healthy;

    return may_copy && (needs_inputs(allocation) ||
                        (!allocation->orders.has_save && waits_for_first_run(batch)));
}

void orders_send(struct allocation *allocation, const struct hosted_attempt *attempt,
                 const Wafer__StartJob *start)
{
    const struct slurm_batch *batch = &allocation->batch;
    struct orders *orders = &allocation->orders;
    bool sends_inputs = needs_inputs(allocation);

    orders->save_is_due = !orders->has_save && needs_save(allocation, attempt, start);
    if (!sends_inputs && !orders->save_is_due) {
        orders->has_save = true;
        return;
    }
    struct inbox_copy *copy = orders->copy = NEW(struct inbox_copy);
    copy->directory = inbox_path(batch->transport, &batch->agents);
    copy->epoch = attempt->epoch;
    copy->done = on_copied;
    copy->userdata = allocation;
    copy->order = message_create(&wafer__slurm_order__descriptor);
    copy->order->start = orders->obstacle ? NULL : MESSAGE_COPY(start);
    advance_complete_order(allocation, copy->order);
    orders->ordered_parents = orders->parent_count;
    SET(copy->order, clock_offset_us,
        daemon_time_us(allocation->pool->all->daemon) - realtime_us());
    if (!batch->is_warned_by_slurm)
        SET(copy->order, grace_if_saving_us, attempt->grace_us);
    if (attempt->takes_checkpoints && !batch->is_warned_by_slurm)
        SET(copy->order, grace_us, attempt->grace_us);
    inbox_copy_start(allocation->pool->copier, sends_inputs ? INBOX_INPUTS : INBOX_SAVE, copy);
}

void orders_abandon_copy(struct orders *orders)
{
    if (orders->copy)
        TAKE(orders->copy)->is_abandoned = true;
}

void orders_tick(struct allocation *allocation)
{
    const struct slurm_batch *batch = &allocation->batch;

    if (batch->is_unwanted || batch->has_run)
        orders_abandon_copy(&allocation->orders);
}

char *orders_describe(const struct allocation *allocation)
{
    const struct orders *orders = &allocation->orders;
    const char *why = orders->obstacle ?: orders->fault.text;

    if (orders->copy)
        return text_format("copying its %s to the cluster, %" PRIu64 " MiB so far",
                           (enum inbox_part)orders->copy->task.kind == INBOX_SAVE ? "checkpoint"
                                                                                  : "inputs",
                           (uint64_t)orders->copy->sent_bytes >> 20);
    return *why ? text_format("it needs the controller to start: %s", why) : NULL;
}

void orders_done(struct orders *orders)
{
    orders_abandon_copy(orders);
    free(orders->obstacle);
}

/* ---- withdrawing ---- */

bool orders_are_open(const struct allocation *allocation, uint64_t epoch)
{
    const struct slurm_batch *batch = &allocation->batch;
    bool has_order_file = batch->agents.plan.has_inbox && !allocation->orders.obstacle;
    bool may_be_in_slurm = batch->may_exist || batch->is_busy;

    return has_order_file && may_be_in_slurm && allocation->orders.withdrawn_epoch != epoch;
}

static void on_withdrawn(void *userdata, int status, char *output)
{
    struct allocation *allocation = userdata;
    struct orders *orders = &allocation->orders;

    orders->is_withdrawing = false;
    orders->retry_us = daemon_mono_us() + slurm_poll_us(allocation->batch.transport->config);
    if (status == 0)
        orders->withdrawn_epoch = allocation->epoch;
    else if (status == INBOX_IS_CLAIMED)
        allocation->batch.due_us = 0; /* the poll reads the claim */
    else
        allocation->batch.fault = login_fault("cannot withdraw the job's start", output);
    slurm_pools_wake(allocation->pool->all);
}

void orders_withdraw(struct allocation *allocation)
{
    struct orders *orders = &allocation->orders;

    if (orders->is_withdrawing || daemon_mono_us() < orders->retry_us ||
        !allocation->batch.transport->is_healthy)
        return;
    orders->is_withdrawing = true;
    inbox_withdraw(&allocation->batch, allocation->epoch, on_withdrawn, allocation);
}

static bool may_read_outcomes(const struct slurm_pools *pools)
{
    list_foreach (&pools->allocations, link) {
        const struct allocation *allocation = CONTAINER_OF(link, struct allocation, link);
        if (allocation->advance && !allocation->batch.has_run)
            return true;
    }
    return false;
}

void orders_remove_others(struct slurm_pool *pool)
{
    owned(buffer_done) struct buffer names = BUFFER_EMPTY;
    bool is_new = pool->transport->is_healthy && !pool->was_healthy;
    char key[TLS_KEY_SIZE];

    pool->was_healthy = pool->transport->is_healthy;
    pool->has_old_outcomes |= is_new;
    bool removes_outcomes = pool->has_old_outcomes && pool->traits.is_native &&
                            pool->transport->is_healthy && !may_read_outcomes(pool->all);
    if (!(is_new || removes_outcomes) || !pool->traits.has_run_dirs)
        return;
    list_foreach (&pool->all->allocations, link) {
        const struct slurm_batch *batch = &CONTAINER_OF(link, struct allocation, link)->batch;
        bool is_only_a_name = batch->is_unwanted && !batch->agents.plan.has_inbox;
        if (!is_only_a_name) /* see cancel_withdrawn() */
            buffer_format(&names, " %s ", batch->submission.name);
    }
    tls_public_key(pool->all->seed, key);
    owned(free) char *text = buffer_text(&names);
    if (is_new)
        inbox_remove_others(pool->transport, key, text);
    if (removes_outcomes)
        outbox_remove_outcomes(pool->transport, key, text);
    pool->has_old_outcomes &= !removes_outcomes;
}
