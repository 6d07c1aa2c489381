#include "core/usage/resource_use.h"

#include "core/state/state.h"
#include "model/message.h"

/* The weights apply to the mean GPU utilisation. */
static void add(Wafer__ResourceUse *sum, double weight, const Wafer__ResourceUse *part,
                double part_weight)
{
    sum->cpu_ms += part->cpu_ms;
    if (part->peak_memory_bytes > sum->peak_memory_bytes)
        sum->peak_memory_bytes = part->peak_memory_bytes;
    if (part->has_memory_limit_bytes)
        SET(sum, memory_limit_bytes, part->memory_limit_bytes);
    if (part->has_peak_gpu_memory_bytes &&
        part->peak_gpu_memory_bytes >= sum->peak_gpu_memory_bytes)
        SET(sum, peak_gpu_memory_bytes, part->peak_gpu_memory_bytes);
    if (part->has_srun_steps)
        SET(sum, srun_steps, sum->srun_steps + part->srun_steps);
    if (part->has_log_bytes)
        SET(sum, log_bytes, sum->log_bytes + part->log_bytes);
    if (!sum->has_gpu_percent)
        weight = 0;
    if (part->has_gpu_percent)
        SET(sum, gpu_percent,
            (uint32_t)((sum->gpu_percent * weight + part->gpu_percent * part_weight) /
                       (weight + part_weight)));
}

void resource_use_add_attempt(Wafer__ResourceUse *sum, const Wafer__ResourceUse *part)
{
    if (!part)
        return;
    add(sum, (double)sum->run_ms, part, (double)part->run_ms + 1);
    sum->run_ms += part->run_ms;
}

void resource_use_add_host(Wafer__ResourceUse *sum, uint64_t count, const Wafer__ResourceUse *part)
{
    if (!part)
        return;
    add(sum, (double)count, part, 1);
    if (part->run_ms > sum->run_ms)
        sum->run_ms = part->run_ms;
}

Wafer__ResourceUse *resource_use_of_job(const struct job *job)
{
    const Wafer__ResourceUse *past = job_used(&job->state)->use, *live = &job_progress(job)->use;
    Wafer__ResourceUse sum = WAFER__RESOURCE_USE__INIT;

    resource_use_add_attempt(&sum, past);
    resource_use_add_attempt(&sum, job_has_systems(job) ? live : NULL);
    return past || sum.run_ms ? MESSAGE_COPY(&sum) : NULL;
}
