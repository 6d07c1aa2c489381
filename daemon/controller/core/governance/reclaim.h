/* reclaim — deletes a backup that api/disposal/reclaimer.h has examined, if the rule allows it. */
#ifndef WAFERD_CORE_RECLAIM_H
#define WAFERD_CORE_RECLAIM_H

#include "core/state/state.h"

void reclaim_checkpoint(struct core *core, const struct reclaim *found);

#endif
