/* wafer exec: run a command inside a running job. */
#include "cli/client/jobs/targets.h"
#include "cli/client/task.h"
#include "cli/options/run.h"

int run_exec(const struct command *command)
{
    Wafer__Target target;
    int exit = target_read(command, command->targets[0], &target);

    return exit ? exit
                : task_run(command, &target, command->targets + 1, command->target_count - 1);
}
