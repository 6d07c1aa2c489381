/* trimming — decides which ended jobs leave the history. api/disposal/trimmer.h describes the pass.
 */
#ifndef WAFERD_CORE_TRIMMING_H
#define WAFERD_CORE_TRIMMING_H

#include "core/state/state.h"

/* Start to delete what is left of a job that may be trimmed. */
void trimming_delete_data(struct core *core, const struct facts *facts);
void trimming_record(struct core *core, const Wafer__HistoryTrim *trim);

#endif
