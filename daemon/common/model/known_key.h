/* known_key — the message for a submission whose --key belongs to an existing job. */
#ifndef WAFERD_MODEL_KNOWN_KEY_H
#define WAFERD_MODEL_KNOWN_KEY_H

#include <inttypes.h>

#include "base/memory.h"
#include "model/job/job.h"

/* Job `id` has the key. The caller frees the result. */
static inline char *known_key_note(uint64_t id, bool is_array, Wafer__Job__State state)
{
    return text_format("job %" PRIu64
                       " already exists with this key, and %s %s; no new job was submitted",
                       id, is_array ? "its first task is" : "is", job_state_name(state));
}

#endif
