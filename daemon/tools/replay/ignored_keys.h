/* ignored_keys — the keys of a scheduling.yaml that a replay does not apply. */
#ifndef WAFERD_REPLAY_IGNORED_KEYS_H
#define WAFERD_REPLAY_IGNORED_KEYS_H

#include "policy.pb-c.h"
#include "replay/options.h"

/* A warning that names each such key of the file and what would apply it, or NULL if there is none.
 * The caller frees. */
char *ignored_keys_text(const Wafer__Scheduling *file, const struct options *options);

#endif
