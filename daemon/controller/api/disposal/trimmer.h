/* trimmer — removes ended jobs from the history when `history` in retention.yaml has passed.
 *
 * A pass walks the history from the newest job to the oldest, so that it knows which jobs the ones
 * that stay refer to. The tasks of an array leave together. A job first loses its log through the
 * sweeper, and leaves in a later pass. The sweeper also gives the trimmer its turns. */
#ifndef WAFERD_API_DISPOSAL_TRIMMER_H
#define WAFERD_API_DISPOSAL_TRIMMER_H

#include "runtime/daemon.h"

struct trimmer;

struct trimmer *trimmer_new(struct daemon *daemon);
void trimmer_free(struct trimmer *trimmer);

/* Do a little work. Returns true if there is more to do at once. */
bool trimmer_turn(struct trimmer *trimmer, bool may_begin);
void trimmer_restart(struct trimmer *trimmer); /* the rules or the legal holds have changed */

#endif
