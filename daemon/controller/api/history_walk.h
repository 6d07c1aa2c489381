/* history_walk — visits ended jobs a few at a time, so that clients are served meanwhile. */
#ifndef WAFERD_API_HISTORY_WALK_H
#define WAFERD_API_HISTORY_WALK_H

#include <stdbool.h>

#include "api/facts.h"
#include "core/core.h"
#include "store/evidence.h"

struct daemon;

struct history_walk_ops {
    /* `facts` are borrowed. Returns false to end the walk. */
    bool (*visit)(void *userdata, const struct facts *facts);
    /* `error` is NULL, or says why the history could not be read. Not called during a shutdown. */
    void (*finish)(void *userdata, const char *error);
    void (*free)(void *userdata);
    /* Optional, in a walk without a dataset: the jobs that it does not select need no visit. */
    store_filter_fn selects;
};

/* A filter for the jobs that may derive from the dataset of this name. */
bool history_mentions(const void *dataset, ProtobufCBinaryData state, ProtobufCBinaryData spec);

/* Read the first ended job at or after `cursor`, and move the cursor past it. With a filter,
 * most jobs that it does not select are skipped. Returns 1, 0 at the end, or a negative errno. */
int history_next(struct store *store, store_filter_fn selects, const void *userdata,
                 uint64_t *cursor, struct facts_held *ret, struct diag *diag);

/* Visit the jobs that have ended by now and derive from `dataset`, or all if that is NULL. */
void history_walk(struct daemon *daemon, const char *dataset, const struct history_walk_ops *ops,
                  void *userdata);

#endif
