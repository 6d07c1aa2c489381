/* gpu_forecast — when a pending job with a fraction of a GPU can join a GPU that is in use.
 *
 * It follows the rules of sharing.h: a job joins the jobs of its user, once all jobs ahead of it
 * have started. Jobs must therefore be added in the order of the queue. To bound the work, only the
 * first 1,000 jobs with a fraction join a GPU; the others are estimated as if they needed one each.
 */
#ifndef WAFERD_CORE_GPU_FORECAST_H
#define WAFERD_CORE_GPU_FORECAST_H

#include <stddef.h>
#include <stdint.h>

struct gpu_forecast;
struct job;
struct outlook;
struct pool;

/* A place on a used GPU. It is valid until the forecast changes. */
struct gpu_place {
    int64_t start_us;      /* INT64_MAX: there is none */
    int64_t held_until_us; /* by the other jobs */
    size_t gpu;
};

/* It borrows the pool's `outlook`. */
struct gpu_forecast *gpu_forecast_new(const struct pool *pool, struct outlook *outlook);
struct gpu_forecast *gpu_forecast_free(struct gpu_forecast *forecast); /* always NULL */

/* The earliest place from `from_us` on. */
struct gpu_place gpu_forecast_find(const struct gpu_forecast *forecast, const struct job *job,
                                   int64_t from_us);
void gpu_forecast_join(struct gpu_forecast *forecast, const struct job *job,
                       const struct gpu_place *place);
/* Any other job of the pool: it starts on free systems of the host with the index `host`.
 * `start_us` is INT64_MAX if its start is unknown. */
void gpu_forecast_add(struct gpu_forecast *forecast, const struct job *job, size_t host,
                      int64_t start_us);

#endif
