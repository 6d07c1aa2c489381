#include "core/explain/rations.h"

#include <stdlib.h>

#include "base/memory.h"
#include "core/explain/forecast.h"
#include "core/attempt/storing.h"

static struct ration *ration_new(struct ration **home, int64_t much, struct ration **all)
{
    struct ration *ration = *home = NEW(struct ration);

    *ration = (struct ration){ .opening = METER_OPEN, .home = home, .next = *all };
    *all = ration;
    list_init(&ration->line);
    ration->joined = &ration->line;
    profile_init(&ration->free);
    profile_add(&ration->free, INT64_MIN, INT64_MAX, much);
    return ration;
}

void rations_free(struct ration *all)
{
    for (struct ration *next; all; all = next) {
        next = all->next;
        *all->home = NULL;
        profile_done(&all->free);
        free(all);
    }
}

/* The job has so much of it already. */
static void hold(const struct core *core, struct ration *ration, const struct job *job,
                 int64_t much)
{
    profile_add(&ration->free, INT64_MIN, forecast_over(core, job), -much);
}

/* Count a running job. A shared GPU counts once, until its last job ends. */
static void hold_running(const struct core *core, struct ration *ration, const struct quota *quota,
                        const struct job *job)
{
    struct job *mates[LIMIT_SHARERS];
    int64_t from_us = INT64_MIN;

    for (size_t i = 0, count = sharing_quota_mates(core, job, quota, mates); i < count; i++)
        if (mates[i]->state.id < job->state.id && forecast_over(core, mates[i]) > from_us)
            from_us = forecast_over(core, mates[i]);
    profile_add(&ration->free, from_us, forecast_over(core, job), -quota_need(quota, job));
}

/* NULL: as many elements may run as there are. */
static struct ration *of_array(const struct core *core, const struct job *job, struct ration **all)
{
    uint32_t parallel = job->spec->terms.array_parallel;
    struct array *array = parallel ? job->array : NULL;

    if (!array || array->ration)
        return array ? array->ration : NULL;
    struct ration *ration = ration_new(&array->ration, parallel, all);
    list_foreach (&array->elements, link) {
        const struct job *element = CONTAINER_OF(link, struct job, array_link);
        if (job_holds_systems(element) || element->admitted)
            hold(core, ration, element, 1);
    }
    return ration;
}

/* Whom windows bar takes nothing of those who may start, and only as much as may be used by all:
 * such jobs have a ration of their own. */
static void add_quota(const struct core *core, struct quota *quota, bool is_barred,
                      struct ration **all)
{
    struct ration *ration = ration_new(&quota->rations[is_barred], quota_capacity(quota), all);
    size_t cursor = 0;

    ration->opening = meter_opening(core, quota);
    if (limit_is_metered(quota->limit))
        return;
    for (struct system *system; (system = map_next(&core->systems, &cursor));)
        system_foreach_job (system, job)
            if (system->state.number == job->state.systems[0] && quota_counts(quota, job))
                hold_running(core, ration, quota, job);
    list_foreach (&quota->waiting, link) {
        const struct job *waiting = CONTAINER_OF(link, struct quota_seat, link)->job;
        if (is_barred || !waiting->is_barred)
            hold(core, ration, waiting, quota_need(quota, waiting));
    }
}

void rations_of(const struct core *core, const struct job *job, struct ration **all,
                struct rations *ret)
{
    *ret = (struct rations){ job, of_array(core, job, all) };
    job_foreach_limiting_quota (job, quota)
        if (!quota->rations[job->is_barred])
            add_quota(core, quota, job->is_barred, all);
}

static bool is_short(const struct ration *ration, int64_t much, int64_t us, int64_t *ret_enough_us)
{
    const struct meter_opening *opening = &ration->opening;

    *ret_enough_us = INT64_MAX;
    if (opening->left <= 0)
        return true; /* those before it may use up what there is */
    *ret_enough_us =
        profile_find(&ration->free, us > opening->us ? us : opening->us, INT64_MAX, 0, much, INT64_MAX);
    return *ret_enough_us > us;
}

static struct ration *first_short(const struct rations *rations, bool shares_gpu, int64_t us,
                                  int64_t *ret_enough_us)
{
    const struct job *job = rations->job;

    if (rations->of_array && is_short(rations->of_array, 1, us, ret_enough_us))
        return rations->of_array;
    job_foreach_limiting_quota (job, quota) {
        int64_t much = shares_gpu && limit_counts_devices(quota->limit) ? 0 : quota_need(quota, job);
        if (is_short(quota->rations[job->is_barred], much, us, ret_enough_us))
            return quota->rations[job->is_barred];
    }
    return NULL;
}

struct ration *rations_short(const struct rations *rations, int64_t us, int64_t *ret_enough_us)
{
    return first_short(rations, false, us, ret_enough_us);
}

struct ration *rations_short_to_share(const struct rations *rations, int64_t us)
{
    int64_t enough_us;

    return first_short(rations, true, us, &enough_us);
}

void rations_take(const struct core *core, const struct rations *rations, const struct job *job,
                  int64_t from_us, int64_t systems_from_us, int64_t over_us)
{
    if (rations->of_array)
        profile_add(&rations->of_array->free, from_us, over_us, -1);
    job_foreach_limiting_quota (job, quota) {
        struct ration *ration = quota->rations[job->is_barred];
        if (limit_is_metered(quota->limit))
            meter_opening_use(&ration->opening, quota_rate(quota, job), job->entry.limit_us);
        else
            profile_add(&ration->free, limit_counts_devices(quota->limit) ? systems_from_us : from_us,
                        over_us, -quota_need(quota, job));
    }
}
