/* exclusive — a script with --exclusive gets all usable GPUs of its hosts, as under Slurm. */
#ifndef WAFERD_CLI_EXCLUSIVE_H
#define WAFERD_CLI_EXCLUSIVE_H

#include "cli/options/command.h"
#include "cli/spec/resources/node_choice.h"
#include "job.pb-c.h"

/* `*queue` is a queue of CPUs that the script has not named. If the script is exclusive and those
 * hosts have usable GPUs, replace it by their queue, unless the controller would refuse the job
 * there. The CPUs become the job's fallback. Returns an exit status, as the next does. */
int exclusive_choose_queue(const struct command *command, Wafer__JobSpec *spec,
                           const struct node_choice *nodes, const Wafer__QueueList *queues,
                           const Wafer__Queue **queue);
/* Give each node of an exclusive script the GPUs of a whole host. What the script requested becomes
 * its minimum, so the controller can leave out GPUs that are not usable when the job starts. */
int exclusive_take_gpus(const struct command *command, Wafer__JobSpec *spec);

#endif
