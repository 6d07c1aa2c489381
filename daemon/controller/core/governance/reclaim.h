/* reclaim — deletes the checkpoints that api/disposal/reclaimer.h has chosen with the queries in
 * core.h. */
#ifndef WAFERD_CORE_RECLAIM_H
#define WAFERD_CORE_RECLAIM_H

#include "core/state/state.h"

void reclaim_checkpoint(struct core *core, uint64_t number);      /* of an active job */
void reclaim_ended(struct core *core, const struct facts *facts); /* its oldest that may go */

#endif
