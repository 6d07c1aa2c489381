#include "batch/batch_script.h"

#include <string.h>

#include "base/later.h"
#include "model/program_resources.h"

bool batch_system_has_name(const Wafer__System *system, const char *name)
{
    return strcmp(system->name, name) == 0 || (system->host && strcmp(system->host, name) == 0) ||
           (system->hostname && strcmp(system->hostname, name) == 0);
}

const char *batch_given_name(const Wafer__JobSpec *spec)
{
    bool is_script = spec->program && spec->program->batch;
    const char *given = is_script ? program_variable(spec->program, "SLURM_JOB_NAME") : NULL;

    return given ? given : spec->name;
}

const char *batch_differing_name(const Wafer__JobSpec *spec)
{
    const char *given = spec->name ? batch_given_name(spec) : NULL;

    return given && strcmp(given, spec->name) != 0 ? given : NULL;
}

bool batch_has_warning(const Wafer__JobSpec *spec)
{
    return spec->program && spec->program->batch &&
           spec->program->batch->signal != WAFER__BATCH__TARGET__all;
}

int64_t batch_kill_delay_us(const Wafer__JobSpec *spec, int64_t grace_us)
{
    return later_us(grace_us, batch_has_warning(spec) ? BATCH_KILL_WAIT_US : 0);
}

bool batch_stops_as_in_slurm(const Wafer__JobSpec *spec)
{
    const Wafer__CheckpointSpec *saves = spec->checkpoint;
    bool has_checkpoints =
        saves && (saves->has_format || saves->marker || saves->output_dir || saves->dir);
    bool has_grace = saves && saves->grace && !batch_has_warning(spec);

    return spec->program && spec->program->batch && !spec->program->n_resume_args &&
           !has_checkpoints && !has_grace;
}

bool batch_may_be_native(const Wafer__JobSpec *spec)
{
    return spec->program && spec->program->batch && !spec->program->interactive;
}

bool batch_has_script_time(const Wafer__JobSpec *spec)
{
    return batch_may_be_native(spec) && spec->limit && spec->limit->us &&
           spec->limit->us == program_batch_number(spec->program, SCRIPT_TIME_VARIABLE) * SECOND_US;
}
