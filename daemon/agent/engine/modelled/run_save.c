/* Checkpoints. Steps stand still while the state is copied, and where the platform can do no better
 * until all of it is written. Both the time that a write takes there and the real one must have
 * passed before anybody hears of it; one is written at a time. A write that goes on beside the
 * steps is looked at between two of them; the next checkpoint waits for it, and the steps do. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/duration.h"
#include "base/memory.h"
#include "engine/report/effects.h"
#include "engine/modelled/run_parts.h"

#define RETRY_US (30 * SECOND_US) /* between tries of a save that failed */

static void write_shards(struct run *run, struct agent_effects *effects)
{
    struct agent_effect *effect = effects_add(effects, AGENT_WRITE);

    effect->job = run->job;
    effect->step = run->training.step;
    effect->term = run->term;
    effect->epoch = run->epoch;
    effect->attempt = run->attempt;
    effect->shards = memory_new(TRAINING_LANES * sizeof(*effect->shards));
    effect->shard_count = TRAINING_LANES;
    effect->is_harmed = run->faults[WAFER__FAULT_KIND__STORE_CORRUPT] != 0;
    for (unsigned lane = 0; lane < TRAINING_LANES; lane++)
        effect->shards[lane].bytes = training_shard(&run->training, lane, run->config->filler_bytes,
                                                    &effect->shards[lane].length);
}

void run_write_done(struct run_write *write)
{
    if (write->report)
        wafer__checkpoint_report__free_unpacked(write->report, NULL);
    free(write->why);
    *write = (struct run_write){ .report = NULL };
}

int64_t run_store_us(const struct run *run, int64_t span_us)
{
    int64_t slow_micro = run->faults[WAFER__FAULT_KIND__STORE_SLOW];
    __int128 slowed_us = (__int128)span_us * (slow_micro ? slow_micro : 1000000) / 1000000;

    return slowed_us < INT64_MAX ? (int64_t)slowed_us : INT64_MAX;
}

static void refuse_write(struct run_write *write)
{
    write->io_done = true;
    write->error = -ENOSPC;
    write->why = text_copy("checkpoint storage is full");
}

void run_begin_save(struct run *run, int64_t now_us, struct agent_effects *effects)
{
    int64_t save_us = run_store_us(run, run->phases.save_us);
    bool waits = run->phases.stall_us == run->phases.save_us;
    uint64_t step = run->training.step;

    trainer_log_line(&run->log, TRAINER_CTL, now_us, "Checkpoint: saving step %llu",
                     (unsigned long long)step);
    run_enter(run, RUN_SAVE, WAFER__JOB__PHASE__CHECKPOINT, now_us,
              waits ? save_us : run->phases.stall_us, effects);
    run->write = (struct run_write){ .begun_us = now_us, .due_us = later(now_us, save_us) };
    run->write.report = run_written_report(run);
    if (run->begun_step != step)
        run_send_begun(run, effects);
    run->begun_step = step;
    if (run->faults[WAFER__FAULT_KIND__STORE_FULL])
        refuse_write(&run->write);
    else
        write_shards(run, effects);
}

/* Its steps hang: there is nothing else to save, and it was to stop. */
static bool is_last(const struct run *run)
{
    return run->ordered && run->stalled_us;
}

/* It is written, or given up: the end, or on with the steps. */
static void after_write(struct run *run, uint64_t step, int64_t begun_us, int64_t now_us,
                        struct agent_effects *effects)
{
    if (is_last(run)) {
        run_kill(run, now_us, run->order_cause);
        return;
    }
    run->saved_step = step;
    if (run->last_save_us < begun_us) /* steps have not gone on since */
        run->last_save_us = now_us;
    run->state = RUN_TRAIN;
    run->anchor_us = run->step_began_us = now_us;
    run->anchor_step = run->target_step = run->training.step;
    run_after_step(run, now_us, effects);
}

/* The agent repeats it until it is acknowledged. */
static void tell(struct run *run, Wafer__CheckpointReport *report, struct agent_effects *effects)
{
    run->written = report;
    effects_send(effects)->checkpoint = MESSAGE_COPY(report);
}

static void tell_written(struct run *run, int64_t now_us, struct agent_effects *effects)
{
    uint64_t step = run->write.report->step;
    int64_t taken_us = now_us - run->write.begun_us;

    trainer_log_line(&run->log, TRAINER_CTL, now_us, "Checkpoint: step %llu written in %.1f s",
                     (unsigned long long)step, seconds(taken_us));
    if (run->phases.stall_us == run->phases.save_us) /* steps waited for all of it */
        run->write.stall_us = taken_us;
    run->facts.stall_us = run->write.stall_us;
    run->facts.lag_us = taken_us - run->facts.stall_us;
    tell(run, TAKE(run->write.report), effects);
    run_write_done(&run->write);
    if (run->suspended) {
        run->suspended = false;
        run_send_suspension(run, NULL, effects);
    }
    if (cadence_follow(&run->cadence, &run->facts))
        run_log_cadence(run, now_us);
}

static void on_written(struct run *run, int64_t now_us, struct agent_effects *effects)
{
    uint64_t step = run->write.report->step;
    int64_t begun_us = run->write.begun_us;

    tell_written(run, now_us, effects);
    after_write(run, step, begun_us, now_us, effects);
}

void run_on_written_beside(struct run *run, int64_t now_us, struct agent_effects *effects)
{
    run->saved_step = run->write.report->step;
    tell_written(run, now_us, effects);
    run_aim(run);
}

static void on_write_failed(struct run *run, int64_t now_us, struct agent_effects *effects)
{
    uint64_t step = run->write.report->step;
    int64_t begun_us = run->write.begun_us;
    bool goes_on =
        is_last(run) || run->workload.on_error == WAFER__CHECKPOINT_SPEC__ON_ERROR__continue;
    bool fails = run->workload.on_error == WAFER__CHECKPOINT_SPEC__ON_ERROR__fail;

    if (goes_on || fails || step != run->training.step)
        tell(run, run_failed_report(run), effects);
    owned(free) char *why = TAKE(run->write.why);
    run_write_done(&run->write);
    trainer_log_line(&run->log, TRAINER_ERR, now_us, "Checkpoint: step %llu not written: %s",
                     (unsigned long long)step, why);
    if (goes_on) {
        after_write(run, step, begun_us, now_us, effects);
    } else if (fails) {
        run_end(run, now_us, WAFER__CAUSE__CHECKPOINT_UNWRITABLE, why, NULL);
    } else { /* pause */
        run_enter(run, RUN_RETRY, WAFER__JOB__PHASE__CHECKPOINT, now_us, RETRY_US, effects);
        if (!run->suspended) {
            run->suspended = true;
            run_send_suspension(run, why, effects);
        }
    }
}

static void settle(struct run *run, int64_t now_us, struct agent_effects *effects)
{
    if (run->write.error)
        on_write_failed(run, now_us, effects);
    else
        on_written(run, now_us, effects);
}

void run_await_write(struct run *run, int64_t now_us, struct agent_effects *effects)
{
    const struct run_write *write = &run->write;

    if (write->io_done && now_us >= write->due_us) {
        settle(run, now_us, effects);
        return;
    }
    if (run->state != RUN_SAVE)
        run_enter(run, RUN_SAVE, WAFER__JOB__PHASE__CHECKPOINT, now_us, 0, effects);
    run->waits_since_us = now_us;
    run->due_us = now_us < write->due_us ? write->due_us : INT64_MAX;
}

/* The state is copied. */
void run_on_saved(struct run *run, int64_t now_us, struct agent_effects *effects)
{
    bool is_needed = run->ending != WAFER__CAUSE__NO_CAUSE || run->ordered || run->suspended;

    if (!run->write.stall_us) /* it may be waited for after that */
        run->write.stall_us = now_us - run->write.begun_us;
    if (is_needed || now_us >= run->write.due_us) {
        run_await_write(run, now_us, effects);
        return;
    }
    run->last_save_us = now_us;
    run_begin_steps(run, now_us, effects);
}

void run_on_written(struct run *run, int64_t now_us, uint64_t step, int error, const char *why,
                    Wafer__ShardState **shards, size_t shard_count, struct agent_effects *effects)
{
    struct run_write *write = &run->write;

    if (!write->report || write->io_done || step != write->report->step)
        return;
    write->io_done = true;
    write->error = error;
    if (error < 0) {
        write->why = text_copy(why ? why : strerror(-error));
    } else {
        write->report->shards = memory_new((shard_count + 1) * sizeof(Wafer__ShardState *));
        write->report->n_shards = shard_count;
        for (size_t i = 0; i < shard_count; i++)
            write->report->shards[i] = MESSAGE_COPY(shards[i]);
    }
    if (run->state == RUN_SAVE && (error < 0 || run->due_us == INT64_MAX)) {
        settle(run, now_us, effects);
    } else if (run->state == RUN_TRAIN &&
               (now_us >= write->due_us || run->frozen_us != INT64_MAX)) { /* after this step */
        run_catch_up(run, now_us);
        run_aim(run);
    }
}
