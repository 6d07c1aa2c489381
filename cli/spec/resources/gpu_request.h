/* gpu_request — turns --gpus, --ranks-per-system gpu and a batch script's GPUs into a queue,
 * systems and ranks. */
#ifndef WAFERD_CMD_GPU_REQUEST_H
#define WAFERD_CMD_GPU_REQUEST_H

#include "cli/options/command.h"
#include "cli/spec/resources/node_choice.h"
#include "job.pb-c.h"

bool gpu_request_is_per_gpu(const struct command *command); /* --ranks-per-system gpu */
/* With --sync, a job gets the only cluster behind ssh, unless that is its fallback or it names a
 * queue. A script's partition is the cluster's, so it does not count as a queue. */
void gpu_request_follow_sync(const struct command *command, Wafer__JobSpec *spec);
/* A script without a queue gets one that has the features of `nodes`, if it fits there. Returns an
 * exit status. */
int gpu_request_resolve(const struct command *command, const struct node_choice *nodes,
                        Wafer__JobSpec *spec);

#endif
