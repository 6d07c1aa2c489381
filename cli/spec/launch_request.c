#include "cli/spec/launch_request.h"

#include <string.h>

#include "base/hint.h"
#include "cli/options/message.h"
#include "cli/spec/launcher.h"
#include "model/message.h"
#include "model/program_resources.h"
#include "model/trainer/default_launch.h"

/* Whether the command has the flag, or a --set that begins with `assignment`. */
static bool has_option(const struct command *command, enum flag_id flag, const char *assignment)
{
    struct flag_values sets = command_values(command, FLAG_SET);

    for (size_t i = 0; i < sets.count; i++)
        if (strncmp(sets.items[i], assignment, strlen(assignment)) == 0)
            return true;
    return command_has(command, flag);
}

bool launch_request_names_mode(const struct command *command)
{
    return has_option(command, FLAG_LAUNCH, "program.launch=");
}

bool launch_request_begin(const struct command *command, Wafer__Program *program)
{
    if (command->verb->group || command_has(command, FLAG_PTY) || program->batch)
        return false;
    if (launch_request_names_mode(command))
        program_set_variable(program, DEFAULT_LAUNCH_VARIABLE, NULL);
    bool was_default = default_launch_is_used(program);
    default_launch_forget(program);
    return was_default || (command_runs_program(command) && !program->has_launch);
}

/* Even `--systems 1` does, so that a script works with every number of systems. */
static bool asks_for_ranks(const struct command *command)
{
    return has_option(command, FLAG_SYSTEMS, "systems.count=") ||
           has_option(command, FLAG_RANKS_PER_SYSTEM, "program.ranks_per_system=");
}

/* A loop with waferd.resumable() uses several ranks only if its script does. */
static bool trains_on_ranks(const Wafer__Framework *rules)
{
    return rules && rules->has_adapter &&
           (rules->adapter == WAFER__FRAMEWORK__ADAPTER__transformers ||
            rules->adapter == WAFER__FRAMEWORK__ADAPTER__lightning);
}

/* The keys of a fallback ask for ranks in its pool, as the same keys of the job do. */
static bool fallback_asks_for_ranks(const Wafer__FallbackSpec *fallback)
{
    const Wafer__FallbackProgram *other = fallback->program;

    return fallback->systems || (other && (other->has_launch || other->has_ranks_per_system ||
                                           trains_on_ranks(other->framework_rules)));
}

static int reject_gpus(const struct command *command, const char *flag, uint32_t gpus)
{
    return message_fail(command, EXIT_USAGE,
                        "%s %u does not say how many processes to start" HINT
                        "add --launch per_rank for one process on each GPU, as under torchrun, or "
                        "--launch plain to run the command once with all GPUs of its host",
                        flag, gpus);
}

/* One copy on each GPU would repeat the work of most programs. A single copy of a distributed
 * program would use only one GPU. */
static int check_gpus(const struct command *command, const Wafer__JobSpec *spec)
{
    const Wafer__FallbackSpec *fallback = spec->fallback;
    uint32_t gpus =
        (spec->systems ? spec->systems->count : 1) * (spec->program->ranks_per_system ?: 1);

    if (command_has(command, FLAG_GPUS) && gpus > 1)
        return reject_gpus(command, "--gpus", gpus);
    if (fallback && fallback->gpus > 1 && !fallback_asks_for_ranks(fallback))
        return reject_gpus(command, "--fallback-gpus", fallback->gpus);
    return 0;
}

int launch_request_resolve(const struct command *command, Wafer__JobSpec *spec)
{
    Wafer__Program *program = spec->program;
    bool is_asked = asks_for_ranks(command), has_launcher = launcher_is_in_command(program);

    if (program->has_launch)
        return 0;
    if (!is_asked && !has_launcher && !trains_on_ranks(program->framework_rules)) {
        int exit = check_gpus(command, spec);
        if (exit)
            return exit;
    }
    launcher_choose_mode(command, spec);
    if (!program->has_launch && has_launcher)
        launcher_choose_remaining_mode(program);
    else if (!program->has_launch && (is_asked || launcher_is_needed(program)))
        SET(program, launch, WAFER__PROGRAM__LAUNCH__per_rank);
    if (!program->has_launch)
        default_launch_set(program, launcher_has_several_ranks(spec));
    return 0;
}
