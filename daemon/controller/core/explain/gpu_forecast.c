#include "core/explain/gpu_forecast.h"

#include <stdlib.h>

#include "base/later.h"
#include "base/memory.h"
#include "core/cluster/health.h"
#include "core/explain/forecast.h"
#include "core/placement/sharing.h"
#include "core/state/state.h"
#include "scheduler/outlook.h"
#include "scheduler/profile.h"

enum { FORECAST_SHARERS = 1000 };

/* A GPU that the jobs of one user hold until `until_us`. */
struct used_gpu {
    int64_t until_us;
    struct profile free; /* in millionths */
    size_t host;
    uid_t uid;
};

struct gpu_forecast {
    const struct pool *pool;
    struct outlook *outlook;
    struct used_gpu *gpus;
    size_t count, capacity;
    size_t sharers;        /* the pending ones that were added */
    int64_t last_start_us; /* of all jobs that were added */
};

static struct used_gpu *add_gpu(struct gpu_forecast *forecast, const struct job *job, size_t host,
                                int64_t from_us)
{
    ARRAY_RESERVE(forecast->gpus, forecast->count, forecast->capacity);
    struct used_gpu *gpu = &forecast->gpus[forecast->count++];
    *gpu = (struct used_gpu){ .until_us = from_us, .host = host, .uid = job->state.uid };
    profile_init(&gpu->free);
    profile_add(&gpu->free, INT64_MIN, INT64_MAX, WEIGHT_ONE);
    return gpu;
}

static void occupy(struct used_gpu *gpu, int64_t micro, int64_t from_us, int64_t until_us)
{
    profile_add(&gpu->free, from_us, until_us, -micro);
    if (until_us > gpu->until_us)
        gpu->until_us = until_us;
}

struct gpu_forecast *gpu_forecast_new(const struct pool *pool, struct outlook *outlook)
{
    const struct core *core = pool->core;
    struct gpu_forecast *forecast = NEW(struct gpu_forecast);

    *forecast =
        (struct gpu_forecast){ .pool = pool, .outlook = outlook, .last_start_us = core->now_us };
    for (size_t i = 0; pool->shared && i < core->host_count; i++)
        list_foreach (&core->hosts[i]->systems, link) {
            const struct system *system = CONTAINER_OF(link, struct system, host_link);
            if (system->pool != pool || !system->sharer_count || system->claim ||
                sharing_is_closed(system) || !system_is_healthy(system))
                continue;
            struct used_gpu *gpu = add_gpu(forecast, system->job, i, core->now_us);
            system_foreach_job (system, job)
                occupy(gpu, sharing_fraction_micro(pool, job), core->now_us,
                       forecast_end(core, job));
        }
    return forecast;
}

struct gpu_forecast *gpu_forecast_free(struct gpu_forecast *forecast)
{
    if (!forecast)
        return NULL;
    for (size_t i = 0; i < forecast->count; i++)
        profile_done(&forecast->gpus[i].free);
    free(forecast->gpus);
    free(forecast);
    return NULL;
}

/* The job's fraction, or 0 if it is estimated as if it needed a whole GPU. That includes the jobs
 * that may use only some systems. */
static int64_t fraction_micro(const struct gpu_forecast *forecast, const struct job *job)
{
    const struct pool *pool = forecast->pool;

    if (forecast->sharers == FORECAST_SHARERS || pool->grouped || pool->is_reserved ||
        job->entry.choice || sharing_runs_alone(job))
        return 0;
    return sharing_fraction_micro(pool, job);
}

struct gpu_place gpu_forecast_find(const struct gpu_forecast *forecast, const struct job *job,
                                   int64_t from_us)
{
    struct gpu_place best = { .start_us = INT64_MAX };
    int64_t micro = fraction_micro(forecast, job);

    if (from_us < forecast->last_start_us)
        from_us = forecast->last_start_us;
    for (size_t i = 0; micro && i < forecast->count; i++) {
        const struct used_gpu *gpu = &forecast->gpus[i];
        int64_t before_us = gpu->until_us < best.start_us ? gpu->until_us : best.start_us;
        if (gpu->uid != job->state.uid || from_us >= before_us)
            continue;
        /* No earlier job starts after `from_us`, so a fraction that is free stays free. */
        int64_t us = profile_find(&gpu->free, from_us, before_us, 0, micro, INT64_MAX);
        if (us < before_us)
            us = outlook_find_shared(forecast->outlook, &job->entry, gpu->host, us);
        if (us < before_us)
            best = (struct gpu_place){ us, gpu->until_us, i };
    }
    return best;
}

static void add_sharer(struct gpu_forecast *forecast, struct used_gpu *gpu, const struct job *job,
                       int64_t start_us)
{
    occupy(gpu, fraction_micro(forecast, job), start_us, later_us(start_us, job->entry.limit_us));
    forecast->sharers++;
}

void gpu_forecast_join(struct gpu_forecast *forecast, const struct job *job,
                       const struct gpu_place *place)
{
    struct used_gpu *gpu = &forecast->gpus[place->gpu];

    outlook_take_shared(forecast->outlook, &job->entry, gpu->host, place->start_us, gpu->until_us);
    add_sharer(forecast, gpu, job, place->start_us);
    forecast->last_start_us = place->start_us;
}

void gpu_forecast_add(struct gpu_forecast *forecast, const struct job *job, size_t host,
                      int64_t start_us)
{
    if (start_us < INT64_MAX && fraction_micro(forecast, job))
        add_sharer(forecast, add_gpu(forecast, job, host, start_us), job, start_us);
    if (start_us > forecast->last_start_us)
        forecast->last_start_us = start_us;
}
