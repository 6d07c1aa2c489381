/* view — values as people see them, in all that view.proto describes.
 *
 * Ownership  the caller's, usually as a part of a message */
#ifndef WAFERD_MODEL_VIEW_H
#define WAFERD_MODEL_VIEW_H

#include <stdbool.h>
#include <stdint.h>

#include "record.pb-c.h"
#include "view.pb-c.h"

Wafer__Time *view_time(int64_t us);
Wafer__Decimal *view_decimal(int64_t micro);
/* A reported metric. `exact` is its value before rounding, or 0 if that is unknown. */
Wafer__Decimal *view_metric(int64_t micro, double exact);

char *view_checkpoint_id(const Wafer__CheckpointState *state); /* 7@1200.3: job, step and epoch */
int64_t view_checkpoint_bytes(const Wafer__CheckpointState *state);
/* What it counts towards a storage quota. Bytes that two checkpoints share count once. */
int64_t view_charged_bytes(const Wafer__CheckpointState *state);
void view_add_stored(Wafer__Job *view, const Wafer__CheckpointState *state);
Wafer__Checkpoint *view_checkpoint_state(const Wafer__CheckpointState *state);
/* `state` is the job's newest checkpoint, and is in place. */
void view_add_in_place(Wafer__Job *view, const Wafer__JobState *job,
                       const Wafer__CheckpointState *state);
/* The last good checkpoint of a job; NULL: it has none, and nothing is said of it. */
Wafer__Job__LastCheckpoint *view_last_checkpoint(const Wafer__CheckpointState *state);

/* A job's metrics say something about its data. From this class on, they need `read` like its log.
 */
bool results_are_classified(Wafer__Label__Level level);
/* Remove what needs the read permission: the command, and the results if they are classified. */
void view_withhold(Wafer__Job *view, Wafer__Label__Level level);

#endif
