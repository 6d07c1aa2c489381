#include "model/view.h"

#include <inttypes.h>
#include <math.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/memory.h"
#include "model/attempt_files.h"
#include "model/message.h"

Wafer__Time *view_time(int64_t us)
{
    Wafer__Time *time = NEW(Wafer__Time);

    wafer__time__init(time);
    time->us = us;
    return time;
}

Wafer__Decimal *view_decimal(int64_t micro)
{
    Wafer__Decimal *decimal = NEW(Wafer__Decimal);

    wafer__decimal__init(decimal);
    decimal->micro = micro;
    return decimal;
}

Wafer__Decimal *view_metric(int64_t micro, double exact)
{
    Wafer__Decimal *decimal = view_decimal(micro);

    decimal->has_exact = isfinite(exact) && exact != 0 && exact != (double)micro / 1e6;
    decimal->exact = decimal->has_exact ? exact : 0;
    return decimal;
}

char *view_checkpoint_id(const Wafer__CheckpointState *state)
{
    return text_format("%" PRIu64 "@%" PRIu64 ".%" PRIu64, state->job, state->step,
                       state->fence->epoch);
}

int64_t view_checkpoint_bytes(const Wafer__CheckpointState *state)
{
    int64_t bytes = 0;

    if (state->has_file_bytes)
        return state->file_bytes;
    for (size_t i = 0; i < state->n_shards; i++)
        bytes += state->shards[i]->bytes;
    return bytes;
}

int64_t view_charged_bytes(const Wafer__CheckpointState *state)
{
    if (state->state != WAFER__CHECKPOINT__STATE__VERIFIED &&
        state->state != WAFER__CHECKPOINT__STATE__CORRUPT)
        return 0;
    return state->has_charged_bytes ? state->charged_bytes : view_checkpoint_bytes(state);
}

void view_add_stored(Wafer__Job *view, const Wafer__CheckpointState *state)
{
    view->stored_bytes += view_charged_bytes(state);
    view->has_stored_bytes = view->stored_bytes > 0;
}

Wafer__Checkpoint *view_checkpoint_state(const Wafer__CheckpointState *state)
{
    Wafer__Checkpoint *view = NEW(Wafer__Checkpoint);

    wafer__checkpoint__init(view);
    view->id = view_checkpoint_id(state);
    SET(view, job, state->job);
    SET(view, lineage, state->lineage);
    SET(view, attempt, state->attempt);
    SET(view, step, state->step);
    SET(view, bytes, view_checkpoint_bytes(state));
    if (state->has_save_step)
        SET(view, resume_step, state->save_step);
    if (state->has_metric_micro)
        view->metric = view_decimal(state->metric_micro);
    SET(view, pinned, state->has_pinned && state->pinned);
    view->created_at = view_time(state->created_us);
    if (state->in_place) {
        view->host = text_copy(state->originals->host);
        view->directory = text_copy(state->originals->directory);
        return view;
    }
    SET(view, state, state->state);
    if (state->has_charged_bytes)
        SET(view, stored_bytes, state->charged_bytes);
    SET(view, shards, (uint32_t)state->n_shards);
    if (state->has_manifest_digest && state->manifest_digest.len == DIGEST_BYTES) {
        struct digest digest;
        memcpy(digest.bytes, state->manifest_digest.data, DIGEST_BYTES);
        view->manifest = memory_new(DIGEST_HEX_SIZE);
        digest_hex(&digest, view->manifest);
    }
    view->detail = text_copy(state->detail    ? state->detail
                             : state->suspect ? "saved while the loss was abnormal"
                                              : NULL);
    return view;
}

void view_add_in_place(Wafer__Job *view, const Wafer__JobState *job,
                       const Wafer__CheckpointState *state)
{
    if (!view->checkpoint)
        view->checkpoint = view_last_checkpoint(NULL);
    wafer__checkpoint__free_unpacked(view->checkpoint->in_place, NULL);
    view->checkpoint->in_place = view_checkpoint_state(state);
    if (job->state != WAFER__JOB__STATE__SUCCEEDED || state->job != job->id)
        return;
    SET(view->checkpoint->in_place, is_result, result_is_in_place(job, state));
    Wafer__ResultState result = result_of_view(view);
    result.only_in_place = true; /* the vault may have freed the result since the job ended */
    result_set_in_view(view, result);
}

Wafer__Job__LastCheckpoint *view_last_checkpoint(const Wafer__CheckpointState *state)
{
    Wafer__Job__LastCheckpoint *last = NEW(Wafer__Job__LastCheckpoint);

    wafer__job__last_checkpoint__init(last);
    if (!state)
        return last;
    last->last_good_id = view_checkpoint_id(state);
    last->has_last_good_step = last->has_bytes = last->has_verified = true;
    last->last_good_step = state->final_step ?: state->save_step ?: state->step;
    last->at = view_time(state->created_us);
    last->bytes = view_checkpoint_bytes(state);
    last->verified = state->state == WAFER__CHECKPOINT__STATE__VERIFIED;
    return last;
}

bool results_are_classified(Wafer__Label__Level level)
{
    return level >= WAFER__LABEL__LEVEL__confidential;
}

void view_withhold(Wafer__Job *view, Wafer__Label__Level level)
{
    while (view->n_command > 0)
        free(view->command[--view->n_command]);
    while (view->n_images > 0)
        free(view->images[--view->n_images]);
    free(TAKE(view->code_copies));
    if (!results_are_classified(level))
        return;
    while (view->n_metrics > 0)
        wafer__key_value__free_unpacked(view->metrics[--view->n_metrics], NULL);
    if (view->progress)
        wafer__decimal__free_unpacked(TAKE(view->progress->loss), NULL);
    if (!view->result)
        return;
    wafer__decimal__free_unpacked(TAKE(view->result->metric), NULL);
    free(TAKE(view->result->state_digest));
    view->result->has_target_met = view->result->target_met = false;
}
