/* data_state — compares and describes the states of a dataset's files.
 *
 * A fingerprint covers names, sizes and modification times. A copy has other times, so between two
 * pools only the numbers of files and bytes can show a change. */
#ifndef WAFERD_MODEL_FILES_DATA_STATE_H
#define WAFERD_MODEL_FILES_DATA_STATE_H

#include <stdbool.h>

#include "base/buffer.h"
#include "governance.pb-c.h"

#define LIMIT_CHECKED_DATASETS 32 /* of one attempt */
#define FINGERPRINT_DIGITS     16

enum data_relation {
    DATA_UNKNOWN, /* one of the states is missing or incomplete, or they are of two datasets */
    DATA_SAME,
    DATA_SAME_SIZE, /* other fingerprints in two pools, with equal numbers of files and bytes */
    DATA_CHANGED,
};

enum data_relation data_states_compare(const Wafer__DataState *a, const Wafer__DataState *b);
/* The latest of `earlier` from which `state` has changed. NULL if there is none, or if a later one
 * is the same as `state`. */
const Wafer__DataState *data_state_changed_from(const Wafer__DataState *state,
                                                Wafer__DataState *const *earlier, size_t count);
/* Whether both have the same result of the check, also an incomplete one, and the same version. */
bool data_state_repeats(const Wafer__DataState *a, const Wafer__DataState *b);

/* Append "fingerprint 5f0c..., 3 files, 120 bytes", or "not checked" and the reason. */
void data_state_describe(const Wafer__DataState *state, struct buffer *text);

#endif
