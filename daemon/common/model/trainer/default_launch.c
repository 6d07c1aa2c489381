#include "model/trainer/default_launch.h"

#include <string.h>

#include "base/memory.h"
#include "model/message.h"
#include "model/program_resources.h"

static const char *mode_name(const Wafer__Program *program)
{
    return protobuf_c_enum_descriptor_get_value(&wafer__program__launch__descriptor,
                                                (int)program->launch)
        ->name;
}

void default_launch_set(Wafer__Program *program, bool has_several_ranks)
{
    SET(program, launch,
        has_several_ranks ? WAFER__PROGRAM__LAUNCH__per_rank : WAFER__PROGRAM__LAUNCH__plain);
    program_set_variable(program, DEFAULT_LAUNCH_VARIABLE, text_copy(mode_name(program)));
}

bool default_launch_is_used(const Wafer__Program *program)
{
    const char *stored = program_variable(program, DEFAULT_LAUNCH_VARIABLE);

    return stored && program->has_launch && strcmp(stored, mode_name(program)) == 0;
}

void default_launch_forget(Wafer__Program *program)
{
    if (default_launch_is_used(program))
        UNSET(program, launch);
    program_set_variable(program, DEFAULT_LAUNCH_VARIABLE, NULL);
}
