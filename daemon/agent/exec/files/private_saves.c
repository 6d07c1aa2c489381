#include "exec/files/private_saves.h"

#include "base/cleanup.h"
#include "base/memory.h"
#include "io/file_systems.h"
#include "model/trainer/framework.h"

#define UNSAVED(name) WAFER__RESTART_FORECAST__UNSAVED__##name

bool private_saves_are_wanted(const struct attempt *attempt)
{
    const Wafer__JobSpec *spec = attempt->spec;
    const Wafer__Limit *interval = spec->checkpoint ? spec->checkpoint->max_interval : NULL;
    bool is_drill = spec->fallback && spec->fallback->drill;

    return framework_saves_privately(spec->program) && !is_drill && (!interval || interval->us);
}

Wafer__RestartForecast__Unsaved private_saves_obstacle(const struct attempt *attempt)
{
    struct file_system disk = file_system_at(attempt->node_dir);

    if (disk.is_in_memory)
        return UNSAVED(SPOOL_IN_MEMORY);
    if (disk.is_on_network)
        return UNSAVED(SPOOL_ON_NETWORK);
    bool has_one_supervisor = !attempt->launch->start->gang;
    return has_one_supervisor && launch_has_several_nodes(attempt->launch) ? UNSAVED(OTHER_NODES)
                                                                           : 0;
}

char *private_saves_directory(const struct attempt *attempt)
{
    return text_format("%s/" PRIVATE_SAVES, attempt->node_dir);
}
