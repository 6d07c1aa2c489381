/* What the supervisor reports to its agent. */
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <string.h>

#include "base/duration.h"
#include "base/minmax.h"
#include "exec/files/copy_outputs.h"
#include "exec/output/alerts.h"
#include "exec/process/serving.h"
#include "exec/supervisor/state.h"
#include "model/attempt_files.h"
#include "model/image/image.h"
#include "model/message.h"
#include "net/channel.h"

#define NEWS_US     40000
#define REPEAT_US   SECOND_US
#define STOPPED_US  (10 * SECOND_US)
#define SAMPLES_MAX 800 /* they must fit in CHANNEL_MESSAGE_BYTES */

/* For how long the program has hung; 0: it has not. */
static int64_t stalled_us(struct supervisor *self, int64_t now_us)
{
    const Wafer__Limit *timeout = self->attempt->spec->program->hang_timeout;

    if (self->stage != STAGE_RUN || (timeout && timeout->us == 0))
        return 0;
    for (uint32_t i = 0; i < self->ranks.count; i++) {
        int64_t since_us = self->ranks.items[i].stopped_us;
        if (since_us && now_us - max_i64(since_us, self->blocked_us) > STOPPED_US)
            return now_us - since_us;
    }
    return alerts_check_hang(&self->progress, &self->job_log, self->blocked_us, self->usage.busy_us,
                             now_us);
}

static void describe(const struct supervisor *self, Wafer__Progress *progress,
                     Wafer__PhaseTimes *times)
{
    const Wafer__RunLaunch *launch = self->attempt->launch;
    int64_t now_us = boottime_us(), drained_us = self->drained_us ? self->drained_us : now_us;
    int64_t started_us = self->started_us ? self->started_us : drained_us;

    wafer__phase_times__init(times);
    times->has_compile_us = times->has_load_us = times->has_execute_us = true;
    times->has_checkpoint_us = times->has_cleanup_us = true;
    times->load_us = started_us - launch->boottime_us;
    times->execute_us = drained_us - started_us;
    times->checkpoint_us = now_us - drained_us;

    wafer__progress__init(progress);
    if (self->result.recalled)
        *progress = *self->result.recalled->progress;
    else
        progress_report(&self->progress, progress);
    job_log_report(&self->job_log, progress);
    progress->images = self->preparation.containers.pins.items;
    progress->n_images = self->preparation.containers.pins.count;
    progress->has_pulls_image = progress->pulls_image =
        !self->started_us && !self->result.recalled && image_of_job(self->attempt->spec, false);
    progress->has_cannot_save = progress->cannot_save = self->trainer.cannot_save;
    progress->has_takes_checkpoints = progress->takes_checkpoints = self->backup.has_progressed;
    progress->endpoint = serving_endpoint(self->attempt);
    if (!self->progress.has_step && self->backup.has_saved && self->job_files.latest.header->save)
        progress->step = self->job_files.latest.header->save->step;
    progress->job = launch->start->job;
    progress->fence = launch->start->fence;
    progress->time_us = launch_time_us(launch);
    progress->times = times;
    /* The private files of a program that has ended leave the disk once they are stored. */
    if (self->job_files.room_bytes &&
        (self->stage <= STAGE_RUN || self->job_files.store.may_skip)) {
        SET(progress, room_bytes, self->job_files.room_bytes);
        SET(progress, room_device, self->job_files.room_device);
    }
    if (self->handover.stage == HANDOVER_DONE && self->stage == STAGE_DRAIN)
        SET(progress, finished, true);
    UNSET(progress, last_backup);
    if (self->stage == STAGE_DRAIN && supervisor_has_succeeded(self))
        SET(progress, last_backup,
            handover_is_stalled(self) ? WAFER__JOB__LAST_BACKUP__STALLED
                                      : WAFER__JOB__LAST_BACKUP__IN_PROGRESS);
    if (self->usage.started_us)
        progress->use = (Wafer__ResourceUse *)&self->usage.use;
    if (self->stage == STAGE_RUN && self->forecast.answer.has_outcome)
        progress->after_crash = (Wafer__RestartForecast *)&self->forecast.answer;
    if (self->stage == STAGE_RUN)
        gpu_peaks_report(&self->usage.peaks, now_us, progress);
    progress->phase = self->stage < STAGE_RUN    ? WAFER__JOB__PHASE__LOAD
                      : self->stage == STAGE_RUN ? WAFER__JOB__PHASE__EXECUTE
                                                 : WAFER__JOB__PHASE__CHECKPOINT;
}

void status_add_sample(struct supervisor *self)
{
    struct sample sample = self->progress.reported;

    sample.time_us = launch_time_us(self->attempt->launch);
    sample.attempt = self->attempt->launch->start->attempt;
    self->samples.limit = SAMPLES_MAX;
    if (self->progress.has_step || sample.loss_micro != SAMPLE_NONE ||
        sample.eval_micro != SAMPLE_NONE)
        curve_add(&self->samples, sample);
    if (self->samples.count == SAMPLES_MAX - 1) { /* send a burst before it is thinned */
        self->is_urgent = true;
        status_send(self);
    }
}

static Wafer__Samples *unsent_samples(const struct supervisor *self)
{
    return curve_is_empty(&self->samples)
               ? NULL
               : curve_samples(&self->samples, self->attempt->launch->start->job);
}

/* A new point of the load travels with the next status, and causes none. */
static void add_load(struct supervisor *self)
{
    Wafer__Samples__Load point;

    self->samples.limit = SAMPLES_MAX;
    if (usage_take_load(&self->usage, &point))
        curve_add_load(&self->samples, &point);
}

void status_send(struct supervisor *self)
{
    Wafer__RunStatus status = WAFER__RUN_STATUS__INIT;
    bool in_gang = self->attempt->launch->start->gang != NULL;
    int64_t now_us = boottime_us();
    Wafer__Progress progress;
    Wafer__PhaseTimes times;

    add_load(self);
    if (self->agent < 0 ||
        (!self->is_urgent && now_us - self->sent_us < (self->has_news ? NEWS_US : REPEAT_US)))
        return;
    describe(self, &progress, &times);
    progress.has_basis = (progress.basis = forecast_basis(self)) != 0;
    status.progress = &progress;
    status.stalled_us = stalled_us(self, now_us) / 1000 * 1000;
    status.has_stalled_us = status.stalled_us > 0;
    status.suspended = self->suspended;
    status.checkpoint = self->backup.report;
    inputs_describe_copies(&self->preparation.inputs, &status);
    if (self->attempt->limits.all_scratch_bytes)
        SET(&status, scratch_bytes, self->usage.disk.used_bytes);
    if (self->result.may_skip)
        SET(&status, unstored_bytes, self->result.unstored_bytes);
    if (in_gang && (self->is_urgent || now_us - self->gang_sent_us >= REPEAT_US)) {
        status.gang = gang_describe(self);
        self->gang_sent_us = now_us;
    }
    /* The indexes of many hosts can fill a message by themselves. */
    owned(free) Wafer__Samples *samples =
        status.checkpoint && status.checkpoint->n_shards > 1 ? NULL : unsent_samples(self);
    status.samples = samples;
    status.last_save = last_save_describe(self);
    int r = channel_send(self->agent, &status.base, NULL, 0);
    wafer__last_save__free_unpacked(status.last_save, NULL);
    wafer__gang_note__free_unpacked(status.gang, NULL);
    if (r < 0)
        return;
    if (samples)
        curve_donep(&self->samples);
    self->has_news = self->is_urgent = false;
    self->sent_us = now_us;
}

static void describe_metrics(struct supervisor *self, Wafer__AttemptEnd *end)
{
    const Wafer__RunStatus *recalled = self->result.recalled;

    if (recalled) {
        end->has_metric_micro = recalled->result->end->has_metric_micro;
        end->metric_micro = recalled->result->end->metric_micro;
    } else {
        progress_report_exit(&self->progress, &self->exit);
        end->has_metric_micro = metrics_newest(&self->progress.metrics, &end->metric_micro);
    }
}

static void describe_result(struct supervisor *self, Wafer__ResultState *ret)
{
    const Wafer__ResultState *state = &self->result_state;

    wafer__result_state__init(ret);
    SET(ret, only_in_place, state->only_in_place);
    SET(ret, behind_link, state->behind_link);
    ret->scratch = state->scratch;
    ret->doubt = state->doubt;
    if (state->has_lacks)
        SET(ret, lacks, state->lacks);
    self->exit.result = ret;
    self->exit.unstored = result_unstored_text(ret);
}

/* Whether a full disk under the run directory has stopped the program or its restore. */
static bool has_filled_run_dir(const struct supervisor *self)
{
    int error = self->preparation.restore.worker.error;
    struct stat status;

    if (!self->attempt->launch->run_dir || self->attempt->output_dir)
        return false;
    owned(free) char *parent = text_copy(self->attempt->launch->run_dir);
    return error == -ENOSPC || error == -EDQUOT ||
           (stat(dirname(parent), &status) == 0 && status.st_dev == self->full_device);
}

/* For the jobs that depend on this one. The list goes into the job's history, where the rules for
 * protected data would not cover its names. */
void status_list_copy_outputs(struct supervisor *self)
{
    const struct attempt *attempt = self->attempt;
    const Wafer__StartJob *start = attempt->launch->start;
    bool is_protected = start->classified || start->confinement;

    if (self->exit.changed || !self->has_ranks || attempt->first_rank > 0 || is_protected)
        return;
    if (attempt->spec->program->snapshot && self->job_files.tree.code_root)
        self->exit.changed = copy_outputs_list(attempt, &self->job_files.tree);
}

void status_describe_outcome(struct supervisor *self, struct outcome *ret)
{
    const struct attempt *attempt = self->attempt;
    bool in_gang = attempt->launch->start->gang != NULL;
    Wafer__AttemptEnd *end = &ret->end;
    struct verdict verdict = verdict_decide(&self->ending);
    owned(free) char *detail = verdict_text(&verdict);

    *end = launch_end(attempt->launch, verdict.cause, supervisor_keep(detail));
    if (!end->detail && !in_gang) /* there, a detail says that this host has stopped the others */
        end->detail = self->result_state.doubt;
    if (verdict.has_succeeded)
        resumption_note_result(self, NULL);
    describe(self, &ret->progress, &ret->times);
    /* The adapter's start is final now, even if no step has followed it. */
    if (!self->result.recalled && self->progress.has_facts && !self->progress.has_status_lines)
        ret->progress.has_start_step = true;
    end->step = ret->progress.step;
    end->data_states = ret->progress.data_states;
    end->n_data_states = ret->progress.n_data_states;
    end->inputs = verdict.has_succeeded ? NULL : ret->progress.inputs;
    if (self->preparation.inputs.report.code_copies)
        self->exit.code_copies = self->preparation.inputs.report.code_copies;
    end->times = &ret->times;
    ret->times.checkpoint_us -= self->lease.waited_us; /* a job does not pay for an outage */
    end->time_us -= self->lease.waited_us;
    if (in_gang && verdict.cause == WAFER__CAUSE__PROGRAM)
        end->time_us -= ret->times.checkpoint_us; /* the first failure explains the others */
    describe_metrics(self, end);
    describe_result(self, &ret->result);
    status_list_copy_outputs(self);
    end->exit = &self->exit;
    exit_note_saved(&self->exit, WAFER__PROGRAM_EXIT__SAVED__NOTHING);
    if (!self->result.recalled)
        self->exit.has_basis = (self->exit.basis = forecast_basis(self)) != 0;
    /* A controller of the previous release reads this flag at Slurm's time limit. */
    SET(&self->exit, saved_guess, self->exit.saved > WAFER__PROGRAM_EXIT__SAVED__NOTHING);
    SET(&self->usage.use, log_bytes, self->job_log.bytes);
    self->exit.use = ret->progress.use;
    if (self->usage.excess)
        SET(&self->exit, over_limit, true);
    if (*attempt->shared->hook_failure.text)
        end->hook_failure = attempt->shared->hook_failure.text;
    end->has_signal = self->signal != 0;
    end->signal = self->signal;
    if (verdict.is_before_training)
        SET(&self->exit, before_training, true);
    if (verdict.setback)
        SET(&self->exit, setback, verdict.setback);
    if (verdict.is_outage)
        SET(&self->exit, outage, true);
    if (!self->has_ranks && !self->result.recalled)
        SET(&self->exit, not_started, true);
    if (self->ending.wrong_start)
        SET(&self->exit, wrong_start, true);
    if (self->ending.loss_jump || self->ending.drill_pass)
        SET(&self->exit, loss_jumped, self->ending.loss_jump != NULL);
    /* Any step after the last finite loss may be bad. */
    if (verdict.cause == WAFER__CAUSE__NAN_LOSS) {
        wafer__trouble__init(&ret->trouble);
        ret->trouble.batch = self->progress.finite_step;
        ret->trouble.step = ret->trouble.next_batch = ret->trouble.batch + 1;
        end->trouble = &ret->trouble;
    }
    if (self->result.recalled) { /* a courier reports the end that the node has judged */
        const Wafer__AttemptEnd *first = self->result.recalled->result->end;
        end->trouble = first->trouble;
        end->has_before_slurm_signal = end->before_slurm_signal = first->before_slurm_signal;
        end->has_at_slurm_limit = end->at_slurm_limit = first->at_slurm_limit;
        end->has_asks_for_retry = end->asks_for_retry = first->asks_for_retry;
        end->has_after_warning = end->after_warning = first->after_warning;
        end->has_has_successor = end->has_successor = first->has_successor;
        end->submitted = first->submitted;
    }
    if (!verdict.has_succeeded && verdict.cause != WAFER__CAUSE__FINISHED &&
        has_filled_run_dir(self))
        SET(&self->exit, filled_run_dir, true);
}

void status_record_end(struct supervisor *self)
{
    const struct attempt *attempt = self->attempt;
    struct verdict verdict = verdict_decide(&self->ending);
    owned(free) char *detail = verdict_text(&verdict);
    const ProtobufCEnumValue *cause =
        protobuf_c_enum_descriptor_get_value(&wafer__cause__descriptor, (int)verdict.cause);
    Wafer__RunStatus status = WAFER__RUN_STATUS__INIT;
    struct outcome outcome;

    if (attempt->launch->start->attempt > 1 || verdict.cause != WAFER__CAUSE__FINISHED)
        job_log_note(&self->job_log, "attempt %" PRIu32 " ended: %s",
                     attempt->launch->start->attempt,
                     self->is_at_time_limit ? "Slurm's time limit was reached"
                                            : detail ?: cause ? cause->name : "stopped");
    else if (detail)
        job_log_note(&self->job_log, "%s", detail);
    owned(buffer_done) struct buffer unwritten = BUFFER_EMPTY;
    job_log_finish(&self->job_log, &unwritten);
    status_describe_outcome(self, &outcome);
    /* The last verdict lets other hosts remove their files. Samples and lines may not fit in one
     * message. */
    if (attempt->launch->start->gang || unwritten.length) {
        self->is_urgent = true;
        status_send(self);
    }
    status.progress = &outcome.progress;
    status.end = &outcome.end;
    status.has_kept = !attempt->has_other_directory;
    status.kept = self->kept;
    inputs_describe_copies(&self->preparation.inputs, &status);
    if (unwritten.length)
        SET(&status, unwritten_log,
            ((ProtobufCBinaryData){ unwritten.length, buffer_data(&unwritten) }));
    if (self->result.may_skip)
        SET(&status, unstored_bytes, 0);
    if (self->full_device)
        SET(&status, full_device, self->full_device);
    usage_list_crowded_gpus(&self->usage, &status);
    owned(free) Wafer__Samples *samples = unsent_samples(self);
    status.samples = samples;
    spool_append(attempt->spool[SPOOL_STATE], &status.base);
    status.last_save = last_save_describe(self);
    channel_send(self->agent, &status.base, NULL, 0); /* also works when the disk is full */
    free(status.crowded_gpus);
    wafer__last_save__free_unpacked(status.last_save, NULL);
    /* A power failure before the controller knows must not repeat a long run. */
    if (outcome.times.execute_us > SECOND_US) {
        fdatasync(attempt->spool[SPOOL_LOG]);
        fsync(attempt->spool[SPOOL_STATE]);
    }
}
