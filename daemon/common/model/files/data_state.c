#include "model/files/data_state.h"

#include <inttypes.h>
#include <string.h>

static bool is_same(const char *a, const char *b)
{
    return a && b ? strcmp(a, b) == 0 : a == b;
}

enum data_relation data_states_compare(const Wafer__DataState *a, const Wafer__DataState *b)
{
    if (!a || !b || a->check != WAFER__DATA_STATE__CHECK__COMPLETE || b->check != a->check ||
        !is_same(a->dataset, b->dataset))
        return DATA_UNKNOWN;
    if (a->files != b->files || a->bytes != b->bytes)
        return DATA_CHANGED;
    if (is_same(a->fingerprint, b->fingerprint))
        return DATA_SAME;
    return is_same(a->pool, b->pool) ? DATA_CHANGED : DATA_SAME_SIZE;
}

const Wafer__DataState *data_state_changed_from(const Wafer__DataState *state,
                                                Wafer__DataState *const *earlier, size_t count)
{
    for (size_t i = count; i-- > 0;) {
        enum data_relation relation = data_states_compare(earlier[i], state);
        if (relation == DATA_SAME || relation == DATA_CHANGED)
            return relation == DATA_CHANGED ? earlier[i] : NULL;
    }
    return NULL;
}

bool data_state_repeats(const Wafer__DataState *a, const Wafer__DataState *b)
{
    return is_same(a->dataset, b->dataset) && a->check == b->check &&
           is_same(a->fingerprint, b->fingerprint) && is_same(a->version, b->version) &&
           is_same(a->pool, b->pool);
}

void data_state_describe(const Wafer__DataState *state, struct buffer *text)
{
    if (!state->fingerprint) {
        buffer_format(text, "not checked (%s)",
                      state->check == WAFER__DATA_STATE__CHECK__TIMED_OUT
                          ? "the listing takes too long"
                          : "the job cannot list the registered path");
        return;
    }
    buffer_format(text, "fingerprint %s, %" PRIu64 " file%s, %" PRIu64 " byte%s%s",
                  state->fingerprint, state->files, state->files == 1 ? "" : "s", state->bytes,
                  state->bytes == 1 ? "" : "s",
                  state->check == WAFER__DATA_STATE__CHECK__PARTIAL
                      ? " (incomplete: the job cannot list some directories)"
                      : "");
}
