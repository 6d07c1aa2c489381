#include "core/explain/rations.h"

#include <stdlib.h>

#include "base/memory.h"
#include "core/explain/forecast.h"
#include "core/attempt/storing.h"

static struct ration *ration_new(struct ration **home, uint32_t much, struct ration **all)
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
                 uint32_t much)
{
    profile_add(&ration->free, INT64_MIN, forecast_over(core, job), -(int64_t)much);
}

/* Count one system of a running job. A shared GPU counts once, until its last job ends. */
static void hold_system(const struct core *core, struct ration *ration, const struct quota *quota,
                        const struct job *job)
{
    struct job *mates[LIMIT_SHARERS];
    int64_t from_us = INT64_MIN;

    for (size_t i = 0, count = sharing_quota_mates(core, job, quota, mates); i < count; i++)
        if (mates[i]->state.id < job->state.id && forecast_over(core, mates[i]) > from_us)
            from_us = forecast_over(core, mates[i]);
    profile_add(&ration->free, from_us, forecast_over(core, job), -1);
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

/* NULL: there is no limit. Whom windows bar takes nothing of those who may start, and only as much
 * as may be used by all: such jobs have a ration of their own. */
static struct ration *of_quota(const struct core *core, struct quota *quota, bool is_barred,
                               struct ration **all)
{
    size_t cursor = 0;

    if (!quota_is_limited(quota) || quota->rations[is_barred])
        return quota->rations[is_barred];
    struct ration *ration = ration_new(&quota->rations[is_barred], quota_capacity(quota), all);
    ration->counts_systems = !quota->counts_jobs;
    ration->opening = meter_opening(core, quota);
    for (struct system *system; (system = map_next(&core->systems, &cursor));)
        system_foreach_job (system, job)
            if (quota_counts(quota, job) &&
                (ration->counts_systems || system->state.number == job->state.systems[0]))
                hold_system(core, ration, quota, job);
    list_foreach (&quota->waiting, link) {
        const struct job *waiting = CONTAINER_OF(link, struct quota_seat, link)->job;
        if (is_barred || !waiting->is_barred)
            hold(core, ration, waiting, quota_need(quota, waiting));
    }
    return ration;
}

static void add(struct rations *rations, struct ration *ration, uint32_t much)
{
    if (!ration)
        return;
    rations->items[rations->count] = ration;
    rations->much[rations->count++] = much;
}

void rations_of(const struct core *core, const struct job *job, struct ration **all,
                struct rations *ret)
{
    ret->count = 0;
    add(ret, of_array(core, job, all), 1);
    job_foreach_quota (job, quota) {
        if (quota_counts(quota, job))
            add(ret, of_quota(core, quota, job->is_barred, all), quota_need(quota, job));
        else if (quota_is_spent_for(quota, job))
            add(ret, of_quota(core, quota, job->is_barred, all), 0);
    }
}

struct ration *rations_short(const struct rations *rations, int64_t us, int64_t *ret_enough_us)
{
    for (size_t i = 0; i < rations->count; i++) {
        struct ration *ration = rations->items[i];
        const struct meter_opening *opening = &ration->opening;
        *ret_enough_us = INT64_MAX;
        if (opening->system_us <= 0 || opening->cost_micro <= 0)
            return ration; /* those before it may use up what there is */
        *ret_enough_us = profile_find(&ration->free, us > opening->us ? us : opening->us, INT64_MAX,
                                      0, rations->much[i], INT64_MAX);
        if (*ret_enough_us > us)
            return ration;
    }
    return NULL;
}

struct ration *rations_short_to_share(const struct rations *rations, int64_t us)
{
    struct rations without_systems = *rations;
    int64_t enough_us;

    for (size_t i = 0; i < rations->count; i++)
        if (rations->items[i]->counts_systems)
            without_systems.much[i] = 0;
    return rations_short(&without_systems, us, &enough_us);
}

void rations_take(const struct core *core, const struct rations *rations, const struct job *job,
                  int64_t from_us, int64_t systems_from_us, int64_t over_us)
{
    for (size_t i = 0; i < rations->count; i++) {
        struct ration *ration = rations->items[i];
        profile_add(&ration->free, ration->counts_systems ? systems_from_us : from_us, over_us,
                    -(int64_t)rations->much[i]);
        meter_opening_use(&ration->opening, job->entry.systems, job->entry.limit_us,
                          job_pool(core, job)->price_micro);
    }
}
