/* outputs — says where the files that a program has written are. */
#ifndef WAFERD_MODEL_JOB_OUTPUTS_H
#define WAFERD_MODEL_JOB_OUTPUTS_H

#include <stdbool.h>

#include "api.pb-c.h"

/* Whether the job has ended without success, and the vault has no verified checkpoint of it. */
bool job_ended_without_backup(const Wafer__Job *job);

/* The value of Job.outputs, which the caller frees. It is NULL without `show->spec`, and for a job
 * that has no program or no known place for its files. */
Wafer__Outputs *outputs_new(const Wafer__ShowResponse *show);

#endif
