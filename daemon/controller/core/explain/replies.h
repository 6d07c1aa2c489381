/* replies — the effects that carry the view of a job, for a client or for watchers. */
#ifndef WAFERD_CORE_EXPLAIN_REPLIES_H
#define WAFERD_CORE_EXPLAIN_REPLIES_H

#include "core/state/state.h"

/* Answer with the job as it is at the end of the step. */
void effect_reply_job(struct core *core, const struct input *input, const struct job *job);
/* A live job may be granted its systems at the end of this step, or end in it: the reply is made
 * then, or before the job leaves memory. `job` NULL: of whichever. */
void effect_answer_job(struct core *core, const struct job *job);
/* At the end of the step, report each job that effect_changed() has noted. */
void effects_changed(struct core *core);

#endif
