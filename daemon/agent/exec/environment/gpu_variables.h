/* gpu_variables — conflicts between the GPUs that a job holds and its own *_VISIBLE_DEVICES. */
#ifndef WAFERD_EXEC_ENVIRONMENT_GPU_VARIABLES_H
#define WAFERD_EXEC_ENVIRONMENT_GPU_VARIABLES_H

#include "base/strings.h"
#include "exec/output/job_log.h"
#include "spool/attempt.h"

/* Whether to drop `entry`, a NAME=VALUE of the submitter's environment. Where the pool assigns
 * devices or has only CPUs, every such variable is dropped, because one vendor's runtime may read
 * several. */
bool gpu_variables_drop(const Wafer__RunLaunch *launch, const char *entry);
/* The same for a variable of the job file, which is ignored only if it is known to select GPUs. */
bool gpu_variables_ignore(const Wafer__RunLaunch *launch, const char *name);
/* Warn if the job's choice of GPUs is overridden, if its command overrides the pool's, or if it
 * gets UUIDs instead of indices. */
void gpu_variables_warn(const struct attempt *attempt, const struct strings *exported,
                        struct job_log *job_log);

#endif
