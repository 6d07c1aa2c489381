/* job_object — a job as the access rules see it. core.h declares core_object(). */
#ifndef WAFERD_CORE_GOVERNANCE_JOB_OBJECT_H
#define WAFERD_CORE_GOVERNANCE_JOB_OBJECT_H

#include "core/state/state.h"

struct object job_object(const struct core *core, const struct job *job);

#endif
