#include "core/placement/spares.h"

#include "base/later.h"
#include "core/cluster/health.h"
#include "core/cluster/hosts.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"

static bool is_idle(const struct system *system, const struct pool *pool)
{
    return system->pool == pool && !system->job && !system->claim && system_is_healthy(system);
}

static void set_spare(struct core *core, struct system *system, bool is_spare)
{
    schedule_count(core, system, -1);
    system->is_spare = is_spare;
    system->pool->spares += is_spare ? 1 : (uint32_t)-1;
    schedule_count(core, system, 1);
    schedule_refill(system);
}

void spares_lose(struct core *core, struct system *system)
{
    if (system->is_spare)
        set_spare(core, system, false);
}

/* Of the pool's, those that work, or did until just now: a job that was interrupted with them is to
 * find the spares where they are. */
static size_t working_on(const struct core *core, const struct pool *pool, const struct host *host)
{
    size_t count = 0;

    list_foreach (&host->systems, link) {
        const struct system *system = CONTAINER_OF(link, struct system, host_link);
        int64_t missing_us = health_missing_since_us(core, system);
        count +=
            system->pool == pool && later_us(missing_us, core->recovery.shrink_us) > core->now_us;
    }
    return count;
}

/* Not one that is away for good, or for long: the largest jobs start elsewhere meanwhile. */
static const struct host *widest_host(const struct core *core, const struct pool *pool)
{
    const struct host *widest = NULL;
    size_t most = 0;

    for (size_t i = 0; i < core->host_count; i++) {
        size_t working = working_on(core, pool, core->hosts[i]);
        if (widest && working <= most)
            continue;
        widest = core->hosts[i];
        most = working;
    }
    return widest;
}

/* Of the host those with the highest numbers: others are granted from the lowest on. None that a
 * job waits for by its name: it would wait for ever. */
static uint32_t keep_of(struct core *core, const struct pool *pool, const struct host *host,
                        uint32_t left)
{
    for (struct list *link = host->systems.previous; link != &host->systems;
         link = link->previous) {
        struct system *system = CONTAINER_OF(link, struct system, host_link);
        bool is_spare = left && host_answers(host) && !system->named && is_idle(system, pool);
        if (is_spare != system->is_spare && system->pool == pool)
            set_spare(core, system, is_spare);
        left -= is_spare;
    }
    return left;
}

/* Of the widest host only as many as there can never be elsewhere: the largest jobs fit only there,
 * and would wait for as long as the others are busy. */
void spares_keep(struct core *core, struct pool *pool)
{
    uint32_t left = pool->spares_wanted;

    if (!left && !pool->spares)
        return;
    const struct host *widest = widest_host(core, pool);
    if (!widest)
        return;
    for (size_t i = 0; i < core->host_count; i++)
        if (core->hosts[i] != widest)
            left = keep_of(core, pool, core->hosts[i], left);
    uint32_t most = spares_of_widest(pool, &widest->supply[pool - core->pools]);
    keep_of(core, pool, widest, left < most ? left : most);
}

bool spares_are_for(const struct job *job)
{
    enum failure_class class =
        job->state.has_cause ? failure_class(job->state.cause) : FAILURE_NONE;

    return job->state.attempt && job->state.state == WAFER__JOB__STATE__PENDING &&
           (class == FAILURE_SYSTEM || class == FAILURE_NETWORK);
}

uint32_t spares_of_widest(const struct pool *pool, const struct supply *widest)
{
    size_t elsewhere = pool->systems - widest->known;

    return pool->spares_wanted > elsewhere ? pool->spares_wanted - (uint32_t)elsewhere : 0;
}

void spares_await(struct core *core, struct job *job)
{
    struct list *place = core->interrupted.previous;

    while (place != &core->interrupted &&
           job_comes_before(job, CONTAINER_OF(place, struct progress, interrupted_link)->job))
        place = place->previous;
    list_insert_after(place, &job_progress_change(job)->interrupted_link);
}

/* Whether a job of higher priority could start now on the free systems. */
static bool is_outranked(const struct core *core, struct pool *pool, const struct job *job)
{
    const struct job *head = schedule_head(pool);
    struct system *systems[LIMIT_SYSTEMS];

    return head && job_priority(head) < job_priority(job) &&
           schedule_choose(core, head, CHOOSE_FREE, systems);
}

void spares_use(struct core *core, struct pool *pool, bool has_passed)
{
    struct system *systems[LIMIT_SYSTEMS];

    if (!pool->spares || pool->stopped)
        return;
    list_foreach_safe (&core->interrupted, link) {
        struct job *job = CONTAINER_OF(link, struct progress, interrupted_link)->job;
        uint32_t count = job->entry.systems;
        /* Where there are enough without them, it has its turn like others. If that has not come,
         * they are for who is ahead of it, and it takes none of them. */
        if (job_pool(core, job) != pool || !schedule_is_ready(core, job) ||
            !quotas_have_room(core, job) || (!has_passed && is_outranked(core, pool, job)) ||
            (!has_passed && schedule_choose(core, job, CHOOSE_FREE, systems)) ||
            !schedule_choose(core, job, has_passed ? CHOOSE_SPARES : CHOOSE_SPARES | CHOOSE_FREE,
                             systems))
            continue;
        for (uint32_t i = 0; i < count; i++)
            spares_lose(core, systems[i]);
        schedule_admit(core, job);
        schedule_start(core, job, systems, count);
    }
}
